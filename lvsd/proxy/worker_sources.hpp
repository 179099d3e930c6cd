// SPDX-License-Identifier: GPL-2.0-or-later
//
// The sockets of a Worker. Private to worker.cpp, which serves the clients, and worker_servers.cpp.
#pragma once

#include <netinet/tcp.h>
#include <sys/epoll.h>

#include <cerrno>

#include "lvsd/proxy/certificate.hpp"
#include "lvsd/proxy/http2.hpp"
#include "lvsd/proxy/worker.hpp"
#include "lvsd/runtime/socket_address.hpp"

namespace lvs::proxy {

inline constexpr std::uint32_t kStream = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET;

inline bool would_block() {
    return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR;
}

inline void send_at_once(int fd) {
    const int on = 1;
    static_cast<void>(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on));
}

struct Worker::Service {
    std::string name;
    ProxyProtocol header = ProxyProtocol::off;
    std::shared_ptr<const Certificates> certificates;  // owners: this service and handshakes; null: no TLS ends here
    std::shared_ptr<Site> site;                        // owners: this service and requests under way
    std::vector<Listener*> listeners;
};

struct Worker::Source {
    enum class Kind : std::uint8_t { listener, client, server };
    Source(Kind which, Fd socket) : kind(which), fd(std::move(socket)) {}
    virtual ~Source() = default;
    Kind kind;
    bool can_read = false;
    bool can_write = false;
    bool has_ended = false;  // the other side sends nothing more
    Fd fd;
};

struct Worker::Listener : Source {
    Listener(Fd socket, std::shared_ptr<Service> of)
        : Source(Kind::listener, std::move(socket)), service(std::move(of)) {}
    std::shared_ptr<Service> service;
};

struct Worker::Exchange {
    Client& owner;
    std::shared_ptr<Site> site;  // of this request
    Session session;
    Server* server = nullptr;
    std::vector<Endpoint> failed{};  // for this request
};

struct Worker::Client : Source, Exchange {
    Client(Fd socket, const std::shared_ptr<Service>& of, const Endpoint& from, std::string header, Time now)
        : Source(Kind::client, std::move(socket)),
          Exchange{*this, of->site,
                   Session(of->site->mode, from.address, of->certificates != nullptr, now, std::move(header))},
          service(of),
          address(from.address) {}
    std::shared_ptr<Service> service;
    IpAddress address;
    std::unique_ptr<Http2> http2;  // with it, `streams` take the place of the client's own Exchange
    std::map<Http2::Id, Exchange> streams;
    std::shared_ptr<const Certificates> certificates;
    TlsConnection tls;
    bool is_shut = false;  // the client was told that no more comes
};

struct Worker::Server : Source {
    Server(Fd socket, const Endpoint& to, Time now)
        : Source(Kind::server, std::move(socket)), address(to), since(now) {}
    Endpoint address;
    Exchange* exchange = nullptr;  // null: idle
    Time since;                    // connecting or idle
    bool is_connected = false;
    bool is_shut = false;
    bool is_reused = false;  // it has answered an earlier request
};

}  // namespace lvs::proxy
