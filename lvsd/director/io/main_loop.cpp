// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/main_loop.hpp"

#include <fmt/core.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>
#include <array>
#include <csignal>
#include <filesystem>
#include <memory>
#include <utility>

#include "lvsd/base/io/this_host.hpp"
#include "lvsd/base/log.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/cluster/replication/io/bundle_files.hpp"
#include "lvsd/cluster/replication/io/store_files.hpp"
#include "lvsd/director/io/wall_time.hpp"
#include "lvsd/host/io/host.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"

namespace lvs::director {
namespace {

std::string host_name() {
    std::array<char, 256> name{};
    gethostname(name.data(), name.size() - 1);
    return name.data();
}

// Also creates the missing folders above it.
Result<void> make_folder(const std::filesystem::path& path) {
    if (path == path.parent_path()) return {};
    if (path == runtime_folder()) return make_runtime_folder();
    if (auto made = make_folder(path.parent_path()); !made) return made;

    if (::mkdir(path.c_str(), 0755) == 0 || errno == EEXIST) return {};
    return fail_errno(errno, "create " + path.string());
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

Signal signal_of(int number) {
    if (number == SIGHUP) return Signal::reload;
    return number == SIGUSR2 ? Signal::restart : Signal::stop;
}

}  // namespace

MainLoop::MainLoop(asio::io_context& io, const Options& options)
    : io_(io),
      options_(options),
      timer_(io),
      signals_(io),
      publisher_(io, std::bind_front(&MainLoop::publish, this)),
      runner_(io, {.program = options.runner_path},
              [this](bool up, const std::string& reason) { callbacks().emit(runner_event(up, reason)); }),
      config_(io, places(), callbacks()),
      proxy_(io, options, host_.late, callbacks()),
      handoff_(io, options, proxy_.manager(), callbacks(), [this] { routes_.repair(); }),
      routers_(
          io, handoff_.store(), [this]() -> const auto& { return cluster_.channel().advert_members(); }, callbacks()),
      cluster_(io, options, callbacks(), [this] { return read_own_state(); }),
      operators_(io, options, runner_, stats_, publisher_, callbacks(), std::bind_front(&MainLoop::refresh, this)) {
    readings_.host = this_host();
    readings_.daemon.hostname = host_name();
    readings_.daemon.state_dir = options.state_dir;
    readings_.daemon.pid = static_cast<std::uint32_t>(::getpid());
    readings_.daemon.started = wall_now();
}

// ---- start ------------------------------------------------------------------------------------------------

Result<void> MainLoop::start(config::Loaded loaded) {
    if (auto open = open_bus(*loaded.config); !open) return open;
    for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGUSR2})
        signals_.add(signal);

    if (auto open = handoff_.store().open(options_.socket_path); !open) return open;
    if (auto started = routers_.start(*loaded.config); !started) return started;
    proxy_.manager().set_workers(loaded.config->global.workers);
    operators_.start();
    if (options_.uses_system_bus) operators_.use_system_bus();

    director_.emplace(monotonic_now(), recover_start(std::move(loaded)));
    make_loop();
    report_restore();
    watch_signals();
    wake();
    return {};
}

void MainLoop::report_restore() {
    const auto record = cluster::restore_record(options_.state_dir);
    const auto user = read_file(record);
    if (!user) return;

    const auto event = events::daemon_event(ev::cluster, Level::notice, "this director was restored from a backup");
    operators_.emit(by_user(event, *user), monotonic_now());
    std::error_code ignored;
    std::filesystem::remove(record, ignored);
}

Result<void> MainLoop::open_bus(const model::Config& config) {
    if (auto made = make_folder(std::filesystem::path(options_.socket_path).parent_path()); !made) return made;
    if (auto made = make_folder(options_.state_dir); !made) return made;

    state_lock_.emplace(options_.state_dir, cluster::StateLockFile::IfMissing::create);
    if (::flock(state_lock_->fd().get(), LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        return fail(std::errc::device_or_resource_busy, "`lvsctl restore` is writing " + options_.state_dir);
    if (cluster::has_unfinished_restore(options_.state_dir))
        return fail(std::errc::operation_in_progress, "`lvsctl restore` was interrupted; run it again with --force");

    if (auto listening = operators_.listen(options_.socket_path); !listening) return listening;
    status::Snapshot first;  // a D-Bus connection keeps the set of properties that it started with
    readings_.server_traffic = config.metrics.server_traffic;
    first.server_traffic = config.metrics.server_traffic;
    first.daemon.hostname = readings_.daemon.hostname;
    status::sum_up(first, {status::Problem{status::Cause::starting}}, this_host());
    operators_.show(std::make_shared<const status::Snapshot>(std::move(first)));
    return {};
}

Places MainLoop::places() const {
    return {options_.config_path, options_.state_dir, spare_store_dir(options_.socket_path)};
}

Start MainLoop::recover_start(config::Loaded loaded) {
    if (const auto finished = cluster::finish_install(options_.config_path, options_.state_dir); !finished)
        log(Level::error, ev::start, "the files of the last apply are incomplete: " + to_string(finished.error()));

    const auto& former = handoff_.store();
    Start recovered{.config_path = options_.config_path,
                    .config = read_named_files(std::move(loaded), places()),
                    .former = handoff_.read_former(),
                    .has_warden = former.is_pending(),
                    .resumes = former.resumes(),
                    .id = cluster_.channel().id(),
                    .name = options_.name,
                    .seed = random_seed(),
                    .tls_seed = random_seed(),
                    .machine = machine_identity(),
                    .addresses = preflight::read_addresses()};

    auto on_disk = cluster::read_store(options_.state_dir, recovered.config.files.bundle);
    auto spare = read_spare_store(places().spare_dir);
    recovered.is_store_spare = spare.has_value();
    recovered.store = std::move(spare).value_or(std::move(on_disk.store));
    recovered.store_damage = cluster::set_aside(options_.state_dir, on_disk.damaged);

    for (const auto& router : recovered.config.loaded.config->routers)
        for (const auto family : {Family::ipv4, Family::ipv6})
            if (former.was_master(router, family)) recovered.roles.push_back({router.name, family, true});
    return recovered;
}

void MainLoop::make_loop() {
    const auto on_module = [this] { routers_.detect_module(desired().config->global.restart_lease); };
    table_.emplace(io_, desired(), cluster_.channel(), stats_, callbacks(), on_module);
    checks_.emplace(io_, options_, runner_, table_->kernel().reconciler().table(), stats_, callbacks());
    checks_->workers().use_memory(handoff_.store().results());
    proxy_.adopt(handoff_.store().take_listeners(), desired().handoff->proxies);

    const Drivers drivers{.process = *this,
                          .operators = operators_,
                          .config = config_,
                          .handoff = handoff_,
                          .cluster = cluster_,
                          .certificates = certificates_,
                          .lists = lists_,
                          .checks = *checks_,
                          .table = *table_,
                          .clients = clients_,
                          .flows = flows_,
                          .proxy = proxy_,
                          .routers = routers_,
                          .witness = witness_,
                          .claims = claims_,
                          .routes = routes_};
    loop_.emplace(*director_, drivers);
}

void MainLoop::watch_signals() {
    signals_.async_wait([this](error_code error, int signal) {
        if (error) return;
        handle(signal_of(signal));
        watch_signals();
    });
}

// ---- the turn ---------------------------------------------------------------------------------------------

LoopCallbacks MainLoop::callbacks() {
    return {.emit = [this](events::Event event) { operators_.emit(std::move(event), monotonic_now()); },
            .handle = [this](Input input) { handle(std::move(input)); },
            .on_change = [this] { on_change(); },
            .wake = [this] { wake(); }};
}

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
    if (is_awake_) return;
    is_awake_ = true;
    asio::post(io_, [this] { turn(); });
}

void MainLoop::turn() {
    is_awake_ = false;
    const auto due = loop_->turn();

    if (has_changed_ && desired().is_running()) {
        const bool awaits_table = table_->awaits_first_table();
        if (!awaits_table) cluster_.report_soon();
        publisher_.on_change(awaits_table, desired().cluster.value.is_applying);
        table_->conn_sync().reconcile_soon();
    }
    has_changed_ = false;

    if (!due) return;

    if (*due <= monotonic_now())
        wake();
    else
        timer_.start(*due - monotonic_now(), [this] { wake(); });
}

Observed MainLoop::observe() {
    auto& kernel = table_->kernel();
    const auto& reconciler = kernel.reconciler();
    return {.table = reconciler.table(),
            .owned = reconciler.owned(),
            .sync_daemons = table_->conn_sync().own_daemons(),
            .sysctls = kernel.sysctls().found(),
            .proxies = desired().is_ending() ? desired().handoff->proxies : proxy_.read_processes(),
            .proxy_totals = proxy_.totals(),
            .ipvs_error = kernel.error(),
            .proxy_error = proxy_.manager().error(),
            .is_table_settled = kernel.is_settled(),
            .is_table_stopped = kernel.is_stopped(),
            .is_writing_blocks = clients_.is_writing_blocks(),
            .lacks_checker = checks_->lacks_workers(),
            .has_former_proxy = proxy_.has_uncounted_former(),
            .open_connections = proxy_.manager().open_connections(),
            .has_caught_up = table_->conn_sync().has_caught_up(),
            .routers_run = routers_.routers_run(),
            .is_warden_starting = handoff_.own_warden().is_starting(),
            .warden_has_handoff = handoff_.own_warden().has_handoff(),
            .is_notifier_idle = operators_.is_notifier_idle(),
            .has_other_member = !operators_.has_callers() || cluster_.has_other_member(),
            .choices = cluster_.channel().choices(),
            .sent = &reconciler.desired(),
            .neighbors = cluster_.channel().neighbors(),
            .wall_seconds = wall_clock_ns() / std::nano::den,
            .arbiter = witness_.arbiter()};
}

void MainLoop::on_step(Time begin, const Outbox& out) {
    if (out.patch) stats_.plan_duration.observe(monotonic_now() - begin);
    has_changed_ |= out.has_changed;
}

void MainLoop::reconcile(const Desired& desired) {
    operators_.report_readiness(desired);
    if (desired.phase == Phase::finishing) operators_.await_notify_programs();
    if (desired.phase == Phase::exited) end_process();
}

void MainLoop::stop(const Desired&) {
    operators_.report_stop();
}

void MainLoop::perform(ProcessEffect effect, const Desired&) {
    std::visit([this](const auto& each) { carry_out(each); }, effect);
}

void MainLoop::carry_out(const ReadPaths& read) {
    handle(PathsRead{read_paths(read.servers)});
}

// The drivers that have no timer of their own poll, too.
void MainLoop::carry_out(const ReadHost& read) {
    const bool needs_sockets = read_host(host_, *read.config, read.binds_late, table_->kernel().sysctls());
    if (needs_sockets) proxy_.manager().join_late_binding();
    handle(host_);

    if (!desired().is_running()) return;
    proxy_.poll(desired());
    routers_.poll();
    if (readings_.problems != driver_problems() || service_parts_.is_old(wall_now())) on_change();
}

void MainLoop::end_process() {
    routers_.close();
    signals_.cancel();
    operators_.close();
    table_->kernel().kernel().close();
    io_.stop();
}

std::optional<vrrp::Snapshot> MainLoop::read_routers() const {
    return desired().is_serving() ? routers_.read_routers() : std::nullopt;
}

OwnState MainLoop::read_own_state() {
    const auto& kernel = table_->kernel();
    return own_state_of(desired(), read_routers().value_or(vrrp::Snapshot{}), kernel.is_available(), kernel.error());
}

// ---- the status -------------------------------------------------------------------------------------------

// Counters change constantly and trigger no snapshot, so a reader triggers one.
void MainLoop::refresh(const status::Selection& wanted, bool is_screen) {
    if (!desired().is_running()) return;

    table_->kernel().reconciler().want_counters();
    publisher_.show(wanted);
    if (is_screen) table_->kernel().count_for_screen();
}

// A driver remembers a failure until its job works again.
status::Problems MainLoop::driver_problems() const {
    status::Problems out;
    cluster_.add_problems(out);
    table_->add_problems(out);
    proxy_.add_problems(out);
    clients_.add_problems(out);
    flows_.add_problems(out);
    routers_.add_problems(out);
    add_error(out, status::Cause::announce, routes_.failure());
    handoff_.add_problems(out);
    operators_.add_problems(out);
    return out;
}

status::Snapshot MainLoop::read_status(const StatusPublisher::Wanted& wanted) {
    readings_.problems = driver_problems();
    readings_.wall_offset_ns = steady_offset(readings_.wall_offset_ns, wall_offset_ns());

    auto readings = readings_;
    readings.wanted = wanted;
    readings.taken = wall_now();
    table_->add_readings(readings);
    config_.add_readings(readings);
    routers_.add_readings(readings);
    readings.export_failure = routes_.failure();
    readings.daemon.checker = checks_->measure();
    readings.cluster = cluster_.channel().status(readings.wall_offset_ns);
    readings.vrrp = read_routers();
    auto unicast = readings.vrrp ? unicast_note(*readings.vrrp) : "";
    readings.check_info = [this](model::CheckId id) { return checks_->workers().find(id); };

    readings.proxy_totals = proxy_.totals();
    for (const auto& [address, error] : proxy_.manager().refused())
        readings.without_listener.insert(address);
    readings.is_proxy_down = readings.without_listener.empty() && !proxy_.manager().error().empty();
    readings.has_former_proxy = proxy_.has_uncounted_former();

    auto snapshot = director_->status(std::move(readings), service_parts_);
    if (!unicast.empty()) snapshot.daemon.notes.push_back(std::move(unicast));
    return snapshot;
}

StatusPublisher::Snapshot MainLoop::publish(const StatusPublisher::Wanted& wanted) {
    auto snapshot = std::make_shared<const status::Snapshot>(read_status(wanted));
    if (desired().is_serving()) {
        operators_.set_status_line(status_line(*snapshot));
        operators_.emit_alerts(snapshot->daemon.alerts);
    }

    cluster_.channel().show(*snapshot, readings_.wall_offset_ns);
    stats_.certificates = desired().tls->expiries();
    operators_.show(snapshot);
    heap_.poll();
    return snapshot;
}

}  // namespace lvs::director
