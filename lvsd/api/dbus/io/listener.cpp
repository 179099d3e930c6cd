// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/dbus/io/listener.hpp"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "lvsd/base/io/user_folders.hpp"

namespace lvs::dbus {
namespace {

constexpr auto kAcceptPause = std::chrono::milliseconds(200);
constexpr mode_t kSocketMode = 0666;  // every user may read the state

Result<sockaddr_un> socket_address(const std::string& path) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    if (path.empty() || path.size() >= sizeof(address.sun_path))
        return fail(std::errc::filename_too_long, "socket path '" + path + "'");
    std::memcpy(address.sun_path, path.c_str(), path.size());
    return address;
}

// Removes the socket that a killed lvsd left behind. A socket on which a process answers, and any other file, is an
// error.
Result<void> make_room(const std::string& path) {
    struct stat info {};
    if (::lstat(path.c_str(), &info) != 0) return {};
    if (!S_ISSOCK(info.st_mode)) return fail(std::errc::file_exists, "socket " + path);
    if (has_listener(path)) return fail(std::errc::address_in_use, "another lvsd has the socket " + path);
    if (::unlink(path.c_str()) != 0) return fail_errno(errno, "remove stale socket " + path);
    return {};
}

Result<Fd> make_listening(const std::string& path) {
    const auto address = socket_address(path);
    if (!address) return std::unexpected(address.error());
    if (const auto room = make_room(path); !room) return std::unexpected(room.error());

    Fd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    if (!fd || ::bind(fd.get(), reinterpret_cast<const sockaddr*>(&*address), sizeof(*address)) != 0)
        return fail_errno(errno, "bind " + path);
    if (::chmod(path.c_str(), kSocketMode) != 0 || ::listen(fd.get(), SOMAXCONN) != 0)
        return fail_errno(errno, "listen on " + path);
    return fd;
}

}  // namespace

Result<void> Listener::listen(const std::string& path) {
    auto fd = make_listening(path);
    if (!fd) return std::unexpected(fd.error());

    ErrorCode error;
    acceptor_.assign(asio::local::stream_protocol(), fd->get(), error);
    if (error) return fail_errno(error.value(), "listen on " + path);
    static_cast<void>(fd->release());  // the acceptor owns it now

    path_ = path;
    alive_ = std::make_shared<const bool>(true);
    accept();
    return {};
}

void Listener::stop() {
    alive_.reset();
    ErrorCode ignored;
    acceptor_.close(ignored);
    pause_.cancel();
    for (auto& [id, client] : clients_)
        client.link->stop();
    clients_.clear();
    if (!path_.empty()) ::unlink(path_.c_str());
    path_.clear();
}

void Listener::notify(std::span<const Change> changes) {
    for (auto& [id, client] : clients_)
        client.link->notify(changes);
}

void Listener::on_event() {
    for (auto& [id, client] : clients_)
        client.link->on_event();
}

void Listener::accept() {
    acceptor_.async_accept(
        [this, weak = std::weak_ptr(alive_)](ErrorCode error, asio::local::stream_protocol::socket socket) {
            if (weak.lock()) on_accept(error, std::move(socket));
        });
}

void Listener::on_accept(ErrorCode error, asio::local::stream_protocol::socket socket) {
    if (!error) {
        ErrorCode ignored;
        serve(Fd(socket.release(ignored)));
        accept();
        return;
    }
    pause_.start(kAcceptPause, [this] { accept(); });
}

// Closes connections beyond the limits without a log line: any local user could fill the log.
void Listener::serve(Fd socket) {
    const auto client = published_.accounts->credentials_of(socket.get());
    const auto place = client ? places_.take(*client) : nullptr;
    if (!place) return;

    const auto id = next_id_++;
    const auto link = make_link(std::move(socket), id);
    if (!link) return;
    (*link)->set_client(*client);
    clients_.emplace(id, Client{*link, place});
    if (!(*link)->start()) clients_.erase(id);
}

// sd-bus writes to the client itself but reads from a socket pair, into which the Link puts what FrameGuard
// passed.
Result<std::shared_ptr<Link>> Listener::make_link(Fd socket, std::uint64_t id) {
    int pair[2];
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair) != 0)
        return fail_errno(errno, "socket pair");
    Fd input(pair[0]);
    Fd feed(pair[1]);

    Fd ours(::fcntl(socket.get(), F_DUPFD_CLOEXEC, 3));
    sd_bus* raw = nullptr;
    if (!ours || sd_bus_new(&raw) < 0) return fail(std::errc::not_enough_memory, "client");
    BusPtr bus(raw);

    sd_id128_t server{};
    int r = sd_id128_randomize(&server);
    if (r >= 0) r = sd_bus_set_fd(raw, input.get(), socket.get());
    if (r < 0) return fail_errno(-r, "client");
    static_cast<void>(input.release());  // sd-bus owns both now
    static_cast<void>(socket.release());

    r = sd_bus_set_server(raw, 1, server);
    // sd-bus would compare the client's user with that of the socket pair, which is ours. serve() checks the user.
    if (r >= 0) r = sd_bus_set_anonymous(raw, 1);
    if (r >= 0) r = sd_bus_negotiate_fds(raw, 0);
    if (r >= 0) r = sd_bus_start(raw);
    if (r < 0) return fail_errno(-r, "client");

    return std::make_shared<Link>(loop_, published_, Link::Role::client, std::move(bus), std::move(ours),
                                  std::move(feed), [this, id](const std::string&) { clients_.erase(id); });
}

}  // namespace lvs::dbus
