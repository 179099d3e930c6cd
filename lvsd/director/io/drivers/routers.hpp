// SPDX-License-Identifier: GPL-2.0-or-later
//
// The virtual routers: the VRRP service, and the trackers it cannot see itself. Thread: the loop.
#pragma once

#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "ipvs/io/heartbeat.hpp"
#include "lvsd/base/io/asio.hpp"
#include "lvsd/base/runner/io/client.hpp"
#include "lvsd/director/desired.hpp"
#include "lvsd/director/io/drivers/stale_neighbors.hpp"
#include "lvsd/director/io/drivers/trackers.hpp"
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
    Routers(asio::io_context& loop, std::string runner_path, Callbacks callbacks);

    [[nodiscard]] Result<void> start(vrrp::Roles& roles);
    [[nodiscard]] const vrrp::VrrpService* service() const { return vrrp_ ? &*vrrp_ : nullptr; }  // null: not started

    using Results = std::map<std::string, model::TrackerResult>;  // by tracker
    // These do nothing before start(). `results`: those of the trackers that the director judges itself.
    [[nodiscard]] Result<void> reconcile(const DesiredRouters& desired, const Results& results);
    void set_results(const DesiredRouters& desired, const Results& results);
    void set_grants(const std::optional<model::Grants>& grants);  // also before start()
    void reconcile_trials(const TrackerTrials& trials);           // likewise; no router sees their results
    void steer(const Steer& steer);
    void set_vetoes(const std::map<std::string, vrrp::Veto>& vetoes);
    void send_garp(const std::string& router);
    // Call it again after reconcile(). True: they have changed.
    bool set_members(const std::vector<model::AdvertMember>& members);
    // The last result of each file, process and script.
    [[nodiscard]] Results results() const { return trackers_ ? trackers_->results() : Results(); }
    // A script whose last run gave no result, or empty.
    [[nodiscard]] std::string script_failure() const {
        return script_failures_.empty() ? "" : script_failures_.begin()->second;
    }
    [[nodiscard]] const std::map<std::string, std::string>& route_failures() const { return route_failures_; }
    // The peer takes over now. Events of the stop are reported before this returns.
    void stop();
    void detach();  // before stop(): the addresses stay for the next process
    void detect_module(Duration lease) { heartbeat_.detect(lease); }

private:
    void watch_events();
    void make_trackers();
    void make_trial_sources();
    using Outcome = std::expected<model::TrackerResult, std::string>;  // the error says why lvsd could not find out
    using Ended = std::function<void(const Outcome&)>;
    void run_script(const std::string& key, const model::Tracker& tracker, const model::Global& global, Ended ended);
    void search_route(const model::Tracker& tracker, Ended ended);
    void on_result(const model::Tracker& tracker, const model::TrackerResult& result);

    asio::io_context& loop_;
    std::string runner_path_;
    Callbacks callbacks_;
    ipvs::Heartbeat heartbeat_;
    std::optional<vrrp::VrrpService> vrrp_;
    std::optional<asio::posix::stream_descriptor> events_;
    std::uint64_t events_lost_ = 0;
    StaleNeighbors neighbors_{loop_};
    std::optional<TrackerSources> trackers_, trial_sources_;
    TrackerTrials trials_;
    std::unique_ptr<runner::Runner> runner_;  // made for the first script of a tracker
    model::Global global_;
    std::map<std::string, std::string> script_failures_, route_failures_;  // by tracker
    BlockingWorker route_thread_{loop_};
    std::optional<model::Grants> grants_;
    std::vector<model::AdvertMember> members_;  // as the VRRP service has got them
    std::map<std::string, bool> reported_;      // by tracker: good
};

}  // namespace lvs::director
