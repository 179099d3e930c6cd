// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides which client of lvsd-metrics is served next, and which one gives way. Pure.
//
// A connection reads its request, may wait for a document of lvsd, and writes its response. It makes progress when it
// is accepted, when its response begins, and with each kProgressBytes of that. Single bytes are no progress, so a slow
// client stalls like an idle one. When places or memory run out, a stalled connection gives way.
//
// A function that takes an id throws std::out_of_range if the table does not have it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/api/metrics/wire.hpp"
#include "lvsd/base/base.hpp"

namespace lvs::metrics {

using ConnectionId = std::uint64_t;

class ConnectionTable {
public:
    static constexpr std::size_t kMaxConnections = 1000;  // fits the usual limit of 1,024 open files
    static constexpr std::size_t kMaxPageQueries = 64;    // that wait for lvsd
    static constexpr std::size_t kMaxBodyBytes = 64 << 20;
    static constexpr std::size_t kProgressBytes = 64 << 10;
    // A full table turns over in this time, so a client passes a full backlog of 4,096 in about a second.
    static constexpr Duration kGrace = std::chrono::milliseconds(250);
    static constexpr Duration kRequestTime = std::chrono::seconds(5);
    static constexpr Duration kResponseTime = std::chrono::seconds(60);

    // Adds a connection and returns its id. All clients of a Unix socket have the same `host`.
    // It does not enforce kMaxConnections, so ask is_full() first.
    [[nodiscard]] ConnectionId add(Time now, const IpAddress& host);

    // Lets the connection wait for lvsd's answer. Returns false if too many queries of the page wait already.
    [[nodiscard]] bool enqueue(ConnectionId id, const wire::Query& query);

    // Records that the response has begun, or that the client has taken another kProgressBytes of it.
    // The connection then no longer waits for lvsd, and `body` counts against kMaxBodyBytes.
    void on_progress(Time now, ConnectionId id, std::shared_ptr<const std::string> body);

    void remove(ConnectionId id);

    // Returns the query to send to lvsd after `previous`, or nothing if no connection waits.
    // The metrics and the page take turns. Within each, the oldest connection comes first.
    [[nodiscard]] std::optional<wire::Query> next_query(const wire::Query& previous) const;

    // Returns the connections that one answer to `query` serves.
    [[nodiscard]] std::vector<ConnectionId> waiting_for(const wire::Query& query) const;

    [[nodiscard]] bool is_full() const { return entries_.size() >= kMaxConnections; }

    // Returns the connections to close for new clients. Each has stalled for kGrace.
    // If there is none, new clients must wait.
    [[nodiscard]] std::vector<ConnectionId> victims_for_places(Time now) const;

    // Returns the connections to close before another body is added. The bodies of the others take at most
    // kMaxBodyBytes, or four times the largest one if that is more.
    [[nodiscard]] std::vector<ConnectionId> victims_for_memory() const;

    // Returns the connections that were accepted kResponseTime ago, or kRequestTime ago if they still have no request.
    // Like the victims, they stay in the table until remove().
    [[nodiscard]] std::vector<ConnectionId> expired(Time now) const;

private:
    using HostCounts = std::map<IpAddress, int>;
    struct Entry {
        HostCounts::iterator host;
        Time accepted;
        Time progressed;
        std::optional<wire::Query> query{};         // set while it waits
        std::shared_ptr<const std::string> body{};  // set while it writes
    };

    std::map<ConnectionId, Entry> entries_;  // the oldest first
    HostCounts connections_by_host_;
    ConnectionId last_id_ = 0;
};

}  // namespace lvs::metrics
