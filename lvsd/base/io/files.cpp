// SPDX-License-Identifier: GPL-2.0-or-later
#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "lvsd/base/io/runtime.hpp"

namespace lvs {

Result<void> write_all(const Fd& file, std::string_view content) {
    while (!content.empty()) {
        const auto written = TEMP_FAILURE_RETRY(::write(file.get(), content.data(), content.size()));
        if (written < 0) return fail_errno(errno, "write");
        content.remove_prefix(static_cast<std::size_t>(written));
    }
    return {};
}

Result<std::string> read_up_to(const Fd& file, std::size_t max_bytes) {
    std::string content;
    std::array<char, 4096> chunk;  // a larger one makes a sysctl slower to read (findings/sysctl-read-buffer.sh)
    while (content.size() < max_bytes) {
        const auto wanted = std::min(chunk.size(), max_bytes - content.size());
        const auto got = TEMP_FAILURE_RETRY(::read(file.get(), chunk.data(), wanted));
        if (got < 0) return fail_errno(errno, "read");
        if (got == 0) break;
        content.append(chunk.data(), static_cast<std::size_t>(got));
    }
    return content;
}

Result<std::string> read_file(const std::string& path, std::size_t max_bytes) {
    const Fd file = open_without_waiting(path);
    if (!file) return fail_errno(errno, "read " + path);

    auto content = read_up_to(file, max_bytes + 1);
    if (!content) return fail_errno(content.error().code.value(), "read " + path);
    if (content->size() > max_bytes) return fail(std::errc::file_too_large, "read " + path);
    return content;
}

void sync_directory_of(const std::string& path) {
    if (const Fd directory = open_without_waiting(path.substr(0, path.rfind('/') + 1) + '.'))
        (void)::fsync(directory.get());
}

Result<void> write_file_atomically(const std::string& path, std::string_view content, unsigned mode) {
    const auto sibling = path + ".new";
    const Fd fd(::open(sibling.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode));
    if (!fd) return fail_errno(errno, fmt::format("create {}", sibling));

    auto outcome = write_all(fd, content);
    if (!outcome) outcome.error().context = "write " + sibling;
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
