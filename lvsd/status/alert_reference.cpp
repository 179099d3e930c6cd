// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/alert_reference.hpp"

#include <algorithm>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include "lvsd/status/alert_kinds.hpp"

namespace lvs::status {
namespace {

struct AlertMeaning {
    AlertKind kind;
    std::string_view text;
};

// These texts are not in kAlertKinds, because a change of that header compiles nearly everything again.
constexpr std::array kAlertMeanings{
    AlertMeaning{AlertKind::two_masters,
                 "Two directors are master of the same virtual router, so both hold its addresses."},
    AlertMeaning{AlertKind::no_lease,
                 "Neither the witness nor the other directors allow this director to serve an address, and nobody else "
                 "is known to serve it. Or an operator has forced it to serve, so a second master is possible."},
    AlertMeaning{AlertKind::witness,
                 "The witness does not work, the cluster lacks the key that would bridge its outage, or another "
                 "director has the lease of an address that this one would serve."},
    AlertMeaning{AlertKind::cluster,
                 "The directors differ in their configuration, key or Maglev tables, or a network between them loses "
                 "adverts or messages."},
    AlertMeaning{AlertKind::no_standby, "Another director is gone, stopped or not ready, so it would not take over."},
    AlertMeaning{AlertKind::alone, "This director hears no other one on the cluster link."},
    AlertMeaning{AlertKind::peer, "A director of another version has an alert. Run `lvsctl doctor` there."},
    AlertMeaning{AlertKind::clock, "The clock of another director differs by 30 seconds or more."},
    AlertMeaning{
        AlertKind::self_check,
        "This director cannot balance traffic, for example because IPVS is missing. Another one takes over if it can."},
    AlertMeaning{AlertKind::table, "The kernel refuses the IPVS table, or a part of it."},
    AlertMeaning{
        AlertKind::full,
        "In the last hour, new clients were refused because the connections had reached `net.ipv4.vs.conn_max`. "
        "Or, in the last minute, the kernel's table of neighbors has reached `gc_thresh3`."},
    AlertMeaning{AlertKind::checker, "Health checks cannot run, so their servers keep their last known health."},
    AlertMeaning{AlertKind::real_time,
                 "VRRP runs without real-time priority, so a busy machine can send its adverts too late."},
    AlertMeaning{AlertKind::listen,
                 "lvsd cannot listen on the port of a service, usually because another program has it."},
    AlertMeaning{AlertKind::sync, "Connections are not synchronised, so a failover would break them."},
    AlertMeaning{AlertKind::own_certificate,
                 "A certificate of a service, or one for the witness, must be replaced. `lvsctl certificates` lists "
                 "those of the services."},
    AlertMeaning{AlertKind::no_certificate, "The clients of a service get no valid certificate."},
    AlertMeaning{AlertKind::proxy,
                 "lvsd-proxy cannot open a file or a socket that it needs, or has reached its limit of open files."},
    AlertMeaning{AlertKind::config_invalid,
                 "The configuration on disk has an error. lvsd still runs the former one, but a restart would fail."},
    AlertMeaning{AlertKind::config_not_loaded, "The configuration on disk has changed, and is not yet applied."},
    AlertMeaning{AlertKind::reload_refused,
                 "lvsd has refused the last reload, and still runs the former configuration."},
    AlertMeaning{AlertKind::left, "This director announces no address, because an operator ran `lvsctl leave`."},
    AlertMeaning{AlertKind::member, "One of several active directors is gone, and takes no traffic."},
    AlertMeaning{
        AlertKind::takeover_pending,
        "An lvsd restarts, and its addresses stay meanwhile. They move unless it is back within `restart_lease`."},
    AlertMeaning{AlertKind::sync_exposed,
                 "Connection synchronisation is not authenticated, and runs on the network of the clients."},
    AlertMeaning{AlertKind::metrics,
                 "lvsd cannot serve its metrics, because it cannot listen or lvsd-metrics keeps failing."},
    AlertMeaning{AlertKind::acme, "lvsd cannot get or renew a certificate by ACME."},
    AlertMeaning{AlertKind::replication,
                 "Overrides, configurations and certificates do not reach every member, or this director is a clone "
                 "that has not joined."},
    AlertMeaning{AlertKind::config_fork,
                 "Two members have changed the configuration independently, and an operator must merge the files."},
    AlertMeaning{AlertKind::config_behind,
                 "This director cannot load or store the configuration or the key of its cluster."},
    AlertMeaning{AlertKind::config_unconfirmed,
                 "A configuration was applied with `--confirm`. lvsd returns to the former one unless you run `lvsctl "
                 "confirm` in time."},
    AlertMeaning{AlertKind::drift, "Another program, such as kube-proxy, keeps changing the IPVS entries of lvsd."},
    AlertMeaning{AlertKind::state_file,
                 "lvsd cannot write its state or its events to the disk, or has found its stored state damaged."},
    AlertMeaning{AlertKind::starting, "lvsd is starting, and cannot show its services and routers yet."},
    AlertMeaning{AlertKind::router_held,
                 "This director leaves a virtual router to the others, because an operator has held it or handed it "
                 "over. `lvsctl enable --director` ends that."},
    AlertMeaning{AlertKind::router_fault,
                 "A virtual router cannot be master, for example because its interface or a tracker is down."},
    AlertMeaning{AlertKind::address_unassigned,
                 "No virtual router and no interface has the address of a service, so no client reaches it."},
    AlertMeaning{AlertKind::service_down, "A service, or one of its routes, has no server for its clients."},
    AlertMeaning{AlertKind::two_primaries, "Several database servers of one service say that they are the primary."},
    AlertMeaning{
        AlertKind::deposed,
        "A server claims the role of the primary, but another one has replaced it, or it has the wrong data. It "
        "gets no clients, because writes would be lost."},
    AlertMeaning{AlertKind::data_loss,
                 "In the last 15 minutes, the clients of a database have got a server that lacks writes which lvsd has "
                 "seen before."},
    AlertMeaning{AlertKind::check_refused,
                 "A server lives, but cannot be checked, because it is full or busy or refuses the check."},
    AlertMeaning{AlertKind::server_down, "A server is down, and gets no new clients."},
    AlertMeaning{AlertKind::server_outlier,
                 "A server passes its checks, but fails or delays far more requests than the others of its pool."},
    AlertMeaning{AlertKind::route_failing, "Many requests of a route get status 5xx, or no response."},
    AlertMeaning{AlertKind::host_name,
                 "A host name cannot be looked up, so its servers may be out of date. Or routes want different weights "
                 "for one of its addresses."},
    AlertMeaning{AlertKind::server_list,
                 "A provider does not answer or has bad data, so lvsd keeps its last lists. Or a list has a server "
                 "outside the `networks` that the file allows. Or a provider gives the directors different lists."},
    AlertMeaning{
        AlertKind::no_answers,
        "A service has servers, but its clients get no response. Usual causes are the servers' route back, a "
        "firewall, servers that hang, a port or an IP family that is down on all servers, and `max_connections`."},
    AlertMeaning{AlertKind::source_port_exhausted,
                 "In the last hour, clients were refused because full NAT had no source port left for a server."},
    AlertMeaning{AlertKind::source_blocked,
                 "A server blocks the address from which all its clients come with full NAT, as MySQL does after "
                 "`max_connect_errors`."},
    AlertMeaning{AlertKind::certificate,
                 "A check has found that the certificate of a server has expired, or has less than 14 days and less "
                 "than a sixth of its life left."},
    AlertMeaning{AlertKind::router_failed,
                 "The kernel refuses an address, a route or the adverts of a virtual router."},
    AlertMeaning{AlertKind::address_conflict,
                 "Another host also has a virtual IPv4 address, and takes some of its clients."},
    AlertMeaning{AlertKind::claim,
                 "The `claim` program fails, so the provider's floating address may point to another host."},
    AlertMeaning{AlertKind::announce, "lvsd cannot write the routes that the routing daemon announces."},
    AlertMeaning{
        AlertKind::module,
        "lvsd's IPVS module does not load, for example because of Secure Boot, so the kernel's module is used."},
    AlertMeaning{AlertKind::driver,
                 "A smaller job of lvsd fails: a sysctl, the FTP helper, a block, the warden, a notify program, the "
                 "test of a tracker, or the reset of sessions."},
    AlertMeaning{AlertKind::overloaded,
                 "In the last minute, a service has lost requests that waited for a free server."},
    AlertMeaning{AlertKind::sentinel,
                 "A Sentinel of a redis check names no primary, so the other Sentinels may lose their majority."},
    AlertMeaning{AlertKind::no_master,
                 "A virtual router is held, hears no master, and knows no other director that can become one. With "
                 "`announce`: this director has left, and knows no other one that announces."},
    AlertMeaning{
        AlertKind::gateway,
        "No gateway of a virtual router's network answers this director, so it cannot serve the clients behind one."},
};
static_assert(std::ranges::equal(kAlertMeanings, kAlertKinds, {}, &AlertMeaning::kind, &AlertKindRow::value),
              "each kind of alert needs a meaning, in the order of kAlertKinds");

}  // namespace

std::string alert_reference() {
    boost::json::array kinds;
    for (std::size_t i = 0; i < kAlertKinds.size(); ++i) {
        const auto& row = kAlertKinds[i];
        const bool is_urgent = row.impact != Impact::warning;
        kinds.push_back(
            boost::json::object{{"kind", row.text}, {"urgent", is_urgent}, {"meaning", kAlertMeanings[i].text}});
    }
    return boost::json::serialize(kinds);
}

}  // namespace lvs::status
