// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/loop/loop.hpp"

#include <utility>
#include <variant>

#include "lvsd/base/overloaded.hpp"
#include "lvsd/director/director.hpp"

namespace lvs::director {

Loop::Loop(Director& director, Drivers drivers) : director_(director), desired_(director.desired()), drivers_(drivers) {
    applied_.handoff = desired_.handoff->serial;
}

// The table and the listening sockets follow one step after their configuration and its checks. No caller may come between
// these steps, or it would see a service as up that refuses its clients.
std::optional<Time> Loop::turn() {
    for (bool is_whole = false; !is_whole;) {
        const auto before = applied_;
        step();
        is_whole = applied_.config == before.config && applied_.checks == before.checks;
    }
    return director_.deadline();
}

// Once lvsd is ending, the effects come first, because they need the drivers that are about to stop.
void Loop::step() {
    const auto now = drivers_.owner.now();
    auto out = director_.step(now, drivers_.owner.observe());
    drivers_.owner.on_step(now, out);
    if (desired_.is_running()) {
        if (!out.pools.empty()) drivers_.proxy.update_pools(desired_.proxy.value, out.pools);
        if (out.patch) drivers_.ipvs.change_table(*std::move(out.patch));
        reconcile();
    }
    for (auto& effect : out.effects)
        carry_out(effect);
    if (!desired_.is_running()) reconcile();
}

// ---- Desired ----------------------------------------------------------------------------------------------

Loop::Generations Loop::generations_of(const Desired& desired) {
    Generations out;
    out.phase = desired.phase;
    out.reload_signals = desired.reload_signals;
    out.store = desired.store.generation;
    out.handoff = desired.handoff->serial;
    out.exports = desired.exports.generation;
    if (desired.phase == Phase::reading) return out;  // the other fields wait for their phase
    out.config = desired.config_generation;
    out.files_written = desired.files_written;
    out.kernel = desired.kernel.generation;
    out.blocked = desired.blocked.generation;
    out.checks = desired.checks.generation;
    out.trials = desired.trials.generation + desired.interface_trials.generation;
    out.proxy = desired.proxy.generation;
    out.moves = desired.moves.generation;
    out.ticket_secrets = desired.ticket_secrets.generation;
    out.masters = desired.masters.generation;
    out.cluster = desired.cluster.generation;
    out.choices = desired.choices.generation;
    out.grants = desired.grants.generation;
    out.stances = desired.stances.generation;
    if (desired.phase < Phase::serving) return out;
    out.routers = desired.routers.generation;
    out.trackers = desired.trackers.generation;
    out.vetoes = desired.vetoes.generation;
    out.probes = desired.probes.generation;
    out.claims = desired.claims.generation;
    return out;
}

void Loop::reconcile() {
    const auto next = generations_of(desired_);
    if (!desired_.is_ending()) drivers_.handoff.reconcile_warden(desired_.warden.value);
    if (desired_.is_running()) reconcile_running(next);
    if (next.store != applied_.store) drivers_.files.write_store(desired_.store);
    reconcile_handoff(next);
    if (desired_.is_serving()) {
        if (next.routers != applied_.routers)
            reconcile_routers();
        else if (next.trackers != applied_.trackers)
            drivers_.addresses.set_tracker_results(desired_.routers.value, desired_.trackers.value);
        if (next.vetoes != applied_.vetoes) drivers_.addresses.set_vetoes(desired_.vetoes.value);
        if (next.probes != applied_.probes) drivers_.addresses.reconcile_probes(desired_.probes.value);
        if (next.claims != applied_.claims) drivers_.addresses.reconcile_claims(desired_.claims.value);
        drivers_.addresses.set_advert_members(drivers_.links.advert_members());
    }
    if (desired_.is_ending() && !has_stopped()) stop_drivers();
    if (next.exports != applied_.exports)
        drivers_.addresses.reconcile_exports(desired_.exports.value, desired_.config->global.reconcile_interval);
    reconcile_readiness(next);
    if (desired_.phase == Phase::finishing) drivers_.operators.await_notify_programs();
    if (desired_.phase == Phase::exited) drivers_.owner.end_process();
    applied_ = next;
}

void Loop::reconcile_running(const Generations& next) {
    const auto& global = desired_.config->global;
    if (next.grants != applied_.grants) drivers_.addresses.set_grants(desired_.grants.value);
    if (next.files_written != applied_.files_written) drivers_.files.watch_config(*desired_.files);
    if (next.cluster != applied_.cluster) drivers_.links.reconcile_links(desired_.cluster.value);
    if (next.config != applied_.config) configure();
    if (next.config != applied_.config || next.kernel != applied_.kernel) drivers_.ipvs.reconcile_sync_daemons();
    if (next.kernel != applied_.kernel) drivers_.ipvs.reconcile_kernel_settings();
    if (next.blocked != applied_.blocked) drivers_.clients.reconcile_blocks(desired_.blocked.value);
    if (next.trials != applied_.trials) {
        drivers_.checks.reconcile_trials(desired_.trials.value, global);
        drivers_.addresses.reconcile_interface_trials(desired_.interface_trials.value);
    }
    if (next.checks != applied_.checks) drivers_.checks.reconcile_checks(desired_.checks.value, global);
    if (next.ticket_secrets != applied_.ticket_secrets)
        drivers_.proxy.set_ticket_secrets(desired_.ticket_secrets.value);
    drivers_.proxy.reconcile_acme(desired_.tls->jobs());
    if (next.proxy != applied_.proxy) reconcile_proxy();
    if (next.moves != applied_.moves) drivers_.proxy.set_moves(desired_.moves.value);
    if (next.masters != applied_.masters) drivers_.addresses.set_masters(desired_.masters.value);
    if (next.choices != applied_.choices) drivers_.links.set_choices(desired_.choices.value);
    if (next.stances != applied_.stances) drivers_.links.set_stances(desired_.stances.value);
    drivers_.links.set_witness_hosts(desired_.witness_hosts.value);
    if (next.phase != applied_.phase) drivers_.ipvs.on_phase();
}

void Loop::configure() {
    drivers_.operators.configure_outputs(*desired_.config);
    drivers_.addresses.configure_addresses(*desired_.config);
    drivers_.links.configure_links(desired_);
    drivers_.files.watch_config(*desired_.files);
    drivers_.files.watch_certificates(*desired_.files);
    drivers_.ipvs.configure_ipvs();
    is_warden_due_ = true;
}

void Loop::reconcile_proxy() {
    const bool has_other_listeners = drivers_.proxy.reconcile_proxy(desired_.proxy.value);
    if (has_other_listeners) is_warden_due_ = true;
}

void Loop::reconcile_handoff(const Generations& next) {
    if (next.handoff != applied_.handoff) {
        drivers_.handoff.write_handoff(*desired_.handoff, desired_.allows_spare());
        is_warden_due_ = true;
    }
    if (!is_warden_due_ || !desired_.gives_handoff() || has_stopped()) return;
    is_warden_due_ = false;
    drivers_.handoff.give_handoff(*desired_.handoff, *desired_.config);
}

void Loop::reconcile_routers() {
    const bool takes_over = drivers_.handoff.has_former_warden();
    if (desired_.routers.value.config.routers.empty())
        drivers_.handoff.end_lease();
    else
        drivers_.handoff.take_over();
    drivers_.addresses.reconcile_routers(desired_.routers.value, desired_.trackers.value);
    if (takes_over) drivers_.addresses.read_roles();
    drivers_.checks.forget_former_results();
}

void Loop::reconcile_readiness(const Generations& next) {
    if (next.reload_signals != applied_.reload_signals && desired_.is_serving()) {
        drivers_.operators.on_reloading();
        is_ready_ = false;
    }
    if (desired_.is_ready() && !is_ready_) drivers_.operators.on_ready();
    is_ready_ = desired_.is_ready();
}

void Loop::stop_drivers() {
    const auto& ending = desired_.ending;
    drivers_.operators.on_stopping();
    drivers_.addresses.reconcile_claims({});
    if (ending.detaches) {  // the warden takes over as soon as the routers have ended
        drivers_.addresses.detach_addresses();
        if (!drivers_.handoff.has_former_warden()) drivers_.handoff.detach_warden();
        drivers_.proxy.detach_proxy();
    } else {
        drivers_.handoff.end_lease();
    }
    drivers_.addresses.stop_routers();  // the peer takes over now; the remaining steps are not urgent
    drivers_.handoff.reconcile_warden(std::nullopt);
    drivers_.links.stop_links(!ending.is_restart && !ending.detaches);
    drivers_.files.stop_watching();
    drivers_.proxy.reconcile_acme({});
    drivers_.operators.flush_events();
    drivers_.proxy.stop_proxy();
    if (!ending.is_restart) drivers_.proxy.kill_former_proxies();
    drivers_.checks.stop_checks();
    if (!ending.keeps_table) drivers_.ipvs.stop_sync_daemons();
    drivers_.ipvs.stop_table();
    if (!ending.keeps_table) drivers_.clients.remove_blocks();
}

// ---- effects ----------------------------------------------------------------------------------------------

void Loop::carry_out(Effect& effect) {
    const Overloaded handlers{
        [this](Emit& one) { drivers_.operators.carry_out(one); },
        [this](EmitChanges& many) { drivers_.operators.carry_out(many); },
        [this](LogWarning& line) { drivers_.operators.carry_out(line); },
        [this](Reply& reply) { drivers_.operators.carry_out(reply); },
        [this](timeline::Letter& letter) { drivers_.operators.carry_out(letter); },
        [this](ReadConfig& read) { drivers_.files.carry_out(read, *desired_.files); },
        [this](WriteFiles& write) { drivers_.files.carry_out(write); },
        [this](cluster::LinkCommand& command) { drivers_.links.carry_out(command); },
        [this](heartbeat::Ballot& ballot) { drivers_.links.carry_out(ballot); },
        [this](witness::Request& request) { drivers_.links.carry_out(request); },
        [this](LookUp& lookup) { drivers_.checks.carry_out(lookup); },
        [this](RunChecks& run) { drivers_.checks.carry_out(run); },
        [this](ReadHost& read) { read_host(read); },
        [this](ReadTable& read) { drivers_.ipvs.carry_out(read); },
        [this](ReadServices& read) { drivers_.ipvs.carry_out(read); },
        [this](ListSessions& list) { drivers_.ipvs.carry_out(list); },
        [this](ResetSessions& reset) { drivers_.ipvs.carry_out(reset); },
        [this](SendConnections& send) { drivers_.ipvs.carry_out(send); },
        [this](CountClients& count) { drivers_.clients.carry_out(count); },
        [this](Steer& steer) { drivers_.addresses.carry_out(steer); },
        [this](SendGarp& garp) { drivers_.addresses.carry_out(garp); },
        [this](KillOrphanedProxies& orphans) { drivers_.proxy.carry_out(orphans); },
    };
    std::visit(handlers, effect);
}

// Nobody reports that a port has become free, so this periodic effect also tries to listen again.
void Loop::read_host(ReadHost& read) {
    if (desired_.is_running() && drivers_.proxy.lacks_listener()) reconcile_proxy();
    drivers_.owner.carry_out(read);
}

}  // namespace lvs::director
