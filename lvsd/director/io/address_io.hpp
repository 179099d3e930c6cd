// SPDX-License-Identifier: GPL-2.0-or-later
//
// The drivers that bring clients to this director: the virtual routers and the announced routes. They also find addresses that
// another host uses, or that no interface has.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/director/io/drivers/claim_runner.hpp"
#include "lvsd/director/io/drivers/conflict_detector.hpp"
#include "lvsd/director/io/drivers/exports.hpp"
#include "lvsd/director/io/drivers/neighbor_prober.hpp"
#include "lvsd/director/io/drivers/routers.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/director/loop/drivers.hpp"
#include "lvsd/director/status/snapshot.hpp"
#include "lvsd/failover/warden/io/handoff.hpp"

namespace lvs::director {

class AddressIo final : public AddressDrivers {
public:
    // `store` has the roles, and outlives this object.
    AddressIo(asio::io_context& loop, runner::Runner& runner, warden::HandoffStore& store,
              const LoopCallbacks& callbacks);
    // Starts the VRRP thread without routers, unless the former warden still runs them.
    [[nodiscard]] Result<void> start(const model::Config& config);

    void configure_addresses(const model::Config& config) override;
    void reconcile_routers(const DesiredRouters& desired, const TrackerResults& results) override;
    void set_tracker_results(const DesiredRouters& desired, const TrackerResults& results) override {
        routers_.set_results(desired, results);
    }
    void reconcile_interface_trials(const InterfaceTrials& trials) override { routers_.reconcile_trials(trials); }
    void set_masters(const std::set<std::string>& masters) override { conflicts_.set_masters(masters); }
    void set_advert_members(const std::vector<model::AdvertMember>& members) override;
    void set_vetoes(const std::map<std::string, vrrp::Veto>& vetoes) override;
    void reconcile_probes(const Probes& probes) override { prober_.reconcile(probes); }
    void reconcile_claims(const ClaimRuns& runs) override { claims_.reconcile(runs); }
    void set_grants(const std::optional<model::Grants>& grants) override;
    void read_roles() override;
    void reconcile_exports(const announce::Exports& exports, Duration repair_interval) override {
        exports_.reconcile(exports, repair_interval);
    }
    void carry_out(const Steer& steer) override { routers_.steer(steer); }
    void carry_out(const SendGarp& garp) override { routers_.send_garp(garp.router); }
    void detach_addresses() override;
    void stop_routers() override;

    void poll();  // call it every second
    void repair_exports() { exports_.repair(); }
    void detect_module(Duration lease) { routers_.detect_module(lease); }
    void close() { conflicts_.stop(); }
    [[nodiscard]] bool routers_run() const { return routers_.service() != nullptr; }
    [[nodiscard]] std::optional<vrrp::Snapshot> read_routers()
        const;  // waits for the VRRP thread; absent: there is none
    void add_problems(status::Problems& out) const;
    void add_readings(Readings& out) const;

private:
    void on_events_lost(std::uint64_t count);
    void on_routers_changed();
    void read_situations();
    void read_demand();

    warden::HandoffStore& store_;
    LoopCallbacks callbacks_;
    Routers routers_;
    Result<void> applied_;  // the last reconcile_routers()
    ConflictDetector conflicts_;
    ExportDriver exports_;
    NeighborProber prober_;
    ClaimRunner claims_;
    bool has_witness_ = false;
    bool reads_situations_ = false;  // since the first vetoes for these routers
    preflight::UnassignedAddresses unassigned_;
};

}  // namespace lvs::director
