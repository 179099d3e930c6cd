// SPDX-License-Identifier: GPL-2.0-or-later
//
// The daemon's wiring for handoff.hpp: takes state from the former lvsd, and leaves state to the next.
#include "lvsd/base/messages.hpp"
#include "lvsd/director/io/director.hpp"

namespace lvs::director {

// Call this before the first configuration is applied. Otherwise services that follow a router, and servers with host
// names, would be removed from the kernel for a moment.
void Daemon::inherit(const model::Config& config) {
    checks_->workers().use_memory(handover_.results());
    host_names_.inherit(handover_.take_hosts());
    sharing_->inherit(handover_.take_daemons());
    for (auto& listener : handover_.take_listeners())
        proxy_.adopt(std::move(listener));
    engine::Changes none;
    for (const auto& router : config.routers)
        for (const auto family : {Family::ipv4, Family::ipv6})
            if (handover_.was_master(router, family)) engine_.on_role(monotonic_now(), router.name, family, true, none);
}

void Daemon::take_over_routers() {
    const bool is_pending = handover_.is_pending();
    engine_.config().routers.empty() ? handover_.end_lease() : handover_.take_over();
    apply_routers();
    if (is_pending && routers_.service() != nullptr) read_roles();
    checks_->workers().forget_former();
    give_estate();
}

void Daemon::give_estate() {
    if (life_.phase() != Phase::serving) return;
    auto estate = handover_.estate(engine_.config(), proxy_.listeners(), host_names_.known(), sharing_->own_daemons());
    if (!estate)
        tell(events::daemon_event(
            ev::start, Level::warning,
            "cannot " + to_string(estate.error()) + ", so a restart of lvsd will move the addresses"));
    warden_.give(std::move(estate).value_or(warden::Estate{}));
}

bool Daemon::can_hand_over() const {
    return handover_.is_pending() || (warden_.has_estate() && engine_.config().global.restart_lease != Duration{});
}

// The warden takes over as soon as the routers have ended. IPVS and the announcements stay as they are.
void Daemon::hand_over() {
    routers_.hand_over();
    warden_.hand_over();
    announcer_.hand_over();
    proxy_.hand_over();
}

}  // namespace lvs::director
