// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/metrics/io/listen_socket.hpp"

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "lvsd/runtime/socket_address.hpp"

namespace lvs::metrics {
namespace {

Result<Fd> bound(int family, const sockaddr* address, socklen_t size, const std::string& what) {
    Fd fd(::socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    const int on = 1;
    if (fd && family != AF_UNIX) ::setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    if (fd && family == AF_INET6) ::setsockopt(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on));
    if (!fd || ::bind(fd.get(), address, size) != 0) return fail_errno(errno, "metrics: bind " + what);
    return fd;
}

Result<Fd> listening(Result<Fd> fd, const std::string& what) {
    if (fd && ::listen(fd->get(), SOMAXCONN) != 0) return fail_errno(errno, "metrics: listen on " + what);
    return fd;
}

Result<void> make_room(const sockaddr_un& address, const std::string& path) {
    struct stat info {};
    if (::lstat(path.c_str(), &info) != 0) return {};
    if (!S_ISSOCK(info.st_mode)) return fail(std::errc::file_exists, "metrics: socket " + path);
    const Fd probe(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    const bool answered =
        ::connect(probe.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0 || errno == EAGAIN;
    if (answered) return fail(std::errc::address_in_use, "metrics: socket " + path);
    if (::unlink(path.c_str()) != 0) return fail_errno(errno, "metrics: remove stale socket " + path);
    return {};
}

}  // namespace

Result<Fd> listen_on(const Endpoint& endpoint) {
    const auto address = socket_address(endpoint);
    const auto what = to_string(endpoint);
    return listening(bound(address.storage.ss_family, address.get(), address.size, what), what);
}

Result<Fd> listen_on(const std::string& path) {
    constexpr mode_t kEverybody = 0666;
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    if (path.empty() || path.size() >= sizeof(address.sun_path))
        return fail(std::errc::filename_too_long, "metrics: socket " + path);
    std::memcpy(address.sun_path, path.c_str(), path.size());
    if (auto room = make_room(address, path); !room) return std::unexpected(room.error());
    auto fd = bound(AF_UNIX, reinterpret_cast<const sockaddr*>(&address), sizeof(address), path);
    if (fd && ::chmod(path.c_str(), kEverybody) != 0) return fail_errno(errno, "metrics: mode of " + path);
    return listening(std::move(fd), path);
}

}  // namespace lvs::metrics
