// SPDX-License-Identifier: GPL-2.0-or-later
//
// The synchronisation daemons of IPVS: a master tells the connections of this director to others, and a backup takes
// over theirs, so that connections outlive their director. Both run at once, because either director can become master.
// Pure. sync_keeper.hpp carries this out.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/model/model.hpp"

namespace lvs::ipvs {

enum class SyncRole : std::uint8_t { master, backup };
struct SyncDaemon {
    std::string interface;
    std::uint32_t id = 0;
    friend bool operator==(const SyncDaemon&, const SyncDaemon&) = default;
};
using SyncDaemons = std::map<SyncRole, SyncDaemon>;

// The file has other directors, and does not turn the synchronisation off.
[[nodiscard]] bool wants_sync(const model::Config& config);
// Both roles or none. The directors of a cluster have the same virtual routers, so they find the same id. The kernel
// refuses a daemon while a server is of another IP family than its service: then there is none. `binds_late`: a
// service with routes is in the kernel, too.
[[nodiscard]] SyncDaemons desired_sync(const model::Config& config, bool binds_late = false);

struct SyncStep {
    SyncRole role = SyncRole::master;
    std::optional<SyncDaemon> start;  // absent: stop it
    friend bool operator==(const SyncStep&, const SyncStep&) = default;
};
struct SyncPlan {
    std::vector<SyncStep> steps;
    std::optional<SyncDaemon> foreign;  // started by somebody else, and in the way of ours: it is left alone
    friend bool operator==(const SyncPlan&, const SyncPlan&) = default;
};
// `ours` are the daemons that lvsd has started. One that runs as desired needs nothing, whoever started it.
[[nodiscard]] SyncPlan plan_sync(const SyncDaemons& desired, const SyncDaemons& actual, const SyncDaemons& ours);

// A service that has a server of another IP family, or null.
[[nodiscard]] const model::VirtualService* mixed_service(const model::Config& config);

// ---- Peers: between two directors with our module, the daemons use unicast (kmod/lvs_sync.h). peer_keeper.hpp carries
// this out. The kernel goes on with its peers while no lvsd runs.

inline constexpr std::uint16_t kSyncPort = 8848;
inline constexpr std::size_t kMaxPeers = 16, kPeerKeySize = 16;

// The other directors, as their channel shows them.
struct Others {
    // `off`: there is no channel, so nobody can be a peer. `broken`: its key cannot be read, or lvsd is stopping.
    enum class Channel : std::uint8_t { off, broken, on };
    Channel channel = Channel::off;
    std::string key{};              // kPeerKeySize bytes; empty: none
    std::set<IpAddress> unicast{};  // where they hear unicast, or did when they were last heard
    std::set<IpAddress> present{};  // those of them whose lvsd is heard now
    bool has_multicast = false;     // one has daemons, and no unicast
    bool is_complete = false;       // all have had the time to speak, and have daemons
    // Do all of them hear unicast from this address?
    [[nodiscard]] bool all_hear(const IpAddress& own) const;
    friend bool operator==(const Others&, const Others&) = default;
};

struct PeerSettings {
    std::optional<IpAddress> own{};  // absent: there is no unicast
    std::string key{};
    bool multicast = true;  // goes on beside it
    std::set<IpAddress> peers{};
    friend bool operator==(const PeerSettings&, const PeerSettings&) = default;
};

struct PeerState {
    bool is_up = false;                 // there is a session with it
    bool is_whole = false;              // it has told all its connections
    std::uint32_t there = 0, here = 0;  // those of them that are in use, and have their server here
};
struct PeersState {  // in the kernel
    std::optional<IpAddress> own{};
    bool has_key = false, multicast = true;
    std::map<IpAddress, PeerState> peers{};

    [[nodiscard]] bool has(const PeerSettings& settings) const;                          // as far as it shows
    [[nodiscard]] std::optional<IpAddress> silent(const std::set<IpAddress>& of) const;  // a peer without a session
    // If all these are whole: the one that has the most connections.
    [[nodiscard]] std::optional<PeerState> whole(const std::set<IpAddress>& of) const;
};

// `own`: the address of this director on the interface of the daemons. Nothing: the kernel's settings stay.
//
// A peer stays while the kernel has a session with it, so neither lvsd leaves a gap when it restarts. Multicast goes on for
// a director that needs it. Without a key, it also goes on for one that may not be known, or does not answer.
[[nodiscard]] std::optional<PeerSettings> plan_peers(const std::optional<IpAddress>& own, const Others& others,
                                                     const PeersState& actual);
// "by unicast to 192.0.2.3, authenticated". Empty: nothing is worth a word.
[[nodiscard]] std::string describe(const PeersState& state);

}  // namespace lvs::ipvs
