// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/alerts.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>

#include "lvsd/status/stalls.hpp"

namespace lvs::status {
namespace {

const AlertKindRow& row_of(AlertKind kind) {
    const auto row = std::ranges::find(kAlertKinds, kind, &AlertKindRow::value);
    LVS_ASSERT(row != kAlertKinds.end());
    return *row;
}

// A shell command that repeats the failed check.
std::string command_to_try(const Server& server) {
    const auto failed = std::ranges::find_if(server.checks, [](const Check& check) { return !check.command.empty(); });
    return failed == server.checks.end() ? "lvsctl servers --down" : failed->command;
}

std::string command_for(SelfCheckFault fault, const HostCommands& host) {
    switch (fault) {
        case SelfCheckFault::ipvs:
            return fmt::format("modprobe ip_vs; {}  # forward = \"proxy\" needs no IPVS", host.log);
        case SelfCheckFault::checks:
            return "lvsctl status '*'";
        case SelfCheckFault::interface:
            return "ip -brief link show  # check the interface and its cable";
        case SelfCheckFault::proxy:
            return fmt::format("lvsctl doctor; {}", host.last_warnings);
        case SelfCheckFault::forwarding:
        case SelfCheckFault::none:
            break;
    }
    return "lvsctl doctor";
}

// The first server that gets no clients, and why: "; web-1 10.0.0.11:80 is down: connection refused". A server that has
// failed comes before one that an operator has taken out. `route`: only among its servers; null: among all.
std::string first_unusable(const Service& service, const HttpRoute* route) {
    std::string taken_out;
    for (const auto& server : service.servers) {
        if (server.is_sorry || (route != nullptr && std::ranges::count(route->servers, server.address) == 0)) continue;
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

class Search {
public:
    Search(const Snapshot& snapshot, Problems problems, const HostCommands& host)
        : snapshot_(snapshot), host_(host), problems_(std::move(problems)) {
        std::ranges::stable_sort(problems_, {}, &Problem::cause);
        if (std::ranges::count(problems_, Cause::state_not_stored, &Problem::cause) != 0)  // it is the same disk
            std::erase_if(problems_, [](const Problem& each) { return each.cause == Cause::events_not_stored; });
    }

    std::vector<Alert> run() {
        add_problems_up_to(Cause::cluster_link);
        check_cluster(snapshot_.cluster);
        add_problems_up_to(Cause::config_behind);
        check_history();
        check_daemon(snapshot_.daemon);
        add_problems_up_to(Cause::kube_proxy);
        check_config(snapshot_.daemon.config);

        for (const auto& router : snapshot_.routers)
            for (const auto& instance : router.instances)
                check_router(router, instance);
        for (const auto& service : snapshot_.services) {
            const auto first = out_.size();
            if (!service.is_leaving) check_service(service);
            for (auto i = first; i < out_.size(); ++i)
                out_[i].service = service.name;
        }
        add_problems_up_to(kLastCause);

        for (const auto& [kind, count] : counts_)
            if (count > kMaxAlertsPerKind) {
                add(kind, {}, fmt::format("{} more {}", count - kMaxAlertsPerKind, row_of(kind).rest), "",
                    row_of(kind).list);
                out_.back().more = count - kMaxAlertsPerKind;
            }

        for (auto& alert : out_)
            alert.is_urgent = row_of(alert.kind).severity == Severity::urgent;
        std::stable_partition(out_.begin(), out_.end(), [](const Alert& each) { return each.is_urgent; });
        return std::move(out_);
    }

    // After run(), by service: the first reason why its clients fail, also if the list had no room for that alert.
    std::map<std::string, std::string> failures;
    std::set<std::string> with_two_primaries;

private:
    void add(AlertKind kind, WallTime since, std::string_view summary, std::string_view detail,
             std::string_view command, HostFault possible_cause = HostFault::none) {
        out_.push_back({.summary = std::string(summary),
                        .detail = std::string(detail),
                        .command = std::string(command),
                        .kind = kind,
                        .since = since,
                        .possible_cause = possible_cause});
    }
    // Counts one more. False: there are enough of this kind in the list.
    bool count(AlertKind kind) { return ++counts_[kind] <= kMaxAlertsPerKind; }

    // Problems with the same cause and subject make one alert, unless their kind is counted.
    void add_problems_up_to(Cause last) {
        while (next_ < problems_.size() && problems_[next_].cause <= last) {
            const auto& first = problems_[next_++];
            auto alert = alert_of(first, snapshot_.cluster, host_);
            if (!row_of(alert.kind).rest.empty()) {
                if (count(alert.kind)) out_.push_back(std::move(alert));
                continue;
            }

            const auto is_same = [&first](const Problem& each) {
                return each.cause == first.cause && each.subject == first.subject;
            };
            std::size_t more = 0;
            for (; next_ < problems_.size() && is_same(problems_[next_]); ++next_)
                ++more;
            if (more != 0) alert.detail += fmt::format("; and {} more", more);
            out_.push_back(std::move(alert));
        }
    }

    void check_cluster(const Cluster& cluster) {
        const auto peers = cluster.peers();
        const auto members = cluster.members();
        for (const auto& peer : peers)
            check_peer(peer);
        if (cluster.membership == Membership::left)
            add(AlertKind::left, {}, "this director announces nothing", "an operator ran lvsctl leave",
                "lvsctl return");

        if (!cluster.channel || !peers.empty()) return;
        constexpr std::string_view kNobody = "no other director is reachable, so nobody would take over";
        for (const auto& router : snapshot_.routers)
            for (const auto& instance : router.instances)
                if (instance.ignores_all_adverts) {
                    add(AlertKind::alone, {}, kNobody,
                        fmt::format("{} has discarded adverts, so their sender can be master, too", router.name),
                        "lvsctl doctor  # names the setting that differs");
                    return;
                }

        if (const auto member = std::ranges::find_if(members, &Member::is_connected);
            member != members.end() && !snapshot_.routers.empty()) {
            add(AlertKind::alone, {},
                fmt::format("{} runs, but is not heard as a partner, so both may be master", member->name),
                "the replication link works, but no message arrives on the cluster link",
                "lvsctl routers  # on both: is `vrid` the same? Both firewalls must accept the UDP port of "
                "[cluster]");
            return;
        }

        add(AlertKind::alone, {}, kNobody, "no message on the cluster link",
            fmt::format("{}  # on the other director; both firewalls must accept the UDP port of [cluster]",
                        host_.start));
    }

    void check_history() {
        for (const auto& revision : snapshot_.cluster.history)
            if (revision.is_current && revision.confirm_deadline != WallTime{})
                add(AlertKind::config_unconfirmed, revision.applied,
                    fmt::format("configuration {} is not confirmed, so lvsd will go back", revision.number),
                    fmt::format("it was applied with --confirm {}",
                                lvs::to_string(revision.confirm_deadline - revision.applied)),
                    "lvsctl confirm");
    }

    // Returns a router in this state that still gets the peer's adverts, although its lvsd is silent. Null: none does.
    [[nodiscard]] const Router* advertised_by(const Peer& peer, RouterState state) const {
        const auto gets_adverts = [&](const RouterInstance& instance) {
            const auto master_down = 3 * instance.master_interval;

            // After our takeover the former master may need a moment to step down.
            const auto settled = state == RouterState::master ? instance.since + master_down : WallTime{};
            const auto earliest = std::max({peer.since, settled, snapshot_.taken - master_down});
            const auto is_of_peer = [&](const RouterPeer& other) {
                const bool has_address = std::ranges::count(peer.paths, other.address, &PeerPath::address) != 0;
                return has_address && other.priority != 0 && other.last_seen > earliest;
            };
            return instance.state == state && std::ranges::any_of(instance.peers, is_of_peer);
        };

        if (peer.state == PeerState::present) return nullptr;
        for (const auto& router : snapshot_.routers)
            if (std::ranges::any_of(router.instances, gets_adverts)) return &router;
        return nullptr;
    }

    [[nodiscard]] bool is_ranked(const Peer& peer) const {
        return std::ranges::any_of(snapshot_.routers, [&peer](const Router& router) {
            return std::ranges::count(router.ranking, peer.name, &RankedDirector::director) != 0;
        });
    }

    void check_peer(const Peer& peer) {
        constexpr auto kWrongClock = std::chrono::seconds(30);
        if (const auto* router = advertised_by(peer, RouterState::master)) {
            add(AlertKind::two_masters, peer.since,
                fmt::format("TWO MASTERS: {} still sends adverts of {}", peer.name, router->name),
                "it does not answer on the cluster link, and does not step down", "lvsctl doctor  # on " + peer.name);
            return;
        }
        if (advertised_by(peer, RouterState::backup) != nullptr) {
            add(AlertKind::takeover_pending, peer.since,
                fmt::format("a takeover is pending: this director becomes master unless lvsd on {} comes back "
                            "within its restart_lease",
                            peer.name),
                "its lvsd is silent, but its adverts go on", fmt::format("{}  # on {}", host_.status, peer.name));
            return;
        }
        if (peer.state != PeerState::present && peer.routers == 0 && peer.membership != Membership::none) {
            add(AlertKind::member, peer.since, fmt::format("director {} takes no traffic", peer.name), peer.summary,
                fmt::format("{}  # on {}", host_.status, peer.name));
            return;
        }
        if (peer.state == PeerState::gone && is_ranked(peer)) {
            add(AlertKind::no_standby, peer.last_seen,
                fmt::format("director {} runs, but does not answer on the cluster link", peer.name),
                "only the witness or a third director hears it", fmt::format("{}  # on {}", host_.status, peer.name));
            return;
        }
        if (peer.state == PeerState::gone) {
            add(AlertKind::no_standby, peer.last_seen,
                fmt::format("director {} is gone, so it would not take over", peer.name), "it is silent",
                fmt::format("{}  # on {}", host_.status, peer.name));
            return;
        }
        if (peer.state == PeerState::stopped) {
            add(AlertKind::no_standby, peer.since,
                fmt::format("lvsd on {} was stopped, so it would not take over", peer.name), "",
                fmt::format("{}  # on {}", host_.start, peer.name));
            return;
        }

        const auto ask = "lvsctl doctor  # on " + peer.name;
        if (!peer.ready)
            add(AlertKind::no_standby, {}, fmt::format("director {} is not ready to take over", peer.name),
                peer.not_ready_reason, ask);
        if (!peer.alert.empty()) add(AlertKind::peer, {}, fmt::format("on {}: {}", peer.name, peer.alert), "", ask);
        if (const auto apart = std::chrono::abs(peer.clock_ahead); apart >= kWrongClock)
            add(AlertKind::clock, {},
                fmt::format("the clock of {} differs, so the journals do not fit together", peer.name),
                fmt::format("it is {} {}", in_words(apart), apart == peer.clock_ahead ? "ahead" : "behind"),
                fmt::format("{}  # on both", host_.synchronise_clock));
    }

    void check_daemon(const Daemon& daemon) {
        const auto& ipvs = daemon.ipvs;
        if (daemon.self_check_fault != SelfCheckFault::none)
            add(AlertKind::self_check, {}, "this director cannot balance traffic, so another one takes over if it can",
                daemon.self_check_error, command_for(daemon.self_check_fault, host_),
                daemon.self_check_fault == SelfCheckFault::forwarding ? HostFault::forwarding_off : HostFault::none);
        else if (!ipvs.last_error.empty())
            add(AlertKind::table, {}, "the kernel does not take the IPVS table", ipvs.last_error,
                fmt::format("{}ipvs-failed", host_.find_event));

        const auto& limit = ipvs.limit;
        if (limit.last_refused != WallTime{} && snapshot_.taken - limit.last_refused <= std::chrono::hours(1))
            add(AlertKind::full, limit.last_refused,
                "new clients were refused, because there were too many connections",
                fmt::format("{} of {} connections are in use, {} were refused", limit.connections, limit.max,
                            limit.refused),
                fmt::format("sysctl -w net.ipv4.vs.conn_max={}", limit.max * 2));

        if (daemon.checker.state == CheckerState::lost)
            add(AlertKind::checker, daemon.checker.since,
                "the health checks do not run, and servers keep their last known health", "lvsd-checker is not running",
                fmt::format("{}worker-lost", host_.find_event));
        if (daemon.vrrp.wakeups != 0 && !daemon.vrrp.realtime)
            add(AlertKind::real_time, {},
                "VRRP runs without real-time priority, so a busy machine can lose its addresses",
                "the thread has the normal scheduling class", std::string(host_.restart_in_real_time));
    }

    void check_config(const ConfigStatus& config) {
        const auto refusal = config.last_ok ? "" : "last reload refused: " + config.last_error;
        if (!config.changed_error.empty())
            add(AlertKind::config_invalid, config.changed,
                "the configuration on disk is not loaded, and a restart of lvsd would fail", config.changed_error,
                "lvsd --check --config " + config.path);
        else if (config.changed != WallTime{})
            add(AlertKind::config_not_loaded, config.changed, "the configuration on disk is not loaded", refusal,
                "lvsctl plan; lvsctl apply");
        else if (!config.last_ok)
            add(AlertKind::reload_refused, config.last_attempt, refusal, "", "lvsctl reload");
    }

    // After a start or a reload, trackers get some time for their first result.
    [[nodiscard]] bool awaits_trackers(const RouterInstance& instance) const {
        constexpr auto kFirstResult = std::chrono::seconds(30);
        const auto has_vital = [&](std::string_view health) {
            return std::ranges::any_of(instance.trackers,
                                       [&](const auto& each) { return each.weight == 0 && each.state == health; });
        };
        return instance.fault == RouterFault::tracker && has_vital("unknown") && !has_vital("down") &&
               std::chrono::abs(snapshot_.taken - snapshot_.daemon.config.loaded) < kFirstResult;
    }

    void check_router(const Router& router, const RouterInstance& instance) {
        const auto about = [&](std::string_view summary) {
            return fmt::format("virtual router {} ({}) {}", router.name, to_string(instance.family), summary);
        };

        const auto remedy =
            fmt::format("lvsctl enable --director  # for this router alone: lvsctl release {}", router.name);
        if (instance.held && count(AlertKind::router_held))
            add(AlertKind::router_held, {}, about("is held, so this director does not take over"),
                "an operator ran lvsctl hold or drain --director", remedy);
        if (!instance.held && instance.preempt_suspended && count(AlertKind::router_held))
            add(AlertKind::router_held, instance.since, about("leaves its addresses to the other director"),
                "an operator ran lvsctl switchover or failover", remedy);

        if (instance.state == RouterState::fault && !awaits_trackers(instance) && count(AlertKind::router_fault))
            add(AlertKind::router_fault, instance.since, about("cannot be master"), instance.explanation,
                instance.fault == RouterFault::tracker
                    ? "lvsctl routers " + router.name
                    : fmt::format("ip link set {0} up; ip address show {0}", router.interface),
                instance.fault == RouterFault::interface ? HostFault::missing_interface : HostFault::none);
    }

    void check_service(const Service& service) {
        if (service.unassigned_address) failures.emplace(service.name, "nobody has its address");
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

        with_two_primaries.insert(service.name);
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
            if (route.servers.empty()) continue;
            if (std::ranges::count_if(route.servers, serves) == std::ssize(route.standby))
                add_unserved(service, &route, "no server of this route is in use");
            else
                check_responses(service, route);
        }
    }

    void check_responses(const Service& service, const HttpRoute& route) {
        if (!route.is_failing) return;
        failures.emplace(service.name, fmt::format("route {} fails: {}", route.name, route.failure));
        if (count(AlertKind::route_failing))
            add(AlertKind::route_failing, {},
                fmt::format("route {} of {} fails many requests", route.name, service.name), route.failure,
                fmt::format("lvsctl status {}  # shows the errors of each server", service.name));
    }

    void check_connections(const Service& service) {
        if (service.failure.empty()) return;
        failures.emplace(service.name, service.failure);
        if (count(AlertKind::no_answers))
            add(AlertKind::no_answers, {}, fmt::format("many clients of {} reach no server", service.name),
                service.failure,
                "lvsctl status " + service.name + "  # does a check try the port that the clients use?");
    }

    // `route`: null for the whole service.
    void add_unserved(const Service& service, const HttpRoute* route, const std::string& why) {
        failures.emplace(service.name, route == nullptr ? why : fmt::format("route {} has no server", route->name));
        if (!count(AlertKind::service_down)) return;

        auto command = "lvsctl status " + service.name;
        const auto peers = snapshot_.cluster.peers();
        std::uint64_t servers_up = 0;  // the totals come after the alerts
        for (const auto& each : snapshot_.services)
            servers_up += each.servers_up;
        const auto better = std::ranges::find_if(peers, [servers_up](const Peer& peer) {
            return peer.ready && peer.same_config && peer.routers != 0 && peer.masters == 0 &&
                   peer.servers_up > servers_up;
        });

        // Directors that rank each other move the addresses by themselves.
        const auto is_ranked = [](const Router& router) { return router.ranking.size() > 1; };
        if (better != peers.end() && std::ranges::none_of(snapshot_.routers, is_ranked))
            command += fmt::format("  # {} sees more servers: lvsctl switchover", better->name);

        add(AlertKind::service_down, service.state >= ServiceState::sorry ? service.since : WallTime{},
            fmt::format("service {} has no server for {} clients{}", service.name, route == nullptr ? "its" : "the",
                        route == nullptr ? "" : " of " + route->name),
            why + first_unusable(service, route), command);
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
                                      snapshot_.taken - server.last_source_port_exhausted <= std::chrono::hours(1);
        if (has_lacked_ports && count(AlertKind::source_port_exhausted))
            add(AlertKind::source_port_exhausted, server.last_source_port_exhausted,
                fmt::format("clients of {} were refused, because full NAT had no source port left", name()),
                fmt::format("{} were refused; a source address has at most 64,512 ports for each server",
                            server.source_port_exhausted),
                "name more virtual addresses in `source_addresses`, or shorten `idle_timeout` for UDP: see fullnat.md");
    }

    void check_answers(const Service& service) {
        if (!service.stall || !service.stall->is_certain) return;
        failures.emplace(service.name, "clients get no response");
        if (!count(AlertKind::no_answers)) return;

        const bool blames_all = service.stall->is_service_wide && service.servers_total > 1;
        const auto server = blames_all ? std::nullopt : service.stall->server;
        const auto mistake = likely_mistake(service);
        add(AlertKind::no_answers, {},
            fmt::format("clients get no response from {}{}", server ? to_string(*server) + " of " : "", service.name),
            fmt::format("{}; {}", symptom_of(*service.stall), mistake.cause), mistake.command, mistake.host_fault);
        out_.back().service = service.name;
    }

    const Snapshot& snapshot_;
    const HostCommands& host_;
    Problems problems_;     // sorted by cause
    std::size_t next_ = 0;  // the first one without an alert
    std::map<AlertKind, std::size_t> counts_;
    std::vector<Alert> out_;
};

}  // namespace

std::vector<Alert> alerts_of(const Snapshot& snapshot, const Problems& problems, const HostCommands& host) {
    return Search(snapshot, problems, host).run();
}

void mark_as_failing(Service& service, std::string_view why) {
    if (service.state >= ServiceState::failing || service.is_leaving) return;
    service.state = ServiceState::failing;
    service.reason += fmt::format("; but {}", why);
}

void find_alerts(Snapshot& snapshot, const Problems& problems, const HostCommands& host) {
    Search search(snapshot, problems, host);
    snapshot.daemon.alerts = search.run();

    for (auto& service : snapshot.services) {
        if (const auto found = search.failures.find(service.name); found != search.failures.end())
            mark_as_failing(service, found->second);
        if (service.state == ServiceState::up && search.with_two_primaries.contains(service.name)) {
            service.state = ServiceState::degraded;
            service.reason += "; but several say that they are the primary";
        }
    }
}

std::string membership_text(Membership membership, std::string_view announces) {
    if (membership == Membership::left) return "has left";
    if (membership == Membership::starting) return "is starting";
    return fmt::format("{}announces {}", membership == Membership::leaving ? "is leaving and " : "",
                       announces.empty() ? "addresses" : announces);
}

bool is_local(const Alert& alert) {
    return row_of(alert.kind).noticed_by == NoticedBy::self;
}

}  // namespace lvs::status
