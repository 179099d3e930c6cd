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
constexpr Duration kLeastIdle = std::chrono::seconds(1);  // a younger connection is likely to get a request

bool is_between_requests(const ClientConnection& client) {
    return client.config->mode == Mode::http && client.last_stream != 0 && client.streams.empty() &&
           !client.was_in_head && client.forced == Connection::Ending::none &&
           client.codec->state() == http::Codec::State::open && client.output().is_empty();
}

}  // namespace

// ---- queues -------------------------------------------------------------------------------------------------

Counts& Balancer::queue_counts(const Exchange& exchange) {
    return exchange.client.service->counts[exchange.stream.pool().config().part];
}

// All requests for a new HTTP/2 server wait for its settings, however many they are.
void Balancer::enqueue(Exchange& exchange) {
    const auto& pool = exchange.stream.route().pool;
    const bool awaits_settings = !exchange.lacks_room && exchange.stream.file().empty();
    if (pool->queue.size() >= Pool::kMaxQueue && !awaits_settings) {
        ++queue_counts(exchange).responses[kRejected];
        return exchange.stream.on_no_server("the queue is full");
    }
    if (pool->queue.empty() && std::ranges::find(waiting_, pool) == waiting_.end()) waiting_.push_back(pool);
    exchange.queued = Waiting{now_, pool.get(), pool->queue.insert(pool->queue.end(), &exchange)};
    ++queue_counts(exchange).flow.opened;
}

void Balancer::dequeue(Exchange& exchange) {
    exchange.queued->pool->queue.erase(exchange.queued->place);
    exchange.queued.reset();
    ++queue_counts(exchange).flow.closed;
}

// Pools can share a server, so the oldest request of all queues comes first. A full pool costs only one attempt.
void Balancer::serve_queue() {
    if (waiting_.empty()) return;
    limits_.forget_waiting();
    needs_files_ = false;
    const auto is_younger = [](const Exchange* a, const Exchange* b) { return a->queued->since > b->queued->since; };
    std::priority_queue<Exchange*, std::vector<Exchange*>, decltype(is_younger)> heads(is_younger);
    for (const auto& pool : waiting_)
        if (!pool->queue.empty()) heads.push(pool->queue.front());
    while (!heads.empty()) {
        auto& exchange = *heads.top();
        heads.pop();
        auto& stream = exchange.stream;
        const auto [since, pool, place] = *exchange.queued;
        const bool is_served = serve(exchange);
        const bool waits = !is_served && now_ - since < pool->config().queue_timeout;
        needs_files_ |= waits && !stream.file().empty();
        const bool is_full = waits && stream.failed().empty() && pinned_server(exchange, {}) == nullptr;
        if (!is_full && std::next(place) != pool->queue.end()) heads.push(*std::next(place));
        if (waits) continue;
        if (!is_served) {
            ++queue_counts(exchange).responses[kRejected];
            stream.on_no_server("no server had room within queue_timeout");
        }
        dequeue(exchange);
        update(exchange);
    }
    std::erase_if(waiting_, [](const auto& pool) { return pool->queue.empty(); });
    if (waiting_.empty()) limits_.forget_waiting();
}

// ---- descriptors --------------------------------------------------------------------------------------------

bool Balancer::has_descriptor(const ServiceState& service, std::size_t factor) const {
    const auto all = max_clients_ + max_clients_ / 2;
    return all_.size() < all && service.clients + service.servers < factor * (all - all_.size());
}

bool Balancer::has_room_for_client(const ServiceState& service) const {
    const auto used = clients_ + tcp_clients_ / 3;
    return used < max_clients_ && service.clients < kShareToAccept * (max_clients_ - used) &&
           has_descriptor(service, kShareToAccept);
}

bool Balancer::may_connect(Exchange& exchange) {
    auto& service = *exchange.client.service;
    if (has_descriptor(service, kShareToConnect)) return true;
    exchange.lacks_room = true;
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
