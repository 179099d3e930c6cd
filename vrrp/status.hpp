// SPDX-License-Identifier: GPL-2.0-or-later
//
// The state of the VRRP service (vrrp/io/io.hpp), as its owner reads it.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "lvsd/config/model/unicast_adverts.hpp"
#include "vrrp/event.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

struct TrackStatus {
    std::string tracker;
    std::int32_t weight = 0;
    Health health = Health::unknown;
};

struct PeerStatus {  // another router of the same VRID
    IpAddress address;
    std::uint8_t priority = 0;  // from its last advert
    lvs::Time last_seen{};
};

struct RouterStatus {
    std::string name;
    Family family = Family::ipv4;
    std::string interface;
    Vrid vrid = Vrid::of(1);
    State state = State::initialize;
    Reason reason = Reason::started;  // the reason for the last state change
    std::optional<PeerAdvert> other;  // the router heard last before that change
    Waiting waiting = Waiting::none;
    Priority priority = Priority::of(100);         // effective
    Duration interval{};                           // the master's, as learned
    lvs::Time since{};                             // the time of the last state change
    std::optional<IpAddress> source, master;       // our address; the address of the master we follow
    std::uint32_t addresses = 0;                   // virtual addresses held now
    std::string missing_device;                    // an unusable interface that an address or a route names, or empty
    bool missing_device_exists = false;            // it is only down or without carrier
    bool held = false, preempt_suspended = false;  // by the operator: hold(), failover()
    Refused refused = Refused::none;
    std::vector<Failure> failures;
    std::vector<TrackStatus> tracks;
    std::vector<PeerStatus> peers;   // the routers heard most recently, at most kMaxPeers
    Duration latest_advert{};        // the longest delay of one of our adverts
    std::uint64_t late_adverts = 0;  // more than 5 ms late
    std::uint64_t address_list_mismatches = 0;
    Counters counters;
    std::optional<model::Multicast> multicast;  // absent: the router has `peers`
    bool sends_copies = false;                  // as master, it sends its adverts by unicast, too
    Situation situation{};
};

inline constexpr std::size_t kMaxPeers = 16;

// A histogram of how late the timers of the VRRP thread ran. It uses CLOCK_BOOTTIME, so a suspend counts.
struct Lateness {
    static constexpr std::array<Duration, 7> kBounds{std::chrono::microseconds(100), std::chrono::milliseconds(1),
                                                     std::chrono::milliseconds(5),   std::chrono::milliseconds(10),
                                                     std::chrono::milliseconds(100), std::chrono::seconds(1),
                                                     std::chrono::seconds(10)};
    std::array<std::uint64_t, kBounds.size() + 1> classes{};  // one bucket per bound, and one for the rest
    Duration sum{}, worst{};

    // Counts a delay in the first class whose bound is not less than it, and updates `sum` and `worst`.
    void add(Duration late);

    // Returns the number of delays in all classes.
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

}  // namespace lvs::vrrp
