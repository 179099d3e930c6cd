// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/problems.hpp"

#include <fmt/core.h>

namespace lvs::status {
namespace {

// In the texts, {0} is the detail of the problem, {1} its subject, and {2} the advice for a wrong key.
// A text can also have {log}, {last_warnings}, {find_event}, {rename_host} and {restart}: see HostCommands.
struct CauseRow {
    Cause cause;
    AlertKind kind;
    std::string_view summary, detail, command;
    HostFault possible_cause = HostFault::none;
};

constexpr std::string_view kNotReplicated = "overrides, configurations and certificates do not reach every director";

constexpr std::array kCauses{
    CauseRow{Cause::listen, AlertKind::listen, "lvsd cannot listen for the clients of a service", "{0}",
             "ss -ltnp  # stop the program that has the port"},
    CauseRow{Cause::path_checks, AlertKind::no_answers, "no server of {1} passes a check through the service", "{0}",
             "ip address; ss -ltun  # on that server: it must listen on the virtual address. If a firewall stops only "
             "this check, write check_paths = false"},
    CauseRow{Cause::max_connections, AlertKind::no_answers,
             "service {1} is at `max_connections`, so new clients get no response",
             "in the last minute no place became free within `queue_timeout`",
             "lvsctl clients  # block one that has many connections, or raise the limit"},
    CauseRow{Cause::ipsec, AlertKind::no_answers, "an IPsec policy of this director drops the packets of {1}",
             "it blocks {0}, it has no keys, or that server answers without IPsec",
             "ip xfrm policy; cat /proc/net/xfrm_stat  # both ends must cover the source address"},
    CauseRow{Cause::neighbors_full, AlertKind::full,
             "the kernel's table of neighbors is full, so healthy servers and nearby clients get no packets", "{0}",
             "sysctl -w {1}  # and keep it in /etc/sysctl.d"},
    CauseRow{Cause::gateway_silent, AlertKind::gateway, "no {0} gateway answers on {1}",
             "this director can serve only the clients on its own networks",
             "ip route show dev {1}; ip neigh show dev {1}  # mend the gateway or its VLAN, or remove a stale route"},
    CauseRow{Cause::starting, AlertKind::starting, "lvsd is starting, and cannot show its services and routers yet",
             "it reads the kernel's table and looks up host names", "{log}"},
    CauseRow{Cause::resuming, AlertKind::takeover_pending,
             "a takeover is pending: the warden of the former lvsd still runs the virtual routers",
             "this lvsd waits for its checks and for IPVS", "lvsctl status '*'"},
    CauseRow{Cause::no_lease, AlertKind::no_lease,
             "nobody is known to serve {1}, and this director may not: it has neither the lease nor a promise", "{0}",
             "lvsctl switchover --force  # only if the other directors are switched off"},
    CauseRow{Cause::takeover_forced, AlertKind::no_lease,
             "this director serves without the lease and without a promise, so a second master is possible",
             "an operator has forced a takeover",
             "lvsctl cluster  # it ends when etcd or the other directors are back"},
    CauseRow{Cause::routers_not_running, AlertKind::router_fault,
             "the virtual routers do not run as they are configured", "{0}", "lvsctl reload  # tries again"},
    CauseRow{Cause::two_masters, AlertKind::two_masters, "{0}", "each director holds the virtual addresses",
             "lvsctl doctor; timeout 5 tcpdump -ni any vrrp  # on both", HostFault::adverts_dropped},
    CauseRow{
        Cause::other_config, AlertKind::cluster, "{0}", "",
        "lvsd --print-effective  # compare both and the files that they name, then on the right one: lvsctl apply"},
    CauseRow{Cause::other_tables, AlertKind::cluster,
             "{1} has other Maglev tables, so it sends some clients to other servers", "",
             "lvsctl status --all  # on both: do the same servers have the same weights?"},
    CauseRow{Cause::other_key, AlertKind::cluster,
             "{1} has another key for the cluster link, so a failover may break connections",
             "this is harmless if that director belongs to another cluster", "{2}"},
    CauseRow{Cause::network_lost, AlertKind::cluster, "the cluster link has lost the network on {1}", "{0}",
             "ip -s link show {1}  # on both; check the cables, the switch ports and the firewalls"},
    CauseRow{Cause::adverts_lost, AlertKind::cluster, "{0}", "VRRP alone would elect a second master",
             "lvsctl doctor; timeout 5 tcpdump -ni any vrrp  # on both", HostFault::adverts_dropped},
    CauseRow{Cause::cluster_link, AlertKind::cluster, "{0}", "",
             "lvsd --print-effective  # compare [cluster] on both; both firewalls must accept its UDP port"},
    CauseRow{Cause::witness_failed, AlertKind::witness,
             "the witness does not work, so the loss of any director would stop the service", "{0}",
             "etcdctl endpoint health  # on the witness"},
    CauseRow{Cause::witness_without_key, AlertKind::witness,
             "the cluster has no key, so an outage of the witness would stop the service",
             "promises and preemption need the key", "lvsctl cluster init  # then join the other directors"},
    CauseRow{Cause::leased_elsewhere, AlertKind::witness,
             "this director would serve {1}, but another one has its lease", "etcd names {0}",
             "lvsctl cluster  # is that a member, and is it cut off? Another cluster needs its own `prefix`"},
    CauseRow{Cause::clone, AlertKind::replication, "this director is a clone, and is no member until it joins",
             "another machine has written its state directory", "lvsctl history  # then see \"Clones\" in cluster.md"},
    CauseRow{Cause::twin, AlertKind::replication, "two machines run as {1}, with the same name and machine ID",
             "one of them has the address {0}", "{rename_host}; {restart}  # on the copy, or switch it off"},
    CauseRow{Cause::replication, AlertKind::replication, kNotReplicated, "{0}",
             "lvsctl cluster  # both firewalls must accept the port of [cluster] for TCP, too"},
    CauseRow{Cause::replication_key, AlertKind::replication, kNotReplicated, "{0}", "{2}"},
    CauseRow{Cause::replication_name, AlertKind::replication, kNotReplicated, "{0}",
             "{rename_host}; {restart}  # on one of the two"},
    CauseRow{Cause::config_fork, AlertKind::config_fork, "the configurations of this director and {1} have forked",
             "{0}", "lvsctl history  # on both; merge the files on one, and there: lvsctl apply --force"},
    CauseRow{Cause::config_behind, AlertKind::config_behind,
             "this director does not have the cluster's configuration or key in force and on its disk", "{0}",
             "lvsctl history; {find_event}reload-refused"},
    CauseRow{Cause::check_skipped, AlertKind::checker,
             "a health check cannot run, so its servers keep their last known health", "{0}",
             "lvsctl status '*'; lvsd --check"},
    CauseRow{Cause::source_blocked, AlertKind::source_blocked,
             "a server blocks the address that its clients come from with full NAT", "{0}",
             "mysqladmin flush-hosts  # on the server; then raise its max_connect_errors"},
    CauseRow{Cause::sentinel, AlertKind::sentinel, "a Sentinel fails, so the others may lose their majority", "{0}",
             "redis-cli -p 26379 sentinel masters  # on its host"},
    CauseRow{Cause::router_refused, AlertKind::router_failed,
             "the kernel refuses an address, a route or the adverts of a virtual router", "{0}",
             "{find_event}vrrp-problem  # remove the cause; lvsd tries again by itself"},
    CauseRow{Cause::address_conflict, AlertKind::address_conflict,
             "another host also has a virtual address, and takes some of its clients", "{0}",
             "{find_event}address-conflict  # has its MAC address; remove the address there"},
    CauseRow{Cause::claim, AlertKind::claim,
             "the claim of {1} fails, so its floating address may point to another host", "{0}",
             "{find_event}claim  # remove the cause; lvsd tries again by itself"},
    CauseRow{Cause::tracker_check, AlertKind::driver, "lvsd cannot test tracker {1}", "{0}",
             "lvsd --check  # if it names no cause: are tasks, memory or files at their limit?"},
    CauseRow{Cause::announce, AlertKind::announce, "lvsd cannot control the routes that announce its addresses", "{0}",
             "{find_event}announce-failed"},
    CauseRow{Cause::module_load, AlertKind::module, "lvsd's IPVS module does not load, so the kernel's own is used",
             "{0}",
             "mokutil --import /var/lib/dkms/mok.pub  # enrols the key for Secure Boot at the next boot; or stay with: "
             "lvsd-ipvs use stock"},
    CauseRow{Cause::sysctl, AlertKind::driver, "a sysctl of IPVS is not as the configuration needs it", "{0}",
             "sysctl net.ipv4.vs"},
    CauseRow{Cause::ftp_helper, AlertKind::driver, "the data connections of an FTP service fail", "{0}",
             "modprobe ip_vs_ftp; cat /proc/net/ip_vs_app"},
    CauseRow{Cause::block, AlertKind::driver, "blocked clients still reach the services in IPVS", "{0}",
             "apt install nftables; nft list table inet lvsd_blocks"},
    CauseRow{Cause::session_reset, AlertKind::driver, "some idle clients of a removed server got no reset", "{0}",
             "lvsctl reload  # ends this alert"},
    CauseRow{Cause::sampler, AlertKind::driver,
             "lvsd cannot sample flows, so it would miss clients that get no response", "{0}",
             "{log}  # after an upgrade, restart lvsd"},
    CauseRow{Cause::warden, AlertKind::driver, "no warden would stand in for lvsd after a restart or a crash", "{0}",
             "{last_warnings}"},
    CauseRow{Cause::notify, AlertKind::driver, "the last run of a notify program failed", "{0}",
             "{find_event}notify-failed  # correct it, then: lvsctl reload"},
    CauseRow{Cause::drift, AlertKind::drift,
             "another program keeps changing the IPVS entries of lvsd, which can break connections",
             "the last repair: {0}", "{find_event}ipvs-drift  # then stop that program"},
    CauseRow{Cause::kube_proxy, AlertKind::drift,
             "another program, probably kube-proxy, keeps deleting the IPVS services of lvsd",
             "this machine has the device kube-ipvs0; the last repair: {0}", "start kube-proxy with {1}"},
    CauseRow{Cause::lookup, AlertKind::host_name, "the servers of a name may be out of date", "{0}",
             "cat /etc/resolv.conf"},
    CauseRow{Cause::name_conflict, AlertKind::host_name, "a route does not get the weights or tiers of its name", "{0}",
             "lvsctl servers"},
    CauseRow{Cause::provider, AlertKind::server_list, "a list of [provider.{1}] has a problem", "{0}",
             "{find_event}server-list"},
    CauseRow{Cause::server_refused, AlertKind::server_list, "a list gives {1} servers that it must not use", "{0}",
             "lvsd --print-effective | grep networks"},
    CauseRow{Cause::sync, AlertKind::sync, "connections are not synchronised, so a failover would break them", "{0}",
             "ipvsadm -L --daemon"},
    CauseRow{Cause::sync_exposed, AlertKind::sync_exposed,
             "connection synchronisation is not authenticated on the network of the clients", "{0}",
             "man lvsd.toml  # key_file of [cluster], interface of [sync]"},
    CauseRow{Cause::certificate, AlertKind::own_certificate, "a certificate must be replaced", "{0}",
             "lvsctl certificates  # put a valid certificate with its key at that path; lvsd reads it by itself"},
    CauseRow{Cause::witness_certificate, AlertKind::own_certificate,
             "a certificate for the witness expires soon, or has expired", "{0}",
             "lvsctl apply  # after you have put a renewed certificate into that file"},
    CauseRow{Cause::no_certificate, AlertKind::no_certificate, "clients of service {1} get no valid certificate", "{0}",
             "lvsctl certificates"},
    CauseRow{Cause::acme, AlertKind::acme, "lvsd cannot get a certificate by ACME", "{0}", "lvsctl certificates"},
    CauseRow{Cause::proxy_resource, AlertKind::proxy, "lvsd-proxy lacks a file or a socket", "{0}",
             "man lvsd.toml  # access_log_file, webroot, transparent"},
    CauseRow{Cause::proxy_descriptors, AlertKind::proxy, "lvsd-proxy lacks open files, and service {1} holds many",
             "new clients have had to wait in the last minute",
             "lvsctl status {1}  # if its servers keep up, raise LimitNOFILE or `workers`"},
    CauseRow{Cause::overloaded, AlertKind::overloaded, "service {1} loses requests that wait for a server",
             "in the last minute a queue was full, `queue_timeout` has passed, or many clients have given up",
             "lvsctl status {1}  # shows the pool; add servers, or raise `upper_threshold` or `max_connections`"},
    CauseRow{Cause::metrics, AlertKind::metrics, "lvsd does not serve its metrics", "{0}",
             "lvsctl reload  # once `listen` of [metrics] is free"},
    CauseRow{Cause::metrics_process, AlertKind::metrics, "lvsd-metrics fails again and again", "{0}",
             "{log}  # after an upgrade, restart lvsd"},
    CauseRow{Cause::absent_hold, AlertKind::router_held,
             "virtual router {1} is not configured, and would return as held", "an operator ran lvsctl hold",
             "lvsctl release {1}"},
    CauseRow{Cause::state_not_stored, AlertKind::state_file,
             "lvsd cannot store its state, so a reboot would lose overrides and holds", "{0}",
             "df /var/lib/lvsd  # or the directory of --state-dir"},
    CauseRow{Cause::events_not_stored, AlertKind::state_file,
             "lvsd cannot store its events, so the timeline may get a gap", "{0}",
             "df /var/lib/lvsd  # or the directory of --state-dir"},
    CauseRow{Cause::state_damaged, AlertKind::state_file, "the stored state was damaged, so a part of it may be lost",
             "{0}", "lvsctl servers; lvsctl routers; lvsctl certificates  # check them, then: lvsctl reload"},
};

constexpr bool has_every_cause() {
    for (std::size_t i = 0; i < kCauses.size(); ++i)
        if (kCauses[i].cause != static_cast<Cause>(i)) return false;
    return kCauses.back().cause == kLastCause;
}
static_assert(has_every_cause(), "each Cause needs a row, in the order of the enum");

// A join replaces the state of its director. So only one that has nothing to lose gets that advice.
std::string_view command_for_other_key(const Cluster& cluster) {
    if (!cluster.authenticated && !cluster.replicates && cluster.history.size() <= 1)
        return "lvsctl cluster join ADDRESS  # here, with the other director's address: this one has no key";
    return "lvsctl cluster; lvsctl history  # on both: the one that was rebuilt, restored or removed needs the key of "
           "the other (cluster.md)";
}

}  // namespace

void add_error(Problems& problems, Cause cause, const std::string& error) {
    if (!error.empty()) problems.push_back({cause, error});
}

Alert alert_of(const Problem& problem, const Cluster& cluster, const HostCommands& host) {
    const auto& row = kCauses.at(static_cast<std::size_t>(problem.cause));
    const auto filled = [&](std::string_view text) {
        return fmt::format(fmt::runtime(text), problem.detail, problem.subject, command_for_other_key(cluster),
                           fmt::arg("log", host.log), fmt::arg("last_warnings", host.last_warnings),
                           fmt::arg("find_event", host.find_event), fmt::arg("rename_host", host.rename_host),
                           fmt::arg("restart", host.restart));
    };

    const bool is_about_service = problem.cause == Cause::path_checks || problem.cause == Cause::overloaded ||
                                  problem.cause == Cause::no_certificate || problem.cause == Cause::max_connections ||
                                  problem.cause == Cause::ipsec;
    return {.summary = filled(row.summary),
            .detail = filled(row.detail),
            .command = filled(row.command),
            .kind = row.kind,
            .possible_cause = row.possible_cause,
            .service = is_about_service ? problem.subject : ""};
}

}  // namespace lvs::status
