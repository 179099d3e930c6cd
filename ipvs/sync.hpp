// SPDX-License-Identifier: GPL-2.0-or-later
//
// The synchronisation daemons of IPVS let connections survive a failover. The master daemon sends this director's
// connections to the others, and the backup daemon receives theirs. Both run, because any director can become master.
// Pure. sync_daemons.hpp carries this out.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/config/model/model.hpp"

namespace lvs::ipvs {

enum class SyncRole : std::uint8_t { master, backup };
struct SyncDaemon {
    std::string interface;
    std::uint32_t id = 0;
    std::uint32_t group = 0;  // as read from the kernel: its IPv4 multicast group in network order, or 0; not compared
    friend bool operator==(const SyncDaemon& a, const SyncDaemon& b) {
        return a.interface == b.interface && a.id == b.id;
    }
};
using SyncDaemons = std::map<SyncRole, SyncDaemon>;

// True if the configuration implies other directors and does not turn synchronisation off.
[[nodiscard]] bool wants_sync(const model::Config& config);

// Returns both daemons or none. The directors of a cluster have the same virtual routers, so they derive the same id.
// Returns none if a server has another IP family than its service, because the kernel then refuses the daemons.
// `binds_late`: services with routes are in the kernel, too.
[[nodiscard]] SyncDaemons desired_sync(const model::Config& config, bool binds_late = false);

struct SyncStep {
    SyncRole role = SyncRole::master;
    std::optional<SyncDaemon> start;  // absent: stop it
    friend bool operator==(const SyncStep&, const SyncStep&) = default;
};
struct SyncPlan {
    std::vector<SyncStep> steps;
    std::optional<SyncDaemon> foreign;  // another program's daemon that blocks ours; lvsd leaves it alone
    friend bool operator==(const SyncPlan&, const SyncPlan&) = default;
};

// Returns the steps that turn the `actual` daemons into the `desired` ones. `ours` are the daemons that lvsd has
// started. A daemon that runs as desired is kept, even if lvsd did not start it. With `is_stale` it is restarted.
[[nodiscard]] SyncPlan plan_sync(const SyncDaemons& desired, const SyncDaemons& actual, const SyncDaemons& ours,
                                 bool is_stale = false);

// Returns true if the interface lacks the multicast group of the backup daemon, and false if that group is unknown.
// The kernel binds a daemon to the index of its interface, but lists it by name. If the interface is deleted and made
// again, the new one lacks the group. `igmp`: the text of /proc/net/igmp. `index`: that of the interface with the
// daemon's name, or 0.
[[nodiscard]] bool has_lost_interface(const SyncDaemon& backup, unsigned index, std::string_view igmp);

// Returns the first service in IPVS that has a server of another IP family, or null. It points into `config`.
[[nodiscard]] const model::VirtualService* mixed_service(const model::Config& config);

// ---- peers ----------------------------------------------------------------------------------------------------------

inline constexpr std::uint16_t kSyncPort = 8848;
inline constexpr std::size_t kMaxPeers = 16, kPeerKeySize = 16;

// How directors that are all active divide the source ports of full NAT. A rank is below `count`.
struct PortShares {
    std::uint32_t count = 1, own_rank = 0;
    std::map<IpAddress, std::uint32_t> ranks{};  // by peer
    friend bool operator==(const PortShares&, const PortShares&) = default;
};

// Returns one share for each director, ranked by id. `own` is the id of this director.
// `others`: the ids of the other directors, with the address for unicast if it is known. Absent members of the cluster
// must be among them. Then all directors get the same shares, whichever of them they hear.
[[nodiscard]] PortShares port_shares(std::uint64_t own, std::map<std::uint64_t, std::optional<IpAddress>> others);

// The other directors, as lvsd knows them from the channel between directors. Between two directors with our module,
// the daemons use unicast (kmod/sync/sync.h); sync_peers.hpp sets this up. The kernel keeps its peers while no lvsd
// runs.
struct RemoteDirectors {
    // `off`: there is no channel, so nobody can be a peer. `broken`: its key cannot be read, or lvsd is stopping.
    enum class Channel : std::uint8_t { off, broken, on };
    Channel channel = Channel::off;
    std::string key{};              // kPeerKeySize bytes; empty: none
    std::set<IpAddress> unicast{};  // their last known addresses for unicast
    std::set<IpAddress> present{};  // the subset of `unicast` whose lvsd is running now
    bool has_multicast = false;     // some director runs the daemons without unicast
    bool is_complete = false;       // all directors have had time to report, and run the daemons
    bool is_new = false;            // this lvsd has just started, so a peer of the kernel may not have reported yet
    std::optional<PortShares> shares{};  // absent: no service has `shares_sources`

    // True if all other directors can receive unicast from this address.
    [[nodiscard]] bool all_reachable_from(const IpAddress& own) const;

    friend bool operator==(const RemoteDirectors&, const RemoteDirectors&) = default;
};

struct PeerSettings {
    std::optional<IpAddress> own{};  // absent: there is no unicast
    std::string key{};
    bool multicast = true;  // multicast continues in addition to unicast
    std::set<IpAddress> peers{};
    std::optional<PortShares> shares{};  // absent: the module derives them from the addresses
    friend bool operator==(const PeerSettings&, const PeerSettings&) = default;
};

struct PeerState {
    bool is_up = false;                 // there is a session with it
    bool is_whole = false;              // the peer has sent all its connections
    std::uint32_t there = 0, here = 0;  // its active connections; how many of them have their server here
};
struct PeersState {  // in the kernel
    std::optional<IpAddress> own{};
    bool has_key = false, multicast = true;
    std::map<IpAddress, PeerState> peers{};

    // Returns true if the kernel has these settings. The value of the key and the shares are not compared.
    [[nodiscard]] bool has(const PeerSettings& settings) const;

    // Returns one of these peers with which the kernel has no session, if there is one.
    [[nodiscard]] std::optional<IpAddress> silent(const std::set<IpAddress>& of) const;

    // Returns the peer of `of` with the most connections. Absent: `of` is empty, or one of them is unknown or has not
    // sent all its connections.
    [[nodiscard]] std::optional<PeerState> whole(const std::set<IpAddress>& of) const;
};

// Returns the peer settings that the kernel should have. They are empty if the channel is off.
// `own`: this director's address on the daemons' interface. Returns nothing if the kernel's settings should stay.
//
// With a key, a peer stays while the kernel has a session with it. Without one, it stays only while it is in `others`,
// or while this lvsd is new. So a restart of either lvsd does not interrupt synchronisation.
// Multicast continues if a director needs it. Without a key, it also continues if no peer is known or a peer is silent.
[[nodiscard]] std::optional<PeerSettings> plan_peers(const std::optional<IpAddress>& own, const RemoteDirectors& others,
                                                     const PeersState& actual);

// Why the kernel accepts records without authentication; empty if it does not. `state` is absent with the kernel's own
// module.
[[nodiscard]] std::string why_unauthenticated(const std::optional<PeersState>& state, const RemoteDirectors& others);

// Returns how connections are sent, such as "by unicast to 192.0.2.3, authenticated". It is empty if there is nothing
// to report.
[[nodiscard]] std::string describe(const PeersState& state);

}  // namespace lvs::ipvs
