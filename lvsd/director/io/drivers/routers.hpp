// SPDX-License-Identifier: GPL-2.0-or-later
//
// The virtual routers: the VRRP service, and the trackers it cannot see itself. Thread: the loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "ipvs/io/heartbeat.hpp"
#include "lvsd/director/io/drivers/resolver.hpp"
#include "lvsd/director/io/drivers/trackers.hpp"
#include "lvsd/engine/engine.hpp"
#include "lvsd/runner/io/client.hpp"
#include "lvsd/runtime/asio.hpp"
#include "vrrp/io/io.hpp"

namespace lvs::director {

class Routers {
public:
    struct Callbacks {
        std::function<void(const vrrp::Event&)> on_event;
        std::function<void(std::uint64_t count)> on_events_lost;  // read the roles from the snapshot
        // A tracker has changed between good and bad.
        std::function<void(const model::Tracker&, const model::TrackerResult&)> on_tracker;
    };
    // `resolver` outlives this object.
    Routers(asio::io_context& loop, const Resolver& resolver, std::string runner_path, Callbacks callbacks);

    [[nodiscard]] Result<void> start(vrrp::Roles& roles);
    [[nodiscard]] const vrrp::VrrpService* service() const { return vrrp_ ? &*vrrp_ : nullptr; }  // null: not started

    // Brings routers and trackers in line with the engine's configuration. Does nothing before start().
    [[nodiscard]] Result<void> apply(const engine::Engine& engine, const std::set<std::string>& held);
    // `why` says why this director cannot balance traffic (self_check.hpp); empty: it can.
    void set_unable(const std::string& why);
    // The last result of each tracker that is not an interface or a router.
    [[nodiscard]] std::map<std::string, model::TrackerResult> results() const;
    // Tells the service trackers which services have their quorum.
    void update_service_trackers(const engine::Engine& engine);
    // Carries out "hold", "release" or "failover". Call it only after start(). Returns false for any other action.
    [[nodiscard]] bool steer(const std::string& router, const std::string& action);
    // The peer takes over now. Events of the stop are reported before this returns.
    void stop();
    void detach();  // before stop(): the addresses stay for the next process
    void detect_module(Duration lease) { heartbeat_.detect(lease); }

private:
    void watch_events();
    void make_trackers();
    void run_script(const model::Tracker& tracker, TrackerSources::Done done);
    void on_result(const model::Tracker& tracker, const model::TrackerResult& result);

    asio::io_context& loop_;
    const Resolver& resolver_;
    std::string runner_path_;
    Callbacks callbacks_;
    ipvs::Heartbeat heartbeat_;
    std::optional<vrrp::VrrpService> vrrp_;
    std::optional<asio::posix::stream_descriptor> events_;
    std::uint64_t events_lost_ = 0;
    std::optional<TrackerSources> trackers_;
    std::unique_ptr<runner::Runner> runner_;  // made for the first script of a tracker
    std::string script_user_;
    std::map<std::string, bool> reported_;  // by tracker: good
    std::string unable_;
};

}  // namespace lvs::director
