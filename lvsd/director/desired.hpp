// SPDX-License-Identifier: GPL-2.0-or-later
//
// The output of the director (director.hpp). Desired is a state: a driver compares its field with the system and applies the
// difference. An Effect happens once.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "ipvs/client_filter.hpp"
#include "ipvs/resets.hpp"
#include "lvsd/cluster/replication/store.hpp"
#include "lvsd/config/model/tracker_result.hpp"
#include "lvsd/director/input.hpp"
#include "lvsd/director/versioned.hpp"
#include "lvsd/failover/announce/announcer.hpp"
#include "lvsd/failover/warden/warden.hpp"

namespace lvs::director {

//   reading ─► preparing ─► catching_up ─► taking_over ─► serving ─► leaving ─► stopping ─► finishing ─► exited
//
// Phases only go forward. catching_up and leaving are skipped if there is nothing to wait for, and a stop can come in any
// phase.
enum class Phase : std::uint8_t {
    reading,      // the first read of the kernel's table; commands are refused
    preparing,    // servers are checked and IPVS is filled; the virtual routers are held back
    catching_up,  // the master sends its connections
    taking_over,  // our warden gets the handoff, before the former warden ends
    serving,      // this director may be master
    leaving,      // the traffic of announced addresses goes to other directors; then lvsd-proxy drains
    stopping,     // the virtual routers have stopped; the IPVS entries are removed
    finishing,    // lvsd waits for the notify programs and the state directory
    exited,
};

struct Ending {
    bool detaches = false;     // the warden keeps the addresses and the sockets for the next lvsd
    bool is_restart = false;   // former proxy processes go on
    bool keeps_table = false;  // the IPVS entries, sync daemons and sysctls stay
    bool stops_table = false;  // lvsd has a table; the driver reports Observed::is_table_stopped
};

struct KernelSettings {
    bool is_used = false;  // false: another program may use IPVS, or it may be missing, so its settings stay
    ipvs::DesiredSysctls sysctls{};
    ipvs::SyncDaemons sync_daemons{};
    std::optional<std::vector<std::uint16_t>> helper_ports{};  // absent: no service needs the FTP helper
    bool has_persistence = false;
    std::optional<ipvs::SourceNat> source_nat{};       // absent: no table in nftables
    std::vector<ipvs::ClientFilter> client_filters{};  // empty: no table in nftables
    friend bool operator==(const KernelSettings&, const KernelSettings&) = default;
};

struct DesiredRouters {
    model::Config config;        // routers, sync groups, trackers and [global]
    std::set<std::string> held;  // routers that start as held
};

// The trackers of interfaces in a new configuration. Each is answered with a TrialRun.
using InterfaceTrials = std::map<model::CheckId, model::Tracker>;

using ClaimRuns = std::map<ClaimId, runner::Command>;  // each runs once, and is killed if it leaves the map

struct Probes {                                             // find out which neighbors answer
    std::map<std::string, std::set<IpAddress>> interfaces;  // with the hints of other directors
    std::set<IpAddress> directors;                          // their own and their virtual addresses
    friend bool operator==(const Probes&, const Probes&) = default;
};

struct ClusterSettings {
    std::string key;  // it can be ahead of Files::key
    cluster::LinkSettings link;
    std::set<cluster::DirectorId> removed;
    std::vector<IpAddress> members{};
    bool is_applying = false;  // the configuration may differ from that of the others, and from the disk, for a moment
    std::set<cluster::DirectorId> member_ids{};  // the others, also absent ones
    bool shares_ports = false;                   // a service has `shares_sources`
    friend bool operator==(const ClusterSettings&, const ClusterSettings&) = default;
};

struct Desired {
    Phase phase = Phase::reading;
    Ending ending;                     // from `stopping` on
    std::uint64_t reload_signals = 0;  // how many have come
    bool is_reloading = false;         // one of them is not done

    // For the drivers that take their settings from the configuration. The pointers are never null.
    std::uint64_t config_generation = 0;  // rises with every reload
    const model::Config* written = nullptr;
    const model::Config* config = nullptr;  // with addresses in place of host names
    const Files* files = nullptr;
    std::uint64_t files_written = 0;  // rises when lvsd has written the files of the configuration
    Versioned<ClusterSettings> cluster;
    Versioned<cluster::Store> store;  // for the state directory
    const Tls* tls = nullptr;

    const ipvs::Table* table = nullptr;            // Outbox::patch has its changes
    std::map<ipvs::ServiceKey, std::string> vias;  // its entries for checks, with their labels
    std::set<ipvs::ServiceKey> unsynchronised;     // its entries that the other directors do not have
    Versioned<KernelSettings> kernel;
    Versioned<ipvs::BlockedClients> blocked;  // also for lvsd-proxy
    bool needs_module = false;                // for late binding, although the table is empty

    Versioned<std::vector<engine::CheckWanted>> checks, trials;
    Versioned<InterfaceTrials> interface_trials;
    Versioned<std::vector<proxy::Service>> proxy;  // Outbox::pools has its changes within a generation
    Versioned<std::vector<std::string>> ticket_secrets;
    Versioned<proxy::Moves> moves;
    Versioned<DesiredRouters> routers;                                // from `serving` on
    Versioned<std::map<std::string, model::TrackerResult>> trackers;  // for services, checks and the self-check
    Versioned<std::set<std::string>> masters;                         // routers that are master of IPv4 here
    Versioned<announce::Exports> exports;
    Versioned<std::vector<heartbeat::Choice>> choices;    // for the cluster link
    Versioned<std::vector<heartbeat::Stance>> stances;    // likewise
    Versioned<std::map<std::string, vrrp::Veto>> vetoes;  // by router; they count from the step that has set them
    Versioned<Probes> probes;
    Versioned<ClaimRuns> claims;
    Versioned<std::uint32_t> claimed;                // as in heartbeat::Report
    Versioned<std::optional<model::Grants>> grants;  // absent: there is no witness
    Versioned<witness::HostAddresses> witness_hosts;
    Versioned<bool> can_get_grants{true};  // or it needs none
    Versioned<std::optional<warden::WardenConfig>> warden;
    const Handoff* handoff = nullptr;  // for the state directory, and from `taking_over` on for the warden

    [[nodiscard]] bool is_running() const { return phase > Phase::reading && !is_ending(); }
    [[nodiscard]] bool is_serving() const { return phase >= Phase::serving && !is_ending(); }
    [[nodiscard]] bool is_ending() const { return phase >= Phase::stopping; }
    // The warden also gets the last handoff before a restart, because the state directory may not take it.
    [[nodiscard]] bool gives_handoff() const {
        return is_ending() ? ending.detaches && routers.generation != 0 : phase >= Phase::taking_over;
    }
    // Whether a handoff that the state directory refuses goes to the runtime directory. A stop leaves nothing there.
    [[nodiscard]] bool allows_spare() const { return !is_ending() || ending.is_restart; }
    [[nodiscard]] bool is_ready() const { return is_serving() && !is_reloading; }
};

struct Emit {
    events::Event event;
    Time when{};
};
struct EmitChanges {  // there can be thousands, so they need not become events at once
    engine::Changes changes;
};
struct LogWarning {
    config::Diagnostic warning;
};
struct Reply {
    RequestId id{};
    dbus::Answer answer;
};
struct ReadConfig {
    std::string path;
    cluster::Blob files{};  // a cluster::Bundle in place of the disk; null: none
    // Present: also compare the files with those at lvsd's own path. Texts with these hashes are no edits.
    std::optional<std::vector<std::uint64_t>> known{};
    model::DraftFiles draft{};  // as in dbus::Apply
    // Present: also ask the network who has the virtual addresses other than these.
    std::optional<std::set<IpAddress>> running_addresses{};
};
struct WriteFiles {
    cluster::Blob files{};  // a cluster::Bundle for lvsd's own path; null: only the key
    std::vector<std::uint64_t> known{};
    std::string key{};                        // with `files`: only if its file does not exist
    std::string key_file{};                   // empty: the one in the state directory
    std::vector<std::uint64_t> restricted{};  // as in cluster::Revision
};
struct LookUp {  // replaces a lookup of this name that still runs
    model::HostKey key;
};
struct ReadHost {
    const model::Config* config = nullptr;  // valid until the next step
    bool binds_late = false;
};
struct ReadTable {};
struct ReadServices {
    std::set<ipvs::ServiceKey> keys;
};
struct RunChecks {
    std::vector<model::CheckId> ids;
};
struct Steer {
    enum class Action : std::uint8_t { hold, release, failover, yield, take_over };
    std::string router;
    Action action = Action::hold;
};
struct SendGarp {  // does nothing on a backup
    std::string router;
};
struct SendConnections {
    RequestId id{};
    bool verifies = false;  // ask the other directors whether they have arrived
};
struct ListSessions {  // only one runs at a time
    ipvs::Departures departures;
};
struct ResetSessions {};        // the listed servers have left the table
struct KillOrphanedProxies {};  // former lvsd-proxy processes that share no memory with this lvsd
using Effect =
    std::variant<Emit, EmitChanges, LogWarning, Reply, ReadConfig, LookUp, ReadHost, ReadTable, ReadServices, RunChecks,
                 Steer, SendGarp, SendConnections, ListSessions, ResetSessions, KillOrphanedProxies, WriteFiles,
                 cluster::LinkCommand, heartbeat::Ballot, witness::Request, timeline::Letter, CountClients>;

struct Outbox {
    std::optional<engine::Patch> patch;  // absent: IPVS is not concerned
    proxy::PoolChanges pools;            // empty if Desired::proxy has a new generation
    std::vector<Effect> effects;         // in order
    bool has_changed = false;            // the status may be different now
};

}  // namespace lvs::director
