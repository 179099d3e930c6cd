// SPDX-License-Identifier: GPL-2.0-or-later
//
// Derives the patches of the IPVS table, and the kernel's settings. A new service waits until the handoff names it
// (handoff_writer.hpp), and a removed server until its sessions are listed (closing.hpp). Pure. Owner: the director.
#pragma once

#include <set>
#include <tuple>

#include "lvsd/balancing/table/closing.hpp"
#include "lvsd/balancing/table/port_sets.hpp"
#include "lvsd/director/lifecycle.hpp"

namespace lvs::director {

class TableWriter final : public Part {
public:
    TableWriter(RunningConfig& config, const HostMonitor& host, const Lifecycle& lifecycle, HandoffWriter& handoff,
                Output& out, DesiredTable& own);

    // Takes SessionsListed. The next update() removes the servers that waited for it.
    void on_listed() { closing_.on_listed(); }

    // Makes the next patch of the table. The services with `select = "one"` on an address in `expiring` lose their
    // server, which closes their sessions.
    void update(Time now, const Observed& observed, const std::set<IpAddress>& expiring);

    // Adds the ResetSessions and ListSessions effects that are due for servers that leave. Call it after update().
    void close_sessions(Time now, const Observed& observed);

    // Updates DesiredTable apart from the table itself: the kernel's settings, the via entries and the need for the
    // module.
    void derive();

    // Writes lvsd's share of the kernel to the handoff: its IPVS entries, sysctls and synchronisation daemons, and
    // whether it filters clients.
    void record(const Observed& observed);

    // Returns whether the kernel has the engine's table, or cannot take it.
    [[nodiscard]] bool is_written(const Observed& observed) const;

    // Returns whether a removed server still stays in the table until its sessions are listed.
    [[nodiscard]] bool is_closing() const { return closing_.is_busy(); }

    [[nodiscard]] Deadline deadline() const override;

    // Corrects the status of IPVS if no service uses it: a missing IPVS is no error then. Otherwise it does nothing.
    void describe(Readings& readings) const override;

private:
    // Leftovers of a former configuration count, because they would take clients.
    [[nodiscard]] bool has_table() const { return own_.kernel.value.is_used || !handoff_->owned.empty(); }
    [[nodiscard]] std::set<ipvs::ServiceKey> take_changed_keys(Time now, const std::set<IpAddress>& expiring);
    void update_ownership(Time now, const std::set<ipvs::ServiceKey>& keys);
    [[nodiscard]] engine::Patch patch_of(const std::set<ipvs::ServiceKey>& keys) const;
    void derive_settings();

    RunningConfig& config_;
    const HostMonitor& host_;
    const Lifecycle& lifecycle_;
    HandoffWriter& handoff_;
    Output& out_;
    DesiredTable& own_;
    engine::Engine& engine_ = config_.engine();
    const Desired& desired_ = out_.desired();

    Closing closing_;
    std::set<ipvs::ServiceKey> fenced_;  // the services that have lost their server to `expiring`
    LastSeen patched_, derived_;         // the engine's generation
    LastSeen reload_, resolution_, special_entries_, reentries_;
    std::vector<ipvs::ClientFilter> client_filters_;                            // as of `resolution_`
    std::tuple<std::uint64_t, bool, bool, PortsByService> settings_sources_{};  // as of the last derive_settings()
};

}  // namespace lvs::director
