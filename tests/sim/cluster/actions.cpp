// SPDX-License-Identifier: GPL-2.0-or-later
//
// The actions of operators, machines, servers and clients.
#include <algorithm>
#include <boost/json.hpp>

#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

constexpr std::array kKindNames{"reload",
                                "plan and apply",
                                "restart",
                                "restart with another file",
                                "stop",
                                "crash",
                                "power loss",
                                "server command",
                                "router command",
                                "leave or join",
                                "add or remove a server",
                                "rollback",
                                "confirm",
                                "change the key",
                                "a server fails or recovers",
                                "a name changes",
                                "the name server fails or recovers",
                                "clients connect",
                                "clients leave",
                                "the disk fails or recovers",
                                "the state file is cut",
                                "another program changes the table",
                                "the module goes or comes",
                                "the network splits or heals",
                                "a connection fails",
                                "the kernel refuses a server, or takes it again"};
static_assert(kKindNames.size() == static_cast<std::size_t>(Action::Kind::count));

}  // namespace

using Kind = Action::Kind;
using dbus::RouterAction;
using dbus::ServerAction;

dbus::Command local_apply(bool force) {
    return dbus::Apply{.force = force, .rollout = {.scope = dbus::Scope::local}};
}

struct MotifStep {
    Kind kind;
    Duration longest_pause;
    Edit edit = Edit::any;
};
// Orders of actions that have had faults, and that chance alone makes too rarely.
static const std::vector<std::vector<MotifStep>> kMotifs{
    {{Kind::reload, 80ms}, {Kind::restart, 8s}},
    {{Kind::disk_fails, 5ms}, {Kind::reload, 300ms}, {Kind::restart_edited, 8s}},
    {{Kind::connect, 5ms}, {Kind::restart, 8s}, {Kind::server_command, 60s}},
    {{Kind::server_command, 300ms},
     {Kind::reload, 8s, Edit::remove_overridden},
     {Kind::planned_reload, 5ms, Edit::undo}},
    {{Kind::router_command, 2s}, {Kind::router_command, 8s}, {Kind::reload, 8s, Edit::virtual_mac}},
    {{Kind::server_command, 300ms}, {Kind::dns_changes, 60s}},
    {{Kind::kernel_refuses, 5ms}, {Kind::reload, 50ms}, {Kind::server_command, 20ms}, {Kind::reload, 8s}}};

// Each history has a random subset of the kinds, and half of them repeat a motif. Half of the other actions begin while
// the last one is unfinished.
std::vector<Action> history_of(std::uint64_t seed) {
    Random random(~seed);
    std::vector<Kind> kinds{Kind::reload, Kind::reload, Kind::reload, Kind::connect, Kind::connect};
    if (has_link(seed)) kinds.insert(kinds.end(), {Kind::stop, Kind::server_command, Kind::connect});  // for catch-ups
    if (has_link(seed) && random.chance(50))
        kinds.insert(kinds.end(), {Kind::server_fails, Kind::server_fails, Kind::power_loss});  // for choices
    if (has_key(seed)) kinds.insert(kinds.end(), {Kind::server_command, Kind::server_command, Kind::partition});
    if (has_snapshots(seed)) kinds.insert(kinds.end(), {Kind::power_loss, Kind::power_loss, Kind::rollback});
    const auto percent = pick(random, std::array{15, 30, 50});
    for (std::uint8_t kind = 0; kind < static_cast<std::uint8_t>(Kind::count); ++kind)
        if (random.chance(percent)) kinds.push_back(Kind{kind});
    std::vector<Action> out(30);
    for (auto& action : out) {
        const auto longest = random.chance(50) ? (random.chance(50) ? 5ms : 300ms) : 8000ms;
        action = {pick(random, kinds), random.next(), Duration(random.between(0, Duration(longest).count()))};
    }
    const auto& motif = pick(random, kMotifs);
    for (std::size_t start = 0, end = random.chance(50) ? out.size() : 0; start < end; start += 6)
        for (auto at = start; const auto& [kind, longest, wanted] : motif)
            out[at++] = {kind, random.next(), Duration(random.between(0, longest.count())), wanted};
    return out;
}

void World::play(const std::vector<Action>& actions) {
    write_files(delays_, Edit::none);
    certificates.renew_files();
    for (auto& host : hosts)
        start(host);
    wait(10s);
    if (is_replicated && hosts.front().key.empty()) make_cluster();
    for (const auto& action : actions) {
        if (has_snapshots_) age_machines();
        certificates.act(action.seed);
        act(action);
        disturb_etcd();
        wait(action.pause);
        for (auto& host : hosts)
            check_status(host);
        check_no_failback();
    }
}

void World::run(const std::vector<Action>& actions) {
    play(actions);
    heal();
    certificates.heal();
    certificates.check_end();
    for (auto& host : hosts)
        check_settled(host);
    if (is_replicated) check_same_overrides();
    check_masters();
    check_no_failback();
    for (auto& host : hosts)
        check_transitions(host);
    check_same_choices();
    if (focus_ % 2 == 1) try_changes();
    if (focus_ % 4 == 0) break_paths(hosts.front());
    if (auto& host = hosts.front(); host.had_refusal()) {  // a stop must not leave a refused service
        host.refused = server_address(1);
        change_table_behind(host, delays_);
        wait(12s);
    }
    say(nullptr, "stop all");
    is_over = true;
    for (auto& host : hosts)
        host.daemon->handle(director::Signal::stop);
    wait(15s);
    for (auto& host : hosts)
        check_stopped(host);
}

// Each service keeps one server.
void World::remove_overridden(model::Config& config) const {
    for (auto& service : config.services) {
        const auto has_override = [&](const model::RealServer& server) {
            return std::ranges::any_of(hosts, [&](const Host& host) {
                return host.daemon &&
                       host.daemon->desired().handoff->overrides.contains({service.name, server.address});
            });
        };
        const auto found = std::ranges::find_if(service.servers, has_override);
        if (found != service.servers.end() && service.servers.size() > 1 && service.routes.empty())
            service.servers.erase(found);
    }
}

cluster::Blob World::edited_files(Random& random, Edit wanted) {
    if (wanted == Edit::any && random.chance(15)) wanted = Edit::undo;
    auto next = config_;
    if (wanted == Edit::undo) {
        say(nullptr, "edit: undo");
        next = former_;
    } else if (wanted == Edit::remove_overridden) {
        say(nullptr, "edit: remove servers that have an override");
        remove_overridden(next);
    } else if (wanted == Edit::virtual_mac) {
        say(nullptr, "edit: virtual MAC");
        next.routers.front().virtual_mac = !next.routers.front().virtual_mac;
    } else {
        for (int count = random.chance(75) ? 1 : 3; count > 0; --count)
            say(nullptr, "edit: " + edit(next, random, focus_));
    }
    served_.clear();
    const auto out = add_files(parsed(next));
    const auto& loaded = files_.at(out->hash);
    if (loaded.config) {
        former_ = std::exchange(config_, *loaded.config);
        valid_ = out;
    } else {
        say(nullptr, "invalid: " + loaded.diagnostics.front().message);
    }
    return out;
}

void World::write_files(Random& random, Edit wanted) {
    const auto files = wanted == Edit::none ? valid_ : edited_files(random, wanted);
    allow_return(files);
    for (auto& host : hosts) {
        host.files = files;
        host.before_edit.reset();
    }
}

void World::act(const Action& action) {
    Random random(action.seed);
    auto& host = pick(random, hosts);
    auto* daemon = host.daemon.get();
    const auto kind = action.kind;
    if (kind >= Kind::server_fails) return disturb(kind, host, random);
    if (!uses_rollouts && (kind == Kind::reload || kind == Kind::restart_edited)) write_files(random, action.edit);
    if (daemon == nullptr) return;
    say(nullptr, fmt::format("{} on d{}", kKindNames.at(static_cast<std::size_t>(kind)), host.number));
    if (kind >= Kind::restart && kind <= Kind::power_loss) {
        host.downtime = Duration(random.between(1, Duration(random.chance(80) ? 1s : 15s).count()));
        const auto is_ready = [](const Host& each) { return each.daemon && each.daemon->is_idle(); };
        if (!std::ranges::all_of(hosts, is_ready)) served_.clear();  // perhaps no running lvsd knows the choice
    }
    if (uses_rollouts && (kind == Kind::reload || kind == Kind::planned_reload))
        return apply_everywhere(host, random, action.edit);
    if (kind >= Kind::added_server) return command_cluster(kind, host, random);
    if (kind == Kind::reload)
        for (auto& each : hosts) {
            if (!each.daemon || (&each != &host && random.chance(30))) continue;
            random.chance(30) ? each.daemon->handle(director::Signal::reload)
                              : each.daemon->command(random.chance(10) ? dbus::Command(dbus::Plan{})
                                                                       : local_apply(random.chance(70)));
        }
    if (kind == Kind::planned_reload) planned_reload(host, random, action.edit);
    if (kind == Kind::restart || kind == Kind::restart_edited) daemon->handle(director::Signal::restart);
    if (kind == Kind::stop) daemon->handle(director::Signal::stop);
    if (kind == Kind::crash && daemon->desired().phase != director::Phase::exited) {
        host.has_crashed = true;
        daemon->leave_warden();
        end(host);
    }
    if (kind == Kind::power_loss) lose_power(host);
    if (kind == Kind::power_loss && has_snapshots_) replace_disk(host, random);
    if (const bool is_for_all = random.chance(is_replicated ? 15 : 50); kind == Kind::server_command)
        for (auto& each : hosts)
            if (each.daemon && (is_for_all || &each == &host)) command_server(each, random);
    if (kind == Kind::router_command) command_router(host, random);
    if (kind == Kind::member_command) daemon->command(random.chance(50) ? dbus::Command(dbus::Leave{}) : dbus::Join{});
}

void World::disturb(Kind kind, Host& host, Random& random) {
    const auto number = random.between(1, kServers);
    say(nullptr, fmt::format("{} ({}, d{})", kKindNames.at(static_cast<std::size_t>(kind)), number, host.number));
    if (kind == Kind::server_fails) {
        disturbed_.insert(server_address(number));
        if (dead.erase(server_address(number)) == 0) dead.insert(server_address(number));
        for (auto& each : hosts)
            if (each.daemon) each.daemon->recheck(delay(3s));
    }
    if (kind == Kind::dns_changes) {  // to an address that no other server has
        auto& address = dns[host_name(number)];
        disturbed_.insert(address);
        address = server_address(address == server_address(number) ? number + 10 : number);
        disturbed_.insert(address);
    }
    if (kind == Kind::dns_fails) {
        dns_fails = !dns_fails;
        denies_names = number % 3 == 0;
        had_dns_fault_ |= dns_fails;
    }
    if (kind == Kind::connect) connect(host, random);
    if (kind == Kind::disconnect) {
        host.connections.clear();
        host.requests.clear();
        end_sessions(host, true);
    }
    if (kind == Kind::disk_fails) {
        host.disk = host.disk != Host::Disk::works ? Host::Disk::works
                    : random.chance(50)            ? Host::Disk::full
                                                   : Host::Disk::slow;
        host.had_bad_disk = true;
    }
    if (kind == Kind::file_damaged && host.handoff && director::parse_handoff(*host.handoff, {}).damage.empty())
        host.handoff->resize(host.handoff->size() - 3);
    if (kind == Kind::foreign_change) change_table_behind(host, random);
    if (kind == Kind::module_missing && host.connections.empty()) {
        host.lacks_module = !host.lacks_module;
        host.had_no_module = true;
        host.table.clear();
    }
    if (kind == Kind::partition && is_replicated && random.chance(30)) {
        network_cuts.clear();
        cut_network(host, random.chance(80) ? 0 : 1, random);
    } else if (kind == Kind::partition) {
        had_partition_ |= is_partitioned = !is_partitioned;
        on_partition();
    }
    if (kind == Kind::connection_fails) fail_connection(host, random);
    if (kind == Kind::kernel_refuses) {
        host.refused = host.refused ? std::nullopt : std::optional(server_address(number));
        if (host.refused) host.once_refused.insert(*host.refused);
    }
}

// lvsd must repair this within its interval, however busy it is.
void World::change_table_behind(Host& host, Random& random) {
    constexpr std::uint32_t kForeign = 7;  // no edit gives this threshold
    if (host.table.empty()) return;
    for (auto& [key, dest] : pick(random, host.table).second.dests)
        dest.settings.upper_threshold = kForeign;
    host.foreign_change = now;
    if (!host.daemon || !host.daemon->desired().is_serving()) return;
    const auto interval = host.daemon->desired().config->global.reconcile_interval;
    at(now + interval + 1s, [this, &host, interval, start = host.starts, when = now] {
        if (!host.daemon || host.starts != start || host.foreign_change != when || host.had_no_module ||
            host.had_refusal())
            return;
        const auto& desired = host.daemon->desired();
        if (!desired.is_serving() || desired.config->global.reconcile_interval != interval) return;
        for (const auto& command : ipvs::diff(*desired.table, host.table, {}))
            if (command.verb == ipvs::Verb::set_dest && command.dest_settings.upper_threshold != kForeign &&
                host.table.at(command.service).dests.at(command.dest).settings.upper_threshold == kForeign)
                fail(host, "the change of another program stays in the table");
    });
}

void World::connect(Host& host, Random& random) {
    // The kernel may still give clients to a server whose drain has begun long ago.
    const auto is_stale = [&host](const ipvs::ServiceKey& key, const Endpoint& server) {
        return host.removed.contains({key, server}) || server.address == host.refused;
    };
    for (const auto& [key, service] : host.table)
        for (const auto& [at, dest] : service.dests)
            if (takes_connections(host, key, at.address) && host.connections.size() < 30 && random.chance(70))
                host.connections.push_back(
                    {key, at.address, now, is_stale(key, at.address) ? std::optional(Time{}) : std::nullopt});
    if (host.daemon && host.daemon->desired().is_serving())
        for (const auto& service : host.daemon->status().services)
            for (const auto& server : service.servers)
                if (service.has_routes() && server.effective_weight > 0)
                    host.requests.emplace(
                        std::pair(ipvs::AddressKey{ipvs::Protocol::tcp, service.addresses.front()}, server.address),
                        host.starts);
    if (host.daemon && host.daemon->desired().is_serving()) open_sessions(host);
    on_config(host);
}

void World::fail_connection(Host& host, Random& random) {
    if (!host.daemon || host.table.empty()) return;
    const auto& [key, service] = pick(random, host.table);
    if (service.dests.empty()) return;
    const auto& server = pick(random, service.dests).first;
    disturbed_.insert(server.address.address);
    host.daemon->handle(director::ConnectionsFailed{{{key, server}}});
}

// The connections of other directors can also arrive for a server that fails its checks here.
bool World::takes_connections(const Host& host, const ipvs::ServiceKey& key, const Endpoint& address) const {
    if (host.table.at(key).dests.at({address}).settings.weight > 0) return true;
    if (!host.daemon || !host.daemon->is_idle() || !dead.contains(address.address)) return false;
    const auto& desired = host.daemon->desired();
    const auto [service, server] = find_server(*desired.config, key, address);
    return server != nullptr && !desired.handoff->overrides.contains({service->name, address});
}

void World::lose_power(Host& host) {
    ++host.boots;
    if (is_replicated && !has_snapshots_ && delays_.chance(30))
        host.clock_error = std::chrono::hours(delays_.between(-48, 48));
    cut_wires(host, true);
    host.table.clear();
    host.connections.clear();
    host.requests.clear();
    host.sync_daemons.clear();
    host.has_sysctl = false;
    host.blocked = {};
    host.exports = {};
    host.routers.clear();
    host.trackers.clear();
    host.warden.reset();
    host.spare.reset();
    host.spare_store.reset();
    end(host);
}

// ---- the operator -----------------------------------------------------------------------------------------

// Once the cluster is at rest: plan, apply, and watch whether the plan was right.
void World::planned_reload(Host& host, Random& random, Edit wanted) {
    wait(35s);
    const auto is_idle = [](const Host& each) {
        return each.daemon && each.daemon->is_idle() && !each.lacks_module && !each.refused;
    };
    if (!std::ranges::all_of(hosts, is_idle) || dns_fails || host.disk != Host::Disk::works) return;
    write_files(random, wanted);
    const auto promises = std::make_shared<bool>();
    const auto plan = std::make_shared<std::string>();
    const auto absent = absent_overrides(host);
    host.daemon->command(dbus::Plan{}, [promises, plan](const dbus::Answer& answer) {
        if (answer.error) return;
        *plan = answer.text;
        const auto notice = boost::json::parse(answer.text).at("notice").as_string();
        *promises = notice.empty() || notice == "Clients would notice nothing.";
    });
    wait(2s);
    if (*promises) promise_ = offered();
    // A master that has no server for a service yields to a member that gets one.
    for (const auto& other : hosts) {
        if (!promise_ || !is_replicated || &other == &host) continue;
        const auto is_unserved = [](const auto& service) { return service.state >= engine::ServiceState::sorry; };
        if (std::ranges::none_of(other.daemon->status().services, is_unserved)) continue;
        const auto role = fmt::format("d{} as master", other.number);
        std::erase_if(*promise_, [&role](const std::string& thing) { return thing.starts_with(role); });
    }
    host.daemon->command(local_apply(false), [this, &host, promises](const dbus::Answer& answer) {
        if (*promises && answer.error) fail(host, "a harmless reload is refused: " + answer.error_text);
    });
    wait(8s);
    check_promise();
    promise_.reset();
    if (host.daemon && !plan->empty()) check_revived(host, absent, *plan);
}

void World::command_server(Host& host, Random random) {
    const auto& services = host.daemon->desired().config->services;
    if (services.empty()) return;
    const auto& service = pick(random, services);
    if (service.servers.empty()) return;
    const auto& server =
        service.sorry_server && random.chance(20) ? *service.sorry_server : pick(random, service.servers);
    constexpr std::array kActions{ServerAction::drain, ServerAction::drain, ServerAction::drain, ServerAction::enable,
                                  ServerAction::weight};
    const auto& action = pick(random, kActions);
    const bool drains = action == ServerAction::drain;
    const auto name = name_of(service, server);
    dbus::OverrideServer command{service.name + "/" + name.second, action, 3};
    command.force = true;  // changes.cpp tries the guard
    if (random.chance(20)) command.timeout = 5s;
    if (random.chance(20) || command.action == ServerAction::weight) command.expires = 10s;
    if (drains && random.chance(30)) command.timeout = 1us;  // drain --now
    // Under its host name, the server can get any of these addresses.
    for (const auto& address :
         {server.address.address, dns.contains(server.host) ? dns.at(server.host) : server.address.address}) {
        disturbed_.insert(address);
        if (command.timeout != Duration{}) cuttable_.insert(address);
    }
    say(nullptr, fmt::format("{} {}", to_string(command.action), command.target));
    if (is_replicated && random.chance(3)) command.is_local = true;
    if (is_replicated) return order_everywhere(host, name, command, drains && service.sorry_server != server);
    if (command.action != ServerAction::weight) host.overrides.erase(name);
    const auto generation = host.daemon->desired().checks.generation;
    const bool lasts = command.expires == Duration{} && host.daemon->is_idle();
    host.daemon->command(command, [&host, name, drains, generation, lasts,
                                   is_weight = command.action == ServerAction::weight](const dbus::Answer& answer) {
        if (!is_weight) host.overrides.erase(name);
        if (lasts && !answer.error && host.daemon->is_idle() && host.daemon->desired().checks.generation == generation)
            host.overrides[name] = drains;
    });
}

void World::command_router(Host& host, Random& random) {
    const auto routers = identities_of(host.daemon->desired().config->routers);
    if (routers.empty()) return;
    const auto& [name, elections] = pick(random, routers);
    const auto action = pick(random, dbus::kRouterActions).value;
    say(nullptr, fmt::format("{} {}", to_string(action), name));
    host.holds.erase(elections.front());
    const auto generation = host.daemon->desired().config_generation;
    host.daemon->command(dbus::OverrideRouter{name, action},
                         [&host, action, generation, election = elections.front()](const dbus::Answer& answer) {
                             host.holds.erase(election);
                             if (!answer.error && (action == RouterAction::hold || action == RouterAction::release) &&
                                 host.daemon->is_idle() && host.daemon->desired().config_generation == generation)
                                 host.holds[election] = action == RouterAction::hold;
                         });
}

// Ends all faults, and gives all directors the same configuration.
void World::heal() {
    say(nullptr, "heal");
    dead.clear();
    network_cuts.clear();
    dns_fails = is_partitioned = false;
    is_healed_ = true;
    on_partition();
    for (auto& host : hosts) {
        host.disk = Host::Disk::works;
        host.lacks_module = false;
        host.refused.reset();
        host.connections.clear();
        host.requests.clear();
        end_sessions(host, true);
        host.downtime = {};
        if (host.daemon) host.daemon->recheck(1s);
    }
    wait(uses_rollouts ? 90s : 45s);
    for (auto& host : hosts)
        if (!host.daemon || !host.daemon->desired().is_ready()) fail(host, "lvsd does not become ready");
    join_clones();
    if (uses_rollouts) resolve_forks();
    check_agreement();
    write_files(delays_, Edit::none);
    for (auto& host : hosts) {
        check_status(host);
        host.daemon->command(local_apply(true));
    }
    wait(2s);
    for (auto& host : hosts) {
        host.holds.clear();
        host.daemon->command(dbus::Join{});
        auto routers = host.daemon->desired().handoff->held;
        for (const auto& router : config_.routers)
            routers.insert(router.name);
        for (const auto& router : routers)
            host.daemon->command(dbus::OverrideRouter{router, dbus::RouterAction::release});
    }
    wait(25s);
}

}  // namespace lvs::sim
