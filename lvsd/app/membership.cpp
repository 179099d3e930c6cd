// SPDX-License-Identifier: GPL-2.0-or-later
//
// This director as one of several active ones: its announcements, leaving and joining, and its Maglev tables.
#include <fmt/core.h>

#include <algorithm>

#include "lvsd/app/answers.hpp"
#include "lvsd/app/daemon.hpp"
#include "lvsd/app/event_of.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs::app {
namespace {

using peers::Membership;

// Together with the other timeouts of a stop, this stays below TimeoutStopSec= of the systemd unit.
constexpr Duration kLongestLeaveAtStop = std::chrono::seconds(5);

bool is_only_one(const state::Cluster& cluster) {
    const auto takes_traffic = [](const state::Peer& peer) {
        return peer.state == state::PeerState::present && peer.membership == to_string(Membership::joined) &&
               peer.announces != kNothingAnnounced;
    };
    return cluster.channel && std::ranges::none_of(cluster.peers, takes_traffic);
}

}  // namespace

// Announces nothing until the IPVS table is written, because routers would send traffic at once.
void Daemon::announce() {
    if (life_.phase() != Phase::serving) return;
    if (announcer_.wants_traffic()) count_announced_traffic();
    announcer_.look(engine_, ability_.why().empty());
    if (engine_.config().announcing.table) touch();
    if (stop_after_leaving_ && announcer_.membership() != Membership::leaving) asio::post(loop_, stop_after_leaving_);
}

// Uses the kernel's counters that the previous call requested, and requests new ones.
void Daemon::count_announced_traffic() {
    std::uint64_t bytes = 0;
    std::set<ipvs::ServiceKey> keys;
    for (const auto* service : engine_.service_list()) {
        const auto& config = *service->config;
        if (config.announce == model::Announce::never) continue;
        if (config.is_proxied()) bytes += proxy_.total(config.name, proxy::kWholeService).flow.in_bytes;
        if (service->uses_ipvs()) keys.insert(service->keys.begin(), service->keys.end());
    }
    for (const auto& key : keys)
        if (const auto found = reconciler_->table().find(key); found != reconciler_->table().end())
            bytes += found->second.counters.in_bytes;
    if (!keys.empty()) reconciler_->look_at(std::move(keys));
    announcer_.on_traffic(bytes);
}

bool Daemon::leaves_before_stop(bool restarts) {
    if (life_.phase() != Phase::serving || stop_after_leaving_) return false;
    stop_after_leaving_ = [this, restarts] { stop(restarts); };
    if (announcer_.membership() == Membership::none) return false;
    announcer_.leave(std::min(engine_.config().announcing.leave_timeout, kLongestLeaveAtStop));
    announce();
    return true;
}

void Daemon::command_member(const dbus::Command& command, const dbus::Reply& reply) {
    const bool leaves = command.action == "leave";
    const auto& announcing = engine_.config().announcing;
    if (!announcing.table && (leaves || !orders_.has_left()))
        return reply(refuse("InvalidArgument", "this director announces nothing: there is no `table` in [announce]"));
    if (stop_after_leaving_) return reply(refuse("NotReady", "lvsd is stopping"));
    const bool serves = announcer_.membership() == Membership::joined && announcer_.summary() != kNothingAnnounced;
    if (leaves && serves && !command.force && is_only_one(directors_.status(facts_.wall_offset_ns)))
        return reply(refuse("Guarded",
                            "no other director announces anything, so clients would get no answer; to leave anyway: "
                            "lvsctl leave --force"));
    tell(daemon_event(ev::override_changed, Level::notice, "this director: " + command.action,
                      {{"override", command.action}}));
    leaves ? announcer_.leave(announcing.leave_timeout) : announcer_.join();
    orders_.set_left(leaves);
    announce();
    touch();
    store_orders([action = command.action, reply](bool is_stored) { reply(member_answer(action, is_stored)); });
}

// Reads the Maglev checksums after every change of the table. Only one query runs at a time.
void Daemon::ask_maglev() {
    if (!engine_.config().announcing.table || ++maglev_wishes_ > 1) return;
    kernel_->fast_paths([this](const Result<std::optional<ipvs::FastPaths>>& paths) {
        if (paths) facts_.maglev.on_read(paths->value_or(ipvs::FastPaths{}));
        touch();
        if (std::exchange(maglev_wishes_, 0) > 1 && !life_.is_ending()) ask_maglev();
    });
}

}  // namespace lvs::app
