// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/state/alerts.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>

namespace lvs::state {
namespace {

struct AlertKind {
    std::string_view word;
    bool is_urgent;
    // For kinds that can have thousands of alerts: the text after "N more", and the command that lists them all.
    std::string_view rest{}, list{};
};

constexpr AlertKind kTwoMasters{"two-masters", true}, kCluster{"cluster", false}, kNoStandby{"no-standby", true},
    kAlone{"alone", false}, kPeer{"peer", false}, kClock{"clock", false}, kUnable{"unable", true},
    kTable{"table", true}, kFull{"full", true}, kChecker{"checker", true}, kRealTime{"real-time", false},
    kListen{"listen", true}, kSync{"sync", false}, kOwnCertificate{"own-certificate", false}, kProxy{"proxy", false},
    kInvalid{"config-invalid", true}, kNotLoaded{"config-not-loaded", false}, kRefused{"reload-refused", false},
    kLeft{"left", false}, kMember{"member", false}, kPending{"takeover-pending", false};
constexpr AlertKind kSyncExposed{"sync-exposed", false}, kMetrics{"metrics", false}, kAcme{"acme", false};
constexpr AlertKind kReplication{"replication", false}, kBehind{"config-behind", true},
    kUnconfirmed{"config-unconfirmed", false};
constexpr AlertKind kDrift{"drift", true}, kStateFile{"state-file", false}, kStarting{"starting", false};
constexpr AlertKind kHeld{"router-held", false, "virtual routers are held or handed over", "lvsctl routers"};
constexpr AlertKind kWaiting{"router-waiting", true, "virtual routers cannot be master", "lvsctl routers --down"};
constexpr AlertKind kUnheld{"address-unheld", true, "services have an address that nobody has", "lvsd --check"};
constexpr AlertKind kServiceDown{"service-down", true, "services have no server", "lvsctl services --down"};
constexpr AlertKind kTwoPrimaries{"two-primaries", true, "services have several primaries", "lvsctl servers"};
constexpr AlertKind kServerDown{"server-down", false, "servers are down", "lvsctl servers --down"};
constexpr AlertKind kOutlier{"server-outlier", false, "servers are far worse than their neighbours", "lvsctl servers"};
constexpr AlertKind kRouteFailing{"route-failing", false, "routes fail every request", "lvsctl status --all"};
constexpr AlertKind kHostName{"host-name", false, "host names cannot be looked up", "journalctl -u lvsd -p warning"};
constexpr AlertKind kNoAnswers{"no-answers", true, "services get no answers through this director", "lvsctl servers"};
constexpr AlertKind kNoPort{"no-port", true, "servers have had no source port left", "lvsctl servers"};
constexpr AlertKind kCertificate{"certificate", false, "certificates expire soon", "lvsctl status --all"};

constexpr AlertKind kRouterFailed{"router-failed", true}, kConflict{"address-conflict", true},
    kAnnounce{"announce", true}, kModule{"module", false}, kDriver{"driver", false};

struct DriverAlert {
    const AlertKind& kind;
    std::string_view what, command;
};

DriverAlert alert_for(DriverFailure::Job job) {
    using Job = DriverFailure::Job;
    switch (job) {
        case Job::router:
            return {kRouterFailed, "the kernel refuses an address, a route or the adverts of a virtual router",
                    "journalctl -u lvsd LVSD_EVENT=vrrp-trouble  # remove the cause; lvsd tries again by itself"};
        case Job::sole_address:
            return {kConflict, "another host also has a virtual address, and takes some of its clients",
                    "journalctl -u lvsd LVSD_EVENT=address-conflict  # has its MAC address; remove the address there"};
        case Job::tracker:
            return {kDriver, "the script of a tracker cannot run, so the tracker keeps its last result",
                    "systemctl status lvsd  # are tasks, memory or files at their limit?"};
        case Job::announce:
            return {kAnnounce, "lvsd cannot control the routes that announce its addresses",
                    "journalctl -u lvsd LVSD_EVENT=announce-failed"};
        case Job::module:
            return {kModule, "lvsd's IPVS module does not load, so the kernel's own is used",
                    "mokutil --import /var/lib/dkms/mok.pub  # enrols the key for Secure Boot at the next boot; or "
                    "stay with: lvsd-ipvs use stock"};
        case Job::sysctl:
            return {kDriver, "a sysctl of IPVS is not as the configuration needs it", "sysctl net.ipv4.vs"};
        case Job::ftp:
            return {kDriver, "the data connections of an FTP service fail",
                    "modprobe ip_vs_ftp; cat /proc/net/ip_vs_app"};
        case Job::reset:
            return {kDriver, "some idle clients of a removed server got no reset", "lvsctl reload  # ends this alert"};
        case Job::warden:
            return {kDriver, "no warden would stand in for lvsd after a restart or a crash",
                    "journalctl -u lvsd -p warning -n 20"};
        case Job::notify:
            return {kDriver, "the last run of a notify program failed",
                    "journalctl -u lvsd LVSD_EVENT=notify-failed  # correct it, then: lvsctl reload"};
    }
    std::unreachable();
}

// A shell command that repeats the failed check.
std::string command_to_try(const Server& server) {
    const auto failed = std::ranges::find_if(server.checks, [](const Check& check) { return !check.command.empty(); });
    return failed == server.checks.end() ? "lvsctl checks --down" : failed->command;
}

std::string_view command_for_unable(std::string_view why) {
    if (why.starts_with("IPVS")) return "modprobe ip_vs; journalctl -u lvsd -n 20  # forward = \"proxy\" needs no IPVS";
    if (why.starts_with("the health checks")) return "lvsctl checks";
    if (why.starts_with("virtual router")) return "ip -brief link show  # check the interface and its cable";
    return why.starts_with("lvsd-proxy") ? "journalctl -u lvsd -p warning -n 20" : "lvsctl doctor";
}

// A join replaces the state of its director. So only one that has nothing to lose gets that advice.
std::string_view command_for_other_key(const Cluster& cluster) {
    if (!cluster.authenticated && !cluster.replicates && cluster.history.size() <= 1)
        return "lvsctl cluster join ADDRESS  # here, with the other director's address: this one has no key";
    return "lvsctl cluster; lvsctl history  # on both: the one that was rebuilt, restored or removed needs the key of "
           "the "
           "other (cluster.md)";
}

std::string_view command_for_replication(const Cluster& cluster, std::string_view why) {
    if (why.contains("another key")) return command_for_other_key(cluster);
    if (why.contains("the name")) return "hostnamectl hostname NAME; systemctl restart lvsd  # on one of the two";
    return "lvsctl cluster  # both firewalls must accept the port of [cluster] for TCP, too";
}

class Search {
public:
    explicit Search(const Snapshot& snapshot) : snapshot_(snapshot) {}

    std::vector<Alert> run(const Troubles& troubles) {
        if (!troubles.listen.empty())
            add(kListen, {}, "lvsd cannot listen for the clients of a service", troubles.listen,
                "ss -ltnp  # stop the program that has the port");
        if (troubles.is_starting)
            add(kStarting, {}, "lvsd is starting, and cannot show its services and routers yet",
                "it reads the kernel's table and looks up host names", "journalctl -u lvsd -n 20");
        if (troubles.is_resuming)
            add(kPending, {}, "a takeover is pending: the warden of the former lvsd still runs the virtual routers",
                "this lvsd waits for its checks and for IPVS", "lvsctl checks");
        if (!troubles.routers.empty())
            add(kWaiting, {}, "the virtual routers do not run as they are configured", troubles.routers,
                "lvsctl reload  # tries again");
        check_cluster(snapshot_.cluster);
        check_replication(troubles);
        check_unable(snapshot_.daemon);
        if (!troubles.unchecked.empty())
            add(kChecker, {}, "a health check cannot run, so its servers keep their last known health",
                troubles.unchecked, "lvsctl checks; lvsd --check");
        check_drivers(troubles.failures);
        check_drift(troubles);
        check_config(snapshot_.daemon.config);
        for (const auto& router : snapshot_.routers)
            for (const auto& instance : router.instances)
                check_router(router, instance);
        for (const auto& service : snapshot_.services)
            if (!service.is_leaving) check_service(service);
        for (const auto& failure : troubles.host_names)
            if (count(kHostName))
                add(kHostName, {}, "the servers of a name may be out of date", failure, "cat /etc/resolv.conf");
        for (const auto& conflict : troubles.name_conflicts)
            if (count(kHostName))
                add(kHostName, {}, "a route does not get the weights or tiers of its name", conflict, "lvsctl servers");
        for (const auto& [kind, count] : counts_)
            if (count > kMaxAlertsPerKind)
                add(*kind, {}, fmt::format("{} more {}", count - kMaxAlertsPerKind, kind->rest), "", kind->list);
        if (!troubles.sync.empty())
            add(kSync, {}, "connections are not synchronised, so a failover would break them", troubles.sync,
                "ipvsadm -L --daemon");
        if (!troubles.sync_exposed.empty())
            add(kSyncExposed, {}, "connection synchronisation is not authenticated on the network of the clients",
                troubles.sync_exposed, "man lvsd.toml  # key_file of [cluster], interface of [sync]");
        if (!troubles.certificate.empty())
            add(kOwnCertificate, {}, "a certificate must be replaced", troubles.certificate,
                "lvsd --check; lvsctl plan");
        if (!troubles.acme.empty())
            add(kAcme, {}, "lvsd cannot get a certificate by ACME", troubles.acme, "lvsctl certificates");
        if (!troubles.proxy.empty())
            add(kProxy, {}, "lvsd-proxy lacks a file or a socket", troubles.proxy,
                "man lvsd.toml  # access_log_file, webroot, transparent");
        if (!troubles.metrics.empty())
            add(kMetrics, {}, "lvsd does not serve its metrics", troubles.metrics,
                "lvsctl reload  # once `listen` of [metrics] is free");
        for (const auto& name : troubles.absent_holds)
            add(kHeld, {}, fmt::format("virtual router {} is not configured, and would return as held", name),
                "an operator ran lvsctl hold", "lvsctl release " + name);
        if (!troubles.unstored.empty())
            add(kStateFile, {}, "lvsd cannot store its state, so a reboot would lose overrides and holds",
                troubles.unstored, "df /var/lib/lvsd  # or the directory of --state-dir");
        if (!troubles.damage.empty())
            add(kStateFile, {}, "the stored state was damaged, so a part of it may be lost", troubles.damage,
                "lvsctl servers; lvsctl routers; lvsctl certificates  # check them, then: lvsctl reload");
        std::stable_partition(out_.begin(), out_.end(), [](const Alert& each) { return each.is_urgent; });
        return std::move(out_);
    }

private:
    void add(const AlertKind& kind, WallTime since, std::string_view what, std::string_view evidence,
             std::string_view command) {
        out_.push_back({std::string(what), std::string(evidence), std::string(command), std::string(kind.word),
                        kind.is_urgent, since});
    }
    // Counts one more. False: there are enough of this kind in the list.
    bool count(const AlertKind& kind) { return ++counts_[&kind] <= kMaxAlertsPerKind; }

    void check_cluster(const Cluster& cluster) {
        for (const auto& warning : cluster.warnings)
            if (warning.starts_with("TWO MASTERS"))
                add(kTwoMasters, {}, warning, "each director holds the virtual addresses",
                    "lvsctl doctor; timeout 5 tcpdump -ni any vrrp  # on both");
            else if (warning.contains("Maglev"))
                add(kCluster, {}, warning, "",
                    "lvsctl status --all  # on both: do the same servers have the same weights?");
            else if (warning.contains("another key"))
                add(kCluster, {}, warning, "this is harmless if that director belongs to another cluster",
                    command_for_other_key(cluster));
            else
                add(kCluster, {}, warning, "",
                    cluster.members.empty()
                        ? "lvsd --print-effective  # compare both, then: lvsctl apply"
                        : "lvsd --print-effective  # compare both, then on the right one: lvsctl apply");
        for (const auto& peer : cluster.peers)
            check_peer(peer);
        if (cluster.membership == "left")
            add(kLeft, {}, "this director announces nothing", "an operator ran lvsctl leave", "lvsctl return");
        if (!cluster.channel || !cluster.peers.empty()) return;
        constexpr std::string_view kNobody = "no other director is reachable, so nobody would take over";
        for (const auto& router : snapshot_.routers)
            for (const auto& instance : router.instances)
                if (instance.explanation.contains("adverts were discarded"))
                    return add(kAlone, {}, kNobody,
                               fmt::format("{} has discarded adverts, so their sender can be master, too", router.name),
                               "lvsctl doctor  # names the setting that differs");
        if (const auto member = std::ranges::find_if(cluster.members, &Member::is_connected);
            member != cluster.members.end() && !snapshot_.routers.empty())
            return add(kAlone, {},
                       fmt::format("{} runs, but is not heard as a partner, so both may be master", member->name),
                       "the replication link works, but no message arrives on the cluster link",
                       "lvsctl routers  # on both: is `vrid` the same? Both firewalls must accept the UDP port of "
                       "[cluster]");
        add(kAlone, {}, kNobody, "no message on the cluster link",
            "systemctl start lvsd  # on the other director; both firewalls must accept the UDP port of [cluster]");
    }

    void check_replication(const Troubles& troubles) {
        if (troubles.is_clone)
            add(kReplication, {}, "this director is a clone, and is no member until it joins",
                "another machine has written its state directory",
                "lvsctl history  # then see \"Clones\" in cluster.md");
        if (!troubles.replication.empty())
            add(kReplication, {}, "overrides, configurations and certificates do not reach every director",
                troubles.replication, command_for_replication(snapshot_.cluster, troubles.replication));
        if (!troubles.behind.empty())
            add(kBehind, {}, "this director does not have the cluster's configuration or key in force and on its disk",
                troubles.behind, "lvsctl history; journalctl -u lvsd LVSD_EVENT=reload-refused");
        for (const auto& revision : snapshot_.cluster.history)
            if (revision.is_current && revision.lapses != WallTime{})
                add(kUnconfirmed, revision.applied,
                    fmt::format("configuration {} is not confirmed, so lvsd will go back", revision.number),
                    fmt::format("it was applied with --confirm {}", lvs::to_string(revision.lapses - revision.applied)),
                    "lvsctl confirm");
    }

    // Whether the peer's adverts still arrive, although its lvsd is silent.
    [[nodiscard]] bool is_stood_in_for(const Peer& peer) const {
        for (const auto& router : snapshot_.routers)
            for (const auto& instance : router.instances)
                for (const auto& other : instance.peers)
                    if (other.priority != 0 && other.heard > peer.since &&
                        snapshot_.taken - other.heard < 3 * instance.master_interval &&
                        std::ranges::count(peer.ways, other.address, &PeerWay::address) != 0)
                        return true;
        return false;
    }

    void check_peer(const Peer& peer) {
        constexpr auto kWrongClock = std::chrono::seconds(30);
        if (peer.state != PeerState::present && is_stood_in_for(peer))
            return add(kPending, peer.since,
                       fmt::format("a takeover is pending: this director becomes master unless lvsd on {} comes back "
                                   "within its restart_lease",
                                   peer.name),
                       "its lvsd is silent, but its adverts go on", "systemctl status lvsd  # on " + peer.name);
        if (peer.state != PeerState::present && peer.routers == 0 && !peer.membership.empty())
            return add(kMember, peer.since, fmt::format("director {} takes no traffic", peer.name), peer.summary,
                       "systemctl status lvsd  # on " + peer.name);
        if (peer.state == PeerState::gone)
            return add(kNoStandby, peer.heard, fmt::format("director {} is gone, so it would not take over", peer.name),
                       "it is silent", "systemctl status lvsd  # on " + peer.name);
        if (peer.state == PeerState::stopped)
            return add(kNoStandby, peer.since,
                       fmt::format("lvsd on {} was stopped, so it would not take over", peer.name), "",
                       "systemctl start lvsd  # on " + peer.name);
        const auto ask = "lvsctl doctor  # on " + peer.name;
        if (!peer.ready)
            add(kNoStandby, {}, fmt::format("director {} is not ready to take over", peer.name), peer.obstacle, ask);
        if (!peer.alert.empty()) add(kPeer, {}, fmt::format("on {}: {}", peer.name, peer.alert), "", ask);
        if (const auto apart = std::chrono::abs(peer.clock_ahead); apart >= kWrongClock)
            add(kClock, {}, fmt::format("the clock of {} differs, so the journals do not fit together", peer.name),
                fmt::format("it is {} {}", in_words(apart), apart == peer.clock_ahead ? "ahead" : "behind"),
                "timedatectl set-ntp true  # on both");
    }

    void check_unable(const Daemon& daemon) {
        const auto& ipvs = daemon.ipvs;
        if (!daemon.unable.empty())
            add(kUnable, {}, "this director cannot balance traffic, so another one takes over if it can", daemon.unable,
                command_for_unable(daemon.unable));
        else if (!ipvs.last_error.empty())
            add(kTable, {}, "the kernel does not take the IPVS table", ipvs.last_error,
                "journalctl -u lvsd LVSD_EVENT=ipvs-failed");
        const auto& limit = ipvs.limit;
        if (limit.last_refused != WallTime{} && snapshot_.taken - limit.last_refused <= std::chrono::hours(1))
            add(kFull, limit.last_refused, "new clients were refused, because there were too many connections",
                fmt::format("{} of {} connections are in use, {} were refused", limit.connections, limit.most,
                            limit.refused),
                fmt::format("sysctl -w net.ipv4.vs.conn_max={}", limit.most * 2));
        if (daemon.worker.state == WorkerState::lost)
            add(kChecker, daemon.worker.since, "the health checks do not run, and servers keep their last known health",
                "lvsd-checker is not running", "journalctl -u lvsd LVSD_EVENT=worker-lost");
        if (daemon.vrrp.wakeups != 0 && !daemon.vrrp.realtime)
            add(kRealTime, {}, "VRRP runs without real-time priority, so a busy machine can lose its addresses",
                "the thread has the normal scheduling class", "systemctl restart lvsd  # its unit allows real time");
    }

    // One alert for each job.
    void check_drivers(const DriverFailures& failures) {
        std::set<DriverFailure::Job> seen;
        for (const auto& [job, evidence] : failures) {
            if (!seen.insert(job).second) continue;
            const auto more = std::ranges::count(failures, job, &DriverFailure::job) - 1;
            const auto alert = alert_for(job);
            add(alert.kind, {}, alert.what, more == 0 ? evidence : fmt::format("{}; and {} more", evidence, more),
                alert.command);
        }
    }

    void check_drift(const Troubles& troubles) {
        if (troubles.drift.empty()) return;
        const auto evidence = "the last repair: " + troubles.drift;
        if (troubles.kube_proxy.empty())
            return add(kDrift, {},
                       "another program keeps changing the IPVS entries of lvsd, which can break connections", evidence,
                       "journalctl -u lvsd LVSD_EVENT=ipvs-drift  # then stop that program");
        add(kDrift, {}, "another program, probably kube-proxy, keeps deleting the IPVS services of lvsd",
            "this machine has the device kube-ipvs0; " + evidence, "start kube-proxy with " + troubles.kube_proxy);
    }

    void check_config(const ConfigStatus& config) {
        const auto refusal = config.last_ok ? "" : "last reload refused: " + config.last_error;
        if (!config.changed_error.empty())
            add(kInvalid, config.changed, "the configuration on disk is not loaded, and a restart of lvsd would fail",
                config.changed_error, "lvsd --check --config " + config.path);
        else if (config.changed != WallTime{})
            add(kNotLoaded, config.changed, "the configuration on disk is not loaded", refusal,
                "lvsctl plan; lvsctl apply");
        else if (!config.last_ok)
            add(kRefused, config.last_attempt, refusal, "", "lvsctl reload");
    }

    void check_router(const Router& router, const RouterInstance& instance) {
        const auto about = [&](std::string_view what) {
            return fmt::format("virtual router {} ({}) {}", router.name, to_string(instance.family), what);
        };
        if (instance.held && count(kHeld))
            add(kHeld, {}, about("is held, so this director does not take over"), "an operator ran lvsctl hold",
                "lvsctl release " + router.name);
        if (!instance.held && instance.yields && count(kHeld))
            add(kHeld, instance.since, about("leaves its addresses to the other director"),
                "an operator ran lvsctl failover", "lvsctl release " + router.name);
        if (instance.state == RouterState::waiting && count(kWaiting))
            add(kWaiting, instance.since, about("cannot be master"), instance.explanation,
                instance.reason.starts_with("fault")
                    ? "lvsctl routers " + router.name
                    : fmt::format("ip link set {0} up; ip address show {0}", router.interface));
    }

    void check_service(const Service& service) {
        if (service.unheld && count(kUnheld))
            add(kUnheld, {},
                fmt::format("no virtual router and no interface has {}, so no client reaches {}",
                            to_string(*service.unheld), service.name),
                "", "add it to `addresses` of a virtual router, then: lvsctl apply");
        bool is_starting = false;
        for (const auto& server : service.servers) {
            is_starting |= server.state == ServerState::starting;
            check_server(service, server);
        }
        check_primaries(service);
        check_answers(service);
        if (is_starting) return;
        if (service.state >= ServiceState::sorry) return add_unserved(service, "", service.reason);
        if (service.is_active) check_weights(service);
    }

    // The routes of a service can lead to different clusters.
    void check_primaries(const Service& service) {
        std::vector<std::string> primaries;
        for (const auto& server : service.servers)
            if (server.is_primary && !server.is_sorry) primaries.push_back(to_string(server.address));
        if (primaries.size() < 2 || !service.routes.empty() || !count(kTwoPrimaries)) return;
        add(kTwoPrimaries, {},
            fmt::format("{} servers of {} say that they are the primary", primaries.size(), service.name),
            fmt::format("{} and {} pass the check of the role", primaries[0], primaries[1]),
            fmt::format("lvsctl status {}  # then stop the wrong one, or make it a replica", service.name));
    }

    // A healthy server with weight 0 gets no clients, and a route cannot use the servers of another.
    void check_weights(const Service& service) {
        const auto has_weight = [](const Server& server) { return server.effective_weight != 0; };
        if (!service.servers.empty() && std::ranges::none_of(service.servers, has_weight))
            return add_unserved(service, "", "no server has a weight above 0");
        if (service.routes.empty()) return;
        std::set<Endpoint> serving;
        for (const auto& server : service.servers)
            if (has_weight(server)) serving.insert(server.address);
        const auto serves = [&serving](const Endpoint& server) { return serving.contains(server); };
        for (const auto& route : service.routes) {
            if (route.servers.empty()) continue;
            if (std::ranges::count_if(route.servers, serves) == std::ssize(route.standby))
                add_unserved(service, " of " + route.name, "no server of this route is in use");
            else
                check_responses(service, route);
        }
    }

    // Its servers pass their checks and fail alike, so none is an outlier.
    void check_responses(const Service& service, const HttpRoute& route) {
        constexpr std::uint64_t kEnough = 10;
        const auto requests = route.responses.recent_requests;
        if (requests >= kEnough && route.responses.recent_errors == requests && count(kRouteFailing))
            add(kRouteFailing, {}, fmt::format("route {} of {} fails every request", route.name, service.name),
                fmt::format("the last {} got status 5xx", requests),
                "journalctl -u lvsd -n 20  # has the reason, unless the servers have sent the status");
    }

    void add_unserved(const Service& service, const std::string& route, const std::string& why) {
        if (!count(kServiceDown)) return;
        add(kServiceDown, service.state >= ServiceState::sorry ? service.since : WallTime{},
            fmt::format("service {} has no server for {} clients{}", service.name, route.empty() ? "its" : "the",
                        route),
            why, "lvsctl status " + service.name);
    }

    void check_server(const Service& service, const Server& server) {
        constexpr std::int32_t kSoon = 14;  // days
        const auto name = [&] { return fmt::format("{} of {}", server.title(), service.name); };
        const bool is_taken_out = !server.overrides.empty() && server.overrides.front().kind != OverrideKind::weight;
        if (server.state == ServerState::down && count(kServerDown))
            add(kServerDown, server.since, fmt::format("server {} is {}", name(), is_taken_out ? "taken out" : "down"),
                server.reason,
                is_taken_out ? fmt::format("lvsctl enable '{}/{}'", service.name, to_string(server.address))
                             : command_to_try(server));
        for (const auto& each : server.routes) {
            if (!each.down.empty() && count(kServerDown))
                add(kServerDown, {}, fmt::format("server {} is down in route {}", name(), each.route), each.down,
                    command_to_try(server));
            if (!each.outlier.empty() && count(kOutlier))
                add(kOutlier, {},
                    fmt::format("server {} is {} route {}", name(),
                                each.is_ejected ? "ejected from" : "far worse than its neighbours in", each.route),
                    each.outlier, "lvsctl status " + service.name);
        }
        auto days = kSoon;
        for (const auto& check : server.checks)
            days = std::min(days, check.certificate_days.value_or(kSoon));
        if (days < kSoon && count(kCertificate))
            add(kCertificate, {},
                fmt::format("the certificate of {} {}", name(), days < 0 ? "has expired" : "expires soon"),
                days < 0 ? fmt::format("{} days ago", -days) : fmt::format("{} days are left", days),
                "renew it on that server");
        if (server.last_no_port != WallTime{} && snapshot_.taken - server.last_no_port <= std::chrono::hours(1) &&
            count(kNoPort))
            add(kNoPort, server.last_no_port,
                fmt::format("clients of {} were refused, because full NAT had no source port left", name()),
                fmt::format("{} were refused; a source address has at most 64,512 ports for each server",
                            server.no_port),
                "name more virtual addresses in `source_addresses`, or shorten `idle_timeout` for UDP: see fullnat.md");
    }

    // The first clients of a new service go to different servers, so their connections count together.
    void check_answers(const Service& service) {
        constexpr std::uint64_t kEnough = 3;
        std::uint64_t connections = 0;
        std::vector<const Server*> silent;
        for (const auto& server : service.servers) {
            if (server.unanswered == 0 || server.effective_weight == 0) continue;
            connections += server.unanswered;
            silent.push_back(&server);
        }
        if (connections < kEnough || !count(kNoAnswers)) return;
        const bool is_full = silent.front()->forward == "fullnat";
        add(kNoAnswers, {},
            fmt::format("clients get no response from {}{} of {}", to_string(silent.front()->address),
                        silent.size() == 1 ? "" : fmt::format(" and {} more", silent.size() - 1), service.name),
            fmt::format("{} connections went there and no packet came back through this director; {}", connections,
                        is_full ? "the server may have no route to the source address, or a firewall drops its packets"
                                : "with NAT, a server that has another gateway answers past the director"),
            is_full ? fmt::format("lvsctl status {}  # names the source; `source_addresses` sets another", service.name)
                    : "set forward = \"fullnat\" in the service, or make the directors the gateway: see forwarding.md");
    }

    const Snapshot& snapshot_;
    std::map<const AlertKind*, std::size_t> counts_;
    std::vector<Alert> out_;
};

}  // namespace

std::vector<Alert> alerts_of(const Snapshot& snapshot, const Troubles& troubles) {
    return Search(snapshot).run(troubles);
}

std::string membership_text(std::string_view membership, std::string_view announces) {
    if (membership == "left") return "has left";
    if (membership == "starting") return "is starting";
    return fmt::format("{}announces {}", membership == "leaving" ? "is leaving and " : "",
                       announces.empty() ? "addresses" : announces);
}

bool is_local(const Alert& alert) {
    for (const auto* kind :
         {&kFull,   &kChecker,        &kRealTime, &kInvalid,  &kNotLoaded, &kRefused, &kUnheld,    &kListen,
          &kSync,   &kOwnCertificate, &kProxy,    &kDrift,    &kStateFile, &kMetrics, &kNoAnswers, &kNoPort,
          &kBehind, &kRouterFailed,   &kConflict, &kAnnounce, &kModule,    &kDriver})
        if (alert.kind == kind->word) return true;
    return false;
}

}  // namespace lvs::state
