// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/announce/announced_routes.hpp"

#include <algorithm>

#include "lvsd/api/commands/replies.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs::director {
namespace {

constexpr Duration kLongestLeave = std::chrono::seconds(5);  // during a stop; lifecycle.cpp has the other limits

// The bytes that clients have sent to announced services. Adds their IPVS entries to `keys`.
std::uint64_t announced_bytes(const engine::Engine& engine, const Observed& observed,
                              std::set<ipvs::ServiceKey>& keys) {
    std::uint64_t bytes = 0;
    for (const auto* service : engine.service_list()) {
        const auto& config = *service->config;
        if (config.announce == model::Announce::never) continue;
        if (config.runs_on(model::Planes::proxy))
            bytes += observed.proxy_totals(config.name, proxy::kWholeService).flow.in_bytes;
        if (service->uses_ipvs()) keys.insert(service->keys.begin(), service->keys.end());
    }
    for (const auto& key : keys)
        if (const auto found = observed.table.find(key); found != observed.table.end())
            bytes += found->second.counters.in_bytes;
    return bytes;
}

}  // namespace

AnnouncedRoutes::AnnouncedRoutes(Time now, const RunningConfig& config, const SelfCheck& self_check,
                                 const Lifecycle& lifecycle, HandoffWriter& handoff, Output& out, DesiredRoutes& own)
    : config_(config), self_check_(self_check), lifecycle_(lifecycle), handoff_(handoff), out_(out), own_(own) {
    if (handoff_->has_left) announcer_.edit().leave(now, {});
}

void AnnouncedRoutes::on_phase(Time now, Phase phase) {
    if (phase == Phase::leaving)
        announcer_.edit().leave(now, std::min(engine_.config().announcing.leave_timeout, kLongestLeave));
    if (phase == Phase::stopping && !desired_.ending.detaches)  // this also withdraws the routes of a former lvsd
        own_.exports.set({.table = desired_.warden.value.value_or(warden::WardenConfig{}).table});
}

void AnnouncedRoutes::run(Time now, const Call& call, const dbus::Leave& command) {
    const bool serves = !lifecycle_.is_stop_requested() && announcer().membership() == heartbeat::Membership::joined &&
                        announcer().announces_anything();
    if (serves && !command.force && !call.observed.has_other_member)
        out_.refuse(call.id, ErrorName::guarded,
                    "no other director announces anything, so clients would get no response; to leave anyway: "
                    "lvsctl leave --force");
    else
        change_membership(now, call.id, true);
}

void AnnouncedRoutes::run(Time now, const Call& call, const dbus::Join&) {
    change_membership(now, call.id, false);
}

void AnnouncedRoutes::change_membership(Time now, RequestId id, bool leaves) {
    const auto& announcing = engine_.config().announcing;
    if (!announcing.table && (leaves || !handoff_->has_left)) {
        out_.refuse(id, ErrorName::invalid_argument,
                    "this director announces nothing: there is no `table` in [announce]");
        return;
    }
    if (lifecycle_.is_stop_requested()) {
        out_.add(Reply{id, refuse_for_stop()});
        return;
    }

    const std::string action = leaves ? "leave" : "join";
    out_.emit(now, events::daemon_event(ev::override_changed, Level::notice, "this director: " + action,
                                        {{"override", action}}));
    if (leaves)
        announcer_.edit().leave(now, announcing.leave_timeout);
    else
        announcer_.edit().join();

    handoff_.set(&Handoff::has_left, leaves);
    handoff_.reply_when_stored(now, id, member_answer(action, true), member_answer(action, false));
}

std::uint64_t AnnouncedRoutes::sources() const {
    return config_.generation() + engine_.generation() + can_balance_.generation + announcer_.generation;
}

// Routers send traffic as soon as an address is announced. So this begins only when the director serves.
void AnnouncedRoutes::derive(Time now, const Observed& observed) {
    if (!desired_.is_serving()) return;
    can_balance_.set(self_check_.why().empty());
    if (!derived_.is_behind(sources()) && !has_come(announcer().deadline(), now)) return;

    std::vector<events::Event> events;
    if (has_come(announcer().count_due(), now)) {
        ReadServices again;  // for the next count
        announcer_.edit().on_traffic(now, announced_bytes(engine_, observed, again.keys), events);
        if (!again.keys.empty()) out_.add(std::move(again));
    }
    announcer_.edit().update(now, engine_, can_balance_.value, events);
    out_.emit(now, std::move(events));

    own_.exports.set(announcer().exports());
    membership_.set({announcer().membership(), announcer().membership_reason()});
    derived_.catch_up(sources());
}

}  // namespace lvs::director
