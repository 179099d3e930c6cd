// SPDX-License-Identifier: GPL-2.0-or-later
//
// The interface between the Loop and the drivers, by subject. lvsd implements it in io/, and tests/sim/cluster implements it
// in virtual time. A driver never starts a turn inside one of these calls: it sends an Input, or asks for a later turn.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/director/desired.hpp"

namespace lvs::director {

class IpvsDrivers {
public:
    virtual ~IpvsDrivers() = default;
    virtual void configure_ipvs() = 0;
    virtual void change_table(engine::Patch patch) = 0;
    virtual void reconcile_sync_daemons() = 0;
    virtual void reconcile_kernel_settings() = 0;
    virtual void on_phase() = 0;  // begins or ends the catch-up
    virtual void carry_out(const ReadTable& read) = 0;
    virtual void carry_out(ReadServices& read) = 0;
    virtual void carry_out(ListSessions& list) = 0;
    virtual void carry_out(const ResetSessions& reset) = 0;
    virtual void carry_out(const SendConnections& send) = 0;
    virtual void stop_sync_daemons() = 0;
    virtual void stop_table() = 0;  // as Desired::ending says
};

class CheckDrivers {
public:
    virtual ~CheckDrivers() = default;
    // Reports the health that it knows already, before it returns.
    virtual void reconcile_checks(const std::vector<engine::CheckWanted>& checks, const model::Global& global) = 0;
    virtual void reconcile_trials(const std::vector<engine::CheckWanted>& trials, const model::Global& global) = 0;
    virtual void forget_former_results() = 0;
    virtual void carry_out(const LookUp& lookup) = 0;
    virtual void carry_out(const RunChecks& run) = 0;
    virtual void stop_checks() = 0;
};

class ProxyDrivers {
public:
    virtual ~ProxyDrivers() = default;
    // Returns whether the listening sockets have changed.
    [[nodiscard]] virtual bool reconcile_proxy(const std::vector<proxy::Service>& services) = 0;
    [[nodiscard]] virtual bool lacks_listener() const = 0;
    virtual void update_pools(const std::vector<proxy::Service>& services, const proxy::PoolChanges& changes) = 0;
    virtual void set_moves(const proxy::Moves& moves) = 0;  // asks for a turn when Observed::open_connections changes
    virtual void set_ticket_secrets(const std::vector<std::string>& secrets) = 0;
    virtual void reconcile_acme(const std::vector<AcmeJob>& jobs) = 0;
    virtual void carry_out(const KillOrphanedProxies& orphans) = 0;
    virtual void detach_proxy() = 0;  // the workers finish their connections
    virtual void stop_proxy() = 0;
    virtual void kill_former_proxies() = 0;
};

// The clients of both IPVS and lvsd-proxy.
class ClientDrivers {
public:
    virtual ~ClientDrivers() = default;
    virtual void reconcile_blocks(const ipvs::BlockedClients& blocked) = 0;
    virtual void remove_blocks() = 0;  // from the kernel, for a stop
    virtual void carry_out(const CountClients& count) = 0;
};

// The virtual routers and the announced routes.
class AddressDrivers {
public:
    using TrackerResults = std::map<std::string, model::TrackerResult>;
    virtual ~AddressDrivers() = default;
    virtual void configure_addresses(const model::Config& config) = 0;
    virtual void reconcile_routers(const DesiredRouters& routers, const TrackerResults& results) = 0;
    virtual void set_tracker_results(const DesiredRouters& routers, const TrackerResults& results) = 0;
    virtual void reconcile_interface_trials(const InterfaceTrials& trials) = 0;
    virtual void set_masters(const std::set<std::string>& routers) = 0;
    virtual void set_advert_members(const std::vector<model::AdvertMember>& members) = 0;
    virtual void set_vetoes(const std::map<std::string, vrrp::Veto>& vetoes) = 0;
    virtual void reconcile_probes(const Probes& probes) = 0;
    virtual void reconcile_claims(const ClaimRuns& runs) = 0;
    // For our routers or those of the former warden. With a witness, configure_addresses() and every change of the routers
    // send a model::Demand.
    virtual void set_grants(const std::optional<model::Grants>& grants) = 0;
    virtual void read_roles() = 0;  // sends a RoleRead for each router
    virtual void reconcile_exports(const announce::Exports& exports, Duration repair_interval) = 0;
    virtual void carry_out(const Steer& steer) = 0;
    virtual void carry_out(const SendGarp& garp) = 0;
    virtual void detach_addresses() = 0;  // before stop_routers(): addresses and routes stay for the next process
    virtual void stop_routers() = 0;
};

// The cluster link, the replication link and the witness.
class LinkDrivers {
public:
    virtual ~LinkDrivers() = default;
    virtual void configure_links(const Desired& desired) = 0;
    virtual void reconcile_links(const ClusterSettings& settings) = 0;
    virtual void set_choices(const std::vector<heartbeat::Choice>& choices) = 0;
    virtual void set_witness_hosts(const witness::HostAddresses& hosts) = 0;
    virtual void set_stances(const std::vector<heartbeat::Stance>& stances) = 0;
    [[nodiscard]] virtual const std::vector<model::AdvertMember>& advert_members() const = 0;
    virtual void carry_out(cluster::LinkCommand& command) = 0;
    virtual void carry_out(const heartbeat::Ballot& ballot) = 0;
    virtual void carry_out(witness::Request& request) = 0;
    virtual void stop_links(bool is_final) = 0;  // final: no lvsd follows, so the connections end
};

// The configuration, the certificates and the cluster's store.
class FileDrivers {
public:
    virtual ~FileDrivers() = default;
    virtual void watch_config(const Files& in_force) = 0;
    virtual void watch_certificates(const Files& in_force) = 0;
    virtual void write_store(const Versioned<cluster::Store>& store) = 0;
    virtual void carry_out(const ReadConfig& read, const Files& in_force) = 0;
    virtual void carry_out(WriteFiles& write) = 0;
    virtual void stop_watching() = 0;
};

// The state file, our warden, and the warden of the former lvsd.
class HandoffDrivers {
public:
    virtual ~HandoffDrivers() = default;
    virtual void write_handoff(const Handoff& handoff, bool allows_spare) = 0;
    virtual void give_handoff(const Handoff& handoff, const model::Config& config) = 0;    // to our warden
    virtual void reconcile_warden(const std::optional<warden::WardenConfig>& config) = 0;  // absent: dismiss it
    virtual void detach_warden() = 0;                                                      // its lease begins
    [[nodiscard]] virtual bool has_former_warden() const = 0;
    // Both end the former warden, if there is one. Only after take_over() its routers can resume their roles.
    virtual void take_over() = 0;
    virtual void end_lease() = 0;
};

// Callers, events, metrics and the service manager.
class OperatorDrivers {
public:
    virtual ~OperatorDrivers() = default;
    virtual void configure_outputs(const model::Config& config) = 0;
    virtual void on_reloading() = 0;
    virtual void on_ready() = 0;
    virtual void on_stopping() = 0;
    virtual void carry_out(Emit& one) = 0;
    virtual void carry_out(const EmitChanges& many) = 0;
    virtual void carry_out(const LogWarning& line) = 0;
    virtual void carry_out(const Reply& reply) = 0;
    virtual void carry_out(timeline::Letter& letter) = 0;
    virtual void flush_events() = 0;
    virtual void await_notify_programs() = 0;  // asks for a turn when the last one has ended
};

// The process that runs the Loop.
class LoopOwner {
public:
    virtual ~LoopOwner() = default;
    [[nodiscard]] virtual Time now() const = 0;
    [[nodiscard]] virtual Observed observe() = 0;
    virtual void on_step(Time begin, const Outbox& out) = 0;  // before any driver sees its result
    virtual void carry_out(const ReadHost& read) = 0;
    virtual void end_process() = 0;
};

struct Drivers {
    LoopOwner& owner;
    IpvsDrivers& ipvs;
    CheckDrivers& checks;
    ProxyDrivers& proxy;
    ClientDrivers& clients;
    AddressDrivers& addresses;
    LinkDrivers& links;
    FileDrivers& files;
    HandoffDrivers& handoff;
    OperatorDrivers& operators;
};

}  // namespace lvs::director
