// SPDX-License-Identifier: GPL-2.0-or-later
//
// Shares the connections with the other directors: runs the synchronisation daemons, and drives peers::CatchUp.
#include <fmt/core.h>

#include "ipvs/sync_records.hpp"
#include "lvsd/app/daemon.hpp"
#include "lvsd/app/surroundings.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs::app {

// Call this only while IPVS is loaded, because a query would load the module.
void Daemon::keep_sync() {
    sync_keeper_->keep(ipvs::desired_sync(engine_.config(), engine_.binds_late()));
    const auto compares = [](const state::Peer& peer) { return peer.connections.has_value(); };
    if (std::ranges::any_of(facts_.cluster.peers, compares)) reconciler_->want_counters();
    const auto is_persistent = [](const model::VirtualService& service) { return service.persistence.has_value(); };
    if (sync_keeper_->running().empty() || kernel_status_.status().module != "stock" ||
        std::ranges::none_of(engine_.config().services, is_persistent))
        return;
    if (const auto kept = ipvs_settings_.calm_templates()) tell(event_of(*kept));
}

void Daemon::keep_peers() {
    const auto others = [this] {
        return life_.is_running() ? directors_.others() : ipvs::Others{.channel = ipvs::Others::Channel::broken};
    };
    const auto on_trouble = [this](const std::string& trouble) {
        if (!life_.is_running()) return;
        tell(sync_event(facts_.troubles.sync = trouble));
        touch();
    };
    const auto on_way = [this](const std::string& way) {
        tell(daemon_event(ev::ipvs_setting, Level::info, "connections are told " + way));
    };
    if (!peer_keeper_)
        peer_keeper_.emplace(loop_, *kernel_,
                             ipvs::PeerKeeper::Callbacks{.others = others,
                                                         .find_address =
                                                             [this](const std::string& interface) {
                                                                 return own_address(engine_.config(), interface);
                                                             },
                                                         .on_trouble = on_trouble,
                                                         .on_way = on_way,
                                                         .on_change = [this] { touch(); }});
    const auto& daemons = sync_keeper_->running();
    peer_keeper_->keep(daemons.size() == 2 ? daemons.begin()->second.interface : "");
    directors_.hear_at(peer_keeper_->address(), peer_keeper_->is_ready());
}

// The first call begins the wait.
bool Daemon::waits_for_connections() {
    constexpr auto kLookAgain = std::chrono::milliseconds(50);
    if (kernel_status_.has_failed() || ipvs::desired_sync(engine_.config(), engine_.binds_late()).empty()) return false;
    if (!push_scheduled_ && catch_up_.begin(monotonic_now())) limit_hold();
    share_connections();
    if (catch_up_.has_ended()) return false;
    catch_up_timer_.expires_after(kLookAgain);
    catch_up_timer_.async_wait([this](error_code error) {
        if (!error) start_routers_if_ready();
    });
    return true;
}

// The services that the other director has, too.
ipvs::Table Daemon::shared_table() const {
    auto table = engine_.desired();
    std::erase_if(table, [this](const auto& entry) { return engine_.via(entry.first) != nullptr; });
    for (const auto* service : engine_.service_list())  // a backup does not have these
        for (const auto& key : service->keys)
            if (service->config->active == model::Active::master) table.erase(key);
    return table;
}

// Sends all connections to the backup before a planned failover. The stock IPVS module may not have synchronised new
// and idle ones.
void Daemon::tell_connections(std::function<void()> done) {
    const auto& daemons = sync_keeper_->running();
    if (daemons.size() != 2 || (peer_keeper_ && peer_keeper_->reaches_all())) return done();
    connections_aside_.run([table = shared_table(),
                            to = daemons.begin()->second]() mutable { return ipvs::sync_all(std::move(table), to); },
                           [this, done = std::move(done)](const Result<std::uint32_t>& count) {
                               if (!count) tell(sync_event("cannot " + to_string(count.error())));
                               done();
                           });
}

void Daemon::share_connections() {
    using Job = peers::CatchUp::Job;
    if (!life_.is_running()) return;
    const auto& daemons = sync_keeper_->running();
    keep_peers();
    const auto job = directors_.look(catch_up_, peer_keeper_->is_ready());
    if (job == Job::none) return;
    if (job == Job::tell && peer_keeper_->reaches_all()) {
        catch_up_.on_done(peers::CatchUp::kFailed);
        return share_connections();
    }
    if (peer_keeper_->reaches_all()) {
        peer_keeper_->when_whole([this](const ipvs::PeerState& most) { catch_up_.on_whole(most.there, most.here); });
        return;
    }
    const auto to = job == Job::tell ? std::optional(daemons.begin()->second) : std::nullopt;
    connections_aside_.run([table = shared_table(), to]() mutable { return ipvs::sync_all(std::move(table), to); },
                           [this, job](const Result<std::uint32_t>& count) {
                               if (!count) tell(sync_event("cannot " + to_string(count.error())));
                               // After a failure, the joining director must not assume that it has all connections.
                               catch_up_.on_done(count.value_or(job == Job::tell ? peers::CatchUp::kFailed : 0));
                               share_connections();
                           });
}

void Daemon::end_catch_up() {
    if (peer_keeper_ && peer_keeper_->when_whole({})) catch_up_.on_done(0);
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
