// SPDX-License-Identifier: GPL-2.0-or-later
//
// The traffic of lvsd-proxy's services. Once a second, each worker reports its counts since its last report, and lvsd adds
// them up in a StatsTable. So the sums outlive a worker. Pure.
#pragma once

#include <map>
#include <set>

#include "lvsd/base/histogram.hpp"

namespace lvs::proxy {

struct Flow {
    std::uint64_t opened = 0, closed = 0;       // client connections for a service, requests for a server
    std::uint64_t in_bytes = 0, out_bytes = 0;  // from and to clients; plaintext bytes if TLS is terminated
    void add(const Flow& more);
    friend bool operator==(const Flow&, const Flow&) = default;
};

struct Counts {
    Flow flow;  // for a service or a server; for a pool: the requests that have entered and left its queue
    // For a route: by the first digit of the status that the client has got; 0: it got none.
    // For a server in a pool: by the first digit of the server's status; 0: the server has failed to respond.
    // For a pool: kAbandoned and kRejected. For a service: kUnserved.
    std::array<std::uint64_t, 6> responses{};
    // For a route: from the first byte of the request to the last byte of the response.
    // For a server in a pool: how long the request has waited for the head of the response, even in vain.
    Histogram duration{};
    friend bool operator==(const Counts&, const Counts&) = default;
};

inline constexpr std::size_t kAbandoned = 0;  // the client of a waiting request has left
inline constexpr std::size_t kRejected = 5;   // the queue was full, or `queue_timeout` has passed
inline constexpr std::size_t kUnserved = 5;   // in TCP and TLS mode: no server has accepted the connection

inline constexpr std::uint64_t kWholeService = 0;  // the other parts have a stats_key()

// The sums of one service.
class StatsTable {
public:
    struct Total : Counts {
        std::uint64_t active = 0;
        Flow rate;  // per second
    };
    // Sets the routes and servers that exist. Counts for other parts are dropped, but a removed server stays as long as
    // it may have requests: it can return and be drained.
    void retain(Time now, const std::set<std::uint64_t>& parts);
    void add_active(const StatsTable& other);  // takes over its parts and their requests in progress
    void add(Time now, unsigned worker, std::uint64_t part, const Counts& counts);
    void on_lost(unsigned worker);  // the worker has died, so its connections are no longer active
    [[nodiscard]] Total total(Time now, std::uint64_t part) const;

private:
    struct Share {
        std::uint64_t active = 0;
        Flow latest;
        Time at;
    };
    struct Entry {
        Counts sum;
        std::map<unsigned, Share> workers;
        Time removed = Time::max();
    };
    std::map<std::uint64_t, Entry> entries_;
};

}  // namespace lvs::proxy
