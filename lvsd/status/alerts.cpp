// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/alerts.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>

#include "lvsd/status/alert_list.hpp"

namespace lvs::status {
namespace {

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

// Returns for how long a backup waits for an advert, without the skew time of RFC 9568.
Duration master_down_time(const RouterInstance& instance) {
    return 3 * instance.master_interval;
}

class Search : private AlertList {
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
        add_alerts_of_services();
        add_problems_up_to(kLastCause);
        check_failing_services();
        return take();
    }

private:
    void add_alerts_of_services() {
        const auto* better = peer_with_more_servers();
        for (const auto& service : snapshot_.services)
            for (auto alert : service.alerts) {
                if (alert.kind == AlertKind::service_down && better != nullptr)
                    alert.command += fmt::format("  # {} sees more servers: lvsctl switchover", better->name);
                if (alert.kind == AlertKind::no_answers) explain_by_overload(alert);
                merge(alert);
            }
    }

    // Packets allow only a guess at the cause. But lvsd knows it if the clients wait in its own queue.
    void explain_by_overload(Alert& alert) const {
        const auto overload = std::ranges::find_if(problems_, [&alert](const Problem& problem) {
            return problem.cause == Cause::overloaded && problem.subject == alert.service;
        });
        if (overload == problems_.end()) return;

        alert.detail = "they wait for a free place, because the service or its servers are at their limit";
        alert.command = alert_of(*overload, snapshot_.cluster, host_).command;
    }

    // A service whose clients fail always has an urgent alert, its own or one about the director.
    void check_failing_services() {
        for (const auto& service : snapshot_.services) {
            if (service.state != ServiceState::failing) continue;

            const auto explains_it = [&service](const Alert& alert) {
                return impact_of(alert) <= Impact::clients && (alert.service.empty() || alert.service == service.name);
            };
            if (std::ranges::any_of(service.alerts, explains_it) || std::ranges::any_of(added(), explains_it)) continue;

            merge({.summary = fmt::format("some or all clients of {} fail", service.name),
                   .detail = service.reason,
                   .command = "lvsctl status " + service.name,
                   .kind = AlertKind::no_answers,
                   .since = service.since,
                   .service = service.name});
        }
    }

    // Returns null if there is none. Directors that rank each other move the addresses by themselves.
    [[nodiscard]] const Peer* peer_with_more_servers() const {
        const auto has_ranking = [](const Router& router) { return router.ranking.size() > 1; };
        if (std::ranges::any_of(snapshot_.routers, has_ranking)) return nullptr;

        for (const auto& peer : snapshot_.cluster.directors) {
            const bool is_standby = peer.state != PeerState::unknown && peer.routers != 0 && peer.masters == 0;
            if (is_standby && peer.ready && peer.same_config && peer.servers_up > snapshot_.daemon.totals.servers_up)
                return &peer;
        }
        return nullptr;
    }

    // Problems with the same cause and subject make one alert, unless their kind is counted.
    void add_problems_up_to(Cause last) {
        while (next_ < problems_.size() && problems_[next_].cause <= last) {
            const auto& first = problems_[next_++];
            auto alert = alert_of(first, snapshot_.cluster, host_);
            if (!row_of(alert.kind).rest.empty()) {
                if (count(alert.kind)) add(std::move(alert));
                continue;
            }

            const auto is_same = [&first](const Problem& each) {
                return each.cause == first.cause && each.subject == first.subject;
            };
            std::size_t more = 0;
            for (; next_ < problems_.size() && is_same(problems_[next_]); ++next_)
                ++more;
            if (more != 0) alert.detail += fmt::format("; and {} more", more);
            add(std::move(alert));
        }
    }

    void check_cluster(const Cluster& cluster) {
        const auto peers = cluster.peers();
        const auto members = cluster.members();
        for (const auto& peer : peers)
            check_peer(peer);
        if (cluster.channel && !snapshot_.routers.empty()) check_unheard_members(cluster);
        if (cluster.membership == Membership::left) check_absence(cluster);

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

    // The cluster link does not know a member that was gone before this lvsd has started.
    void check_unheard_members(const Cluster& cluster) {
        for (const auto& peer : cluster.directors) {
            const bool is_unreachable = peer.member && !peer.member->is_connected && !peer.member->reason.empty();
            if (peer.state == PeerState::unknown && is_unreachable) add_gone(peer);
        }
    }

    void add_gone(const Peer& peer) {
        add(AlertKind::no_standby, peer.last_seen,
            fmt::format("director {} is gone, so it would not take over", peer.name), "it is silent",
            fmt::format("{}  # on {}", host_.status, peer.name));
    }

    void check_absence(const Cluster& cluster) {
        add(AlertKind::left, {}, "this director announces nothing", "an operator ran lvsctl leave", "lvsctl return");

        const auto serves = [](const Peer& peer) { return peer.state == PeerState::present && peer.has_clients(); };
        if (cluster.channel && std::ranges::none_of(cluster.directors, serves))
            add(AlertKind::no_master, {}, "no director announces the addresses",
                "every director has left, is not ready, or is silent", "lvsctl return");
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
            const auto master_down = master_down_time(instance);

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
            add_gone(peer);
            return;
        }
        if (peer.state == PeerState::stopped) {
            add(AlertKind::no_standby, peer.since,
                fmt::format("lvsd on {} was stopped, so it would not take over", peer.name), "",
                fmt::format("{}  # on {}", host_.start, peer.name));
            return;
        }

        if (!peer.ready)
            add(AlertKind::no_standby, {}, fmt::format("director {} is not ready to take over", peer.name),
                peer.not_ready_reason, "lvsctl doctor  # on " + peer.name);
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

    // A master would have been heard by now, and no director of the ranking can become one.
    [[nodiscard]] bool lacks_master(const Router& router, const RouterInstance& instance) const {
        const bool has_listened = snapshot_.taken > instance.since + master_down_time(instance);
        return has_listened && !instance.master && std::ranges::none_of(router.ranking, &RankedDirector::may_hold);
    }

    void check_router(const Router& router, const RouterInstance& instance) {
        const auto about = [&](std::string_view summary) {
            return fmt::format("virtual router {} ({}) {}", router.name, to_string(instance.family), summary);
        };

        const auto remedy =
            fmt::format("lvsctl enable --director  # for this router alone: lvsctl release {}", router.name);
        if (instance.held && lacks_master(router, instance) && count(AlertKind::no_master))
            add(AlertKind::no_master, {}, about("has no master"), "every director is held, not ready, or silent",
                remedy);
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

    const Snapshot& snapshot_;
    const HostCommands& host_;
    Problems problems_;     // sorted by cause
    std::size_t next_ = 0;  // the first one without an alert
};

}  // namespace

Totals totals_of(const Services& services) {
    Totals sum;
    for (const auto& service : services) {
        sum.services += service.is_leaving ? 0 : 1;
        sum.services_up += service.state == ServiceState::up ? 1 : 0;
        sum.servers += service.servers_total;
        sum.servers_up += service.servers_up;
        sum.overrides += service.overrides;

        sum.active_connections += service.active_connections;
        if (service.mode != ServiceMode::ipvs) sum.proxied_connections += service.active_connections;
        sum.udp_flows += service.udp_flows;
        sum.connection_rate += service.traffic.connection_rate;
        sum.in_byte_rate += service.traffic.in_byte_rate;
        sum.out_byte_rate += service.traffic.out_byte_rate;
    }
    return sum;
}

void sum_up(Snapshot& snapshot, const Problems& problems, const HostCommands& host) {
    snapshot.daemon.totals = totals_of(snapshot.services);
    snapshot.daemon.alerts = Search(snapshot, problems, host).run();
}

std::string membership_text(Membership membership, std::string_view announces) {
    if (membership == Membership::left) return "has left";
    if (membership == Membership::starting) return "is starting";
    return fmt::format("{}announces {}", membership == Membership::leaving ? "is leaving and " : "",
                       announces.empty() ? "addresses" : announces);
}

}  // namespace lvs::status
