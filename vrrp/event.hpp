// SPDX-License-Identifier: GPL-2.0-or-later
//
// The events of the VRRP service (vrrp/io/io.hpp). describe.hpp has the texts for people.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

// The condition that a router waits for before it can run. `address`: one of its own; `virtual_address`: the kernel
// refuses one.
enum class Waiting : std::uint8_t { none, interface, link, address, fault, virtual_address };
[[nodiscard]] std::string_view to_string(Waiting waiting);  // "interface"

enum class Problem : std::uint8_t {
    none,
    realtime,        // no SCHED_FIFO: timing depends on the load
    memory_lock,     // memory may be swapped out
    socket,          // the advert socket could not be set up; tried again after 1 s, up to 30 s
    send,            // adverts cannot be sent; reported once until it works again
    address_add,     // `address` could not be added
    address_remove,  // `address` could not be removed
    virtual_mac,     // the device for the virtual MAC could not be created or set up; lvsd
                     // retries this, like every addition, after 1 s, up to 30 s
    misconfigured,   // another router's adverts list different addresses
    not_owner,       // priority 255, but the interface has none of the addresses as its own
    route_add,       // a route or rule could not be added
    route_remove,    // a route or rule could not be removed
    restored,        // another program removed `address`, or a route or rule for it; lvsd added it again
    netlink,         // netlink notifications were lost, so all interfaces were read again
    discarded,       // adverts from `address` are discarded because of `discard`; at most once a minute per reason
    stray_removed,   // another program had added `address` to this backup; lvsd removed it
    stray_left,      // the same, but removing it is unsafe; reported at most once a minute
    heartbeat,       // our kernel module refuses the adverts, so it cannot send them during a stall
    duplicate,       // duplicate address detection found another host with `address`
    device,          // `device` is missing, down or without carrier; an empty name: all interfaces work again
};
[[nodiscard]] std::string_view to_string(Problem problem);  // "address-add"
inline constexpr std::size_t kProblems = static_cast<std::size_t>(Problem::device) + 1;

// A problem that lasts.
struct Failure {
    Problem problem = Problem::none;
    int error = 0;  // errno; 0: there is no failure
    std::optional<IpAddress> address = std::nullopt;
};

// The other router that was heard last before a change of state, if one was heard in the old state.
struct PeerAdvert {
    IpAddress address;
    std::uint8_t priority = 0;
    Duration silence{};         // from its last advert to the change
    bool is_discarded = false;  // its last advert did not restart the master-down timer
};

// An event of the VRRP service. All events form one sequence.
struct Event {
    // contest: a master with `claim` has had a sign of another master. It comes at most once per second.
    enum class Kind : std::uint8_t { state, waiting, problem, contest };
    Kind kind = Kind::state;
    std::uint64_t seq = 0;  // without gaps, unless the owner did not drain for kEventCapacity events
    lvs::Time time{};
    std::string router;  // empty: the VRRP service as a whole
    Family family = Family::ipv4;
    State from = State::initialize, to = State::initialize;  // state
    Reason reason = Reason::started;
    std::uint8_t priority = 0;        // state, waiting: the effective one
    Waiting waiting = Waiting::none;  // waiting: none = it runs again
    Problem problem = Problem::none;
    int error = 0;  // problem: errno
    Discard discard = Discard::truncated;
    std::optional<IpAddress> address = std::nullopt;
    std::uint8_t received_version = 0;               // discarded: the advert's version; 0: not known
    Duration received_interval{};                    // discarded: the advert's interval
    std::optional<PeerAdvert> other = std::nullopt;  // state
    std::string device{};                            // problem: an interface that an address or a route names
    bool is_of_removed = false;                      // a reload has removed the router; another one may have its name
};

}  // namespace lvs::vrrp
