// SPDX-License-Identifier: GPL-2.0-or-later
//
// The traffic of the last quarter of an hour, so that a page has graphs as soon as it opens. It begins anew with lvsd.
// Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "lvsd/status/status.hpp"

namespace lvs::status {

// The requests between two snapshots, and the connections at the second one.
struct TrendPoint {
    WallTime from, to;
    std::uint64_t requests = 0, errors = 0;  // as in Responses
    double seconds = 0;                      // the time of all these requests
    std::uint64_t active_connections = 0;
    std::uint64_t connection_rate = 0, byte_rate = 0;  // per second; the bytes of both directions

    // Returns the mean time of one request, but at most a day. It is 0 without requests.
    [[nodiscard]] Duration mean_time() const;
};
using Trend = std::vector<TrendPoint>;  // the oldest first

template <class V, Either<TrendPoint> S>
void fields(V& visit, S& s) {
    visit("from_us", s.from);
    visit("to_us", s.to);
    visit("requests", s.requests);
    visit("errors", s.errors);
    visit("time_us", s.mean_time());
    visit("active_connections", s.active_connections);
    visit("connection_rate", s.connection_rate);
    visit("byte_rate", s.byte_rate);
}

// Returns a JSON array with one object for each point, on one line.
[[nodiscard]] std::string to_json(const Trend& trend);

class Trends {
public:
    static constexpr Duration kStep = std::chrono::seconds(5);  // the shortest point
    static constexpr Duration kSpan = std::chrono::minutes(15);
    static constexpr std::size_t kServicesMax = 250;  // about 4 MB; further services count only in the sum

    // Adds a point, unless the last one is younger than kStep, and drops the points older than kSpan. The first
    // snapshot only sets the start. A clock that was set back drops the past.
    void record(const Snapshot& snapshot);

    // Returns the trend of a service, or for an empty name the sum of all services. The trend of a service is empty if
    // it is unknown, had no traffic within kSpan, or is beyond kServicesMax.
    [[nodiscard]] Trend of(const std::string& service) const;

private:
    WallTime recorded_{};
    std::map<std::string, TrendPoint> totals_;  // at `recorded_`, the requests of each service since lvsd has started
    std::map<std::string, Trend> services_;
    Trend sum_;
};

}  // namespace lvs::status
