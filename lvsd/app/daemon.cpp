// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/app/daemon.hpp"

#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <thread>

#include "ipvs/direct.hpp"
#include "lvsd/app/convert.hpp"
#include "lvsd/app/event_of.hpp"
#include "lvsd/app/overrides.hpp"
#include "lvsd/base/log.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs::app {
namespace {

constexpr Duration kStopLimit = std::chrono::seconds(5);
constexpr Duration kScriptsLimit = std::chrono::seconds(3);  // for the notify scripts at a stop
constexpr Duration kScriptsPoll = std::chrono::milliseconds(20);

std::string host_name() {
    std::array<char, 256> name{};
    gethostname(name.data(), name.size() - 1);
    return name.data();
}

state::WallTime wall_now() {
    return state::WallTime(Duration(wall_clock_ns()));
}

Result<void> make_folder(const std::string& path, mode_t mode) {
    if (path.empty() || ::mkdir(path.c_str(), mode) == 0 || errno == EEXIST) return {};
    return fail_errno(errno, fmt::format("create {}", path));
}

ipvs::WantedSettings settings_of(const model::Config& config) {
    return {.expire_nodest_conn = config.global.expire_nodest_conn,
            .expire_quiescent_template = config.global.expire_quiescent_template,
            .sloppy_tcp = adopts_connections(config)};
}

// A service with routes makes lvsd load the IPVS module only if this is true.
bool asks_for_late_binding(const model::Config& config) {
    return std::ranges::count(config.services, model::Decide::once, &model::VirtualService::decide) != 0;
}

engine::CheckId engine_id(checkers::CheckId id) {
    return engine::CheckId{static_cast<std::uint32_t>(id)};
}

}  // namespace

Daemon::Daemon(asio::io_context& loop, const Options& options)
    : loop_(loop),
      options_(options),
      signals_(loop),
      loop_watch_(loop, manager_, stats_.loop_delay),
      hold_timer_(loop),
      stop_timer_(loop),
      host_names_(loop, {.on_change = [this] { follow_names(); },
                         .tell = [this](events::Event event) { tell(std::move(event)); }}),
      engine_timer_(loop),
      drain_timer_(loop),
      orders_(loop, options.state_dir + "/overrides"),
      via_sockets_([this](events::Event event) { tell(std::move(event)); }),
      certificates_aside_(loop),
      certificates_timer_(loop),
      proxy_(loop, {.program = options.proxy_path, .workers = std::clamp(std::thread::hardware_concurrency(), 1U, 16U)},
             {.on_worker =
                  [this](bool up, const std::string& reason) {
                      if (!life_.is_ending()) tell(proxy_event(up, reason));
                  },
              .on_refused =
                  [this](const std::string& service, const Error& why) {
                      tell(daemon_event(ev::listen_failed, Level::error,
                                        fmt::format("virtual service {}: {}", service, to_string(why))));
                  },
              .join_late_binding = [this] { return facts_.late_binding.join(); }}),
      ipvs_helper_(loop),
      routers_(loop, host_names_, options.runner_path,
               {.on_event = [this](const vrrp::Event& event) { on_router_event(event); },
                .on_events_lost = [this](std::uint64_t count) { on_router_events_lost(count); },
                .on_tracker =
                    [this](const model::Tracker& tracker, const Finding& finding) {
                        tell(event_of(tracker, finding));
                        touch();
                    }}),
      conflicts_(loop, [this](events::Event event) { tell(std::move(event)); }),
      ability_timer_(loop),
      announcer_(loop,
                 {.tell = [this](events::Event event) { tell(std::move(event)); }, .on_due = [this] { announce(); }}),
      directors_(loop, options.state_dir, host_name(),
                 {.tell = [this](events::Event event) { tell(std::move(event)); }, .on_change = [this] { touch(); }}),
      disk_watch_(loop, options.config_path,
                  [this](const OnDisk& found) {
                      facts_.config.changed = found.changed;
                      facts_.config.changed_error = found.error;
                      last_status_.clear();
                      touch();
                  }),
      backlog_(loop, [this](events::Event event, Time when) { tell(std::move(event), when); }),
      notifier_(loop, options.runner_path, stats_.notify, [this](events::Event event) { tell(std::move(event)); }),
      metrics_(loop,
               [this](metrics::Format format) {
                   refresh();
                   ++stats_.scrapes;
                   const auto& shown = display_.shown();
                   return metrics::Exposition(shown ? shown : std::make_shared<const state::Snapshot>(), stats_,
                                              format);
               }),
      display_(loop, [this] { return show(); }) {
    facts_.hostname = host_name();
    facts_.started_ns = wall_clock_ns();
    facts_.config.path = options.config_path;
}

// ---- start --------------------------------------------------------------------------------------------------

Result<void> Daemon::start(config::Loaded loaded) {
    const auto& config = *loaded.config;
    if (auto open = open_bus(); !open) return open;
    watch_signals();
    if (auto open = handover_.open(options_.socket_path); !open) return open;
    if (!handover_.is_pending()) {
        if (config.routers.empty())
            (void)vrrp::clear_leftovers();  // from an earlier lvsd; does nothing while another lvsd runs
        else if (auto started = routers_.start(handover_.roles()); !started)
            return started;
    }
    loop_watch_.start();
    state::Snapshot first;  // a D-Bus connection keeps the set of properties that it started with
    first.server_traffic = facts_.server_traffic = config.metrics.server_traffic;
    bus_->update(std::make_shared<const state::Snapshot>(std::move(first)));
    bus_->use_system_bus();
    warden_.keep(charge_of(config));
    kernel_.emplace(loop_);
    kernel_->watch_failures([this](const std::vector<ipvs::FailureReport>& reports) { on_failures(reports); });
    sharing_.emplace(loop_, *kernel_, engine_, directors_, life_,
                     Sharing::Callbacks{.tell = [this](events::Event event) { tell(std::move(event)); },
                                        .on_change = [this] { touch(); },
                                        .on_daemons = [this] { give_estate(); }});
    engine::Changes none;
    look_at_late_binding(config, none);
    if (!config.needs_ipvs() && !facts_.late_binding.is_there() &&
        !asks_for_late_binding(config)) {  // the kernel may lack IPVS: do not query it
        start_machines(std::move(loaded));
        return {};
    }
    kernel_->read([this, loaded = std::move(loaded)](Result<ipvs::Table> table) mutable {
        if (life_.is_ending()) return;
        if (table) engine_.kernel_seen(*table);
        start_machines(std::move(loaded));
    });
    return {};
}

Result<void> Daemon::open_bus() {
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

void Daemon::watch_signals() {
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

void Daemon::start_machines(config::Loaded loaded) {
    auto& config = *loaded.config;
    const auto boot = ipvs::read_boot_id();
    store_ = std::make_unique<ipvs::FileStore>(options_.state_dir + "/owned", boot.value_or("unknown"));
    reconciler_.emplace(loop_, *kernel_, *store_, ipvs::ReconcileOptions{.interval = config.global.reconcile_interval},
                        [this](const ipvs::ReconcileEvent& event) { on_ipvs(event); });
    reconciler_->on_table([this](const ipvs::Scope& scope) { on_table(scope); });
    make_checkers(config.global);
    inherit(config);
    if (const auto known = orders_.load(engine_); !known)
        tell(daemon_event(ev::override_lost, Level::error, to_string(known.error()) + ", ignoring the file"));
    if (orders_.has_left()) announcer_.leave({});
    LVS_ASSERT(life_.enter(Phase::preparing));
    limit_hold();
    put_in_force(read_named_files(std::move(loaded)));
    tell(daemon_event(ev::start, Level::notice, "started",
                      {{"version", LVSD_VERSION},
                       {"config", options_.config_path},
                       {"routers", fmt::format("{}", engine_.config().routers.size())},
                       {"services", fmt::format("{}", engine_.config().services.size())}}));
    start_routers_if_ready();
}

void Daemon::make_checkers(const model::Global& global) {
    checkers_.emplace(
        loop_,
        checkers::WorkerClient::Options{
            .program = options_.checker_path, .user = global.checker_user, .workers = global.checker_workers},
        checkers::WorkerClient::Callbacks{
            .on_transition = [this](const checkers::Transition& transition) { on_verdict(transition); },
            .on_status = [this](const checkers::Status& status) { on_status(status); },
            .on_worker = [this](bool up, const std::string& reason) { on_worker(up, reason); },
            .on_heartbeat = {},
            .on_beat_of =
                [this](std::size_t worker, const checkers::wire::Heartbeat& heartbeat) {
                    checker_status_.on_heartbeat(worker, checkers_->workers(), heartbeat, stats_);
                },
            .refuse_socket =
                [this](const checkers::CheckSpec& spec) {
                    const auto* wanted = engine_.check(engine_id(spec.id));
                    const bool is_nat =
                        wanted != nullptr && wanted->via_mark && wanted->via_mark->forward == model::Forward::nat;
                    return via_sockets_.refuse(monotonic_now(), spec, reconciler_->table(), is_nat);
                }});
    // Checks have their own runner, so a hanging check script delays no notify program or tracker. Its process starts
    // with the first script or file. If that process is lost, running scripts give no result, files are watched anew,
    // and servers keep their health.
    check_runner_ = std::make_unique<runner::Runner>(loop_, runner::Runner::Options{.program = options_.runner_path},
                                                     [this](bool up, const std::string& reason) {
                                                         if (!life_.is_ending()) tell(runner_event(up, reason));
                                                     });
    checkers_->use_runner(check_runner_.get());
}

void Daemon::limit_hold() {
    hold_timer_.expires_after(kRouterHold);
    hold_timer_.async_wait([this](error_code error) {
        if (error || life_.phase() != Phase::preparing) return;
        if (handover_.resumes() || !sharing_->begin_catch_up()) return start_routers();
        limit_hold();
        start_routers_if_ready();
    });
}

void Daemon::start_routers_if_ready() {
    if (life_.phase() != Phase::preparing) return;
    // The former warden stays until ours can replace it: the next restart may come at once.
    const bool lacks_children = warden_.is_starting() || (checker_status_.is_started() && checkers_->ready() == 0);
    const bool waits = engine_.is_waiting_for_verdicts() || host_names_.is_waiting() || waits_for_kernel() ||
                       (handover_.is_pending() && lacks_children);
    // A director that resumes has its connections already.
    if (handover_.resumes() ? !waits : (sharing_->has_begun_catch_up() || !waits) && !waits_for_connections())
        start_routers();
}

// The first call begins the wait.
bool Daemon::waits_for_connections() {
    if (kernel_status_.has_failed() || !sharing_->is_wanted()) return false;
    if (!push_scheduled_ && sharing_->begin_catch_up()) limit_hold();
    return sharing_->is_catching_up([this] { start_routers_if_ready(); });
}

// Whether the IPVS table is still being written. After an IPVS error, lvsd stops waiting for it.
bool Daemon::waits_for_kernel() const {
    return uses_ipvs() && !reconciler_->is_settled() && !kernel_status_.has_failed();
}

void Daemon::start_routers() {
    if (!life_.enter(Phase::serving)) return;
    hold_timer_.cancel();
    sharing_->end_catch_up();
    watch_ability();
    announce();
    take_over_routers();
    for (const auto& router : engine_.config().routers)
        if (orders_.held().contains(router.name)) tell(router_order(router.name, "hold"));
    manager_.ready("Running");
    touch();
}

// ---- reload -------------------------------------------------------------------------------------------------

void Daemon::reload() {
    if (!life_.is_running()) return;
    manager_.reloading();
    on_command({.verb = dbus::Command::Verb::apply, .target = {}, .action = {}, .reason = {}},
               [this](const dbus::Answer&) {
                   if (life_.is_running()) manager_.ready("Running");
               });
}

void Daemon::put_in_force(Reading reading) {
    const auto& config = reading.is_same ? written() : *reading.loaded.config;
    files_ = std::move(reading.files);
    engine::Changes changes;
    const bool other_settings = settings_of(config) != settings_of(engine_.config());
    look_at_late_binding(config, changes);
    if (life_.has_served() && asks_for_late_binding(config) && !facts_.late_binding.is_there()) ask_ipvs_version();
    host_names_.configure(config, *check_runner_);
    if (!reading.is_same) {
        written_ = host_names_.empty() ? std::nullopt : reading.loaded.config;
        engine_.configure(monotonic_now(), with_addresses(std::move(*reading.loaded.config), host_names_.known()),
                          changes);
    }
    const auto& global = engine_.config().global;
    facts_.config.generation += 1;
    facts_.config.loaded = facts_.config.last_attempt = wall_now();
    facts_.config.last_ok = true;
    facts_.config.last_error.clear();
    // A metrics address that cannot be bound does not fail the reload, because no client traffic depends on it.
    if (const auto listening = metrics_.listen(engine_.config().metrics.listen); !listening)
        tell(daemon_event(ev::metrics_failed, Level::error, to_string(listening.error())));
    warden_.keep(charge_of(written()));
    notifier_.configure(engine_.config());
    ability_.configure(engine_.config());
    facts_.unheld.configure(engine_.config());
    conflicts_.configure(engine_.config());
    directors_.configure(written(), files_.changed_ns, files_.key);
    disk_watch_.configure(files_.sources);
    reconciler_->set_interval(global.reconcile_interval);
    if (other_settings && uses_ipvs()) reconciler_->look_now();  // on_ipvs() then sets the sysctls
    // Do this before adding servers: while a sync daemon runs, the kernel refuses a server of another IP family.
    if (reconciler_->is_settled()) keep_sync();
    on_certificates(reading.news);
    after_engine(changes);
    configure_checks();
    warn_of_passive();
    if (life_.phase() != Phase::serving) return;
    watch_ability();
    apply_routers();
    give_estate();
}

void Daemon::configure_checks() {
    std::vector<checkers::CheckSpec> specs;
    const auto checks = engine_.checks();
    for (const auto& wanted : checks)
        specs.push_back(check_spec(wanted));
    named_checks_.configure(checks);
    if (!checker_status_.is_started() && !specs.empty()) {
        checker_status_.on_start(wall_now());
        checkers_->start();
    }
    checkers_->set_workers(engine_.config().global.checker_workers);
    checkers_->configure(specs);
}

void Daemon::apply_routers() {
    if (routers_.service() == nullptr && !engine_.config().routers.empty())
        if (auto started = routers_.start(handover_.roles()); !started) tell(router_trouble(started.error()));
    if (auto applied = routers_.apply(engine_, orders_.held()); !applied) tell(router_trouble(applied.error()));
}

// ---- reports of the parts -----------------------------------------------------------------------------------

void Daemon::on_verdict(const checkers::Transition& transition) {
    if (transition.state == model::Health::unknown || life_.is_ending()) return;
    if (auto told = named_checks_.on_transition(transition)) tell(std::move(*told));
    const auto id = engine_id(transition.id);
    // A check with `via` may have failed because another program removed its IPVS entry. Verify the entry now, not at
    // the next interval.
    const auto* wanted = engine_.check(id);
    if (wanted != nullptr && wanted->via_mark && transition.state == model::Health::down)
        reconciler_->look_at({ipvs::FwmarkKey{wanted->target.address.family(), wanted->via_mark->mark}});
    engine::Changes changes;
    engine_.on_verdict(monotonic_now(), id,
                       {.up = transition.state == model::Health::up,
                        .reason = transition.reason,
                        .weight_percent = transition.weight_percent,
                        .is_assumed = transition.is_assumed},
                       changes);
    after_engine(changes);
    start_routers_if_ready();
    touch();
}

// The result of one check run. By itself it triggers no snapshot. The engine needs it for suspect servers.
void Daemon::on_status(const checkers::Status& status) {
    if (const auto* kind = named_checks_.kind(status.id)) stats_.check_duration[*kind].observe(status.latency);
    if (status.outcome == checkers::Outcome::unchecked || life_.is_ending()) return;
    if (status.against == 0) engine_.on_reason(engine_id(status.id), status.state == model::Health::up, status.reason);
    engine::Changes changes;
    engine_.on_run(monotonic_now(), engine_id(status.id),
                   {.began = status.at - status.latency, .passed = status.outcome == checkers::Outcome::ok}, changes);
    if (changes.empty()) return;
    after_engine(changes);
    touch();
}

// Clients could not connect to these servers.
void Daemon::on_failures(const std::vector<ipvs::FailureReport>& reports) {
    if (!life_.is_running() || !checkers_) return;
    engine::Changes changes;
    std::vector<checkers::CheckId> urgent;
    for (const auto& report : reports) {
        ++stats_.failure_reports[ipvs::to_string(report.failure)];
        for (const auto id : engine_.on_failure(monotonic_now(), report, changes))
            urgent.push_back(checkers::CheckId{static_cast<std::uint32_t>(id)});
    }
    if (!urgent.empty()) checkers_->run_now(urgent);
    after_engine(changes);
    touch();
}

void Daemon::on_worker(bool up, const std::string& reason) {
    checker_status_.on_worker(up, checkers_->ready() == checkers_->workers(), wall_now());
    tell(worker_event(up, reason));
    if (handover_.is_pending()) start_routers_if_ready();
    touch();
}

void Daemon::on_ipvs(const ipvs::ReconcileEvent& event) {
    // If no service needs IPVS, leave its settings alone: another program may use it, or it may be missing.
    if (shows_ipvs(event) && !life_.is_ending() && uses_ipvs()) {
        for (const auto& kept : ipvs_settings_.keep(settings_of(engine_.config())))
            tell(event_of(kept));
        keep_helper();
    }
    if (shows_ipvs(event) && !life_.is_ending()) keep_sync();  // the former lvsd may have left daemons
    const auto via_of = [this](const ipvs::ServiceKey& key) { return engine_.via(key); };
    for (auto& told : kernel_status_.on_event(event, wall_now(), via_of, stats_))
        tell(std::move(told));
    if (const auto* read = std::get_if<ipvs::WasRead>(&event); read != nullptr && read->whole) ask_fast_paths();
    if (std::holds_alternative<ipvs::Applied>(event)) ask_maglev();
    if (kernel_status_.wants_version(event)) ask_ipvs_version();
    if (is_look(event)) return ask_ipvs_limits();
    start_routers_if_ready();
    touch();
}

void Daemon::keep_helper() {
    std::vector<std::uint16_t> ports;
    bool is_wanted = false;
    for (const auto& service : engine_.config().services) {
        if (service.helper.empty()) continue;
        is_wanted = true;
        if (const auto* address = std::get_if<Endpoint>(&service.match)) ports.push_back(address->port);
        for (const auto& address : service.more)
            ports.push_back(address.port);
    }
    if (is_wanted) ipvs_helper_.keep(ports, [this](const std::string& trouble) { tell(helper_event(trouble)); });
}

// Finds out whether lvsd's module or the stock module is loaded, and its version.
void Daemon::ask_ipvs_version() {
    kernel_->info([this](Result<ipvs::codec::Info> info) {
        if (!info) return;
        kernel_status_.on_version(ipvs::is_our_module(), info->version);
        routers_.look_for_module(engine_.config().global.restart_lease);
        warn_of_passive();
        touch();
    });
}

// Runs with every read of the table. Refused clients get no answer, so only these counters reveal the refusals.
void Daemon::ask_ipvs_limits() {
    kernel_->limits([this](const Result<std::optional<ipvs::Limits>>& limits) {
        if (!limits || !*limits) return;
        if (auto told = kernel_status_.on_limits(**limits, monotonic_now(), wall_now())) {
            tell(std::move(*told));
            touch();
        }
    });
}

// Only our module reports servers that fail connections.
void Daemon::warn_of_passive() {
    if (kernel_status_.status().module != "stock") return;
    const auto count = std::ranges::count_if(engine_.config().services, &model::VirtualService::passive);
    if (count != 0) tell(passive_event(static_cast<std::size_t>(count)));
}

void Daemon::on_router_event(const vrrp::Event& event) {
    const auto& routers = engine_.config().routers;
    const auto router = std::ranges::find(routers, event.router, &model::VirtualRouter::name);
    auto told = event_of(event, router == routers.end() ? nullptr : &*router);
    if (router != routers.end()) told.details.emplace_back("priority", fmt::format("{}", router->priority.value()));
    tell(std::move(told), event.time);
    if (event.kind == vrrp::Event::Kind::state && !life_.is_ending())
        on_role(event.router, event.family, event.to == vrrp::State::master);
    touch();
}

// The queue of VRRP events has overflowed. Read the current roles instead of the lost events.
void Daemon::on_router_events_lost(std::uint64_t count) {
    tell(router_trouble({std::make_error_code(std::errc::no_buffer_space),
                         fmt::format("{} events were lost, reading who is master", count)}));
    if (!life_.is_ending()) read_roles();
}

void Daemon::read_roles() {
    for (const auto& router : routers_.service()->snapshot().routers)
        on_role(router.name, router.family, router.state == vrrp::State::master);
}

void Daemon::tell(events::Event event, Time when) {
    event.time = state::WallTime(Duration(wall_clock_ns_of(when)));
    const auto& told = stream_.append(std::move(event));
    ++stats_.events[told.name()];
    log(told.level, *told.id, told.message, events::log_fields(told));
    bus_->on_event();
    notifier_.on_event(told);
}

// ---- stop ---------------------------------------------------------------------------------------------------

void Daemon::stop(bool restarts) {
    const bool hands_over = restarts && can_hand_over();
    if ((!hands_over && leaves_before_stop(restarts)) || !life_.enter(Phase::stopping)) return;
    manager_.stopping();
    tell(daemon_event(ev::stop, Level::notice, restarts ? "stopping for a restart" : "stopping"));
    hold_timer_.cancel();
    hands_over ? hand_over() : handover_.end_lease();
    routers_.stop();  // the peer takes over now; the remaining steps are not urgent
    announcer_.stop(warden_.table());
    warden_.dismiss();
    directors_.stop();
    disk_watch_.stop();
    backlog_.tell_all();
    host_names_.stop();
    proxy_.stop();
    if (checkers_) checkers_->stop();
    if (check_runner_) check_runner_->stop();
    stop_timer_.expires_after(kStopLimit);
    stop_timer_.async_wait([this](error_code error) {
        if (error) return;
        tell(daemon_event(ev::ipvs_failed, Level::warning,
                          "the kernel does not answer, leaving entries to the next start"));
        finish();
    });
    const bool keep = restarts || engine_.config().global.on_stop == model::OnStop::keep;
    if (!keep) ipvs_settings_.restore();
    if (!keep) sharing_->stop_daemons();
    if (!reconciler_ || (!uses_ipvs() && reconciler_->owned().empty())) {
        finish();  // nothing to remove, and the kernel may lack IPVS
        return;
    }
    reconciler_->stop(keep ? model::OnStop::keep : model::OnStop::remove, [this] { finish(); });
}

// The addresses and the IPVS table are dealt with. Now the notify scripts and D-Bus get time to report the stop.
void Daemon::finish() {
    if (!life_.enter(Phase::finishing)) return;
    stop_timer_.cancel();
    wait_for_scripts(monotonic_now() + kScriptsLimit);
}

void Daemon::wait_for_scripts(Time limit) {
    stop_timer_.expires_after(kScriptsPoll);
    stop_timer_.async_wait([this, limit](error_code error) {
        if (error) return;
        if (notifier_.is_idle() || monotonic_now() >= limit) return end_loop();
        wait_for_scripts(limit);
    });
}

void Daemon::end_loop() {
    notifier_.stop();
    engine_timer_.cancel();
    drain_timer_.cancel();
    certificates_timer_.cancel();
    ability_timer_.cancel();
    conflicts_.stop();
    display_.stop();
    loop_watch_.stop();
    metrics_.stop();
    signals_.cancel();
    bus_->stop();
    kernel_->close();
    loop_.stop();
}

}  // namespace lvs::app
