// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_vrrp_io: carries out the effects of the machines in vrrp.hpp. One VrrpService runs all virtual routers of a
// network namespace.
//
// Threads
//   - The owner's thread (the daemon's main loop) makes, commands and destroys the VrrpService. All public
//     functions are for that one thread. None of them waits for a packet, an interface or the kernel's routing
//     lock, except start(), stop() and snapshot(), which wait for the VRRP thread to answer (microseconds,
//     it runs at real-time priority).
//   - The VRRP thread ("vrrp") owns sockets, timers and machines. It runs SCHED_FIFO and with locked memory
//     where that is allowed, in a plain epoll loop with nanosecond timeouts on CLOCK_MONOTONIC. It never logs,
//     never waits for another thread and, between reloads, never allocates. thread.cpp
//   - The address thread ("vrrp-address") adds and removes the virtual addresses. The kernel's routing lock may
//     make it wait; adverts go on meanwhile. address.cpp
//   Commands travel through a lock-free stack, events and results through bounded rings; an eventfd wakes the
//   reader.
//
// Guarantees
//   - apply() takes a new configuration. A router whose configuration did not change keeps its state and its timers.
//     A router is known by its interface and VRID, so a new name changes nothing else.
//   - If the interface of a router is missing, down or without address, the router waits. This is not the fault state:
//     the router starts by itself when the interface is ready.
//   - If an address or a route names another interface and that is missing, down or without carrier, the router goes on
//     with the others. Its priority and those of its sync group are low meanwhile (with_penalty()), so that a director
//     with all interfaces takes over.
//   - If the kernel refuses addresses or the device for the virtual MAC, the router and its sync group give way
//     (with_refused()). They come back when a probe shows that the kernel accepts them. The next process tries anew.
//   - The removal of a virtual address takes no other address along, and an address of the host is the primary one.
//   - A master adds its routes and rules after its addresses, and removes them before its addresses.
//   - If another program removes an address, route or rule of a master, it is added again at once, at most ten times a
//     second, and reported.
//   - Virtual addresses have the mark kAddressMark in IFA_PROTO, or else kMetricMark. By this, start() finds and
//     removes the addresses of a killed lvsd. If another program has added the same address before, without the mark,
//     the router uses it and leaves it when it stops.
//   - If a backup follows a master and has a virtual address from another program, such as a killed keepalived, it
//     removes the address and reports this. If other addresses depend on it, it only reports it.
//   - start() also removes a killed lvsd's devices for virtual MACs (device.hpp), which have the mark kDeviceMark. It
//     restores the sysctls of their parent interfaces.
//   - stop() sends an advert of priority 0, removes the addresses and joins the threads.
//   - detach() ends the threads and leaves everything in the kernel, as a crash does. If the next VrrpService gets
//     the same `roles`, the routers of its first apply() resume them. It removes only the leftovers that no master
//     uses. A router keeps the priority that its trackers gave it until all of them have reported again.
//   - With a `heartbeat`, our kernel module repeats a master's advert while this process sends none. After a stall or a
//     restart a master stays master if the module's adverts had no gap.
//   - With grants, an address is in the kernel only while it has one. Its lifetime there ends with the grant, and so do
//     the module's adverts. That holds even if every process of lvsd is frozen or killed.
//   - If addresses_expire(), an address that needs no grant has the lifetime kAddressLifetime. The two threads renew it
//     without the owner.
//   - A second VrrpService in the same network namespace is refused.
//
// Files: service.cpp (the owner's side), router.cpp (the configuration of a router for its machine), thread.cpp (the
// loop), instance.cpp (one machine and its effects) with its parts placement.cpp, address_owner.cpp,
// advert_channel.cpp, announcer.cpp, peers.cpp and reporter.cpp,
// link.cpp (interfaces and addresses by rtnetlink), socket.cpp (adverts and announcements), address.cpp
// (addresses, routes and rules in the kernel), route.cpp (messages for routes and rules), route_watch.cpp (detects
// their removal), device.cpp (virtual MAC), track.cpp (trackers and the operator's commands), arp_probe.cpp (other
// hosts with our addresses), resume.cpp (heartbeat and restart).
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "lvsd/base/io/shared_table.hpp"
#include "lvsd/config/model/heartbeat.hpp"
#include "lvsd/config/model/model.hpp"
#include "vrrp/event.hpp"
#include "vrrp/grants.hpp"
#include "vrrp/status.hpp"
#include "vrrp/unicast.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

// These values mark lvsd's objects in the kernel. kAddressMark is the IFA_PROTO of addresses (the kernel itself uses 1
// to 3) and the protocol of routes and rules.
inline constexpr std::uint8_t kAddressMark = 0x6c;
inline constexpr std::uint32_t kMetricMark = 0x6c767364;  // IFA_RT_PRIORITY of addresses before Linux 5.18
inline constexpr std::uint32_t kDeviceMark = 0x6c767364;  // IFLA_GROUP of devices that hold a virtual MAC: "lvsd"

inline constexpr std::size_t kEventCapacity = 4096;

// All addresses that expire are renewed in one burst, and rarely: DNS and NTP servers scan the interfaces after each
// change, and NTPsec binds no new address while changes come a second apart.
inline constexpr std::chrono::seconds kAddressLifetime{15};
inline constexpr std::chrono::seconds kRenewalInterval{5};

// Returns whether the virtual addresses expire even without a witness. By default they do under lvsd-init, because
// nobody cleans up after that one.
[[nodiscard]] bool addresses_expire(const model::Global& global, bool is_supervised);

// Returns a hash of the interface, the VRID and the family. It identifies a router across restarts, whatever its name.
[[nodiscard]] std::uint64_t place_of(const model::VirtualRouter& router, Family family);

// One router of one family, for the next process. The VRRP thread writes it after every step.
struct SavedRole {
    static constexpr std::uint64_t kFormat = 2;
    static constexpr std::size_t kCapacity = 8192;
    std::uint64_t place = 0;
    model::HeartbeatKey key{};
    Role role{};
    Time since{};
    Verdict verdict{};         // from its own trackers
    std::uint64_t routes = 0;  // a hash of its routes and rules; 0: it has none
    Checksum checksum = Checksum::message;
    bool held = false;
    std::uint64_t grant_ms : 42 = 0;  // one more than GrantEnds::first, in milliseconds; 0: it needs no grant
    Unicast unicast{};
};
using Roles = SharedTable<SavedRole>;

// Returns the request of the masters in `roles`, with the saved grants. Backups ask for nothing. `config` gives the
// addresses; a router that is not in both is left out.
[[nodiscard]] model::GrantRequest saved_grant_request(const model::Config& config, const Roles& roles);

// Returns true if any router in `roles` needed a grant when it was saved.
[[nodiscard]] bool needs_grants(const Roles& roles);

struct VrrpServiceOptions {
    std::uint32_t garp_rate = 200'000;  // GARP and NA frames per second and interface
    std::uint32_t garp_burst = 2'000;
    bool realtime = true;
    int realtime_priority = 40;
    bool lock_memory = true;
    // Both outlive the service; null: there is none.
    Roles* roles = nullptr;
    model::Heartbeat* heartbeat = nullptr;
    // The owner has no trackers and no operator: their results and the holds stay as `roles` has them.
    bool is_interim = false;
    bool is_supervised = false;  // lvsd-init is the parent of this process
};

class VrrpService {
public:
    explicit VrrpService(VrrpServiceOptions options = {});
    ~VrrpService();  // stop() if still running
    VrrpService(const VrrpService&) = delete;
    VrrpService& operator=(const VrrpService&) = delete;

    // Removes the leftovers of a killed lvsd and starts the threads.
    // Fails with address_in_use if another service runs in this network namespace, and if a socket cannot be opened.
    // Asserts that this one does not run yet.
    [[nodiscard]] Result<void> start();

    // Sends adverts of priority 0, removes the addresses and joins the threads. drain() still returns the last events.
    void stop();

    // Joins the threads without an advert of priority 0. The addresses stay for the process that gets `roles`.
    void detach();

    // Replaces the routers, sync groups and trackers by those of `config`. An invalid set (two routers with one
    // name, or with one VRID on the same interface and family, or with unknown trackers) changes nothing. A tracker
    // that stays keeps its health. New routers in `held` start as held; existing routers are not affected. `known` has
    // the first results of new trackers, where available, so that a router starts with the right priority.
    // It returns an error only for an invalid set, and does not wait: later trouble comes as events. Asserts that the
    // service runs.
    [[nodiscard]] Result<void> apply(const model::Config& config, const std::set<std::string>& held = {},
                                     std::map<std::string, bool> known = {});

    // Limits the gratuitous ARP and neighbour advertisements of each interface. A value of 0 counts as 1.
    void set_garp_rate(std::uint32_t per_second, std::uint32_t burst);

    // All functions below ignore unknown names. The commands only queue a message, and do nothing unless the service
    // runs.

    // Reports the result of a tracker that this service does not watch itself: all but those of interfaces and routers.
    void set_tracker(const std::string& tracker, bool good);

    // Gives every router but an owner a priority penalty, until this service ends.
    // The next process does not inherit it.
    void lower_priorities();

    // Says which members get unicast copies of the adverts. Members that are not in the list stay as they are. The
    // advert timers do not change: the next advert has the copies.
    void set_members(const std::vector<model::AdvertMember>& members);

    // Replaces the grants of the witness. Absent: no grants are needed, as before the first call. Call it before the
    // apply() that needs them. While the VRRP thread runs, any thread may call this function and the next.
    void set_grants(const std::optional<model::Grants>& grants);

    // Returns the grants that the routers ask for. It waits for the VRRP thread. event_fd() reports a change.
    // The request is empty unless the service runs.
    [[nodiscard]] model::GrantRequest grant_request() const;

    // Makes the router and its sync group step down, and stay backup until release(). It is a command of the operator.
    void hold(const std::string& router);

    // Ends hold() and the effect of failover() for the router and its sync group.
    void release(const std::string& router);

    // Makes a master and its sync group step down. They do not preempt the next master until release(), but take over
    // if it fails. A backup and an address owner ignore it.
    void failover(const std::string& router);

    // Makes a master and its sync group step down without an advert of priority 0, because the directors have agreed on
    // a successor. A backup and an address owner ignore it.
    void yield(const std::string& router);

    // Makes a backup and its sync group take over at once, because the master has yielded. It still needs its grants,
    // and a held router ignores it. A master announces its addresses again.
    void take_over(const std::string& router);

    // Replaces the veto of each named router; the others keep theirs. Once a router has got a veto, each change of its
    // RouterStatus::situation makes event_fd() readable.
    void set_vetoes(const std::map<std::string, Veto>& by_router);

    // A master sends gratuitous ARP and neighbour advertisements as after a takeover.
    void send_garp(const std::string& router);

    // Returns a descriptor that a new event makes readable, until drain(). It also signals some changes of snapshot()
    // and grant_request() that have no event.
    [[nodiscard]] int event_fd() const;

    // Takes all waiting events, oldest first, and clears event_fd(). It does not wait, so the result may be empty.
    [[nodiscard]] std::vector<Event> drain();

    // The number of events dropped because the queue was full. Use snapshot() to get the current state.
    [[nodiscard]] std::uint64_t events_lost() const;

    // Returns the state of all routers, and waits for the VRRP thread to answer. After stop() or detach() it returns
    // the state just before that call.
    [[nodiscard]] Snapshot snapshot() const;

private:
    struct Impl;
    std::unique_ptr<Impl> impl_;
};

// Removes the leftovers of a killed lvsd. Fails if a VrrpService runs in this network namespace.
[[nodiscard]] Result<void> clear_leftovers();

}  // namespace lvs::vrrp
