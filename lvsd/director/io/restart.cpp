// SPDX-License-Identifier: GPL-2.0-or-later
//
// The daemon's wiring for handoff.hpp: takes state from the former lvsd, and leaves state to the next.
#include "lvsd/base/messages.hpp"
#include "lvsd/director/io/director.hpp"

namespace lvs::director {

// Call this before the first configuration is applied. Otherwise services that follow a router, and servers with host
// names, would be removed from the kernel for a moment.
void Director::restore(const model::Config& config) {
    checks_->workers().use_memory(handoff_store_.results());
    resolver_.restore(handoff_store_.take_hosts());
    conn_sync_->restore(handoff_store_.take_daemons());
    for (auto& listener : handoff_store_.take_listeners())
        proxy_.adopt(std::move(listener));
    engine::Changes none;
    for (const auto& router : config.routers)
        for (const auto family : {Family::ipv4, Family::ipv6})
            if (handoff_store_.was_master(router, family))
                engine_.on_role(monotonic_now(), router.name, family, true, none);
}

void Director::take_over_routers() {
    const bool is_pending = handoff_store_.is_pending();
    engine_.config().routers.empty() ? handoff_store_.end_lease() : handoff_store_.take_over();
    apply_routers();
    if (is_pending && routers_.service() != nullptr) read_roles();
    checks_->workers().forget_former();
    update_handoff();
}

void Director::update_handoff() {
    if (lifecycle_.phase() != Phase::serving) return;
    auto handoff =
        handoff_store_.make_handoff(engine_.config(), proxy_.listeners(), resolver_.known(), conn_sync_->own_daemons());
    if (!handoff)
        emit(events::daemon_event(
            ev::start, Level::warning,
            "cannot " + to_string(handoff.error()) + ", so a restart of lvsd will move the addresses"));
    warden_.set_handoff(std::move(handoff).value_or(warden::Handoff{}));
}

bool Director::can_detach() const {
    return handoff_store_.is_pending() ||
           (warden_.has_handoff() && engine_.config().global.restart_lease != Duration{});
}

// The warden takes over as soon as the routers have ended. IPVS and the announcements stay as they are.
void Director::detach() {
    routers_.detach();
    warden_.detach();
    announcer_.detach();
    proxy_.detach();
}

}  // namespace lvs::director
