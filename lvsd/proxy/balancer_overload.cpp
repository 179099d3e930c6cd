// SPDX-License-Identifier: GPL-2.0-or-later
//
// The queues of the pools, and each service's share of the descriptors.
#include <algorithm>
#include <queue>

#include "lvsd/proxy/balancer.hpp"

namespace lvs::proxy {
namespace {

// A service may have so many times the free descriptors. Its last clients still get servers.
constexpr std::size_t kShareToAccept = 8, kShareToConnect = 16;
constexpr std::size_t kLargestMinimum = 64;               // clients of one service
constexpr Duration kLeastIdle = std::chrono::seconds(1);  // a younger connection is likely to get a request
// A client that closes earlier has not given up waiting.
constexpr Duration kLeastPatience = std::chrono::milliseconds(100);
constexpr Duration kFreshRequest = std::chrono::seconds(1);
// Every queue may be so long. Each turn passes over at most so many of its requests, so a longer one costs no more.
constexpr std::size_t kShortQueue = 2048;

// The next request of a queue.
struct Candidate {
    Exchange* exchange;
    bool is_overloaded;
    Time rank;               // the lowest one gets a free place first
    std::size_t passed = 0;  // the requests before it in its queue that have got no server in this turn

    friend bool operator<(const Candidate& a, const Candidate& b) { return a.rank > b.rank; }  // the greatest is next
};

// Queues of several pools and workers can share a server. Normally the oldest request of all comes first. In an
// overload the queues with a fresh request take turns, so a quiet one gets its share. The other requests follow, the
// newest first.
Candidate candidate_of(Exchange* exchange, bool is_overloaded, Time now) {
    const auto& waiting = *exchange->queued;
    if (!is_overloaded) return {exchange, false, waiting.since};
    if (now - waiting.since < kFreshRequest) return {exchange, true, waiting.pool->last_turn};
    return {exchange, true, Time::max() - waiting.since.time_since_epoch()};
}

// The request that its queue serves after this one; null: none.
Exchange* follower_of(const Candidate& candidate) {
    const auto& [since, pool, place] = *candidate.exchange->queued;
    if (candidate.is_overloaded) return place == pool->queue.begin() ? nullptr : *std::prev(place);
    return std::next(place) == pool->queue.end() ? nullptr : *std::next(place);
}

bool needs_file(const Exchange& exchange) {
    return std::holds_alternative<model::Webroot>(exchange.stream.route().action);
}

bool is_between_requests(const ClientConnection& client) {
    return client.config->mode == Mode::http && client.last_stream != 0 && client.streams.empty() &&
           !client.was_in_head && client.forced == Connection::Ending::none &&
           client.codec->state() == http::Codec::State::open && client.output().is_empty();
}

}  // namespace

// ---- queues -------------------------------------------------------------------------------------------------

Counts& Balancer::queue_counts(const Exchange& exchange) {
    const auto& pool = exchange.queued ? *exchange.queued->pool : exchange.stream.pool();
    return exchange.client.service->counts[pool.config().part];
}

// A queue may take half of what the worker can hold, and the rest is for other pools. The streams of HTTP/2 have a lower
// limit than the clients.
std::size_t Balancer::max_queue(const ClientConnection& client) const {
    const auto capacity = client.codec->is_multiplexed() ? std::min(max_clients_, kMaxStreamsOfAll) : max_clients_;
    return std::max(capacity / 2, kShortQueue);
}

// All requests for a new HTTP/2 server wait for its settings, however many they are.
void Balancer::enqueue(Exchange& exchange, Time since) {
    const auto& pool = exchange.stream.route().pool;
    const bool awaits_settings = exchange.delay == Exchange::Delay::none && !needs_file(exchange);
    if (pool->queue.size() >= max_queue(exchange.client) && !awaits_settings) {
        reject(exchange, "the queue is full");
        return;
    }

    if (pool->queue.empty()) {
        pool->last_turn = now_;
        if (std::ranges::find(waiting_, pool) == waiting_.end()) waiting_.push_back(pool);
    }

    auto place = pool->queue.end();
    while (place != pool->queue.begin() && (*std::prev(place))->queued->since > since)
        --place;
    exchange.queued = Waiting{since, pool.get(), pool->queue.insert(place, &exchange)};
    ++queue_counts(exchange).flow.opened;
}

void Balancer::dequeue(Exchange& exchange) {
    ++queue_counts(exchange).flow.closed;
    exchange.queued->pool->queue.erase(exchange.queued->place);
    exchange.queued.reset();
}

// serve() finds the successor of the pool for each request. The request waits there, and retains its age.
void Balancer::requeue(Pool& removed) {
    while (!removed.queue.empty()) {
        auto& exchange = *removed.queue.front();
        const auto since = exchange.queued->since;
        dequeue(exchange);
        if (!serve(exchange, since)) enqueue(exchange, since);
        update(exchange);
    }
}

void Balancer::reject(Exchange& exchange, std::string_view reason) {
    ++queue_counts(exchange).failures[RequestFailure::no_server];
    if (exchange.delay == Exchange::Delay::limited) {
        exchange.stream.pool().overload(*memory_).on_lost(now_);
        exchange.client.service->overloaded = now_;
    }
    exchange.delay = Exchange::Delay::counted;
    if (exchange.queued) dequeue(exchange);
    exchange.stream.on_no_server(reason);
}

// Rejects the requests that may wait no longer.
void Balancer::expire(Pool& pool) {
    while (!pool.queue.empty()) {
        auto& oldest = *pool.queue.front();
        if (pool.state() == Pool::State::orphaned && oldest.delay != Exchange::Delay::none)
            reject(oldest, "a reload has removed the service");
        else if (now_ - oldest.queued->since >= pool.config().queue_timeout)
            reject(oldest, pool.has_server() ? "no server had room within queue_timeout" : "no server is up");
        else
            return;
        update(oldest);
    }
}

// A request has found no server. Returns true if it waits for one, and false if it must be refused.
bool Balancer::wait_out_outage(Exchange& exchange) {
    const auto& stream = exchange.stream;
    auto& pool = stream.pool();

    // A draining worker learns of no new server. The client of a moving address is better off with the next master.
    if (end_ || moves_.action_for(exchange.client.local.address) == Move::Action::drain) return false;

    // A request that a server has read may be what crashes the servers.
    if (!stream.attempts().was_unread()) return false;

    // With `retries` or `retry = false`, the operator has said how often a request is tried.
    const bool has_failed = !stream.attempts().failed().empty();
    if (has_failed && (stream.route().settings.retries || !pool.config().scheduling.retries)) return false;

    // Other requests may end the outage while this one still fails, so its own age counts as well.
    const auto since = std::min(pool.begin_outage(now_), stream.access().since);
    if (since <= now_ - pool.config().queue_timeout) return false;

    // A server can return before its checks have missed it.
    if (has_failed && !exchange.next_round) exchange.next_round = now_ + kRetryPause;
    exchange.delay = std::max(exchange.delay, Exchange::Delay::outage);
    return true;
}

// A delayed request or its client has ended. That is a loss if no response has begun, even if a server works on it.
void Balancer::count_loss(Exchange& exchange) {
    const auto& access = exchange.stream.access();
    const bool has_response = !exchange.queued && (access.status != 0 || access.bytes != 0);
    if (!has_response && now_ - access.since >= kLeastPatience) {
        auto& overload = exchange.stream.pool().overload(*memory_);
        overload.on_lost(now_);
        if (overload.is_active(now_)) exchange.client.service->overloaded = now_;
    }
    exchange.delay = Exchange::Delay::counted;
}

// The client of a delayed request has closed its side. TCP does not tell whether it still reads, so it gets a status.
// A client of plain TCP may close after its last byte, and still expect that it arrives.
void Balancer::on_abandoned(Exchange& exchange) {
    if (exchange.delay == Exchange::Delay::limited) count_loss(exchange);
    if (!exchange.queued || exchange.client.is_tcp()) return;
    ++queue_counts(exchange).failures[RequestFailure::client_abort];
    dequeue(exchange);
    exchange.stream.on_no_server("the client closed while the request waited");
    update(exchange);
}

// A full pool costs only one attempt, unless its requests need certain servers.
void Balancer::serve_queue() {
    if (!retries_.empty()) resume_retries();
    if (waiting_.empty()) return;

    for (std::size_t i = 0; i < waiting_.size(); ++i)  // the list can grow
        if (waiting_[i]->state() == Pool::State::removed) requeue(*waiting_[i]);

    std::priority_queue<Candidate> candidates;
    for (const auto& pool : waiting_) {
        expire(*pool);
        if (pool->queue.empty()) continue;
        const bool is_overloaded = pool->overload(*memory_).is_active(now_);
        candidates.push(candidate_of(is_overloaded ? pool->queue.back() : pool->queue.front(), is_overloaded, now_));
    }

    limits_.forget_waiting();
    needs_files_ = false;
    while (!candidates.empty()) {
        const auto next = candidates.top();
        candidates.pop();
        auto& exchange = *next.exchange;
        auto& pool = *exchange.queued->pool;
        auto* follower = follower_of(next);
        auto passed = next.passed;

        if (serve(exchange, next.rank)) {
            pool.last_turn = now_;
            pool.overload(*memory_).on_served();
            dequeue(exchange);
            update(exchange);
        } else {
            needs_files_ |= needs_file(exchange);
            if (!needs_certain_servers(exchange)) continue;
            ++passed;
        }
        if (follower == nullptr || passed == kShortQueue) continue;

        auto candidate = candidate_of(follower, next.is_overloaded, now_);
        candidate.passed = passed;
        candidates.push(candidate);
    }

    std::erase_if(waiting_, [](const auto& pool) { return pool->queue.empty(); });
    if (waiting_.empty()) limits_.forget_waiting();
}

// ---- descriptors --------------------------------------------------------------------------------------------

void Balancer::set_service_count(std::size_t count) {
    const auto budget = max_clients_ / 8;
    minimum_ = count < 2 ? 0 : std::clamp<std::size_t>(budget / count, 1, kLargestMinimum);
    reserved_ = std::min(count * minimum_, budget);
}

// For a service that has its minimum already.
bool Balancer::has_descriptor(const ServiceState& service, std::size_t factor) const {
    const auto all = max_connections() - 2 * reserved_;
    return all_.size() < all && service.clients + service.servers < factor * (all - all_.size());
}

bool Balancer::has_room_for_client(const ServiceState& service) const {
    if (service.clients < minimum_) return clients_ < max_clients_ && all_.size() < max_connections();
    const auto used = clients_ + tcp_clients_ / 3 + reserved_;
    return used < max_clients_ && service.clients < kShareToAccept * (max_clients_ - used) &&
           has_descriptor(service, kShareToAccept);
}

bool Balancer::reserve_client(ServiceState& service) {
    const auto& config = *service.config;
    const auto limit = config.settings.max_connections;
    if (limit == 0 || service.counted.set(*memory_, row_, config.key, service.clients + 1) <= limit) return true;
    publish_clients(service);
    return false;
}

void Balancer::publish_clients(ServiceState& service) {
    const auto count = service.config->settings.max_connections == 0 ? 0 : service.clients;
    if (count != 0 || service.counted.count() != 0) service.counted.set(*memory_, row_, service.config->key, count);
}

bool Balancer::may_connect(Exchange& exchange) {
    auto& service = *exchange.client.service;
    if (has_descriptor(service, kShareToConnect)) return true;
    if (service.servers < minimum_ && all_.size() < max_connections()) return true;
    exchange.delay = std::max(exchange.delay, Exchange::Delay::limited);
    make_room(service);
    return false;
}

void Balancer::make_room(ServiceState& service) {
    if (service.full && now_ - *service.full < kLeastIdle) return;
    service.full = now_;
    close_idle_servers();

    std::vector<Connection*> idle;
    for (const auto& each : all_) {
        if (!each->is_client || now_ - each->since < kLeastIdle) continue;
        const auto& client = static_cast<const ClientConnection&>(*each);
        if (client.service.get() == &service && is_between_requests(client)) idle.push_back(each.get());
    }
    std::ranges::sort(idle, {}, &Connection::since);
    idle.resize(std::min(idle.size(), max_clients_ / kShareToAccept));

    for (auto* client : idle) {
        client->codec->time_out();
        client->since = now_;
        wake(*client);
    }
}

}  // namespace lvs::proxy
