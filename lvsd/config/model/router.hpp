// SPDX-License-Identifier: GPL-2.0-or-later
//
// Virtual routers, sync groups and trackers. Part of model.hpp.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/config/model/check.hpp"
#include "lvsd/config/model/witness.hpp"
#include "lvsd/config/model/words.hpp"

namespace lvs::model {

// A virtual IP address and how to add it. A plain prefix converts to one.
struct VirtualAddress : Prefix {
    std::string device;     // empty: the router's interface
    std::string label;      // IPv4, for old tools: "eth0:web"
    bool dad = false;       // IPv6: duplicate address detection, which takes about a second
    bool no_track = false;  // the router does not give way while `device` is down
    VirtualAddress() = default;
    VirtualAddress(const Prefix& prefix) : Prefix(prefix) {}
    friend bool operator==(const VirtualAddress&, const VirtualAddress&) = default;
};

// Another director, for unicast: the router sends adverts to its peers and accepts them only from its peers.
struct Peer {
    IpAddress address;
    std::uint8_t min_ttl = 255;  // lower for a peer behind routers
    friend bool operator==(const Peer&, const Peer&) = default;
};

// A route that exists while the router is master of the route's address family. The same holds for a Rule.
struct Route {
    RouteType type = RouteType::unicast;
    Prefix to;  // length 0: default
    std::optional<IpAddress> via;
    std::string device;  // empty: the interface that reaches `via`, or without `via` the router's
    std::uint32_t table = 254;
    std::uint32_t metric = 0;  // 0: the kernel's default
    std::optional<IpAddress> source;
    bool onlink = false;
    std::uint32_t mtu = 0;  // bytes; 0: that of the interface
    bool no_track = false;  // the router does not give way while `device` is down
    friend bool operator==(const Route&, const Route&) = default;
};

struct Rule {
    RuleAction action = RuleAction::lookup;
    Family family = Family::ipv4;
    std::optional<Prefix> from, to;
    std::string input, output;  // interfaces
    std::optional<std::uint32_t> mark;
    std::uint32_t table = 254;
    std::uint32_t priority = 1;
    friend bool operator==(const Rule&, const Rule&) = default;
};

struct Track {
    std::string tracker;
    std::int32_t weight = 0;  // 0: the router is in the fault state while the tracker is down
    friend bool operator==(const Track&, const Track&) = default;
};

// A virtual router can have IPv4 and IPv6 addresses. RFC 9568 has a separate election for each family. Without
// addresses there is one election, and `claim` or `notify` does what a new master needs.
struct VirtualRouter {
    std::string name;
    std::string interface;
    Vrid vrid = Vrid::of(1);
    std::uint8_t version = 3;
    Priority priority = Priority::of(100);
    Duration advert_interval = std::chrono::seconds(1);  // 10 ms .. 40.95 s, whole centiseconds
    bool preempt = true;
    bool virtual_mac = false;         // RFC 9568 7.3: the addresses are on a macvlan device with this MAC
    std::string virtual_mac_dev{};    // the name of that device; empty: lvsd chooses it
    std::vector<std::string> notify;  // argv of a program run for its events; empty: none
    Duration preempt_delay{0};
    Duration startup_delay{0};
    Families families = Families::together;
    std::vector<VirtualAddress> addresses;  // the virtual IPs, in file order
    std::vector<VirtualAddress> excluded;   // virtual IPs that the adverts do not list
    std::vector<Route> routes;
    std::vector<Rule> rules;
    std::vector<Track> track;  // in a sync group, every router gets the sum of all weights
    std::vector<Peer> peers;   // IPv4 or IPv6; a family without peers uses multicast
    std::string password;      // version 2; as written, see password_of(); empty: none
    AdvertChecksum checksum = AdvertChecksum::automatic;
    std::vector<Duration> garp_repeat{std::chrono::milliseconds(100), std::chrono::seconds(1), std::chrono::seconds(5)};
    Duration garp_refresh = std::chrono::seconds(60);  // 0: never
    std::optional<IpAddress> source4;                  // source of IPv4 adverts; default: the interface's first address
    std::optional<IpAddress> source6;  // source of IPv6 adverts; default: the interface's link-local address
    std::vector<std::string> claim{};  // argv of a program that makes a floating address point here; empty: none
    Duration claim_refresh = std::chrono::minutes(1);  // 0: never
    friend bool operator==(const VirtualRouter&, const VirtualRouter&) = default;
};

// Whether the router has an election for this family. A router with addresses has one for each family of its addresses.
// A router without addresses has only one: for the family of its source address, else of its first peer, else IPv4.
[[nodiscard]] bool has_election(const VirtualRouter& router, Family family);

// The eight password bytes in the adverts.
using Password = std::array<std::uint8_t, 8>;

// Returns the bytes of a text of at most eight bytes, padded with zeros, or decodes "0x" and sixteen hexadecimal
// digits. Returns nothing for any other text.
[[nodiscard]] std::optional<Password> password_of(std::string_view text);

struct SyncGroup {
    std::string name;
    std::vector<std::string> routers;  // names; each is in one group at most
    friend bool operator==(const SyncGroup&, const SyncGroup&) = default;
};

// A condition that routers can depend on. VirtualRouter::track names the trackers of a router.
struct Tracker {
    using Kind = TrackerKind;
    std::string name;
    Kind kind = Kind::interface;
    std::string target;                           // interface, path, process, route, service or router
    std::optional<IpAddress> address;             // interface: has this address
    std::vector<std::string> script;              // program and arguments
    std::string user;                             // script; empty: Global::checker_user
    Duration interval = std::chrono::seconds(1);  // script, process, route
    Duration timeout = std::chrono::seconds(1);   // script
    std::uint32_t rise = 1, fall = 1;             // script
    bool invert = false;
    Duration up_delay{0}, down_delay{0};
    Check check{};
    Prefix route{};             // `target` as a prefix
    std::uint32_t table = 254;  // route

    // Whether a check decides the tracker (tracker_check.hpp). False for the kinds interface, service and router.
    [[nodiscard]] bool is_check() const {
        return kind != Kind::interface && kind != Kind::service && kind != Kind::router;
    }
    friend bool operator==(const Tracker&, const Tracker&) = default;
};

// The channel on which the directors of one cluster tell each other their state (lvsd/cluster/heartbeat).
struct Cluster {
    bool channel = true;
    std::string name;                // this director's name; empty: the host name
    std::vector<std::string> peers;  // addresses of the other directors
    std::uint16_t port = 8849;
    std::string key_file;  // absolute path; empty: the channel is not authenticated
    std::optional<Witness> witness{};
    friend bool operator==(const Cluster&, const Cluster&) = default;
};

// The synchronisation of connections between directors (ipvs/sync.hpp).
struct Sync {
    bool connections = true;
    std::string interface;  // empty: that of the virtual router with the lowest vrid
    std::uint32_t id = 0;   // 0: that vrid
    friend bool operator==(const Sync&, const Sync&) = default;
};

}  // namespace lvs::model
