// SPDX-License-Identifier: GPL-2.0-or-later
//
// A router tracks a check of its gateway. The address follows that check, and no reload or restart moves it.
#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {

void World::run_trackers() {
    model::Tracker tracker;
    tracker.name = "gateway";
    tracker.kind = model::TrackerKind::check;
    tracker.check = {.kind = "icmp", .address = server_address(254)};
    config_.services.clear();
    config_.announcing = {};
    config_.trackers = {tracker};
    config_.routers.front().track = {{tracker.name, delays_.chance(50) ? 0 : -60}};
    config_.global.restart_lease = config_.global.proxy_restart_lease = 10s;
    valid_ = add_files(parsed(config_));
    preferred = pick(delays_, hosts).number;
    play({});
    for (const bool fails : {false, true, false}) {
        without_servers.clear();
        if (fails) without_servers.insert(*preferred);
        recheck_all();
        wait(20s);
        if ((only_master().number == preferred) == fails)
            fail(only_master(), "the address does not follow the tracked check");
        restart_during_fault();
    }
}

}  // namespace lvs::sim
