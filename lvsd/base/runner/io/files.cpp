// SPDX-License-Identifier: GPL-2.0-or-later
#include <fcntl.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <filesystem>

#include "lvsd/base/io/read_lease.hpp"
#include "lvsd/base/io/resolved_path.hpp"
#include "lvsd/base/runner/io/jobs.hpp"

namespace lvs::runner {

namespace {

// inotify watches the folder, not the file, so it also reports when a rename replaces the file. The folder is found by
// resolving all symbolic links; rescan() notices when a link changes. IN_MODIFY is left out, so that a write in
// progress is not reported.
constexpr std::uint32_t kEvents = IN_CLOSE_WRITE | IN_MOVED_TO | IN_MOVED_FROM | IN_CREATE | IN_DELETE | IN_ATTRIB |
                                  IN_DELETE_SELF | IN_MOVE_SELF | IN_ONLYDIR;

Files::FileNumber number_of(const std::string& path) {
    struct stat info {};
    if (::stat(path.c_str(), &info) != 0) return {};
    return {info.st_dev, info.st_ino};
}

// True for a file that open() has just created. IN_CLOSE_WRITE follows for it, but not for a new link.
bool is_unwritten(const std::string& path) {
    struct stat info {};
    return ::lstat(path.c_str(), &info) == 0 && S_ISREG(info.st_mode) && info.st_size == 0 && info.st_nlink == 1;
}

WatchedFile read_text(const Fd& fd) {
    std::array<char, WatchedFile::kMaxFile + 1> buffer;
    std::string text;
    while (text.size() <= WatchedFile::kMaxFile) {
        const auto size = pread(fd.get(), buffer.data(), buffer.size() - text.size(), static_cast<off_t>(text.size()));
        if (size < 0) return {.error = errno, .text = ""};
        if (size == 0) return {.error = 0, .text = std::move(text)};
        text.append(buffer.data(), static_cast<std::size_t>(size));
    }
    return {.error = EFBIG, .text = ""};
}

}  // namespace

std::optional<WatchedFile> read_small_file(const std::string& path) {
    const auto opened = open_path(path, O_RDONLY | O_NONBLOCK);
    if (!opened)
        return WatchedFile{.error = is_refusal(opened.error()) ? EACCES : opened.error().code.value(), .text = ""};

    const Fd& fd = *opened;
    struct stat info {};
    if (fstat(fd.get(), &info) != 0) return WatchedFile{.error = errno, .text = ""};
    if (!S_ISREG(info.st_mode)) return WatchedFile{.error = EINVAL, .text = ""};

    if (auto file = read_text(fd); file.error != 0 || file.text.contains('\n')) return file;
    const ReadLease lease(fd.get());
    if (lease.writers() == Writers::some) return std::nullopt;
    return read_text(fd);
}

Result<int> Files::open() {
    inotify_ = Fd(inotify_init1(IN_CLOEXEC | IN_NONBLOCK));
    if (!inotify_) return fail_errno(errno, "inotify_init1");
    return inotify_.get();
}

void Files::watch(std::uint32_t id, const std::string& path) {
    auto& entry = entries_[id];
    entry = {};
    entry.path = path;
    refresh(id, entry);
}

void Files::refresh(std::uint32_t id, Entry& entry) {
    follow(entry);
    report(id, entry);
}

// Files in the same folder share one watch: inotify returns the same watch descriptor again.
void Files::follow(Entry& entry) {
    std::error_code missing;
    auto real = std::filesystem::canonical(entry.path, missing);
    if (missing) real = entry.path;
    entry.name = real.filename();
    entry.number = number_of(real);
    const int before =
        std::exchange(entry.folder_watch, inotify_add_watch(inotify_.get(), real.parent_path().c_str(), kEvents));
    if (before != entry.folder_watch) leave(before);
}

void Files::unwatch(std::uint32_t id) {
    const auto found = entries_.find(id);
    if (found == entries_.end()) return;
    const int folder_watch = found->second.folder_watch;
    entries_.erase(found);
    leave(folder_watch);
}

// Removes the watch, unless another watched file is in that folder.
void Files::leave(int folder_watch) {
    for (const auto& [other, entry] : entries_)
        if (entry.folder_watch == folder_watch) return;
    if (folder_watch >= 0) inotify_rm_watch(inotify_.get(), folder_watch);
}

void Files::report(std::uint32_t id, Entry& entry) {
    auto text = read_small_file(entry.path);
    entry.is_unfinished = !text;
    if (!text || entry.told == text) return;
    entry.told = std::move(text);
    read_(id, *entry.told);
}

void Files::on_readable() {
    alignas(inotify_event) std::array<char, 16384> buffer;
    const auto size = read(inotify_.get(), buffer.data(), buffer.size());
    for (ssize_t at = 0; at < size;) {
        const auto& event = *reinterpret_cast<const inotify_event*>(buffer.data() + at);
        at += static_cast<ssize_t>(sizeof event + event.len);
        const bool lost = (event.mask & IN_Q_OVERFLOW) != 0;
        const bool folder_gone = (event.mask & (IN_IGNORED | IN_DELETE_SELF | IN_MOVE_SELF)) != 0;

        for (auto& [id, entry] : entries_) {
            if (!lost && entry.folder_watch != event.wd) continue;
            if (folder_gone) entry.folder_watch = -1;
            const bool concerned = event.len != 0 && entry.name == event.name;
            if (concerned && (event.mask & IN_CREATE) != 0 && is_unwritten(entry.path))
                follow(entry);  // so that rescan() does not read it either
            else if (lost || folder_gone || concerned)
                refresh(id, entry);
        }
    }
}

// No event says that a folder above the file has new permissions. Nor does one come for a file in /sys or on NFS, or
// while a writer keeps the file open. An empty file may be in the middle of a write, so it waits for its event.
void Files::rescan() {
    for (auto& [id, entry] : entries_) {
        const bool was_denied = entry.told && entry.told->error == EACCES;
        if (was_denied || entry.folder_watch < 0 || entry.number != number_of(entry.path))
            refresh(id, entry);
        else if (!is_unwritten(entry.path))
            report(id, entry);
    }
}

// inotify reports a close a moment before the kernel stops counting that writer, so no event may follow.
bool Files::read_unfinished() {
    bool is_left = false;
    for (auto& [id, entry] : entries_) {
        if (entry.is_unfinished) report(id, entry);
        is_left = is_left || entry.is_unfinished;
    }
    return is_left;
}

}  // namespace lvs::runner
