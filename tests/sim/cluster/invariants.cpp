// SPDX-License-Identifier: GPL-2.0-or-later
//
// The rules that hold in every history. daemon.cpp checks the replies, the readiness, and that a restart keeps the addresses.
#include <algorithm>

#include "lvsd/balancing/engine/convert.hpp"
#include "lvsd/config/model/weight_zero.hpp"
#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

// A client can connect between a read of the table and the change that follows from it.
constexpr Duration kRace = 100ms;

template <class Take>
void each_server(const model::VirtualService& service, Take take) {
    std::ranges::for_each(service.servers, take);
    if (service.sorry_server) take(*service.sorry_server);
}

bool is_sorry(const model::VirtualService& service, const model::RealServer& server) {
    return service.sorry_server && &*service.sorry_server == &server;
}

bool starts_down(const model::RealServer& server) {
    return std::ranges::count(server.checks, model::Health::down, &model::Check::start) != 0;
}

// No setting keeps this server from serving while it is healthy.
bool is_plain(const model::VirtualService& service, const model::RealServer& server) {
    return service.runs_on(model::Planes::ipvs) && service.active == model::Active::always && service.quorum <= 1 &&
           service.select == model::Select::all && server.tier == 0 && server.weight.value() > 0 &&
           !is_sorry(service, server);
}

// A real server may take the place of the sorry server.
void add_route(std::set<std::string>& out, const Host& host, const Endpoint& address, const proxy::Route& route,
               const proxy::PoolConfig& pool) {
    const auto name = fmt::format("HTTP {}{} on d{}", to_string(address), name_of(route.match), host.number);
    for (const auto& member : pool.servers) {
        if (member.weight == 0) continue;
        out.insert(name);
        const auto [service, server] =
            find_server(*host.daemon->desired().config, ipvs::AddressKey{ipvs::Protocol::tcp, address}, member.address);
        if (server != nullptr && !is_sorry(*service, *server)) out.insert(name + " by " + to_string(member.address));
    }
}

// With a quorum of 1, a route sends new clients to its healthy servers of the lowest tier, whatever other routes have.
// Only a route with a cookie has a server with sessions, and only while that server drains.
bool has_right_servers(const model::VirtualService& service, const status::Service& shown,
                       const proxy::PoolConfig& pool, bool is_sticky, const std::vector<model::PoolServer>& servers) {
    std::map<std::uint8_t, std::set<Endpoint>> healthy;  // by tier
    for (const auto& use : servers) {
        const auto& address = use.endpoint();
        const auto& server = *std::ranges::find(shown.servers, address, &status::Server::address);
        const auto member = std::ranges::find(pool.servers, address, &proxy::Member::address);
        const bool has_sessions = member != pool.servers.end() && member->has_sessions;
        if (has_sessions != (server.reason.contains("sticky sessions") && is_sticky)) return false;
        if (server.state != model::ServerState::up && server.state != model::ServerState::standby) continue;
        if (!server.overrides.empty()) return true;  // it has another weight
        const auto& given = *std::ranges::find(service.servers, address, &model::RealServer::address);
        if (use.weight.value_or(given.weight).value() > 0) healthy[use.tier.value_or(given.tier)].insert(address);
    }
    std::set<Endpoint> used;
    for (const auto& member : pool.servers)
        if (member.weight != 0) used.insert(member.address);
    if (service.quorum > 1 || service.panic_threshold != 0 || service.active != model::Active::always) return true;
    return healthy.empty() || used == healthy.begin()->second;
}

// A healthy cluster has no alert. But overrides and checks that cannot pass take servers out, and a file can give a
// server one tier by its name and another by its address.
bool is_expected(const status::Alert& alert, const model::ListFaults& list_faults) {
    if (alert.kind == status::AlertKind::server_down || alert.kind == status::AlertKind::service_down) return true;

    const auto is_shown = [&alert](const std::string& conflict) { return alert.detail.contains(conflict); };
    return std::ranges::any_of(list_faults.conflicts, is_shown);
}

}  // namespace

std::pair<const model::VirtualService*, const model::RealServer*> find_server(
    const model::Config& config, const ipvs::ServiceKey& key, const Endpoint& address,
    const std::map<std::string, IpAddress>* dns) {
    for (const auto& service : config.services) {
        if (std::ranges::count(engine::service_keys(service), key) == 0) continue;
        const model::RealServer* found = nullptr;
        each_server(service, [&](const model::RealServer& server) {
            const auto* entry = std::get_if<ipvs::AddressKey>(&key);
            const auto port = server.follows_port && entry != nullptr ? entry->address.port : server.address.port;
            if (port != address.port) return;

            const bool has_name = dns != nullptr && !server.host.empty() && dns->at(server.host) == address.address;
            if (server.address.address == address.address || (found == nullptr && has_name)) found = &server;
        });
        return {&service, found};
    }
    return {};
}

ServerName name_of(const model::VirtualService& service, const model::RealServer& server) {
    return {engine::service_keys(service),
            server.host.empty() ? to_string(server.address) : fmt::format("{}:{}", server.host, server.address.port)};
}

// ---- what the invariants remember -------------------------------------------------------------------------

void World::on_start(Host& host, const director::Handoff& recovered) {
    if (host.spare && recovered.serial < director::parse_handoff(*host.spare, {}).handoff.serial)
        fail(host, "the spare copy of the handoff is not used");
    // A crash has undone a reload that had reached neither the disk nor the kernel, so the former drain goes on.
    for (auto& each : host.connections)
        if (recovered.serial < host.last_serial && !each.removed &&
            host.table.at(each.service).dests.at({each.server}).settings.weight == 0)
            each.removed = each.was_removed;
    if (recovered.serial >= host.last_serial || !host.had_bad_disk) return;
    host.may_have_lost_state = true;  // neither the disk nor a warden had it
    host.overrides.clear();
    host.holds.clear();
}

// The model of the operator's commands follows only the things that a new configuration leaves as they are.
void World::on_config(Host& host) {
    if (!host.daemon || host.daemon->desired().config_generation == 0) return;
    const auto& config = *host.daemon->desired().config;
    std::set<ServerName> servers;
    for (const auto& service : config.services) {
        const auto may_fail = [this](const model::RealServer& server) {
            return !works(server, server.address) || starts_down(server);
        };
        // Persistent clients would stay with a failed server, so lvsd removes that whatever `on_failure` says.
        const auto harm = model::harm_of_weight0(service, config.global.expire_quiescent_template);
        const bool removes = service.on_failure == model::OnFailure::remove || harm == model::ZeroHarm::keeps_sessions;
        const bool cuts = (removes && std::ranges::any_of(service.servers, may_fail)) ||
                          model::refuses_at_zero(service) || service.select == model::Select::one ||
                          service.active == model::Active::master || service.runs_on(model::Planes::proxy);
        for (const auto& key : engine::service_keys(service)) {
            auto& shortest = host.shortest_drain.try_emplace(key, service.drain_timeout).first->second;
            shortest = std::min(shortest, cuts ? Duration{} : service.drain_timeout);
            if (removes) host.removing.insert(key);
        }
        each_server(service, [&](const model::RealServer& server) {
            servers.insert(name_of(service, server));
            if (!works(server, server.address))
                disturbed_.insert(server.address.address);  // its next check begins as down
        });
        // With its new name, a service gets the overrides of those servers that the former bearer of the name has lost.
        if (const auto keys = engine::service_keys(service);
            std::exchange(host.names[keys], service.name) != service.name)
            std::erase_if(host.overrides,
                          [&keys](const auto& entry) { return entry.first.first == keys && !entry.second; });
    }
    follow_sessions(host);
    std::erase_if(host.requests, [&config](const auto& entry) {
        const auto [service, server] = find_server(config, entry.first.first, entry.first.second);
        return server == nullptr || service->runs_on(model::Planes::layer4) ||
               engine::service_keys(*service).front() != entry.first.first;
    });
    std::erase_if(host.overrides, [&servers](const auto& entry) { return !servers.contains(entry.first); });
    if (std::exchange(host.servers, servers) != servers) ++order_count_;
    std::erase_if(drains_, [&servers](const auto& entry) { return !servers.contains(entry.first); });
    for (const auto& [key, entry] : host.table)
        for (const auto& [at, dest] : entry.dests)
            if (const auto [service, server] = find_server(config, key, at.address);
                dest.settings.weight > 0 &&
                (server == nullptr
                     ? find_server(*host.daemon->desired().written, key, at.address, &dns).second == nullptr
                     : !is_plain(*service, *server)))
                host.removed.emplace(key, at.address);
    const auto routers = identities_of(config.routers);
    std::erase_if(host.holds, [&routers](const auto& entry) {
        return std::ranges::none_of(routers, [&](const auto& router) { return router.keys.front() == entry.first; });
    });
    std::erase_if(host.connections, [&](const Connection& each) {  // the sorry server's are cut when it is not needed
        const auto [service, server] = find_server(config, each.service, each.server);
        return each.opened == now && server != nullptr && is_sorry(*service, *server);
    });
    for (auto& connection : host.connections) {
        const auto [service, server] = find_server(config, connection.service, connection.server);
        if (server != nullptr && !is_sorry(*service, *server)) {
            const auto removed = std::exchange(connection.removed, std::nullopt);
            if (removed) connection.was_removed = removed;
            if (removed && now + kRace >= *removed + host.shortest_drain[connection.service]) connection.returned = now;
        } else if (!connection.removed) {
            connection.removed = connection.opened == now ? Time{} : now;  // its drain began earlier
        }
    }
}

// ---- while it runs ----------------------------------------------------------------------------------------

void World::check_command(Host& host, const ipvs::Command& command) {
    using enum ipvs::Verb;
    const auto& desired = host.daemon->desired();
    if (desired.is_ending() && !desired.ending.keeps_table) return;
    // A sorry server can become superfluous just before a reload makes it a real server.
    if (const auto [service, server] = find_server(*desired.config, command.service, command.dest.address);
        command.verb == add_dest && server != nullptr && is_sorry(*service, *server))
        host.removed.emplace(command.service, command.dest.address);
    // With plain NAT, the clients of such a server would get no answer.
    if (const auto [service, server] = find_server(*desired.config, command.service, command.dest.address);
        command.verb == add_dest && server != nullptr && server->forward == model::Forward::fullnat &&
        host.has_our_module && server->sources.empty() && desired.table->contains(command.service))
        fail(host, "a server with full NAT gets no source address");
    if (command.dest_settings.idle_seconds != 0 && !host.has_our_module)
        fail(host, "the kernel's module gets an idle timeout, which it would never show");
    const auto entry = host.table.find(command.service);
    if (entry == host.table.end() || command.verb == add_dest || command.verb == set_service) return;
    for (const auto& [at, dest] : entry->second.dests) {
        if (command.verb != delete_service && at != command.dest) continue;
        const auto what = [&, &address = at.address] {
            return fmt::format("{} of {}", to_string(address), ipvs::to_string(command.service));
        };
        // A healthy server keeps its weight, unless a setting demands otherwise.
        const auto [service, server] = find_server(*desired.written, command.service, at.address, &dns);
        const bool loses = dest.settings.weight > 0 && (command.verb != set_dest || command.dest_settings.weight == 0);
        if (loses && host.removed.erase({command.service, at.address}) == 0 && server != nullptr &&
            is_plain(*service, *server) && works(*server, at.address) && !disturbed_.contains(at.address.address) &&
            !had_dns_fault_ && !host.may_have_lost_state)
            fail(host, "the healthy server " + what() + " loses its weight");
        // No connection is cut before its drain deadline.
        if (command.verb == set_dest || cuttable_.contains(at.address.address) || host.may_have_lost_state) continue;
        if (host.removing.contains(command.service) && (disturbed_.contains(at.address.address) || had_dns_fault_))
            continue;
        const auto timeout = host.shortest_drain[command.service];
        for (const auto& connection : host.connections)
            if (connection.service == command.service && connection.server == at.address && timeout > Duration{} &&
                now - std::max(connection.opened, connection.returned) > kRace &&
                now + kRace < connection.removed.value_or(now) + timeout)
                fail(host, "a connection to " + what() + " is cut");
    }
}

// A tracker of a service fails only if no server works.
void World::check_tracker(Host& host, const std::string& name) {
    const auto& config = *host.daemon->desired().config;
    const auto tracker = std::ranges::find(config.trackers, name, &model::Tracker::name);
    if (tracker == config.trackers.end() || had_dns_fault_ || host.may_have_lost_state) return;
    if (tracker->kind != model::TrackerKind::service) return;
    const auto& service = *std::ranges::find(config.services, tracker->target, &model::VirtualService::name);
    for (const auto& server : service.servers)
        if (is_plain(service, server) && works(server, server.address) &&
            !disturbed_.contains(server.address.address) && !starts_down(server))
            fail(host,
                 fmt::format("the tracker of {} fails, although {} works", service.name, to_string(server.address)));
}

void World::check_followed(Host& host, const ipvs::Table& desired) {
    if (host.had_no_module || (host.foreign_change && now - *host.foreign_change < 1min)) return;
    for (const auto& command : ipvs::diff(desired, host.table, {}))
        if (command.dest.address.address != host.refused &&
            (!host.once_refused.contains(command.dest.address.address) || command.verb == ipvs::Verb::delete_dest))
            fail(host, "the kernel still waits for: " + to_string(command));
}

bool World::works(const model::RealServer& server, const Endpoint& address) const {
    return std::ranges::all_of(server.checks, [&](const model::Check& check) {
        return passes({address.address, check.port.value_or(address.port)});
    });
}

// A server that drains has an entry for the master's connections.
void World::check_catch_up(Host& host, const Connection& connection) {
    const auto [service, server] = find_server(*host.daemon->desired().config, connection.service, connection.server);
    if (server == nullptr || host.had_no_module || host.had_refusal() || host.had_bad_disk ||
        cuttable_.contains(connection.server.address) || host.shortest_drain[connection.service] == Duration{} ||
        host.removing.contains(connection.service))
        return;
    const auto given = host.overrides.find(name_of(*service, *server));
    const auto entry = host.table.find(connection.service);
    if (given != host.overrides.end() && given->second && entry != host.table.end() &&
        !entry->second.dests.contains({connection.server}))
        fail(host, "the drain of " + to_string(connection.server) + " ends before the master's connections arrive");
}

// Names are unique, removed services raise no alert, and the operator's commands last and show.
void World::check_status(Host& host) {
    if (!host.daemon || !host.daemon->desired().is_running()) return;
    const auto& desired = host.daemon->desired();
    if (const auto service = host.daemon->stale_part())
        fail(host, "the status of " + *service + " has missed a change");

    const auto status = host.daemon->status();
    std::set<std::string> names;
    for (const auto& service : status.services) {
        if (!names.insert(service.name).second) fail(host, "two services are called " + service.name);
        for (const auto& alert : status.daemon.alerts)
            if (service.is_leaving && alert.summary.starts_with("service " + service.name + " "))
                fail(host, "alert: " + alert.summary);
        for (const auto& server : service.servers)
            if (server.state == status::ServerState::drained && !cuttable_.contains(server.address.address) &&
                service.protocol == "tcp" &&
                host.requests.contains(
                    {ipvs::AddressKey{ipvs::Protocol::tcp, service.addresses.front()}, server.address}))
                fail(host, to_string(server.address) + " is called drained, but has a request");
    }
    std::size_t visible = status.daemon.absent_overrides.size();
    for (const auto& service : status.services)
        visible += static_cast<std::size_t>(
            std::ranges::count_if(service.servers, [](const auto& each) { return !each.overrides.empty(); }));
    const auto is_override = [](const auto& entry) { return entry.second.admin || entry.second.weight; };
    const auto stored = static_cast<std::size_t>(std::ranges::count_if(desired.handoff->overrides, is_override));
    if (host.daemon->is_idle() && visible < stored) fail(host, "an override is not visible");
    for (std::size_t i = 0; i < desired.config->services.size(); ++i)
        each_server(desired.config->services[i], [&](const model::RealServer& server) {
            const auto given = host.overrides.find(name_of(desired.config->services[i], server));
            if (given == host.overrides.end()) return;
            const auto& shown =
                *std::ranges::find(status.services[i].servers, server.address, &status::Server::address);
            const bool is_out =
                !shown.overrides.empty() && shown.overrides.front().kind != status::OverrideKind::weight;
            if (is_out != given->second || (is_out && shown.effective_weight != 0))
                fail(host, fmt::format("the last command for {} does not hold", given->first.second));
        });
    for (const auto& [election, router] : host.routers)
        if (const auto given = host.holds.find(election);
            given != host.holds.end() && host.daemon->has_routers() &&
            (router.machine.held() != given->second || desired.handoff->held.contains(router.name) != given->second))
            fail(host, "the last hold or release of " + router.name + " does not hold");
    check_failovers(host);
    check_requests(host, status);
}

// Also call it right after a reload: a router that has forgotten its failover is soon master, and that ends a failover.
void World::check_failovers(Host& host) {
    for (const auto& [election, router] : host.routers)
        if (router.has_failed_over && !router.machine.preempt_suspended())
            fail(host, router.name + " has forgotten its failover");
}

engine::OverrideMap absent_overrides(const Host& host) {
    const auto& desired = host.daemon->desired();
    auto out = desired.handoff->overrides;
    for (const auto& service : desired.config->services)
        each_server(service, [&](const model::RealServer& server) { out.erase({service.name, server.address}); });
    return out;
}

// The plan has named each server that has come back with one of the overrides that were `absent`.
void World::check_revived(Host& host, const engine::OverrideMap& absent, const std::string& plan) {
    const auto& overrides = host.daemon->desired().handoff->overrides;
    const auto still_absent = absent_overrides(host);
    for (const auto& [server, value] : absent) {
        if (!value.admin || still_absent.contains(server)) continue;
        if (!overrides.contains(server) || overrides.at(server).admin != value.admin) continue;
        const auto name = server.first + "/" + to_string(server.second);
        if (!plan.contains("lvsctl enable " + name)) fail(host, "the plan does not say that " + name + " is still out");
    }
}

// All that clients can reach: the masters, and the addresses that have a server. Also their connections.
std::set<std::string> World::offered() const {
    std::set<std::string> out;
    for (const auto& host : hosts) {
        for (const auto& [election, router] : host.routers)
            if (router.machine.state() == vrrp::State::master)
                out.insert(fmt::format("d{} as master of {}", host.number, election.vrid));
        for (const auto& [key, service] : host.table)
            if (std::ranges::any_of(service.dests, [](const auto& dest) { return dest.second.settings.weight > 0; }))
                out.insert(fmt::format("{} on d{}", ipvs::to_string(key), host.number));
        for (const auto& connection : host.connections)
            if (!connection.removed)
                out.insert(fmt::format("a connection to {} on d{}", to_string(connection.server), host.number));
        for (const auto& service : host.daemon->desired().proxy.value)
            for (const auto& address : service.addresses)
                for (const auto& route : service.routes)
                    if (const auto* to = std::get_if<model::ToPool>(&route.action))
                        add_route(out, host, address, route, service.pools[to->pool]);
    }
    return out;
}

void World::check_promise() {
    if (!promise_) return;
    const auto is_offered = offered();
    for (const auto& thing : *promise_)
        if (!is_offered.contains(thing))
            throw Failure{"the plan said that clients would notice nothing, but they lose " + thing};
}

// ---- after the faults have ended --------------------------------------------------------------------------

void World::check_routes(Host& host) {
    const auto& desired = host.daemon->desired();
    const auto status = host.daemon->status();
    check_requests(host, status);
    for (std::size_t i = 0; i < desired.config->services.size(); ++i) {
        const auto& service = desired.config->services[i];
        const auto proxied = std::ranges::find(desired.proxy.value, service.name, &proxy::Service::name);
        std::set<std::size_t> sticky;
        for (const auto& route : service.routes)
            if (!sticky_cookie(route.action).empty()) sticky.insert(std::get<model::ToPool>(route.action).pool);
        for (std::size_t k = 0; k < service.pools.size(); ++k)
            if (!has_right_servers(service, status.services[i], proxied->pools[k], sticky.contains(k),
                                   service.pools[k].servers))
                fail(host, fmt::format("pool {} of {} has the wrong servers", service.pools[k].name, service.name));
    }
}

// The kernel has the table of a fresh start with this file and these overrides. So every drain and slow start has ended.
void World::check_settled(Host& host) {
    const auto& desired = host.daemon->desired();
    if (!desired.moves.value.empty()) fail(host, "a move does not end");
    model::ListContents lists;
    for (const auto& [name, address] : dns)
        lists[{name, Family::ipv4, false, is_private_name(name) ? kOwnNameServer : ""}] = {{{address, 0}}};
    engine::Engine fresh;
    engine::Changes changes;
    fresh.restore({}, desired.handoff->overrides, {});
    fresh.restore_choices(desired.handoff->choices);
    for (const auto& [election, router] : host.routers)
        fresh.on_role(now, router.name, Family::ipv4, router.machine.state() == vrrp::State::master, changes);
    auto config = config_;
    auto added = director::added_lists(config, added_servers(host)).by_service;
    model::ListFaults list_faults;
    for (auto& service : config.services) {
        auto& own = added[service.name][""];
        const config::AddedServerRules rules(service);
        std::erase_if(own, [&rules](const auto& server) { return !rules.validate(server.address); });
        if (!own.empty()) (void)config::add_own_list(service, "");

        const auto servers_of = [&](const model::RealServer& entry) {
            return entry.source == model::ServerSource::command ? own : lists[list_of(entry)];
        };
        service = with_servers(service, {}, servers_of, list_faults);
    }

    // Unlike after a fresh start, an address that lvsd-proxy has served stays there.
    const auto paths = paths_to(host, director::full_nat_servers(config));
    const auto full_nat = director::resolve_full_nat(config, full_nat_facts(host), paths, desired.handoff->proxied);
    if (desired.kernel.value.source_nat.value_or(ipvs::SourceNat{}) != full_nat.source_nat)
        fail(host, "a fresh start would have other rules for full NAT");
    for (std::size_t i = 0; i < config_.services.size(); ++i)
        if (config_.services[i].plane == model::DataPlane(model::IpvsPlane{.is_optional = true}) &&
            fallback_of(desired.config->services.at(i).plane) != model::Fallback::already_proxied &&
            desired.config->services.at(i).runs_on(model::Planes::ipvs) != (host.has_our_module || host.forwards))
            fail(host, "a service without `forward` has the wrong data plane");
    fresh.configure(now, std::move(config), changes);
    for (const auto& check : fresh.checks())
        fresh.on_verdict(now, check.id, passes(check.target), "", changes);
    for (const auto& known :
         desired.handoff->choices)  // an override of the master can decide; see check_same_choices()
        if (config_.cluster.channel) fresh.follow(now, known.service, known.choice.server, false, changes);
    fresh.on_kernel(now + 1min, {}, changes);  // a young drain does not trust an empty table
    fresh.advance(now + 1h, changes);
    auto table = host.table;
    if (host.may_have_lost_state)
        std::erase_if(table, [&](const auto& entry) { return !fresh.desired().contains(entry.first); });
    ipvs::Owned all;
    for (const auto& [key, service] : table)
        all.insert(key);
    if (const auto rest = ipvs::diff(fresh.desired(), table, all); !rest.empty())
        fail(host, "a fresh start would " + to_string(rest.front()));
    check_routes(host);
    const auto stored = director::parse_handoff(host.handoff.value_or(""), {});
    if (stored.handoff.serial != desired.handoff->serial) fail(host, "the state directory has an old handoff");
    const auto agrees = [](const heartbeat::Member& each) {
        return each.state == heartbeat::PeerState::present && !each.difference;
    };
    if (config_.cluster.channel && std::ranges::count_if(host.daemon->members(), agrees) + 1 != std::ssize(hosts))
        fail(host, "another director is missing on the cluster link, or differs");

    for (const auto& alert : host.daemon->status().daemon.alerts)
        if (!is_expected(alert, list_faults)) fail(host, "alert: " + alert.summary);
}

void World::check_masters() {
    for (const auto& [election, router] : hosts.front().routers) {
        std::size_t masters = 0, running = 0;
        for (const auto& host : hosts) {
            masters += host.routers.at(election).machine.state() == vrrp::State::master ? 1 : 0;
            running += host.routers.at(election).machine.running() ? 1 : 0;
        }
        if (router.machine.priority().value() == vrrp::kOwner) continue;  // an owner ignores the others
        if (masters != std::min<std::size_t>(running, 1))
            fail(hosts.front(), fmt::format("{} has {} masters", router.name, masters));
    }
}

void World::check_stopped(Host& host) {
    if (host.daemon || host.warden || !host.routers.empty()) fail(host, "a process outlives the stop");
    if (!host.exports.levels.empty()) fail(host, "a route outlives the stop");
    if (config_.global.on_stop == model::OnStop::keep || host.may_have_lost_state) return;
    if (!host.table.empty()) fail(host, ipvs::to_string(host.table.begin()->first) + " outlives the stop");
    // lvsd notes these two just after it has set them. A crash can come between.
    if (!host.has_crashed && (host.has_sysctl || !host.sync_daemons.empty()))
        fail(host, "a sysctl or a sync daemon outlives the stop");
}

}  // namespace lvs::sim
