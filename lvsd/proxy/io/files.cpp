// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/files.hpp"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

namespace lvs::proxy {
namespace {

constexpr int kCareful = O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC;

// openat2() could do this, but RestrictSUIDSGID of the systemd unit forbids it.
Result<Fd> open_without_links(const std::string& path, int flags) {
    Fd at(::open("/", O_PATH | O_CLOEXEC));
    for (std::size_t from = 1, end = 0; end != path.npos; from = end + 1) {
        end = path.find('/', from);
        const auto name = path.substr(from, end - from);
        Fd next(::openat(at.get(), name.empty() ? "." : name.c_str(),
                         kCareful | (end == path.npos ? flags : O_PATH | O_DIRECTORY), 0640));
        if (const int error = errno; !next) return fail_errno(error, "open " + path + " without following links");
        at = std::move(next);
    }
    return at;
}

}  // namespace

Result<void> read_folder(const std::string& folder, wire::Files& out) {
    constexpr std::size_t kMaxFiles = 256;
    const auto opened = open_without_links(folder, O_RDONLY | O_DIRECTORY);
    if (!opened && opened.error().code == std::errc::no_such_file_or_directory) return {};
    if (!opened) return std::unexpected(opened.error());
    DIR* list = ::fdopendir(::fcntl(opened->get(), F_DUPFD_CLOEXEC, 0));
    if (list == nullptr) return fail_errno(errno, "read " + folder);
    std::array<char, 4096> text{};
    std::size_t seen = 0;
    for (const dirent* entry = nullptr; (entry = ::readdir(list)) != nullptr;) {
        if (entry->d_name[0] == '.') continue;
        if (++seen > kMaxFiles) break;
        const Fd file(::openat(opened->get(), entry->d_name, O_RDONLY | kCareful));
        struct stat about {};
        if (::fstat(file.get(), &about) != 0 || !S_ISREG(about.st_mode) || (about.st_mode & S_IROTH) == 0) continue;
        if (::read(file.get(), text.data(), text.size()) == about.st_size)
            out.texts.emplace_back(folder + entry->d_name,
                                   std::string(text.data(), static_cast<std::size_t>(about.st_size)));
    }
    ::closedir(list);
    if (seen > kMaxFiles) return fail(std::errc::value_too_large, "serve more than 256 files of " + folder);
    return {};
}

Result<LogFile> open_log(const std::string& path) {
    auto file = open_without_links(path, O_WRONLY | O_APPEND | O_CREAT);
    if (!file) return std::unexpected(file.error());
    struct stat about {};
    if (::fstat(file->get(), &about) != 0 || !S_ISREG(about.st_mode))
        return fail(std::errc::invalid_argument, "log to " + path + ", which is no regular file");
    return LogFile{*std::move(file), about.st_ino};
}

Result<void> check_log(const std::string& path) {
    auto place = path;
    auto found = open_without_links(place, O_PATH);
    if (!found && found.error().code == std::errc::no_such_file_or_directory) {
        place.erase(place.rfind('/') + 1);
        found = open_without_links(place, O_PATH);
    } else if (struct stat about{}; found && (::fstat(found->get(), &about) != 0 || !S_ISREG(about.st_mode))) {
        return fail(std::errc::invalid_argument, "log to " + path + ", which is no regular file");
    }
    if (!found) return std::unexpected(found.error());
    if (::faccessat(AT_FDCWD, place.c_str(), W_OK, AT_EACCESS) != 0) return fail_errno(errno, "write to " + place);
    return {};
}

}  // namespace lvs::proxy
