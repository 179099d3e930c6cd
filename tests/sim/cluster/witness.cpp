// SPDX-License-Identifier: GPL-2.0-or-later
//
// The witness: etcd with its outages, the grants of the routers, and the rule that no address has two holders.
// tests/sim/witness tries the lease alone under harsher faults.
#include <algorithm>
#include <utility>

#include "tests/sim/cluster/world.hpp"
#include "vrrp/grants.hpp"

namespace lvs::sim {
namespace {

vrrp::GrantEnds grant_ends(const Host& host, const Router& router) {
    return vrrp::ends_of(host.grants ? &*host.grants : nullptr, vrrp::needed_grants(router.config, Family::ipv4));
}

}  // namespace

// ---- the drivers ------------------------------------------------------------------------------------------

void Daemon::set_grants(const std::optional<model::Grants>& grants) {
    host_.grants = grants;
    for (const auto& [election, router] : host_.routers)
        world_.obey_grants(host_, election);
    read_grant_request();
}

void Daemon::read_grant_request() {
    if (!desired().is_running() || !desired().config->cluster.witness) return;
    std::vector<vrrp::GrantRequester> requesters;
    for (const auto& [election, router] : host_.routers)
        requesters.push_back({vrrp::needed_grants(router.config, Family::ipv4), "",
                              router.machine.state() == vrrp::State::master, router.machine.ready() && !host_.warden,
                              grant_ends(host_, router).first});
    auto demand = vrrp::grant_request_of(requesters);
    if (has_routers() && host_.grants) demand.withdrawals = host_.grants->withdrawals;
    handle(std::move(demand));
}

void Daemon::carry_out(const heartbeat::Ballot& ballot) {
    if (!channel_) return;
    heartbeat::Effects effects;
    channel_->send_ballot(ballot, effects);
    update_link(std::move(effects));
}

void Daemon::connect_witness() {
    using enum witness::Tried::Purpose;
    witness_driver_.on_reconcile = [this] {
        auto& applied = witness_driver_.applied;
        if (applied.is_due(desired().arbiter)) configure_arbiter(desired().arbiter.value);
        if (applied.is_due(desired().witness_trial)) try_witness(desired().witness_trial.value, plan);
        if (applied.is_due(desired().routine_trial)) try_witness(desired().routine_trial.value, routine);
    };

    witness_driver_.on_effect = [this](director::WitnessEffect& effect) {
        if (!arbiter_) return;
        witness::Effects effects;
        arbiter_->on_ballot(world_.now, std::get<director::ReceivedBallot>(effect).ballot, effects);
        step_arbiter(std::move(effects));
    };

    witness_driver_.on_stop = [this] {
        arbiter_.reset();
        if (desired().ending.is_final() && world_.now >= host_.without_etcd_until) world_.etcd.leave(key_);
    };
}

void Daemon::configure_arbiter(const std::optional<witness::Settings>& settings) {
    if (!settings) {
        arbiter_.reset();
        set_grants(std::nullopt);
        return;
    }

    if (!arbiter_) arbiter_ = std::make_shared<witness::Arbiter>(world_.now, *settings);
    arbiter_->configure(world_.now, *settings);
    step_arbiter();
}

void Daemon::step_arbiter(witness::Effects effects) {
    if (!arbiter_) return;
    arbiter_->update(world_.now, effects);
    if (host_.grants != arbiter_->grants()) set_grants(arbiter_->grants());
    if (effects.request) ask_etcd(*effects.request);
    handle(witness::Progress{std::move(effects.ballots)});

    const auto due = arbiter_->deadline();
    if (std::exchange(arbiter_due_, due) == due) return;
    after(due - world_.now, [this, due] {
        if (due == arbiter_due_) step_arbiter();
    });
}

void Daemon::ask_etcd(const witness::Request& request) {
    key_ = request.own;
    const bool is_lost = world_.now < host_.without_etcd_until;
    after(is_lost ? witness::kTimeout : 2ms, [this, request, is_lost] {
        if (!arbiter_) return;
        arbiter_->on_answer(world_.now, is_lost ? witness::Answer{request.serial, std::unexpected("timeout")}
                                                : world_.etcd.transact(request));
        step_arbiter();
    });
}

void Daemon::try_witness(const std::optional<model::Witness>& settings, witness::Tried::Purpose purpose) {
    const auto number = ++witness_trials_[purpose];
    if (!settings) return;

    const bool is_lost = world_.now < host_.without_etcd_until;
    after(is_lost ? 2s : 20ms, [this, purpose, number, is_lost] {
        if (number == witness_trials_[purpose]) handle(witness::Tried{purpose, is_lost ? "timeout" : ""});
    });
}

void World::obey_grants(Host& host, const model::Election& election) {
    if (!host.grants) return;
    const auto& router = host.routers.at(election);
    if (const auto end = grant_ends(host, router).for_machine(router.machine.state()))
        steer(host, election, vrrp::Grant{vrrp::Time(end->time_since_epoch())});
}

// ---- faults and rules -------------------------------------------------------------------------------------

void World::disturb_etcd() {
    if (!config_.cluster.witness || !delays_.chance(15)) return;
    const auto end = now + delay(15s);
    for (auto& host : hosts) {
        if (delays_.chance(30)) continue;
        say(&host, "does not reach etcd for " + to_string(end - now));
        host.without_etcd_until = end;
    }
}

void World::check_one_holder() const {
    if (!config_.cluster.witness) return;
    std::map<IpAddress, const Host*> holders;
    for (const auto& host : hosts)
        for (const auto& [election, router] : host.routers) {
            if (router.machine.state() != vrrp::State::master) continue;
            for (const auto& each : router.config.addresses) {
                if (host.grants && now >= host.grants->end_of(each.address)) continue;
                if (holders.try_emplace(each.address, &host).first->second != &host)
                    fail(host, "two directors hold " + to_string(each.address));
            }
        }
}

}  // namespace lvs::sim
