// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/balancer.hpp"

#include <algorithm>
#include <ranges>

#include "lvsd/base/mapped_address.hpp"
#include "lvsd/net/http/http1_codec.hpp"
#include "lvsd/net/http/http2_codec.hpp"
#include "lvsd/proxy/http/tunnel_codec.hpp"

namespace lvs::proxy {
namespace {

using std::chrono::seconds;
using State = http::Codec::State;

constexpr Duration kMinLinger = seconds(30);  // a client may send all of a refused upload before it reads
constexpr Duration kCloseRace = std::chrono::milliseconds(250);  // from a request to the reset that refuses it unread
// A client that gives up a stream after this time has had a deadline. A flood of resets does not wait.
constexpr Duration kShortestDeadline = std::chrono::milliseconds(20);
constexpr std::uint32_t kEarlyResetsPerSecond = 200;
constexpr Duration kIdleAfterRemoval = seconds(1);
constexpr Duration kNoSuccessor = std::chrono::hours(1);  // no lvsd has renewed the SharedMemory for so long

std::unique_ptr<http::Codec> client_codec(const ServiceConfig& config) {
    using enum http::TunnelCodec::Peer;
    if (config.mode == Mode::http) return std::make_unique<http::Http1ServerCodec>(config.request_limits());
    return std::make_unique<http::TunnelCodec>(config.mode == Mode::tcp ? tcp_client : tls_client);
}

// The stream of a connection that is not multiplexed; null: it has none.
Exchange* only_stream(const Connection& connection) {
    if (connection.codec->is_multiplexed()) return nullptr;
    if (connection.is_client) {
        auto& streams = const_cast<ClientConnection&>(static_cast<const ClientConnection&>(connection)).streams;
        return streams.empty() ? nullptr : &streams.begin()->second;
    }
    const auto& streams = static_cast<const ServerConnection&>(connection).streams;
    return streams.empty() ? nullptr : streams.begin()->second;
}

bool has_streams(const Connection& connection) {
    return connection.is_client ? !static_cast<const ClientConnection&>(connection).streams.empty()
                                : !static_cast<const ServerConnection&>(connection).streams.empty();
}

// A copy, because each stream may end while it is handled.
std::vector<Exchange*> streams_of(Connection& connection) {
    std::vector<Exchange*> streams;
    if (connection.is_client)
        for (auto& [id, exchange] : static_cast<ClientConnection&>(connection).streams)
            streams.push_back(&exchange);
    else
        for (auto& [id, exchange] : static_cast<ServerConnection&>(connection).streams)
            streams.push_back(exchange);
    return streams;
}

// Null: the stream has no server.
Connection* other_side(const Exchange& exchange, const Connection& side) {
    return side.is_client ? static_cast<Connection*>(exchange.server) : &exchange.client;
}

// Whether the connection `to` can take more Data of this stream.
bool has_room(const Exchange& exchange, const Connection* to) {
    if (to == nullptr || !to->is_open) return false;
    return to->codec->has_room(to->is_client ? exchange.stream.client().id : exchange.server_stream);
}

std::size_t size_of(const http::Message& message) {
    if (const auto* head = http::head_of(message)) return head->fields.bytes();
    const auto* data = std::get_if<http::Data>(&message);
    return data == nullptr ? 0 : data->size();
}

// Any client can end a request in these ways on a healthy site. So they count as 4xx, and page nobody.
bool is_fault_of_client(const Stream& stream, Time now) {
    const auto& access = stream.access();
    if (access.status != 0 && access.status < 500) return false;
    if (stream.awaits_login()) return true;
    if (access.status == 501) return stream.request().head().method != "GET";  // RFC 9110 9.1
    if (access.status != 0 || stream.attempts().state() == Attempts::State::server_failed) return false;
    return stream.has_left_upload() || now - access.since < kShortestDeadline;
}

}  // namespace

Balancer::Balancer(SharedMemory& memory, std::size_t row, std::size_t max_clients, std::uint64_t random)
    : memory_(&memory), row_(row), last_request_(random), limits_(memory, row), max_clients_(max_clients) {}

// ---- connections --------------------------------------------------------------------------------------------

ClientConnection& Balancer::accept(std::shared_ptr<ServiceState> service, const Endpoint& from, const Endpoint& local,
                                   const Endpoint& listener, bool is_encrypted) {
    auto& client = add(std::make_unique<ClientConnection>(true, client_codec(*service->config)));
    client.config = service->config;
    client.service = std::move(service);
    client.local = local;
    client.listener = listener;
    client.origin.is_encrypted = is_encrypted;
    on_proxy_header(client, from, local);

    client.flow.opened = 1;
    ++clients_;
    ++client.service->clients;
    if (client.is_tcp()) ++tcp_clients_;
    return client;
}

void Balancer::on_proxy_header(ClientConnection& client, const Endpoint& from, const Endpoint& to) {
    client.origin.source = {unmapped(from.address), from.port};
    client.origin.address = to_string(client.origin.source.address);
    client.origin.destination = {unmapped(to.address), to.port};
}

// A client of HTTP gets a status instead, because it may be a proxy for others.
bool Balancer::admit(ClientConnection& client) {
    const auto& config = *client.config;
    const auto& settings = config.settings;
    const auto& address = client.origin.source.address;
    const bool is_counted = settings.max_client_connections != 0 && !settings.trusted_proxies.contains(address) &&
                            !settings.rules.rate_limit.except.contains(address);

    Access access{.since = now_};
    const bool is_blocked = memory_->blocks.contains(address);
    const bool is_denied = is_blocked || (config.mode != Mode::http && !settings.rules.admits(address));
    if (is_denied)
        access.reason = is_blocked ? "the client is blocked" : "the client is not allowed";
    else if (is_counted &&
             !client.counted.take(*memory_, row_, client_key(address, config.key), settings.max_client_connections))
        access.reason = "the client exceeds max_client_connections";
    else
        return true;

    client.load.add(is_denied ? Rejection::denied : Rejection::limited);
    if (settings.access_log != AccessLog::off)
        records_.emplace_back(client.service, client.config, client.origin.address, std::move(access));
    force(client, Ending::reset);
    return false;
}

void Balancer::on_open(ClientConnection& client, bool speaks_http2, std::optional<std::string> subject) {
    client.is_open = true;
    if (subject) client.origin.client_subject = std::move(subject);
    if (speaks_http2) {
        client.codec = std::make_unique<http::Http2Codec>(
            http::Http2Codec::Role::server, client.config->request_limits(), client.config->settings.http2_max_streams);
        wake(client);
    }
    if (client.is_tcp()) decode_unread(client);  // its stream begins without a byte
}

void Balancer::on_received(Connection& connection, std::string_view bytes) {
    if (connection.is_client) {
        auto& client = static_cast<ClientConnection&>(connection);
        client.flow.in_bytes += bytes.size();
        if (!client.has_spoken) {
            client.has_spoken = true;
            // Without TLS, only the preface shows that a client speaks HTTP/2 (RFC 9113 3.3).
            const bool has_preface =
                client.config->mode == Mode::http && !client.origin.is_encrypted && bytes.starts_with("PRI * HTTP/2.0");
            if (has_preface && client.config->settings.speaks_http2) on_open(client, true);
        }
        renew_config(client);
    } else {
        auto& server = static_cast<ServerConnection&>(connection);
        if (server.was_idle && server.output().total_sent() == server.sent_before && !server.codec->is_multiplexed()) {
            lose(server, {Loss::Read::nothing, true, "the server sent bytes before the request"});
            return;
        }
        server.was_idle = false;
        end_silence(server);
    }

    const auto limit = connection.codec->stream_limit();
    if (connection.unread.empty()) decode(connection, bytes);
    if (!connection.is_client && connection.codec->stream_limit() != limit)
        stream_limits_[static_cast<ServerConnection&>(connection).address] = connection.codec->stream_limit();

    connection.unread.append(bytes);
    update(connection);
    wake(connection);
}

void Balancer::on_input_end(Connection& connection, std::size_t unacknowledged) {
    connection.has_input_ended = true;
    if (connection.is_client) {
        on_hangup(connection);
        if (auto* only = only_stream(connection)) only->stream.on_client_closed(now_);
    }
    decode_unread(connection);

    if (!connection.is_client && connection.codec->state() == State::closed) {
        const auto& server = static_cast<ServerConnection&>(connection);
        const auto sent = server.output().total_sent() - server.sent_before;
        const bool is_partial = (unacknowledged != 0 || !server.output().is_empty()) && !server.was_shared;
        auto read = Loss::Read::nothing;
        if (unacknowledged < sent) read = is_partial ? Loss::Read::not_all : Loss::Read::perhaps_all;
        if (const auto* only = only_stream(server); only == nullptr || !only->stream.is_flushing())
            lose(connection, {read, server.was_idle, "the server closed the connection"});
    }

    update(connection);
    wake(connection);
}

void Balancer::on_failed(Connection& connection, std::string_view reason, bool is_reset) {
    Loss loss{is_reset ? Loss::Read::not_all : Loss::Read::perhaps_all, false, reason};
    if (!connection.is_client) {
        const auto& server = static_cast<ServerConnection&>(connection);
        loss.was_idle = server.was_idle;
        // A server that has had time to work on the request has crashed, perhaps after it had read all.
        if (server.was_shared || !server.silent_since || now_ - *server.silent_since > kCloseRace)
            loss.read = Loss::Read::perhaps_all;
        if (server.output().total_sent() == server.sent_before) loss.read = Loss::Read::nothing;
    }
    lose(connection, loss);
}

void Balancer::on_loop(ClientConnection& client) {
    ++client.service->counts[kWholeService].failures[RequestFailure::connect];
    on_failed(client, {}, false);
}

void Balancer::on_sent(Connection& connection, std::size_t size) {
    connection.output().on_sent(size);
    if (connection.is_client) static_cast<ClientConnection&>(connection).flow.out_bytes += size;
    if (connection.output().size() >= http::Codec::kRoom) return;
    advance(connection);
    if (!connection.output().is_empty()) wake(connection);
}

// Ends the streams of a connection, and then the connection.
void Balancer::lose(Connection& connection, const Loss& loss) {
    force(connection,
          connection.is_client && static_cast<ClientConnection&>(connection).is_tcp() ? Ending::reset : Ending::close);
    for (auto* exchange : streams_of(connection)) {
        if (connection.is_client)
            exchange->stream.on_client_lost();
        else
            exchange->stream.on_server_lost(loss);
        update(*exchange);
    }
}

void Balancer::force(Connection& connection, Ending ending) {
    connection.forced = std::max(connection.forced, ending);
    if (!connection.is_client) unlist(static_cast<ServerConnection&>(connection));
    wake(connection);
}

void Balancer::remove(Connection& connection) {
    LVS_ASSERT(!has_streams(connection));
    if (connection.is_client) {
        auto& client = static_cast<ClientConnection&>(connection);
        while (!client.servers.empty())
            force(*client.servers.back(), Ending::close);

        client.flow.closed = 1;
        count_connection(client);
        client.service->counts[kWholeService].flow.add(client.flow);

        --clients_;
        --client.service->clients;
        publish_clients(*client.service);
        if (client.is_tcp()) --tcp_clients_;
    } else {
        --static_cast<ServerConnection&>(connection).opener->servers;
    }

    if (connection.is_ready) std::erase(ready_, &connection);
    const auto index = connection.index;
    all_.back()->index = index;
    std::swap(all_[index], all_.back());
    all_.pop_back();
}

// ---- what to do ---------------------------------------------------------------------------------------------

Connection* Balancer::next_ready() {
    if (ready_.empty()) return nullptr;
    auto* out = ready_.front();
    ready_.pop_front();
    out->is_ready = false;
    return out;
}

void Balancer::wake(Connection& connection) {
    if (connection.is_ready) return;
    connection.is_ready = true;
    ready_.push_back(&connection);
}

void Balancer::advance(Connection& connection) {
    if (connection.forced != Ending::none) return;

    if (connection.has_hung_up)
        if (auto* only = only_stream(connection); only != nullptr && only->delay != Exchange::Delay::none)
            on_abandoned(*only);

    if (!connection.unread.empty() || connection.has_input_ended || connection.codec->is_multiplexed()) {
        connection.codec->flush();
        decode_unread(connection);
    }
    update(connection);
}

bool Balancer::wants_input(Connection& connection) {
    if (connection.forced != Ending::none || connection.has_input_ended || !connection.unread.empty()) return false;

    auto* exchange = only_stream(connection);
    if (exchange == nullptr) return connection.codec->wants_input();
    if (connection.is_client && !exchange->stream.request().expects_data()) return true;
    // The end of a reused connection should be seen before the request is written.
    if (!connection.is_client && exchange->server->was_idle) return true;

    auto* to = other_side(*exchange, connection);
    if (has_room(*exchange, to)) return true;
    if (to != nullptr) block(*exchange, *to);
    return false;
}

Balancer::Ending Balancer::ending(const Connection& connection) {
    if (connection.forced != Ending::none) return connection.forced;
    const auto state = connection.codec->state();
    if (state == State::open || !connection.is_open || !connection.output().is_empty()) return Ending::none;
    if (state < State::closed || has_streams(connection)) return Ending::shut_down;
    return state == State::closed ? Ending::close : Ending::reset;
}

Connection* Balancer::splice_target(const Connection& from, std::uint64_t& size) {
    auto* exchange = only_stream(from);
    size = from.codec->raw_bytes();
    if (exchange == nullptr || exchange->server == nullptr || size == 0 || exchange->client.origin.is_encrypted ||
        exchange->server->tls || (!from.is_client && exchange->stream.may_compress()))
        return nullptr;
    auto* to = other_side(*exchange, from);
    return to->codec->sends_raw() ? to : nullptr;
}

void Balancer::await_target(Connection& from) {
    auto& exchange = *only_stream(from);
    block(exchange, *other_side(exchange, from));
}

void Balancer::on_spliced(Connection& from, std::size_t size) {
    auto& exchange = *only_stream(from);
    from.codec->skip(size);
    if (from.is_client) {
        exchange.client.flow.in_bytes += size;
        on_event(exchange.client, {exchange.stream.client().id, http::Data{{}, size}});
    } else {
        end_silence(*exchange.server);
        on_event(*exchange.server, {exchange.server_stream, http::Data{{}, size}});
    }
    decode_unread(from);
    update(from);
}

// ---- messages -----------------------------------------------------------------------------------------------

void Balancer::decode(Connection& connection, std::string_view& bytes) {
    while (connection.is_open && connection.forced == Ending::none) {
        if (const auto* only = only_stream(connection); connection.is_client && only && only->stream.is_flushing())
            return;
        auto event = connection.codec->decode(bytes, connection.has_input_ended);
        if (!event) break;

        if (connection.is_client)
            on_event(static_cast<ClientConnection&>(connection), *std::move(event));
        else
            on_event(static_cast<ServerConnection&>(connection), *std::move(event));
    }

    if (!connection.feeds_compressor) return;
    connection.feeds_compressor = false;
    for (auto* exchange : streams_of(connection))
        exchange->stream.flush_compressor();
}

void Balancer::decode_unread(Connection& connection) {
    std::string_view rest = connection.unread;
    decode(connection, rest);
    if (rest.size() == connection.unread.size()) return;
    std::string(rest).swap(connection.unread);
    if (connection.unread.empty()) wake(connection);
}

void Balancer::on_event(ClientConnection& client, http::Event&& event) {
    auto found = client.streams.find(event.stream);
    const bool is_multiplexed = client.codec->is_multiplexed();
    if (found == client.streams.end()) {
        const auto* reset = std::get_if<http::Reset>(&event.message);
        const bool opens = reset != nullptr ? reset->status != 0 : http::head_of(event.message) != nullptr;
        if (!opens || event.stream <= client.last_stream) return;
        const bool is_first = client.last_stream == 0;
        client.last_stream = event.stream;

        // Each stream may need a socket to a server. `max_clients_` reserves only one such socket for two clients.
        if (!client.streams.empty() && streams_ >= std::min(max_clients_ - clients_, kMaxStreamsOfAll)) {
            client.codec->send(event.stream, http::Reset{http::ErrorCode::refused_stream});
            return;
        }

        renew_config(client);
        found = client.streams
                    .try_emplace(event.stream, client, client.config, client.origin, *memory_,
                                 http::Channel{client.codec.get(), event.stream},
                                 Stream::Start{now_, is_first, ++last_request_})
                    .first;
        if (is_multiplexed) ++streams_;
        client.was_in_head = false;
    }

    auto& exchange = found->second;
    const bool is_data = std::holds_alternative<http::Data>(event.message);
    exchange.flow.in_bytes += size_of(event.message);
    if (exchange.asked && is_data) exchange.asked = now_;  // the time of an upload is not the server's
    exchange.stream.on_request(now_, std::move(event.message));

    if (is_data && is_multiplexed && exchange.server != nullptr) {
        if (!has_room(exchange, exchange.server)) exchange.server->codec->flush();
        if (has_room(exchange, exchange.server))
            client.codec->grant(event.stream);
        else
            block(exchange, *exchange.server);
    }
    update(exchange);
}

void Balancer::on_event(ServerConnection& server, http::Event&& event) {
    const auto found = server.streams.find(event.stream);
    if (found == server.streams.end()) return;

    auto& exchange = *found->second;
    const bool is_data = std::holds_alternative<http::Data>(event.message);
    exchange.flow.out_bytes += size_of(event.message);
    if (const auto* head = http::head_of(event.message);
        head != nullptr && (head->status >= 200 || head->status == 101))
        count_response(exchange, head->status);
    exchange.stream.on_response(now_, std::move(event.message));
    if (exchange.stream.may_compress()) server.feeds_compressor = true;

    // A large body is framed at once, so that has_room() sees it. A small one may share its frame with the End.
    if (is_data && !has_room(exchange, &exchange.client)) exchange.client.codec->flush();
    if (is_data && server.codec->is_multiplexed()) {
        if (has_room(exchange, &exchange.client))
            server.codec->grant(event.stream);
        else
            block(exchange, exchange.client);
    }
    update(exchange);
}

// Draws the consequences from the state of a stream.
void Balancer::update(Exchange& exchange) {
    auto& stream = exchange.stream;
    if (exchange.server != nullptr && stream.server().codec == nullptr) detach(exchange);
    if (stream.needs_server() && !exchange.queued && !serve(exchange, now_)) enqueue(exchange, now_);
    if (exchange.server != nullptr) wake(*exchange.server);
    wake(exchange.client);

    if (stream.is_over()) {
        finish(exchange);
    } else if (stream.is_flushing()) {
        block(exchange, *exchange.server);
        block(exchange, exchange.client);
    }
}

// Draws the consequences from the state of a codec.
void Balancer::update(Connection& connection) {
    if (connection.forced != Ending::none) return;
    connection.codec->flush();

    if (connection.codec->state() >= State::lingering)
        for (auto* exchange : streams_of(connection)) {
            auto& stream = exchange->stream;
            if (stream.is_flushing() || stream.is_over()) continue;
            if (connection.is_client)
                stream.on_client_lost();
            else
                stream.on_server_lost({.reason = "the connection to the server was closed or broken"});
            update(*exchange);
        }
    unblock(connection);

    if (!connection.is_client) {
        relist(static_cast<ServerConnection&>(connection));
        return;
    }

    // `header_timeout` counts from the first byte of a head.
    auto& client = static_cast<ClientConnection&>(connection);
    if (client.codec->is_in_head() && !client.was_in_head) {
        client.was_in_head = true;
        client.since = now_;
    }
}

void Balancer::finish(Exchange& exchange) {
    auto& client = exchange.client;
    if (exchange.server != nullptr) detach(exchange);
    if (exchange.delay == Exchange::Delay::limited) count_loss(exchange);
    if (exchange.queued) {
        const bool has_response = exchange.stream.access().status != 0;
        ++queue_counts(exchange).failures[has_response ? RequestFailure::no_server : RequestFailure::client_abort];
        dequeue(exchange);
    }
    if (exchange.hold != Exchange::Hold::none) release(exchange);
    if (exchange.awaits_client) std::erase(client.blocked, &exchange);

    count_request(exchange);
    record(exchange);

    if (client.codec->is_multiplexed()) {
        --streams_;
        const auto& access = exchange.stream.access();
        if (access.status == 0 && now_ - access.since >= kShortestDeadline) client.codec->allow_resets(1);
    }
    client.since = now_;
    client.streams.erase(exchange.stream.client().id);
}

void Balancer::record(const Exchange& exchange) {
    const auto& client = exchange.client;
    const auto& stream = exchange.stream;
    const auto& access = stream.access();

    if (client.config->mode != Mode::http && stream.attempts().has_reached_nobody())
        ++client.service->counts[kWholeService].failures[RequestFailure::connect];
    if (access.route != 0) {
        auto& counts = client.service->counts[access.route];
        const int status = client.config->mode == Mode::http && is_fault_of_client(stream, now_) ? 400 : access.status;
        ++counts.responses[std::min(static_cast<std::size_t>(status / 100), counts.responses.size() - 1)];
        counts.duration.observe(now_ - access.since);
        if (client.config->mode == Mode::http && (status == 0 || status >= 500)) ++counts.failures[stream.failure()];
    }

    const bool is_on = client.config->settings.access_log != AccessLog::off;
    const bool is_own_error = access.status >= 502 && access.status <= 504 && !access.reason.empty();
    if (!is_on && !is_own_error) return;

    auto& logged =
        records_.emplace_back(client.service, client.config, stream.request().sender().text(), access).access;
    logged.method = stream.request().head().method;
    logged.host = stream.request().head().host;
    const auto target = stream.request().written_target();
    logged.target = is_on ? target : target.substr(0, target.find('?'));  // a query can hold secrets
    if (access.route != 0 && stream.route().has_request_id) logged.id = request_id(stream.request().number());
    if (client.is_tcp() || client.listener != client.local) logged.to = to_string(client.origin.destination);
}

// ---- flow control -------------------------------------------------------------------------------------------

void Balancer::block(Exchange& exchange, Connection& on) {
    bool& is_blocked = on.is_client ? exchange.awaits_client : exchange.awaits_server;
    if (is_blocked) return;
    is_blocked = true;
    on.blocked.push_back(&exchange);
}

// The sources go to the front of the ready list. So they read before the streams that have just filled the connection.
void Balancer::unblock(Connection& connection) {
    if (connection.blocked.empty()) return;

    const auto blocked = std::exchange(connection.blocked, {});
    for (auto* exchange : blocked | std::views::reverse) {
        if (!exchange->stream.is_over() && (exchange->stream.is_flushing() || !has_room(*exchange, &connection))) {
            connection.blocked.push_back(exchange);
            continue;
        }

        (connection.is_client ? exchange->awaits_client : exchange->awaits_server) = false;
        auto* source = other_side(*exchange, connection);
        if (exchange->stream.is_over()) {
            update(*exchange);
        } else if (source != nullptr) {
            source->codec->grant(connection.is_client ? exchange->server_stream : exchange->stream.client().id);
            if (source->is_ready) continue;
            source->is_ready = true;
            ready_.push_front(source);
        }
    }
    std::ranges::reverse(connection.blocked);
}

// ---- time ---------------------------------------------------------------------------------------------------

void Balancer::renew_config(ClientConnection& client) {
    const auto& latest = client.service->config;
    if (latest == client.config || latest->mode != client.config->mode) return;
    client.config = latest;
    client.codec->set_limits(latest->request_limits());
    if (client.is_tcp() && !client.streams.empty()) client.streams.begin()->second.stream.set_config(latest);
}

void Balancer::on_second() {
    for (std::size_t i = 0; i < all_.size(); ++i) {
        auto& connection = *all_[i];
        if (connection.forced != Ending::none) continue;
        on_progress(connection);
        if (connection.is_client)
            on_second(static_cast<ClientConnection&>(connection));
        else
            on_second(static_cast<ServerConnection&>(connection));
    }

    memory_->heaviest[row_].on_second(now_);
}

// A peer that takes bytes is slow but alive.
void Balancer::on_progress(Connection& connection) {
    const auto progress = connection.codec->progress();
    if (connection.seen_progress == progress) return;
    connection.seen_progress = progress;

    if (connection.is_client && !static_cast<ClientConnection&>(connection).was_in_head) connection.since = now_;
    for (auto* exchange : connection.blocked)
        exchange->stream.on_progress(now_);
    if (auto* only = only_stream(connection); only != nullptr && !connection.output().is_empty())
        only->stream.on_progress(now_);
}

void Balancer::on_second(ClientConnection& client) {
    // A TCP connection outlasts the drain as long as a later lvsd renews the SharedMemory.
    if (end_ && now_ >= *end_ && (!client.is_tcp() || now_ - kNoSuccessor >= memory_->renewed.load())) {
        lose(client, {});
        return;
    }

    renew_config(client);
    client.codec->allow_resets(kEarlyResetsPerSecond);
    auto& service = *client.service;
    count_connection(client);
    if (client.flow != Flow{}) service.counts[kWholeService].flow.add(std::exchange(client.flow, {}));

    for (auto* exchange : streams_of(client)) {
        count(*exchange);
        if (exchange->asked) count_upload(*exchange, exchange->stream.awaits_upload());
        if (exchange->server != nullptr && exchange->server->is_open)
            exchange->stream.pool().scheduler().renew(*memory_, now_, exchange->stream.request().sender().address(),
                                                      exchange->slots.widest());
        exchange->stream.on_time(now_);
        if (exchange->stream.is_over()) update(*exchange);
    }

    const bool is_removed = !client.is_tcp() && (!std::ranges::binary_search(service.addresses, client.listener) ||
                                                 client.tls_policy != service.tls_policy);
    const bool drains = end_ || is_removed || service.config != client.config;
    if (drains) client.codec->drain();
    const auto state = client.codec->state();
    if ((drains && client.codec->is_multiplexed()) || state == State::aborted) wake(client);

    // A stream has timeouts of its own. The following ones are for a connection without streams.
    if (!client.streams.empty()) return;
    const auto& settings = client.config->settings;
    const bool is_idle = state == State::open && !client.was_in_head && client.output().is_empty();
    const auto idle = settings.idle_timeout.value_or(model::kHttpIdleTimeout);
    auto timeout = client.last_stream == 0 || client.was_in_head ? settings.header_timeout : idle;
    if (client.last_stream == 0 && client.codec->is_multiplexed()) timeout = idle;
    if (state != State::open) timeout = std::max(idle, kMinLinger);
    if (is_removed && is_idle && !client.codec->is_multiplexed()) timeout = kIdleAfterRemoval;
    if (now_ - client.since < timeout) return;

    if (state == State::aborted) {
        force(client, Ending::reset);
    } else if (state != State::open || !client.is_open || !client.output().is_empty()) {
        lose(client, {});
    } else {
        client.codec->time_out();
        client.since = now_;
        decode_unread(client);
        wake(client);
    }
}

}  // namespace lvs::proxy
