// SPDX-License-Identifier: GPL-2.0-or-later
//
// Passes each changed field of Desired to its driver, and carries out the effects.
#include <algorithm>
#include <utility>

#include "lvsd/base/log.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/base/overloaded.hpp"
#include "lvsd/director/io/main_loop.hpp"
#include "lvsd/director/status/event_of.hpp"
#include "lvsd/runtime/fd_link.hpp"
#include "lvsd/runtime/route.hpp"

namespace lvs::director {
namespace {

// Notes the new value.
template <class T>
bool is_other(T& applied, const T& desired) {
    return std::exchange(applied, desired) != desired;
}

}  // namespace

void MainLoop::reconcile(std::optional<engine::Patch> patch) {
    const auto& wanted = desired();
    const bool is_new_phase = is_other(applied_.phase, wanted.phase);
    if (patch) kernel_->reconciler().change_desired(std::move(*patch));
    if (!wanted.is_ending()) warden_.reconcile(wanted.warden.value);
    if (wanted.is_running()) {
        const bool has_config = is_other(applied_.config, wanted.config_generation);
        const bool has_settings = is_other(applied_.kernel, wanted.kernel.generation);
        reconcile_cluster();
        if (has_config) reconcile_config();
        if ((has_config || has_settings) && kernel_->reconciler().is_settled()) reconcile_sync();
        if (has_settings) kernel_->on_settings();
        if (is_other(applied_.trials, wanted.trials.generation))
            checks_->reconcile_trials(wanted.trials.value, wanted.config->global);
        if (is_other(applied_.checks, wanted.checks.generation))
            checks_->reconcile(wanted.checks.value, wanted.config->global);
        if (is_other(applied_.ticket_secrets, wanted.ticket_secrets.generation))
            proxy_.set_ticket_secrets(wanted.ticket_secrets.value);
        acme_.reconcile(wanted.tls->job());
        if (is_other(applied_.proxy, wanted.proxy.generation)) {
            const auto error = proxy_.error();
            is_warden_due_ |= proxy_.configure(wanted.proxy.value);
            if (proxy_.error() != error) on_change();
        }
        if (is_other(applied_.masters, wanted.masters.generation)) conflicts_.set_masters(wanted.masters.value);
        if (is_other(applied_.choices, wanted.choices.generation)) peer_channel_.set_choices(wanted.choices.value);
        if (is_new_phase) conn_sync_->on_phase();
    }
    if (is_other(applied_.store, wanted.store.generation)) cluster_files_.store(wanted.store);
    reconcile_handoff();
    if (wanted.is_serving()) reconcile_routers();
    if (wanted.is_serving()) routers_.set_members(peer_channel_.advert_members());
    if (wanted.is_ending() && !std::exchange(is_stopped_, true)) stop_drivers();
    if (is_other(applied_.exports, wanted.exports.generation))
        exports_.reconcile(wanted.exports.value, wanted.config->global.reconcile_interval);
    reconcile_readiness();
    if (wanted.phase == Phase::finishing && !notifier_.is_idle()) notifier_.when_idle(observer());
    if (wanted.phase == Phase::exited) end_loop();
}

void MainLoop::reconcile_config() {
    const auto& config = *desired().config;
    const auto& files = *desired().files;
    // A metrics address that cannot be bound does not fail the reload, because no client traffic depends on it.
    const auto listening = metrics_.listen(config.metrics.listen);
    metrics_failure_ = listening ? "" : to_string(listening.error());
    if (!listening) emitter()(events::daemon_event(ev::metrics_failed, Level::error, metrics_failure_));
    notifier_.configure(config);
    sessions_.forget_failure();
    unassigned_.configure(config);
    conflicts_.configure(config);
    peer_channel_.configure(*desired().written, files, desired().cluster.value);
    config_file_watch_.configure(files.sources);
    certificate_reader_.watch(files.certificates);
    kernel_->on_reload();
    is_warden_due_ = true;
}

void MainLoop::reconcile_cluster() {
    const auto& wanted = desired();
    if (is_other(applied_.files_written, wanted.files_written)) config_file_watch_.configure(wanted.files->sources);
    if (!is_other(applied_.cluster, wanted.cluster.generation)) return;
    if (is_other(applied_.link, wanted.cluster.value.link)) link_.reconcile(applied_.link);
    peer_channel_.follow(wanted.cluster.value);
}

// Call it only while IPVS is loaded: it would load IPVS.
void MainLoop::reconcile_sync() {
    conn_sync_->reconcile_daemons();
    const auto compares = [](const state::Peer& peer) { return peer.connections.has_value(); };
    if (const auto& shown = publisher_.shown(); shown && std::ranges::any_of(shown->cluster.directors, compares))
        kernel_->reconciler().want_counters();
    if (conn_sync_->runs_a_daemon()) kernel_->set_sync_refresh_period();
    wake();  // the handoff names the daemons and the sysctls
}

void MainLoop::reconcile_handoff() {
    const auto& wanted = desired();
    if (is_other(applied_.handoff, wanted.handoff->serial)) {
        handoff_text_ = state_file_.print(*wanted.handoff);
        state_file_.write({wanted.handoff->serial, handoff_text_, wanted.allows_spare()});
        is_warden_due_ = true;
    }
    if (!wanted.gives_handoff() || is_stopped_ || !std::exchange(is_warden_due_, false)) return;
    if (handoff_text_.empty()) handoff_text_ = state_file_.print(*wanted.handoff);
    auto descriptors = former_.make_handoff(*wanted.config, proxy_.listeners(), handoff_text_);
    if (descriptors && !proxy_.listeners().empty() && proxy_.memory()) descriptors->push_back(copy_of(proxy_.memory()));
    handoff_failure_ = descriptors ? "" : "cannot " + to_string(descriptors.error());
    if (!descriptors)
        emitter()(events::daemon_event(ev::start, Level::warning,
                                       handoff_failure_ + ", so a restart of lvsd will move the addresses"));
    warden_.set_handoff(std::move(descriptors).value_or(warden::Descriptors{}));
}

void MainLoop::reconcile_routers() {
    const auto& [routers, trackers] = std::tie(desired().routers, desired().trackers);
    const bool has_results = is_other(applied_.trackers, trackers.generation);
    if (!is_other(applied_.routers, routers.generation)) {
        if (has_results) routers_.set_results(routers.value, trackers.value);
        return;
    }
    const bool has_routers = !routers.value.config.routers.empty(), takes_over = former_.is_pending();
    has_routers ? former_.take_over() : former_.end_lease();
    auto done = has_routers && routers_.service() == nullptr ? routers_.start(former_.roles()) : Result<void>();
    if (done) done = routers_.reconcile(routers.value, trackers.value);
    routers_failure_ = done ? "" : to_string(done.error());
    if (!done) emitter()(router_problem(done.error()));
    if (takes_over) read_roles();
    checks_->workers().forget_former();
}

void MainLoop::read_roles() {
    if (routers_.service() == nullptr) return;
    for (const auto& router : routers_.service()->snapshot().routers)
        handle(RoleRead{router.name, router.family, router.state == vrrp::State::master});
}

void MainLoop::reconcile_readiness() {
    const auto& wanted = desired();
    if (is_other(applied_.reload_signals, wanted.reload_signals) && wanted.is_serving()) {
        manager_.reloading();
        applied_.is_ready = false;
    }
    if (!is_other(applied_.is_ready, wanted.is_ready()) || !wanted.is_ready()) return;
    manager_.ready("Running");
    status_line_.clear();
    on_change();
}

void MainLoop::stop_drivers() {
    const auto& ending = desired().ending;
    manager_.stopping();
    if (ending.detaches) {  // the warden takes over as soon as the routers have ended
        routers_.detach();
        former_.is_pending() ? warden_.dismiss() : warden_.detach();
        exports_.stop();
        proxy_.detach();
    } else {
        former_.end_lease();
    }
    routers_.stop();  // the peer takes over now; the remaining steps are not urgent
    warden_.dismiss();
    peer_channel_.stop(!ending.is_restart && !ending.detaches);
    link_.stop();
    config_file_watch_.stop();
    certificate_reader_.stop();
    acme_.reconcile(nullptr);
    publisher_.stop();
    backlog_.emit_all();
    proxy_.stop();
    if (!ending.is_restart) proxy_processes_.kill_former([](std::uint32_t) { return true; });
    checks_->stop();
    if (!ending.keeps_table) conn_sync_->stop_daemons();
    kernel_->stop();
}

void MainLoop::end_loop() {
    notifier_.stop();
    conflicts_.stop();
    watchdog_.stop();
    metrics_.stop();
    signals_.cancel();
    bus_->stop();
    kernel_->kernel().close();
    loop_.stop();
}

// ---- effects ----------------------------------------------------------------------------------------------

void MainLoop::carry_out(Effect& effect) {
    const Overloaded handlers{
        [this](Emit& one) { emit(std::move(one.event), one.when); },
        [this](EmitChanges& many) { backlog_.add(monotonic_now(), many.changes); },
        [](LogWarning& line) { log(Level::warning, ev::reload, to_string(line.warning)); },
        [this](ReadConfig& read) { config_reader_.read(read, *desired().files); },
        [this](WriteFiles& write) { cluster_files_.write(std::move(write)); },
        [this](cluster::LinkCommand& command) { link_.carry_out(std::move(command)); },
        [this](LookUp& lookup) { checks_->resolve(lookup); },
        [this](ReadHost& read) { read_host(read); },
        [this](ReadTable&) { kernel_->read_table(); },
        [this](ReadServices& read) { kernel_->reconciler().reconcile_services(std::move(read.keys)); },
        [this](RunChecks& run) { checks_->workers().run_now(run.ids); },
        [this](Steer& steer) { routers_.steer(steer); },
        [this](SendGarp& garp) { routers_.send_garp(garp.router); },
        [this](ListSessions& list) {
            sessions_.list(std::move(list.departures), desired().kernel.value.source_nat.has_value());
        },
        [this](ResetSessions&) { sessions_.reset(); },
        [this](KillOrphanedProxies&) {
            proxy_processes_.kill_former([this](std::uint32_t pid) { return !proxy_.shares_memory_with(pid); });
        },
        [this](SendConnections& send) {
            const auto done = [this, id = send.id](const std::string& error) { handle(ConnectionsSent{id, error}); };
            send.verifies ? conn_sync_->send_and_verify(done) : conn_sync_->send_all([done] { done({}); });
        },
        [this](Reply& reply) {
            publisher_.expire();  // the caller's next request gets a new snapshot
            callers_.extract(reply.id).mapped()(reply.answer);
        },
    };
    std::visit(handlers, effect);
}

// The drivers that have no timer of their own try again, too.
void MainLoop::read_host(const ReadHost& effect) {
    if (director::read_host(host_, *effect.config, effect.binds_late, kernel_->sysctls())) proxy_.join_late_binding();
    handle(host_);
    if (!desired().is_running()) return;
    const auto error = proxy_.error();
    if (!proxy_.refusal().empty()) is_warden_due_ |= proxy_.configure(desired().proxy.value);
    proxy_.reopen_logs();
    proxy_.renew(proxy_processes_.former());
    const bool has_other_problems = readings_.problems != driver_problems() || proxy_.error() != error;
    if (unassigned_.poll(is_local_address) || has_other_problems) on_change();
}

}  // namespace lvs::director
