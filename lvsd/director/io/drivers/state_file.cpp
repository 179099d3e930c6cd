// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/drivers/state_file.hpp"

#include <sys/stat.h>
#include <unistd.h>
#include <utility>

#include "lvsd/runtime/runtime.hpp"

namespace lvs::director {

StateFile::StateFile(asio::io_context& loop, std::string directory, std::function<void(Stored)> on_stored)
    : directory_(std::move(directory)),
      boot_id_(read_file("/proc/sys/kernel/random/boot_id").value_or("unknown")),
      on_stored_(std::move(on_stored)),
      blocking_worker_(loop) {
    if (boot_id_.ends_with('\n')) boot_id_.pop_back();
}

Recovered StateFile::recover_with(Copies copies) const {
    std::string error;
    const auto read = [&](const char* name) -> std::optional<std::string> {
        auto text = read_file(directory_ + name);
        if (!text && text.error().code != std::errc::no_such_file_or_directory) error = to_string(text.error());
        return text ? std::optional(std::move(*text)) : std::nullopt;
    };
    copies.file = read("/handoff");
    copies.old_overrides = read("/overrides");
    copies.old_owned = read("/owned");
    auto out = recover(copies, {boot_id_, wall_offset_ns()});
    if (!out.damage.empty()) out.damage = directory_ + "/handoff: " + out.damage;
    if (!error.empty()) out.damage = error;
    out.is_stored = out.is_stored && error.empty();
    return out;
}

std::string StateFile::print(const Handoff& handoff) const {
    return print_handoff(handoff, {boot_id_, wall_offset_ns()});
}

void StateFile::write(std::uint64_t serial, std::string text) {
    if (std::exchange(is_writing_, true)) {
        waiting_ = {serial, std::move(text)};
        return;
    }
    auto replace = [directory = directory_, text = std::move(text)] {
        ::mkdir(directory.c_str(), 0755);  // if that fails, the write says why
        auto written = write_file_atomically(directory + "/handoff", text);
        for (const auto* old : {"/overrides", "/owned"})
            if (written) ::unlink((directory + old).c_str());
        return written;
    };
    blocking_worker_.run(std::move(replace), [this, serial](const Result<void>& written) {
        is_writing_ = false;
        if (auto next = std::exchange(waiting_, {})) write(next->first, std::move(next->second));
        on_stored_({serial, written ? "" : to_string(written.error())});
    });
}

}  // namespace lvs::director
