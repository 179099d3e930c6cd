// SPDX-License-Identifier: GPL-2.0-or-later
//
// Derives what clients would notice of a reload, from the engine before and after it. A changed key counts as harmless
// only if its row says so. tests/sim/cluster checks every promise that clients would notice nothing.
#include <fmt/format.h>
#include <algorithm>
#include <array>

#include "lvsd/balancing/engine/convert.hpp"
#include "lvsd/balancing/engine/plan.hpp"
#include "lvsd/base/text.hpp"
#include "lvsd/config/model/pools.hpp"
#include "lvsd/config/model/weight_zero.hpp"

namespace lvs::engine {
namespace {

// "a", "a and b", "a, b and 3 more".
std::string enumerate(const std::vector<std::string>& names) {
    constexpr std::size_t kMax = 3;
    std::string text;
    for (std::size_t i = 0; i < names.size(); ++i) {
        const bool is_last = i + 1 == names.size();
        if (i + 1 >= kMax && !is_last) return text + and_more(names.size() - i);
        if (i != 0) text += is_last ? " and " : ", ";
        text += names[i];
    }
    return text;
}

class Notice {
public:
    // `pattern` has "{}" for the names of all calls with this pattern.
    void will(const std::string& pattern, std::string name) { add(certain_, pattern, std::move(name)); }
    void may(const std::string& pattern, std::string name) { add(possible_, pattern, std::move(name)); }

    [[nodiscard]] bool empty() const { return certain_.empty() && possible_.empty(); }
    [[nodiscard]] std::string sentence() const {
        if (empty()) return "Clients would notice nothing.";
        std::vector<std::string> parts;
        for (const auto* clauses : {&certain_, &possible_})
            for (auto [pattern, names] : *clauses)
                parts.push_back(pattern.replace(pattern.find("{}"), 2, enumerate(names)));
        return fmt::format("Clients {} notice: {}.", certain_.empty() ? "may" : "would", fmt::join(parts, "; "));
    }

private:
    using Clauses = std::vector<std::pair<std::string, std::vector<std::string>>>;
    static void add(Clauses& clauses, const std::string& pattern, std::string name) {
        auto found = std::ranges::find(clauses, pattern, &Clauses::value_type::first);
        if (found == clauses.end()) found = clauses.insert(found, {pattern, {}});
        if (found->second.empty() || found->second.back() != name) found->second.push_back(std::move(name));
    }
    Clauses certain_, possible_;
};

// `object` is the router or the service that has the key; empty: the key is in another section.
void add_change(Notice& out, const config::KeyChange& change, const std::string& object) {
    const auto owner = object.empty() ? fmt::format("[{}]", change.part) : object;
    switch (change.impact) {
        case model::Impact::none:
        case model::Impact::computed:
            break;
        case model::Impact::visible:
            out.may("the change of {}",
                    fmt::format("{} in {}", change.key.empty() ? change.part : '`' + change.key + '`', owner));
            break;
        case model::Impact::moves_addresses:
            if (object.empty())
                out.may("addresses may move because of {}", change.part);
            else
                out.may("the addresses of {} may move", object);
            break;
        case model::Impact::two_masters:
            out.will("until the other director has the same change, both can be master of {}", owner);
            break;
        case model::Impact::breaks_failover:
            out.may("until the other director has the same {}, a failover can break connections", owner);
            break;
    }
}

// ---- routers and global settings --------------------------------------------------------------------------

void add_routers(Notice& out, const Plan& plan) {
    for (const auto& loss : plan.addresses_removed) {
        const auto& needed = plan.addresses_removed.front().needed;
        out.will("this director gives up {}" + (needed.empty() ? "" : ", although " + needed), to_string(loss.address));
    }
    if (!plan.addresses_removed.empty()) return;

    for (const auto& router : plan.routers) {
        if (router.sign != '~') out.may("the addresses of {} may move", router.name);
        for (const auto& change : router.keys)
            add_change(out, change, router.name);
    }
}

// The servers send their answers to the source address of full NAT.
void add_lost_sources(Notice& out, const Plan& plan, const Engine& engine) {
    for (const auto& loss : plan.addresses_removed)
        for (const auto& service : engine.config().services)
            for (const auto& server : service.servers)
                if (std::ranges::count(server.sources, loss.address) != 0)
                    out.will("the connections to {} are cut", service.name);
}

// A router that waits for a service can become master once the service has a server again.
void add_tracked(Notice& out, const Plan& plan, const Engine& engine) {
    for (const auto& tracker : engine.config().trackers) {
        const auto* service = tracker.kind == model::TrackerKind::service ? engine.service(tracker.target) : nullptr;
        if (service != nullptr && !service->has_quorum && !plan.services.empty())
            out.may("addresses may move because of tracker {}", tracker.name);
    }
}

// Whether this router is in the FAULT state because a service that it tracks has no quorum.
bool lacks_quorum(const Engine& engine, const model::VirtualRouter& router) {
    return std::ranges::any_of(engine.config().trackers, [&](const model::Tracker& tracker) {
        return tracker.kind == model::TrackerKind::service && !tracker.invert &&
               std::ranges::count(router.track, model::Track{tracker.name, 0}) != 0 &&
               !engine.service(tracker.target)->has_quorum;
    });
}

// A service without quorum fails its tracker on every director, so no director could have the router's addresses.
// Call this when the plan has its trials.
void add_lost_quorum(Notice& out, Plan& plan, const Engine& before, const Engine& after, const model::Config& next) {
    const auto& routers = before.config().routers;
    const auto predecessors = model::predecessors(identities_of(routers), identities_of(next.routers));
    for (std::size_t i = 0; i < next.routers.size(); ++i) {
        const auto& router = next.routers[i];
        if (!predecessors[i] || lacks_quorum(before, routers[*predecessors[i]])) continue;

        for (const auto& [name, weight] : router.track) {
            const auto tracker = std::ranges::find(next.trackers, name, &model::Tracker::name);
            if (tracker == next.trackers.end() || tracker->kind != model::TrackerKind::service) continue;

            const auto trials = std::ranges::find(plan.trials, tracker->target, &TrialSummary::service);
            const bool is_open = trials != plan.trials.end() && trials->untried != 0;
            const bool is_vital = weight == 0 && !tracker->invert;
            plan.depends_on_trials |= is_open && is_vital;

            if (after.service(tracker->target)->has_quorum) continue;
            if (is_vital && !is_open) {
                out.will("no director for the addresses of {}", router.name);
                plan.unserved.push_back(fmt::format("{} would have no quorum, so virtual router {} would go to FAULT",
                                                    tracker->target, router.name));
            } else if (!plan.services.empty()) {
                out.may("addresses may move because of tracker {}", name);
            }
        }
    }
}

// ---- services ---------------------------------------------------------------------------------------------

// A new service takes over the entry that another program has made for its address.
void add_adopted(Notice& out, const Plan& plan, const Engine& engine) {
    for (const auto& command : plan.kernel) {
        if (command.verb == ipvs::Verb::add_service || command.verb == ipvs::Verb::add_dest ||
            engine.desired().contains(command.service))
            continue;
        out.will("lvsd replaces the entry that IPVS already has for {}", ipvs::to_string(command.service));
    }
}

// Whether the server gets new connections while its service is active.
bool takes_clients(const ServiceStatus& service, const ServerStatus& server) {
    if (server.is_leaving || server.is_sorry) return false;
    if (service.is_active) return server.effective_weight > 0;
    return server.state == ServerState::up && server.asked_percent != 0 &&
           (server.overrides.weight ? server.overrides.weight->weight.value() : server.weight) > 0;
}

// A server with weight 0, or one that drains, keeps its connections until a check fails.
bool may_have_clients(const ServiceStatus& service, const ServerStatus& server) {
    if (server.is_displaced) return false;
    return takes_clients(service, server) ||
           (server.state != ServerState::down && server.state != ServerState::drained);
}

std::set<Endpoint> working_servers(const ServiceStatus& service) {
    std::set<Endpoint> out;
    for (const auto& server : service.servers)
        if (takes_clients(service, server)) out.insert(server.address);
    return out;
}

std::set<Endpoint> enabled_servers(const ServiceStatus& service) {
    std::set<Endpoint> out;
    for (const auto& server : service.servers)
        if (!server.is_leaving && !server.overrides.admin) out.insert(server.address);
    return out;
}

bool starts_as(const model::RealServer& server, Health health) {
    return std::ranges::count(server.checks, health, &model::Check::start) != 0;
}

struct PlaneName {
    bool ends_tls = false;
    std::string_view operator()(const model::IpvsPlane& /*plane*/) const { return "IPVS"; }
    std::string_view operator()(const model::TcpPlane& /*plane*/) const {
        return ends_tls ? "proxied TCP with TLS" : "proxied TCP";
    }
    std::string_view operator()(const model::TlsPlane& /*plane*/) const { return "TLS that is passed through"; }
    std::string_view operator()(const model::HttpPlane& /*plane*/) const { return ends_tls ? "HTTPS" : "HTTP"; }
};

std::string_view spoken_protocol(const model::VirtualService& service) {
    return std::visit(PlaneName{service.ends_tls()}, service.plane);
}

std::string route_name(const auto& route) {
    const auto name = name_of(route);
    return name == "*" ? "the default route" : name;
}

using RoutesByName = std::map<std::string, const model::HttpRoute*>;

RoutesByName routes_by_name(const model::VirtualService& service) {
    RoutesByName out;
    for (const auto& route : service.routes)
        out.emplace(name_of(route), &route);
    return out;
}

// Whether `route`, which is new in `next`, gets requests that `former` has got.
bool takes_requests(const RoutesByName& next, const model::HttpRoute& route, const model::HttpRoute& former) {
    return includes(former.match, route.match) ||
           (includes(route.match, former.match) && !next.contains(name_of(former)));
}

// Returns the entry of IPVS that has the sessions of all ports of the service, if there is one.
std::optional<ipvs::ServiceKey> sessions_entry(const model::VirtualService& service) {
    if (!service.runs_on(model::Planes::ipvs) || !service.persistence) return std::nullopt;

    const auto& set = service.port_set;
    if (set.mark) return ipvs::FwmarkKey{service.family, set.mark->value()};
    if (!set.session_ports.empty()) return ipvs::key_of(set.session_ports.front());

    const auto keys = service_keys(service);
    return keys.size() == 1 ? std::optional(keys.front()) : std::nullopt;
}

bool forgets_sessions(const model::VirtualService& former, const model::VirtualService& next) {
    const auto before = sessions_entry(former);
    const auto after = sessions_entry(next);
    return before && after && before != after;
}

// Compares the services of the running engine with those of the engine after the reload.
class ServiceComparison {
public:
    ServiceComparison(Plan& plan, Notice& notice, const Engine& before, const Engine& after,
                      const std::vector<Trial>& trials)
        : plan_(plan), notice_(notice), before_(before), after_(after) {
        for (const auto& trial : trials)
            if (after.has_check(trial.check)) tried_.emplace(trial.check.id, trial.passed);
        for (const auto* service : after.service_list())
            if (!service->is_leaving) services_.push_back(service);
        for (const auto& [server, value] : before.overrides())
            if (value.admin) taken_out_.insert(server.second);
    }

    void run(const model::Predecessors& predecessors) {
        const auto former = before_.service_list();
        std::vector<bool> is_same(before_.config().services.size());
        for (std::size_t i = 0; i < services_.size(); ++i) {
            const auto* predecessor = predecessors[i] ? former[*predecessors[i]] : nullptr;
            if (predecessor != nullptr && *predecessor->config == *services_[i]->config &&
                predecessor->is_active == services_[i]->is_active) {
                is_same[*predecessors[i]] = true;
                continue;
            }

            for (const auto& key : services_[i]->keys)
                owners_.emplace(key, services_[i]);
            if (predecessor != nullptr) successors_.emplace(predecessor, services_[i]);
            sum_up_trials(*services_[i]);
            find_lost_overrides(predecessor, *services_[i]);
        }

        for (const auto id : new_checks_)
            if (const auto& check = *after_.check(id); !check.via_mark) plan_.new_checks.push_back(check);
        for (std::size_t i = 0; i < is_same.size(); ++i)
            if (!is_same[i]) follow_addresses(*former[i]);

        for (const auto& service : plan_.services) {
            if (service.sign != '~') continue;
            if (service.keys.empty()) notice_.may("the change of {}", service.name);
            for (const auto& change : service.keys)
                add_change(notice_, change, service.name);
        }
    }

private:
    [[nodiscard]] bool is_new(CheckId id) const { return before_.check(id) == nullptr; }
    [[nodiscard]] bool has_new_check(const ServerStatus& server) const {
        return std::ranges::any_of(server.checks, [this](CheckId id) { return is_new(id); });
    }
    [[nodiscard]] bool is_untried(const ServerStatus& server) const {
        return std::ranges::any_of(server.checks, [this](CheckId id) { return is_new(id) && !tried_.contains(id); });
    }
    [[nodiscard]] bool fails_trial(const ServerStatus& server) const {
        return std::ranges::any_of(server.checks, [this](CheckId id) { return tried_.contains(id) && !tried_.at(id); });
    }

    void sum_up_trials(const ServiceStatus& service) {
        TrialSummary sum{.service = service.config->name};
        for (const auto& server : service.servers) {
            if (!has_new_check(server)) continue;
            std::ranges::copy_if(server.checks, std::inserter(new_checks_, new_checks_.end()),
                                 [this](CheckId id) { return is_new(id); });

            if (server.overrides.admin) continue;
            ++sum.servers;
            if (is_untried(server))
                ++sum.untried;
            else if (server.state != ServerState::down)
                ++sum.passed;
            else if (sum.reason.empty())
                sum.reason = fmt::format("{}: {}", to_string(server.address), server.reason);
        }
        if (sum.servers != 0) plan_.trials.push_back(std::move(sum));
    }

    // Clients know only addresses. So each address is compared with the service that has it afterwards.
    void follow_addresses(const ServiceStatus& former) {
        std::vector<const ServiceStatus*> owners;
        std::vector<std::string> lost;
        for (const auto& key : former.keys) {
            const auto owner = owners_.find(key);
            if (owner == owners_.end())
                lost.push_back(ipvs::to_string(key));
            else if (std::ranges::find(owners, owner->second) == owners.end())
                owners.push_back(owner->second);
        }
        const auto successor = successors_.find(&former);
        if (owners.empty() && successor == successors_.end()) lost = {former.config->name};

        // lvsd-proxy keeps all sessions of a service as long as it serves that service.
        const bool was_proxied = former.config->runs_on(model::Planes::proxy);
        const bool stays_in_proxy =
            was_proxied && successor != successors_.end() && successor->second->config->runs_on(model::Planes::proxy);
        if (!outlives_removal(*former.config) && !stays_in_proxy)
            for (const auto& what : was_proxied ? std::vector{former.config->name} : lost)
                notice_.will("the sessions on {} are closed", what);
        for (auto& what : lost)
            notice_.will("no new connections to {}", std::move(what));
        find_narrowed_ranges(*former.config);

        if (owners.empty() && successor != successors_.end()) check_served(former, *successor->second);
        for (const auto* owner : owners) {
            compare(former, *owner);
            find_unchecked(former, *owner);
            find_lost_roles(former, *owner);
            check_sorry(former, *owner);
            check_served(former, *owner);
            if (successor == successors_.end() || successor->second != owner)
                notice_.may("{} takes an address over, with its own settings", owner->config->name);
            else if (forgets_sessions(*former.config, *owner->config))
                notice_.will("the persistent clients of {} get their servers anew", owner->config->name);
        }
    }

    // The entry of a range stays, even if the range loses some of its ports.
    void find_narrowed_ranges(const model::VirtualService& former) {
        for (const auto& range : entries_of(former)) {
            if (!range.is_range() || !owners_.contains(ipvs::key_of(range))) continue;

            std::size_t served = 0;
            for (const auto* service : services_)
                for (const auto& ports : service->config->ports)
                    served += count_common_ports(range, ports);
            if (served < range.size())
                notice_.will("no new connections to some ports of {}", to_string(range, model::Protocol::tcp));
        }
    }

    void compare(const ServiceStatus& former, const ServiceStatus& next) {
        const auto& config = *next.config;
        const bool is_same_plane = config.runs_on(kind_of(former.config->plane));
        if (!is_same_plane || former.config->ends_tls() != config.ends_tls())
            notice_.will(
                fmt::format("{{}} changes from {} to {}", spoken_protocol(*former.config), spoken_protocol(config)),
                config.name);
        if (is_same_plane && former.config->ends_tls() && !config.ends_tls())
            plan_.unserved.push_back(config.name + " would have no certificate");

        const bool was_tcp_proxy = former.config->runs_on(model::Planes::tcp);
        if (was_tcp_proxy && !is_same_plane)
            notice_.will("connections to {} must end within `drain_timeout`", config.name);
        if (former.uses_ipvs() && former.is_active && !(next.uses_ipvs() && next.is_active)) {
            notice_.will("the connections to {} are cut", config.name);
            return;
        }
        if (former.is_active && !next.is_active) {
            notice_.will("this director no longer serves {}", config.name);
            return;
        }

        compare_routes(*former.config, config);

        std::map<Endpoint, const ServerStatus*> servers;
        for (const auto& server : next.servers)
            if (!server.is_leaving && !server.is_sorry) servers.emplace(server.address, &server);
        const auto closed = find_closed(former, next);
        for (const auto& server : former.servers) {
            if (server.is_leaving || server.is_sorry || server.is_displaced || closed.contains(server.address))
                continue;

            const auto name = fmt::format("{} of {}", to_string(server.address), config.name);
            const auto* stays = find_kept(former, server, config, servers);
            if (!servers.contains(server.address) && !former.uses_ipvs() && !was_tcp_proxy)
                notice_.may("no new requests to {}", name);
            else if (stays == nullptr)
                notice_.will(config.drain_timeout > Duration{} ? "connections to {} must end within `drain_timeout`"
                                                               : "connections to {} are cut",
                             name);
            else if (may_have_clients(former, server) && is_untried(*stays))
                notice_.may("the new checks of {} were not tried", config.name);
            else if (takes_clients(former, server) && !takes_clients(next, *stays))
                notice_.may("no new connections to {}", name);
            else if (may_have_clients(former, server) && fails_trial(*stays))
                notice_.may("a new check fails for {}", name);
        }

        if (model::assigns_clients(config) && former.config->servers != config.servers)
            notice_.may("clients of {} may reach other servers", config.name);
    }

    // Returns the one of `servers` that keeps the connections of a server of `former`, or null.
    static const ServerStatus* find_kept(const ServiceStatus& former, const ServerStatus& server,
                                         const model::VirtualService& next,
                                         const std::map<Endpoint, const ServerStatus*>& servers) {
        auto found = servers.find(server.address);
        if (found != servers.end() && found->second->follows_port == server.follows_port) return found->second;
        if (next.first_address() == nullptr || !next.runs_on(model::Planes::ipvs)) return nullptr;

        found = servers.find({server.address.address, next.first_address()->port});
        return found != servers.end() && is_same_dest(former, server, *found->second) ? found->second : nullptr;
    }

    // Returns the servers that lose their sessions because the service selects another one.
    std::set<Endpoint> find_closed(const ServiceStatus& former, const ServiceStatus& next) {
        std::set<Endpoint> closed;
        const auto& config = *next.config;
        if (config.select != model::Select::one) return closed;

        for (const auto& server : former.servers) {
            const bool is_chosen = next.choice && next.choice->server == server.address;
            if (is_chosen || server.is_displaced || (server.is_sorry && server.state != ServerState::sorry)) continue;
            closed.insert(server.address);
            notice_.will("the sessions on {} are closed",
                         fmt::format("{} of {}", to_string(server.address), config.name));
        }

        if (config.failback && std::ranges::any_of(next.servers, [this](const auto& each) { return is_untried(each); }))
            notice_.may("{} fails back to a server with new checks, which closes its sessions", config.name);
        return closed;
    }

    void compare_routes(const model::VirtualService& former, const model::VirtualService& next) {
        const auto routes = routes_by_name(next);
        for (const auto& route : former.routes) {
            const auto same = routes.find(name_of(route));
            const auto& servers = route_servers(former, route);
            const auto has_moved = [&](const Endpoint& server) {
                return std::ranges::count(route_servers(next, *same->second), server, &model::PoolServer::endpoint) ==
                           0 &&
                       std::ranges::count(next.servers, server, &model::RealServer::address) != 0;
            };

            if (same == routes.end())
                notice_.will("{} is no longer served as before", route_name(route));
            else if (route_servers(next, *same->second) != servers && std::ranges::any_of(servers, has_moved))
                notice_.will("requests for {} reach other servers", route_name(route));
            else if (forgets_clients(former, pool_of(former, route), pool_of(next, *same->second)))
                notice_.will("the persistent clients of {} get their servers anew", route_name(route));
            else if (own_settings(servers) != own_settings(route_servers(next, *same->second)))
                notice_.may("the servers of {} get other weights, limits or tiers", route_name(route));
        }
    }

    // The weights, limits and tiers that the servers have only in this pool.
    using OwnSettings =
        std::map<Endpoint,
                 std::tuple<std::optional<Weight>, std::optional<std::uint32_t>, std::optional<std::uint8_t>>>;
    static OwnSettings own_settings(const std::vector<model::PoolServer>& servers) {
        OwnSettings out;
        for (const auto& each : servers)
            if (each.weight || each.upper_threshold || each.tier)
                out[each.endpoint()] = {each.weight, each.upper_threshold, each.tier};
        return out;
    }

    static bool forgets_clients(const model::VirtualService& service, const model::Pool* former,
                                const model::Pool* next) {
        if (former == nullptr || next == nullptr) return false;
        return (service.persistence || former->group.persistence) &&
               persistence_name(*former) != persistence_name(*next);
    }

    // An override belongs to one service. It does not follow an address that another service gains.
    void find_lost_overrides(const ServiceStatus* former, const ServiceStatus& next) {
        if (taken_out_.empty()) return;
        const auto had =
            former != nullptr && former->keys == next.keys ? enabled_servers(*former) : std::set<Endpoint>();
        for (const auto& server : enabled_servers(next))
            if (taken_out_.contains(server) && !had.contains(server))
                notice_.may("connections go to {}, although an operator has taken it out of another service",
                            fmt::format("{} of {}", to_string(server), next.config->name));
    }

    // Without a check, or with `start = "up"`, a mistyped server gets its share of the clients.
    void find_unchecked(const ServiceStatus& former, const ServiceStatus& next) {
        const auto had = working_servers(former);
        for (std::size_t i = 0; i < next.config->servers.size(); ++i) {
            const auto& server = next.servers[i];
            const bool is_assumed = starts_as(next.config->servers[i], Health::up) && has_new_check(server) &&
                                    (is_untried(server) || server.state == ServerState::down);
            if (!had.contains(server.address) && (is_assumed || (server.checks.empty() && takes_clients(next, server))))
                notice_.may("connections go to {} without a passed check",
                            fmt::format("{} of {}", to_string(server.address), next.config->name));
        }
    }

    // A replica passes a check that no longer asks for the role.
    void find_lost_roles(const ServiceStatus& former, const ServiceStatus& next) {
        for (const auto& server : former.servers) {
            if (server.role != Role::other) continue;
            const auto same = std::ranges::find(next.servers, server.address, &ServerStatus::address);
            if (same == next.servers.end() || same->is_leaving) continue;
            if (same->role != Role::other && !is_untried(*same) && !fails_trial(*same))
                notice_.may("connections can go to {}, which has another role",
                            fmt::format("{} of {}", to_string(server.address), next.config->name));
        }
    }

    // The sorry server leaves the table as soon as the service has its quorum.
    void check_sorry(const ServiceStatus& former, const ServiceStatus& next) {
        if (former.state != ServiceState::sorry ||
            (former.config->runs_on(model::Planes::layer7) && !former.uses_ipvs()))
            return;
        if (next.has_quorum || std::ranges::any_of(next.servers, [this](const auto& each) { return is_untried(each); }))
            notice_.may("connections to the sorry server of {} end", next.config->name);
    }

    // Finds the service, or else its routes, if it works now and would have no server.
    void check_served(const ServiceStatus& former, const ServiceStatus& next) {
        const auto had = working_servers(former);
        if (had.empty()) return;

        auto has = working_servers(next), hopes = has;
        for (const auto& server : next.servers) {
            if (!is_untried(server) || server.is_sorry) continue;
            has.erase(server.address);
            if (server.weight > 0 && !server.overrides.admin) hopes.insert(server.address);
        }

        // With `start = "down"`, one passed run does not bring a new server into use.
        for (std::size_t i = 0; i < next.config->servers.size(); ++i) {
            const auto& server = next.servers[i];
            if (had.contains(server.address) || !has_new_check(server) ||
                !starts_as(next.config->servers[i], Health::down))
                continue;
            has.erase(server.address);
            hopes.erase(server.address);
        }

        // A route for new requests that has no server shows in the notice, but needs no force.
        const auto judge = [&](const auto& servers, const std::string& name, const auto& is_loss) {
            const auto in = [&servers](const std::set<Endpoint>& set) {
                return std::ranges::any_of(servers, [&set](const Endpoint& each) { return set.contains(each); });
            };
            if (in(has)) return;
            if (in(hopes)) {
                plan_.depends_on_trials = plan_.depends_on_trials || is_loss();
                notice_.may("the new checks of {} were not tried", next.config->name);
                return;
            }
            if (is_loss()) plan_.unserved.push_back(name + " would have no server for its clients");
            notice_.will("no server for {}", name);
        };

        const auto before = plan_.unserved.size();
        bool needs_servers = next.config->runs_on(model::Planes::layer4);
        const auto routes = routes_by_name(*former.config), next_routes = routes_by_name(*next.config);
        for (const auto& route : next.config->routes) {
            if (!takes_servers(route)) continue;
            needs_servers = true;

            const auto was = routes.find(name_of(route));
            const auto worked = [&](const model::HttpRoute& each) {
                const auto& servers = route_servers(*former.config, each);
                return servers.empty() ||
                       std::ranges::any_of(servers, [&had](const Endpoint& server) { return had.contains(server); });
            };
            const auto loses = [&](const auto& each) {
                return worked(each) && takes_requests(next_routes, route, each);
            };
            if (was == routes.end() || worked(*was->second))
                judge(route_servers(*next.config, route), fmt::format("{} of {}", route_name(route), next.config->name),
                      [&] { return was != routes.end() || std::ranges::any_of(former.config->routes, loses); });
        }

        if (needs_servers && plan_.unserved.size() == before) judge(hopes, next.config->name, [] { return true; });
    }

    Plan& plan_;
    Notice& notice_;
    const Engine& before_;
    const Engine& after_;
    std::vector<const ServiceStatus*> services_;                       // afterwards, without the leaving ones
    std::map<ipvs::ServiceKey, const ServiceStatus*> owners_;          // only the changed services
    std::map<const ServiceStatus*, const ServiceStatus*> successors_;  // only the changed services
    std::map<CheckId, bool> tried_;                                    // true: passed
    std::set<CheckId> new_checks_;
    std::set<Endpoint> taken_out_;  // servers that are drained in any service
};

}  // namespace

void add_notice(Plan& plan, const Engine& engine, const model::Config& next, const Preview& preview,
                const std::vector<Trial>& trials) {
    if (plan.empty()) return;

    Notice notice;
    if (!plan.self_check_error.empty()) notice.may("this director gives way to another ({})", plan.self_check_error);
    add_routers(notice, plan);
    add_lost_sources(notice, plan, engine);
    for (const auto& change : plan.settings)
        add_change(notice, change, "");
    add_tracked(notice, plan, engine);
    add_adopted(notice, plan, engine);
    for (const auto& name : plan.uncertified)
        notice.will("no certificate for {}", name);
    if (preview.after) ServiceComparison(plan, notice, engine, *preview.after, trials).run(preview.predecessors);
    add_lost_quorum(notice, plan, engine, preview.after ? *preview.after : engine, next);

    plan.notice = notice.sentence();
    plan.is_noticed = !notice.empty();
}

}  // namespace lvs::engine
