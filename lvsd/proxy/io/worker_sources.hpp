// SPDX-License-Identifier: GPL-2.0-or-later
//
// The sockets of a Proxy. Private to worker.cpp, worker_sockets.cpp and worker_link.cpp.
#pragma once

#include <sys/epoll.h>

#include <cerrno>

#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/proxy/io/certificate.hpp"
#include "lvsd/proxy/io/tls_writer.hpp"
#include "lvsd/proxy/io/worker.hpp"

namespace lvs::proxy {

inline constexpr std::uint32_t kStream = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLPRI | EPOLLET;
// Several processes wait for the same socket, and only one must wake for each connection.
inline constexpr std::uint32_t kAccept = EPOLLIN | EPOLLEXCLUSIVE;

// Returns true if errno says that the last call should be tried again: EAGAIN or EINTR.
inline bool would_block() {
    return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR;
}

// Returns the local address and port of the socket. It ignores an error of getsockname(2).
inline Endpoint local_end_of(int socket) {
    sockaddr_storage address{};
    socklen_t size = sizeof address;
    static_cast<void>(getsockname(socket, reinterpret_cast<sockaddr*>(&address), &size));
    return endpoint_of(address);
}

struct Proxy::Service : ServiceState {
    // Replaces the certificates and `tls_policy`, and moves from `tls`. Without a certificate, no TLS ends here.
    void take(wire::Tls& tls);

    std::shared_ptr<const Certificates> certificates;  // owners: this service and handshakes; null: no TLS ends here
    std::vector<Listener*> listeners;
};

struct Proxy::Source {
    enum class Kind : std::uint8_t { listener, socket, bind_socket };
    Source(Kind which, Fd socket) : kind(which), fd(std::move(socket)) {}
    virtual ~Source() = default;
    Kind kind;
    Fd fd;
};

struct Proxy::Listener : Source {
    Listener(Fd socket, std::shared_ptr<Service> of)
        : Source(Kind::listener, std::move(socket)), service(std::move(of)), address(local_end_of(fd.get())) {}
    std::shared_ptr<Service> service;
    Endpoint address;
    Time crowded{}, last_limited{};  // between these times, `max_connections` has let clients wait
    Time last_place{};               // since then, it has left no place for them
};

struct Proxy::Socket : Source {
    Socket(Fd socket, Connection& of) : Source(Kind::socket, std::move(socket)), connection(of) {
        of.socket = fd.get();
    }

    // Sets the flags for these events of epoll. It clears none.
    void on_events(std::uint32_t events) {
        can_read |= (events & (EPOLLIN | EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0 || (tls && !connection.is_open);
        can_write |= (events & (EPOLLOUT | EPOLLHUP | EPOLLERR)) != 0;
        has_ended |= (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
        has_failed |= (events & EPOLLERR) != 0;
        has_urgent |= (events & EPOLLPRI) != 0;
    }

    // Takes the TLS connection, and gives its output to `tls_writer`. Null means that OpenSSL has failed.
    void begin_tls(TlsConnection with) {
        tls = std::move(with);
        if (tls) tls_writer.attach(tls.get(), fd.get());
    }

    // Updates `splices` after a read of `size` bytes. A large read promises more, and a few bytes are cheaper to copy.
    void on_read(ssize_t size) {
        if (size >= 8192)
            splices = 8;
        else if (size > 0 && splices != 0)
            --splices;
    }

    // Marks the socket as failed, and stores the first errno, because the kernel reports an error only once.
    void on_error(int number) {
        can_read = true;
        has_ended = true;
        has_failed = true;
        if (error == 0) error = number;
    }

    Connection& connection;
    std::shared_ptr<const Certificates> certificates;
    TlsWriter tls_writer;
    TlsConnection tls;
    Pipe pipe;                         // holds the bytes to send while Output::piped is not 0
    std::uint64_t written_before = 0;  // with TLS to a server: the encrypted bytes before the latest request
    int error = 0;
    bool can_read = false, can_write = false;
    bool has_ended = false;    // the other side sends nothing more
    bool has_failed = false;   // by a reset or a timeout; bytes may still wait to be read
    bool has_urgent = false;   // it has got urgent data, at which a read stops short and splice(2) stops for good
    bool owes_header = false;  // the PROXY protocol header has not arrived yet
    bool has_keepalive = false;
    bool is_tls_shut = false;  // close_notify is sent, or waits in `tls_writer`
    bool is_shut = false;      // for writing
    std::uint8_t splices = 0;  // it uses splice(2) for so many more reads
};

inline Proxy::Socket& Proxy::socket_of(const Connection& connection) const {
    return static_cast<Socket&>(*sources_[static_cast<std::size_t>(connection.socket)]);
}

template <class T>
T& Proxy::add_source(std::unique_ptr<T> source) {
    const auto at = static_cast<std::size_t>(source->fd.get());
    if (at >= sources_.size()) sources_.resize(at + 1);
    auto& owner = sources_[at];
    owner = std::move(source);
    return static_cast<T&>(*owner);
}

}  // namespace lvs::proxy
