// SPDX-License-Identifier: GPL-2.0-or-later
//
// This director as one of several active ones: its announcements, leaving and joining.
#include <fmt/core.h>

#include <algorithm>

#include "lvsd/base/messages.hpp"
#include "lvsd/director/io/director.hpp"
#include "lvsd/director/replies.hpp"

namespace lvs::director {
namespace {

using peers::Membership;

// Together with the other timeouts of a stop, this stays below TimeoutStopSec= of the systemd unit.
constexpr Duration kLongestLeaveAtStop = std::chrono::seconds(5);

bool is_only_one(const state::Cluster& cluster) {
    const auto takes_traffic = [](const state::Peer& peer) {
        return peer.state == state::PeerState::present && peer.membership == to_string(Membership::joined) &&
               peer.announces != announce::kNothingAnnounced;
    };
    return cluster.channel && std::ranges::none_of(cluster.peers, takes_traffic);
}

}  // namespace

// Announces nothing until the IPVS table is written, because routers would send traffic at once.
void Director::announce() {
    if (lifecycle_.phase() != Phase::serving) return;
    announcer_.count_traffic(engine_, proxy_, *reconciler_);
    announcer_.reconcile(engine_, self_check_.why().empty());
    if (engine_.config().announcing.table) schedule_publish();
    if (stop_after_leaving_ && announcer_.membership() != Membership::leaving) asio::post(loop_, stop_after_leaving_);
}

bool Director::leaves_before_stop(bool restarts) {
    if (lifecycle_.phase() != Phase::serving || stop_after_leaving_) return false;
    stop_after_leaving_ = [this, restarts] { stop(restarts); };
    if (announcer_.membership() == Membership::none) return false;
    announcer_.leave(std::min(engine_.config().announcing.leave_timeout, kLongestLeaveAtStop));
    announce();
    return true;
}

void Director::command_member(const dbus::Command& command, const dbus::Reply& reply) {
    const bool leaves = command.action == "leave";
    const auto& announcing = engine_.config().announcing;
    if (!announcing.table && (leaves || !override_store_.has_left()))
        return reply(refuse("InvalidArgument", "this director announces nothing: there is no `table` in [announce]"));
    if (stop_after_leaving_) return reply(refuse("NotReady", "lvsd is stopping"));
    const bool serves =
        announcer_.membership() == Membership::joined && announcer_.summary() != announce::kNothingAnnounced;
    if (leaves && serves && !command.force && is_only_one(peer_channel_.status(observed_.wall_offset_ns)))
        return reply(refuse("Guarded",
                            "no other director announces anything, so clients would get no response; to leave anyway: "
                            "lvsctl leave --force"));
    emit(events::daemon_event(ev::override_changed, Level::notice, "this director: " + command.action,
                              {{"override", command.action}}));
    leaves ? announcer_.leave(announcing.leave_timeout) : announcer_.join();
    override_store_.set_left(leaves);
    announce();
    schedule_publish();
    store_overrides([action = command.action, reply](bool is_stored) { reply(member_answer(action, is_stored)); });
}

}  // namespace lvs::director
