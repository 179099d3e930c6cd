// SPDX-License-Identifier: GPL-2.0-or-later
//
// The Balancer's choice of a server, and its connections to servers.
#include <algorithm>
#include <ranges>

#include "lvsd/net/http/http1_codec.hpp"
#include "lvsd/net/http/http2_codec.hpp"
#include "lvsd/proxy/balancer.hpp"
#include "lvsd/proxy/http/tunnel_codec.hpp"
#include "lvsd/proxy/proxy_protocol.hpp"

namespace lvs::proxy {
namespace {

using Capacity = http::Codec::Capacity;

constexpr Duration kIdleServer = std::chrono::seconds(4);
constexpr Duration kSilentServer = std::chrono::seconds(3);  // then a shared connection gets no more streams
constexpr std::ptrdiff_t kLoginsPerClient = 4;  // idle connections with a login have no timeout of their own
constexpr std::uint32_t kMaxTries = 3;          // servers for one request
constexpr Duration kFilesPause = std::chrono::milliseconds(100);  // rate limit for asking lvsd to read files

bool speaks_http2(const Stream& stream) {
    return stream.route().settings.server_protocol == model::ServerProtocol::http2;
}

// By default, gRPC and nginx end a whole HTTP/2 connection for a head of 8 KiB. That must not hit other clients.
bool is_large(const http::Head& head) {
    constexpr std::size_t kPerField = 32;  // RFC 9113 6.5.2
    return head.fields.bytes() + head.fields.size() * kPerField + head.method.size() + head.target.size() +
               head.authority.size() >
           7500;
}

std::unique_ptr<http::Codec> server_codec(const Stream& stream, std::uint32_t stream_limit) {
    if (stream.is_tunnel()) return std::make_unique<http::TunnelCodec>(http::TunnelCodec::Peer::server);
    if (!speaks_http2(stream)) return std::make_unique<http::Http1ClientCodec>();
    return std::make_unique<http::Http2Codec>(http::Http2Codec::Role::client, http::kResponseLimits, stream_limit,
                                              stream.route().tls_key != 0);
}

ProxyProtocol header_version(const Stream& stream) {
    return stream.route().settings.proxy_protocol.value_or(stream.config().settings.proxy_protocol);
}

// Whether a request whose server has failed may try one now. With `retry = false` it must wait for the same one.
bool may_try_again(const Stream& stream) {
    const auto& attempts = stream.attempts();
    if (!attempts.was_unread() && attempts.failures() >= kMaxTries) return false;  // it may be what crashes them
    return attempts.failures() <= stream.route().settings.retries.value_or(kMaxTries - 1) &&
           stream.pool().config().scheduling.retries;
}

bool may_try_later(const Stream& stream) {
    const auto& attempts = stream.attempts();
    return !attempts.failed().empty() && attempts.was_unread() &&
           attempts.failures() <= stream.route().settings.retries.value_or(0);
}

// Whether a hash binds the request to one server. A request that lacks the key of `hash_by` belongs to none.
bool is_hashed(const Stream& stream) {
    if (stream.pool().config().scheduling.method != Scheduling::Method::hash) return false;
    return stream.destination().hash || stream.route().hash_by.kind == model::RequestKey::Kind::client;
}

// The name that the server's certificate must have.
std::string tls_name(const Stream& stream, const Member& server) {
    const auto& name = stream.route().settings.tls.name;
    const auto& given = name == "${host}" ? stream.request().head().host : name;
    if (!given.empty()) return given;
    return !server.host.empty() ? server.host : to_string(server.address.address);
}

// Whether the present lvsd would keep this request from the server.
bool is_withdrawn(const SharedMemory& memory, const Member& server, bool is_of_session) {
    const SharedMemory::Use use = memory.uses[server.slots.own];
    if (use == SharedMemory::Use::sessions) return !is_of_session;
    return use == SharedMemory::Use::none;
}

}  // namespace

// ---- the choice of a server ---------------------------------------------------------------------------------

bool Balancer::wants_files() const {
    return needs_files_ && files_requested_ == files_time_ && now_ - files_time_ >= kFilesPause;
}

void Balancer::on_files(std::map<std::string, std::string> files) {
    files_ = std::move(files);
    files_time_ = files_requested_;
}

// The server of a persistent client, of the client's cookie or of its latest login; null: any will do. The cookie comes
// first, so that all connections of a browser end up at one server. But the steps of a login stay together.
const Member* Balancer::pinned_server(const Exchange& exchange, Scheduler::Avoided avoided) const {
    const auto& stream = exchange.stream;
    auto& pool = stream.pool();
    const auto* persistent = pool.scheduler().pinned(*memory_, now_, stream.request().sender().address(), avoided);
    if (!avoided.empty()) return persistent;
    if (!pool.config().scheduling.retries && stream.attempts().failures() != 0)
        return pool.find_in_use(stats_key(stream.attempts().server()));

    const auto* sticky = stream.destination().sticky != 0 ? pool.find_in_use(stream.destination().sticky) : nullptr;
    if (sticky != nullptr && !stream.destination().logs_in) return sticky;
    for (const auto* each : exchange.client.servers | std::views::reverse)
        if (const auto* member = each->has_login ? pool.find_in_use(stats_key(each->address)) : nullptr) return member;
    return sticky != nullptr ? sticky : persistent;
}

// Whether the request may have to wait although its pool has a free server for other requests.
bool Balancer::needs_certain_servers(const Exchange& exchange) const {
    const auto& stream = exchange.stream;
    return !stream.attempts().failed().empty() || is_hashed(stream) || pinned_server(exchange, {}) != nullptr;
}

// False: the server is at its limit, or lvsd has taken it out and the message with its successor is on the way.
bool Balancer::take_place(const Exchange& exchange, const Member& server, Time rank) {
    if (exchange.client.is_tcp()) {
        const Time deadline = memory_->slots[server.slots.own].deadline;
        if (deadline <= now_) return false;
        next_deadline_ = std::min(next_deadline_, deadline);
    }
    return limits_.take(server, rank);
}

// Gives the request a server, a response or a Hold. False: it must wait in the queue.
bool Balancer::serve(Exchange& exchange, Time rank) {
    auto& stream = exchange.stream;
    if (exchange.hold != Exchange::Hold::none || (stream.awaits_login() && !log_in(exchange))) return true;

    if (const auto* webroot = std::get_if<model::Webroot>(&stream.route().action)) {
        if (files_time_ < stream.access().since) return false;  // the file may be newer than the list
        const auto found = files_.find(webroot->directory + std::string(stream.request().head().path()));
        stream.on_file(found == files_.end() ? nullptr : &found->second);
        return true;
    }

    auto& client = exchange.client;
    renew_config(client);
    if (stream.pool().state() == Pool::State::removed) {
        auto successor = client.config->successor(stream.config(), stream.route());
        if (!successor) {
            stream.on_no_server("a reload has removed the pool");
            return true;
        }
        stream.route().pool = std::move(successor);
    }

    if (exchange.next_round && now_ >= *exchange.next_round) {
        exchange.next_round.reset();
        stream.begin_round();
    }

    auto& pool = stream.pool();
    auto& scheduler = pool.scheduler();
    const Endpoint from{stream.request().sender().address(), client.origin.source.port};
    auto avoided = stream.attempts().failed();
    std::ranges::copy(pool.closed_on(client.local.port), std::back_inserter(avoided));
    std::vector<const Member*> full;
    while (stream.attempts().failed().empty() || may_try_again(stream)) {
        const auto* pinned = pinned_server(exchange, avoided);
        const auto* chosen = pinned;
        if (chosen == nullptr) chosen = scheduler.choose(*memory_, from, avoided, stream.destination().hash);
        if (chosen == nullptr) break;

        if (end_ && exchange.queued && is_withdrawn(*memory_, *chosen, pinned != nullptr)) {
            avoided.push_back(chosen->address);
        } else if (!take_place(exchange, *chosen, rank)) {
            full.push_back(chosen);
            if (pinned != nullptr || is_hashed(stream)) break;
            avoided.push_back(chosen->address);
        } else if (!scheduler.pin(*memory_, now_, from.address, *chosen, avoided) && pinned == nullptr) {
            limits_.give_back(chosen->slots);
        } else if (auto* server = connection_for(exchange, *chosen)) {
            exchange.slots = chosen->slots;
            attach(exchange, *server);
            return true;
        } else {
            limits_.give_back(chosen->slots);
            return false;
        }
    }

    if (!full.empty()) {
        for (const auto* member : full)
            limits_.wait(*member, rank);
        exchange.delay = std::max(exchange.delay, Exchange::Delay::limited);
        return false;
    }
    return serve_without_server(exchange);
}

// Returns false if the request must wait in the queue, as serve() does.
bool Balancer::serve_without_server(Exchange& exchange) {
    auto& stream = exchange.stream;
    if (may_try_later(stream)) {
        hold_for_retry(exchange);
        return true;
    }
    if (wait_out_outage(exchange)) return false;

    if (exchange.queued) ++queue_counts(exchange).failures[RequestFailure::no_server];
    stream.on_no_server("no server is up");
    return true;
}

// ---- the choice of a connection -----------------------------------------------------------------------------

// Null: the request must wait for a descriptor, or until the first HTTP/2 connection to this server knows how many
// streams it can take.
ServerConnection* Balancer::connection_for(Exchange& exchange, const Member& member) {
    const auto& stream = exchange.stream;
    if (stream.is_tunnel()) return connect(exchange, member, nullptr);

    const bool is_http2 = speaks_http2(stream);
    const auto tls_key = stream.route().tls_key;
    const auto name = tls_key != 0 ? tls_name(stream, member) : std::string();
    const auto header = header_version(stream);
    const auto latest_of = [&](const ServerList& list, bool needs_login) {
        const auto found = std::find_if(list.rbegin(), list.rend(), [&](const ServerConnection* each) {
            return (each->has_login || !needs_login) && each->address == member.address && each->header == header &&
                   each->codec->is_multiplexed() == is_http2 &&
                   (each->tls ? each->tls->key == tls_key && each->tls->name == name : tls_key == 0);
        });
        return found == list.rend() ? nullptr : *found;
    };

    const auto& settings = stream.config().settings;
    const bool is_private = stream.destination().logs_in || (is_http2 && is_large(stream.request().head())) ||
                            settings.transparent || header != ProxyProtocol::off;
    auto& own = exchange.client.servers;
    auto& home = is_private ? own : shared_[stats_key(member.address) + std::uint64_t{is_http2} + 2 * tls_key];
    auto* found = latest_of(own, true);
    if (found == nullptr) found = latest_of(own, false);
    if (found == nullptr) found = latest_of(home, false);
    if (found == nullptr) return connect(exchange, member, &home);
    if (is_http2) return found->codec->capacity() == Capacity::unknown ? nullptr : found;

    const bool involves_login = found->has_login || stream.destination().logs_in;
    if (involves_login ? !stream.attempts().has_lost_idle() : stream.may_reuse(now_ - found->since)) return found;

    // The new connection replaces an idle one. A TCP reset leaves no port in TIME_WAIT, however often that happens.
    if (!found->has_login) force(found->is_private ? *found : *home.front(), Ending::reset);
    return connect(exchange, member, &home);
}

ServerConnection* Balancer::connect(Exchange& exchange, const Member& member, ServerList* home) {
    if (!may_connect(exchange)) return nullptr;

    const auto& client = exchange.client;
    const auto& config = exchange.stream.config();
    const auto limit = stream_limits_.find(member.address);
    auto& server = add(std::make_unique<ServerConnection>(
        false, server_codec(exchange.stream, limit == stream_limits_.end() ? 0 : limit->second)));
    server.opener = client.service;
    ++server.opener->servers;

    server.address = member.address;
    server.key = stats_key(member.address);
    server.to = {member.address.address, member.follows_port ? client.local.port : member.address.port};
    // A loopback server cannot answer a client's address. The module binds no connection to it either.
    if (config.settings.transparent && !(config.binds_late && server.to.address.is_loopback()))
        server.from = client.origin.source.address;
    server.home = home;
    server.is_private = home == &client.servers;

    server.header = header_version(exchange.stream);
    auto header = proxy_header(server.header, client.origin.source, client.origin.destination);
    if (const auto& route = exchange.stream.route(); route.tls_key != 0)
        server.tls = std::make_unique<const TlsToServer>(
            TlsToServer{route.settings.tls, route.tls_key, tls_name(exchange.stream, member), std::move(header)});
    else
        server.output().bytes = std::move(header);
    return &server;
}

void Balancer::attach(Exchange& exchange, ServerConnection& server) {
    if (server.is_open && server.streams.empty()) {
        server.was_idle = true;
        server.sent_before = server.output().total_sent();
    }
    if (!server.silent_since) server.silent_since = now_;
    server.was_shared = !server.streams.empty();
    server.has_login |= exchange.stream.destination().logs_in;

    exchange.next_round.reset();
    exchange.server = &server;
    exchange.server_stream = server.codec->open_stream();
    exchange.flow.opened = 1;
    if (!exchange.stream.is_tunnel()) exchange.asked = now_;
    server.streams.emplace(exchange.server_stream, &exchange);

    exchange.stream.attach({server.codec.get(), exchange.server_stream}, server.address, server.to.port);
    if (server.is_open) exchange.stream.on_connected();
    if (exchange.stream.request().expects_data() && exchange.client.codec->is_multiplexed())
        block(exchange, server);  // for the Data that came while it had no server
    relist(server);
}

void Balancer::on_connected(ServerConnection& server) {
    server.is_open = true;
    for (auto& [id, exchange] : server.streams)
        exchange->stream.on_connected();
}

void Balancer::detach(Exchange& exchange) {
    auto& server = *exchange.server;
    limits_.give_back(std::exchange(exchange.slots, {}));
    exchange.flow.closed = 1;
    count(exchange);
    const bool has_failed = exchange.stream.attempts().state() == Attempts::State::server_failed;
    count_response(exchange, has_failed ? std::optional(0) : std::nullopt);

    if (exchange.awaits_server) {
        exchange.awaits_server = false;
        std::erase(server.blocked, &exchange);
    }
    server.streams.erase(exchange.server_stream);
    exchange.server = nullptr;

    if (server.is_open) server.since = now_;
    if (server.codec->capacity() == Capacity::client) {
        server.home = &exchange.client.servers;
        server.is_private = true;
    }
    wake(server);
    relist(server);

    auto& own = exchange.client.servers;
    const auto is_idle_login = [](const ServerConnection* each) { return each->has_login && each->streams.empty(); };
    if (std::ranges::count_if(own, is_idle_login) > kLoginsPerClient)
        force(**std::ranges::find_if(own, is_idle_login), Ending::close);
}

// A connection is listed while it can take a stream. If it cannot and has none, it ends.
void Balancer::relist(ServerConnection& server) {
    if (server.forced != Ending::none) return;
    if (server.home != nullptr && server.codec->capacity() != Capacity::none) {
        if (server.is_listed) return;
        server.is_listed = true;
        server.home->push_back(&server);
    } else if (server.streams.empty()) {
        force(server, server.codec->state() == http::Codec::State::aborted ? Ending::reset : Ending::close);
    } else {
        unlist(server);
    }
}

void Balancer::unlist(ServerConnection& server) {
    if (!server.is_listed) return;
    server.is_listed = false;
    server.home->erase(std::prev(std::find(server.home->rbegin(), server.home->rend(), &server).base()));
}

void Balancer::count(Exchange& exchange) {
    if (exchange.server == nullptr || exchange.flow == Flow{}) return;
    exchange.client.service->counts[exchange.server->key].flow.add(std::exchange(exchange.flow, {}));
}

// The Flow of a server in a pool counts the requests that wait for their client, so that these do not look like a hang.
void Balancer::count_upload(Exchange& exchange, bool is_uploading) {
    if (exchange.is_uploading == is_uploading) return;
    exchange.is_uploading = is_uploading;

    const auto part = stats_key(exchange.stream.pool().config().part, exchange.server->key);
    auto& flow = exchange.client.service->counts[part].flow;
    ++(is_uploading ? flow.opened : flow.closed);
}

// The server has sent bytes. A tunnel has no responses, so its first byte counts as one.
void Balancer::end_silence(ServerConnection& server) {
    const auto since = std::exchange(server.silent_since, std::nullopt);
    const bool is_tunnel = server.home == nullptr;
    if (since && is_tunnel) server.opener->counts[server.key].duration.observe(now_ - *since);
}

// `status` is 0 if the server has failed, and absent if the client has left.
void Balancer::count_response(Exchange& exchange, std::optional<int> status) {
    if (!exchange.asked) return;
    if (exchange.is_uploading) count_upload(exchange, false);
    auto& counts =
        exchange.client.service->counts[stats_key(exchange.stream.pool().config().part, exchange.server->key)];
    counts.duration.observe(now_ - *std::exchange(exchange.asked, std::nullopt));
    if (status) ++counts.responses[std::min(static_cast<std::size_t>(*status / 100), counts.responses.size() - 1)];
}

// ---- time ---------------------------------------------------------------------------------------------------

void Balancer::on_second(ServerConnection& server) {
    // A firewall may have forgotten the connection. PING could tell, but gRPC servers punish it.
    if (server.codec->is_multiplexed() && server.silent_since && now_ - *server.silent_since >= kSilentServer) {
        server.codec->drain();
        relist(server);
    }

    if (server.streams.empty()) {
        if (!server.has_login && now_ - server.since >= kIdleServer) force(server, Ending::close);
    } else if (!server.is_open) {
        if (now_ - server.since >= server.streams.begin()->second->stream.config().settings.connect_timeout)
            lose(server, {Loss::Read::nothing, false, "no connection within connect_timeout"});
    }
}

// A request that no other server may get waits on, because the network may come back.
void Balancer::on_unacknowledged(ServerConnection& server, Duration silence) {
    if (server.streams.empty() || !server.silent_since) return;

    const auto may_leave = [&](const Exchange* exchange) {
        const auto& stream = exchange->stream;
        return stream.request().replay() == Request::Replay::always && stream.pool().config().scheduling.retries &&
               stream.route().settings.retries != 0U &&
               std::min(silence, now_ - *server.silent_since) >= stream.config().settings.connect_timeout;
    };
    if (!std::ranges::all_of(server.streams | std::views::values, may_leave)) return;

    force(server, Ending::reset);  // else TCP would still deliver the request if the server returns
    lose(server, {.reason = "no acknowledgement within connect_timeout"});
}

void Balancer::close_idle_servers() {
    for (auto& [key, list] : shared_)
        for (auto* server : ServerList(list))
            if (server->streams.empty()) force(*server, Ending::close);
}

void Balancer::apply_deadlines() {
    if (tcp_clients_ == 0 || (memory_->cuts == seen_cuts_ && now_ < next_deadline_)) return;
    seen_cuts_ = memory_->cuts;
    next_deadline_ = Time::max();

    for (std::size_t i = 0; i < all_.size(); ++i) {
        if (!all_[i]->is_client) continue;
        auto& client = static_cast<ClientConnection&>(*all_[i]);
        if (!client.is_tcp() || client.streams.empty()) continue;
        const auto& exchange = client.streams.begin()->second;
        if (exchange.server == nullptr) continue;

        const Time deadline = memory_->slots[exchange.slots.own].deadline;
        if (deadline > now_)
            next_deadline_ = std::min(next_deadline_, deadline);
        else if (exchange.server->is_open)
            lose(client, {});
        else
            lose(*exchange.server, {Loss::Read::nothing, false, "the server was taken out"});
    }
}

}  // namespace lvs::proxy
