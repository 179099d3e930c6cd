// SPDX-License-Identifier: GPL-2.0-or-later
//
// The status of each service, from one snapshot to the next. Pure.
//
// A part is replaced when the facts of its service change. Counters change all the time, so they are no facts.
// A reader gets them for the services that it selects. The others get them in a sweep, which goes round a few parts at
// a time: for each reader, and when the counters grow old.
//
// A part has one row for itself, and one for each server and route. The times below grow with the rows of all parts, so
// the counters take the same share of the processor on every site.
#pragma once

#include <string>
#include <vector>

#include "lvsd/balancing/table/traffic.hpp"
#include "lvsd/status/snapshot/failing_services.hpp"
#include "lvsd/status/snapshot/service_status.hpp"

namespace lvs::director {

class ServiceParts {
public:
    static constexpr std::size_t kSweptRows = 1000;                          // in one update, on average
    static constexpr Duration kFreshPerRow = std::chrono::microseconds(20);  // younger counters are not read again
    static constexpr Duration kOldPerRow = std::chrono::milliseconds(4);
    static constexpr Duration kOldAtLeast = std::chrono::seconds(10);

    // Returns the services in the order of the engine. It appends the problems that facts_of() finds.
    [[nodiscard]] const status::Services& update(const Readings& readings, const engine::Engine& engine,
                                                 status::Problems& problems);

    // Returns whether the counters need an update(), even if nothing changes and nobody reads them.
    [[nodiscard]] bool is_old(status::WallTime now) const;

private:
    struct Part {
        std::string name;
        std::optional<ServiceFacts> facts{};  // absent: it has not been built
        status::WallTime built{};
        status::WallTime swept{};  // the sweep has passed it then
        RecentRates rates{};
        FailingSince failing{};
    };
    struct Sources {
        const Readings& readings;
        const engine::Engine& engine;
        std::vector<const engine::ServiceStatus*> services;
    };

    void follow_order(const Sources& sources);
    void build(const Sources& sources, std::size_t position);
    void read_counters(const Sources& sources, std::size_t position);
    void sweep(const Sources& sources);

    std::vector<Part> parts_;
    status::Services services_;  // parallel to `parts_`
    std::size_t rows_ = 0;       // the sum over all parts
    std::size_t next_ = 0;       // the sweep goes on at this position
    std::size_t credit_ = 0;     // rows that it may still read; they add up for a large part
    status::WallTime updated_{};
};

}  // namespace lvs::director
