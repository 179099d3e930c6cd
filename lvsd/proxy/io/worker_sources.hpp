// SPDX-License-Identifier: GPL-2.0-or-later
//
// The sockets of a Worker. Private to worker.cpp, which serves the clients, worker_servers.cpp, worker_tunnel.cpp and
// worker_link.cpp.
#pragma once

#include <netinet/tcp.h>
#include <sys/epoll.h>

#include <cerrno>

#include "lvsd/proxy/http/h2_client_codec.hpp"
#include "lvsd/proxy/http/h2_server_codec.hpp"
#include "lvsd/proxy/io/certificate.hpp"
#include "lvsd/proxy/io/worker.hpp"
#include "lvsd/runtime/socket_address.hpp"

namespace lvs::proxy {

inline constexpr std::uint32_t kStream = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLPRI | EPOLLET;
// Several processes wait for the same socket, and only one must wake for each connection.
inline constexpr std::uint32_t kAccept = EPOLLIN | EPOLLEXCLUSIVE;

inline bool would_block() {
    return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR;
}

inline void send_at_once(int fd) {
    const int on = 1;
    static_cast<void>(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on));
}

inline Endpoint local_end_of(int socket) {
    sockaddr_storage address{};
    socklen_t size = sizeof address;
    static_cast<void>(getsockname(socket, reinterpret_cast<sockaddr*>(&address), &size));
    return endpoint_of(address);
}

struct Worker::Service {
    std::string name;
    std::unordered_map<std::uint64_t, Counts> counts;  // by part; not yet reported
    std::shared_ptr<const Certificates> certificates;  // owners: this service and handshakes; null: no TLS ends here
    std::shared_ptr<ServiceConfig> config;             // owners: this service and requests under way
    std::vector<Listener*> listeners;
    bool is_dropped = false;
    bool has_wildcard = false;  // it listens on all addresses
};

struct Worker::Source {
    enum class Kind : std::uint8_t { listener, client, server, bind_socket };
    Source(Kind which, Fd socket) : kind(which), fd(std::move(socket)) {}
    virtual ~Source() = default;
    // A large read promises more of them. A few bytes are cheaper to copy.
    void on_read(ssize_t size) {
        if (size >= 8192)
            splices = 8;
        else if (size > 0 && splices != 0)
            --splices;
    }
    Kind kind;
    bool can_read = false;
    bool can_write = false;
    bool has_ended = false;    // the other side sends nothing more
    bool has_failed = false;   // by a reset or a timeout; bytes may still wait to be read
    bool has_urgent = false;   // it has got urgent data, at which a read stops short and splice(2) stops for good
    std::uint8_t splices = 0;  // a tunnel uses splice(2) for so many more reads
    Fd fd;
    Pipe pipe;  // holds the bytes to send while Output::piped is not 0
    Flow flow;  // not yet in the counts of the service
};

struct Worker::Listener : Source {
    Listener(Fd socket, std::shared_ptr<Service> of)
        : Source(Kind::listener, std::move(socket)), service(std::move(of)) {}
    std::shared_ptr<Service> service;
};

struct Worker::Exchange {
    Client& owner;
    std::shared_ptr<ServiceConfig> config;  // the ServiceConfig of the current request
    Stream stream;
    Server* server = nullptr;
    std::vector<Endpoint> failed{};     // servers that failed for this request
    std::optional<Time> queued{};       // when the request entered the queue
    std::optional<Endpoint> reached{};  // the server of a tunnel, for the log
    bool may_reuse = true;              // false: a reused connection has failed for this request
};

struct Worker::Client : Source, Exchange {
    Client(Fd socket, const std::shared_ptr<Service>& of, const Endpoint& peer, Time now)
        : Source(Kind::client, std::move(socket)),
          Exchange{*this, of->config, Stream(*of->config, peer.address, of->certificates != nullptr, now)},
          service(of),
          from(peer) {}
    // True if the service is gone or has another mode.
    [[nodiscard]] bool is_outdated() const { return service->is_dropped || service->config->mode != config->mode; }
    void renew_config() {
        if (service->config == config || service->config->mode != config->mode) return;  // a Stream keeps its mode
        config = service->config;
        if (is_tcp()) stream.set_config(*config);
    }
    [[nodiscard]] bool is_tcp() const { return config->mode == Mode::tcp; }
    [[nodiscard]] const Scheduler& scheduler() const { return *config->scheduler; }
    [[nodiscard]] Endpoint destination() const { return to ? *to : local_end_of(fd.get()); }
    std::shared_ptr<Service> service;
    Endpoint from;
    std::optional<Endpoint> to;  // the destination address from the PROXY protocol header
    Idle idle;                   // idle server connections that only this client may reuse
    bool owes_header = false;    // the PROXY protocol header has not arrived yet
    bool has_spoken = false;
    bool has_keepalive = false;
    std::unique_ptr<H2ServerCodec> http2;  // if set, `streams` replace the client's own Exchange
    std::map<H2ServerCodec::Id, Exchange> streams;
    std::shared_ptr<const Certificates> certificates;
    TlsConnection tls;
    bool is_shut = false;  // the connection is shut down for writing
};

struct Worker::Server : Source {
    Server(Fd socket, const Endpoint& to, Time now)
        : Source(Kind::server, std::move(socket)), address(to), port(to.port), part(stats_key(to)), since(now) {}
    [[nodiscard]] bool has_login() const { return reuse == Stream::Reuse::login; }
    Endpoint address;    // as configured
    std::uint16_t port;  // the port that it is connected to
    std::uint64_t part;
    Stream::Reuse reuse = Stream::Reuse::shared;
    Idle* home = nullptr;                        // the list that holds this connection while it is idle
    std::uint16_t slot = SharedMemory::kNoSlot;  // counts the current request
    std::unique_ptr<H2ClientCodec> http2;
    Output own;                    // the PROXY protocol header and HTTP/2 frames to send
    Exchange* exchange = nullptr;  // null: idle
    Time since;                    // when it began to connect or became idle
    bool is_connected = false;
    bool is_shut = false;
    bool is_reused = false;  // it has answered an earlier request
};

template <class T>
T& Worker::add_source(std::unique_ptr<T> source) {
    const auto at = static_cast<std::size_t>(source->fd.get());
    if (at >= sources_.size()) sources_.resize(at + 1);
    return static_cast<T&>(*(sources_[at] = std::move(source)));
}

}  // namespace lvs::proxy
