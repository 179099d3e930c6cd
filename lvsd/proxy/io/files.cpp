// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/files.hpp"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "lvsd/base/io/resolved_path.hpp"
#include "lvsd/base/io/runtime.hpp"

namespace lvs::proxy {
namespace {

// Returns the text of a small file that everybody may read.
std::optional<std::string> read_public_file(const std::string& path) {
    constexpr std::size_t kMaxBytes = 4096;

    // A link could publish any file that local users may read.
    const auto entry = resolve_path(path, LastLink::stay);
    if (!entry || !S_ISREG(entry->about.st_mode) || (entry->about.st_mode & S_IROTH) == 0) return std::nullopt;

    const auto file = entry->open(O_RDONLY | O_NONBLOCK);
    if (!file) return std::nullopt;
    auto text = beginning_of(*file, kMaxBytes);
    return std::ssize(text) == entry->about.st_size ? std::optional(std::move(text)) : std::nullopt;
}

Result<ResolvedPath> resolve_log(const std::string& path) {
    auto log = resolve_path(path);
    if (!log) return fail_to("write to " + path, log.error());
    if (log->file && !S_ISREG(log->about.st_mode))
        return fail(std::errc::invalid_argument, "log to " + path + ", which is no regular file");
    return log;
}

}  // namespace

Result<void> read_folder(const std::string& folder, wire::Files& out) {
    constexpr std::size_t kMaxFiles = 256;

    const auto opened = open_path(folder, O_RDONLY | O_DIRECTORY);
    if (!opened && opened.error().code == std::errc::no_such_file_or_directory) return {};
    if (!opened) return fail_to("read " + folder, opened.error());

    DIR* list = ::fdopendir(::fcntl(opened->get(), F_DUPFD_CLOEXEC, 0));
    if (list == nullptr) return fail_errno(errno, "read " + folder);
    std::size_t seen = 0;
    while (const auto* entry = ::readdir(list)) {
        if (entry->d_name[0] == '.') continue;
        ++seen;
        if (seen > kMaxFiles) break;

        const auto path = folder + entry->d_name;
        if (auto text = read_public_file(path)) out.texts.emplace_back(path, *std::move(text));
    }
    ::closedir(list);

    if (seen > kMaxFiles) return fail(std::errc::value_too_large, "serve more than 256 files of " + folder);
    return {};
}

Result<LogFile> open_log(const std::string& path) {
    const auto log = resolve_log(path);
    if (!log) return std::unexpected(log.error());

    auto file = log->open(O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK, 0640);
    if (!file) return fail_to("write to " + path, file.error());

    struct stat about {};
    if (::fstat(file->get(), &about) != 0) return fail_errno(errno, "write to " + path);
    return LogFile{*std::move(file), about.st_ino};
}

Result<void> check_log(const std::string& path) {
    const auto log = resolve_log(path);
    if (!log) return std::unexpected(log.error());

    if (log->file || log->lacks_folder) {
        const auto file = log->open(O_WRONLY | O_APPEND | O_NONBLOCK);
        return file ? Result<void>() : fail_to("write to " + path, file.error());
    }

    const auto allowed = log->check_folder_writable();
    return allowed ? allowed : fail_to("write to " + path, allowed.error());
}

}  // namespace lvs::proxy
