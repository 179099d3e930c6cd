// SPDX-License-Identifier: GPL-2.0-or-later
//
// Maintains the routes that a routing daemon announces: gets the levels from Announcements, updates the routing table
// and emits events. Without a table in the configuration it does nothing. Owner: the daemon. Thread: the loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "ipvs/io/reconciler.hpp"
#include "lvsd/announce/announce.hpp"
#include "lvsd/announce/graceful_withdrawal.hpp"
#include "lvsd/engine/engine.hpp"
#include "lvsd/proxy/io/manager.hpp"
#include "lvsd/runtime/asio.hpp"
#include "lvsd/state/events.hpp"

namespace lvs::announce {

// Pure: one Offer for each service with `announce`.
[[nodiscard]] std::vector<Offer> offers_of(const std::vector<const engine::ServiceStatus*>& services);
inline constexpr std::string_view kNothingAnnounced = "nothing";
// Pure: the addresses as text, or their number if there are many.
[[nodiscard]] std::string summary_of(const std::map<IpAddress, Preference>& levels);
// Pure: whether IPVS is to take over TCP connections that it does not know (net.ipv4.vs.sloppy_tcp).
[[nodiscard]] bool adopts_connections(const model::Config& config);

class Announcer {
public:
    struct Callbacks {
        std::function<void(events::Event)> emit;
        std::function<void()> on_due;  // call reconcile()
    };
    Announcer(asio::io_context& loop, Callbacks callbacks);

    // Call this when the servers, the configuration or `is_able` may have changed. A director that cannot balance
    // traffic announces at most Preference::low_preference.
    void reconcile(const engine::Engine& engine, bool is_able);

    // See GracefulWithdrawal. The next reconcile() changes the routes.
    void leave(Duration timeout);
    void join() { withdrawal_.join(); }
    // Counts the traffic of the announced services, if a withdrawal asks for that now. Uses the kernel's counters that
    // the previous count requested, and requests new ones.
    void count_traffic(const engine::Engine& engine, const proxy::ProxyManager& proxy, ipvs::Reconciler& reconciler);
    // `none` until the first reconcile() with a table.
    [[nodiscard]] peers::Membership membership() const {
        return table_ ? withdrawal_.membership() : peers::Membership::none;
    }

    // The two ways to end. stop() withdraws everything, also the routes that the last lvsd has left in `table`, unless that
    // is 0. detach() leaves the routes to the lease (warden_client.hpp).
    void stop(std::uint32_t table);
    void detach();

    // By service: "announced", as the status shows it. Empty without a table.
    [[nodiscard]] std::map<std::string, std::string> shown(const engine::Engine& engine) const;
    [[nodiscard]] std::string summary() const { return summary_of(announcements_.levels()); }
    void describe(const model::Config& config, state::Cluster& out) const;

private:
    void apply(std::uint32_t table);
    void leave_table();
    void arm(Duration interval);

    Callbacks callbacks_;
    asio::steady_timer timer_;
    Announcements announcements_;
    GracefulWithdrawal withdrawal_;
    std::optional<std::uint32_t> table_;  // the routing table that holds our routes
    std::string trouble_;
};

}  // namespace lvs::announce
