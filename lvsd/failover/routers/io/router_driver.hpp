// SPDX-License-Identifier: GPL-2.0-or-later
//
// The driver of the virtual routers. It owns the VRRP thread, gives it the results of the trackers that it cannot see
// itself, and reports its events. It also finds addresses that another host uses, or that no interface has.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <atomic>
#include <mutex>

#include "ipvs/io/heartbeat.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/director/driver.hpp"
#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/failover/routers/io/conflict_detector.hpp"
#include "lvsd/failover/routers/io/neighbor_prober.hpp"
#include "lvsd/failover/routers/io/stale_neighbors.hpp"
#include "lvsd/failover/warden/io/handoff.hpp"
#include "lvsd/status/snapshot/snapshot.hpp"
#include "vrrp/io/io.hpp"

namespace lvs::director {

class RouterDriver final : public DriverOf<RouterEffect> {
public:
    // Returns the other directors, as the cluster link knows them now.
    using ReadMembers = std::function<const std::vector<model::AdvertMember>&()>;

    // `store` has the roles and the former warden, and outlives this object.
    RouterDriver(asio::io_context& loop, warden::HandoffStore& store, ReadMembers read_members,
                 const LoopCallbacks& callbacks);

    // Starts the VRRP thread without routers, and fails if it cannot. Does nothing while the former warden runs them.
    // If `config` has no routers, it only removes the leftovers of an earlier lvsd.
    [[nodiscard]] Result<void> start(const model::Config& config);

    // Passes the changed values on, and answers the trials of interfaces. The routers are applied only while the
    // director serves. If that fails, it emits an event, and add_problems() has the error.
    void reconcile(const Desired& desired) override;

    // Queues a command or gratuitous ARP for the VRRP thread. Silently does nothing without that thread.
    void perform(RouterEffect effect, const Desired& desired) override;

    // Ends the VRRP thread, and reports its last events. If lvsd detaches, the addresses stay for the warden. Otherwise
    // the masters send priority 0 and remove them, also those of a former warden.
    void stop(const Desired& desired) override;

    // Gives the grants to the VRRP thread, now or when it starts. Absent: the routers need none. Unlike the other
    // functions, any thread may call it.
    void set_grants(const std::optional<model::Grants>& grants);

    // Returns what the routers hold or want; nothing while the VRRP thread does not run them. It waits for that thread.
    // Any thread may call it.
    [[nodiscard]] std::optional<model::GrantRequest> grant_request();

    // Looks for addresses of services that no interface has. Call it every second.
    void poll();

    // Lets our kernel module send the adverts for at most `lease` while lvsd is away, if that module is loaded.
    void detect_module(Duration lease) { heartbeat_.detect(lease); }

    // Ends only the detection of address conflicts.
    void close() { conflicts_.stop(); }

    // Returns whether the VRRP thread has been started, with or without routers. It stays true after stop().
    [[nodiscard]] bool routers_run() const { return vrrp_.has_value(); }

    // Returns the state of all routers, or nothing if the VRRP thread has not started. It waits for that thread.
    [[nodiscard]] std::optional<vrrp::Snapshot> read_routers() const;

    // Adds a problem if the routers could not be applied, and one if another host answers for a virtual address.
    void add_problems(status::Problems& problems) const;

    // Points `readings.unassigned_address` to the results of poll(). This object owns them.
    void add_readings(Readings& readings) const { readings.unassigned_address = &unassigned_; }

private:
    [[nodiscard]] Result<void> start_thread();
    void configure(const model::Config& config);
    void reconcile_serving(const Desired& desired);
    void reconcile_routers(const RouterSettings& settings, const TrackerResults& results);
    [[nodiscard]] Result<void> apply(const RouterSettings& settings, const TrackerResults& results);
    void set_tracker_results(const RouterSettings& settings, const TrackerResults& results);
    void set_grantee(vrrp::VrrpService* service);
    void set_wardens_grants(const std::optional<model::Grants>& grants);
    void set_vetoes(const std::map<std::string, vrrp::Veto>& vetoes);
    void set_members(const std::vector<model::AdvertMember>& members);
    void command(const RouterCommand& command);
    void send_garp(const std::string& router);

    void watch_events();
    void check_for_lost_events();
    void read_roles();
    void read_situations();
    void read_grant_request();

    warden::HandoffStore& store_;
    ReadMembers read_members_;
    LoopCallbacks callbacks_;
    Applied applied_;

    ipvs::Heartbeat heartbeat_;
    std::optional<vrrp::VrrpService> vrrp_;
    FdWatch events_;
    std::uint64_t events_lost_ = 0;
    Result<void> last_apply_;

    std::mutex grants_mutex_;  // for these two
    std::optional<model::Grants> grants_;
    vrrp::VrrpService* grantee_ = nullptr;   // `vrrp_`, while its thread runs
    std::atomic<bool> has_applied_ = false;  // that thread has got routers

    std::vector<model::AdvertMember> members_;  // as the thread has got them
    std::map<std::string, bool> was_good_;      // by tracker, as its last event said
    bool has_witness_ = false;
    bool reads_situations_ = false;  // from the first vetoes for these routers on

    StaleNeighbors neighbors_;
    ConflictDetector conflicts_;
    NeighborProber prober_;
    preflight::UnassignedAddresses unassigned_;
};

}  // namespace lvs::director
