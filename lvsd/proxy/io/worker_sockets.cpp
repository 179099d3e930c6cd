// SPDX-License-Identifier: GPL-2.0-or-later
//
// The system calls of a Proxy for clients and servers.
#include <fcntl.h>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <cstring>

#include "lvsd/base/io/socket_options.hpp"
#include "lvsd/proxy/io/worker_sources.hpp"

namespace lvs::proxy {
namespace {

using Ending = Connection::Ending;

constexpr int kAcceptsPerTurn = 64, kSharedAcceptsPerTurn = 4;
constexpr Duration kLeastConnectTimeout = std::chrono::seconds(1);
constexpr std::size_t kFewSockets = 32;
// Linux gives one user 64 MiB of pipes. A socket without a pipe copies its bytes.
constexpr int kPipeSize = 1024 * 1024;
constexpr std::size_t kMaxPipes = 32;
constexpr std::uint64_t kMinSplice = 32 * 1024;  // bytes that are left of a body

// Converts the result of SSL_read() to that of a system call. SSL_get_error() needs an empty error
// queue, so the worker clears the queue after every OpenSSL call that can fail.
ssize_t tls_result(const SSL* connection, int result) {
    if (result > 0) return result;
    const int error = SSL_get_error(connection, result);
    ERR_clear_error();
    errno = error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? EAGAIN : ECONNRESET;
    return error == SSL_ERROR_ZERO_RETURN ? 0 : -1;
}

// SIOCOUTQ: the bytes that are not acknowledged. SIOCOUTQNSD: the bytes that are not sent.
std::size_t queued_bytes(int socket, unsigned long request) {
    int size = 0;
    return ::ioctl(socket, request, &size) == 0 ? static_cast<std::size_t>(size) : 0;
}

// The length of the accept queue.
std::size_t waiting_clients(int listener) {
    tcp_info info{};
    socklen_t size = sizeof info;
    return getsockopt(listener, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 ? info.tcpi_unacked : 0;
}

// Unlike strerror(), this reads no locale, and its text is static.
std::string_view text_of(int error) {
    const char* text = strerrordesc_np(error);
    return text == nullptr ? "Unknown error" : text;
}

}  // namespace

// ---- new connections ----------------------------------------------------------------------------------------

// The kernel wakes the first idle worker in a listener's queue. So a worker that has been woken goes to its end, and
// takes only a few clients of a burst. It takes one even beyond its share, because no other worker was woken for that.
void Proxy::accept(Listener& listener) {
    auto& service = *listener.service;
    if (!balancer_->has_room_for_client(service)) {
        pause(listener);
        return;
    }

    const bool is_shared = memory_->row_count() > 1;
    if (is_shared) {
        unwatch(listener);
        if (!watch(listener, kAccept)) {
            pause(listener);
            return;
        }
    }

    for (int left = is_shared ? kSharedAcceptsPerTurn : kAcceptsPerTurn;
         left != 0 && balancer_->has_room_for_client(service); --left) {
        if (!balancer_->reserve_client(service)) {
            wait_for_place(listener);
            return;
        }

        sockaddr_storage from{};
        socklen_t size = sizeof from;
        Fd fd(accept4(listener.fd.get(), reinterpret_cast<sockaddr*>(&from), &size, SOCK_NONBLOCK | SOCK_CLOEXEC));
        if (!fd) {
            if (is_shortage(errno)) pause(listener);
            balancer_->publish_clients(service);
            return;
        }
        add_client(listener, std::move(fd), endpoint_of(from));
        publish_load();

        // The first test saves a system call.
        if (share_.should_yield(0) && share_.should_yield(waiting_clients(listener.fd.get()))) {
            unwatch(listener);
            yielding_.push_back(&listener);
            return;
        }
    }
}

void Proxy::add_client(Listener& listener, Fd fd, const Endpoint& from) {
    const auto& service = *listener.service;
    set_option(fd.get(), IPPROTO_TCP, TCP_NODELAY, 1);
    const bool is_wildcard = listener.address.address.is_unspecified();
    auto& client = balancer_->accept(listener.service, from, is_wildcard ? local_end_of(fd.get()) : listener.address,
                                     listener.address, service.certificates != nullptr);
    addresses_.on_client(client.local.address);
    auto& socket = add_source(std::make_unique<Socket>(std::move(fd), client));

    for (const auto& network : client.config->settings.proxy_protocol_from)
        socket.owes_header |= contains(network, client.origin.source.address);
    if (!socket.owes_header && !balancer_->admit(client)) return;

    socket.certificates = service.certificates;
    client.tls_policy = service.tls_policy;
    if (socket.certificates) {
        using Alpn = Certificates::Alpn;
        const auto version = client.config->settings.speaks_http2 ? Alpn::http2 : Alpn::http1;
        socket.begin_tls(socket.certificates->accept(socket.fd.get(), client.is_tcp() ? Alpn::none : version));
    }
    if (socket.tls) tickets_.attach(socket.tls.get(), service.name, socket.certificates->policy());

    // A service that has connected to itself would do so for ever.
    const bool is_loop = client.is_tcp() && is_wildcard && is_server_of(*client.config, client.local);
    if (is_loop)
        balancer_->on_loop(client);
    else if ((socket.certificates && !socket.tls) || !watch(socket, kStream))
        balancer_->on_failed(client, {}, false);
    else if (!socket.owes_header && !socket.tls)
        balancer_->on_open(client, false);
}

void Proxy::publish_load() {
    share_.publish(balancer_->clients(), !is_draining_ && paused_.empty());
}

void Proxy::resume_yielding() {
    for (auto* listener : std::exchange(yielding_, {})) {
        const auto waiting = waiting_clients(listener->fd.get());
        if (waiting != 0 && share_.should_yield(waiting))
            yielding_.push_back(listener);
        else if (!watch(*listener, kAccept))
            pause(*listener);
    }
}

void Proxy::wait_for_place(Listener& listener) {
    unwatch(listener);
    limited_.push_back(&listener);
    listener.last_place = now_;
    if (now_ - listener.last_limited > std::chrono::seconds(1)) listener.crowded = now_;
}

// Other workers do not signal that a client has left, so this runs every millisecond while clients wait.
void Proxy::resume_limited() {
    for (auto* listener : std::exchange(limited_, {})) {
        auto& service = *listener->service;
        const bool is_wanted = waiting_clients(listener->fd.get()) != 0;
        listener->last_limited = is_wanted ? now_ : Time{};
        if (is_wanted && now_ - listener->crowded >= service.config->settings.queue_timeout) service.overloaded = now_;

        if (is_wanted && !balancer_->reserve_client(service)) {
            if (now_ - listener->last_place >= service.config->settings.queue_timeout) service.stalled = now_;
            limited_.push_back(listener);
            continue;
        }
        balancer_->publish_clients(service);
        if (!watch(*listener, kAccept)) pause(*listener);
    }
}

// New clients wait in the accept queue. on_second() resumes the listener.
void Proxy::pause(Listener& listener) {
    unwatch(listener);
    paused_.push_back(&listener);
    balancer_->make_room(*listener.service);
}

Fd Proxy::take_transparent_socket(bool is_v6) {
    auto& [sockets, is_requested] = socket_pools_[is_v6 ? 1 : 0];
    if (sockets.size() < kFewSockets && !is_requested) is_requested = link_.send(wire::WantSockets{is_v6});
    if (sockets.empty()) return {};
    auto out = std::move(sockets.back());
    sockets.pop_back();
    return out;
}

void Proxy::dial(ServerConnection& server) {
    const auto fail = [&](int error) { balancer_->on_failed(server, text_of(error), false); };
    if (server.from && server.from->is_unspecified()) {
        fail(EADDRNOTAVAIL);  // bind() would choose our own address
        return;
    }

    const bool is_v6 = !server.to.address.is_v4();
    const int family = is_v6 ? AF_INET6 : AF_INET;
    auto fd = server.from ? take_transparent_socket(is_v6)
                          : Fd(::socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!fd && !server.from && !is_shortage(errno)) {
        fail(errno);
        return;
    }
    if (!fd) {
        if (!server.from) balancer_->close_idle_servers();
        undialled_.push_back(&server);
        return;
    }

    if (server.from) {
        const auto from = socket_address({*server.from, 0});
        if (::bind(fd.get(), from.get(), from.size) != 0) {
            fail(errno);
            return;
        }
    }

    // Our module refuses at once if it forwards a connection with the same ports. The next socket gets another port.
    const auto to = socket_address(server.to);
    if (::connect(fd.get(), to.get(), to.size) != 0 && errno != EINPROGRESS) {
        if (errno == ECONNREFUSED && server.from)
            undialled_.push_back(&server);
        else
            fail(errno);
        return;
    }

    set_option(fd.get(), IPPROTO_TCP, TCP_NODELAY, 1);
    if (!watch(add_source(std::make_unique<Socket>(std::move(fd), server)), kStream)) fail(ENOMEM);
}

void Proxy::finish_connect(Socket& socket) {
    int error = 0;
    socklen_t size = sizeof error;
    if (socket.has_failed && getsockopt(socket.fd.get(), SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
    if (error != 0) {
        balancer_->on_failed(socket.connection, text_of(error), false);
        return;
    }
    if (!socket.can_write) return;

    auto& server = static_cast<ServerConnection&>(socket.connection);
    if (server.tls)
        shake_hands(socket);
    else
        balancer_->on_connected(server);
}

// One step of the TLS handshake with a server.
void Proxy::shake_hands(Socket& socket) {
    auto& server = static_cast<ServerConnection&>(socket.connection);
    const auto fail = [&](std::string_view reason) { balancer_->on_failed(server, reason, false); };
    const auto& [settings, key, name, header] = *server.tls;
    const bool is_http2 = server.codec->is_multiplexed();

    if (!socket.tls) {
        if (!header.empty() &&
            ::send(socket.fd.get(), header.data(), header.size(), MSG_NOSIGNAL) != std::ssize(header)) {
            fail(text_of(errno));
            return;
        }
        socket.begin_tls(server_tls_.connect(now_, socket.fd.get(),
                                             {settings, key, server.to, name, server.home != nullptr, is_http2}));
        if (!socket.tls) {
            fail("TLS cannot begin with these settings and this name");
            return;
        }
    }

    const int result = SSL_do_handshake(socket.tls.get());
    if (result != 1) {
        const int error = SSL_get_error(socket.tls.get(), result);
        if (error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE) fail(tls::handshake_fault(socket.tls.get()));
        return;
    }
    ERR_clear_error();

    if (is_http2 && !speaks_http2(socket.tls.get())) {
        fail("the server does not offer HTTP/2");
        return;
    }
    socket.can_read = true;  // OpenSSL may have read ahead
    balancer_->on_connected(server);
}

// For Balancer::on_input_end(). Encrypted bytes only tell whether all, some or none of the request is missing.
std::size_t Proxy::unacknowledged(const Socket& socket) const {
    const auto size = queued_bytes(socket.fd.get(), SIOCOUTQ);
    if (!socket.tls || size == 0) return size;
    return size >= socket.tls_writer.total_sent() - socket.written_before ? SIZE_MAX : 1;
}

// ---- one step of a connection -------------------------------------------------------------------------------

void Proxy::serve(Connection& connection) {
    auto& balancer = *balancer_;
    if (connection.socket < 0) {
        std::erase(undialled_, &connection);
        if (connection.forced != Ending::none)
            balancer.remove(connection);
        else
            dial(static_cast<ServerConnection&>(connection));
        return;
    }

    auto& socket = socket_of(connection);
    if (!connection.is_client && !connection.is_open && connection.forced == Ending::none) finish_connect(socket);
    if (!connection.is_client && !connection.is_open) {
        end(socket);
        return;
    }

    if (socket.has_ended && connection.is_client) Balancer::on_hangup(connection);
    balancer.advance(connection);
    const bool reads = socket.can_read && balancer.wants_input(connection);
    if (reads) read(socket);
    // The buffer was too small. A second read lets the other side send both parts at once.
    if (reads && !socket.tls && socket.can_read && !socket.has_ended && balancer.wants_input(connection)) read(socket);
    if (socket.can_write && socket.error == 0 && connection.forced == Ending::none) write(socket);

    // After an error the socket may still hold bytes, such as a server's response to an upload that it refuses.
    if (socket.has_failed && connection.forced == Ending::none) {
        if (connection.has_input_ended || (connection.is_client && !reads))
            balancer.on_failed(connection, text_of(socket.error == 0 ? ECONNRESET : socket.error), true);
        else if (socket.can_read && balancer.wants_input(connection))
            balancer.wake(connection);
    }
    end(socket);
}

void Proxy::read(Socket& socket) {
    auto& connection = socket.connection;
    if (socket.owes_header) {
        read_proxy_header(socket);
        return;
    }
    if (splice_in(socket)) return;

    const auto size = socket.tls ? receive_tls(socket) : ::recv(socket.fd.get(), buffer_.data(), buffer_.size(), 0);
    if (size > 0) {
        // After a short read the socket is empty, and epoll tells when it has more.
        if (!socket.tls) socket.can_read = size == std::ssize(buffer_) || socket.has_ended || socket.has_urgent;
        socket.on_read(size);
        balancer_->on_received(connection, {buffer_.data(), static_cast<std::size_t>(size)});
        return;
    }

    if (size < 0 && !would_block()) socket.on_error(errno);
    socket.can_read = false;
    if (size < 0 && socket.error == 0) return;

    // EPIPE means that the peer had closed in order before it refused our bytes. That is a failure only for a tunnel.
    const bool is_http_server = !connection.is_client && static_cast<ServerConnection&>(connection).home != nullptr;
    const bool has_failed = is_http_server ? socket.error != 0 && socket.error != EPIPE : socket.has_failed;
    if (has_failed || !connection.is_open)
        balancer_->on_failed(connection, text_of(socket.error == 0 ? ECONNRESET : socket.error),
                             socket.error == ECONNRESET);
    else
        balancer_->on_input_end(connection, is_http_server ? unacknowledged(socket) : 0);
}

// Consumes only the PROXY protocol header, because OpenSSL reads the rest from the socket itself.
void Proxy::read_proxy_header(Socket& socket) {
    auto& client = static_cast<ClientConnection&>(socket.connection);
    const auto size = std::max<ssize_t>(::recv(socket.fd.get(), buffer_.data(), kMaxProxyHeader, MSG_PEEK), 0);
    const auto header = proxy::read_proxy_header({buffer_.data(), static_cast<std::size_t>(size)});
    if (header.state != ProxyHeader::State::done) {
        socket.can_read = false;
        if (header.state == ProxyHeader::State::refused || socket.has_ended) balancer_->on_failed(client, {}, false);
        return;
    }

    static_cast<void>(::recv(socket.fd.get(), buffer_.data(), header.size, 0));
    socket.owes_header = false;
    if (header.ends) Balancer::on_proxy_header(client, header.ends->first, header.ends->second);
    if (!balancer_->admit(client)) return;
    if (!socket.tls) balancer_->on_open(client, false);
    balancer_->wake(client);
}

// Decrypts into `buffer_`, and goes on with a client's handshake. The result and errno are those of recv(2).
ssize_t Proxy::receive_tls(Socket& socket) {
    constexpr std::int64_t kShort = 4096;  // OpenSSL asks the socket for 16 KiB
    auto* tls = socket.tls.get();
    const auto before = BIO_number_read(SSL_get_rbio(tls));
    const auto size = tls_result(tls, SSL_read(tls, buffer_.data(), static_cast<int>(buffer_.size())));
    const auto taken = static_cast<std::int64_t>(BIO_number_read(SSL_get_rbio(tls)) - before);
    socket.can_read = taken <= size || taken > kShort || SSL_has_pending(tls) == 1 || socket.has_ended;

    if (!socket.connection.is_open && SSL_is_init_finished(tls) == 1) {
        const int error = errno;
        ERR_clear_error();  // a handshake can succeed and leave errors
        auto subject = client_subject(tls);
        errno = subject ? error : ECONNRESET;
        if (!subject) return -1;
        balancer_->on_open(static_cast<ClientConnection&>(socket.connection), speaks_http2(tls), *std::move(subject));
        errno = error;
    }
    return size;
}

// Moves the received bytes into a pipe for the other side. False: the caller must read from the socket. It also learns
// of the end and of errors that way.
bool Proxy::splice_in(Socket& from) {
    std::uint64_t left = 0;
    if (from.splices == 0 || from.has_urgent || from.has_failed) return false;
    auto* target = Balancer::splice_target(from.connection, left);
    if (target == nullptr || left < kMinSplice) return false;
    if (!target->output().is_empty()) {  // the copied bytes go first
        Balancer::await_target(from.connection);
        return true;
    }

    auto pipe = take_pipe();
    if (!pipe.in) return false;
    const auto size = ::splice(from.fd.get(), nullptr, pipe.in.get(), nullptr, std::min<std::uint64_t>(left, kPipeSize),
                               SPLICE_F_NONBLOCK);
    if (size > 0) {
        from.on_read(size);
        socket_of(*target).pipe = std::move(pipe);
        balancer_->on_spliced(from.connection, static_cast<std::size_t>(size));
        return true;
    }

    if (size < 0 && !would_block()) from.on_error(errno);
    spare_pipes_.push_back(std::move(pipe));
    from.can_read = size == 0 || from.has_ended;
    return !from.can_read;
}

Proxy::Pipe Proxy::take_pipe() {
    Pipe taken;
    if (!spare_pipes_.empty()) {
        taken = std::move(spare_pipes_.back());
        spare_pipes_.pop_back();
        return taken;
    }

    std::array<int, 2> ends{};
    if (pipes_ >= kMaxPipes || lacks_pipes_ || ::pipe2(ends.data(), O_NONBLOCK | O_CLOEXEC) != 0) return taken;
    taken = {Fd(ends[0]), Fd(ends[1])};
    lacks_pipes_ = ::fcntl(ends[1], F_SETPIPE_SZ, kPipeSize) < 0;
    if (lacks_pipes_) return {};
    ++pipes_;
    return taken;
}

void Proxy::write(Socket& socket) {
    if (!socket.connection.is_open || socket.connection.output().is_empty()) return;
    const auto size = send(socket);
    if (size > 0)
        balancer_->on_sent(socket.connection, static_cast<std::size_t>(size));
    else if (!would_block())
        socket.on_error(errno);
}

// As send(2), for the output of the connection. After a short write, epoll tells when the socket has room.
ssize_t Proxy::send(Socket& socket) {
    const auto& output = socket.connection.output();
    const auto bytes = output.rest();
    ssize_t sent = 0;
    if (output.piped != 0) {
        sent = ::splice(socket.pipe.out.get(), nullptr, socket.fd.get(), nullptr, output.piped, SPLICE_F_NONBLOCK);
        socket.can_write = sent == static_cast<ssize_t>(output.piped);
        if (socket.can_write) spare_pipes_.push_back(std::move(socket.pipe));
        return sent;
    }

    if (!socket.tls) {
        sent = ::send(socket.fd.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
    } else {
        if (!socket.connection.is_client &&
            output.total_sent() == static_cast<ServerConnection&>(socket.connection).sent_before)
            socket.written_before = socket.tls_writer.total_sent();
        sent = static_cast<ssize_t>(socket.tls_writer.send(bytes));
        if (sent != std::ssize(bytes) && !would_block()) socket.on_error(errno);
    }
    socket.can_write = sent == std::ssize(bytes);
    return sent;
}

// Sends the records that no output has taken along: those of the handshake, tickets and alerts.
void Proxy::flush_tls(Socket& socket) {
    if (!socket.can_write) return;
    socket.can_write = socket.tls_writer.flush();
    if (socket.can_write || would_block()) return;
    socket.on_error(errno);
    balancer_->wake(socket.connection);
}

void Proxy::end(Socket& socket) {
    if (socket.tls) flush_tls(socket);
    auto& connection = socket.connection;
    const auto ending = Balancer::ending(connection);
    if (ending == Ending::none) return;

    const int fd = socket.fd.get();
    if (ending == Ending::reset) {
        // A server's last words, such as an error message, reach the client before the reset.
        if (connection.forced == Ending::none && queued_bytes(fd, SIOCOUTQNSD) != 0) return;
        set_option(fd, SOL_SOCKET, SO_LINGER, linger{.l_onoff = 1, .l_linger = 0});
    } else if (socket.tls && connection.is_open && socket.error == 0) {
        if (!socket.is_tls_shut) {
            socket.is_tls_shut = true;
            static_cast<void>(SSL_shutdown(socket.tls.get()));
            ERR_clear_error();
            flush_tls(socket);
        }
        // Without close_notify, the peer must take the data for truncated.
        if (connection.forced == Ending::none && !socket.has_failed && socket.tls_writer.unsent() != 0) return;
    }

    if (ending == Ending::shut_down) {
        if (!socket.is_shut) ::shutdown(fd, SHUT_WR);
        socket.is_shut = true;
        return;
    }

    if (socket.pipe.in) --pipes_;
    release(socket);
    balancer_->remove(connection);
}

void Proxy::find_unacknowledged() {
    for (std::size_t i = 0; i < balancer_->connections().size(); ++i) {  // a repeated request can add one
        auto& connection = *balancer_->connections()[i];
        if (connection.is_client || !connection.is_open) continue;
        auto& server = static_cast<ServerConnection&>(connection);
        if (server.home == nullptr || !server.silent_since || now_ - *server.silent_since < kLeastConnectTimeout)
            continue;

        tcp_info info{};
        socklen_t size = sizeof info;
        if (getsockopt(server.socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 && info.tcpi_retransmits != 0)
            balancer_->on_unacknowledged(server, std::chrono::milliseconds(info.tcpi_last_ack_recv));
    }
}

void Proxy::find_lost_addresses() {
    std::set<IpAddress> used;
    for (const auto& connection : balancer_->connections())
        if (connection->is_client) used.insert(static_cast<const ClientConnection&>(*connection).local.address);
    for (const auto& address : addresses_.find_lost(now_, used))
        balancer_->on_address_lost(address);
}

// A peer of a TCP connection that has vanished is noticed after two minutes. Most connections end before they need
// that.
void Proxy::start_keepalives() {
    for (const auto& connection : balancer_->connections()) {
        if (!connection->is_client) continue;
        const auto& client = static_cast<const ClientConnection&>(*connection);
        const auto* server =
            client.is_tcp() && !client.streams.empty() ? client.streams.begin()->second.server : nullptr;
        if (server == nullptr || !server->is_open || socket_of(client).has_keepalive) continue;

        socket_of(client).has_keepalive = true;
        for (const int fd : {client.socket, server->socket}) {
            set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, 60);
            set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, 10);
            set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, 6);
            set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
        }
    }
}

}  // namespace lvs::proxy
