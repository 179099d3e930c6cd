// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides which routes a routing daemon should find, from the state of the services, and makes the events for them.
// Without a table in the configuration it does nothing. Owner: the director.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/failover/announce/announce.hpp"
#include "lvsd/failover/announce/graceful_withdrawal.hpp"
#include "lvsd/status/events.hpp"

namespace lvs::announce {

// Returns one Offer for each service with `announce`, except for those that a reload has removed.
[[nodiscard]] std::vector<Offer> offers_of(const std::vector<const engine::ServiceStatus*>& services);

// Lists the addresses that are not withdrawn: "192.0.2.1, 192.0.2.2 (low preference)". Returns "12 addresses" if the
// list is too long, and "nothing" if it is empty.
[[nodiscard]] std::string summary_of(const std::map<IpAddress, Preference>& levels);

[[nodiscard]] bool has_announced(const std::map<IpAddress, Preference>& levels);  // not all are withdrawn

// Returns whether IPVS is to take over TCP connections that it does not know (net.ipv4.vs.sloppy_tcp). That needs
// `sloppy_tcp`, and an announced TCP service in IPVS with the scheduler mh and a server without NAT.
[[nodiscard]] bool adopts_connections(const model::Config& config);

struct Exports {
    std::uint32_t table = 0;  // the routing table; 0: none
    std::map<IpAddress, Preference> levels{};
    heartbeat::Membership membership = heartbeat::Membership::none;  // for the other directors
    friend bool operator==(const Exports&, const Exports&) = default;
};

class Announcer {
public:
    // Derives the levels from the services, and adds an event for each change.
    // `is_able`: this director can balance traffic. Otherwise it announces at most Preference::low_preference.
    void update(Time now, const engine::Engine& engine, bool is_able, std::vector<events::Event>& out);

    // Returns the next end of a hold-down or count_due(), whichever is earlier. Absent: there is neither.
    [[nodiscard]] std::optional<Time> deadline() const;

    // Returns the table and the levels of the last update(), and the present membership.
    [[nodiscard]] Exports exports() const { return {table_.value_or(0), announcements_.levels(), membership()}; }

    // Begins a GracefulWithdrawal, which waits at most `timeout`. The next update() changes the routes.
    // If nothing is announced, the director has left at once.
    void leave(Time now, Duration timeout);

    // Cancels a leave. The next update() restores the levels, without a hold-down.
    void join() { withdrawal_.join(); }

    // Returns when to call on_traffic(). Absent unless the director is leaving.
    [[nodiscard]] std::optional<Time> count_due() const { return withdrawal_.deadline(); }

    // Takes the total of bytes that clients have sent to the announced services. Adds an event if the director has
    // left, so call it only when count_due() has come.
    void on_traffic(Time now, std::uint64_t bytes, std::vector<events::Event>& out);

    // Returns `none` until the first update() with a table.
    [[nodiscard]] heartbeat::Membership membership() const {
        return table_ ? withdrawal_.membership() : heartbeat::Membership::none;
    }

    // Returns the progress or the outcome of a leave, such as "no traffic for 1s". Empty while joined.
    [[nodiscard]] std::string membership_reason() const { return withdrawal_.reason(); }

    // Returns the word that the status shows for each service, such as "announced".
    // `failure`: why the routes could not be written; empty if they were.
    // The keys are the names of the services with `announce`. The map is empty without a routing table.
    [[nodiscard]] std::map<std::string, std::string> shown(const engine::Engine& engine,
                                                           const std::string& failure) const;

    // Returns whether an address has a route, even with low preference.
    [[nodiscard]] bool announces_anything() const { return has_announced(announcements_.levels()); }

    // Returns summary_of() the present levels, such as "192.0.2.1" or "nothing".
    [[nodiscard]] std::string summary() const { return summary_of(announcements_.levels()); }

    // Writes the membership and the announced addresses to `out`. Does nothing if `config` has no routing table.
    void describe(const model::Config& config, status::Cluster& out) const;

private:
    Announcements announcements_;
    GracefulWithdrawal withdrawal_;
    std::optional<std::uint32_t> table_;
};

}  // namespace lvs::announce
