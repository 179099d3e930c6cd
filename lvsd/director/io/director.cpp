// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/director.hpp"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <thread>

#include "lvsd/base/log.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/director/io/wall_time.hpp"
#include "lvsd/director/override_file.hpp"
#include "lvsd/director/status/event_of.hpp"

namespace lvs::director {
namespace {

constexpr Duration kStopLimit = std::chrono::seconds(5);
constexpr Duration kScriptsLimit = std::chrono::seconds(3);  // for the notify scripts at a stop

std::string host_name() {
    std::array<char, 256> name{};
    gethostname(name.data(), name.size() - 1);
    return name.data();
}

Result<void> make_folder(const std::string& path, mode_t mode) {
    if (path.empty() || ::mkdir(path.c_str(), mode) == 0 || errno == EEXIST) return {};
    return fail_errno(errno, fmt::format("create {}", path));
}

// A service with routes makes lvsd load the IPVS module only if this is true.
bool asks_for_late_binding(const model::Config& config) {
    return std::ranges::count(config.services, model::LateBindingMode::on, &model::VirtualService::late_binding) != 0;
}

}  // namespace

Director::Director(asio::io_context& loop, const Options& options)
    : loop_(loop),
      options_(options),
      signals_(loop),
      watchdog_(loop, manager_, stats_.loop_delay),
      hold_timer_(loop),
      stop_timer_(loop),
      resolver_(loop, options.resolver_path,
                {.on_change = [this] { apply_resolved_names(); },
                 .emit = [this](events::Event event) { emit(std::move(event)); }}),
      engine_timer_(loop),
      drain_timer_(loop),
      override_store_(loop, options.state_dir + "/overrides"),
      certificate_watch_(loop, files_.certificates, lifecycle_,
                         [this](const CertificateFiles::News& news) { on_certificates(news); }),
      proxy_(loop, {.program = options.proxy_path, .workers = std::clamp(std::thread::hardware_concurrency(), 1U, 16U)},
             {.on_worker =
                  [this](bool up, const std::string& reason) {
                      if (!lifecycle_.is_ending()) emit(proxy_event(up, reason));
                      update_self_check();
                  },
              .on_refused =
                  [this](const std::string& service, const Error& why) {
                      emit(events::daemon_event(ev::listen_failed, Level::error,
                                                fmt::format("virtual service {}: {}", service, to_string(why))));
                  },
              .join_late_binding = [this] { return observed_.late_binding.join(); }}),
      routers_(loop, resolver_, options.runner_path,
               {.on_event = [this](const vrrp::Event& event) { on_router_event(event); },
                .on_events_lost = [this](std::uint64_t count) { on_router_events_lost(count); },
                .on_tracker =
                    [this](const model::Tracker& tracker, const model::TrackerResult& result) {
                        emit(event_of(tracker, result));
                        schedule_publish();
                    }}),
      conflicts_(loop, [this](events::Event event) { emit(std::move(event)); }),
      self_check_timer_(loop),
      announcer_(loop,
                 {.emit = [this](events::Event event) { emit(std::move(event)); }, .on_due = [this] { announce(); }}),
      peer_channel_(loop, options.state_dir, host_name(),
                    {.emit = [this](events::Event event) { emit(std::move(event)); },
                     .on_change = [this] { schedule_publish(); }}),
      config_file_watch_(loop, options.config_path,
                         [this](const OnDisk& found) {
                             observed_.config.changed = found.changed;
                             observed_.config.changed_error = found.error;
                             last_status_.clear();
                             schedule_publish();
                         }),
      backlog_(loop, [this](events::Event event, Time when) { emit(std::move(event), when); }),
      notifier_(loop, options.runner_path, stats_.notify, [this](events::Event event) { emit(std::move(event)); }),
      metrics_(loop,
               [this](metrics::Format format) {
                   refresh();
                   ++stats_.scrapes;
                   const auto& shown = publisher_.shown();
                   return metrics::Exposition(shown ? shown : std::make_shared<const state::Snapshot>(), stats_,
                                              format);
               }),
      publisher_(loop, [this] { return show(); }) {
    observed_.hostname = host_name();
    observed_.started_ns = wall_clock_ns();
    observed_.config.path = options.config_path;
}

// ---- start --------------------------------------------------------------------------------------------------

Result<void> Director::start(config::Loaded loaded) {
    const auto& config = *loaded.config;
    if (auto open = open_bus(); !open) return open;
    watch_signals();
    if (auto open = handoff_store_.open(options_.socket_path); !open) return open;
    if (!handoff_store_.is_pending()) {
        if (config.routers.empty())
            (void)vrrp::clear_leftovers();  // from an earlier lvsd; does nothing while another lvsd runs
        else if (auto started = routers_.start(handoff_store_.roles()); !started)
            return started;
    }
    watchdog_.start();
    state::Snapshot first;  // a D-Bus connection keeps the set of properties that it started with
    first.server_traffic = observed_.server_traffic = config.metrics.server_traffic;
    bus_->update(std::make_shared<const state::Snapshot>(std::move(first)));
    bus_->use_system_bus();
    warden_.reconcile(warden::warden_config_of(config));
    kernel_.emplace(loop_);
    kernel_->watch_failures([this](const std::vector<ipvs::FailureReport>& reports) {
        if (lifecycle_.is_running()) checks_->on_failures(reports);
    });
    kernel_watch_.emplace(
        loop_, *kernel_, reconciler_, engine_, lifecycle_, observed_,
        KernelWatch::Callbacks{.emit = [this](events::Event event) { emit(std::move(event)); },
                               .on_change = [this] { schedule_publish(); },
                               .on_module = [this] { routers_.detect_module(engine_.config().global.restart_lease); }});
    conn_sync_.emplace(loop_, *kernel_, engine_, peer_channel_, lifecycle_,
                       ConnSync::Callbacks{.emit = [this](events::Event event) { emit(std::move(event)); },
                                           .on_change = [this] { schedule_publish(); },
                                           .on_daemons = [this] { update_handoff(); }});
    engine::Changes none;
    update_late_binding(config, none);
    if (!config.needs_ipvs() && !observed_.late_binding.is_there() &&
        !asks_for_late_binding(config)) {  // the kernel may lack IPVS: do not query it
        start_machines(std::move(loaded));
        return {};
    }
    kernel_->read([this, loaded = std::move(loaded)](Result<ipvs::Table> table) mutable {
        if (lifecycle_.is_ending()) return;
        if (table) engine_.kernel_seen(*table);
        start_machines(std::move(loaded));
    });
    return {};
}

Result<void> Director::open_bus() {
    if (auto made = make_folder(std::filesystem::path(options_.socket_path).parent_path(), 0755); !made) return made;
    if (auto made = make_folder(options_.state_dir, 0755); !made) return made;
    bus_.emplace(loop_);
    bus_->on_call([this](bool is_screen) {
        refresh();
        if (is_screen) count_for_screen();
    });
    bus_->show_events(stream_);
    bus_->on_command(
        [this](const dbus::Command& command, dbus::Reply reply) { on_command(command, std::move(reply)); });
    return bus_->listen(options_.socket_path);
}

void Director::watch_signals() {
    for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGUSR2})
        signals_.add(signal);
    signals_.async_wait([this](error_code error, int signal) {
        if (error) return;
        if (signal == SIGHUP) {
            reload();
            watch_signals();
        } else {
            stop(signal == SIGUSR2);
        }
    });
}

void Director::start_machines(config::Loaded loaded) {
    auto& config = *loaded.config;
    const auto boot = ipvs::read_boot_id();
    store_ = std::make_unique<ipvs::FileStore>(options_.state_dir + "/owned", boot.value_or("unknown"));
    reconciler_.emplace(loop_, *kernel_, *store_, ipvs::ReconcileOptions{.interval = config.global.reconcile_interval},
                        [this](const ipvs::ReconcileEvent& event) { on_ipvs(event); });
    reconciler_->on_table([this](const ipvs::Scope& scope) { on_table(scope); });
    make_checks(config.global);
    restore(config);
    if (const auto known = override_store_.load(engine_); !known)
        emit(events::daemon_event(ev::override_lost, Level::error, to_string(known.error()) + ", ignoring the file"));
    if (override_store_.has_left()) announcer_.leave({});
    LVS_ASSERT(lifecycle_.enter(Phase::preparing));
    limit_hold();
    commit_config(read_named_files(std::move(loaded)));
    emit(events::daemon_event(ev::start, Level::notice, "started",
                              {{"version", LVSD_VERSION},
                               {"config", options_.config_path},
                               {"routers", fmt::format("{}", engine_.config().routers.size())},
                               {"services", fmt::format("{}", engine_.config().services.size())}}));
    start_routers_if_ready();
}

void Director::make_checks(const model::Global& global) {
    const auto on_verdict = [this](const engine::Changes& changes) {
        apply_engine_changes(changes);
        start_routers_if_ready();
        schedule_publish();
    };
    const auto on_changes = [this](const engine::Changes& changes) {
        apply_engine_changes(changes);
        schedule_publish();
    };
    const auto on_worker = [this] {
        if (handoff_store_.is_pending()) start_routers_if_ready();
        schedule_publish();
    };
    checks_.emplace(loop_, options_, global, engine_, *reconciler_, lifecycle_, stats_,
                    Checks::Callbacks{.emit = [this](events::Event event) { emit(std::move(event)); },
                                      .on_verdict = on_verdict,
                                      .on_changes = on_changes,
                                      .on_worker = on_worker});
}

void Director::limit_hold() {
    hold_timer_.expires_after(kRouterHold);
    hold_timer_.async_wait([this](error_code error) {
        if (error || lifecycle_.phase() != Phase::preparing) return;
        if (handoff_store_.resumes() || !conn_sync_->begin_bulk_sync()) return start_routers();
        limit_hold();
        start_routers_if_ready();
    });
}

void Director::start_routers_if_ready() {
    if (lifecycle_.phase() != Phase::preparing) return;
    // The former warden stays until ours can replace it: the next restart may come at once.
    const bool lacks_children = warden_.is_starting() || checks_->lacks_workers();
    const bool waits = engine_.is_waiting_for_verdicts() || resolver_.is_waiting() || waits_for_kernel() ||
                       (handoff_store_.is_pending() && lacks_children);
    // A director that resumes has its connections already.
    if (handoff_store_.resumes() ? !waits : (conn_sync_->has_begun_bulk_sync() || !waits) && !waits_for_connections())
        start_routers();
}

// The first call begins the wait.
bool Director::waits_for_connections() {
    if (kernel_watch_->has_failed() || !conn_sync_->is_wanted()) return false;
    if (!push_scheduled_ && conn_sync_->begin_bulk_sync()) limit_hold();
    return conn_sync_->awaits_bulk_sync([this] { start_routers_if_ready(); });
}

// Whether the IPVS table is still being written. After an IPVS error, lvsd stops waiting for it.
bool Director::waits_for_kernel() const {
    return uses_ipvs() && !reconciler_->is_settled() && !kernel_watch_->has_failed();
}

void Director::start_routers() {
    if (lifecycle_.phase() == Phase::preparing) configure_proxy();  // the first priority depends on its sockets
    if (!lifecycle_.enter(Phase::serving)) return;
    hold_timer_.cancel();
    conn_sync_->end_bulk_sync();
    arm_self_check();
    announce();
    take_over_routers();
    for (const auto& router : engine_.config().routers)
        if (override_store_.held().contains(router.name)) emit(router_command_event(router.name, "hold"));
    manager_.ready("Running");
    schedule_publish();
}

// ---- reload -------------------------------------------------------------------------------------------------

void Director::reload() {
    if (!lifecycle_.is_running()) return;
    manager_.reloading();
    on_command({.verb = dbus::Command::Verb::apply, .target = {}, .action = {}, .reason = {}},
               [this](const dbus::Answer&) {
                   if (lifecycle_.is_running()) manager_.ready("Running");
               });
}

void Director::commit_config(LoadedConfig candidate) {
    const auto& config = candidate.is_same ? written() : *candidate.loaded.config;
    files_ = std::move(candidate.files);
    engine::Changes changes;
    const bool other_settings = settings_of(config) != settings_of(engine_.config());
    update_late_binding(config, changes);
    if (lifecycle_.has_served() && asks_for_late_binding(config) && !observed_.late_binding.is_there())
        kernel_watch_->read_version();
    resolver_.configure(config, checks_->check_runner());
    if (!candidate.is_same) {
        written_ = resolver_.empty() ? std::nullopt : candidate.loaded.config;
        engine_.configure(monotonic_now(), with_addresses(std::move(*candidate.loaded.config), resolver_.known()),
                          changes);
    }
    const auto& global = engine_.config().global;
    observed_.config.generation += 1;
    observed_.config.loaded = observed_.config.last_attempt = wall_now();
    observed_.config.last_ok = true;
    observed_.config.last_error.clear();
    // A metrics address that cannot be bound does not fail the reload, because no client traffic depends on it.
    if (const auto listening = metrics_.listen(engine_.config().metrics.listen); !listening)
        emit(events::daemon_event(ev::metrics_failed, Level::error, to_string(listening.error())));
    warden_.reconcile(warden::warden_config_of(written()));
    notifier_.configure(engine_.config());
    self_check_.configure(engine_.config());
    observed_.unheld.configure(engine_.config());
    conflicts_.configure(engine_.config());
    peer_channel_.configure(written(), files_.changed_ns, files_.key);
    config_file_watch_.configure(files_.sources);
    reconciler_->set_interval(global.reconcile_interval);
    if (other_settings && uses_ipvs()) reconciler_->reconcile_now();  // on_ipvs() then sets the sysctls
    // Do this before adding servers: while a sync daemon runs, the kernel refuses a server of another IP family.
    if (reconciler_->is_settled()) reconcile_sync();
    on_certificates(candidate.news);
    apply_engine_changes(changes);
    checks_->configure();
    kernel_watch_->warn_of_passive();
    if (lifecycle_.phase() != Phase::serving) return;
    arm_self_check();
    apply_routers();
    update_handoff();
}

void Director::apply_routers() {
    if (routers_.service() == nullptr && !engine_.config().routers.empty())
        if (auto started = routers_.start(handoff_store_.roles()); !started) emit(router_trouble(started.error()));
    if (auto applied = routers_.apply(engine_, override_store_.held()); !applied) emit(router_trouble(applied.error()));
}

// ---- reports of the parts -----------------------------------------------------------------------------------

void Director::on_ipvs(const ipvs::ReconcileEvent& event) {
    if (shows_ipvs(event) && !lifecycle_.is_ending()) {
        // If no service needs IPVS, leave its settings alone: another program may use it, or it may be missing.
        if (uses_ipvs()) kernel_watch_->reconcile_sysctls();
        reconcile_sync();  // the former lvsd may have left daemons
    }
    kernel_watch_->on_event(event, stats_);
    if (is_read_only(event)) return;
    start_routers_if_ready();
    schedule_publish();
}

void Director::on_router_event(const vrrp::Event& event) {
    const auto& routers = engine_.config().routers;
    const auto router = std::ranges::find(routers, event.router, &model::VirtualRouter::name);
    auto told = event_of(event, router == routers.end() ? nullptr : &*router);
    if (router != routers.end()) told.details.emplace_back("priority", fmt::format("{}", router->priority.value()));
    emit(std::move(told), event.time);
    if (event.kind == vrrp::Event::Kind::state && !lifecycle_.is_ending())
        on_role(event.router, event.family, event.to == vrrp::State::master);
    schedule_publish();
}

// The queue of VRRP events has overflowed. Read the current roles instead of the lost events.
void Director::on_router_events_lost(std::uint64_t count) {
    emit(router_trouble({std::make_error_code(std::errc::no_buffer_space),
                         fmt::format("{} events were lost, reading who is master", count)}));
    if (!lifecycle_.is_ending()) read_roles();
}

void Director::read_roles() {
    for (const auto& router : routers_.service()->snapshot().routers)
        on_role(router.name, router.family, router.state == vrrp::State::master);
}

void Director::emit(events::Event event, Time when) {
    event.time = state::WallTime(Duration(wall_clock_ns_of(when)));
    const auto& told = stream_.append(std::move(event));
    ++stats_.events[told.name()];
    log(told.level, *told.id, told.message, events::log_fields(told));
    bus_->on_event();
    notifier_.on_event(told);
}

// ---- stop ---------------------------------------------------------------------------------------------------

void Director::stop(bool restarts) {
    const bool hands_over = restarts && can_detach();
    if ((!hands_over && leaves_before_stop(restarts)) || !lifecycle_.enter(Phase::stopping)) return;
    manager_.stopping();
    emit(events::daemon_event(ev::stop, Level::notice, restarts ? "stopping for a restart" : "stopping"));
    hold_timer_.cancel();
    hands_over ? detach() : handoff_store_.end_lease();
    routers_.stop();  // the peer takes over now; the remaining steps are not urgent
    announcer_.stop(warden_.table());
    warden_.dismiss();
    peer_channel_.stop();
    config_file_watch_.stop();
    backlog_.emit_all();
    resolver_.stop();
    proxy_.stop();
    if (checks_) checks_->stop();
    stop_timer_.expires_after(kStopLimit);
    stop_timer_.async_wait([this](error_code error) {
        if (error) return;
        emit(events::daemon_event(ev::ipvs_failed, Level::warning,
                                  "the kernel does not answer, leaving entries to the next start"));
        finish();
    });
    const bool keep = restarts || engine_.config().global.on_stop == model::OnStop::keep;
    if (!keep) kernel_watch_->restore_sysctls();
    if (!keep) conn_sync_->stop_daemons();
    if (!reconciler_ || (!uses_ipvs() && reconciler_->owned().empty())) {
        finish();  // nothing to remove, and the kernel may lack IPVS
        return;
    }
    reconciler_->stop(keep ? model::OnStop::keep : model::OnStop::remove, [this] { finish(); });
}

// The addresses and the IPVS table are dealt with. Now the notify scripts and D-Bus get time to report the stop.
void Director::finish() {
    if (!lifecycle_.enter(Phase::finishing)) return;
    stop_timer_.cancel();
    notifier_.when_idle(monotonic_now() + kScriptsLimit, [this] { end_loop(); });
}

void Director::end_loop() {
    notifier_.stop();
    engine_timer_.cancel();
    drain_timer_.cancel();
    certificate_watch_.stop();
    self_check_timer_.cancel();
    conflicts_.stop();
    publisher_.stop();
    watchdog_.stop();
    metrics_.stop();
    signals_.cancel();
    bus_->stop();
    kernel_->close();
    loop_.stop();
}

}  // namespace lvs::director
