// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/handoff/io/state_file.hpp"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>

#include "lvsd/base/io/file_transaction.hpp"
#include "lvsd/base/io/runtime.hpp"

namespace lvs::director {
namespace {

std::string read_boot_id() {
    auto id = read_file("/proc/sys/kernel/random/boot_id").value_or("unknown");
    if (id.ends_with('\n')) id.pop_back();
    return id;
}

}  // namespace

Result<void> forget_commands(const std::string& directory) {
    const auto path = directory + "/handoff";
    const auto text = read_file(path);
    if (!text) return {};

    const Machine machine{read_boot_id(), wall_offset_ns()};
    auto handoff = parse_handoff(*text, machine).handoff;
    handoff.forget_commands();
    return write_file_atomically(path, print_handoff(handoff, machine));
}

StateFile::StateFile(asio::io_context& loop, std::string directory, const std::string& socket_path,
                     std::function<void(Stored)> on_stored)
    : directory_(std::move(directory)),
      boot_id_(read_boot_id()),
      spare_(socket_path + ".handoff"),
      on_stored_(std::move(on_stored)),
      blocking_worker_(loop),
      timer_(loop) {}

Recovered StateFile::recover_with(Copies copies) {
    std::string error;
    const auto read = [&](const std::string& path) -> std::optional<std::string> {
        auto text = read_file(path);
        if (!text && text.error().code != std::errc::no_such_file_or_directory) error = to_string(text.error());
        return text ? std::optional(std::move(*text)) : std::nullopt;
    };
    copies.file = read(directory_ + "/handoff");
    if (is_in_own_folder(spare_)) copies.spare = read(spare_);

    auto recovered = recover(copies, {boot_id_, wall_offset_ns()});
    if (!recovered.damage.empty()) recovered.damage = directory_ + "/handoff: " + recovered.damage;
    if (!error.empty()) recovered.damage = error;
    recovered.is_stored = recovered.is_stored && error.empty();

    if (recovered.is_stored && copies.file) watch(recovered.handoff.serial, stamp_of(directory_));
    return recovered;
}

StateFile::Stamp StateFile::stamp_of(const std::string& directory) {
    struct stat about {};
    if (::stat((directory + "/handoff").c_str(), &about) != 0) return {};
    return {static_cast<std::int64_t>(about.st_ino), about.st_size, about.st_mtim.tv_sec, about.st_mtim.tv_nsec};
}

// Compares the file with `stamp` every few seconds, until the next write.
void StateFile::watch(std::uint64_t serial, Stamp stamp) {
    const auto compare = [this, serial, stamp](const Stamp& found) {
        if (is_writing_) return;  // a write has begun since, and starts a new watch

        if (found == stamp)
            watch(serial, stamp);
        else
            on_stored_({serial, fmt::format("another program has removed or changed {}/handoff", directory_)});
    };
    timer_.start(std::chrono::seconds(3), [this, compare] {
        blocking_worker_.run([directory = directory_] { return stamp_of(directory); }, compare);
    });
}

std::string StateFile::print(const Handoff& handoff) {
    return printer_.print(handoff, {boot_id_, wall_offset_ns()});
}

void StateFile::write(Write next) {
    if (is_writing_) {
        waiting_ = std::move(next);
        return;
    }
    is_writing_ = true;
    timer_.cancel();

    auto replace = [directory = directory_, spare = spare_, text = std::move(next.text),
                    allows_spare = next.allows_spare] {
        ::mkdir(directory.c_str(), 0755);  // if that fails, the write says why
        auto written = write_file_atomically(directory + "/handoff", text);
        if (written || !allows_spare)
            ::unlink(spare.c_str());
        else if (is_in_own_folder(spare))
            (void)write_file_atomically(spare, text);  // the alert about the state directory is raised in any case
        return written ? Result<Stamp>(stamp_of(directory)) : std::unexpected(written.error());
    };

    blocking_worker_.run(std::move(replace), [this, serial = next.serial](const Result<Stamp>& written) {
        is_writing_ = false;
        if (written) watch(serial, *written);
        if (waiting_) write(*std::exchange(waiting_, {}));
        on_stored_({serial, written ? "" : to_string(written.error())});
    });
}

}  // namespace lvs::director
