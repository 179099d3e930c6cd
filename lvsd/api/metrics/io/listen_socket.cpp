// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/metrics/io/listen_socket.hpp"

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "lvsd/base/io/resolved_path.hpp"
#include "lvsd/base/io/socket_address.hpp"

namespace lvs::metrics {
namespace {

Result<Fd> bound(int family, const sockaddr* address, socklen_t size, const std::string& what) {
    Fd fd(::socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    const int on = 1;
    if (fd) ::setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    if (fd && family == AF_INET6) ::setsockopt(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on));
    if (!fd || ::bind(fd.get(), address, size) != 0) return fail_errno(errno, "metrics: bind " + what);
    return fd;
}

Result<Fd> listening(Result<Fd> fd, const std::string& what) {
    if (fd && ::listen(fd->get(), SOMAXCONN) != 0) return fail_errno(errno, "metrics: listen on " + what);
    return fd;
}

// If another user can change the path, the address leads through the open folder. So the kernel does not walk it again.
Result<sockaddr_un> address_of(const ResolvedPath& place) {
    const auto path = place.foreign_part.empty() ? place.location.string() : proc_path(place.folder) + '/' + place.name;

    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    if (path.size() >= sizeof(address.sun_path)) return fail_errno(ENAMETOOLONG, "");
    std::memcpy(address.sun_path, path.c_str(), path.size());
    return address;
}

// Takes the place of a socket on which nobody listens.
Result<Fd> bind_path(const std::string& path) {
    const auto place = resolve_path(path, LastLink::stay);
    if (!place) return std::unexpected(place.error());
    if (place->lacks_folder) return fail_errno(ENOENT, "");
    if (place->file && !S_ISSOCK(place->about.st_mode)) return fail_errno(EEXIST, "");

    const auto address = address_of(*place);
    if (!address) return std::unexpected(address.error());
    const auto* generic = reinterpret_cast<const sockaddr*>(&*address);

    if (place->file) {
        const Fd probe(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
        const auto answered =
            place->file_rights.call([&] { return ::connect(probe.get(), generic, sizeof(*address)); });
        if (answered || answered.error().code.value() == EAGAIN) return fail_errno(EADDRINUSE, "");
        remove_socket(path);
    }

    Fd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    if (!fd) return fail_errno(errno, "");
    const auto done = place->folder_rights.call([&] { return ::bind(fd.get(), generic, sizeof(*address)); });
    if (!done) return std::unexpected(done.error());
    return fd;
}

// Another user may have replaced the socket since bind(2), so this resolves the path again.
Result<int> let_everybody_connect(const std::string& path) {
    const auto place = resolve_path(path, LastLink::stay);
    if (!place) return std::unexpected(place.error());
    if (!S_ISSOCK(place->about.st_mode) || place->about.st_nlink != 1) return fail_errno(ENOTSOCK, "");
    return place->folder_rights.call([&] { return ::chmod(proc_path(place->file).c_str(), 0666); });
}

}  // namespace

Result<Fd> listen_on(const Endpoint& endpoint) {
    const auto address = socket_address(endpoint);
    const auto what = to_string(endpoint);
    return listening(bound(address.storage.ss_family, address.get(), address.size, what), what);
}

Result<Fd> listen_on(const std::string& path) {
    auto fd = bind_path(path);
    if (!fd) return fail_to("metrics: bind " + path, fd.error());
    if (const auto done = let_everybody_connect(path); !done) return fail_to("metrics: mode of " + path, done.error());
    return listening(std::move(fd), path);
}

void remove_socket(const std::string& path) {
    const auto place = resolve_path(path, LastLink::stay);
    if (!place || !S_ISSOCK(place->about.st_mode)) return;
    (void)place->folder_rights.call([&] { return ::unlinkat(place->folder.get(), place->name.c_str(), 0); });
}

}  // namespace lvs::metrics
