// SPDX-License-Identifier: GPL-2.0-or-later
//
// The traffic of lvsd-proxy's services. Once a second, each worker reports its counts since its last report, and lvsd
// adds them up in a StatsTable. So the sums outlive a worker. Pure.
#pragma once

#include <map>
#include <set>
#include <utility>

#include "lvsd/base/histogram.hpp"

namespace lvs::proxy {

struct Flow {
    std::uint64_t opened = 0, closed = 0;       // client connections for a service, requests for a server
    std::uint64_t in_bytes = 0, out_bytes = 0;  // from and to clients; plaintext bytes if TLS is terminated
    void add(const Flow& more);
    friend bool operator==(const Flow&, const Flow&) = default;
};

// Why a request has got no response, or one with status 5xx. The worker knows that when the request ends.
enum class RequestFailure : std::uint8_t {
    client_abort,      // the client has left first
    no_server,         // no server was in use and below its limit in time, or the queue was full
    connect,           // TCP or TLS to the servers has failed
    connection_lost,   // the server has closed or reset the connection
    invalid_response,  // it has broken the rules of HTTP, or has reset the stream
    timeout,           // it has not responded within `timeout`
    server_error,      // it has responded with status 5xx
};

// One counter for each RequestFailure.
struct FailureCounts {
    std::array<std::uint64_t, std::to_underlying(RequestFailure::server_error) + 1> counts{};

    [[nodiscard]] std::uint64_t& operator[](RequestFailure why) { return counts[std::to_underlying(why)]; }
    [[nodiscard]] std::uint64_t operator[](RequestFailure why) const { return counts[std::to_underlying(why)]; }

    // Returns the failure with the highest count; the first one among equals.
    [[nodiscard]] RequestFailure most_frequent() const;

    friend bool operator==(const FailureCounts&, const FailureCounts&) = default;
};

// The counters of one part of a service: the whole, a route, a pool, a server, or a server in a pool.
struct Counts {
    Flow flow;  // for a service or a server; for a pool: the requests that have entered and left its queue
    // By the first digit of the status, with index 0 for none. A route counts what its clients got, and a server in a
    // pool what it sent.
    std::array<std::uint64_t, 6> responses{};
    // For a route: from the first byte of the request to the last byte of the response.
    // For a server in a pool: how long the request has waited for the head of the response, even in vain.
    // For a server in TCP or TLS mode: how long a connection has waited for its first byte, if one has come.
    Histogram duration{};
    // A route counts its requests, a pool those that ended in its queue, and a TCP or TLS service its connections.
    FailureCounts failures{};

    void add(const Counts& more);

    // Returns what has been counted since the reading `earlier`, apart from `flow`.
    [[nodiscard]] Counts since(const Counts& earlier) const;

    friend bool operator==(const Counts&, const Counts&) = default;
};

inline constexpr std::uint64_t kWholeService = 0;  // the other parts have a stats_key()

// The sums of one service.
class StatsTable {
public:
    struct Total : Counts {
        std::uint64_t active = 0;
        std::uint32_t sessions = 0;  // the persistent clients of a server; the SlotTable counts them
        Flow rate;                   // per second
    };

    // Sets the routes and servers that exist. Counts for other parts are dropped, but a removed server stays as long as
    // it may have requests: it can return and be drained.
    void retain(Time now, const std::set<std::uint64_t>& parts);

    // Takes over the parts of `other`, and their requests in progress.
    void add_active(const StatsTable& other);

    // Adds a report of a worker. It ignores a part that the table does not have.
    void add(Time now, unsigned worker, std::uint64_t part, const Counts& counts);

    // The worker has died, so its connections are no longer active.
    void on_lost(unsigned worker);

    // Returns the sums of all workers. They are zero for a part that the table does not have.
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
