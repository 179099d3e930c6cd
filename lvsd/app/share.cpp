// SPDX-License-Identifier: GPL-2.0-or-later
//
// Shares the connections with the other directors: runs the synchronisation daemons, and drives peers::CatchUp.
#include <fmt/core.h>

#include "ipvs/sync_records.hpp"
#include "lvsd/app/daemon.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs::app {

// Only while IPVS is there: asking for it would load the module.
void Daemon::keep_sync() {
    sync_keeper_->keep(ipvs::desired_sync(engine_.config()));
    const auto compares = [](const state::Peer& peer) { return peer.connections.has_value(); };
    if (std::ranges::any_of(facts_.cluster.peers, compares)) reconciler_->want_counters();
}

// The first call begins the wait.
bool Daemon::waits_for_connections() {
    constexpr auto kLookAgain = std::chrono::milliseconds(50);
    if (kernel_status_.has_failed() || ipvs::desired_sync(engine_.config()).empty()) return false;
    if (!push_scheduled_ && catch_up_.begin(monotonic_now())) limit_hold();
    share_connections();
    if (catch_up_.has_ended()) return false;
    catch_up_timer_.expires_after(kLookAgain);
    catch_up_timer_.async_wait([this](error_code error) {
        if (!error) start_routers_if_ready();
    });
    return true;
}

void Daemon::share_connections() {
    using Job = peers::CatchUp::Job;
    if (!life_.is_running()) return;
    const auto& daemons = sync_keeper_->running();
    const auto job = directors_.look(catch_up_, daemons.size() == 2);
    if (job == Job::none) return;
    auto table = engine_.desired();
    std::erase_if(table, [this](const auto& entry) { return engine_.via(entry.first) != nullptr; });
    for (const auto* service : engine_.service_list())  // the joiner does not have these yet
        for (const auto& key : service->keys)
            if (service->config->active == model::Active::master) table.erase(key);
    const auto to = job == Job::tell ? std::optional(daemons.begin()->second) : std::nullopt;
    connections_aside_.run([table = std::move(table), to]() mutable { return ipvs::sync_all(std::move(table), to); },
                           [this, job](const Result<std::uint32_t>& count) {
                               if (!count) tell(sync_event("cannot " + to_string(count.error())));
                               // After a failure, the joiner must not assume that it has all connections.
                               catch_up_.on_done(count.value_or(job == Job::tell ? peers::CatchUp::kFailed : 0));
                               share_connections();
                           });
}

void Daemon::end_catch_up() {
    catch_up_.end();
    const auto& outcome = catch_up_.outcome();
    if (!outcome) return;
    const auto& [master, there, here] = *outcome;
    const auto what = there ? fmt::format("this director has {} of the {} connections of {}", here, *there, master)
                            : fmt::format("{} has not told its connections", master);
    tell(outcome->is_whole() ? daemon_event(ev::caught_up, Level::notice, what)
                             : daemon_event(ev::caught_up, Level::warning,
                                            what + "; the missing ones break if this director takes over"));
}

}  // namespace lvs::app
