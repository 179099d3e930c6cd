// SPDX-License-Identifier: GPL-2.0-or-later
#include "tests/sim/cluster/databases.hpp"

#include <algorithm>
#include <utility>

#include "checkers/checkers.hpp"

namespace lvs::sim {
namespace {

using model::ReportedRole;
using model::ServerCondition;

constexpr std::uint32_t kDatabaseRise = 2, kDatabaseFall = 4;
constexpr std::size_t kDatabaseActions = 8;
constexpr const char* kDatabaseConfig = R"(
[virtual_router.r]
interface = "eth0"
vrid = 51
addresses = ["192.0.2.10/24"]
[virtual_service.db]
address = "192.0.2.10:80"
forward = "nat"
select = "one"
servers = ["{}", "{}", "{}"]
check = {{ kind = "redis", role = "primary", interval = "1s" }}
)";

Endpoint database_at(std::size_t number) {
    return {server_address(static_cast<std::int64_t>(number) + 1), 80};
}

// -1: the server is not in the kernel's table, so it has no sessions.
std::int32_t weight_in(const Host& host, std::size_t number) {
    for (const auto& [key, service] : host.table)
        if (const auto found = service.dests.find({database_at(number)}); found != service.dests.end())
            return found->second.settings.weight;
    return -1;
}

std::string summaries(const status::Snapshot& status) {
    std::string text;
    for (const auto& alert : status.daemon.alerts)
        text += "\n  " + alert.summary;
    return text;
}

}  // namespace

Database::Database(World& world, std::uint64_t seed)
    : world_(world), has_manager_(seed / 8 % 2 != 0), has_positions_(!has_manager_ && seed / 16 % 4 != 3) {
    const auto text = fmt::format(fmt::runtime(kDatabaseConfig), to_string(database_at(0)), to_string(database_at(1)),
                                  to_string(database_at(2)));
    world.valid_ = world.add_files(config::parse(text, "lvsd.toml", checkers::kinds()));
    world.config_ = world.files_.at(world.valid_->hash).config.value();
    world.run_check = [this](Host& host, const engine::CheckWanted& wanted) { run_check(host, wanted); };
    servers_[primary_] = {.is_writable = true, .data = {.system_identifier = 1, .timeline = 1, .lsn = 1}};
}

// ---- the data ---------------------------------------------------------------------------------------------

// Replication is synchronous. A former primary runs ahead, as a VACUUM makes it do.
void Database::write() {
    auto& primary = servers_[primary_];
    if (primary.condition != ServerCondition::gone) primary.data.lsn += 100;

    for (auto& server : servers_) {
        if (server.condition == ServerCondition::gone || &server == &primary) continue;
        if (server.is_writable)
            server.data.lsn += 1000;
        else
            server.data = {.system_identifier = 1, .lsn = primary.data.lsn, .replicates = true};
    }
    world_.at(world_.now + 300ms, [this] { write(); });
}

void Database::boot(Server& server) {
    server.condition = ServerCondition::fine;
    server.data.start_time = static_cast<std::uint64_t>(world_.now.time_since_epoch().count());
    server.data.switch_point.reset();
}

void Database::promote(std::size_t number) {
    auto& next = servers_[number];
    next.is_writable = true;
    next.data = servers_[primary_].data;
    boot(next);
    next.data.switch_point = next.data.lsn;
    ++next.data.timeline;
    primary_ = number;
}

std::optional<model::Position> Database::position_of(std::size_t number) const {
    const auto& server = servers_.at(number);
    if (!has_positions_ || server.data.system_identifier == 0) return std::nullopt;

    auto position = server.data;
    if (!server.is_writable) position = {.system_identifier = 1, .lsn = server.data.lsn, .replicates = true};
    return position;
}

// ---- the checks -------------------------------------------------------------------------------------------

model::Finding Database::finding_of(std::size_t number) const {
    const auto& server = servers_.at(number);
    if (server.condition != ServerCondition::fine) return {server.condition};
    const bool is_denied = server.denies || (has_manager_ && number != primary_);
    const auto role = server.is_writable ? ReportedRole::primary : ReportedRole::replica;
    return {ServerCondition::fine, is_denied ? ReportedRole::not_primary : role,
            has_manager_ ? model::RoleSource::manager : model::RoleSource::server};
}

void Database::run_check(Host& host, const engine::CheckWanted& wanted) {
    auto& check = checks_[{host.number, host.boots, wanted.target}];
    auto& verdict = check.verdict;
    const auto before = verdict;
    const auto number = wanted.target.address.v4() - database_at(0).address.v4();
    const auto finding = finding_of(number);
    const bool passes = finding.role == ReportedRole::primary;
    verdict.reason = "asked";
    if (is_obstacle(finding.condition)) {
        verdict.finding.condition = finding.condition;
    } else {
        check.against = passes == verdict.up ? 0 : check.against + 1;
        if (check.receiver.first == 0 || check.against == (passes ? kDatabaseRise : kDatabaseFall)) {
            verdict.up = passes;
            check.against = 0;
        }
        verdict.finding = finding;
        if (verdict.up) {
            verdict.finding.condition = ServerCondition::fine;
            verdict.role = passes ? engine::Role::primary : engine::Role::unknown;
        } else if (!passes) {
            verdict.role = finding.role == ReportedRole::unknown ? engine::Role::unknown : engine::Role::other;
        }
        if (finding.role != ReportedRole::unknown) verdict.position = position_of(number);
        if (finding.role == ReportedRole::unknown && !verdict.up) verdict.position.reset();
    }
    const std::pair receiver(host.starts, wanted.id);
    if (std::exchange(check.receiver, receiver) != receiver || verdict.up != before.up ||
        verdict.finding != before.finding)
        host.daemon->handle(director::CheckResult{wanted.id, verdict});
    host.daemon->handle(
        director::CheckRun{wanted.id, {.began = world_.now, .passed = passes, .position = verdict.position}, {}});
}

// The checks of one round run at different times.
void Database::tick(Host& host) {
    for (std::size_t number = 0; number < servers_.size(); ++number)
        world_.at(world_.now + world_.delay(900ms), [this, &host, number] {
            if (host.daemon && number < host.daemon->desired().checks.value.size())
                run_check(host,
                          std::next(host.daemon->desired().checks.value.begin(), static_cast<std::ptrdiff_t>(number))
                              ->second);
        });
    world_.at(world_.now + 1s, [this, &host] { tick(host); });
}

// ---- the rules --------------------------------------------------------------------------------------------

void Database::check_tables() {
    for (const auto& host : world_.hosts) {
        if (!is_master_of_first(host)) continue;
        for (std::size_t number = 0; number < servers_.size(); ++number)
            if (servers_[number].is_deposed && servers_[number].condition == ServerCondition::fine &&
                weight_in(host, number) >= 0)
                world_.fail(host, "a write reaches the deposed primary " + to_string(database_at(number)));
        if (protects_sessions_ && weight_in(host, primary_) < 0)
            world_.fail(host, "the sessions of a working primary are closed");
    }
    world_.at(world_.now + 20ms, [this] { check_tables(); });
}

void Database::check_alerts() {
    const auto count = [](const status::Snapshot& status, status::AlertKind kind) {
        return std::ranges::count(status.daemon.alerts, kind, &status::Alert::kind);
    };
    const auto deposed = has_manager_ ? 0 : std::ranges::count_if(servers_, &Server::is_deposed);
    const bool has_obstacle = is_obstacle(servers_[primary_].condition);
    for (const auto& host : world_.hosts) {
        const auto status = host.daemon->status();
        if (count(status, status::AlertKind::deposed) != deposed ||
            (count(status, status::AlertKind::two_primaries) != 0) != (deposed != 0) ||
            (count(status, status::AlertKind::check_refused) != 0) != has_obstacle ||
            (count(status, status::AlertKind::data_loss) != 0 && !has_gone_back_) ||
            count(status, status::AlertKind::server_down) + count(status, status::AlertKind::service_down) != 0)
            world_.fail(host, "the alerts do not fit the database:" + summaries(status));
    }
}

void Database::await_clients(Duration longest) {
    const auto serves = [this](const Host& host) { return is_master_of_first(host) && weight_in(host, primary_) > 0; };
    for (const auto end = world_.now + longest; std::ranges::none_of(world_.hosts, serves); world_.wait(50ms))
        if (world_.now > end) world_.fail(world_.hosts.front(), "the clients do not reach the primary in time");
}

void Database::await_directors() {
    const auto is_ready = [](const Host& host) { return host.daemon && host.daemon->is_idle(); };
    world_.wait(1s);
    for (const auto end = world_.now + 90s; !std::ranges::all_of(world_.hosts, is_ready); world_.wait(1s))
        if (world_.now > end) world_.fail(world_.hosts.front(), "a director does not return");
    world_.wait(10s);
}

// ---- the events -------------------------------------------------------------------------------------------

std::size_t Database::pick_replica(Random& random) {
    const auto number = (primary_ + (random.chance(50) ? 1 : 2)) % servers_.size();
    if (std::exchange(servers_[number], {}).is_writable) world_.wait(3s);
    return number;
}

// One director may miss all of it. The former primary boots as it was.
void Database::fail_over(Random& random) {
    const auto next = pick_replica(random);
    world_.say(nullptr, "the primary dies; next: " + to_string(database_at(next)));
    const bool is_watched = random.chance(50);
    if (auto& host = pick(random, world_.hosts); !is_watched) {
        host.downtime = std::chrono::seconds(random.between(1, 25));
        world_.lose_power(host);
    }
    auto& former = servers_[primary_];
    former.condition = ServerCondition::gone;
    world_.wait(std::chrono::seconds(random.between(0, 6)));
    promote(next);
    if (is_watched && random.chance(30)) {
        world_.say(nullptr, "the standby has only lost its standby.signal");
        --servers_[next].data.timeline;
        boot(servers_[next]);
    }
    await_clients(40s);
    world_.wait(2s);
    former.is_deposed = true;
    boot(former);
    if (random.chance(50)) restart_primary();
}

// The former primary is back before its successor may take clients.
void Database::fail_over_to_unused(Random& random) {
    const auto next = pick_replica(random);
    const auto order = [&](dbus::ServerAction action) {
        world_.hosts.front().daemon->command(
            dbus::OverrideServer{.target = to_string(database_at(next)), .action = action, .force = true});
    };
    world_.say(nullptr, "the primary dies; next, drained: " + to_string(database_at(next)));
    order(dbus::ServerAction::drain);
    auto& former = servers_[primary_];
    former.condition = ServerCondition::gone;
    world_.wait(std::chrono::seconds(random.between(2, 6)));
    promote(next);
    world_.wait(8s);
    former.is_deposed = true;
    boot(former);
    world_.wait(5s);
    order(dbus::ServerAction::enable);
}

// A director returns from a snapshot that is older than the last failover, while the others are off. It has no sessions.
void Database::restore_alone(Random& random) {
    make_replicas();
    world_.wait(5s);
    auto& restored = pick(random, world_.hosts);
    const auto snapshot = restored.handoff;
    const auto former = primary_;
    fail_over(random);
    await_directors();
    world_.say(&restored, "returns alone from a snapshot");
    for (auto& host : world_.hosts) {
        host.downtime = &host == &restored ? 1s : 40s;
        world_.lose_power(host);
    }
    restored.handoff = snapshot;
    restored.may_have_lost_state = true;
    has_gone_back_ = true;
    servers_[former].is_deposed = false;
    const auto watch = [&] {
        for (const auto end = world_.now + 15s; world_.now < end; world_.wait(20ms))
            if (weight_in(restored, former) > 0) world_.fail(restored, "it uses the primary of its snapshot");
    };
    watch();
    if (random.chance(50)) restored.daemon->handle(director::Signal::restart);
    if (random.chance(30)) servers_[former] = {};
    watch();
    if (has_manager_ || !servers_[former].is_writable) await_clients(1s);
    await_directors();
    servers_[former].is_deposed = servers_[former].is_writable;
}

void Database::switch_over(Random& random) {
    const auto next = pick_replica(random);
    world_.say(nullptr, "switchover to " + to_string(database_at(next)));
    servers_[primary_].is_writable = false;
    promote(next);
    await_clients(2500ms);
}

void Database::restart_primary() {
    world_.say(nullptr, "the primary restarts");
    servers_[primary_].condition = ServerCondition::gone;
    world_.wait(20s);
    boot(servers_[primary_]);
}

// A replica returns with an empty database, before the primary stops or after it.
void Database::reinstall(Random& random) {
    auto& empty = servers_[pick_replica(random)];
    world_.say(nullptr, "a replica is installed anew, and the primary restarts");
    empty.condition = ServerCondition::gone;
    world_.at(world_.now + std::chrono::seconds(random.between(0, 15)), [this, &empty] {
        empty = {.is_writable = true, .is_deposed = true, .data = {.system_identifier = 2, .timeline = 1}};
        boot(empty);
    });

    world_.wait(5s);
    restart_primary();
    await_clients(5s);
}

// The data folder moves to a host that has had no server for a while, and back.
void Database::move_folder(Random& random) {
    const auto home = primary_;
    const auto spare = pick_replica(random);
    servers_[spare].condition = ServerCondition::gone;
    world_.wait(5s);
    for (auto& host : world_.hosts)
        host.daemon->handle(director::Signal::restart);  // so that nobody remembers the replica
    await_directors();

    for (const auto next : {spare, home}) {
        world_.say(nullptr, "the data folder moves to " + to_string(database_at(next)));
        servers_[primary_].condition = ServerCondition::gone;
        world_.wait(std::chrono::seconds(random.between(1, 8)));
        servers_[next] = servers_[std::exchange(primary_, next)];
        boot(servers_[next]);
        await_clients(5s);
        world_.wait(5s);
    }
    servers_[spare] = {};
}

// While all directors are off, the deposed primary becomes a replica and gets its role back.
void Database::fail_back_unwatched(Random& random) {
    const auto former = primary_;
    fail_over(random);
    await_directors();

    world_.say(nullptr, "failback without a director");
    for (auto& host : world_.hosts) {
        host.downtime = 10s;
        world_.lose_power(host);
    }
    servers_[former] = {};
    servers_[primary_].is_writable = false;
    promote(former);
}

// The operator gives the primary up, and goes back to a deposed one.
void Database::reinstate(Random& random) {
    const auto was_primary = [](const Server& server) {
        return server.is_deposed && server.data.system_identifier == 1;
    };
    const auto found = std::ranges::find_if(servers_, was_primary);
    if (found == servers_.end()) return;
    world_.say(nullptr, "back to a deposed primary");
    auto& former = servers_[primary_];
    former.condition = ServerCondition::gone;
    primary_ = static_cast<std::size_t>(found - servers_.begin());
    found->is_deposed = false;
    has_gone_back_ = true;
    const dbus::OverrideServer command{to_string(database_at(primary_)), dbus::ServerAction::reinstate};
    if (!has_manager_) pick(random, world_.hosts).daemon->command(command);
    await_clients(15s);
    former = {};
}

void Database::make_replicas() {
    world_.say(nullptr, "the former primaries become replicas");
    for (auto& server : servers_)
        if (server.is_deposed) server = {};
}

void Database::hinder(Random& random) {
    constexpr std::array kConditions{ServerCondition::full, ServerCondition::login_refused, ServerCondition::silent,
                                     ServerCondition::unfit, ServerCondition::fine};
    auto& server = servers_[primary_];
    server.condition = pick(random, kConditions);
    server.denies = server.condition == ServerCondition::fine;
    world_.say(nullptr, fmt::format("the check of the primary has condition {}", static_cast<int>(server.condition)));
    protects_sessions_ = true;
    world_.wait(server.denies ? 1s : 6s);
    server.denies = false;
    auto& host = pick(random, world_.hosts);
    host.downtime = 500ms;
    if (random.chance(50))
        world_.lose_power(host);
    else
        host.daemon->handle(director::Signal::restart);
    await_directors();
    if (is_obstacle(server.condition)) check_alerts();
    if (is_obstacle(server.condition) || server.condition == ServerCondition::silent) await_clients(1s);
    server.condition = ServerCondition::fine;
    world_.wait(4s);
    protects_sessions_ = false;
}

void Database::disturb_directors(Random& random) {
    const auto kind = random.between(0, 3);
    world_.say(nullptr, std::array{"blackout", "partition", "rename", "restart"}.at(static_cast<std::size_t>(kind)));
    if (kind == 2) {
        world_.config_.services.front().name += "x";
        world_.valid_ = world_.add_files(parsed(world_.config_));
        world_.write_files(random, Edit::none);
    }
    for (auto& host : world_.hosts) {
        host.downtime = std::chrono::seconds(random.between(1, 10));
        if (kind == 0) world_.lose_power(host);
        if (kind == 2) host.daemon->command(local_apply(true));
        if (kind == 3) host.daemon->handle(director::Signal::restart);
    }
    world_.is_partitioned = kind == 1;
    world_.had_partition_ |= kind == 1;
    world_.on_partition();
    restart_primary();
    world_.is_partitioned = false;
    world_.on_partition();
}

void Database::run(const std::vector<Action>& actions) {
    for (auto& host : world_.hosts)
        tick(host);
    write();
    check_tables();
    world_.play({});
    await_directors();
    for (std::size_t i = 0; i < std::min(actions.size(), kDatabaseActions); ++i) {
        Random random(actions[i].seed);
        const auto kind = random.between(0, has_positions_ ? 13 : 10);
        if (kind <= 1) fail_over(random);
        if (kind == 2) fail_over_to_unused(random);
        if (kind == 3) switch_over(random);
        if (kind == 4) reinstate(random);
        if (kind == 5) make_replicas();
        if (kind == 6 || kind == 7) hinder(random);
        if (kind == 8 || kind == 9) disturb_directors(random);
        if (kind == 10) restore_alone(random);
        if (kind == 11) reinstall(random);
        if (kind == 12) move_folder(random);
        if (kind == 13) fail_back_unwatched(random);
        await_directors();
        await_clients(10s);
        check_alerts();
    }
}

}  // namespace lvs::sim
