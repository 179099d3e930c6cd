// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_vrrp: the Virtual Router Redundancy Protocol as a pure state machine, and the encoding of its packets.
//
// Parts
//   Machine               one virtual router of one address family: the three states of RFC 9568 section 6.4. Inputs
//                         and the time go in, effects come out. A router with IPv4 and IPv6 addresses is two
//                         machines, for the RFC holds two elections.                                machine.cpp
//                         The inputs and timers that the RFC does not have:                      extensions.cpp
//   PreemptionPolicy      the rules that lvsd adds to Preempt_Mode                               preemption.cpp
//   decide()              when the members of a sync group change state                          sync_group.cpp
//   Tracker, evaluate()   how trackers change the priority or cause a fault                         tracker.cpp
//   Pacer                 a token bucket for announcements                                            pacer.cpp
//   parse(), encode()     adverts <-> bytes, all checks of section 7.1                               packet.cpp
//   Policy, refuse()      peers and passwords: which senders a router accepts                        policy.cpp
//   encode_garp(), encode_na()   gratuitous ARP and unsolicited neighbour advertisements          neighbour.cpp
//
// Terms. RFC 9568 renamed Master to Active. The code, the logs and the configuration say `master`, as version 2 and
// most operators do. `advert`, `skew`, `master down` and `preempt` are terms of the RFC.
//
// The contract
//   - A Machine belongs to one driver on one thread. It reads no clock: every call is given `now`, which never
//     goes back. It makes no system call, no allocation, no log line and no random choice: the same inputs give
//     the same effects.
//   - handle() takes one event, advance() runs the timers, and deadline() says when the next timer is due. An early
//     call of advance() does nothing. The machine detects a late call (see "Late" below).
//   - Effects are to be carried out in their order. The order is part of the contract:
//       taking over:    SendAdvert, AddAddresses, Announce, StateChanged. The advert goes first, so that the
//                       old master removes the addresses before the neighbours learn the new location.
//       stepping down:  RemoveAddresses, StateChanged. If the operator or the sync group caused it, a SendAdvert
//                       with priority 0 comes first. If another master has won, a last ordinary SendAdvert does.
//       stopping:       SendAdvert of priority 0, RemoveAddresses, StateChanged. The next master starts
//                       meanwhile.
//   - StateChanged is the only source for logs, D-Bus, scripts and metrics about states.
//   - If a tracker lowers the master's priority below that of a backup, the backup takes over after its skew
//     time, as after an advert of priority 0. RFC 9568 6.4.2 would discard such adverts, so the backup would wait
//     for the master-down interval. The old master serves until then. A backup with a preempt delay, or without
//     preemption, waits as configured.
//   - After a partition, neighbours may have the MAC address of the master that loses. So the loser sends a last
//     advert, which RFC 9568 6.4.3 does not have, and a master announces its addresses again when it hears another one.
//     With a virtual MAC there is no last advert: it would draw that address to the loser's port of the switch.
//   - A master with a penalty cannot serve, so a backup without one replaces it even without preemption, and without
//     a preempt delay. The backup knows a penalty by a priority that falls to kMaxPenalizedPriority or below. With
//     Config::expects_penalties every such priority counts, except after Failover. A Veto can say that it does.
//   - Late: if a machine did not run for so long that another router has probably taken over, it listens first. A
//     master steps down and listens for one interval plus skew. A backup listens for the same time. A driver must
//     pass on all received packets before it calls advance().
//   - After Failover, the backup treats the two priorities as exchanged: it preempts again if the master's priority
//     falls by more than their difference.
//   - Veto, Yield and TakeOver are not in the RFC. Directors with a key use them to follow their ranking. A veto
//     against a takeover ends by itself, and a machine that gets none of the three is plain VRRP.
//   - With a witness, a backup that would take over is only Ready until it has a Grant, and a master steps down when
//     its Grant ends. Such a backup cannot preempt by an advert, so it waits for the master to Yield.
//   - Restart: role() is all that the next process needs. resume() takes the place of Start there. The other routers
//     notice nothing, unless the master was silent for so long that it is late.
//
// Standards: RFC 9568 (version 3), RFC 5798 (its IPv4 checksum with pseudo-header, understood as well), RFC
// 826 and RFC 5227 (ARP announcements), RFC 4861 section 7.2.6 (unsolicited neighbour advertisements).
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string_view>
#include <variant>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/config/model/router.hpp"

namespace lvs::vrrp {

// ---- time -------------------------------------------------------------------------------------------------

// CLOCK_BOOTTIME. It counts during a suspend, so the machine detects a suspend as a stall. lvs::Time is
// CLOCK_MONOTONIC, which stops during a suspend. Code that mixes the two does not compile.
struct BootClock {  // has no now(), like lvs::Clock
    using duration = Duration;
    using rep = duration::rep;
    using period = duration::period;
    using time_point = std::chrono::time_point<BootClock>;
    static constexpr bool is_steady = true;
};
using Time = BootClock::time_point;

// ---- constants of the protocol ----------------------------------------------------------------------------

inline constexpr std::uint8_t kProtocol = 112;                              // RFC 9568 5.1.1.4, 5.1.2.4
inline constexpr std::uint8_t kTtl = 255;                                   // 5.1.1.3, 5.1.2.3
inline constexpr std::uint8_t kOwner = 255;                                 // 5.2.4: owns the addresses
inline constexpr Duration kMinInterval = std::chrono::milliseconds(10);     // one centisecond
inline constexpr Duration kMaxInterval = std::chrono::milliseconds(40950);  // 5.2.7: 12 bits of centiseconds
inline constexpr std::size_t kMaxAddresses = 255;                           // 5.2.5: one byte
inline constexpr std::size_t kMaxAdvertSize = 8 + 16 * kMaxAddresses;       // without IP header
[[nodiscard]] IpAddress group_address(Family family);                       // 224.0.0.18, ff02::12

enum class Version : std::uint8_t { v2 = 2, v3 = 3 };
enum class State : std::uint8_t { initialize, backup, master };
[[nodiscard]] std::string_view to_string(State state);  // "initialize"

enum class Reason : std::uint8_t {
    started,          // Start was given
    stopped,          // Stop was given by the operator
    owner,            // started with priority 255
    master_down,      // the master was silent for the master-down interval
    priority_zero,    // the master sent an advert of priority 0: it stops
    higher_priority,  // heard a master with a higher priority
    higher_address,   // heard a master with the same priority and a higher address
    interface,        // the interface is gone, down or without an address
    fault,            // a tracker reported a fault
    stalled,          // this process ran so late that there is probably another master
    group,            // the sync group moves together
    lower_priority,   // the master's priority fell below that of this router
    held,             // the operator holds this router
    failover,         // the operator handed mastership over
    resumed,          // the previous lvsd process had this role
    yielded,          // another director takes over, as agreed on the cluster link
    handed_over,      // the master has yielded to this director
    no_lease,         // it has had neither the lease of the witness nor the promise of the other directors
};
[[nodiscard]] std::string_view to_string(Reason reason);  // "master-down"

// Returns Skew_Time of RFC 9568 6.1: (256 - priority) / 256 of the interval, or in version 2 of one second (RFC 3768
// 6.1).
[[nodiscard]] Duration skew_time(Version version, Priority priority, Duration master_interval);

// Returns Active_Down_Interval of RFC 9568 6.1: three intervals plus skew_time().
[[nodiscard]] Duration master_down_interval(Version version, Priority priority, Duration master_interval);

// ---- packets ----------------------------------------------------------------------------------------------

// How the checksum of a version 3 IPv4 advert is made. RFC 9568 5.2.8 sums the message alone; RFC 5798 and
// most implementations of its time add a pseudo-header. Both are understood; IPv6 always has the
// pseudo-header.
enum class Checksum : std::uint8_t { message, pseudo_header };

struct Advert {
    Version version = Version::v3;
    Family family = Family::ipv4;
    Vrid vrid = Vrid::of(1);
    std::uint8_t priority = 100;  // 0 = the sender stops
    Duration interval = std::chrono::seconds(1);
    Checksum checksum = Checksum::message;
    std::array<std::uint8_t, 8> password{};   // version 2 with simple text authentication, else zero
    bool authenticated = false;               // version 2: authentication type 1
    std::span<const std::uint8_t> addresses;  // wire form, 4 or 16 bytes each; points into the caller's buffer
};

// The fields of the IP header that the checks need.
struct IpHeader {
    IpAddress source;
    IpAddress destination;
    std::uint8_t ttl = kTtl;
    std::uint8_t minimum_ttl = kTtl;  // lower only for unicast peers behind routers
    bool may_be_empty = false;        // the receiving router has no addresses, so the advert need not have one
};

// Why a packet was discarded. Each reason has a counter; the log has no line for each packet.
enum class Discard : std::uint8_t {
    truncated,       // shorter than its own fields say
    ttl,             // RFC 9568 5.1.1.3, 5.1.2.3
    version,         // not the version this router speaks
    type,            // 5.2.2
    vrid,            // not configured on this interface
    no_addresses,    // 5.2.5
    interval,        // zero; in version 2 also any interval that differs from ours
    checksum,        // 5.2.8
    authentication,  // version 2: other type or password
    source,          // not a configured peer, or our own address
    owner,           // 7.1: we own the addresses
    not_running,     // the machine is in initialize
    carp,            // not VRRP: a CARP group has our vrid as its vhid
};
inline constexpr std::size_t kDiscards = 13;
[[nodiscard]] std::string_view to_string(Discard discard);  // "no-addresses"

// Parses a VRRP message without IP header, and checks everything that needs no configuration. Returns the advert, which
// points into `message`, or the reason to discard it.
[[nodiscard]] std::expected<Advert, Discard> parse(const IpHeader& ip_header, std::span<const std::uint8_t> message);

// The header and the message of a packet from an IPv4 raw socket.
struct Ipv4Packet {
    IpHeader ip_header;
    std::span<const std::uint8_t> message;
};

// Splits a packet; the message points into it, and bytes after the IP length are padding. Returns Discard::truncated
// for anything that is not a whole IPv4 packet.
[[nodiscard]] std::expected<Ipv4Packet, Discard> split_ipv4(std::span<const std::uint8_t> packet);

// Writes the message without IP header and returns its size; 0 when `out` is too small or there are too many
// addresses. `ip_header` is needed for pseudo-headers only.
[[nodiscard]] std::size_t encode(const Advert& advert, const IpHeader& ip_header, std::span<std::uint8_t> out);

// ---- the senders that a router accepts --------------------------------------------------------------------

struct Policy {
    std::vector<model::Peer> peers;                       // one address family; empty: multicast
    std::optional<std::array<std::uint8_t, 8>> password;  // version 2, simple text authentication (RFC 2338 10.2)
    friend bool operator==(const Policy&, const Policy&) = default;
};

// Returns the lowest TTL that parse() shall accept from this source: `min_ttl` of a peer, and 255 for any other.
[[nodiscard]] std::uint8_t minimum_ttl(const Policy& policy, const IpAddress& source);

// Returns the reason to discard the advert, or nothing if the policy accepts it. With `may_be_copy` a router without
// peers also accepts a unicast advert; Unicast::accepts() gives that value.
[[nodiscard]] std::optional<Discard> refuse(const Policy& policy, const IpHeader& ip_header, const Advert& advert,
                                            bool may_be_copy = false);

// ---- neighbour announcements: whole Ethernet frames -------------------------------------------------------

using Mac = std::array<std::uint8_t, 6>;
inline constexpr std::size_t kGarpSize = 42;
inline constexpr std::size_t kNaSize = 86;
[[nodiscard]] Mac virtual_mac(Family family, Vrid vrid);  // RFC 9568 7.3

// Gratuitous ARP request: sender and target protocol address are `address`. RFC 9568 6.4.1, RFC 5227 3.
[[nodiscard]] std::array<std::uint8_t, kGarpSize> encode_garp(const Mac& mac, const IpAddress& address);

// Unsolicited neighbour advertisement to all nodes: R set, S clear, O set. RFC 9568 6.4.1, RFC 4861 7.2.6.
[[nodiscard]] std::array<std::uint8_t, kNaSize> encode_na(const Mac& mac, const IpAddress& source,
                                                          const IpAddress& address);

// ARP probe for `address`: sender protocol address 0.0.0.0. Every host that has the address answers. RFC 5227 2.1.1.
[[nodiscard]] std::array<std::uint8_t, kGarpSize> encode_arp_probe(const Mac& mac, const IpAddress& address);

// A host's claim to an IPv4 address, from the sender fields of an ARP packet.
struct ArpSender {
    IpAddress address;
    Mac mac{};
    bool is_reply = false;
    friend bool operator==(const ArpSender&, const ArpSender&) = default;
};

// Parses a whole Ethernet frame. Returns nothing if it is not an ARP packet or claims no address.
[[nodiscard]] std::optional<ArpSender> parse_arp_sender(std::span<const std::uint8_t> frame);

// Encodes an advert as a whole IP packet. Returns its size, or 0 if encode() fails.
[[nodiscard]] std::size_t encode_packet(const Advert& advert, const IpHeader& ip_header, std::span<std::uint8_t> out);

inline constexpr std::size_t kMaxAdvertFrame = 14 + 40 + kMaxAdvertSize;

// Encodes a multicast advert as a whole Ethernet frame, for routers that send from their virtual MAC. Returns its size,
// or 0 if the destination is no multicast address or encode() fails.
[[nodiscard]] std::size_t encode_frame(const Mac& from, const Advert& advert, const IpHeader& ip_header,
                                       std::span<std::uint8_t> out);

// ---- sync groups ------------------------------------------------------------------------------------------

// A sync group: all its routers are master, or none. A grouped machine does not take over by itself but reports that it
// is ready. The driver calls decide() after every change of a member and applies the answer to all members at once.
struct Member {
    bool running = false;
    State state = State::initialize;
    bool ready = false;
    bool follows = false;  // a backup that heard a master
};
enum class Decision : std::uint8_t { none, promote, demote };

// Returns `demote` if one member is master while another is stopped or follows. Returns `promote` if none is stopped or
// follows, all are ready or master, and at least one is ready.
[[nodiscard]] Decision decide(std::span<const Member> members);

// ---- trackers ---------------------------------------------------------------------------------------------

using model::Health;

// Tracks something that a router depends on. It counts as down until the first report, which takes effect at once. A
// later change takes effect when it has lasted for the delay.
class Tracker {
public:
    struct Config {
        bool invert = false;  // swaps up and down, as for a file that requests maintenance
        Duration up_delay{0}, down_delay{0};
        friend bool operator==(const Config&, const Config&) = default;
    };
    explicit Tracker(const Config& config, Health health = Health::unknown) : config_(config), health_(health) {}

    // Takes a report, and returns whether health() has changed. A change with a delay only sets deadline(), and an
    // opposite report cancels it.
    [[nodiscard]] bool update(Time now, bool good);

    // Carries out the pending change at deadline(), and returns whether it did.
    [[nodiscard]] bool advance(Time now);

    // Returns when the pending change takes effect. Absent: there is none.
    [[nodiscard]] std::optional<Time> deadline() const { return due_; }

    // Returns the health after `invert` and the delays. It is `unknown` until a report or the constructor gives one.
    [[nodiscard]] Health health() const { return health_; }

    [[nodiscard]] const Config& config() const { return config_; }

private:
    Config config_;
    Health health_ = Health::unknown;
    std::optional<Time> due_;  // when the pending change takes effect
};

// The effect of one tracker on a router. Weight 0: the router has a fault while the tracker is not up. A positive
// weight is added to the priority while the tracker is up, a negative one while it is not up.
struct WeightedHealth {
    Health health = Health::unknown;
    std::int32_t weight = 0;
};

// The effect of all trackers on a router: the number to add to its priority, and whether it must stop.
struct Verdict {
    std::int32_t adjust = 0;
    bool fault = false;
    friend bool operator==(const Verdict&, const Verdict&) = default;
};

// Sums the positive weights of the trackers that are up and the negative ones of the others. A tracker of weight 0 that
// is not up causes a fault. Unknown health counts as down.
[[nodiscard]] Verdict evaluate(std::span<const WeightedHealth> trackers);

// The number to add to the priority of a director that can do only a part of its work. Priorities 1 to 254 become 1 to
// 8 and keep their order. So a fully working director takes over. If there is none, the higher priority still wins.
[[nodiscard]] constexpr std::int32_t priority_penalty(Priority priority) {
    return 1 + priority.value() / 32 - priority.value();
}
inline constexpr std::uint8_t kMaxPenalizedPriority = 8;  // the highest priority with a penalty

// Adds the priority penalty to `verdict`. Positive weights do not make up for it. An owner cannot lower its priority,
// and one of kMaxPenalizedPriority or less would not show the penalty. So these get a fault.
[[nodiscard]] Verdict with_penalty(Verdict verdict, Priority priority);

// How many virtual addresses of a router, or of a sync group, the kernel refuses.
enum class Refused : std::uint8_t { none, some, all };

// Returns the value for two routers together: the common one, or `some` if they differ.
[[nodiscard]] constexpr Refused combine(Refused a, Refused b) {
    return a == b ? a : Refused::some;
}

// Returns `verdict` with a fault if the kernel refuses all addresses, and unchanged if it refuses none. With some it
// returns with_penalty(), so the director serves the rest if no other one can.
[[nodiscard]] Verdict with_refused(Verdict verdict, Priority priority, Refused refused);

// ---- pacing -----------------------------------------------------------------------------------------------

// A token bucket: how many announcements may leave an interface now.
class Pacer {
public:
    Pacer(std::uint32_t per_second, std::uint32_t burst) : per_second_(per_second), burst_(burst), tokens_(burst) {}

    // Takes up to `wanted` tokens, and returns how many it took.
    [[nodiscard]] std::uint32_t take(Time now, std::uint32_t wanted);

    // Puts unused tokens back, up to the burst.
    void give_back(std::uint32_t tokens) { tokens_ = std::min(burst_, tokens_ + tokens); }

    // The time at which `wanted` tokens (at most the burst) will be available.
    [[nodiscard]] Time ready_at(std::uint32_t wanted) const;

private:
    std::uint32_t per_second_, burst_, tokens_;
    Time filled_{};
};

// ---- the machine ------------------------------------------------------------------------------------------

// The times at which a new master repeats its announcements (gratuitous ARP or NA), counted from the takeover, in
// ascending order. The first announcement is sent at once. After the last repeat, refresh_interval applies.
struct Repeats {
    static constexpr std::size_t kMax = 8;
    std::array<Duration, kMax> at{Duration(std::chrono::milliseconds(100)), Duration(std::chrono::seconds(1)),
                                  Duration(std::chrono::seconds(5))};
    std::size_t count = 3;
    friend bool operator==(const Repeats&, const Repeats&) = default;
};

struct Config {
    Version version = Version::v3;
    Priority priority = Priority::of(100);
    Duration interval = std::chrono::seconds(1);
    bool preempt = true;
    Duration preempt_delay{0};                             // how long to wait before preempting a master
    Duration startup_delay{0};                             // how long to stay in initialize after Start
    Repeats garp_repeat;                                   // when a new master announces again
    Duration refresh_interval = std::chrono::seconds(60);  // between a master's periodic announcements; 0 = none
    bool grouped = false;            // in a sync group: reports Ready and waits for Promote instead of taking over
    bool expects_penalties = false;  // this router can get a priority penalty, so the other directors can, too
    bool virtual_mac = false;
    friend bool operator==(const Config&, const Config&) = default;
};

// Inputs.
struct Start {  // the interface is ready; `source` is our primary address there
    IpAddress source;
};
struct Stop {
    Reason reason = Reason::stopped;
};
struct Received {  // parsed, and meant for this router
    Advert advert;
    IpAddress source;
};
struct SourceChanged {
    IpAddress source;
};
struct SetPriority {  // never to or from 255; the same as an adjustment to this value
    Priority priority;
};
struct Adjust {  // from trackers: added to the configured priority; the sum stays within 1 to 254
    std::int32_t by = 0;
};
struct Hold {};      // from the operator: stay backup until Release
struct Release {};   // ends Hold and Failover
struct Failover {};  // from the operator: step down now, and do not preempt the next master
struct Promote {};   // sync group: all members are ready
struct Demote {};    // sync group: another member left master
// Replaces the last veto. The first two durations count from now.
struct Veto {
    Duration takeover{};     // the lack of adverts causes no takeover; any advert ends this
    Duration preemption{};   // a master of lower priority stays, unless it has a penalty; max(): until the next veto
    bool is_strict = false;  // it stays with a penalty, too
    bool goes_last = false;  // a takeover waits one more interval, so that any other backup comes first
    bool expects_penalty = false;  // a master's priority of kMaxPenalizedPriority or less is a penalty
    bool takes_penalty = false;    // this router has one, because its director can neither serve nor yield
    friend bool operator==(const Veto&, const Veto&) = default;
};
struct Yield {};     // step down without an advert of priority 0, which would call every backup
struct TakeOver {};  // the master has yielded to this router
struct Grant {       // it may be master only before this time (grants.hpp)
    Time end = Time::max();
};
using Input = std::variant<Start, Stop, Received, SourceChanged, SetPriority, Adjust, Hold, Release, Failover, Promote,
                           Demote, Veto, Yield, TakeOver, Grant>;

inline constexpr Duration kRestartVeto = std::chrono::seconds(30);  // a veto goes on for this long after resume()

// Whether a backup receives the adverts of a master.
enum class Adverts : std::uint8_t {
    awaited,  // it is no backup, or has only just become one
    arrive,
    overdue,  // none for one and a half intervals
};

// The facts of a Machine from which its director derives vetoes.
struct Situation {
    State state = State::initialize;
    Adverts adverts = Adverts::awaited;
    std::uint8_t priority = 0;
    Duration interval{};  // the master's
    bool held = false, preempt_suspended = false;
    bool is_running = false;     // also during its startup delay
    bool is_ready = false;       // it waits for Promote or for a Grant
    bool takes_penalty = false;  // as in its Veto, which may be that of the former process
    friend bool operator==(const Situation&, const Situation&) = default;
};

// Effects.
struct SendAdvert {
    std::uint8_t priority = 0;
    friend bool operator==(const SendAdvert&, const SendAdvert&) = default;
};
struct AddAddresses {
    friend bool operator==(const AddAddresses&, const AddAddresses&) = default;
};
struct RemoveAddresses {
    friend bool operator==(const RemoveAddresses&, const RemoveAddresses&) = default;
};
struct Announce {  // one GARP or NA for every address
    // Nothing is known to have changed since the last one, so it need not hurry.
    bool is_repeat = false;
    friend bool operator==(const Announce&, const Announce&) = default;
};
struct Ready {  // would take over, waits for Promote
    friend bool operator==(const Ready&, const Ready&) = default;
};
struct StateChanged {
    State from = State::initialize;
    State to = State::initialize;
    Reason reason = Reason::started;
    friend bool operator==(const StateChanged&, const StateChanged&) = default;
};
using Effect = std::variant<SendAdvert, AddAddresses, RemoveAddresses, Announce, Ready, StateChanged>;

// The effects of one call, in order. No call yields more than kMax.
class Effects {
public:
    static constexpr std::size_t kMax = 8;

    // Appends an effect. Asserts that there are fewer than kMax.
    void add(const Effect& effect) {
        LVS_ASSERT(size_ < kMax);
        items_[size_++] = effect;
    }
    void clear() { size_ = 0; }
    [[nodiscard]] std::size_t size() const { return size_; }
    [[nodiscard]] bool empty() const { return size_ == 0; }
    [[nodiscard]] const Effect* begin() const { return items_.data(); }
    [[nodiscard]] const Effect* end() const { return items_.data() + size_; }

private:
    std::array<Effect, kMax> items_{};
    std::size_t size_ = 0;
};

struct Counters {
    std::uint64_t became_master = 0;
    std::uint64_t adverts_sent = 0;
    std::uint64_t adverts_received = 0;  // accepted ones
    std::uint64_t zero_sent = 0;         // adverts with priority 0
    std::uint64_t zero_received = 0;
    std::uint64_t master_conflicts = 0;  // adverts received as master from a second master that lost the election
    std::uint64_t interval_changes = 0;  // how often the master's advert interval changed
    std::uint64_t stalls = 0;            // how often the machine ran so late that it had to listen first
    std::array<std::uint64_t, kDiscards> discarded{};
};

// The state of a Machine that outlives its process.
struct Role {
    State state = State::initialize;
    bool preempt_suspended = false;
    // Older versions have padding here, so only this unlikely value means that a veto is in force.
    static constexpr std::uint16_t kVetoed = 0x9e37;
    std::uint16_t takeover_veto = 0, preemption_veto = 0, penalty = 0;
    Time last_sent{};     // only for a master
    Duration interval{};  // the interval in the master's last advert
    std::optional<IpAddress> master{};
    std::uint8_t master_priority = 0;
    std::optional<Time> lower_since{};
    std::uint64_t became_master = 0;
};

// The operator's commands that outlive a Machine which a reload replaces.
struct Overrides {
    bool held = false;
    bool preempt_suspended = false;
};

// The reaction of a backup to an advert of lower priority than its own.
enum class Preemption : std::uint8_t {
    no,                 // it follows that master
    after_master_down,  // it discards the advert, so its master-down timer expires
    after_skew,         // it takes over after its skew time; RFC 9568 does not have this
};

// The facts and rules by which lvsd overrides Preempt_Mode of RFC 9568 and delays a takeover: the operator's commands,
// penalties, the preempt delay, vetoes and grants. It is a private part of a Machine, which gives it the facts.
struct PreemptionPolicy {
    struct Priorities {
        std::uint8_t own = 0;
        std::uint8_t master = 0;               // in the advert that has just arrived
        std::optional<std::uint8_t> previous;  // in the last followed advert; absent: we do not follow this master
    };

    // Decides about an advert whose priority is lower than ours, but not 0. It starts the preempt delay when that is
    // due. An owner does not call it, because it discards every advert (RFC 9568 7.1).
    [[nodiscard]] Preemption on_lower_advert(Time now, const Config& config, const Priorities& priorities);

    // Returns whether the master has failed, and is replaced even without Preempt_Mode: only it has a priority penalty,
    // or it has lost more than the lead that a failover gave it. False under a hold or a strict veto.
    [[nodiscard]] bool must_preempt(Time now, const Config& config, const Priorities& priorities) const;

    // Returns how long a backup with this skew time waits after an advert of priority 0.
    [[nodiscard]] Duration wait_after_priority_zero(Duration skew) const;

    // Returns until when the lack of adverts causes no takeover. Without a veto the time is in the past.
    [[nodiscard]] Time takeover_veto_end() const { return veto_since + veto.takeover; }

    // Returns whether a veto says that a master of lower priority must stay.
    [[nodiscard]] bool vetoes_preemption(Time now) const { return now - veto_since < veto.preemption; }

    [[nodiscard]] bool needs_grant() const { return grant_end != Time::max(); }

    // Returns whether the router may be master now. Always true if it needs no grant.
    [[nodiscard]] bool is_granted(Time now) const { return now < grant_end; }

    Overrides overrides;
    Veto veto;
    Time veto_since{};
    Time grant_end = Time::max();     // Time::max(): no grant is needed
    std::optional<Time> lower_since;  // the start of Config::preempt_delay
};

// One virtual router of one address family. Each call appends its effects to `out`.
class Machine {
public:
    explicit Machine(const Config& config);

    // Takes one input, and silently ignores one that does not apply to the present state. Except for Stop, a master
    // that has stalled steps down first. Asserts that `now` does not go back.
    void handle(Time now, const Input& input, Effects& out);

    // Runs the timers that are due. It does nothing before deadline().
    void advance(Time now, Effects& out);

    // Makes a master announce its addresses again, because there may have been a second master.
    void announce_again(Time now);

    // True if announce_again() has concerned this master since the last true; at most once per second.
    [[nodiscard]] bool take_contest(Time now);

    // Applies a reload. The state stays. A running timer changes only if its interval changed.
    // Asserts that the VRRP version stays the same.
    void configure(Time now, const Config& config, Effects& out);

    // Takes on the operator's commands from the machine that this one replaces. Call it before Start.
    void inherit(Overrides former);

    // Replaces Start after a restart. `role` must be that of a master or a backup.
    // It asserts that, and that the machine does not run. A master becomes backup if it is held, has been silent for
    // over three intervals, or lacks its grant.
    void resume(Time now, const IpAddress& source, const Role& role, Effects& out);

    // Call it before the process ends. A master sends an advert, so the next process has three intervals to resume.
    void detach(Time now, Effects& out);

    // Returns the state that resume() needs in the next process.
    [[nodiscard]] Role role() const;

    // True if this master has sent no advert for so long that a backup has probably taken over.
    [[nodiscard]] bool has_stalled(Time now) const;

    // Notes that the kernel module has repeated this master's advert without a gap, most recently at `sent`.
    void note_advert(Time sent) { last_sent_ = std::max(last_sent_, sent); }

    // Returns when advance() must be called next, or nothing if no timer runs.
    [[nodiscard]] std::optional<Time> deadline() const;

    [[nodiscard]] State state() const { return state_; }
    [[nodiscard]] bool running() const { return running_; }  // between Start and Stop
    [[nodiscard]] bool ready() const { return ready_; }      // a backup that waits for Promote or for a Grant

    // Returns the effective priority: the configured one plus the adjustment, within 1 to 254, or 255 for an owner.
    [[nodiscard]] Priority priority() const { return priority_; }

    [[nodiscard]] const Config& config() const { return config_; }

    // Returns the advert interval of the last followed master; our own as master, and before any was followed.
    [[nodiscard]] Duration master_interval() const { return master_interval_; }

    // Returns our own address, from Start, resume() or SourceChanged.
    [[nodiscard]] const IpAddress& source() const { return source_; }

    // Returns the master that this backup follows. Absent in other states, before it has followed an advert, and when
    // it is ready or its master-down timer has expired during a hold.
    [[nodiscard]] const std::optional<IpAddress>& master() const { return master_; }

    // Returns the facts for decide(). It is `ready` only with a grant. A backup also `follows` while it is held, and
    // while it is silent for want of its grant.
    [[nodiscard]] Member member() const {
        const bool is_granted = policy_.is_granted(last_);
        const bool is_silent = has_lost_grant_ && !is_granted;
        return {running_, state_, ready_ && is_granted, state_ == State::backup && (master_ || held() || is_silent)};
    }

    [[nodiscard]] Overrides overrides() const { return policy_.overrides; }
    [[nodiscard]] bool held() const { return overrides().held; }

    // True from Failover until Release, or until the router is master again.
    [[nodiscard]] bool preempt_suspended() const { return overrides().preempt_suspended; }

    // Returns until when the router may be master. Time::max(): it needs no grant.
    [[nodiscard]] Time grant_end() const { return policy_.grant_end; }

    [[nodiscard]] bool needs_grant() const { return policy_.needs_grant(); }
    [[nodiscard]] Situation situation() const;

    // True after the first Veto. Only then do overdue adverts have a deadline().
    [[nodiscard]] bool gets_vetoes() const { return gets_vetoes_; }

    [[nodiscard]] const Counters& counters() const { return counters_; }

    // Counts a discarded packet in counters(). It has no other effect.
    void count(Discard discard) { ++counters_.discarded[static_cast<std::size_t>(discard)]; }

private:
    // The times at which the timers fire. Only those of the present state run.
    struct Timers {
        static constexpr Time kStopped = Time::max();
        Time startup = kStopped;      // initialize: the end of Config::startup_delay
        Time master_down = kStopped;  // backup, unless it is ready: Active_Down_Timer of RFC 9568 6.2
        Time advert = kStopped;       // master: Adver_Timer of RFC 9568 6.2
        Time announce = kStopped;     // master: the next announcement
    };

    // RFC 9568: machine.cpp
    [[nodiscard]] bool is_owner() const { return priority_.value() == kOwner; }
    [[nodiscard]] Duration skew() const;
    [[nodiscard]] Duration master_down() const;
    void on(Time now, const Start& input, Effects& out);
    void enter_election(Time now, Effects& out);
    void on(Time now, const Stop& input, Effects& out);
    void on_master_down(Time now, Effects& out);
    void receive_as_backup(Time now, const Received& input);
    void start_skew_timer(Time now, Duration wait, Reason reason);
    void follow(Time now, const Received& input);
    void on_advert_due(Time now, Effects& out);
    void receive_as_master(Time now, const Received& input, Effects& out);
    void reply_to_lower(Time now, Effects& out);
    void become_master(Time now, Reason reason, Effects& out);
    void become_backup(Time now, Reason reason, Duration wait, Effects& out);
    void become_initialize(Reason reason, Effects& out);
    [[nodiscard]] std::optional<Discard> reason_to_discard(const Received& input) const;
    void on(Time now, const Received& input, Effects& out);
    void send(Time now, std::uint8_t priority, Effects& out);

    // The additions of lvsd: extensions.cpp
    void on(Time now, const SourceChanged& input, Effects& out);
    void on(Time now, const SetPriority& input, Effects& out);
    void on(Time now, const Adjust& input, Effects& out);
    void on(Time now, const Hold& input, Effects& out);
    void on(Time now, const Release& input, Effects& out);
    void on(Time now, const Failover& input, Effects& out);
    void on(Time now, const Promote& input, Effects& out);
    void on(Time now, const Demote& input, Effects& out);
    void on(Time now, const Veto& input, Effects& out);
    void on(Time now, const Yield& input, Effects& out);
    void on(Time now, const TakeOver& input, Effects& out);
    void on(Time now, const Grant& input, Effects& out);
    [[nodiscard]] bool postpone_takeover(Time now);
    void become_ready(Effects& out);
    void obey_grant(Time now, Effects& out);
    void expire_penalty(Time now, Effects& out);
    void fall_silent(Time now, Effects& out);
    void expect_advert(Time now, Adverts adverts, Duration interval);
    void listen_first(Time now, Effects& out);
    void note_contest(Time now);
    void on_announce_due(Time now, Effects& out);
    void announce_takeover(Time now, Reason reason, Effects& out);
    void start_announcing(Time now, std::size_t step);
    [[nodiscard]] Duration announced_at(std::size_t step) const;
    [[nodiscard]] Priority effective_priority() const;
    void update_priority(Time now, Effects& out);
    [[nodiscard]] Duration wait_for_others() const;
    [[nodiscard]] Duration regroup_delay() const;

    // The parameters and the state of RFC 9568.
    Config config_;
    Priority priority_;         // configured and adjusted
    Duration master_interval_;  // Active_Adver_Interval
    IpAddress source_;
    State state_ = State::initialize;
    Timers timers_;

    // The additions of lvsd.
    PreemptionPolicy policy_;
    Counters counters_;
    Time last_{};              // `now` of the last handle(), advance() or resume()
    std::int32_t adjust_ = 0;  // by trackers
    bool gets_vetoes_ = false;
    bool running_ = false;

    // The additions for a backup.
    std::optional<IpAddress> master_;
    std::uint8_t master_priority_ = 0;          // from the last advert of master_
    Reason down_reason_ = Reason::master_down;  // the reason for a takeover when the master-down timer fires
    bool ready_ = false;
    bool is_vetoed_ = false;           // the master-down timer has expired, and now waits for the end of the veto
    std::optional<Time> fell_silent_;  // when a grant last ended
    bool has_lost_grant_ = false;      // and nobody has been master since; its sync group steps down with it
    Adverts adverts_ = Adverts::awaited;
    Time overdue_at_{};

    // The additions for a master.
    Time last_sent_{};
    Duration sent_interval_{};  // the interval in our last advert
    Time reply_after_{};
    std::size_t announce_step_ = 0;  // the step that Timers::announce belongs to
    bool contested_ = false;         // a second master was heard since the last announcement
    bool has_new_contest_ = false;   // and since the last take_contest()
    Time next_contest_{};
};

// Whether a reload must stop the router and start it again. The new machine inherits the operator's hold and failover.
// That is so if its interface, VRID, source address, virtual MAC or version changes.
[[nodiscard]] inline bool needs_new_machine(const model::VirtualRouter& before, const model::VirtualRouter& after) {
    const bool same_place = after.interface == before.interface && after.vrid == before.vrid &&
                            after.source4 == before.source4 && after.source6 == before.source6;
    const bool same_device = after.virtual_mac == before.virtual_mac && after.virtual_mac_dev == before.virtual_mac_dev;
    return !same_place || !same_device || after.version != before.version;
}

}  // namespace lvs::vrrp
