// SPDX-License-Identifier: GPL-2.0-or-later
//
// The virtual routers: the VRRP service, which gets the results of the trackers that it cannot see itself. Thread: the loop.
#pragma once

#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "ipvs/io/heartbeat.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/director/desired.hpp"
#include "lvsd/director/io/drivers/stale_neighbors.hpp"
#include "vrrp/io/io.hpp"

namespace lvs::director {

class Routers {
public:
    struct Callbacks {
        std::function<void(const vrrp::Event&)> on_event;
        std::function<void(std::uint64_t count)> on_events_lost;  // read the roles from the snapshot
        // A tracker has changed between good and bad.
        std::function<void(const model::Tracker&, const model::TrackerResult&)> on_tracker;
        std::function<void()> on_change;  // the snapshot may have changed, also without an event
        std::function<void(const TrialRun&)> on_trial;
    };
    Routers(asio::io_context& loop, Callbacks callbacks);

    [[nodiscard]] Result<void> start(vrrp::Roles& roles);
    [[nodiscard]] const vrrp::VrrpService* service() const { return vrrp_ ? &*vrrp_ : nullptr; }  // null: not started

    using Results = std::map<std::string, model::TrackerResult>;  // by tracker
    // These do nothing before start().
    [[nodiscard]] Result<void> reconcile(const DesiredRouters& desired, const Results& results);
    void set_results(const DesiredRouters& desired, const Results& results);
    void set_grants(const std::optional<model::Grants>& grants);  // also before start()
    void reconcile_trials(const InterfaceTrials& trials);         // likewise; no router sees their results
    void steer(const Steer& steer);
    void set_vetoes(const std::map<std::string, vrrp::Veto>& vetoes);
    void send_garp(const std::string& router);
    // Call it again after reconcile(). True: they have changed.
    bool set_members(const std::vector<model::AdvertMember>& members);
    // The peer takes over now. Events of the stop are reported before this returns.
    void stop();
    void detach();  // before stop(): the addresses stay for the next process
    void detect_module(Duration lease) { heartbeat_.detect(lease); }

private:
    void watch_events();
    void report(const model::Tracker& tracker, const model::TrackerResult& result);

    asio::io_context& loop_;
    Callbacks callbacks_;
    ipvs::Heartbeat heartbeat_;
    std::optional<vrrp::VrrpService> vrrp_;
    FdWatch events_{loop_};
    std::uint64_t events_lost_ = 0;
    StaleNeighbors neighbors_{loop_};
    std::optional<model::Grants> grants_;
    std::vector<model::AdvertMember> members_;  // as the VRRP service has got them
    std::map<std::string, bool> reported_;      // by tracker: good
};

}  // namespace lvs::director
