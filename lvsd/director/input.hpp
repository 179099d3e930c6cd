// SPDX-License-Identifier: GPL-2.0-or-later
//
// The input of the director (director.hpp). An Input is something that happened. Observed is how the drivers are now.
#pragma once

#include <map>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "lvsd/api/dbus/command.hpp"
#include "lvsd/balancing/clients/client_counter.hpp"
#include "lvsd/balancing/flows/desired.hpp"
#include "lvsd/balancing/lists/desired.hpp"
#include "lvsd/balancing/servers/choices.hpp"
#include "lvsd/balancing/table/full_nat.hpp"
#include "lvsd/base/runner/command.hpp"
#include "lvsd/certificates/certificates.hpp"
#include "lvsd/certificates/tls.hpp"
#include "lvsd/cluster/heartbeat/election_state.hpp"
#include "lvsd/cluster/heartbeat/vote.hpp"
#include "lvsd/cluster/replication/replica.hpp"
#include "lvsd/cluster/timeline/timeline.hpp"
#include "lvsd/config/model/grants.hpp"
#include "lvsd/director/handoff/handoff.hpp"
#include "lvsd/director/reload/new_addresses.hpp"
#include "lvsd/director/reload/new_ports.hpp"
#include "lvsd/failover/witness/witness.hpp"
#include "lvsd/host/preflight/configured_paths.hpp"
#include "lvsd/host/preflight/ipsec_drops.hpp"
#include "lvsd/host/preflight/neighbor_table.hpp"
#include "lvsd/proxy/move.hpp"
#include "lvsd/proxy/services/proxied_services.hpp"
#include "lvsd/status/member_report.hpp"
#include "vrrp/event.hpp"

namespace lvs::director {

// The files of a configuration.
struct Files {
    std::shared_ptr<const config::Sources> sources = std::make_shared<const config::Sources>();
    std::int64_t changed_ns = 0;  // mtime of the newest source
    model::Cluster cluster;       // names the file of `key`
    Result<std::string> key;
    CertificateFiles certificates;
    cluster::Blob bundle = cluster::make_blob({});  // the sources as a cluster::Bundle
    std::vector<std::uint64_t> texts{};             // the hashes of its files
    std::vector<std::uint64_t> restricted{};        // the hashes of the files that not everybody can read
};

enum class RequestId : std::uint64_t {};  // chosen by the caller of the director

enum class Signal : std::uint8_t { reload, stop, restart };
struct Request {  // gets exactly one Reply
    RequestId id{};
    dbus::Command command;
    cluster::InterfaceAddresses addresses{};  // only for dbus::ClusterInit
    dbus::Caller caller{};
};
struct ConfigLoaded {  // answers ReadConfig
    config::Loaded loaded;
    bool is_same = false;  // the sources are those in force, so they were not parsed and `loaded` is empty
    Files files{};
    std::set<std::string> interfaces{};  // on this machine; empty: not known
    std::set<IpAddress> local{};         // the addresses of these interfaces; empty: not known
    PortProbe port_probe{};
    bool has_ipvs = true;        // its module is loaded
    cluster::DiskChange disk{};  // only with ReadConfig::known
    std::vector<preflight::PathFault> path_faults{};
    AddressProbe address_probe{};  // only with ReadConfig::running_addresses
};
struct FilesWritten {                  // answers WriteFiles
    std::string error;                 // "write /etc/lvsd/lvsd.toml: Read-only file system"; empty: done
    std::vector<std::string> notes{};  // sentences about replaced files
};
struct ClusterStored {  // the state directory has this generation of Desired::store, or refused it
    std::uint64_t generation = 0;
    std::string error;
};
struct CertificatesRead {
    CertificateFiles files;
    bool has_changed = false;
};
struct HostFacts {  // answers ReadHost
    bool forwards4 = true, forwards6 = true;
    LateBinding late{};
    FullNatFacts full_nat{};
    preflight::NeighborTables neighbor_tables{};
    friend bool operator==(const HostFacts&, const HostFacts&) = default;
};
struct PathsRead {  // answers ReadPaths; a server without a route has no entry
    Paths paths;
};
struct TableFound {  // answers ReadTable; the table is empty if it cannot be read
    ipvs::Table table;
};
struct KernelRead {  // the counters of `scope` are current
    const ipvs::Table* table = nullptr;
    ipvs::Scope scope;
    preflight::IpsecDrops ipsec_drops{};  // read at the same time
};
struct ConnectionsFailed {
    std::vector<ipvs::FailureReport> reports;
};
struct CheckResult {  // the health has changed
    model::CheckId id{};
    engine::Verdict verdict;
    std::string_view output{};  // the ends of a script's stdout and stderr
    Duration took{};
};
struct CheckRun {
    model::CheckId id{};
    engine::Run run;
    std::optional<engine::Verdict> confirmed;  // the health, if this run agrees with it
    model::ServerCondition condition = model::ServerCondition::fine;
};
struct CheckSkipped {  // this machine could not run it, so the run says nothing about the server
    model::CheckId id{};
    std::string reason;
};

struct TrialRun {  // answers Desired::trials and Desired::interface_trials
    model::CheckId id{};
    engine::Verdict verdict;
};
struct RoleRead {  // after a takeover, or after events were lost
    std::string router;
    Family family = Family::ipv4;
    bool is_master = false;
};
struct RouterSituation {
    vrrp::Situation machine{};
    bool is_one_way = false;  // it gets adverts only as unicast copies, and would send none itself
    friend bool operator==(const RouterSituation&, const RouterSituation&) = default;
};
struct RoutersRead {  // after every change, once Desired::vetoes has a generation
    std::map<std::pair<std::string, Family>, RouterSituation> routers;
};
struct ReachRead {  // answers Desired::probes, and comes again after every change
    struct Interface {
        std::map<Family, heartbeat::Reachability> reach{};  // for the clients of each family
        std::vector<IpAddress> hints{};                     // neighbors that another director could probe
        friend bool operator==(const Interface&, const Interface&) = default;
    };
    std::map<std::string, Interface> interfaces;  // the searched ones

    // The watched interfaces on which a family has gateways, and none of them has answered its last probe.
    std::set<std::pair<std::string, Family>> without_gateway;

    // The interfaces of each family's default gateways. A family that is routed over a director has no entry.
    std::map<Family, std::set<std::string>> default_routes;
    friend bool operator==(const ReachRead&, const ReachRead&) = default;
};
struct Stored {  // the state directory has the handoff with this serial number, or refused it
    std::uint64_t serial = 0;
    std::string error;
};
struct ConnectionsSent {  // answers SendConnections
    RequestId id{};
    std::string error;  // why a failover would break connections; empty: it would not
};
enum class ClaimId : std::uint64_t {};  // one run of a router's `claim`
struct ClaimEnded {                     // answers Desired::claims
    ClaimId id{};
    runner::CommandEnd end;
};
struct SessionsListed {};  // answers ListSessions
struct RequestTraced {     // answers TraceProxy
    RequestId id{};
    dbus::Answer answer;
};
using Input = std::variant<Signal, Request, ConfigLoaded, CertificatesRead, ListRead, HostFacts, PathsRead, TableFound,
                           KernelRead, ConnectionsFailed, CheckResult, CheckRun, CheckSkipped, TrialRun, vrrp::Event,
                           RoleRead, RoutersRead, ReachRead, heartbeat::Peers, Stored, ConnectionsSent, SessionsListed,
                           cluster::LinkEvent, FilesWritten, ClusterStored, AcmeReported, model::GrantRequest,
                           heartbeat::Ballot, witness::Progress, witness::Tried, ClaimEnded, timeline::PeerMessage,
                           ClientsCounted, RequestTraced, FlowsSampled, status::MemberReport>;

// The drivers have seen the Desired of the last step, and may still be working on it.
struct Observed {
    const ipvs::Table& table;  // the kernel's, as last read
    const ipvs::Owned& owned;  // our services that may be in it
    const ipvs::SyncDaemons& sync_daemons;
    const ipvs::SysctlValues& sysctls;
    const std::vector<Process>& proxies;
    const ProxyTotals& proxy_totals;
    std::string ipvs_error{};        // empty: the kernel takes the table
    std::string proxy_error{};       // empty: lvsd-proxy can serve
    bool is_table_settled = false;   // the kernel has the desired table
    bool is_table_stopped = false;   // see Ending
    bool is_writing_blocks = false;  // nftables has neither taken nor refused Desired::blocked
    bool lacks_checker = false;
    bool has_former_proxy = false;              // it has connections that nobody counts
    proxy::OpenConnections open_connections{};  // for Desired::moves
    bool has_caught_up = false;                 // the master has sent its connections, or there is no master
    bool routers_run = false;
    bool is_warden_starting = false;
    bool warden_has_handoff = false;
    bool is_notifier_idle = true;
    bool has_other_member = true;  // another active director takes traffic, or lvsd cannot know
    RemoteChoices choices{};
    const ipvs::Table* sent = nullptr;  // the table of all patches so far; null: no session can be listed
    std::vector<cluster::Neighbor> neighbors{};
    std::int64_t wall_seconds = 0;                      // since 1970; certificates have dates
    std::shared_ptr<const witness::Arbiter> arbiter{};  // for Desired::arbiter; null: none runs
};

}  // namespace lvs::director
