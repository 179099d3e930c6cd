// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/metrics/connection_table.hpp"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

namespace lvs::metrics {
namespace {

bool is_for_page(const wire::Query& query) {
    return std::holds_alternative<PageQuery>(query);
}

}  // namespace

ConnectionId ConnectionTable::add(Time now, const IpAddress& host) {
    const auto count = connections_by_host_.try_emplace(host, 0).first;
    ++count->second;

    ++last_id_;
    entries_.emplace(last_id_, Entry{.host = count, .accepted = now, .progressed = now});
    return last_id_;
}

// Scrapes need no limit, because one document serves all that wait.
bool ConnectionTable::enqueue(ConnectionId id, const wire::Query& query) {
    if (is_for_page(query)) {
        std::size_t waiting = 0;
        for (const auto& [other, entry] : entries_)
            if (entry.query && is_for_page(*entry.query)) ++waiting;
        if (waiting >= kMaxPageQueries) return false;
    }

    entries_.at(id).query = query;
    return true;
}

void ConnectionTable::on_progress(Time now, ConnectionId id, std::shared_ptr<const std::string> body) {
    auto& entry = entries_.at(id);
    entry.progressed = now;
    entry.query.reset();
    entry.body = std::move(body);
}

void ConnectionTable::remove(ConnectionId id) {
    const auto host = entries_.at(id).host;
    --host->second;
    if (host->second == 0) connections_by_host_.erase(host);
    entries_.erase(id);
}

// The metrics and the page take turns, so a flood of one cannot starve the other.
std::optional<wire::Query> ConnectionTable::next_query(const wire::Query& previous) const {
    std::optional<wire::Query> oldest;
    for (const auto& [id, entry] : entries_) {
        if (!entry.query) continue;
        if (is_for_page(*entry.query) != is_for_page(previous)) return entry.query;
        if (!oldest) oldest = entry.query;
    }
    return oldest;
}

std::vector<ConnectionId> ConnectionTable::waiting_for(const wire::Query& query) const {
    std::vector<ConnectionId> waiting;
    for (const auto& [id, entry] : entries_)
        if (entry.query == query) waiting.push_back(id);
    return waiting;
}

std::vector<ConnectionId> ConnectionTable::victims_for_places(Time now) const {
    // The wait for lvsd is not the client's fault.
    const auto stall = [now](const Entry& entry) { return entry.query ? Duration::zero() : now - entry.progressed; };
    // A stall counts once for each connection of its host. So a host that floods pushes out its own connections.
    const auto weight = [&stall](const Entry& entry) -> Duration { return stall(entry) * entry.host->second; };

    Duration worst{};
    for (const auto& [id, entry] : entries_)
        worst = std::max(worst, weight(entry));

    // All that are nearly as bad go at once, so that a flood does not cost one search for each client.
    std::vector<ConnectionId> victims;
    for (const auto& [id, entry] : entries_)
        if (stall(entry) >= kGrace && weight(entry) >= worst / 2) victims.push_back(id);
    return victims;
}

std::vector<ConnectionId> ConnectionTable::victims_for_memory() const {
    std::multimap<Time, ConnectionId, std::greater<>> writers;  // the latest progress first
    std::size_t largest = 0;
    for (const auto& [id, entry] : entries_) {
        if (!entry.body) continue;
        writers.emplace(entry.progressed, id);
        largest = std::max(largest, entry.body->size());
    }

    auto room = std::max(kMaxBodyBytes, 4 * largest);
    std::set<const std::string*> retained;
    std::vector<ConnectionId> victims;
    for (const auto& [progressed, id] : writers) {
        const auto* body = entries_.at(id).body.get();
        if (retained.contains(body)) continue;
        if (body->size() <= room) {
            room -= body->size();
            retained.insert(body);
        } else {
            victims.push_back(id);
        }
    }
    return victims;
}

std::vector<ConnectionId> ConnectionTable::expired(Time now) const {
    std::vector<ConnectionId> late;
    for (const auto& [id, entry] : entries_) {
        const bool has_request = entry.query || entry.body;
        const auto limit = has_request ? kResponseTime : kRequestTime;
        if (now - entry.accepted >= limit) late.push_back(id);
    }
    return late;
}

}  // namespace lvs::metrics
