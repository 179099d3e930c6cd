// SPDX-License-Identifier: GPL-2.0-or-later
//
// Evaluates one service: computes the eligibility of each server, and chooses the servers that get connections.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <ranges>
#include <utility>

#include "lvsd/balancing/engine/convert.hpp"
#include "lvsd/balancing/engine/impl.hpp"
#include "lvsd/config/model/weight_zero.hpp"

namespace lvs::engine {
namespace {

// Whether a server that gets no new connections also loses its flows or its persistent clients.
bool loses_clients(const model::VirtualService& config) {
    return config.persistence || model::refuses_at_zero(config) ||
           (config.on_failure == model::OnFailure::remove && model::has_flows(config));
}

// A report alone may steer new connections. Clients that use the server leave it only after a check has failed, too.
bool is_ejected(const Service& service, std::size_t index) {
    const auto& ejection = service.servers[index].failures.ejection;
    return ejection && (ejection->is_proved || !loses_clients(*service.status.config));
}

void count(Service& service, std::size_t index, bool in) {
    auto& sums = service.sums;
    const auto& status = service.status.servers[index];
    const auto& server = service.servers[index];
    if (server.eligibility == Eligibility::out || status.is_sorry) return;

    const auto add = [in](std::size_t& sum, bool counts) {
        if (counts && in) ++sum;
        if (counts && !in) --sum;
    };
    const bool ready = server.eligibility == Eligibility::ready;
    add(sums.total, true);
    add(sums.unknown, server.eligibility == Eligibility::unknown);
    add(sums.ready, ready);
    add(sums.good, is_good(server));
    add(sums.up, ready && server.health == Health::up);
    add(sums.other_role, status.role == Role::other);
    add(sums.partly_down, ready && std::ranges::any_of(status.failed_pools, [](const auto& each) {
                              return each.second.health == Health::down;
                          }));
    add(sums.ejected, ready && is_ejected(service, index));
    for (const auto& [port, reason] : status.failed_ports) {
        add(sums.failed_ports[port], ready);
        if (sums.failed_ports[port] == 0) sums.failed_ports.erase(port);
    }

    const bool is_usable = is_good(server) && wanted_weight(status) > 0 && status.asked_percent != 0;
    add(sums.usable, is_usable);
    add(sums.primaries, is_usable && status.evidence >= PrimaryEvidence::own);
    add(sums.named, is_usable && status.evidence == PrimaryEvidence::named);
    if (ready) sums.ready_weight.at(status.tier) += in ? wanted_weight(status) : -wanted_weight(status);
}

std::int64_t weight_of(const Sums& sums) {
    std::int64_t out = 0;
    for (const auto weight : sums.ready_weight)
        out += weight;
    return out;
}

// A quorum of 0 means 1, as in keepalived.
std::int64_t quorum_of(const model::VirtualService& config) {
    return std::max<std::int64_t>(config.quorum, 1);
}

// False if every route responds by itself.
bool needs_servers(const Service& service) {
    const auto& config = *service.status.config;
    return config.runs_on(model::Planes::layer4) || service.status.is_leaving || !config.pools.empty();
}

bool has_quorum(const Service& service) {
    if (!needs_servers(service)) return true;
    return weight_of(service.sums) >= weight_for_quorum(*service.status.config, service.mode.quorum);
}

// Whether the service, or one of the server's pools, needs the tier of this server.
bool is_tier_needed(const Service& service, const Mode& mode, std::size_t index) {
    const auto& server = service.status.servers[index];
    const auto pools = pools_of(service, index);
    if (pools.empty()) return server.tier <= mode.last_tier;
    return std::ranges::any_of(
        pools, [&](std::size_t pool) { return service.status.pools[pool].last_tier >= server.tier_in(pool); });
}

// Whether the sorry server has taken all requests that this server would get.
bool yields_to_sorry_pools(const Service& service, const Mode& mode, std::size_t index) {
    const auto pools = pools_of(service, index);
    return mode.sorry_pools && !pools.empty() && std::ranges::none_of(pools, [&](std::size_t each) {
               const auto& pool = service.status.pools[each];
               return pool.has_quorum && pool.last_tier >= service.status.servers[index].tier_in(each);
           });
}

// Whether `mode` selects this server. Ignores whether the server is ejected.
bool is_chosen(const Service& service, const Mode& mode, std::size_t index) {
    const auto& status = service.status.servers[index];
    const auto eligibility = service.servers[index].eligibility;
    if (eligibility == Eligibility::out || service.servers[index].unconfirmed) return false;
    if (status.is_sorry) return (mode.sorry || mode.sorry_pools) && eligibility != Eligibility::down;
    if (service.status.is_in_doubt) return false;

    const bool is_stopgap = service.stopgaps.contains(index);
    const bool is_ready = eligibility == Eligibility::ready && !mode.sorry;
    if (selects_one(service)) return (is_ready || is_stopgap) && is_choice(service, index);
    if (mode.panic) return is_ready || is_stopgap;
    if (!is_ready) return is_stopgap;
    return is_tier_needed(service, mode, index) && !yields_to_sorry_pools(service, mode, index);
}

bool takes_clients(const Service& service, const Mode& mode, std::size_t index) {
    const auto& status = service.status.servers[index];
    return wanted_weight(status) > 0 && status.asked_percent != 0 && is_chosen(service, mode, index);
}

// Whether `mode` gives clients to a server that is not ejected.
bool has_others(const Service& service, const Mode& mode) {
    for (std::size_t i = 0; i < service.servers.size(); ++i)
        if (!is_ejected(service, i) && takes_clients(service, mode, i)) return true;
    return false;
}

// Returns the family of the server, if it can serve only a part of the clients: IPVS does not translate between families.
std::optional<Family> only_family(const Service& service, std::size_t index) {
    const auto& config = *service.status.config;
    if (!config.is_dual_stack() || !config.runs_on(model::Planes::ipvs)) return std::nullopt;
    return service.status.servers[index].address.address.family();
}

void find_dead_ports(const Service& service, Mode& mode) {
    const auto& servers = service.status.servers;
    const bool sorry_lacks_port = service.sorry && !servers[*service.sorry].failed_ports.empty();
    if (service.sums.failed_ports.empty() && !sorry_lacks_port) return;

    for (std::size_t i = 0; i < servers.size(); ++i) {
        if (!takes_clients(service, mode, i)) continue;

        const auto& failed = servers[i].failed_ports;
        const auto [at, is_first] = mode.ports.try_emplace(only_family(service, i));
        auto& supply = at->second;
        if (is_first) supply.dead_ports.insert_range(failed | std::views::keys);
        std::erase_if(supply.dead_ports, [&failed](std::uint16_t port) { return !failed.contains(port); });
        supply.has_whole_server |= failed.empty();
    }
}

// Returns the supply of the servers that share their clients with this one.
const PortSupply& supply_beside(const Service& service, std::size_t index) {
    static const PortSupply kNone;
    const auto found = service.mode.ports.find(only_family(service, index));
    return found == service.mode.ports.end() ? kNone : found->second;
}

std::set<std::uint16_t> find_scattered_ports(const Service& service) {
    std::set<std::uint16_t> ports;
    for (const auto& [family, supply] : service.mode.ports)
        for (const auto& [port, servers] : service.sums.failed_ports)
            if (!supply.has_whole_server && !supply.dead_ports.contains(port)) ports.insert(port);
    return ports;
}

Mode mode_of(const Service& service) {
    const auto& config = *service.status.config;
    const auto& sums = service.sums;
    Mode mode;
    if (service.status.is_leaving) return mode;

    mode.quorum = has_quorum(service);
    mode.panic = is_below_threshold(service);
    mode.sorry = !mode.quorum && !mode.panic && is_sorry_ready(service);
    mode.sorry_pools = service.pools.without_quorum != 0 && !mode.panic && is_sorry_ready(service);
    mode.last_tier = last_tier_of(config, sums.ready_weight);

    mode.avoids_ejected = sums.ejected != 0 && !mode.panic && has_others(service, mode);
    find_dead_ports(service, mode);
    return mode;
}

bool is_avoided(const Service& service, std::size_t index) {
    return service.mode.avoids_ejected && is_ejected(service, index);
}

// Such a server is not called up, even if it must serve because no other can.
bool has_proved_ejection(const Server& server) {
    return server.eligibility == Eligibility::ready && server.failures.ejection && server.failures.ejection->is_proved;
}

std::size_t ejected_and_down(const Service& service) {
    if (service.sums.ejected == 0 || service.mode.avoids_ejected) return service.sums.ejected;
    const auto configured = std::span(service.servers).first(std::min(service.configured, service.servers.size()));
    return static_cast<std::size_t>(std::ranges::count_if(configured, has_proved_ejection));
}

bool should_serve(const Service& service, std::size_t index) {
    return is_chosen(service, service.mode, index) && !is_avoided(service, index);
}

// Whether a server that drains fails its checks only by saying "no", as it does during a graceful stop.
bool stops_gracefully(const Service& service, std::size_t index) {
    const auto& status = service.status.servers[index];
    const bool awaits_clients = status.is_leaving || (status.drain && !service.status.sticky_pools.empty());
    return awaits_clients && service.servers[index].says_no;
}

// Whether a failed or ejected server must leave the table, because with weight 0 it would keep its UDP flows or the new
// connections of its sessions. An ejection is too little proof to cut connections.
bool strands_clients(const Service& service, std::size_t index) {
    if (!service.status.removes_failed()) return false;

    const auto& server = service.servers[index];
    const bool has_failed = server.health == Health::down && !stops_gracefully(service, index);
    if (model::has_flows(*service.status.config)) return has_failed || is_avoided(service, index);
    return has_failed && !service.status.sticky_pools.empty() && !server.spared_since;
}

// Whether a server that gets no new connections stays in the kernel's table with weight 0, to keep its connections.
bool stays(const Service& service, std::size_t index) {
    const auto& status = service.status.servers[index];
    const auto& server = service.servers[index];
    const auto& config = *service.status.config;
    if (status.is_displaced || strands_clients(service, index)) return false;

    const bool returns_with_sessions = server.unconfirmed && server.health != Health::down && server.may_have_sessions;
    if (!server.serves && !is_draining(status, server) && !returns_with_sessions) {
        if (server.eligibility == Eligibility::out || status.is_sorry) return false;
        if (server.eligibility != Eligibility::ready && !service.status.removes_failed()) return true;
        if (server.eligibility != Eligibility::ready && !server.is_back && !server.spared_since) return false;
    }
    return !model::refuses_at_zero(config);
}

// Whether the entry `key` must not send clients to a server that is up, because one of its ports is down. The mark of a
// set with sessions stands for all ports.
bool lacks_port_of(const ipvs::ServiceKey& key, const Service& service, std::size_t index) {
    const auto& server = service.status.servers[index];
    if (const auto* entry = std::get_if<ipvs::AddressKey>(&key))
        return server.closed_ports.contains(entry->address.port);
    return !server.closed_ports.empty() && service.status.config->persistence &&
           supply_beside(service, index).has_whole_server;
}

// With sessions, even weight 0 would let clients in on a port that the service no longer has.
ipvs::ServiceSettings without_sessions(const ipvs::ServiceSettings& settings) {
    return {.scheduler = "rr",
            .flags = settings.flags & (ipvs::kFastAlways | ipvs::kFastNever),
            .netmask = settings.netmask,
            .persistence_engine = {}};
}

struct Shown {
    ServerState state;
    std::string reason;
};

Shown shown_taken_out(const ServerStatus& status, const Server& server) {
    const auto& admin = *status.overrides.admin;
    const auto reason = admin.reason.empty() ? std::string("by an operator") : admin.reason;
    if (server.drained) return {ServerState::drained, reason};
    return {ServerState::draining, reason + connections_left(status)};
}

Shown shown_sorry(const Service& service, const Server& server) {
    if (server.eligibility == Eligibility::down) return {ServerState::down, server.reason};
    if (service.mode.sorry)
        return {ServerState::sorry, service.sums.ready == 0 ? "no other server is up" : "no quorum"};
    if (service.mode.sorry_pools) return {ServerState::sorry, "a pool has no quorum"};
    return {ServerState::standby, "not needed"};
}

std::string choice_text(const Service& service) {
    const auto& choice = service.status.choice;
    if (service.status.is_in_doubt) return "none is chosen until only one can be the primary";
    if (!choice) return "none is chosen";
    return to_string(choice->server) + (service.followed == choice->server ? " is the master's choice" : " is chosen");
}

Shown shown_plain(const Service& service, std::size_t index) {
    const auto& status = service.status.servers[index];
    const auto& server = service.servers[index];

    if (status.is_leaving) return {ServerState::draining, "removed from the configuration" + connections_left(status)};
    if (status.overrides.admin) return shown_taken_out(status, server);
    if (server.unconfirmed && server.health != Health::down)
        return {server.unconfirmed->has_failed ? ServerState::down : ServerState::starting, server.unconfirmed->reason};
    if (status.is_sorry) return shown_sorry(service, server);
    if (server.health == Health::unknown) return {ServerState::starting, "no verdict yet"};

    if (service.stopgaps.contains(index) && server.serves)
        return {ServerState::down, server.reason + "; used all the same: too few are healthy"};
    if (server.spared_since && stays(service, index))
        return {ServerState::down, server.reason + "; its sessions stay until another server can take them"};
    if (is_wrong(status.lineage)) {
        const auto* fault = status.lineage == model::Lineage::foreign ? "other data than" : "older data than";
        return {ServerState::standby,
                fmt::format("{}, but has {} {}", server.reason, fault, to_string(service.status.holder->server))};
    }
    if (status.deposed_by && server.health == Health::up) return {ServerState::standby, server.reason};
    if (status.role == Role::other) return {ServerState::standby, server.reason};
    if (server.health == Health::down) return {ServerState::down, server.reason};
    if (is_avoided(service, index)) return {ServerState::down, server.failures.reason + "; waiting for its checks"};
    if (has_proved_ejection(server))
        return {ServerState::down,
                server.failures.reason + (server.serves ? "; used all the same: too few are healthy" : "")};

    if (!server.serves && service.mode.sorry) return {ServerState::up, server.reason + "; no quorum"};
    if (!server.serves && selects_one(service))
        return {ServerState::standby, server.reason + "; " + choice_text(service)};
    if (!server.serves && is_tier_needed(service, service.mode, index))
        return {ServerState::up, server.reason + "; its pool has no quorum"};
    if (!server.serves)
        return {ServerState::standby, fmt::format("{}; tier {} is not needed", server.reason, status.tier)};
    return {ServerState::up, server.reason};
}

Shown shown(const Service& service, std::size_t index) {
    auto result = shown_plain(service, index);
    for (const auto& [pool, fault] : service.status.servers[index].failed_pools)
        if (result.state == ServerState::up && !service.status.servers[index].is_leaving)
            result.reason += fmt::format("; not in pool {}: {}", service.status.config->pools[pool].name, fault.reason);
    for (const auto& [port, reason] : service.status.servers[index].failed_ports)
        result.reason += fmt::format("; port {} is down: {}", port, reason);
    if (const auto& successor = service.status.servers[index].deposed_by) {
        const bool has_own_reason = is_wrong(service.status.servers[index].lineage);
        result.reason +=
            has_own_reason ? "; deposed" : fmt::format("; deposed: {} has replaced it", to_string(*successor));
    }
    if (has_sessions(service, index)) result.reason += "; sticky sessions still reach it";
    if (const auto& weight = service.status.servers[index].overrides.weight)
        result.reason += fmt::format("; weight set to {}{}{}", weight->weight.value(),
                                     weight->reason.empty() ? "" : ": ", weight->reason);
    return result;
}

}  // namespace

std::string reason_of(const CheckSlot& slot) {
    const auto& via_mark = slot.wanted.via_mark;
    const auto how = via_mark ? fmt::format(" through the service ({})", model::to_string(via_mark->forward)) : "";
    return fmt::format("{}{}: {}", slot.wanted.check->kind, how, slot.reason);
}

bool is_sorry_ready(const Service& service) {
    if (!service.sorry) return false;
    const auto eligibility = service.servers[*service.sorry].eligibility;
    return eligibility == Eligibility::ready || eligibility == Eligibility::unknown;
}

std::int64_t weight_for_quorum(const model::VirtualService& config, bool has_it) {
    const auto hysteresis = std::int64_t{config.quorum_hysteresis};
    return quorum_of(config) + (has_it ? -hysteresis : hysteresis);
}

std::uint8_t last_tier_of(const model::VirtualService& config, const std::array<std::int64_t, kTiers>& ready_weight) {
    std::uint8_t tier = 0;
    for (auto weight = ready_weight[0]; weight < quorum_of(config) && tier + 1U < kTiers;)
        weight += ready_weight.at(++tier);
    return tier;
}

// ---- one server -------------------------------------------------------------------------------------------

Eligibility eligibility_of(const ServerStatus& status, const Server& server) {
    if (status.is_leaving || status.overrides.admin) return Eligibility::out;
    if (status.is_fenced()) return Eligibility::down;
    if (server.unconfirmed)
        return server.unconfirmed->has_failed || server.health == Health::down ? Eligibility::down : Eligibility::out;
    if (server.health == Health::down) return status.is_last_resort ? Eligibility::ready : Eligibility::down;
    if (server.health == Health::up || server.in_use) return Eligibility::ready;
    return Eligibility::unknown;
}

// A server keeps its health until its checks have results. If all checks must pass, one failed check decides at once.
// If any check is enough, one passed check decides at once.
void ServerSelector::update_health(std::span<const CheckId> checks, ServerStatus& status, Server& server) const {
    bool waiting = false;
    const CheckSlot* passing = nullptr;
    const CheckSlot* failing = nullptr;
    bool is_primary = false;
    status.asked_percent.reset();

    for (const auto id : checks) {
        const auto found = slots_.find(id);
        const bool is_known = found != slots_.end() && found->second.state != Health::unknown;
        // A server that was in use stays in use until its checks have results. One that is back keeps its connections.
        if (!is_known ||
            ((server.in_use || server.is_back) && found->second.is_assumed && found->second.state == Health::down)) {
            waiting = true;
            continue;
        }

        const auto& slot = found->second;
        const bool passes = slot.state == Health::up;
        auto& first = passes ? passing : failing;
        // If all checks must pass, a real failure counts more than another role. If any is enough, it counts less.
        const auto counts_more = [&server](const CheckSlot& each) {
            return (each.role == Role::other) == server.needs_any;
        };
        if (first == nullptr || (!passes && counts_more(slot) && !counts_more(*first))) first = &slot;

        is_primary |= passes && slot.role == Role::primary;
        if (slot.percent && (passes || !server.needs_any))
            status.asked_percent = std::min(*slot.percent, status.asked_percent.value_or(*slot.percent));
    }

    const auto* at_once = server.needs_any ? passing : failing;
    if (at_once == nullptr && waiting) return;
    const auto* otherwise = server.needs_any ? failing : passing;
    const auto* decides = at_once != nullptr ? at_once : otherwise;

    server.reason = decides == nullptr ? "not checked" : reason_of(*decides);
    server.health = decides == nullptr ? Health::up : decides->state;
    server.is_assumed = decides != nullptr && decides->is_assumed;
    server.says_no = decides != nullptr && decides->finding.condition == model::ServerCondition::unfit;
    status.role = Role::unknown;
    if (server.health == Health::down && decides->role == Role::other) status.role = Role::other;
    if (server.health == Health::up && is_primary) status.role = Role::primary;
    if (server.health == Health::up) server.in_use = false;
    server.is_back = false;
}

// A server whose pools check it differently has the health of its best pool.
void ServerSelector::update_health(Service& service, std::size_t index) const {
    auto& status = service.status.servers[index];
    auto& server = service.servers[index];
    status.failed_pools.clear();
    status.failed_ports.clear();
    if (!server.port_checks.empty()) {
        update_health(find_failed_ports(slots_, server, status), status, server);
        if (server.health == Health::down) status.failed_ports.clear();
        return;
    }
    if (server.pool_checks.empty()) {
        update_health(status.checks, status, server);
        return;
    }

    std::optional<std::pair<ServerStatus, Server>> best;
    const auto rank = [](Health health) {
        if (health == Health::up) return 2;
        return health == Health::unknown ? 1 : 0;
    };
    std::map<std::size_t, PoolFault> faults;
    for (const auto& [pool, checks] : server.pool_checks) {
        std::pair<ServerStatus, Server> view;
        view.second.needs_any = server.needs_any;
        view.second.in_use = server.in_use;
        view.second.health = checks.health;
        view.second.reason = "no verdict yet";
        update_health(checks.ids, view.first, view.second);
        server.pool_checks[pool].health = view.second.health;
        if (view.second.health != Health::up) faults[pool] = {view.second.health, view.second.reason};
        if (!best || rank(view.second.health) > rank(best->second.health)) best = std::move(view);
    }

    if (best->second.health == Health::unknown) {  // it keeps its health, and serves the pools that wait for a result
        std::erase_if(faults, [](const auto& each) { return each.second.health == Health::unknown; });
        status.failed_pools = std::move(faults);
        return;
    }

    status.asked_percent = best->first.asked_percent;
    status.role = best->first.role;
    server.health = best->second.health;
    server.reason = best->second.reason;
    server.is_assumed = best->second.is_assumed;
    server.in_use = false;
    server.is_back = false;
    if (server.health == Health::up) status.failed_pools = std::move(faults);
}

void ServerSelector::update_health_of_leaving(Service& service, std::size_t index) const {
    auto& server = service.servers[index];
    update_health(service, index);

    if (server.health == Health::up && !server.is_assumed) server.has_unproved_checks = false;
    if (server.has_unproved_checks) server.health = Health::unknown;
    service.status.servers[index].is_healthy = server.health == Health::up;
}

void ServerSelector::update_eligibility(Service& service, std::size_t index) {
    auto& status = service.status.servers[index];
    auto& server = service.servers[index];
    server.unconfirmed.reset();
    if (status.is_leaving && !status.checks.empty()) {
        update_health_of_leaving(service, index);
    } else if (!status.is_leaving) {
        update_health(service, index);
        apply_findings(slots_, service, index);
        if (status.overrides.returned)
            server.unconfirmed = find_unconfirmed(slots_, service, index, *status.overrides.returned);
    }
    if (server.health == Health::down) server.failures.ejection.reset();
    server.eligibility = eligibility_of(status, server);
}

void ServerSelector::explain(Service& service, std::size_t index) {
    auto& status = service.status.servers[index];
    if (status.is_leaving) return;
    update_health(service, index);
    apply_findings(slots_, service, index);
    status.reason = shown(service, index).reason;
    ++service.status.generation;
}

void ServerSelector::show_server(Time now, const Service& service, std::size_t index, Changes& out) {
    auto& status = const_cast<ServerStatus&>(service.status.servers[index]);
    auto [state, reason] = shown(service, index);
    status.reason = std::move(reason);
    if (status.state == state) return;
    if (!status.is_leaving || service.is_evaluated)
        out.emplace_back(ServerChanged{service.status.config->name, status.address, status.is_sorry, status.state,
                                       state, status.reason});
    status.state = state;
    status.since = now;
}

// Notes whether the server is in the table with its new weight, or would be if IPVS forwarded for its service.
void ServerSelector::update_presence(Service& service, std::size_t index) {
    auto& status = service.status.servers[index];
    auto& server = service.servers[index];
    const bool is_present = service.status.is_active && (status.effective_weight != 0 || stays(service, index));

    const bool is_on_all_directors =
        service.status.uses_ipvs() && service.status.config->active == model::Active::always;
    if (is_present && server.was_absent && is_on_all_directors) ++reentries_;
    server.was_absent = !is_present;
    server.may_have_sessions = is_present;
    status.may_have_connections = is_present && service.status.config->runs_on(model::Planes::tcp);
}

// Decides whether the server serves and with which weight, then updates its state and reason.
void ServerSelector::update(Time now, Service& service, std::size_t index, bool others, Changes& out) {
    auto& status = service.status.servers[index];
    auto& server = service.servers[index];
    const auto& config = *service.status.config;
    const bool serve = should_serve(service, index);

    // After a restart, no table shows that lvsd-proxy uses a server. So only a verdict may end its sessions.
    const bool yields_to_sorry =
        service.mode.sorry && (server.eligibility != Eligibility::unknown || config.runs_on(model::Planes::ipvs));
    status.is_displaced =
        selects_one(service) && !serve && (yields_to_sorry || status.deposed_by || !is_choice(service, index));

    if (serve != server.serves) {
        if (serve)
            ++service.sums.serving;
        else
            --service.sums.serving;
        server.serves = serve;

        // After an outage there is no slow start: the first server to come back would get nearly all connections.
        if (serve && !others && !server.is_first) service.revived = now;
        const bool revives = service.revived && now - *service.revived < config.slow_start;
        const bool ramps =
            serve && !revives && config.slow_start > Duration{} && !service.mode.panic && !selects_one(service);
        if (!serve || !server.is_first) server.ramp_since = ramps ? std::optional(now) : std::nullopt;
        server.is_first = server.is_first && !serve;
    }

    if (server.ramp_since && now - *server.ramp_since >= config.slow_start) server.ramp_since.reset();
    std::int64_t weight = serve && service.status.is_active ? wanted_weight(status) : 0;
    if (status.asked_percent && weight != 0)
        weight = *status.asked_percent == 0 ? 0 : std::max<std::int64_t>(1, weight * *status.asked_percent / 100);
    const auto limited = static_cast<std::int32_t>(std::min<std::int64_t>(weight, Weight::kMax));
    status.effective_weight = ramped(now, server, config.slow_start, limited);

    update_spared(now, service, index);
    update_presence(service, index);
    status.has_sessions = has_sessions(service, index);

    status.closed_ports.clear();
    for (const auto& [port, reason] : status.failed_ports)
        if (!supply_beside(service, index).dead_ports.contains(port)) status.closed_ports.insert(port);
    mark_pools(service, index);
    show_server(now, service, index, out);
}

// ---- the service ------------------------------------------------------------------------------------------

void ServerSelector::count_all(Service& service) {
    const auto serving = service.sums.serving;
    service.sums = {};
    service.sums.serving = serving;
    for (std::size_t i = 0; i < service.servers.size(); ++i) {
        update_eligibility(service, i);
        count(service, i, true);
    }
}

void ServerSelector::update_all(Time now, Service& service, Changes& out) {
    count_all(service);
    update_service(now, service, std::nullopt, out);
}

void ServerSelector::recount(Service& service, std::size_t index) {
    count(service, index, false);
    update_eligibility(service, index);
    count(service, index, true);
}

// Returns the positions of the servers that have become stopgaps, or have ceased to be.
std::set<std::size_t> ServerSelector::update_stopgaps(Service& service) {
    auto stopgaps = find_stopgaps(service);
    std::set<std::size_t> changed;
    std::ranges::set_symmetric_difference(stopgaps, service.stopgaps, std::inserter(changed, changed.end()));

    service.stopgaps = std::move(stopgaps);
    for (const auto index : changed)
        recount(service, index);
    return changed;
}

void ServerSelector::update_server(Time now, Service& service, std::size_t index, Changes& out) {
    recount(service, index);
    update_service(now, service, index, out);
}

void ServerSelector::set_ejection(Time now, Service& service, std::size_t index, std::optional<Ejection> ejection,
                                  Changes& out) {
    count(service, index, false);
    service.servers[index].failures.ejection = std::move(ejection);
    count(service, index, true);
    update_service(now, service, index, out);
}

void ServerSelector::update_service(Time now, Service& service, std::optional<std::size_t> only, Changes& out) {
    const auto count_anew = [&] {
        count_all(service);
        only.reset();
    };
    if (apply_positions(now, slots_, service)) count_anew();
    if (const auto evidence = best_evidence_in(service); evidence != service.best_evidence) {
        service.best_evidence = evidence;
        count_anew();
    }

    auto affected = update_stopgaps(service);
    if (service.status.is_in_doubt && !stays_in_doubt(service)) {
        service.status.is_in_doubt = false;
        only.reset();
    }

    const auto before = service.mode;
    const auto former_choice = std::exchange(service.status.choice, next_choice(service));
    if (apply_positions(now, slots_, service)) count_anew();

    affected.merge(update_pools(service, affected.empty() ? only : std::nullopt));
    service.mode = mode_of(service);
    if (service.mode != before || service.status.choice != former_choice || service.has_leaving()) only.reset();

    const bool others = service.sums.serving != 0;
    if (only) {
        affected.insert(*only);
        for (const auto index : affected) {
            update(now, service, index, others, out);
            write(service, index);
        }
    } else {
        for (std::size_t i = 0; i < service.servers.size(); ++i)
            update(now, service, i, others, out);
        write_all(service);
    }

    if (service.status.config->runs_on(model::Planes::tcp)) service.pools.changed.insert(0);
    emit_changes(service, before, out);
    show_service(now, service, out);
    service.is_evaluated = true;
    ++service.status.generation;
}

void ServerSelector::emit_changes(const Service& service, const Mode& before, Changes& out) const {
    const auto& config = *service.status.config;
    if (service.status.is_leaving || !needs_servers(service)) return;
    if (service.mode.quorum != before.quorum)
        out.emplace_back(QuorumChanged{config.name, service.mode.quorum,
                                       fmt::format("weight {}, needs {}", weight_of(service.sums), quorum_of(config))});
    if (service.mode.panic != before.panic)
        out.emplace_back(
            PanicChanged{config.name, service.mode.panic,
                         fmt::format("{} of {} servers are healthy", service.sums.ready, service.sums.total)});
}

void ServerSelector::show_service(Time now, Service& service, Changes& out) {
    auto& status = service.status;
    const auto& sums = service.sums;
    status.has_quorum = service.mode.quorum;
    status.panics = service.mode.panic;
    status.has_sorry_pools = service.mode.sorry_pools;
    status.dead_ports.clear();
    for (const auto& [family, supply] : service.mode.ports)
        for (const auto port : supply.dead_ports)
            status.dead_ports.push_back({port, family});
    status.scattered_ports = find_scattered_ports(service);

    const auto avoided = ejected_and_down(service);
    status.servers_up = static_cast<std::uint32_t>(sums.up + sums.other_role - std::min(sums.up, avoided));

    status.reason = fmt::format("{} of {} servers up", status.servers_up, sums.total);
    if (sums.total == 0) status.reason = "it has no servers";
    if (!needs_servers(service)) status.reason = "its routes need no server";

    const auto unchecked = sums.good - sums.up;
    if (unchecked != 0 && status.servers_up == 0)
        status.reason = fmt::format("{} of {} servers stay in use until their first check", unchecked, sums.total);
    if (sums.partly_down != 0) status.reason += fmt::format(", {} not in all their pools", sums.partly_down);
    for (const auto& [port, servers] : sums.failed_ports)
        status.reason += fmt::format(", port {} is down on {}", port, servers);
    if (!service.mode.quorum && sums.ready != 0)
        status.reason += fmt::format(", no quorum: weight {}, needs {}", weight_of(sums), quorum_of(*status.config));
    if (const auto pools = service.pools.without_quorum; service.mode.quorum && pools != 0)
        status.reason += fmt::format(", no quorum in {} of {} pools", pools, status.pools.size());

    const auto is_refused = [](const ServerStatus& each) { return each.is_fenced() && each.is_healthy; };
    if (sums.ready == 0 && selects_one(service) && std::ranges::any_of(status.servers, is_refused))
        status.reason += ", and the only primary is deposed";
    else if (sums.other_role != 0 && sums.ready == 0)
        status.reason += ", but none has the role";
    else if (selects_one(service) && sums.ready != 0)
        status.reason += ", " + choice_text(service);
    if (!service.stopgaps.empty() && sums.serving != 0)
        status.reason += fmt::format(", {} used although down", selects_one(service) ? 1 : service.stopgaps.size());
    if (!status.is_active) status.reason += fmt::format(", not in the kernel: not master of {}", status.config->router);
    if (status.is_leaving) status.reason = "removed from the configuration";

    const bool is_complete = sums.ready + sums.other_role == sums.total && sums.ready != 0 && avoided == 0 &&
                             sums.partly_down == 0 && sums.failed_ports.empty() && sums.good == sums.ready;
    const bool is_up = !needs_servers(service) || (is_complete && (sums.serving != 0 || !selects_one(service)));
    // Nothing shows that a silent stopgap serves its clients.
    const bool has_served_clients = sums.serving != 0 && (sums.ready != 0 || service.mode.panic);
    const bool can_serve = has_served_clients || (service.follows_as_backup && service.mode.quorum);
    auto to = ServiceState::down;
    if (service.mode.sorry)
        to = ServiceState::sorry;
    else if (is_up)
        to = ServiceState::up;
    else if (can_serve)
        to = ServiceState::degraded;

    const bool is_initial = !service.has_started;
    if (sums.unknown == 0) service.has_started = true;

    if (to == status.state) return;
    out.emplace_back(ServiceChanged{status.config->name, status.state, to, status.reason, is_initial});
    status.state = to;
    status.since = now;
}

// ---- the desired entries ----------------------------------------------------------------------------------

void ServerSelector::mark_dirty(const ipvs::ServiceKey& key) {
    dirty_.insert(dirty_.end(), key);
}

void ServerSelector::remove(const ipvs::ServiceKey& key) {
    if (desired_.erase(key) != 0) mark_dirty(key);
}

// Writes one server into a desired entry. Returns true if that changed the entry.
bool ServerSelector::write_server(const ipvs::ServiceKey& key, ipvs::Service& entry, const Service& service,
                                  std::size_t index) {
    const auto& status = service.status.servers[index];
    const auto& server = service.servers[index];
    const auto dest = dest_key(key, status);
    const bool is_only_proxied =
        service.status.late != Late::no &&
        (!is_nat(status.forward) || status.address.address.family() != service.status.config->family);
    const bool is_of_other_family = status.address.address.family() != ipvs::family_of(key);
    if (is_of_other_family && service.status.config->is_dual_stack()) return false;

    const bool lacks_port = lacks_port_of(key, service, index);
    if (is_only_proxied || (status.effective_weight == 0 && !stays(service, index)) ||
        (lacks_port && service.status.removes_failed()))
        return entry.dests.erase(dest) != 0;

    auto settings = server.dest;
    settings.weight = lacks_port || service.status.superseded.contains(key) ? 0 : status.effective_weight;
    const auto [at, is_new] = entry.dests.try_emplace(dest);
    if (!is_new && at->second.settings == settings) return false;
    at->second.settings = settings;
    return true;
}

void ServerSelector::write(Service& service, std::size_t index) {
    if (!service.status.is_active || !service.status.uses_ipvs()) return;
    for (const auto& key : service.status.keys)
        if (write_server(key, desired_[key], service, index)) mark_dirty(key);
}

void ServerSelector::write_all(Service& service) {
    const auto& config = *service.status.config;
    for (const auto& match : service_matches(config, service.status.keys)) {
        const auto& key = match.key;
        if (!service.status.is_active || !service.status.uses_ipvs()) {
            remove(key);
            continue;
        }

        auto& entry = desired_.try_emplace(desired_.end(), key)->second;
        entry.settings = service.found ? *service.found : service_settings(config, match);
        if (service.status.superseded.contains(key)) entry.settings = without_sessions(entry.settings);
        if (service.status.late == Late::closed) entry.settings.flags |= ipvs::kLateClosed;
        entry.dests.clear();
        write_servers(key, entry, service);
        mark_dirty(key);
    }
}

void ServerSelector::write_servers(const ipvs::ServiceKey& key, ipvs::Service& entry, const Service& service) {
    // Leaving servers first: if one of them is the sorry server now, its new entry must replace the old one.
    const auto configured = service.configured + (service.sorry ? 1 : 0);
    for (std::size_t i = configured; i < service.servers.size(); ++i)
        write_server(key, entry, service, i);
    for (std::size_t i = 0; i < configured; ++i) {
        const auto& server = service.servers[i];
        if (service.sorry != i || server.serves || is_draining(service.status.servers[i], server))
            write_server(key, entry, service, i);
    }
}

}  // namespace lvs::engine
