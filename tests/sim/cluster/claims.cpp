// SPDX-License-Identifier: GPL-2.0-or-later
//
// A cloud with a floating address. Its provider is slow, fails at times, and also carries out the request of a killed program.
// After any faults the address must reach the master, and a cluster at rest must leave the provider alone.
#include <algorithm>
#include <array>
#include <utility>

#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

bool has_claim_alert(const Host& host) {
    return std::ranges::count(host.daemon->status().daemon.alerts, status::AlertKind::claim, &status::Alert::kind) != 0;
}

}  // namespace

void Daemon::reconcile_claims(const director::ClaimRuns& runs) {
    const auto before = std::exchange(claims_, runs);
    for (const auto& run : runs) {
        if (before.contains(run.first)) continue;
        if (!is_master_of_first(host_)) world_.fail(host_, "a backup claims the address");
        ++world_.provider.requests;
        world_.say(&host_, "asks the provider");
        const bool fails = world_.provider.fails || world_.provider.refused.contains(host_.number);
        if (fails) world_.provider.failed_at.at(host_.number) = world_.now;
        const auto time = world_.delay(world_.delay(1s) > 500ms ? world_.provider.slowest : 200ms);
        if (!fails) world_.at(world_.now + time, [&world = world_, to = host_.number] { world.provider.target = to; });
        after(time, [this, id = run.first, fails] {
            if (claims_.contains(id)) handle(director::ClaimEnded{id, {.number = fails ? 1 : 0}});
        });
    }
}

void World::disturb_claims() {
    auto& host = pick(delays_, hosts);
    const auto choice = delays_.between(0, 5);
    if (!host.daemon || !host.daemon->desired().is_running()) return;
    say(&host, std::array{"split or heal", "split or heal", "failover", "restart", "reload", "power loss"}.at(
                   static_cast<std::size_t>(choice)));
    host.downtime = delay(8s);
    if (choice <= 1) {
        had_partition_ = true;
        is_partitioned = !is_partitioned;
        on_partition();
    }
    const bool may_be_unheard = config_.routers.front().claim_refresh != 0s;
    if (choice == 2 && (may_be_unheard || !had_partition_))
        host.daemon->command(dbus::OverrideRouter{"r", dbus::RouterAction::failover});
    if (choice == 3) host.daemon->handle(director::Signal::restart);
    if (choice == 4) host.daemon->handle(director::Signal::reload);
    if (choice == 5 && may_be_unheard) lose_power(host);
}

void World::check_claimed(Duration within) {
    wait(within);
    if (provider.target != only_master().number) fail(only_master(), "the floating address does not reach the master");
    for (const auto& host : hosts)
        if (has_claim_alert(host)) fail(host, "an alert outlives the claim");
}

void World::run_claims() {
    const Duration refresh = delays_.chance(30) ? 30s : 0s;
    config_.services.clear();
    config_.trackers.clear();
    config_.announcing = {};
    config_.routers.front().track.clear();
    config_.routers.front().claim = {"/claim"};
    config_.routers.front().claim_refresh = refresh;
    config_.global.restart_lease = config_.global.proxy_restart_lease = 20s;
    valid_ = add_files(parsed(config_));
    provider.fails = true;
    play({});
    wait(25s);

    // The address moves while all claims fail, and a new master has its alert only when its claim has ended.
    const auto is_claiming = [&](const Host& host) { return is_master_of_first(host) && !has_claim_alert(host); };
    for (const auto end = now + provider.slowest + 1s; now < end && std::ranges::any_of(hosts, is_claiming);)
        wait(100ms);
    for (const auto& host : hosts)
        if (has_claim_alert(host) != is_master_of_first(host)) fail(host, "the alerts do not fit the failed claims");

    // The directors try in turn, and each begins its pauses anew.
    if (provider.requests > 5 + 5 * hosts.size()) fail(only_master(), "a failed claim is repeated too fast");
    provider.fails = false;
    check_claimed(30s);
    for (int round = 0; round < 3; ++round) {
        for (auto faults = delays_.between(1, 4); faults > 0; --faults) {
            provider.fails = delays_.chance(20);
            disturb_claims();
            wait(delay(12s));
        }
        say(nullptr, "repair");
        provider.fails = false;
        if (std::exchange(is_partitioned, false)) on_partition();
        check_claimed(70s);
    }
    if (refresh != 0s) {
        say(nullptr, "a stranger takes the address");
        provider.target.reset();
        check_claimed(refresh + 10s);
    }
    const auto before = provider.requests;
    only_master().daemon->handle(director::Signal::reload);
    wait(25s);
    if (provider.requests > before + (refresh == 0s ? 0 : 1)) fail(only_master(), "it claims without a reason");
}

}  // namespace lvs::sim
