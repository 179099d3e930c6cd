// SPDX-License-Identifier: GPL-2.0-or-later
//
// The connections of a Worker to servers.
#include "lvsd/proxy/worker_sources.hpp"

namespace lvs::proxy {
namespace {

constexpr std::size_t kIdlePerServer = 256;
constexpr std::size_t kMaxTries = 3;        // servers for one request
constexpr std::size_t kStreamRead = 16384;  // a client can have a hundred streams, and read none

}  // namespace

void Worker::connect(Exchange& exchange) {
    auto& pool = exchange.site->pools.at(exchange.session.route());
    while (exchange.failed.size() < kMaxTries) {
        const auto* chosen = pool.choose(exchange.failed);
        if (chosen == nullptr) break;
        const auto address = chosen->address;
        if (auto& idle = idle_[address]; !idle.empty()) {
            exchange.server = idle.back();
            idle.pop_back();
            exchange.server->exchange = &exchange;
            exchange.server->is_reused = true;
            exchange.session.on_server_chosen();
            return;
        }
        Fd socket(
            ::socket(address.address.is_v4() ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
        const auto to = socket_address(address);
        if (!socket || (::connect(socket.get(), to.get(), to.size) != 0 && errno != EINPROGRESS)) {
            exchange.failed.push_back(address);
            continue;
        }
        send_at_once(socket.get());
        const auto at = static_cast<std::size_t>(socket.get());
        if (at >= sources_.size()) sources_.resize(at + 1);
        auto server = std::make_unique<Server>(std::move(socket), address, now_);
        server->exchange = &exchange;
        exchange.server = server.get();
        sources_[at] = std::move(server);
        if (watch(*exchange.server, kStream)) return;
        close(*exchange.server);
        exchange.failed.push_back(address);
    }
    exchange.session.on_no_server(now_);
}

void Worker::on_connected(Server& server) {
    int error = 0;
    socklen_t size = sizeof error;
    if (getsockopt(server.fd.get(), SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
    if (error == 0 && !server.can_write) return;
    auto& exchange = *server.exchange;
    if (error != 0) {
        lose_server(exchange);
        work(exchange.owner);
        return;
    }
    server.is_connected = true;
    exchange.session.on_server_chosen();
}

// The connection failed. The request is sent again if that is safe. A server that only closed an idle connection has not
// failed.
void Worker::lose_server(Exchange& exchange) {
    if (!exchange.server->is_reused) exchange.failed.push_back(exchange.server->address);
    close(*exchange.server);
    if (exchange.session.can_repeat())
        exchange.session.repeat();
    else
        exchange.session.on_server_lost(now_);
}

bool Worker::write_server(Exchange& exchange) {
    auto& output = exchange.session.to_server;
    auto* server = exchange.server;
    if (server == nullptr || !server->is_connected) return false;
    if (server->can_write && !output.is_empty()) {
        const auto rest = output.rest();
        const auto size = ::send(server->fd.get(), rest.data(), rest.size(), MSG_NOSIGNAL);
        if (size >= 0) {
            output.on_sent(static_cast<std::size_t>(size));
            if (static_cast<std::size_t>(size) < rest.size()) server->can_write = false;
            return output.is_empty();
        }
        server->can_write = false;
        if (would_block()) return false;
        // It may have answered before it closed.
        if (!server->can_read) {
            lose_server(exchange);
            return true;
        }
    }
    if (output.is_empty() && exchange.session.ends_server() && !std::exchange(server->is_shut, true))
        ::shutdown(server->fd.get(), SHUT_WR);
    return false;
}

bool Worker::read_server(Exchange& exchange) {
    auto* server = exchange.server;
    if (server == nullptr || !server->is_connected || !server->can_read || !exchange.session.wants_server())
        return false;
    const auto room = exchange.owner.http2 ? kStreamRead : buffer_.size();
    const auto size = ::recv(server->fd.get(), buffer_.data(), room, 0);
    if (size > 0) {
        if (static_cast<std::size_t>(size) < room && !server->has_ended) server->can_read = false;
        exchange.session.on_server(now_, {buffer_.data(), static_cast<std::size_t>(size)});
        return true;
    }
    server->can_read = false;
    if (size < 0 && would_block()) return false;
    if (exchange.session.can_repeat() || size < 0)
        lose_server(exchange);
    else
        exchange.session.on_server_end(now_);
    return true;
}

// The session is done with its server.
void Worker::give_back(Exchange& exchange) {
    note(exchange);
    ++requests_;
    exchange.failed.clear();
    auto* server = std::exchange(exchange.server, nullptr);
    if (server == nullptr) return;
    server->exchange = nullptr;
    server->since = now_;
    auto& idle = idle_[server->address];
    const bool is_free = exchange.session.server() == Session::Use::free && server->is_connected && !server->can_read;
    if (is_free && idle.size() < kIdlePerServer)
        idle.push_back(server);
    else
        close(*server);
}

void Worker::close(Server& server) {
    if (server.exchange != nullptr)
        server.exchange->server = nullptr;
    else if (const auto idle = idle_.find(server.address); idle != idle_.end())
        std::erase(idle->second, &server);
    release(server);
}

}  // namespace lvs::proxy
