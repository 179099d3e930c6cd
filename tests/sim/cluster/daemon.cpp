// SPDX-License-Identifier: GPL-2.0-or-later
//
// The drivers, with delays and faults in place of I/O.
#include <algorithm>
#include <utility>

#include "lvsd/balancing/engine/convert.hpp"
#include "lvsd/cluster/cluster_status.hpp"
#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

ipvs::Table counted_table(const Host& host, const ipvs::Scope& scope) {
    auto table = host.table;
    for (const auto& connection : host.connections)
        ++table.at(connection.service).dests.at({connection.server}).active_connections;
    std::erase_if(table, [&scope](const auto& entry) { return scope && !scope->contains(entry.first); });
    return table;
}

}  // namespace

using namespace director;

Machine Daemon::machine() const {
    return {fmt::format("boot-{}", host_.boots), 1'700'000'000'000'000'000 + host_.clock_error.count()};
}

Daemon::Daemon(World& world, Host& host)
    : world_(world), host_(host), bulk_sync_(host.starts * 100'000 + host.number * 10'000 + 1) {
    Copies copies;
    copies.file = host.handoff;
    copies.spare = host.spare;
    if (host.warden) copies.warden = host.warden->handoff;
    auto store = read_store();
    world.before_start(host, store);
    Start start{
        .config_path = "lvsd.toml",
        .config = world.load(host, host.files),
        .former = recover(copies, machine()),
        .has_warden = host.warden.has_value(),
        .resumes = host.warden && !host.routers.empty(),
        .id = host.id(),
        .name = fmt::format("d{}", host.number),
        .seed = fmt::format("start {} of d{} at {}", host.starts, host.number, world.now.time_since_epoch().count()),
        .store = std::move(store),
        .is_store_spare = host.spare_store.has_value(),
        .machine = host.id()};
    started_ = world.now;
    resumes_ = start.resumes;
    for (const auto& [name, elections] : identities_of(start.config.loaded.config->routers))
        if (const auto found = host.routers.find(elections.front());
            found != host.routers.end() && found->second.machine.state() == vrrp::State::master)
            start.roles.push_back({name, Family::ipv4, true});
    world.on_start(host, start.former.handoff);
    director_.emplace(world.now, std::move(start));
    const auto& handoff = *desired().handoff;
    reconcile_.emplace(ipvs::ReconcileOptions{}, handoff.owned);
    sync_daemons_ = handoff.sync_daemons;
    sysctls_ = handoff.sysctls;
    totals_ = [this](const std::string& service, std::uint64_t part) { return count_requests(service, part); };
    written_serial_ = handoff.serial;
    loop_.emplace(*director_, connect_drivers());
    wake();
}

// Does nothing if this process has ended by then.
void Daemon::after(Duration delay, std::function<void()> action) {
    world_.at(world_.now + delay, [&host = host_, start = host_.starts, action = std::move(action)] {
        if (host.daemon && host.starts == start) action();
    });
}

void Daemon::handle(Input input) {
    if (const auto* signal = std::get_if<Signal>(&input);
        signal != nullptr && *signal != Signal::reload && !first_stop_)
        first_stop_ = *signal;
    director_->handle(world_.now, std::move(input));
    if (director_->is_due()) wake();
}

void Daemon::command(dbus::Command command, OnReply on_reply, dbus::Caller caller) {
    const RequestId id{++requests_};
    callers_.emplace(id, std::move(on_reply));
    handle(Request{id, std::move(command), {}, std::move(caller)});
    after(200s, [this, id] {
        if (callers_.contains(id)) world_.fail(host_, "a command got no reply");
    });
}

void Daemon::wake() {
    if (!std::exchange(is_awake_, true)) after(world_.delay(200us), [this] { turn(); });
}

void Daemon::turn() {
    is_awake_ = false;
    if (desired().phase == Phase::exited) return;
    const auto configured = desired().checks.generation;
    const auto due = loop_->turn();
    if (desired().checks.generation != configured && desired().is_running()) world_.check_listeners(host_);
    if (desired().is_running()) update_link();
    if (due && *due <= world_.now) return wake();
    if (std::exchange(timer_, due) == due || !due) return;
    after(*due - world_.now, [this, due] {
        if (timer_ == due) wake();
    });
}

Time Daemon::now() const {
    return world_.now;
}

Observed Daemon::observe() {
    static const std::vector<Process> no_processes;
    const bool is_warden_starting = warden_ && world_.now < warden_ready_;
    const auto is_of_former = [this](const auto& request) { return request.second != host_.starts; };
    return {
        .table = reconcile_->table(),
        .owned = reconcile_->owned(),
        .sync_daemons = sync_daemons_,
        .sysctls = sysctls_,
        .proxies = no_processes,
        .proxy_totals = totals_,
        .ipvs_error = ipvs_error_,
        .is_table_settled = reconcile_->is_settled(),
        .is_table_stopped = is_table_stopped_,
        .has_former_proxy = std::ranges::any_of(host_.requests, is_of_former),
        .open_connections = proxy_.open_connections(),
        .has_caught_up = bulk_sync_.has_ended(),
        .routers_run = routers_run_,
        .is_warden_starting = is_warden_starting,
        .warden_has_handoff = warden_ && wardens_handoff_ && !is_warden_starting,
        .choices = choices_of_peers(),
        .sent = &reconcile_->desired(),
        .neighbors = desired().cluster.value.key.empty() ? std::vector<cluster::Neighbor>() : neighbors_of(members()),
        .wall_seconds = world_.certificates.clock_of(host_),
        .arbiter = arbiter_};
}

void Daemon::on_step(Time, const Outbox&) {
    turns_ = world_.now - std::exchange(last_turn_, world_.now) < 1ms ? turns_ + 1 : 0;
    if (turns_ > 500) world_.fail(host_, "the director does not come to rest");
    if (desired().is_ready() && desired().phase < Phase::serving) world_.fail(host_, "lvsd is ready before it serves");
    if (desired().phase == phase_) return;
    phase_ = desired().phase;
    world_.say(&host_, fmt::format("phase {}", static_cast<int>(phase_)));
}

void Daemon::perform(ProcessEffect effect, const Desired&) {
    if (const auto* read = std::get_if<ReadPaths>(&effect))
        handle(PathsRead{paths_to(host_, read->servers)});
    else
        handle(HostFacts{.full_nat = full_nat_facts(host_)});
}

void Daemon::reconcile(const Desired& desired) {
    if (desired.is_ready() && !routers_run_) world_.fail(host_, "lvsd is ready before its routers run");
    if (desired.phase != Phase::exited) return;

    if (!callers_.empty()) world_.fail(host_, "lvsd ends without a reply to a command");
    after({}, [&world = world_, &host = host_] { world.end(host); });
}

proxy::StatsTable::Total Daemon::count_requests(const std::string& service, std::uint64_t part) const {
    proxy::StatsTable::Total out{};
    out.active = proxy_.count(service, part);
    if (host_.requests.empty()) return out;
    const auto& services = desired().config->services;
    if (const auto found = std::ranges::find(services, service, &model::VirtualService::name); found != services.end())
        for (const auto& [request, start] : host_.requests)
            if (start == host_.starts && proxy::stats_key(request.second) == part &&
                request.first == engine::service_keys(*found).front())
                ++out.active;
    return out;
}

// ---- checks -----------------------------------------------------------------------------------------------

// In the simulated world only the drafts of dry runs have scripts, and routers track only services and checks.
void Daemon::reconcile_trials(const std::vector<engine::CheckWanted>& trials, const model::Global&) {
    for (const auto& wanted : trials)
        if (wanted.check->kind == "script")
            world_.fail(host_, "a dry run has started the new program of a check or a tracker");

    for (const auto& check : trials)
        after(world_.delay(300ms), [this, check, generation = desired().trials.generation] {
            if (generation == desired().trials.generation)
                handle(TrialRun{check.id, {world_.passes(check.target), "tried"}});
        });
}

void Daemon::reconcile_checks() {
    for (const auto id : desired().changed_checks) {
        checks_.erase(id);
        if (desired().checks.value.contains(id)) checks_.emplace(id, desired().checks.value.at(id));
    }
    if (checks_ != desired().checks.value) world_.fail(host_, "the checker misses a change of the checks");

    world_.on_config(host_);
    recheck(world_.delay(300ms));
}

void Daemon::recheck(Duration delay) {
    after(delay, [this] { run_checks({}); });
}

// Empty: all.
void Daemon::run_checks(const std::vector<model::CheckId>& ids) {
    for (const auto& [id, check] : desired().checks.value) {
        if (!ids.empty() && std::ranges::count(ids, check.id) == 0) continue;
        if (world_.run_check) {
            world_.run_check(host_, check);
            continue;
        }
        const auto target = check.via_mark ? Endpoint{check.via_mark->server, check.target.port} : check.target;
        const bool lacks_vip = check.via_mark && world_.without_vip == target.address;
        const bool up = world_.passes(target) && !lacks_vip && !world_.without_servers.contains(host_.number);
        if (std::exchange(results_[check.id], up) != up) handle(CheckResult{check.id, {up, up ? "fine" : "refused"}});
        handle(CheckRun{check.id, {world_.now, up}, {}});
    }
}

void Daemon::carry_out(const RunChecks& run) {
    if (world_.run_check) return after(world_.delay(20ms), [this, ids = run.ids] { run_checks(ids); });
    after(world_.delay(300ms), [this, ids = run.ids] {
        if (world_.delay(1s) > 500ms)  // one failed run does not change the health
            for (const auto id : ids)
                handle(CheckRun{id, {world_.now, false}, {}});
        after(world_.delay(2s), [this, ids] { run_checks(ids); });
    });
}

// ---- virtual routers --------------------------------------------------------------------------------------

void Daemon::take_results(const TrackerResults& results) {
    for (const auto& [name, result] : results)
        if (std::exchange(host_.trackers[name], result.good) && !result.good) world_.check_tracker(host_, name);
}

void Daemon::reconcile_routers(const RouterSettings& routers, const TrackerResults& results) {
    const bool has_former_warden = host_.warden.has_value();
    if (routers.config.routers.empty())
        end_lease();
    else
        take_over();

    if (host_.warden) world_.fail(host_, "lvsd and the former warden both run the routers");
    if (!routers_run_ && !resumes_) world_.check_returned(host_, started_);
    routers_run_ = true;
    take_results(results);
    world_.reconcile_routers(host_, routers);
    read_grant_request();
    if (has_former_warden) read_roles();
}

void Daemon::set_tracker_results(const RouterSettings&, const TrackerResults& results) {
    take_results(results);
    world_.update_priorities(host_);
}

void Daemon::read_roles() {
    world_.resume_routers(host_);
    for (const auto& [election, router] : host_.routers)
        handle(RoleRead{router.name, Family::ipv4, router.machine.state() == vrrp::State::master});
}

void Daemon::carry_out(const RouterCommand& steer) {
    const std::array<vrrp::Input, 5> inputs{vrrp::Hold{}, vrrp::Release{}, vrrp::Failover{}, vrrp::Yield{},
                                            vrrp::TakeOver{}};
    for (const auto& [election, router] : host_.routers)
        if (router.name == steer.router)
            world_.steer(host_, election, inputs.at(static_cast<std::size_t>(steer.action)));
}

void Daemon::stop_routers() {
    if (is_detached_ || !routers_run_) return;
    if (desired().ending.is_restart && warden_ && warden_->lease > Duration{})
        world_.fail(host_, "a restart gives up the addresses");
    for (const auto& [election, router] : host_.routers)
        if (router.machine.state() == vrrp::State::master) world_.check_drained(host_, router);
    world_.stop_routers(host_);
}

// ---- the handoff ------------------------------------------------------------------------------------------

void Daemon::reconcile_warden(const std::optional<warden::WardenConfig>& config) {
    if (config == warden_) return;
    warden_ = config;
    warden_ready_ = world_.now + world_.delay(50ms);
    after(warden_ready_ - world_.now, [this] { wake(); });
}

void Daemon::give_handoff(const Handoff& handoff, const model::Config&) {
    if (!handoff_text_) handoff_text_ = print_handoff(handoff, machine());
    wardens_handoff_ = handoff_text_;
}

void Daemon::write_handoff(const Handoff& handoff, bool allows_spare) {
    handoff_text_ = print_handoff(handoff, machine());
    host_.last_serial = handoff.serial;
    disk_free_ = std::max(disk_free_, world_.now) + world_.delay(host_.disk == Host::Disk::slow ? 6s : 20ms);
    after(disk_free_ - world_.now, [this, text = *handoff_text_, serial = handoff.serial, allows_spare] {
        if (host_.disk != Host::Disk::full) host_.handoff = text;
        host_.spare = host_.disk == Host::Disk::full && allows_spare ? std::optional(text) : std::nullopt;
        handle(Stored{serial, host_.disk == Host::Disk::full ? "no space" : ""});
    });
}

// The former warden withdraws the routes of a table that this lvsd does not use.
void Daemon::take_over() {
    if (host_.warden && host_.exports.table != warden_.value_or(warden::WardenConfig{}).table) host_.exports = {};
    host_.warden.reset();
}

void Daemon::end_lease() {
    if (!host_.warden) return;
    take_over();
    world_.stop_routers(host_);
}

void Daemon::leave_warden() {
    if (host_.warden) return;  // the former warden still runs the routers
    if (!warden_ || !wardens_handoff_ || warden_->lease == Duration{}) {
        host_.exports = {};
        return world_.stop_routers(host_);
    }
    std::optional<Duration> proxy_lease;
    if (const auto& global = desired().config->global; !desired().proxy.value.empty() && global.track_self_check)
        proxy_lease = global.proxy_restart_lease;
    host_.warden = {*wardens_handoff_, warden::Lease(world_.now, warden_->lease, proxy_lease)};
}

// ---- the operator -----------------------------------------------------------------------------------------

void Daemon::stop(const Desired&) {
    if (first_stop_ == Signal::restart && !desired().ending.keeps_table) world_.fail(host_, "a restart becomes a stop");
}

void Daemon::carry_out(Emit& one) {
    world_.say(&host_, one.event.message);
    world_.note_transition(host_, one.event);
    record(one.event);
}

void Daemon::carry_out(const Reply& reply) {
    const auto caller = callers_.extract(reply.id);
    if (!caller) world_.fail(host_, "a command got two replies");
    if (world_.with_transcript)
        world_.say(&host_, "reply: " + reply.answer.error_text + reply.answer.text.substr(0, 200));
    if (caller.mapped()) caller.mapped()(reply.answer);
}

// ---- the kernel -------------------------------------------------------------------------------------------

void Daemon::configure_ipvs() {
    reconcile_->set_interval(world_.now, desired().config->global.reconcile_interval);
}

// The kernel follows at once, unless it refuses. Then lvsd tries again less and less often.
void Daemon::change_table(engine::Patch patch) {
    world_.check_one_writer(host_, patch, reconcile_->desired());
    ipvs::Table changed;
    bool removes = false;
    for (const auto& [key, service] : patch) {
        const auto known = reconcile_->desired().find(key);
        removes |= !service;
        if (service && (known == reconcile_->desired().end() || !ipvs::diff({{key, *service}}, {*known}, {}).empty()))
            changed.emplace(key, *service);
    }
    if (removes || !changed.empty()) {
        refusals_ = 0;
        last_patch_ = world_.now;
        after(200ms, [this, number = ++patches_, changed] {
            if (number == patches_ && desired().is_running()) world_.check_followed(host_, changed);
        });
    }
    ipvs::Effects effects;
    reconcile_->change_desired(world_.now, std::move(patch), effects);
    perform(effects);
}

void Daemon::carry_out(const ReadTable&) {
    after(world_.delay(5ms), [this] { handle(TableFound{counted_table(host_, std::nullopt)}); });
}

void Daemon::carry_out(ReadServices& read) {
    ipvs::Effects effects;
    reconcile_->reconcile_services(world_.now, std::move(read.keys), effects);
    perform(effects);
}

void Daemon::carry_out(ListSessions& list) {
    after(world_.delay(20ms), [this, departures = list.departures] {
        for (const auto& [departure, forward] : departures)
            host_.listed.insert(departure);
        handle(SessionsListed{});
    });
}

void Daemon::carry_out(const SendConnections& send) {
    after(world_.delay(500ms), [this, id = send.id] { handle(ConnectionsSent{id, ""}); });
}

void Daemon::stop_sync_daemons() {
    if (sync_daemons_ == host_.sync_daemons) host_.sync_daemons.clear();
    sync_daemons_.clear();
}

void Daemon::stop_table() {
    const auto& ending = desired().ending;
    if (!ending.keeps_table)
        if (const auto found = sysctls_.extract("expire_nodest_conn")) host_.has_sysctl = found.mapped() == "1";
    ipvs::Effects effects;
    if (ending.stops_table)
        reconcile_->stop(world_.now, ending.keeps_table ? model::OnStop::keep : model::OnStop::remove, effects);
    perform(effects);
}

void Daemon::read_kernel(const ipvs::Scope& scope) {
    ipvs::Effects effects;
    reconcile_->on_read(world_.now,
                        host_.lacks_module ? fail(std::errc::protocol_not_supported, "no IPVS")
                                           : Result<ipvs::Table>(counted_table(host_, scope)),
                        effects);
    if (!host_.lacks_module && desired().is_running()) {
        if (desired().kernel.value.is_used) {
            sysctls_.try_emplace("expire_nodest_conn", host_.has_sysctl ? "1" : "0");
            host_.has_sysctl = true;
        }
        const auto& wanted = desired().kernel.value.sync_daemons;
        if (host_.sync_daemons.empty() || host_.sync_daemons == sync_daemons_ || host_.sync_daemons == wanted)
            host_.sync_daemons = sync_daemons_ = wanted;
    }
    perform(effects);
    handle(KernelRead{&reconcile_->table(), host_.lacks_module ? ipvs::Scope() : scope});
}

void Daemon::apply(const std::vector<ipvs::Command>& commands) {
    ipvs::ApplyReport report;
    for (const auto& command : commands) {
        const bool sets = command.verb == ipvs::Verb::add_dest || command.verb == ipvs::Verb::set_dest;
        if (sets && command.dest.address.address == host_.refused)
            report.errors.push_back({command, {std::make_error_code(std::errc::invalid_argument), "refused"}});
        else if (!host_.lacks_module)
            world_.change_table(host_, command);
    }
    if (!report.errors.empty() && std::cmp_greater(++refusals_, 10 + (world_.now - last_patch_) / 10s) &&
        !host_.had_no_module)
        world_.fail(host_, "a refused server is tried again and again");
    ipvs::Effects next;
    reconcile_->on_applied(world_.now, std::move(report), next);
    perform(next);
}

void Daemon::perform(const ipvs::Effects& effects) {
    for (const auto& effect : effects) {
        if (const auto* read = std::get_if<ipvs::StartRead>(&effect))
            after(world_.delay(5ms), [this, scope = read->scope] { read_kernel(scope); });
        if (const auto* job = std::get_if<ipvs::StartApply>(&effect))
            after(world_.delay(5ms), [this, commands = job->job.commands] { apply(commands); });
        if (std::holds_alternative<ipvs::Failed>(effect)) ipvs_error_ = "failed";
        if (std::holds_alternative<ipvs::Recovered>(effect)) ipvs_error_.clear();
        is_table_stopped_ |= std::holds_alternative<ipvs::Stopped>(effect);
    }
    if (!effects.empty()) wake();
    const auto due = reconcile_->deadline();
    if (std::exchange(reconcile_timer_, due) == due || !due) return;
    after(*due - world_.now, [this, due] {
        if (reconcile_timer_ != due) return;
        reconcile_timer_.reset();
        ipvs::Effects next;
        reconcile_->advance(world_.now, next);
        perform(next);
    });
}

status::Snapshot Daemon::status() const {
    Readings readings;
    readings.table = &reconcile_->table();
    readings.proxy_totals = totals_;
    readings.daemon.ipvs.last_error = ipvs_error_;
    return director_->status(std::move(readings));
}

// The wall clock of these readings stands still, so no sweep hides a missed change. They lack the kernel's table, whose
// counters only a sweep brings.
std::optional<std::string> Daemon::stale_part() {
    const Readings readings;
    const auto kept = director_->status(readings, service_parts_).services;
    const auto fresh = director_->status(readings).services;

    const auto stale = std::ranges::mismatch(kept, fresh).in2;
    return stale != fresh.end() ? std::optional(stale->name) : std::nullopt;
}

}  // namespace lvs::sim
