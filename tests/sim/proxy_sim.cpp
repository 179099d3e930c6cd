// SPDX-License-Identifier: GPL-2.0-or-later
//
// The Balancer of lvsd-proxy between random clients and servers. Both speak HTTP/1.1 or HTTP/2. They stall, close, reset,
// refuse and answer early, while verdicts change weights, reloads change the pools, schedulers, limits and rules and the worker drains. Then all calm down. It checks:
//   - Every request gets one response or a visible failure, and needs no timeout for that.
//   - Every byte reaches the client or the server of its request, and an incomplete message never looks complete.
//   - A server reads no POST twice, and a client is not told that a POST was refused if a server has read it.
//   - A request gets only a server that its pool uses at that moment, and never beyond its limit.
//   - A short outage is a delay: no request gets 503 for lack of a server while both it and the outage are younger than
//     `queue_timeout`. A long outage is none: nobody waits in a pool that has had no server for that time.
//   - Without faults every request succeeds.
//   - Buffers stay within their limits. In the end no connection, place or old configuration is left.
#include <list>
#include <random>
#include <set>
#include <stdexcept>

#include "lvsd/net/http/http1_codec.hpp"
#include "lvsd/net/http/http2_codec.hpp"
#include "lvsd/proxy/balancer.hpp"
#include "lvsd/proxy/io/mapping.hpp"
#include "lvsd/proxy/service_updates.hpp"
#include "tests/sim/program.hpp"

namespace lvs::sim {
namespace {

using namespace proxy;
using namespace std::chrono_literals;
using http::StreamId;
using State = http::Codec::State;
using Capacity = http::Codec::Capacity;

constexpr std::size_t kSocketBuffer = 100'000, kMaxOutput = 400'000;
constexpr std::uint16_t kServers = 3;
const Duration kQueueTimeout = PoolConfig().queue_timeout;
const Endpoint kListener{IpAddress::from_v4(0xc000020a), 80};

// The body of a request or of a response is a part of this text, which begins at its number.
std::string_view body_of(std::size_t number, std::size_t at, std::size_t size) {
    static const auto text = [] {
        std::string out(1'000'000, 0);
        std::ranges::generate(out, [random = std::minstd_rand()]() mutable { return static_cast<char>(random()); });
        return out;
    }();
    return std::string_view(text).substr(number + at, size);
}

struct Request {
    bool is_post = false;
    std::size_t size = 0, response_size = 0;
    int readings = 0;
    bool is_read_whole = false;
    bool is_resolved = false;
    bool is_refused_early = false;  // that is right only if its client has left
};

// One stream of a client or of a server.
struct Call {
    std::size_t number = 0;
    std::size_t sent = 0, received = 0;
    int status = 0;  // a server: of its response; a client: of a server's response, or -1 for one of the proxy
    bool may_send = false, has_sent_head = false, has_sent_end = false, has_received_end = false;
};

// A TCP connection between the proxy and a peer.
struct Link {
    enum class End : std::uint8_t { none, fin, reset };
    std::size_t name = 0;
    Connection* connection = nullptr;  // null: the proxy has closed
    std::unique_ptr<http::Codec> codec;
    std::map<StreamId, Call> calls;
    std::string pipe;               // for splice(2)
    std::string flight, delivered;  // to the peer
    std::string unread;             // by the peer's codec
    std::string to_proxy;
    End of_proxy = End::none, of_peer = End::none;
    bool is_client = false, is_stalled = false, is_connected = true, is_new = true;
};

class Simulation {
public:
    Simulation(std::uint64_t seed, bool with_transcript)
        : random_(seed), has_faults_(seed % 4 != 0), with_transcript_(with_transcript) {}

    std::string run() {
        try {
            memory_->used_rows = 1;
            service_->addresses = {kListener};
            reload();
            for (auto steps = 200 + pick(1500); steps != 0; --steps)
                step();
            calm_down();
            clean_up();
        } catch (const std::runtime_error& error) {
            return error.what();
        }
        return "";
    }
    [[nodiscard]] const std::vector<std::string>& transcript() const { return transcript_; }
    [[nodiscard]] std::uint64_t steps() const { return steps_; }

private:
    std::size_t pick(std::size_t count) { return random_() % count; }
    bool fault(std::size_t one_in) { return has_faults_ && pick(one_in) == 0; }
    std::size_t some_size() { return pick(std::array<std::size_t, 5>{3, 100, 5000, 70'000, 600'000}[pick(5)]); }
    template <class... Values>
    void say(fmt::format_string<Values...> format, Values&&... values) {
        if (with_transcript_) transcript_.push_back(fmt::format(format, std::forward<Values>(values)...));
    }
    static void require(bool holds, std::string_view what, std::size_t number = 0) {
        if (!holds) throw std::runtime_error(fmt::format("{} ({})", what, number));
    }

    // ---- the history

    void step() {
        ++steps_;
        check_choices();
        check_refusals();
        const auto choice = pick(100);
        if (choice < 2 && links_.size() < 40) return add_client();
        if (choice < 3) return reload();
        if (choice < 4 && has_faults_) return pass(pick(20) == 0 ? 61s : 1s);
        if (choice < 6) return give_verdict();
        if (choice < 40) return run_proxy(1 + pick(10));
        if (fault(2000)) drain();
        if (links_.empty()) return;
        auto& link = *std::next(links_.begin(), static_cast<std::ptrdiff_t>(pick(links_.size())));
        if (pick(link.is_stalled ? 4 : 40) == 0) link.is_stalled = !link.is_stalled;
        if (link.is_client && pick(3) == 0) begin_request(link);
        if (!link.is_client && fault(80)) link.codec->drain();
        if (!link.is_client && link.connection != nullptr && !link.flight.empty() && fault(4))
            balancer_.on_unacknowledged(static_cast<ServerConnection&>(*link.connection), 1min);
        if (fault(link.calls.empty() && !link.is_client ? 6 : 150)) close_peer(link);
        run_peer(link);
    }

    void drain() {
        balancer_.drain(now_ + 1h);
        excused_until_ = Time::max();
    }

    std::uint32_t some_weight(std::size_t position) { return (position == 0 ? !fault(4) : pick(2) == 0) ? 1 : 0; }

    PoolConfig some_pool(std::uint64_t id) {
        PoolConfig out{.id = id};
        out.scheduling.method = static_cast<Scheduling::Method>(pick(6));
        out.scheduling.persistence = pick(4) == 0 ? 10s : 0s;
        out.scheduling.shares_turns = pick(2) == 0;
        const bool has_group = pick(2) == 0;
        for (std::uint16_t i = 1; i <= kServers; ++i) {
            const Slots slots{i, static_cast<std::uint16_t>(has_group ? kServers + i : 0)};
            out.servers.push_back(
                {{IpAddress::from_v4(0x0a000000U + i), 80}, some_weight(i - 1U), pick(3) == 0 ? 2U : 0U, slots});
        }
        return out;
    }

    void give_verdict() {
        const auto pool = static_cast<std::uint32_t>(pick(2));
        const auto position = pick(kServers);
        set_weight(pool, position, some_weight(position));
    }

    void set_weight(std::uint32_t pool, std::size_t position, std::uint32_t weight) {
        const auto& config = service_->config->pools[pool]->config();
        auto servers = config.servers;
        servers[position].weight = weight;
        want(config.id, servers);
        update_service(now_, *service_, wire::SetServers{.pools = {{pool, changes_between(config.servers, servers)}}});
        say("server {} of pool {} gets weight {}", position, config.id, weight);
    }

    static bool has_server(const std::vector<Member>& servers) {
        return std::ranges::any_of(servers, &Member::is_in_use);
    }

    void want(std::uint64_t id, const std::vector<Member>& servers) {
        auto& wanted = wanted_[id % 2];
        if (has_server(wanted) || has_server(servers)) last_server_[id % 2] = now_;
        wanted = servers;
    }

    // Looks at the requests that have got status 503 since the last call. A record does not name the pool, so an outage
    // of either one counts.
    void check_refusals() {
        for (const auto& record : balancer_.take_records()) {
            const auto& access = record.access;
            if (access.status != 503 || access.since <= excused_until_) continue;
            const auto since = std::min({access.since, last_server_[0], last_server_[1]});
            requests_[std::stoul(access.target.substr(3))].is_refused_early = now_ - since < kQueueTimeout;
        }
    }

    void check_queues() const {
        for (const auto& pool : service_->config->pools) {
            const auto id = pool->config().id % 2;
            const bool is_long_outage = !has_server(wanted_[id]) && now_ - last_server_[id] >= kQueueTimeout;
            require(!is_long_outage || pool->queue.empty(), "a request waits in a long outage", id);
        }
    }

    // Looks at the requests that have got a server since the last call.
    void check_choices() {
        for (const auto& connection : balancer_.connections()) {
            if (connection->is_client) continue;
            for (const auto& [id, exchange] : static_cast<ServerConnection&>(*connection).streams) {
                const auto slot = exchange->slots.own;
                if (!choices_.emplace(exchange->stream.request().number(), slot).second) continue;
                const auto& server = wanted_[exchange->stream.pool().config().id % 2][slot - 1U];
                require(server.weight != 0, "a request got a server that is not in use", slot);
                const bool is_limited = wanted_[0][slot - 1U].limit != 0 && wanted_[1][slot - 1U].limit != 0;
                require(!is_limited || memory_->count(slot) <= server.limit, "a server is beyond its limit", slot);
            }
        }
    }

    void reload() {
        std::vector<Route> routes{{{.paths = {"/1/"}}, {}}, {{.paths = {"/2/"}}, {}}};
        routes[1].settings.server_protocol = model::ServerProtocol::http2;
        std::vector<PoolConfig> pools{some_pool(0), some_pool(1)};
        if (fault(3)) pools[pick(2)].id += 2;  // another name
        if (pick(2) == 0) std::swap(pools[0], pools[1]);
        for (auto& route : routes) {
            route.action = model::ToPool{static_cast<std::uint32_t>(pick(2))};
            route.settings.hash_by = pick(2) == 0 ? "path" : "client";
            route.settings.tls.is_on = pick(4) == 0;  // the driver would encrypt; here it only parts the connections
            route.settings.tls.name = pick(2) == 0 ? "${host}" : "";
            if (pick(3) == 0) route.path.rewrite = "${path}";
            if (pick(3) == 0) route.rules.request.set = route.rules.response.set = {"X-Id: ${request_id}"};
            if (fault(8)) route.rules.rate_limit.rate = "5/s";
            if (fault(20)) route.rules.allow.written = {"/nobody"};
            route.settings.max_body = fault(8) ? 50'000 : 0;
        }
        model::ProxySettings settings;
        settings.max_client_connections = fault(8) ? 3 : 1000;
        for (const auto& pool : pools) {
            if (pool.id != ids_[pool.id % 2]) replace_pool(pool.id);
            want(pool.id, pool.servers);
        }
        wire::Put put{.name = "", .mode = Mode::http, .settings = settings, .routes = routes, .pools = pools};
        update_service(now_, *service_, put);
        configs_.push_back(service_->config);
        service_->addresses.assign(fault(10) ? 0 : 1, kListener);
        say("reload");
    }

    // The new pool has never had a server, and the requests of the former one may find no successor.
    void replace_pool(std::uint64_t id) {
        ids_[id % 2] = id;
        wanted_[id % 2].clear();
        last_server_[id % 2] = {};
        excused_until_ = std::max(excused_until_, now_);
    }

    void pass(Duration time) {
        say("{} s pass", time / 1s);
        balancer_.set_time(now_ += time);
        balancer_.on_second();
    }

    // Each pool gets a server, and the pause before a retry ends. The timeouts do not run, so a request that waits for a
    // lost event stays unresolved.
    void calm_down() {
        say("calm");
        had_faults_ = std::exchange(has_faults_, false);
        come_to_rest();
        set_weight(0, 0, 1);
        set_weight(1, 0, 1);

        // A request that has waited for a full server may only now begin its pause.
        for (int pause = 0; pause < 2; ++pause) {
            balancer_.set_time(now_ += 1s);
            come_to_rest();
        }
        for (std::size_t i = 0; i < requests_.size(); ++i)
            require(requests_[i].is_resolved, "a request got neither a response nor a failure", i);
    }

    void come_to_rest() {
        for (int quiet = 0; quiet < 3;) {
            const auto before = changes_;
            check_choices();
            run_proxy(1000);
            check_refusals();
            for (auto& link : links_) {
                link.is_stalled = false;
                run_peer(link);
            }
            quiet = changes_ == before && balancer_.ready_count() == 0 ? quiet + 1 : 0;
            require(++steps_ < 100'000, "the proxy never comes to rest");
        }
    }

    void clean_up() {
        for (int i = 0; i < 5; ++i) {
            pass(61s);
            run_proxy(1000);
        }
        require(balancer_.connections().empty() && !balancer_.has_queue(), "connections are left");
        for (std::uint16_t slot = 1; slot <= 2 * kServers; ++slot)
            require(memory_->cells[0][slot].requests == 0, "a place at a server is still taken", slot);
        require(CountedConnection().take(*memory_, 0, client_key(IpAddress::from_v4(1), service_->config->key), 1),
                "a connection still counts");
        const auto& queue = service_->counts[pool_key("")].flow;
        require(queue.opened == queue.closed, "a request still counts as waiting");
        require(service_->clients + service_->servers == 0, "a descriptor still counts");
        service_.reset();
        static_cast<void>(balancer_.take_records());
        require(std::ranges::all_of(configs_, [](auto& each) { return each.expired(); }), "a configuration is left");
    }

    // ---- the proxy's driver

    Link& add_link(Connection& connection, std::unique_ptr<http::Codec> codec) {
        auto& link = links_.emplace_back();
        link.name = by_socket_.size();
        link.connection = &connection;
        link.codec = std::move(codec);
        link.is_client = link.is_connected = connection.is_client;
        connection.socket = static_cast<int>(link.name);
        by_socket_.push_back(&link);
        say("{}: new {}, HTTP/{}", link.name, link.is_client ? "client" : "server",
            link.codec->is_multiplexed() ? 2 : 1);
        return link;
    }

    void run_proxy(std::size_t steps) {
        balancer_.serve_queue();
        check_queues();
        for (; steps != 0 && balancer_.ready_count() != 0; --steps) {
            auto& connection = *balancer_.next_ready();
            if (connection.socket >= 0)
                serve(*by_socket_[static_cast<std::size_t>(connection.socket)]);
            else if (connection.forced != Connection::Ending::none)
                balancer_.remove(connection);
            else if (connection.codec->is_multiplexed())
                add_link(connection,
                         std::make_unique<http::Http2Codec>(http::Http2Codec::Role::server, http::kResponseLimits));
            else
                add_link(connection, std::make_unique<http::Http1ServerCodec>(http::kResponseLimits));
        }
        std::erase_if(links_, [](const Link& link) { return !link.connection && link.of_peer != Link::End::none; });
    }

    void serve(Link& link) {
        auto& connection = *link.connection;
        if (!connection.is_open && link.is_connected && !link.is_client)
            balancer_.on_connected(static_cast<ServerConnection&>(connection));
        if (!link.is_connected && link.of_peer != Link::End::none) balancer_.on_failed(connection, "refused", false);
        balancer_.advance(connection);
        if (link.is_connected && balancer_.wants_input(connection)) read(link);
        auto& output = connection.output();
        const auto* streams = link.is_client ? nullptr : &static_cast<ServerConnection&>(connection).streams;
        const bool has_window = streams != nullptr && (streams->empty() ||  // an upload's window can be larger
                                                       streams->begin()->second->client.codec->is_multiplexed());
        require(has_window || output.size() + connection.unread.size() < kMaxOutput, "a buffer is too large",
                link.name);
        if (connection.is_open && connection.forced == Connection::Ending::none && !output.is_empty()) write(link);
        const auto ending = Balancer::ending(connection);
        if (ending == Connection::Ending::none) return;
        const auto end = ending == Connection::Ending::reset ? Link::End::reset : Link::End::fin;
        if (std::exchange(link.of_proxy, end) != end) ++changes_;
        if (ending == Connection::Ending::shut_down) return;
        say("{}: the proxy closes", link.name);
        balancer_.remove(*std::exchange(link.connection, nullptr));
    }

    void read(Link& link) {
        auto& connection = *link.connection;
        if (link.to_proxy.empty()) {
            if (link.of_peer == Link::End::reset) balancer_.on_failed(connection, "reset", true);
            if (link.of_peer == Link::End::fin) balancer_.on_input_end(connection, link.flight.size());
            return;
        }
        std::uint64_t left = 0;
        auto* target = pick(2) == 0 ? Balancer::splice_target(connection, left) : nullptr;
        if (target != nullptr && !target->output().is_empty()) return Balancer::await_target(connection);
        // The preface of HTTP/2 comes in one piece.
        const auto bytes = link.to_proxy.substr(0, target != nullptr ? left : pick(8) == 0 ? 24 + pick(100) : 65536);
        link.to_proxy.erase(0, bytes.size());
        if (target != nullptr) by_socket_[static_cast<std::size_t>(target->socket)]->pipe = bytes;
        target != nullptr ? balancer_.on_spliced(connection, bytes.size()) : balancer_.on_received(connection, bytes);
        ++changes_;
    }

    void write(Link& link) {
        const auto& output = link.connection->output();
        const auto room = kSocketBuffer - link.flight.size() - link.delivered.size();
        const auto bytes = (output.piped != 0 ? std::string_view(link.pipe) : output.rest()).substr(0, room);
        if (link.of_peer != Link::End::none && (room == 0 || link.connection->has_input_ended) && link.to_proxy.empty())
            return balancer_.on_failed(*link.connection, "broken pipe", true);
        const auto size = bytes.size();
        if (size == 0) return;
        link.flight += bytes;
        if (output.piped != 0) link.pipe.erase(0, size);
        balancer_.on_sent(*link.connection, size);
        ++changes_;
    }

    // ---- clients and servers

    void add_client() {
        auto& client = balancer_.accept(service_, {IpAddress::from_v4(1), 1}, kListener, kListener, false);
        if (balancer_.admit(client)) balancer_.on_open(client, false);
        if (pick(2) == 0)
            add_link(client, std::make_unique<http::Http1ClientCodec>());
        else
            add_link(client, std::make_unique<http::Http2Codec>(http::Http2Codec::Role::client, http::kResponseLimits));
    }

    void begin_request(Link& link) {
        const auto capacity = link.codec->capacity();
        if (link.of_peer != Link::End::none || (!std::exchange(link.is_new, false) && capacity < Capacity::client))
            return;
        auto& request = requests_.emplace_back(pick(2) == 0);
        request.size = request.is_post ? some_size() : 0;
        request.response_size = some_size();
        http::Head head;
        head.method = request.is_post ? "POST" : "GET";
        head.target = fmt::format("/{}/{}", 1 + pick(2), requests_.size() - 1);
        head.authority = "a";
        head.has_body = request.size != 0;
        if (head.has_body && pick(2) == 0) head.length = request.size;
        const auto id = link.codec->open_stream();
        link.codec->send(id, head);
        link.calls[id] = {.number = requests_.size() - 1, .may_send = true, .has_sent_head = true};
        say("{}: {} {} with {} bytes for {}", link.name, head.method, head.target, request.size, request.response_size);
        if (!head.has_body) send_more(link, id, link.calls[id]);
    }

    void wake(const Link& link) {
        ++changes_;
        if (link.connection != nullptr) balancer_.wake(*link.connection);
    }

    // A socket that closes with unread bytes sends a reset.
    void close_peer(Link& link) {
        if (link.of_peer != Link::End::none) return;
        link.of_peer = link.delivered.empty() ? Link::End::fin : Link::End::reset;
        say("{}: the peer {}", link.name, link.delivered.empty() ? "closes" : "resets");
        while (!link.calls.empty())
            end_call(link, link.calls.begin()->first);
        wake(link);
    }

    void end_call(Link& link, StreamId id) {
        const auto call = link.calls.extract(id).mapped();
        if (!link.is_client) return;
        say("{}: request {} has ended", link.name, call.number);
        requests_[call.number].is_resolved = true;
        require(has_faults_ || had_faults_ || (call.status == 200 && call.has_received_end), "a request failed",
                call.number);
    }

    void run_peer(Link& link) {
        if (link.of_peer != Link::End::none) return;
        if (!link.is_connected) {
            if (fault(8)) return close_peer(link);
            link.is_connected = true;
            return wake(link);
        }
        if (!link.flight.empty()) ++changes_;
        link.delivered += std::exchange(link.flight, {});
        if (link.is_stalled || fault(6)) return;
        if (link.unread.empty() && !link.delivered.empty()) {
            link.unread = std::exchange(link.delivered, {});
            wake(link);
        }
        std::string_view bytes = link.unread;
        const bool has_all = link.delivered.empty();
        while (auto event = link.codec->decode(bytes, has_all && link.of_proxy == Link::End::fin))
            on_event(link, *std::move(event));
        link.unread = std::string(bytes);
        if (!link.is_client && !link.calls.empty() && fault(20)) return close_peer(link);  // it dies at its work
        for (auto next = link.calls.begin(); next != link.calls.end();) {
            auto& [id, call] = *next++;
            send_more(link, id, call);
        }
        link.codec->flush();
        const auto sent = link.codec->output.rest().substr(0, kSocketBuffer - link.to_proxy.size());
        link.to_proxy += sent;
        if (!sent.empty()) wake(link);
        link.codec->output.on_sent(sent.size());
        const bool is_done = link.codec->state() >= State::lingering && link.codec->output.is_empty();
        const bool is_refused = link.connection == nullptr && has_all && !link.codec->output.is_empty();
        if (is_done || is_refused || (has_all && link.of_proxy == Link::End::reset)) close_peer(link);
    }

    void send_more(Link& link, StreamId id, Call& call) {
        const auto& request = requests_[call.number];
        auto& codec = *link.codec;
        const auto size = link.is_client ? request.size : request.response_size;
        if (fault(100)) {
            say("{}: the peer resets request {}", link.name, call.number);
            codec.send(id, http::Reset{http::ErrorCode::cancel});
            return end_call(link, id);
        }
        if (call.may_send && !std::exchange(call.has_sent_head, true)) send_response_head(link, id, call);
        if (call.may_send && !call.has_sent_end && (size == 0 || codec.has_room(id))) {
            const auto data = body_of(call.number, call.sent, std::min(size - call.sent, 1 + pick(100'000)));
            if (!data.empty()) codec.send(id, http::Data{data});
            call.has_sent_end = (call.sent += data.size()) == size;
            if (call.has_sent_end) codec.send(id, http::End{});
            ++changes_;
        }
        if (call.has_sent_end && call.status == 413 && !link.is_client && !call.has_received_end)
            codec.send(id, http::Reset{http::ErrorCode::no_error});
        else if (!call.has_sent_end || !call.has_received_end)
            return;
        end_call(link, id);
    }

    void send_response_head(Link& link, StreamId id, const Call& call) {
        http::Head head;
        head.status = 103;
        if (pick(10) == 0) link.codec->send(id, head);
        const auto size = requests_[call.number].response_size;
        head.status = call.status;
        head.fields.add_valid({"number", std::to_string(call.number)});
        head.has_body = size != 0;
        head.closes = call.status == 413;
        if (pick(2) == 0) head.length = size;
        link.codec->send(id, head);
        say("{}: status {} for request {}", link.name, call.status, call.number);
    }

    void on_request(Link& link, StreamId id, const http::Head& head) {
        const auto number = std::stoul(head.target.substr(3));
        if (link.codec->is_multiplexed() && fault(10)) {
            say("{}: refuses request {}", link.name, number);
            return link.codec->send(id, http::Reset{http::ErrorCode::refused_stream});
        }
        say("{}: reads request {}", link.name, number);
        auto& request = requests_[number];
        require(++request.readings == 1 || !request.is_post, "a POST was repeated", number);
        const bool is_early = pick(6) == 0;
        link.calls[id] = {.number = number, .status = is_early && fault(2) ? 413 : 200, .may_send = is_early};
    }

    void on_event(Link& link, http::Event&& event) {
        ++changes_;
        const auto* head = http::head_of(event.message);
        const auto* reset = std::get_if<http::Reset>(&event.message);
        require(reset == nullptr || reset->status == 0, "the proxy sent an invalid message", link.name);
        if (head != nullptr && !link.is_client) return on_request(link, event.stream, *head);
        link.codec->grant(event.stream);
        if (!link.calls.contains(event.stream)) return;
        auto& call = link.calls[event.stream];
        auto& request = requests_[call.number];
        if (reset != nullptr) {
            const bool is_refused = link.is_client && reset->code == http::ErrorCode::refused_stream;
            require(!is_refused || !request.is_post || !request.is_read_whole, "a read POST was refused", call.number);
            end_call(link, event.stream);
        } else if (head != nullptr && head->status >= 200) {
            const auto first = head->fields.all().front();
            require(call.status == 0, "a request got two responses", call.number);
            require(!request.is_refused_early, "a request was refused in a short outage", call.number);
            call.status = first.name == "number" ? head->status : -1;
            require(call.status < 0 || first.value == std::to_string(call.number), "another's response", call.number);
        } else if (const auto* data = std::get_if<http::Data>(&event.message); data != nullptr && call.status > 0) {
            require(data->bytes == body_of(call.number, call.received, data->size()), "wrong bytes", call.number);
            call.received += data->size();
        } else if (std::holds_alternative<http::End>(event.message)) {
            const auto size = link.is_client ? request.response_size : request.size;
            require(call.status < 0 || call.received == size, "a cut message looks complete", call.number);
            request.is_read_whole |= !link.is_client;
            call.has_received_end = call.may_send = true;
        }
    }

    std::mt19937_64 random_;
    bool has_faults_, had_faults_ = false, with_transcript_;
    std::vector<std::string> transcript_;
    std::uint64_t steps_ = 0, changes_ = 0;
    Time now_ = Time(1h);
    Mapping memory_ = map_memory();
    Balancer balancer_ = [this] {
        Balancer out(*memory_, 0, 1000);
        out.set_time(now_);
        return out;
    }();
    std::shared_ptr<ServiceState> service_ = std::make_shared<ServiceState>();
    std::vector<std::weak_ptr<ServiceConfig>> configs_;
    std::array<std::vector<Member>, 2> wanted_;                  // by the id of the pool, modulo 2
    std::array<std::uint64_t, 2> ids_{0, 1};                     // in the same order
    std::array<Time, 2> last_server_{};                          // when each pool was last given one, or lost its last
    Time excused_until_{};                                       // a request from before then may be refused at once
    std::set<std::pair<std::uint64_t, std::uint16_t>> choices_;  // request and slot
    std::vector<Request> requests_;
    std::list<Link> links_;
    std::vector<Link*> by_socket_;
};

}  // namespace
}  // namespace lvs::sim

int main(int argc, char** argv) {
    return lvs::sim::run_program<lvs::sim::Simulation>(argc, argv);
}
