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
    std::vector<std::uint64_t> durations{};            // the requests in each bucket of a Histogram; empty: none

    // Returns the mean time of one request, but at most a day. It is 0 without requests.
    [[nodiscard]] Duration mean_time() const;

    // Returns the time within which this share of the requests has ended, from 0 to 1. It is an estimate from the bounds
    // of Histogram, and at most the highest of them. It is 0 without requests.
    [[nodiscard]] Duration percentile(double share) const;

    // Returns whether it has neither requests nor connections.
    [[nodiscard]] bool is_quiet() const;

    friend bool operator==(const TrendPoint&, const TrendPoint&) = default;
};
using Trend = std::vector<TrendPoint>;  // the oldest first

template <class V, Either<TrendPoint> S>
void fields(V& visit, S& s) {
    visit("from_us", s.from);
    visit("to_us", s.to);
    visit("requests", s.requests);
    visit("errors", s.errors);
    visit("time_us", s.mean_time());
    visit("p50_us", s.percentile(0.5));
    visit("p90_us", s.percentile(0.9));
    visit("p99_us", s.percentile(0.99));
    visit("active_connections", s.active_connections);
    visit("connection_rate", s.connection_rate);
    visit("byte_rate", s.byte_rate);
}

// Returns a JSON array with one object for each point, on one line.
[[nodiscard]] std::string to_json(const Trend& trend);

// Adds to each point of `sum` the share that the points of `more` have in its time.
void add_trend(Trend& sum, const Trend& more);

// The trends of one director.
class Trends {
public:
    static constexpr Duration kStep = std::chrono::seconds(5);  // the shortest point
    static constexpr Duration kSpan = std::chrono::minutes(15);
    static constexpr std::size_t kServicesMax = 250;  // at most 10 MB; further services count only in the sum

    // Adds a point, unless the last one is younger than kStep, and drops the points older than kSpan. The first
    // snapshot only sets the start. A clock that was set back drops the past.
    void record(const Snapshot& snapshot);

    // Returns the newest point of each trend, by the name that of() takes.
    [[nodiscard]] std::map<std::string, TrendPoint> last_points() const;

    // Adds the last_points() of another director's Trends, unless it has them already.
    void append(const std::map<std::string, TrendPoint>& points);

    // Returns the trend of a service, or for an empty name the sum of all services. The trend of a service is empty if
    // it is unknown, had no traffic within kSpan, or is beyond kServicesMax.
    [[nodiscard]] Trend of(const std::string& service) const;

    // Returns a point without traffic for each time that has a point.
    [[nodiscard]] Trend quiet_points() const;

    // Returns when the newest point ends; zero: there is none.
    [[nodiscard]] WallTime end() const;

private:
    WallTime recorded_{};
    std::map<std::string, TrendPoint> totals_;  // at `recorded_`, the requests of each service since lvsd has started
    std::map<std::string, Trend> trends_;       // by the name that of() takes
};

}  // namespace lvs::status
