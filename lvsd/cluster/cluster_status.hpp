// SPDX-License-Identifier: GPL-2.0-or-later
//
// Converts between the reports on the cluster link and the state snapshot. All sentences about other directors
// are made here, so that lvsctl, D-Bus and the log say the same. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "ipvs/sync.hpp"
#include "lvsd/cluster/heartbeat/heartbeat.hpp"
#include "lvsd/cluster/replication/replica.hpp"
#include "lvsd/config/model/model.hpp"
#include "lvsd/status/events.hpp"
#include "lvsd/status/problems.hpp"
#include "vrrp/status.hpp"

namespace lvs::director {

struct Desired;

// The facts of this director on which the directors act: they decide the bulk sync, a switchover, a leave and the
// unicast adverts. They do not come from the status, and their size does not depend on the services.
struct OwnState {
    std::vector<status::Router> routers{};
    std::vector<heartbeat::OwnRouter> senders{};  // the routers that send adverts by multicast
    std::optional<std::string> fault{};           // why it cannot balance traffic
    heartbeat::Membership membership = heartbeat::Membership::none;
    std::string announces{};
    bool is_announcing = false;
    std::uint32_t claims = 0, claimed = 0;  // its routers with `claim`, and the masters whose last run has succeeded
};

// Collects the OwnState. `vrrp` is empty until the routers run.
// `has_ipvs`: the kernel has the table; otherwise `ipvs_error` may say why not.
[[nodiscard]] OwnState own_state_of(const Desired& desired, const vrrp::Snapshot& vrrp, bool has_ipvs,
                                    const std::string& ipvs_error);

// Sets the roles, the membership, and why this director could not take over.
void fill_report(heartbeat::Report& report, const OwnState& own);

// Sets the fields that the other directors only show: servers, connections, Maglev tables and the first alert.
void fill_report(heartbeat::Report& report, const status::Snapshot& snapshot);

// Returns the addresses from which adverts of our routers have come, except for link-local ones.
[[nodiscard]] std::vector<IpAddress> advert_senders(const OwnState& own);

// Returns a note such as "adverts of web go by unicast, because multicast does not arrive on eth0"; empty if none do.
[[nodiscard]] std::string unicast_note(const vrrp::Snapshot& vrrp);

// Returns the interfaces of the routers, of their addresses and of [sync].
[[nodiscard]] std::vector<heartbeat::Link> links_of(const model::Config& config);

// Returns the hash tree of the settings that all directors must share.
// It is finished, and never null.
[[nodiscard]] std::shared_ptr<const heartbeat::ConfigDigest> digest_of(const model::Config& config);

// Returns the ids by which the directors of one cluster recognise each other (heartbeat::Settings::ids).
[[nodiscard]] std::vector<std::uint64_t> cluster_ids_of(const model::Config& config);

// Whether the clients of a service arrive on this interface. Absent: the configuration does not show it, because no
// virtual router has the address of some service.
// In that case the interface of the router with the lowest VRID still counts as facing clients.
[[nodiscard]] std::optional<bool> faces_clients(const model::Config& config, const std::string& interface);

// Returns how the other directors want to receive synchronised connections. A silent one counts for `lease` longer,
// because its lvsd may be restarting.
[[nodiscard]] ipvs::RemoteDirectors remote_directors_of(const std::vector<heartbeat::Member>& members, Time now,
                                                        Duration lease);

struct ClusterView {  // local facts for the sentences
    Time now{};
    std::int64_t wall_offset_ns = 0;
    const heartbeat::Report& own;
    Time config_since{};  // when our files were changed
    const std::vector<status::Router>& routers;
};

// Returns one entry for each path to each member.
[[nodiscard]] std::vector<cluster::Neighbor> neighbors_of(const std::vector<heartbeat::Member>& members);

// Returns the members as the status shows them, in the same order. A name that is taken gets the address added.
[[nodiscard]] std::vector<status::Peer> peers_of(const std::vector<heartbeat::Member>& members,
                                                 const ClusterView& view);

// Returns the problems with the peers: two masters, other configurations and other Maglev tables.
[[nodiscard]] status::Problems problems_of(const std::vector<status::Peer>& peers, const ClusterView& view);

// Adds the facts of the replication link to the entry of the same director. If the cluster link has none, it appends
// one with the state `unknown`.
void add_member(status::Cluster& shown, const cluster::MemberStatus& member);

// Returns the problem of a member that is cut off. `port` is that of the replication link.
[[nodiscard]] status::Problem problem_of(const cluster::MemberStatus& member, std::uint16_t port);

// Returns the event for a notice; nothing for Notice::Kind::changed. `peer` is the peer's current state.
[[nodiscard]] std::optional<events::Event> event_of(heartbeat::Notice::Kind kind, const status::Peer& peer,
                                                    const ClusterView& view);

}  // namespace lvs::director
