// SPDX-License-Identifier: GPL-2.0-or-later
#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "lvsd/runtime/runtime.hpp"

namespace lvs {
namespace {

constexpr std::size_t kFileBytesMax = 64U << 20U;

Result<void> write_all(int fd, std::string_view content, const std::string& path) {
    while (!content.empty()) {
        const auto written = ::write(fd, content.data(), content.size());
        if (written < 0 && errno == EINTR) continue;
        if (written < 0) return fail_errno(errno, fmt::format("write {}", path));
        content.remove_prefix(static_cast<std::size_t>(written));
    }
    return {};
}

}  // namespace

Result<std::string> read_file(const std::string& path) {
    const Fd fd = open_without_waiting(path);
    if (!fd) return fail_errno(errno, fmt::format("read {}", path));
    std::string content;
    std::array<char, 65536> chunk{};
    while (true) {
        const auto got = ::read(fd.get(), chunk.data(), chunk.size());
        if (got < 0 && errno == EINTR) continue;
        if (got < 0) return fail_errno(errno, fmt::format("read {}", path));
        if (got == 0) return content;
        content.append(chunk.data(), static_cast<std::size_t>(got));
        if (content.size() > kFileBytesMax) return fail(std::errc::file_too_large, fmt::format("read {}", path));
    }
}

void sync_directory_of(const std::string& path) {
    if (const Fd directory = open_without_waiting(path.substr(0, path.rfind('/') + 1) + '.'))
        (void)::fsync(directory.get());
}

Result<void> write_file_atomically(const std::string& path, std::string_view content, unsigned mode) {
    const auto sibling = path + ".new";
    const Fd fd(::open(sibling.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode));
    if (!fd) return fail_errno(errno, fmt::format("create {}", sibling));
    auto outcome = write_all(fd.get(), content, sibling);
    if (outcome && ::fsync(fd.get()) != 0) outcome = fail_errno(errno, fmt::format("sync {}", sibling));
    if (outcome && ::rename(sibling.c_str(), path.c_str()) != 0)
        outcome = fail_errno(errno, fmt::format("rename {} to {}", sibling, path));
    if (outcome)
        sync_directory_of(path);
    else
        ::unlink(sibling.c_str());
    return outcome;
}

Fd open_without_waiting(const std::string& path) {
    return Fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY));
}

std::string beginning_of(const Fd& file, std::size_t max) {
    std::string out(max, '\0');
    const auto size = ::read(file.get(), out.data(), out.size());
    out.resize(size > 0 ? static_cast<std::size_t>(size) : 0);
    return out;
}

}  // namespace lvs
