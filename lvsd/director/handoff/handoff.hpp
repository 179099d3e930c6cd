// SPDX-License-Identifier: GPL-2.0-or-later
//
// The durable state of a director: all that the next lvsd cannot derive from the configuration and the kernel.
//
// The director writes it to the file `handoff` of the state directory, and gives the same bytes to its warden. While
// the state directory refuses it, the runtime directory has a spare copy. The next lvsd takes the newest copy.
// Roles and check results travel beside it in shared memory, because they must survive a crash
// without a system call (lvsd/failover/warden/io/handoff.hpp).
//
// The file is one line with its format, and then records of Protocol Buffers (handoff.proto), each with its length and
// a checksum. So damage costs only the records that it hits, and a cut only those behind it. A reader skips unknown
// fields.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "ipvs/event.hpp"
#include "ipvs/sync.hpp"
#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/balancing/flows/flow.hpp"
#include "lvsd/balancing/lists/departed_server.hpp"

namespace lvs::director {

struct Process {
    std::uint32_t pid = 0;
    std::uint64_t started = 0;  // in clock ticks since the boot; a later process with this pid has another value
    friend bool operator==(const Process&, const Process&) = default;
};

struct SavedElectionState {  // the members of a master's heartbeat::ElectionState that the next lvsd cannot find out
    std::uint64_t group = 0;
    std::uint64_t default_routes = 0;
    bool claim_fails = false;
    friend bool operator==(const SavedElectionState&, const SavedElectionState&) = default;
};

struct Handoff {
    std::uint64_t serial = 0;  // rises with every change, also across restarts

    // The operator's commands. They outlive a boot.
    engine::OverrideMap overrides;
    std::string orders;  // the encoded cluster::SetState of the overrides; empty: it has seen nothing
    Time orders_taken{};
    std::set<std::uint64_t> passed_over;  // ServerOrders::passed_over()
    std::set<std::string> held;           // virtual routers that must not be master here
    bool has_left = false;                // this director must announce nothing
    // The identities of the names above, so that the next lvsd can follow a rename. Empty while nothing needs them.
    std::vector<engine::KnownService> services;
    std::vector<model::RouterIdentity> routers;
    std::vector<engine::KnownChoice> choices;  // they outlive a boot, too, like the next two
    std::set<engine::ServerId> rivals;         // Primaries::rivals()
    std::set<flows::ServiceTarget> answering;  // see AnsweringTargets

    // The changes that lvsd has made to this machine since its boot.
    ipvs::Owned owned;
    std::vector<engine::ServerTimer> timers;  // as of the last reload or stop; a crash can end a slow start
    std::vector<DepartedServer> departed;
    ipvs::SyncDaemons sync_daemons;
    ipvs::SysctlValues sysctls;    // the values that lvsd found, and restores when it stops
    std::vector<Process> proxies;  // lvsd-proxy processes; those of a former lvsd finish their connections
    std::map<std::string, std::string> notified;  // Transitions::notified()

    bool is_forced = false;        // by lvsctl takeover --force
    bool filters_clients = false;  // nftables may have the table for `allow` and `deny`
    bool marks_ports = false;      // it may have the table for sets of ports
    std::set<Endpoint> proxied;    // FullNat::proxied; it counts only in the warden's copy, so a stop ends it
    std::map<std::string, std::set<IpAddress>> witness_hosts;  // the addresses of the host names of etcd
    std::vector<SavedElectionState> groups;                    // without those that have only defaults
    std::set<engine::ServerId> failed_paths;                   // the servers that a path check has taken out

    // Undoes all of the operator's commands. The record of the changes to this machine stays.
    void forget_commands();
    friend bool operator==(const Handoff&, const Handoff&) = default;
};

struct Machine {
    std::string boot_id;              // differs after every boot
    std::int64_t wall_offset_ns = 0;  // wall clock minus monotonic clock
};

// Returns the bytes of the file. They name the boot and the clock of `machine`, so that a reader can convert the times.
[[nodiscard]] std::string print_handoff(const Handoff& handoff, const Machine& machine);

// Prints one handoff after the other. On a large site nearly all records name its services, which seldom change. So it
// prints those records again only if they have changed.
class HandoffPrinter {
public:
    // Returns the same as print_handoff().
    [[nodiscard]] std::string print(Handoff handoff, const Machine& machine);

private:
    struct Records {
        std::string bytes;
        std::size_t count = 0;
    };
    [[nodiscard]] static Records records_of(std::string_view message);

    std::vector<engine::KnownService> services_;
    ipvs::Owned owned_;
    Records site_;  // the records of `services_` and `owned_`
};

struct Recovered {
    Handoff handoff;
    std::string damage;      // the first fault of the state directory's copy; empty: none
    bool is_stored = false;  // the state directory has exactly `handoff`
};

// Reads every record that it can. After a reboot it leaves out the changes that lvsd had made to the machine.
// It never fails: Recovered::damage names the first fault.
[[nodiscard]] Recovered parse_handoff(std::string_view file, const Machine& machine);

// The copies that a new lvsd finds. Absent: there is none.
struct Copies {
    std::optional<std::string> file, spare, warden;
};

// Returns the copy with the highest serial number; an empty handoff if there is none. `proxied` comes only
// from the warden's copy. It never fails: Recovered::damage names the first fault of `file`.
[[nodiscard]] Recovered recover(const Copies& copies, const Machine& machine);

}  // namespace lvs::director
