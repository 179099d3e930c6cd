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

// One Offer for each service with `announce`.
[[nodiscard]] std::vector<Offer> offers_of(const std::vector<const engine::ServiceStatus*>& services);
// The addresses as text, or their number if there are many.
[[nodiscard]] std::string summary_of(const std::map<IpAddress, Preference>& levels);
[[nodiscard]] bool has_announced(const std::map<IpAddress, Preference>& levels);  // not all are withdrawn
// Whether IPVS is to take over TCP connections that it does not know (net.ipv4.vs.sloppy_tcp).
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

    [[nodiscard]] std::optional<Time> deadline() const;
    [[nodiscard]] Exports exports() const { return {table_.value_or(0), announcements_.levels(), membership()}; }

    // Begins a GracefulWithdrawal, which waits at most `timeout`. The next update() changes the routes.
    void leave(Time now, Duration timeout);

    void join() { withdrawal_.join(); }
    [[nodiscard]] std::optional<Time> count_due() const { return withdrawal_.deadline(); }  // for on_traffic()
    void on_traffic(Time now, std::uint64_t bytes, std::vector<events::Event>& out);

    // Returns `none` until the first update() with a table.
    [[nodiscard]] heartbeat::Membership membership() const {
        return table_ ? withdrawal_.membership() : heartbeat::Membership::none;
    }

    [[nodiscard]] std::string membership_reason() const { return withdrawal_.reason(); }

    // Returns the word that the status shows for each service, such as "announced".
    // `failure`: why the routes could not be written; empty if they were.
    [[nodiscard]] std::map<std::string, std::string> shown(const engine::Engine& engine,
                                                           const std::string& failure) const;

    [[nodiscard]] bool announces_anything() const { return has_announced(announcements_.levels()); }
    [[nodiscard]] std::string summary() const { return summary_of(announcements_.levels()); }
    void describe(const model::Config& config, status::Cluster& out) const;

private:
    Announcements announcements_;
    GracefulWithdrawal withdrawal_;
    std::optional<std::uint32_t> table_;
};

}  // namespace lvs::announce
