// SPDX-License-Identifier: GPL-2.0-or-later
//
// The calls that a notify program of keepalived gets. It is never promoted twice, and in the end it knows its role.
#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {

void World::note_transition(Host& host, const events::Event& event) {
    for (const auto& [name, word] : event.details) {
        if (name != "transition") continue;
        for (auto& [election, router] : host.routers) {
            if (router.name != event.object) continue;
            if (word == "MASTER" && router.notified == word && !router.may_be_misinformed)
                fail(host, "a notify program is promoted twice");
            router.notified = word;
        }
    }
}

// The real routers report their roles to a new lvsd.
void World::resume_routers(Host& host) {
    for (auto& [election, router] : host.routers) {
        router.may_be_misinformed |= router.notified.empty();
        host.daemon->handle(vrrp::Event{
            .time = now, .router = router.name, .to = router.machine.state(), .reason = vrrp::Reason::resumed});
    }
}

void World::check_transitions(Host& host) {
    for (const auto& [election, router] : host.routers) {
        const bool is_master = router.machine.state() == vrrp::State::master;
        if (!router.config.notify.empty() && !router.may_be_misinformed && is_master != (router.notified == "MASTER"))
            fail(host, "the notify program of " + router.name + " does not know its role");
    }
}

}  // namespace lvs::sim
