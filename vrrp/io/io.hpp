// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_vrrp_io: carries out what the machines of vrrp.hpp decide. One VrrpService runs all virtual routers of a
// network namespace.
//
// Threads
//   - The owner's thread (the daemon's main loop) makes, commands and destroys the VrrpService. All public
//     functions are for that one thread. None of them waits for a packet, an interface or the kernel's routing
//     lock, except start(), stop() and snapshot(), which wait for the VRRP thread to answer (microseconds,
//     it runs at real-time priority).
//   - The VRRP thread ("vrrp") owns sockets, timers and machines. It runs SCHED_FIFO and with locked memory
//     where that is allowed, in a plain epoll loop with nanosecond timeouts on CLOCK_MONOTONIC. It never logs,
//     never waits for another thread and, between reloads, never allocates. engine.cpp
//   - The address thread ("vrrp-address") adds and removes the virtual addresses. The kernel's routing lock may
//     make it wait; adverts go on meanwhile. address.cpp
//   Commands travel through a lock-free stack, events and results through bounded rings; an eventfd wakes the
//   reader.
//
// Guarantees
//   - apply() absorbs a new configuration: a router whose configuration did not change keeps its state and its timers.
//   - If the interface of a router is missing, down or without address, the router waits. This is not the fault state:
//     the router starts by itself when the interface is ready.
//   - If an address or a route names another interface and that is missing, the router goes on with the others. Its
//     priority is low meanwhile (handicap()), so that a director with all interfaces takes over.
//   - A master adds its routes and rules after its addresses, and removes them before its addresses.
//   - If another program removes an address, route or rule of a master, it is added again at once, at most ten times a
//     second, and reported.
//   - Virtual addresses have the mark kAddressMark in IFA_PROTO (Linux 5.18 and later). By this, start() finds and
//     removes the addresses of a killed lvsd. If another program has added the same address before, without the mark,
//     the router uses it and leaves it when it stops.
//   - If a backup follows a master and has a virtual address from another program, such as a killed keepalived, it
//     removes the address and reports this. If other addresses depend on it, it only reports it.
//   - The same holds for the devices of routers with a virtual MAC (device.hpp): their mark is kDeviceMark. The sysctls
//     of the interface below are restored, too.
//   - stop() sends an advert of priority 0, removes the addresses and joins the threads.
//   - hand_over() ends the threads and leaves everything in the kernel. So does a crash. If the next VrrpService gets the
//     same `roles`, the routers of its first apply() resume them, and it removes only what no master has any more. A
//     router keeps the priority that its trackers gave it until all of them have reported again.
//   - With a `heartbeat`, our kernel module repeats a master's advert while this process sends none. After a stall or a
//     restart a master stays master if the module's adverts had no gap.
//   - A second VrrpService in the same network namespace is refused.
//
// Files: service.cpp (the owner's side), router.cpp (the configuration of a router for its machine), engine.cpp (the
// loop), timers.cpp (its timers), instance.cpp (one machine and its effects), restore.cpp (what others take from it),
// link.cpp (interfaces and addresses by rtnetlink), socket.cpp (adverts and announcements), address.cpp (addresses,
// routes and rules in the kernel), route.cpp (messages for routes and rules), route_watch.cpp (who removes them),
// device.cpp (virtual MAC), track.cpp (trackers, the operator's hand), claims.cpp (other hosts with our addresses),
// heard.cpp (the other routers), handover.cpp (heartbeat and restart).
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "lvsd/model/heartbeat.hpp"
#include "lvsd/model/model.hpp"
#include "lvsd/runtime/shared_table.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

// These values mark lvsd's objects in the kernel. kAddressMark is the IFA_PROTO of addresses (the kernel itself uses 1
// to 3) and the protocol of routes and rules.
inline constexpr std::uint8_t kAddressMark = 0x6c;
inline constexpr std::uint32_t kDeviceMark = 0x6c767364;  // IFLA_GROUP of devices that hold a virtual MAC: "lvsd"

// The condition that a router waits for before it can run.
enum class Waiting : std::uint8_t { none, interface, link, address, fault };
[[nodiscard]] std::string_view to_string(Waiting waiting);  // "interface"

enum class Trouble : std::uint8_t {
    none,
    realtime,        // no SCHED_FIFO: timing depends on the load
    memory_lock,     // memory may be swapped out
    socket,          // the advert socket could not be set up; tried again after 1 s, up to 30 s
    send,            // adverts cannot be sent; reported once until it works again
    address_add,     // `address` could not be added
    address_remove,  // `address` could not be removed
    virtual_mac,     // the device of the virtual MAC could not be made or set up; like all additions
                     // of a master tried again after 1 s, up to 30 s
    misconfigured,   // the master announces other addresses, or another router has priority 255
    not_owner,       // priority 255, but the interface has none of the addresses as its own
    route_add,       // a route or rule could not be added
    route_remove,    // a route or rule could not be removed
    restored,        // `address`, or a route or rule about it, was removed by somebody else and put back
    netlink,         // interface changes were lost and read again
    discarded,      // adverts of `address` are refused, for the reason `discard`; told once a minute per reason at most
    stray_removed,  // `address` was on this backup as well, by other means than ours; it was removed
    stray_left,     // the same, but removing it could harm; told once a minute at most
    heartbeat,      // our kernel module does not take the adverts, so it cannot send them during a stall
};
[[nodiscard]] std::string_view to_string(Trouble trouble);  // "address-add"

// The other router that was heard last before a change of state, if one was heard in the old state.
struct LastHeard {
    IpAddress address;
    std::uint8_t priority = 0;
    Duration silence{};         // from its last advert to the change
    bool is_discarded = false;  // its last advert did not restart the master-down timer
};

// Everything that happens, in one order.
struct Event {
    enum class Kind : std::uint8_t { state, waiting, trouble };
    Kind kind = Kind::state;
    std::uint64_t seq = 0;  // without gaps, unless the owner did not drain for kEventCapacity events
    lvs::Time time{};
    std::string router;  // empty: the VRRP service as a whole
    Family family = Family::ipv4;
    State from = State::initialize, to = State::initialize;  // state
    Reason reason = Reason::started;
    std::uint8_t priority = 0;        // state: the effective one
    Waiting waiting = Waiting::none;  // waiting: none = it runs again
    Trouble trouble = Trouble::none;
    int error = 0;  // trouble: errno
    Discard discard = Discard::truncated;
    std::optional<IpAddress> address = std::nullopt;
    std::uint8_t heard_version = 0;                 // discarded: of the advert; 0: not known
    Duration heard_interval{};                      // the same
    std::optional<LastHeard> other = std::nullopt;  // state
};
inline constexpr std::size_t kEventCapacity = 4096;

struct TrackStatus {
    std::string tracker;
    std::int32_t weight = 0;
    Health health = Health::unknown;
};

struct PeerStatus {  // another router of the same VRID
    IpAddress address;
    std::uint8_t priority = 0;  // as it last said
    lvs::Time heard{};
};

struct RouterStatus {
    std::string name;
    Family family = Family::ipv4;
    std::string interface;
    Vrid vrid = Vrid::of(1);
    State state = State::initialize;
    Reason reason = Reason::started;  // of the last state change
    std::optional<LastHeard> other;   // the same
    Waiting waiting = Waiting::none;
    Priority priority = Priority::of(100);    // effective
    Duration interval{};                      // the master's, as learned
    lvs::Time since{};                        // of the last state change
    std::optional<IpAddress> source, master;  // ours; the one we follow
    std::uint32_t addresses = 0;              // virtual addresses held now
    std::string missing_device;               // an interface that an address or a route names; empty: all exist
    bool held = false, yields = false;        // by the operator: hold(), failover()
    std::vector<TrackStatus> tracks;
    std::vector<PeerStatus> peers;   // heard within the last 255 intervals, at most kMaxPeers
    Duration latest_advert{};        // the worst lateness of an advert of ours
    std::uint64_t late_adverts = 0;  // more than 5 ms late
    std::uint64_t address_list_mismatches = 0;
    Counters counters;
};

inline constexpr std::size_t kMaxPeers = 16;
// How late the timers of the VRRP thread were, by the clock that also counts what the machine slept.
struct Lateness {
    static constexpr std::array<Duration, 7> kBounds{std::chrono::microseconds(100), std::chrono::milliseconds(1),
                                                     std::chrono::milliseconds(5),   std::chrono::milliseconds(10),
                                                     std::chrono::milliseconds(100), std::chrono::seconds(1),
                                                     std::chrono::seconds(10)};
    std::array<std::uint64_t, kBounds.size() + 1> classes{};  // up to each bound, and later
    Duration sum{}, worst{};
    void add(Duration late);
    [[nodiscard]] std::uint64_t count() const;
};

struct Snapshot {
    std::vector<RouterStatus> routers;  // in the order of apply(), IPv4 before IPv6
    bool realtime = false, memory_locked = false;
    std::uint64_t wakeups = 0;
    Lateness lateness;
    std::uint64_t events_lost = 0;
    std::array<std::uint64_t, kDiscards> discarded{};  // packets that belong to no router of ours
};

// Identifies a router of one family across restarts, whatever its name is.
[[nodiscard]] std::uint64_t place_of(const model::VirtualRouter& router, Family family);

// One router of one family, for the next process. The VRRP thread writes it after every step.
struct Remembered {
    static constexpr std::uint64_t kFormat = 1;
    static constexpr std::size_t kCapacity = 8192;
    std::uint64_t place = 0;
    model::BeatKey key{};
    Role role{};
    Time since{};
    Verdict verdict{};         // of its own trackers
    std::uint64_t routes = 0;  // a hash of its routes and rules; 0: it has none
    Checksum checksum = Checksum::message;
    bool held = false;
};
using Roles = SharedTable<Remembered>;

struct VrrpServiceOptions {
    std::uint32_t garp_rate = 200'000;  // GARP and NA frames per second and interface
    std::uint32_t garp_burst = 2'000;
    bool realtime = true;
    int realtime_priority = 40;
    bool lock_memory = true;
    // Both outlive the service; null: there is none.
    Roles* roles = nullptr;
    model::Heartbeat* heartbeat = nullptr;
    // The owner has no trackers and no operator: priorities, faults and holds stay as `roles` has them.
    bool stands_in = false;
};

class VrrpService {
public:
    explicit VrrpService(VrrpServiceOptions options = {});
    ~VrrpService();  // stop() if still running
    VrrpService(const VrrpService&) = delete;
    VrrpService& operator=(const VrrpService&) = delete;

    // Starts the threads and clears leftovers of a killed run. Returns when that is done.
    [[nodiscard]] Result<void> start();
    // Says goodbye, removes the addresses, joins. Events of the stop can be drained afterwards.
    void stop();
    // Joins without a goodbye. The addresses stay for the process that gets `roles`.
    void hand_over();

    // Replaces the routers, sync groups and trackers by those of `config`. An invalid set (two routers with one
    // name, or with one VRID on the same interface and family, or without addresses, or with unknown trackers)
    // changes nothing. A tracker that stays keeps its health. The operator holds the routers in `held` from
    // their first moment; routers that are there already stay as they are. `known`: whether new trackers are good,
    // where that is known already. So a router begins with its right priority.
    [[nodiscard]] Result<void> apply(const model::Config& config, const std::set<std::string>& held = {},
                                     std::map<std::string, bool> known = {});
    void set_garp_rate(std::uint32_t per_second, std::uint32_t burst);

    // For all functions below: unknown names are ignored.
    // For trackers that the VRRP service does not watch itself: all but those of interfaces and routers.
    void set_tracker(const std::string& tracker, bool good);

    // The operator's hand, on a router and the members of its group. hold(): not master until release().
    // failover(): a master hands over and lets the next one be, until that falls silent or release().
    void hold(const std::string& router);
    void release(const std::string& router);
    void failover(const std::string& router);

    // Without trackers: for who decides elsewhere.
    void set_priority(const std::string& router, Priority priority);
    void set_fault(const std::string& router, bool fault);

    [[nodiscard]] int event_fd() const;  // readable while there is something to drain
    [[nodiscard]] std::vector<Event> drain();
    // How many there was no room for: of what they told only the snapshot knows.
    [[nodiscard]] std::uint64_t events_lost() const;
    [[nodiscard]] Snapshot snapshot() const;

private:
    struct Impl;
    std::unique_ptr<Impl> impl_;
};

// Removes what a killed lvsd left behind, without starting a VrrpService. Fails if one runs in this network namespace.
[[nodiscard]] Result<void> clear_leftovers();

}  // namespace lvs::vrrp
