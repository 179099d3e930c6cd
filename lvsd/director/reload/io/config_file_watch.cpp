// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/io/config_file_watch.hpp"

#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <utility>

#include "lvsd/base/io/runtime.hpp"
#include "lvsd/director/io/run.hpp"

namespace lvs::director {
namespace {

constexpr Duration kSettle = std::chrono::milliseconds(200);
constexpr Duration kUsualReload = std::chrono::seconds(3);

std::int64_t time_of_change(const struct stat& about) {
    return about.st_mtim.tv_sec * 1'000'000'000 + about.st_mtim.tv_nsec;
}

// Another file may be in force: `lvsctl apply FILE`. The same text is the same configuration.
bool is_in_force(const std::string& path, const config::Sources& in_force) {
    if (in_force.files.empty() || !config::is_current(in_force)) return false;
    const auto& main_file = in_force.files.front();
    return main_file.path == path || read_file(path).value_or("") == main_file.text;
}

}  // namespace

Compared compare_disk(const std::string& path, const config::Sources& in_force) {
    if (is_in_force(path, in_force)) return {};

    auto loaded = load(path, in_force.director);
    Compared compared;
    if (!loaded.diagnostics.empty()) compared.found.error = text_for(Audience::everybody, loaded.diagnostics.front());

    std::int64_t newest = 0;
    struct stat about {};
    for (auto& file : loaded.sources.files) {
        if (::stat(file.path.c_str(), &about) == 0) newest = std::max(newest, time_of_change(about));
        file.text = {};
    }
    if (newest == 0 && ::stat(path.c_str(), &about) == 0) newest = time_of_change(about);

    compared.found.changed = status::WallTime(Duration(newest == 0 ? wall_clock_ns() : newest));
    compared.sources = std::move(loaded.sources);
    return compared;
}

ConfigFileWatch::ConfigFileWatch(asio::io_context& loop, std::string path, OnChange on_change)
    : path_(std::move(path)),
      on_change_(std::move(on_change)),
      kernel_(std::make_shared<Fd>(::inotify_init1(IN_CLOEXEC | IN_NONBLOCK))),
      changes_(loop),
      timer_(loop),
      blocking_worker_(loop) {
    if (*kernel_ && changes_.borrow(kernel_->get())) listen();
}

void ConfigFileWatch::configure(Sources in_force) {
    in_force_ = std::move(in_force);
    seen_ = {};
    timer_.cancel();
    if (found_ != OnDisk{}) {
        found_ = {};
        on_change_(found_);
    }
    start_read();
}

void ConfigFileWatch::postpone() {
    if (timer_.is_pending()) timer_.start(kUsualReload, [this] { start_read(); });
}

void ConfigFileWatch::stop() {
    timer_.cancel();
    changes_.close();
}

// It does not matter which file has changed.
void ConfigFileWatch::listen() {
    changes_.await_readable([this] {
        std::array<char, 4096> events{};
        while (::read(kernel_->get(), events.data(), events.size()) > 0) {
        }
        schedule_read();
        listen();
    });
}

// Waits briefly, so that an editor's writes, renames and removals cause only one check.
void ConfigFileWatch::schedule_read() {
    if (in_force_ && !timer_.is_pending()) timer_.start(kSettle, [this] { start_read(); });
}

// Also adds inotify watches for the folders.
ConfigFileWatch::FileStamps ConfigFileWatch::stamps_of(const Request& about, const Compared* compared) {
    constexpr std::uint32_t kFileReplaced = IN_CLOSE_WRITE | IN_MOVED_TO | IN_MOVED_FROM | IN_DELETE;
    FileStamps stamps;
    const auto watch = [&about](const std::filesystem::path& folder) {
        (void)::inotify_add_watch(about.kernel->get(), folder.empty() ? "." : folder.c_str(), kFileReplaced);
    };
    const auto add = [&](const std::string& name) {
        struct stat file {};
        if (::stat(name.c_str(), &file) != 0) file = {};
        stamps.emplace_back(name, time_of_change(file), file.st_size, file.st_ino);
        watch(std::filesystem::path(name).parent_path());
    };

    add(about.path);
    for (const auto* sources : {about.in_force.get(), compared == nullptr ? nullptr : &compared->sources}) {
        if (sources == nullptr) continue;
        for (const auto& file : sources->files)
            add(file.path);
        for (const auto& [pattern, matched] : sources->patterns) {  // a folder changes when a file comes or goes
            const auto folder = std::filesystem::path(pattern).parent_path();
            add(folder);
            watch(folder);
        }
    }
    return stamps;
}

ConfigFileWatch::Seen ConfigFileWatch::read_files(Request about) {
    auto& seen = about.seen;
    if (seen.compared && stamps_of(about, seen.compared.get()) == seen.stamps) return seen;

    const auto before = stamps_of(about, nullptr);  // before reading, so that no later change is missed
    seen.compared = std::make_shared<const Compared>(compare_disk(about.path, *about.in_force));
    seen.stamps = stamps_of(about, seen.compared.get());
    if (!std::equal(before.begin(), before.end(), seen.stamps.begin()))
        seen.stamps.clear();  // saved meanwhile: read again
    return seen;
}

void ConfigFileWatch::start_read() {
    blocking_worker_.run([about = Request{path_, in_force_, kernel_, seen_}] { return read_files(about); },
                         [this, in_force = in_force_](Seen seen) {
                             if (in_force != in_force_) return;  // a reload happened meanwhile
                             seen_ = std::move(seen);
                             if (seen_.compared->found == found_) return;
                             found_ = seen_.compared->found;
                             on_change_(found_);
                         });
}

}  // namespace lvs::director
