// SPDX-License-Identifier: GPL-2.0-or-later
//
// The connections of a Worker to servers.
#include <algorithm>
#include <ranges>

#include "lvsd/proxy/io/worker_sources.hpp"

namespace lvs::proxy {
namespace {

constexpr std::size_t kIdlePerServer = 256;
constexpr std::ptrdiff_t kLoginsPerClient = 4;  // idle connections with a login have no timeout of their own
constexpr std::size_t kMaxTries = 3;            // servers for one request
constexpr std::size_t kStreamRead = 16384;      // a client can have a hundred streams, and read none
constexpr std::size_t kMaxQueue = 2048;
constexpr std::size_t kFewSockets = 32;
constexpr Duration kFilesPause = std::chrono::milliseconds(100);  // rate limit for asking lvsd to read files

}  // namespace

// ---- the choice of a server ---------------------------------------------------------------------------------

void Worker::connect(Exchange& exchange) {
    if (exchange.queued || serve(exchange)) return;
    // Requests for files are queued only while the queue is less than half full.
    if (queue_.size() >= (exchange.stream.file().empty() ? kMaxQueue : kMaxQueue / 2))
        return exchange.stream.on_no_server(now_);
    exchange.queued = now_;
    queue_.push_back(&exchange);
}

void Worker::work_queue() {
    limits_.forget_waiting();
    bool needs_files = false;
    const ServiceConfig::PreparedRoute* full = nullptr;  // later requests of this route need not try
    std::erase_if(queue_, [&](Exchange* each) {
        auto& stream = each->stream;
        if (each->owner.is_tcp()) each->owner.renew_config();
        const auto* route = &each->config->routes.at(stream.route());
        if (stream.needs_server() && (route == full || !serve(*each))) {
            if (pinned_server(*each, {}) == nullptr && each->failed.empty()) full = route;
            needs_files |= !stream.file().empty();
            if (now_ - *each->queued < each->config->settings.queue_timeout) return false;
            stream.on_no_server(now_);
        }
        each->queued.reset();
        work_later(each->owner);
        return true;
    });
    if (needs_files && files_requested_ == files_time_ && now_ - files_time_ >= kFilesPause &&
        send_report(wire::WantFiles{}))
        files_requested_ = now_;
}

// The server of a persistent client, of the client's cookie or of its latest login; null: any will do. The cookie comes
// first, so that all connections of a browser end up at one server. But the steps of a login stay together.
const Member* Worker::pinned_server(const Exchange& exchange, Scheduler::Avoided avoided) const {
    const auto& client = exchange.owner;
    if (client.is_tcp()) return client.scheduler().pinned(*memory_, now_, client.from.address, avoided);
    if (!avoided.empty()) return nullptr;
    const auto& stream = exchange.stream;
    const auto& pool = exchange.config->routes.at(stream.route()).pool;
    const auto* sticky = stream.sticky() != 0 ? pool.find(stream.sticky()) : nullptr;
    if (sticky != nullptr && stream.reuse() != Stream::Reuse::login) return sticky;
    for (const auto* each : exchange.owner.idle | std::views::reverse)
        if (const auto* member = each->has_login() ? pool.find(each->part) : nullptr) return member;
    return sticky;
}

// False: the server is at its limit, or lvsd has taken it out and the Put with its successor is on the way.
bool Worker::take_place(const Exchange& exchange, const Member& server) {
    if (exchange.owner.is_tcp()) {
        const Time deadline = memory_->slots[server.slot].deadline;
        if (deadline <= now_) return false;
        next_deadline_ = std::min(next_deadline_, deadline);
    }
    return limits_.take(server, exchange.queued.value_or(now_));
}

// Gives the request a server or an answer. False: it must wait.
bool Worker::serve(Exchange& exchange) {
    auto& stream = exchange.stream;
    const auto since = exchange.queued.value_or(now_);
    if (!stream.file().empty()) {
        if (files_time_ < since) return false;  // the file may be newer than the list
        const auto found = files_.find(stream.file());
        stream.on_file(found == files_.end() ? nullptr : &found->second);
        return true;
    }
    auto& client = exchange.owner;
    if (client.is_tcp()) client.renew_config();
    auto& route = exchange.config->routes.at(stream.route());
    const auto& scheduler = exchange.config->scheduler;
    auto avoided = exchange.failed;
    std::vector<std::uint16_t> full;
    while (exchange.failed.size() < (route.scheduling.retries ? kMaxTries : 1)) {
        const auto* pinned = pinned_server(exchange, avoided);
        const auto* chosen = pinned;
        if (chosen == nullptr)
            chosen = scheduler ? scheduler->choose(*memory_, client.from, avoided) : route.pool.choose(avoided);
        if (chosen == nullptr) break;
        if (take_place(exchange, *chosen)) {
            if (scheduler && !scheduler->pin(*memory_, now_, client.from.address, *chosen, avoided)) {
                limits_.give_back(chosen->slot);
                continue;
            }
            const auto outcome = attach(exchange, *chosen);
            if (outcome == Outcome::done) exchange.server->slot = chosen->slot;
            if (outcome != Outcome::done) limits_.give_back(chosen->slot);
            if (outcome != Outcome::failed) return outcome == Outcome::done;
            exchange.failed.push_back(chosen->address);
        } else {
            full.push_back(chosen->slot);
            if (pinned != nullptr) break;
        }
        avoided.push_back(chosen->address);
    }
    for (const auto slot : full)
        limits_.wait(slot, since);
    if (full.empty()) stream.on_no_server(now_);
    return full.empty();
}

Worker::Outcome Worker::attach(Exchange& exchange, const Member& member) {
    const auto& address = member.address;
    const auto& config = *exchange.config;
    const bool is_http2 =
        config.routes[exchange.stream.route()].settings.server_protocol == model::ServerProtocol::http2;
    const bool is_private = config.mode != Mode::http || config.settings.transparent ||
                            config.settings.proxy_protocol != ProxyProtocol::off;
    auto& idle = is_private ? exchange.owner.idle : idle_[stats_key(address)];
    const auto latest_of = [&](const Idle& list, Stream::Reuse reuse) {
        const auto found = std::find_if(list.rbegin(), list.rend(), [&](const Server* each) {
            return each->reuse >= reuse && each->address == address && (each->http2 != nullptr) == is_http2;
        });
        return found == list.rend() ? nullptr : *found;
    };
    auto* found = latest_of(exchange.owner.idle, Stream::Reuse::login);
    if (found == nullptr) found = latest_of(exchange.owner.idle, Stream::Reuse::client);
    if (found == nullptr) found = latest_of(idle, Stream::Reuse::shared);
    if (exchange.may_reuse && found != nullptr) {
        exchange.server = found;
        auto& list = *found->home;
        list.erase(std::prev(std::find(list.rbegin(), list.rend(), found).base()));
        exchange.server->is_reused = true;
        exchange.stream.on_server_chosen(exchange.server->part);
    } else {
        if (const auto outcome = dial(exchange, member); outcome != Outcome::done) return outcome;
        exchange.server->home = &idle;
        if (is_http2) exchange.server->http2 = std::make_unique<H2ClientCodec>();
    }
    exchange.server->exchange = &exchange;
    exchange.server->flow.opened = 1;
    return Outcome::done;
}

Worker::Outcome Worker::dial(Exchange& exchange, const Member& member) {
    const auto& address = member.address;
    const auto& settings = exchange.config->settings;
    const auto& client = exchange.owner;
    const bool is_v6 = !address.address.is_v4();
    Fd socket;
    // A loopback server cannot answer a client's address. The module binds no connection to it either.
    if (settings.transparent && !(exchange.config->binds_late && address.address.is_loopback())) {
        if (client.from.address.is_unspecified()) return Outcome::failed;  // bind() would choose our own address
        auto& [sockets, is_requested] = socket_pools_[is_v6 ? 1 : 0];
        if (sockets.size() < kFewSockets && !is_requested) is_requested = send_report(wire::WantSockets{is_v6});
        if (sockets.empty()) return Outcome::waits;
        socket = std::move(sockets.back());
        sockets.pop_back();
        const auto from = socket_address({client.from.address, 0});
        if (::bind(socket.get(), from.get(), from.size) != 0) return Outcome::failed;
    } else {
        socket = Fd(::socket(is_v6 ? AF_INET6 : AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    }
    const auto port = member.follows_port ? local_end_of(client.fd.get()).port : address.port;
    const auto to = socket_address({address.address, port});
    if (!socket) return Outcome::failed;
    // Our module refuses at once if it forwards a connection with the same ports. The next socket gets another port.
    if (::connect(socket.get(), to.get(), to.size) != 0 && errno != EINPROGRESS)
        return errno == ECONNREFUSED && settings.transparent ? Outcome::waits : Outcome::failed;
    send_at_once(socket.get());
    auto server = std::make_unique<Server>(std::move(socket), address, now_);
    server->port = port;
    if (!watch(*server, kStream)) return Outcome::failed;
    if (settings.proxy_protocol != ProxyProtocol::off)
        server->own.bytes = proxy_header(settings.proxy_protocol, client.from, client.destination());
    exchange.server = &add_source(std::move(server));
    return Outcome::done;
}

// ---- its connection -----------------------------------------------------------------------------------------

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
    if (exchange.owner.is_tcp()) exchange.reached = Endpoint{server.address.address, server.port};
    exchange.stream.on_server_chosen(server.part);
}

// The connection failed. The request is sent again if that is safe. A server that only closed an idle connection has not
// failed. But the request itself may be the cause, so it tries no second idle connection.
void Worker::lose_server(Exchange& exchange) {
    if (exchange.server->is_reused)
        exchange.may_reuse = false;
    else
        exchange.failed.push_back(exchange.server->address);
    close(*exchange.server);
    if (exchange.stream.can_retry())
        exchange.stream.retry();
    else
        exchange.stream.on_server_lost(now_);
}

// False: the connection has failed.
bool Worker::flush(Server& server, Output& output) {
    if (!server.can_write || output.is_empty()) return true;
    const auto rest = output.rest();
    const auto size = output.piped != 0 ? splice_out(server, output)
                                        : ::send(server.fd.get(), rest.data(), rest.size(), MSG_NOSIGNAL);
    server.can_write = size == static_cast<ssize_t>(rest.size() + output.piped);
    if (size < 0 && would_block()) return true;
    server.has_failed |= size < 0;
    if (size < 0) return false;
    output.on_sent(static_cast<std::size_t>(size));
    server.flow.in_bytes += static_cast<std::size_t>(size);
    return true;
}

bool Worker::write_server(Exchange& exchange) {
    auto& output = exchange.stream.to_server;
    auto* server = exchange.server;
    if (server == nullptr || !server->is_connected) return false;
    const auto waiting = output.rest().size();
    const auto written = server->flow.in_bytes;
    auto* http2 = server->http2.get();
    if (http2 != nullptr) {
        if (waiting != 0 && http2->wants_request()) {
            http2->on_request(output.rest());
            output.on_sent(waiting);
        }
        http2->write(server->own);
    }
    const bool is_well = flush(*server, server->own) && (http2 != nullptr || flush(*server, output));
    // After a failed write, read first: the server may have sent a response before it closed. epoll may not have
    // reported that response yet.
    if (!is_well && !server->can_read) server->can_read = ::recv(server->fd.get(), buffer_.data(), 1, MSG_PEEK) > 0;
    if ((!is_well && !server->can_read) || (http2 != nullptr && http2->has_ended())) {
        lose_server(exchange);
        return true;
    }
    if (output.is_empty() && server->own.is_empty() && exchange.stream.ends_server() &&
        !std::exchange(server->is_shut, true))
        ::shutdown(server->fd.get(), SHUT_WR);
    return server->flow.in_bytes != written || output.rest().size() != waiting;
}

// Handles input on an idle connection. An HTTP/2 server may send a PING at any time. Input from any other server means
// that it has closed the connection or violates the protocol.
void Worker::on_idle(Server& server) {
    if (!std::exchange(server.can_read, false)) return;
    if (!server.http2 || server.has_ended) return close(server);
    const auto size = ::recv(server.fd.get(), buffer_.data(), buffer_.size(), 0);
    if (size < 0 && would_block()) return;
    if (size <= 0 || size == std::ssize(buffer_)) return close(server);
    const auto answer = server.http2->on_server({buffer_.data(), static_cast<std::size_t>(size)});
    server.http2->write(server.own);
    if (!answer.empty() || !server.http2->begin_next() || !flush(server, server.own)) close(server);
}

bool Worker::read_server(Exchange& exchange) {
    auto* server = exchange.server;
    if (server == nullptr || !server->is_connected || !server->can_read || !exchange.stream.wants_server())
        return false;
    const auto spliced = splice_in(exchange.owner, *server, exchange.owner, exchange.stream.to_client);
    if (spliced != Outcome::failed) return spliced == Outcome::done;
    const auto room = exchange.owner.http2 ? kStreamRead : buffer_.size();
    const auto size = ::recv(server->fd.get(), buffer_.data(), room, 0);
    if (size > 0) {
        if (static_cast<std::size_t>(size) < room && !server->has_ended && !server->has_urgent)
            server->can_read = false;
        server->on_read(size);
        const std::string_view bytes(buffer_.data(), static_cast<std::size_t>(size));
        server->flow.out_bytes += bytes.size();
        if (!server->http2)
            exchange.stream.on_server(now_, bytes);
        else if (const auto answer = server->http2->on_server(bytes); !answer.empty())
            exchange.stream.on_server(now_, answer);
        return true;
    }
    server->can_read = false;
    if (size < 0 && would_block()) return false;
    if (exchange.stream.can_retry() || size < 0 || (server->has_failed && exchange.owner.is_tcp()))
        lose_server(exchange);
    else
        exchange.stream.on_server_end(now_);
    return true;
}

// The stream is done with its server.
void Worker::give_back(Exchange& exchange) {
    note(exchange);
    exchange.failed.clear();
    exchange.may_reuse = true;
    if (std::exchange(exchange.queued, std::nullopt)) std::erase(queue_, &exchange);
    auto* server = exchange.server;
    if (server == nullptr) return;
    server->reuse = std::max(server->reuse, exchange.stream.reuse());
    if (server->reuse != Stream::Reuse::shared) server->home = &exchange.owner.idle;
    const bool is_free = exchange.stream.server() == Stream::Use::free && server->is_connected && !server->can_read;
    if (!is_free || server->home->size() >= kIdlePerServer || (server->http2 && !server->http2->begin_next()))
        return close(*server);
    detach(*server);
    server->since = now_;
    server->home->push_back(server);
    if (server->has_login() && std::ranges::count_if(*server->home, &Server::has_login) > kLoginsPerClient)
        close(**std::ranges::find_if(*server->home, &Server::has_login));
}

void Worker::detach(Server& server) {
    limits_.give_back(std::exchange(server.slot, SharedMemory::kNoSlot));
    server.flow.closed = 1;
    count(server);
    std::exchange(server.exchange, nullptr)->server = nullptr;
}

void Worker::close(Server& server) {
    if (server.exchange != nullptr)
        detach(server);
    else
        std::erase(*server.home, &server);
    release(server);
}

}  // namespace lvs::proxy
