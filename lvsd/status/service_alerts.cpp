// SPDX-License-Identifier: GPL-2.0-or-later
//
// The alerts about one service, its routes and its servers. They depend on nothing else but the time.
#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "lvsd/status/alert_list.hpp"
#include "lvsd/status/stalls.hpp"

namespace lvs::status {
namespace {

// A shell command that repeats the failed check.
std::string command_to_try(const Server& server) {
    const auto failed = std::ranges::find_if(server.checks, [](const Check& check) { return !check.command.empty(); });
    return failed == server.checks.end() ? "lvsctl servers --down" : failed->command;
}

// `route`: null for the whole service.
bool is_server_of(const HttpRoute* route, const Server& server) {
    return route == nullptr || std::ranges::contains(route->servers, server.address);
}

// The first server that gets no clients, and why: "; web-1 10.0.0.11:80 is down: connection refused". A server that has
// failed comes before one that an operator has taken out. `route`: only among its servers; null: among all.
std::string first_unusable(const Service& service, const HttpRoute* route) {
    std::string taken_out;
    for (const auto& server : service.servers) {
        if (server.is_sorry || !is_server_of(route, server)) continue;
        if (server.state == ServerState::down) return fmt::format("; {} is down: {}", server.title(), server.reason);
        for (const auto& each : server.pools)
            if (route != nullptr && each.pool == route->pool && !each.down.empty())
                return fmt::format("; {} is down: {}", server.title(), each.down);

        if (!taken_out.empty() || server.overrides.empty() || server.effective_weight != 0) continue;
        const auto& order = server.overrides.front();
        taken_out = fmt::format("; an operator has taken {} out ({}{}{})", server.title(), to_string(order.kind),
                                order.reason.empty() ? "" : ": ", order.reason);
    }
    return taken_out;
}

// Returns when the last server has gone out of use. `route`: only among its servers; null: among all. Zero: not known.
WallTime unserved_since(const Service& service, const HttpRoute* route) {
    if (service.state >= ServiceState::sorry) return service.since;

    WallTime last{};
    for (const auto& server : service.servers)
        if (is_server_of(route, server) && server.state != ServerState::up) last = std::max(last, server.since);
    return last;
}

class ServiceSearch : private AlertList {
public:
    explicit ServiceSearch(WallTime now) : now_(now) {}

    void run(Service& service) {
        if (!service.is_leaving) check_service(service);
        service.alerts = take();
        for (auto& alert : service.alerts)
            alert.service = service.name;

        if (failure_) mark_as_failing(service, *failure_);
        if (service.state == ServiceState::up && why_degraded_) {
            service.state = ServiceState::degraded;
            service.reason += "; but " + *why_degraded_;
        }
    }

private:
    void note_failure(std::string why) {
        if (!failure_) failure_ = std::move(why);
    }

    void check_service(const Service& service) {
        if (service.unassigned_address) note_failure("nobody has its address");
        if (service.unassigned_address && count(AlertKind::address_unassigned))
            add(AlertKind::address_unassigned, {},
                fmt::format("no virtual router and no interface has {}, so no client reaches {}",
                            to_string(*service.unassigned_address), service.name),
                "", "add it to `addresses` of a virtual router, then: lvsctl apply", HostFault::unassigned_address);

        bool is_starting = false;
        for (const auto& server : service.servers) {
            is_starting |= server.state == ServerState::starting;
            check_server(service, server);
            check_role(service, server);
            check_silence(service, server);
        }

        check_primaries(service);
        if (service.state != ServiceState::down) check_answers(service);  // else the servers are not to blame
        if (service.state < ServiceState::sorry) check_connections(service);

        if (is_starting) {  // it may be about to get servers, but its requests tell the truth already
            for (const auto& route : service.routes)
                check_responses(service, route);
            return;
        }
        if (service.state >= ServiceState::sorry)
            add_unserved(service, nullptr, service.reason);
        else if (service.is_active)
            check_weights(service);
    }

    // One odd client can cause this, so it is only a warning. A Stall has several clients, and an alert of its own.
    void check_silence(const Service& service, const Server& server) {
        if (server.unanswered == 0 || service.stall) return;

        why_degraded_ = server.title() + " answers no client";
        if (count(AlertKind::server_outlier))
            add(AlertKind::server_outlier, {},
                fmt::format("server {} of {} answers no client, although its neighbours do", server.title(),
                            service.name),
                "it takes connections and data, and may hang",
                fmt::format("lvsctl drain '{}/{}'  # and give it a check that needs an answer", service.name,
                            to_string(server.address)));
    }

    void check_role(const Service& service, const Server& server) {
        // A server with the wrong data gets its mark only when the clients need another one.
        const bool is_refused = server.is_deposed || (server.has_wrong_data && service.state >= ServiceState::sorry);
        if (is_refused && server.is_primary && count(AlertKind::deposed))
            add(AlertKind::deposed, {},
                fmt::format("server {} of {} is deposed, but says that it is the primary", server.title(),
                            service.name),
                server.has_wrong_data ? server.reason
                                      : "it may lack the writes of its successor, so it gets no clients until it has "
                                        "been a replica",
                fmt::format("make it a replica; or, if its data is the right one: lvsctl enable --reinstate '{}/{}'",
                            service.name, to_string(server.address)));

        if (!server.data_loss.empty() && count(AlertKind::data_loss))
            add(AlertKind::data_loss, {},
                fmt::format("server {} of {} has the clients, but may have lost writes", server.title(), service.name),
                server.data_loss,
                fmt::format("lvsctl drain --now --force '{}/{}'  # if clients must not write to this data",
                            service.name, to_string(server.address)));

        if (!server.obstacle.empty() && server.state != ServerState::drained && count(AlertKind::check_refused))
            add(AlertKind::check_refused, {},
                fmt::format("server {} of {} lives, but cannot be checked", server.title(), service.name),
                server.obstacle, command_to_try(server));
    }

    // The routes of a service can lead to different clusters.
    void check_primaries(const Service& service) {
        std::vector<std::string> primaries;
        std::set<std::uint64_t> processes;
        std::string doubt;
        for (const auto& server : service.servers) {
            if (!server.is_primary || server.is_sorry) continue;
            const bool is_further_port = server.process != 0 && !processes.insert(server.process).second;
            if (is_further_port) continue;

            primaries.push_back(to_string(server.address));
            if (!server.obstacle.empty())
                doubt = fmt::format("; but {} cannot be checked, so it may have lost the role", primaries.back());
        }
        if (primaries.size() < 2 || !service.routes.empty()) return;

        why_degraded_ = "several say that they are the primary";
        if (!count(AlertKind::two_primaries)) return;
        add(AlertKind::two_primaries, {},
            fmt::format("{} servers of {} say that they are the primary", primaries.size(), service.name),
            fmt::format("{} and {} pass the check of the role{}", primaries[0], primaries[1], doubt),
            fmt::format("lvsctl status {}  # then stop the wrong one, or make it a replica", service.name));
    }

    // A healthy server with weight 0 gets no clients, and a route cannot use the servers of another.
    void check_weights(const Service& service) {
        const auto has_weight = [](const Server& server) { return server.effective_weight != 0; };
        if (!service.servers.empty() && std::ranges::none_of(service.servers, has_weight)) {
            add_unserved(service, nullptr, "no server has a weight above 0");
            return;
        }
        if (service.routes.empty()) return;

        std::set<Endpoint> serving;
        for (const auto& server : service.servers)
            if (has_weight(server)) serving.insert(server.address);
        const auto serves = [&serving](const Endpoint& server) { return serving.contains(server); };

        for (const auto& route : service.routes) {
            if (route.pool.empty() && route.servers.empty()) continue;
            if (std::ranges::count_if(route.servers, serves) == std::ssize(route.standby))
                add_unserved(service, &route, "no server of this route is in use");
            else
                check_responses(service, route);
        }
    }

    void check_responses(const Service& service, const HttpRoute& route) {
        if (!route.is_failing) return;
        note_failure(fmt::format("route {} fails: {}", route.name, route.failure));
        if (count(AlertKind::route_failing))
            add(AlertKind::route_failing, {},
                fmt::format("route {} of {} fails many requests", route.name, service.name), route.failure,
                fmt::format("lvsctl status {}  # shows the errors of each server", service.name));
    }

    void check_connections(const Service& service) {
        if (service.failure.empty()) return;
        note_failure(service.failure);
        if (count(AlertKind::no_answers))
            add(AlertKind::no_answers, {}, fmt::format("many clients of {} reach no server", service.name),
                service.failure,
                "lvsctl status " + service.name + "  # does a check try the port that the clients use?");
    }

    // `route`: null for the whole service.
    void add_unserved(const Service& service, const HttpRoute* route, const std::string& why) {
        note_failure(route == nullptr ? why : fmt::format("route {} has no server", route->name));
        if (!count(AlertKind::service_down)) return;

        add(AlertKind::service_down, unserved_since(service, route),
            fmt::format("service {} has no server for {} clients{}", service.name, route == nullptr ? "its" : "the",
                        route == nullptr ? "" : " of " + route->name),
            why + first_unusable(service, route), "lvsctl status " + service.name);
    }

    void check_server(const Service& service, const Server& server) {
        const auto name = [&] { return fmt::format("{} of {}", server.title(), service.name); };
        if (server.state == ServerState::down && count(AlertKind::server_down))
            add(AlertKind::server_down, server.since, fmt::format("server {} is down", name()), server.reason,
                command_to_try(server));

        for (const auto& each : server.pools) {
            if (!each.down.empty() && count(AlertKind::server_down))
                add(AlertKind::server_down, {}, fmt::format("server {} is down in pool {}", name(), each.pool),
                    each.down, command_to_try(server));
            if (!each.outlier.empty() && count(AlertKind::server_outlier))
                add(AlertKind::server_outlier, {},
                    fmt::format("server {} is {} pool {}", name(),
                                each.is_ejected ? "ejected from" : "far worse than its neighbours in", each.pool),
                    each.outlier, "lvsctl status " + service.name);
        }

        std::set<std::int32_t> days_left;
        for (const auto& check : server.checks)
            if (check.certificate_expires_soon) days_left.insert(check.certificate_days.value_or(0));
        if (!days_left.empty() && count(AlertKind::certificate)) {
            const auto days = *days_left.begin();
            add(AlertKind::certificate, {},
                fmt::format("the certificate of {} {}", name(), days < 0 ? "has expired" : "expires soon"),
                days < 0 ? fmt::format("{} days ago", -days) : fmt::format("{} days are left", days),
                "renew it on that server");
        }

        const bool has_lacked_ports = server.last_source_port_exhausted != WallTime{} &&
                                      now_ - server.last_source_port_exhausted <= std::chrono::hours(1);
        if (has_lacked_ports && count(AlertKind::source_port_exhausted))
            add(AlertKind::source_port_exhausted, server.last_source_port_exhausted,
                fmt::format("clients of {} were refused, because full NAT had no source port left", name()),
                fmt::format("{} were refused; a source address has at most 64,512 ports for each server",
                            server.source_port_exhausted),
                "name more virtual addresses in `source_addresses`, or shorten `idle_timeout` for UDP: see fullnat.md");
    }

    void check_answers(const Service& service) {
        if (!service.stall || !service.stall->is_certain) return;
        note_failure("clients get no response");
        if (!count(AlertKind::no_answers)) return;

        const bool blames_all = service.stall->is_service_wide && service.servers_total > 1;
        const auto server = blames_all ? std::nullopt : service.stall->server;
        const auto mistake = likely_mistake(service);
        add(AlertKind::no_answers, {},
            fmt::format("clients get no response from {}{}", server ? to_string(*server) + " of " : "", service.name),
            fmt::format("{}; {}", symptom_of(*service.stall), mistake.cause), mistake.command, mistake.host_fault);
    }

    const WallTime now_;
    std::optional<std::string> failure_;       // the first reason why its clients fail
    std::optional<std::string> why_degraded_;  // set even if all servers pass their checks
};

}  // namespace

void mark_as_failing(Service& service, std::string_view why) {
    if (service.state >= ServiceState::failing || service.is_leaving) return;
    service.state = ServiceState::failing;
    service.reason += fmt::format("; but {}", why);
}

void sum_up(Service& service, WallTime now) {
    ServiceSearch(now).run(service);

    service.overrides = 0;
    for (const auto& server : service.servers)
        service.overrides += server.overrides.size();
}

}  // namespace lvs::status
