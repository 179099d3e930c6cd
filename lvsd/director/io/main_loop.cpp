// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/main_loop.hpp"

#include <fmt/core.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <csignal>
#include <filesystem>

#include "ipvs/io/direct.hpp"
#include "lvsd/base/log.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/cluster/io/bundle_files.hpp"
#include "lvsd/cluster/io/store_files.hpp"
#include "lvsd/director/io/wall_time.hpp"
#include "lvsd/director/status/event_of.hpp"
#include "lvsd/preflight/io/host_facts.hpp"

namespace lvs::director {
namespace {

std::string host_name() {
    std::array<char, 256> name{};
    gethostname(name.data(), name.size() - 1);
    return name.data();
}

Result<void> make_folder(const std::string& path, mode_t mode) {
    if (path.empty() || ::mkdir(path.c_str(), mode) == 0 || errno == EEXIST) return {};
    return fail_errno(errno, fmt::format("create {}", path));
}

std::string random_seed() {
    std::string out(32, '\0');
    LVS_ASSERT(TEMP_FAILURE_RETRY(::getrandom(out.data(), out.size(), 0)) == std::ssize(out));
    return out;
}

// A hypervisor gives a clone another UUID, even if nobody renews its machine ID.
std::uint64_t machine_identity() {
    return hash_of(read_file("/etc/machine-id").value_or("") +
                   read_file("/sys/class/dmi/id/product_uuid").value_or(""));
}

bool has_other_member(const state::Cluster& cluster) {
    return !cluster.channel || std::ranges::any_of(cluster.directors, [](const state::Peer& peer) {
        return peer.state == state::PeerState::present && peer.membership == to_string(peers::Membership::joined) &&
               peer.announces != announce::kNothingAnnounced;
    });
}

}  // namespace

MainLoop::MainLoop(asio::io_context& loop, const Options& options)
    : loop_(loop),
      options_(options),
      timer_(loop),
      signals_(loop),
      watchdog_(loop, manager_, stats_.loop_delay),
      state_file_(loop, options.state_dir, options.socket_path, handler()),
      config_reader_(loop, places(), handler()),
      cluster_files_(loop, places(), handler()),
      certificate_reader_(loop, handler()),
      proxy_(loop, {.program = options.proxy_path},
             {.on_worker =
                  [this](bool up, const std::string& reason) {
                      if (!desired().is_ending()) emitter()(proxy_event(up, reason));
                  },
              .on_refused =
                  [this](const std::string& service, const Error& why) {
                      emitter()(events::daemon_event(ev::listen_failed, Level::error,
                                                     fmt::format("virtual service {}: {}", service, to_string(why))));
                  },
              .join_late_binding =
                  [this] { return host_.late.is_known ? ipvs::join_late_binding(host_.late.extension) : Fd(); }}),
      proxy_totals_([this](const std::string& service, std::uint64_t part) { return proxy_.total(service, part); }),
      routers_(loop, options.runner_path,
               {.on_event = handler(),
                .on_events_lost =
                    [this](std::uint64_t count) {
                        emitter()(router_problem({std::make_error_code(std::errc::no_buffer_space),
                                                  fmt::format("{} events were lost, reading who is master", count)}));
                        read_roles();
                    },
                .on_tracker = [this](const auto& tracker, const auto& result) { emitter()(event_of(tracker, result)); },
                .on_change = observer()}),
      conflicts_(loop, emitter(), [this](const std::string& router) { routers_.send_garp(router); }),
      sessions_(loop, emitter(), handler()),
      exports_(loop, emitter()),
      warden_(loop, {.emit = emitter(), .on_lapse = [this] { exports_.repair(); }, .on_ready = observer()}),
      peer_channel_(loop, options.state_dir, options.name, {.emit = emitter(), .on_change = observer()}),
      link_(loop, options.link_path,
            {.on_event = handler(), .on_change = observer(), .read_addresses = preflight::read_addresses}),
      config_file_watch_(loop, options.config_path,
                         [this](const OnDisk& found) {
                             readings_.daemon.config.changed = found.changed;
                             readings_.daemon.config.changed_error = found.error;
                             on_change();
                         }),
      backlog_(loop, [this](events::Event event, Time when) { emit(std::move(event), when); }),
      notifier_(loop, options.runner_path, stats_.notify, emitter()),
      metrics_(loop,
               [this](metrics::Format format) {
                   refresh();
                   ++stats_.scrapes;
                   const auto& shown = publisher_.shown();
                   return metrics::Exposition(shown ? shown : std::make_shared<const state::Snapshot>(), stats_,
                                              format);
               }),
      publisher_(loop, [this] { return publish(); }) {
    readings_.daemon.hostname = host_name();
    readings_.daemon.pid = static_cast<std::uint32_t>(::getpid());
    readings_.daemon.started = wall_now();
}

// ---- start ------------------------------------------------------------------------------------------------

Result<void> MainLoop::start(config::Loaded loaded) {
    if (auto open = open_bus(*loaded.config); !open) return open;
    for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGUSR2})
        signals_.add(signal);
    if (auto open = former_.open(options_.socket_path); !open) return open;
    if (!former_.is_pending()) {
        if (loaded.config->routers.empty())
            (void)vrrp::clear_leftovers();  // from an earlier lvsd; does nothing while another lvsd runs
        else if (auto started = routers_.start(former_.roles()); !started)
            return started;
    }
    watchdog_.start();
    bus_->use_system_bus();
    director_.emplace(monotonic_now(), recover_start(std::move(loaded)));
    make_drivers();
    watch_signals();
    wake();
    return {};
}

Result<void> MainLoop::open_bus(const model::Config& config) {
    if (auto made = make_folder(std::filesystem::path(options_.socket_path).parent_path(), 0755); !made) return made;
    if (auto made = make_folder(options_.state_dir, 0755); !made) return made;
    bus_.emplace(loop_);
    bus_->on_call([this](bool is_screen) {
        refresh();
        if (is_screen) kernel_->count_for_screen();
    });
    bus_->show_events(stream_);
    bus_->on_command([this](const dbus::Command& command, dbus::Reply reply) {
        const RequestId id{++requests_};
        callers_.emplace(id, std::move(reply));
        const bool needs_addresses = std::holds_alternative<dbus::ClusterInit>(command);
        handle(Request{id, command, needs_addresses ? preflight::read_addresses() : cluster::InterfaceAddresses()});
    });
    if (auto listening = bus_->listen(options_.socket_path); !listening) return listening;
    state::Snapshot first;  // a D-Bus connection keeps the set of properties that it started with
    first.server_traffic = readings_.server_traffic = config.metrics.server_traffic;
    proxy_.set_workers(config.global.workers);
    first.daemon.hostname = readings_.daemon.hostname;
    state::sum_up(first, {state::Problem{state::Cause::starting}});
    bus_->update(std::make_shared<const state::Snapshot>(std::move(first)));
    return {};
}

Start MainLoop::recover_start(config::Loaded loaded) {
    if (const auto finished = cluster::finish_install(options_.config_path, options_.state_dir); !finished)
        log(Level::error, ev::start, "the files of the last apply are incomplete: " + to_string(finished.error()));
    Copies copies;
    copies.warden = former_.take_state();
    Start out{.config_path = options_.config_path,
              .config = read_named_files(std::move(loaded), places()),
              .former = state_file_.recover_with(std::move(copies)),
              .has_warden = former_.is_pending(),
              .resumes = former_.resumes(),
              .id = peer_channel_.id(),
              .name = options_.name,
              .seed = random_seed(),
              .tls_seed = random_seed(),
              .machine = machine_identity(),
              .addresses = preflight::read_addresses()};
    auto [store, damaged] = cluster::read_store(options_.state_dir, out.config.files.bundle);
    out.store = std::move(store);
    out.store_damage = cluster::set_aside(options_.state_dir, damaged);
    for (const auto& router : out.config.loaded.config->routers)
        for (const auto family : {Family::ipv4, Family::ipv6})
            if (former_.was_master(router, family)) out.roles.push_back({router.name, family, true});
    return out;
}

void MainLoop::make_drivers() {
    const auto on_module = [this] { routers_.detect_module(desired().config->global.restart_lease); };
    kernel_.emplace(loop_, desired(), stats_,
                    KernelDriver::Callbacks{emitter(), handler(), observer(), [this] { reconcile_sync(); }, on_module});
    checks_.emplace(loop_, options_, kernel_->reconciler().table(), stats_,
                    Checks::Callbacks{emitter(), handler(), observer()});
    checks_->workers().use_memory(former_.results());
    conn_sync_.emplace(loop_, kernel_->kernel(), desired(), peer_channel_, ConnSync::Callbacks{emitter(), observer()});
    for (auto& listener : former_.take_listeners())
        proxy_.adopt(std::move(listener));
    proxy_processes_.restore(desired().handoff->proxies);
    proxy_.renew(proxy_processes_.former());
    applied_.handoff = desired().handoff->serial;
}

void MainLoop::watch_signals() {
    signals_.async_wait([this](error_code error, int signal) {
        if (error) return;
        handle(signal == SIGHUP ? Signal::reload : signal == SIGUSR2 ? Signal::restart : Signal::stop);
        watch_signals();
    });
}

// ---- the turn ---------------------------------------------------------------------------------------------

void MainLoop::handle(Input input) {
    director_->handle(monotonic_now(), std::move(input));
    if (director_->is_due()) wake();
}

void MainLoop::on_change() {
    has_changed_ = true;
    wake();
}

// A thousand check results in one round of the loop cause one turn, and one batch for the kernel.
void MainLoop::wake() {
    if (!std::exchange(is_awake_, true)) asio::post(loop_, [this] { turn(); });
}

void MainLoop::turn() {
    is_awake_ = false;
    const auto begin = monotonic_now();
    auto out = director_->step(begin, observe());
    if (out.patch) stats_.plan_duration.observe(monotonic_now() - begin);
    const bool has_changed = std::exchange(has_changed_, false) || out.has_changed;
    proxy_.update_pools(desired().proxy.value, out.pools);
    if (desired().is_running()) reconcile(std::move(out.patch));
    for (auto& effect : out.effects)
        carry_out(effect);
    if (!desired().is_running()) reconcile(std::nullopt);
    if (has_changed && desired().is_running()) {
        publisher_.on_change(desired().phase == Phase::preparing && desired().kernel.value.is_used &&
                                 !kernel_->reconciler().is_settled() && kernel_->status().last_error.empty(),
                             desired().cluster.value.is_applying);
        conn_sync_->reconcile_soon();
    }
    const auto due = director_->deadline();
    if (!due) return;
    if (*due <= monotonic_now()) return wake();
    timer_.expires_after(*due - monotonic_now());
    timer_.async_wait([this](error_code error) {
        if (!error) wake();
    });
}

Observed MainLoop::observe() {
    const auto& reconciler = kernel_->reconciler();
    return {.table = reconciler.table(),
            .owned = reconciler.owned(),
            .sync_daemons = conn_sync_->own_daemons(),
            .sysctls = kernel_->sysctls().found(),
            .proxies = desired().is_ending() ? desired().handoff->proxies : proxy_processes_.update(proxy_.pids()),
            .proxy_totals = proxy_totals_,
            .ipvs_error = kernel_->error(),
            .proxy_error = proxy_.error(),
            .is_table_settled = kernel_->is_settled(),
            .is_table_stopped = kernel_->is_stopped(),
            .lacks_checker = checks_->lacks_workers(),
            .has_former_proxy = !proxy_.counts_all_of(proxy_processes_.former()),
            .has_caught_up = conn_sync_->has_caught_up(),
            .routers_run = routers_.service() != nullptr,
            .is_warden_starting = warden_.is_starting(),
            .warden_has_handoff = warden_.has_handoff(),
            .is_notifier_idle = notifier_.is_idle(),
            .has_other_member = callers_.empty() || has_other_member(peer_channel_.status(readings_.wall_offset_ns)),
            .choices = peer_channel_.choices(),
            .sent = &reconciler.desired(),
            .neighbors = peer_channel_.neighbors(),
            .wall_seconds = wall_clock_ns() / std::nano::den};
}

// ---- events and status ------------------------------------------------------------------------------------

void MainLoop::emit(events::Event event, Time when) {
    event.time = state::WallTime(Duration(wall_clock_ns_of(when)));
    const auto& told = stream_.append(std::move(event));
    ++stats_.events[told.name()];
    log(told.level, *told.id, told.log_message.empty() ? told.message : told.log_message, events::log_fields(told));
    bus_->on_event();
    notifier_.on_event(told);
    on_change();
}

// Counters change constantly and trigger no snapshot, so a caller's request triggers one.
void MainLoop::refresh() {
    if (!desired().is_running() || publisher_.is_fresh()) return;
    // The first step with a configuration opens no listener yet. A snapshot would call a service up that refuses clients.
    if (desired().proxy.generation == 0) return;
    kernel_->reconciler().want_counters();
    publisher_.show();
}

// A driver remembers a failure until its job works again, and gives an empty text otherwise.
state::Problems MainLoop::driver_problems() const {
    using state::Cause;
    auto out = peer_channel_.problems();
    kernel_->add_problems(out);
    add_error(out, Cause::listen, proxy_.refusal());
    add_error(out, Cause::proxy_resource, proxy_.resource_error());
    add_error(out, Cause::routers_not_running, routers_failure_);
    add_error(out, Cause::tracker_script, routers_.script_failure());
    add_error(out, Cause::address_conflict, conflicts_.failure());
    add_error(out, Cause::replication, link_.failure());
    add_error(out, Cause::sync, conn_sync_->failure());
    add_error(out, Cause::sync_exposed, conn_sync_->exposure());
    add_error(out, Cause::announce, exports_.failure());
    add_error(out, Cause::announce, warden_.claim_failure());
    add_error(out, Cause::module_load, ipvs::module_refusal());
    add_error(out, Cause::session_reset, sessions_.failure());
    add_error(out, Cause::notify, notifier_.failure());
    add_error(out, Cause::metrics, metrics_failure_);
    add_error(out, Cause::warden, warden_.failure());
    if (desired().gives_handoff()) add_error(out, Cause::warden, handoff_failure_);
    return out;
}

StatusPublisher::Snapshot MainLoop::publish() {
    readings_.problems = driver_problems();
    readings_.wall_offset_ns = steady_offset(readings_.wall_offset_ns, wall_offset_ns());
    auto readings = readings_;
    readings.taken = wall_now();
    kernel_->add_readings(readings);
    readings.daemon.ipvs.sync = conn_sync_->interface();
    readings.daemon.checker = checks_->measure();
    readings.cluster = peer_channel_.status(readings.wall_offset_ns);
    readings.export_failure = exports_.failure();
    for (const auto& [tracker, result] : routers_.results())
        readings.faults.emplace(tracker, result.why);
    if (routers_.service() != nullptr && desired().is_serving()) readings.vrrp = routers_.service()->snapshot();
    auto own_routers =
        readings.vrrp ? own_routers_of(*desired().config, *readings.vrrp) : std::vector<peers::OwnRouter>();
    auto unicast = readings.vrrp ? unicast_note(*readings.vrrp) : "";
    readings.unassigned_address = &unassigned_;
    readings.check_info = [this](model::CheckId id) { return checks_->workers().find(id); };
    readings.proxy_totals = proxy_totals_;
    readings.has_former_proxy = !proxy_.counts_all_of(proxy_processes_.former());
    stats_.certificates = desired().tls->expiries();
    auto snapshot = std::make_shared<state::Snapshot>(director_->status(std::move(readings)));
    if (!unicast.empty()) snapshot->daemon.notes.push_back(std::move(unicast));
    recent_rates_.fill(snapshot->daemon.ipvs.counted, snapshot->services);
    if (auto line = status_line(*snapshot); desired().is_serving() && line != status_line_)
        manager_.status(status_line_ = std::move(line));
    bus_->update(snapshot);
    peer_channel_.show(*snapshot, readings_.wall_offset_ns);
    peer_channel_.set_routers(std::move(own_routers));
    return snapshot;
}

}  // namespace lvs::director
