// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_heartbeat: the channel on which the directors of one cluster tell each other their state.
//
//   state of lvsd --set_report()--> Channel --Effects--> Driver --UDP--> the other directors
//                            members() --> status, metrics, D-Bus, events
//
// In VRRP a backup is silent, so a master does not know whether anybody would take over. On this channel every director
// tells its name, version, roles, readiness, servers, and the hash of its configuration: 2.5 times a second, and at
// once after a change. VRRP does not depend on the channel. Without it, the status shows less, and the directors cannot
// agree on the server of a service with `select = "one"` (Choice).
//
// Finding each other. A director sends a hello by multicast on the interfaces of its virtual routers, and by unicast to
// the configured peers, to Settings::members, to the senders of VRRP adverts and to directors that have stopped. All
// else is unicast, on every network on which two directors hear each other.
//
// With a key, directors also tell each other their addresses, and so find every network that they share. They send
// their election states (election_state.hpp), by which they rank each other. A director passes the states of a second
// one on to a third one that does not hear it.
//
// Adverts by unicast. For each virtual router a director reports the source address of its adverts, and whether
// multicast reaches it. From that, adverts.cpp decides which directors need a copy of the adverts.
//
// Many routers. The tables of a director (roles, choices, sources and election states) can need a hundred messages. Such
// a director also sends digests: of its own tables, and of its copy of the receiver's. While the receiver keeps saying
// that its copy is right, it gets only the first message of each table, and the digest counts as a repetition of the rest.
//
// One cluster. Hellos and reports name some of the sender's virtual routers and announced addresses. A director that
// shares none with this one is ignored. That separates the clusters of one network; it stops no attacker.
//
// Trust.
//   - With a key, every message has an HMAC, which is checked before anything else is read.
//   - Without a key, lvsd trusts the same senders as VRRP does: hosts on the link of a virtual router, which the hop
//     limit 255 proves. The status says that the channel is not authenticated.
//   - Replayed messages have no effect. An unknown session must return a fresh nonce (challenge) before it is
//     trusted. Within a session every counter is accepted once. Nothing depends on the clock of another machine: times
//     are sent as ages.
//   - A director needs memory for at most kMaxMembers others, with kMaxPaths addresses and kMaxRoles roles each.
//
// Files: channel.cpp (the machine), member.cpp (what is known of one director), message.cpp (its bytes),
// config_digest.cpp (finds the setting in which two configurations differ), bulk_sync.cpp (a director that joins gets
// the connections), adverts.cpp (who needs adverts by unicast), election_states.cpp (all that needs a key),
// digests.cpp (the quiet of large tables).
// The Channel is pure: no clock, no socket, no thread.
// io/driver.hpp has the socket and the timer.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/cluster/heartbeat/config_digest.hpp"
#include "lvsd/cluster/heartbeat/election_state.hpp"
#include "lvsd/cluster/heartbeat/vote.hpp"
#include "lvsd/config/model/states.hpp"
#include "lvsd/config/model/unicast_adverts.hpp"

namespace lvs::heartbeat {

inline constexpr Duration kInterval = std::chrono::milliseconds(400);  // between two reports
inline constexpr Duration kSilence = std::chrono::milliseconds(1300);  // a director this long silent counts as gone
// During a failover, two directors are briefly masters of the same router. If it lasts this long, it is a fault.
inline constexpr Duration kContest = std::chrono::milliseconds(800);
inline constexpr std::size_t kMaxMembers = 16;
inline constexpr std::size_t kMaxPaths = 8;
inline constexpr std::size_t kMaxRoles = 2048;
inline constexpr std::size_t kMaxTargets = 32;  // addresses that get a hello by unicast

enum class RouterRole : std::uint8_t { not_ready, backup, master };

struct Role {
    std::uint64_t router = 0;  // router_id()
    RouterRole role = RouterRole::not_ready;
    friend bool operator==(const Role&, const Role&) = default;
};
// Identifies a router on all directors, whatever its name and interface. `address`: the lowest virtual address.
[[nodiscard]] std::uint64_t router_id(std::uint8_t vrid, const IpAddress& address);
// Identifies an announced address on all directors.
[[nodiscard]] inline std::uint64_t announced_id(const IpAddress& address) {
    return router_id(0, address);
}

struct SyncState {             // the state of connection synchronisation; bulk_sync.hpp uses it
    bool is_on = false;        // its synchronisation daemons run
    std::uint64_t wants = 0;   // the number of its request for all connections; 0: none
    std::uint64_t served = 0;  // the last request of another director that it has served
    std::uint32_t count = 0;   // how many connections it sent for that request
    friend bool operator==(const SyncState&, const SyncState&) = default;
};

// Before a switchover, the master asks whether the others have a sample of its connections.
inline constexpr std::size_t kMaxSamples = 16;
struct SpotCheck {
    std::uint64_t asks = 0;                // the number of its question; 0: none
    std::vector<std::uint32_t> samples{};  // fingerprints of at most kMaxSamples connections
    std::uint64_t answers = 0;             // the last question of another director that it has answered
    std::uint16_t missing = 0;             // bit i: it does not have sample i of that question
    friend bool operator==(const SpotCheck&, const SpotCheck&) = default;
};

using model::Membership;

inline constexpr std::size_t kMaxAnnounced = 160;
struct Announcing {
    Membership membership = Membership::none;
    std::string addresses;     // for display, at most kMaxAnnounced bytes; not sent if there are many virtual routers
    std::uint32_t tables = 0;  // a checksum of the Maglev tables of these addresses; 0: not known
    bool is_announcing = false;
    friend bool operator==(const Announcing&, const Announcing&) = default;
};

// The right of a director to decide for a service. lvsd/balancing/servers/choices.hpp has the rules.
enum class Rank : std::uint8_t { backup, new_master, former_master, master };
struct Choice {                             // the server of a service with `select = "one"`
    std::uint64_t service = 0, server = 0;  // hashes of their addresses
    Rank rank = Rank::backup;
    friend bool operator==(const Choice&, const Choice&) = default;
};
struct RemoteChoice : Choice {
    bool wins_ties = false;  // its director has a lower id than this one
};

struct OwnRouter {         // a running virtual router of this director that has no `peers`, in one family
    std::uint64_t id = 0;  // router_id()
    std::string name, interface;
    IpAddress source;
    model::Multicast multicast = model::Multicast::unknown;  // by the adverts that it has received
    std::optional<IpAddress> master{};                       // the source of the adverts that it follows
    bool is_overdue = false;                                 // as a backup it gets no adverts
    friend bool operator==(const OwnRouter&, const OwnRouter&) = default;
};
struct AdvertSource {  // the part of an OwnRouter that the other directors get
    std::uint64_t router = 0;
    IpAddress address;
    model::Multicast multicast = model::Multicast::unknown;  // also by hellos and by a second master
    friend bool operator==(const AdvertSource&, const AdvertSource&) = default;
};

struct Report {            // the state that a director sends to the others
    std::uint64_t id = 0;  // the same after a restart, and different on every director
    std::string name;
    std::string version;
    std::uint64_t config = 0;  // ConfigDigest::hash(); 0: not known
    Duration config_age{};     // the time since its files were changed
    std::uint32_t servers_up = 0, servers_total = 0;
    std::uint32_t routers = 0, masters = 0;  // its virtual routers, and how many of them are master
    std::string not_ready_reason;            // why it could not take over; empty: it is ready
    std::string alert{};                     // the summary of its first alert but `cluster` and `clock`; empty: none
    Duration config_time{};                  // when its files were changed, since 1970 by its own clock; 0: not known
    SyncState conn_sync{};
    std::optional<IpAddress> unicast{};  // the unicast address of its sync daemons; absent: only multicast
    std::uint64_t connections = 0;       // active connections
    std::vector<Role> roles;
    Announcing announcing{};
    SpotCheck spot_check{};
    std::uint32_t claims = 0, claimed = 0;     // its routers with `claim`, and the masters whose last run has succeeded
    std::optional<std::uint8_t> alert_kind{};  // the status::AlertKind of `alert`

    // True if this director holds connections that a starting director must get.
    [[nodiscard]] bool has_connections() const { return masters != 0 || announcing.membership > Membership::starting; }
    friend bool operator==(const Report&, const Report&) = default;
};

struct Path {  // how a director is reached
    IpAddress address;
    std::string interface;
    Time last_seen{};
    Time answered{};  // when the director last confirmed that it hears us on this path
    Time since{};     // when it was found, or the director last started
    friend bool operator==(const Path&, const Path&) = default;
};

using model::PeerState;

struct Member {  // another director
    PeerState state = PeerState::present;
    Time since{};  // when `state` last changed
    Time last_seen{};
    Report last_report;   // its last report, without `roles` and `config_age`
    Time config_since{};  // when its files were changed, by our clock
    std::vector<Path> paths;
    std::vector<std::uint64_t> contested;  // routers of which both are master, for longer than kContest
    std::optional<Difference> difference;  // between the configurations; absent: none, or not found yet
    bool differs = false;                  // it has another configuration; one old report does not set this
    bool is_final = false;                 // with `stopped`: it was no restart, so its connections have ended
    std::set<std::string> lost{};          // our interfaces on which it no longer answers; only with a key
};

// Why a datagram was not used.
enum class Ignored : std::uint8_t {
    malformed,       // not a message of this channel
    format,          // a format that this version does not know
    authentication,  // wrong key, or a key on one side only
    stranger,        // without a key: not from the link of a virtual router
    replay,          // a counter that was used before
    session,         // for an earlier session of ours, or from one that has not answered a challenge
    full,            // there are kMaxMembers others
    cluster,         // the sender shares no virtual router or announced address
};
inline constexpr std::size_t kIgnored = 8;

// Returns the name of the enumerator, such as "replay".
[[nodiscard]] std::string_view to_string(Ignored reason);

struct Link {  // an interface to send hellos on
    std::string interface;
    Family family = Family::ipv4;
    friend auto operator<=>(const Link&, const Link&) = default;
};

inline constexpr std::size_t kMaxNetworks = 16;
struct Network {  // an address of this director
    std::string interface;
    Prefix address;
    friend bool operator==(const Network&, const Network&) = default;
};

struct Settings {
    std::string key;               // empty: not authenticated
    std::vector<Link> links;       // the interfaces of the virtual routers
    std::vector<IpAddress> peers;  // configured
    // router_id() for every address of every virtual router, and announced_id() for every announced address.
    std::vector<std::uint64_t> ids{};
    std::vector<IpAddress> members{};   // they get hellos as `peers` do, but are never unanswered()
    std::set<std::uint64_t> removed{};  // Report::id of directors that an operator has removed from the cluster
    std::vector<Network> networks{};    // only with a key; at most kMaxNetworks
    friend bool operator==(const Settings&, const Settings&) = default;
};

// Derives a 32-byte key for a use other than the channel. The result reveals nothing about `key`.
[[nodiscard]] std::string derive_key(std::string_view key, std::string_view use);

struct Datagram {
    IpAddress to;           // group_of(family) for a hello by multicast
    std::string interface;  // empty: by the routing table
    std::vector<std::uint8_t> bytes;
};

// Returns the VRRP multicast group, 224.0.0.18 or ff02::12. It passes wherever VRRP works.
[[nodiscard]] IpAddress group_of(Family family);

struct Notice {  // an event that concerns another director
    enum class Kind : std::uint8_t {
        changed,    // its report has changed
        present,    // heard for the first time, or again
        gone,       // silent for kSilence
        stopped,    // it sent a bye
        contested,  // both are masters of a router
        settled,    // the two are no longer both masters
        differs,    // it has another configuration; `difference` names a setting if one was found
        agrees,     // it has the same configuration again
    };
    Kind kind = Kind::changed;
    Member member;
};

struct Effects {
    std::vector<Datagram> send;
    std::vector<Notice> notices;
    std::vector<Ballot> ballots;       // they have arrived
    bool has_election_states = false;  // some have arrived
};

struct Arrival {
    IpAddress source;
    std::string interface;
    std::uint8_t hops = 0;  // hop limit or TTL
    bool is_multicast = false;
};

struct Message;    // message.hpp
struct Known;      // member.hpp
struct Candidate;  // member.hpp
struct Relayed;    // member.hpp

class Channel {
public:
    // `session`: a random number that no other start has.
    explicit Channel(std::uint64_t session);
    ~Channel();
    Channel(const Channel&) = delete;
    Channel& operator=(const Channel&) = delete;

    // Takes new settings, and sends nothing. The known directors stay, except those in Settings::removed.
    void configure(Settings settings);

    // Sets the digest of the configuration that the next report names.
    void set_digest(std::shared_ptr<const ConfigDigest> digest);

    // Sets this director's report, and sends it if it has changed.
    // Changes in quick succession wait for the next tick(). `advert_senders` get hellos by unicast.
    void set_report(Time now, Report report, std::vector<IpAddress> advert_senders, Effects& out);

    // Sets this director's choices, at most model::kMaxChoices, and sends them if they have changed.
    void set_choices(Time now, std::vector<Choice> choices, Effects& out);

    // Sets this director's routers, and decides anew who needs their adverts by unicast.
    void set_routers(Time now, std::vector<OwnRouter> routers, Effects& out);

    // Sets this director's election states, and sends the changed ones at once.
    // Without a key it sends nothing.
    void set_election_states(std::vector<ElectionState> states, Effects& out);

    // Sends the ballot on all paths to its receivers. It does nothing without a key, or for a vote without addresses.
    void send_ballot(const Ballot& ballot, Effects& out);

    // Takes one datagram, and adds the answers and notices to `out`. It never fails: ignored() counts an unusable one.
    void receive(Time now, const Arrival& arrival, std::span<const std::uint8_t> bytes, Effects& out);

    // Notices silent directors, and sends the hellos and reports. Call it at next(), after passing all pending
    // datagrams to receive().
    // Before next() it does nothing.
    void tick(Time now, Effects& out);

    // Returns when tick() is due. receive() and the setters can make that earlier.
    [[nodiscard]] Time next() const { return next_; }

    // Sends a bye to all directors. `is_final`: this is no restart, so the connections of this director end.
    void leave(Time now, Effects& out, bool is_final = false);

    // Returns the other directors that have answered a challenge, also those that are gone or stopped.
    [[nodiscard]] std::vector<Member> members() const;

    // Returns the directors of members() and those that are only relayed, with their election states; none without a key.
    [[nodiscard]] Peers peers() const;

    // For each service the choice with the highest rank among the present directors, sorted by service. A change causes
    // the notice `changed`.
    [[nodiscard]] std::vector<RemoteChoice> choices() const;

    // The present directors of each of the routers. A change causes the notice `changed`, without a member.
    [[nodiscard]] const std::vector<model::AdvertMember>& advert_members() const { return advert_members_; }

    [[nodiscard]] bool has_pending_handshake() const;         // a director is heard, but has not answered our challenge
    [[nodiscard]] std::vector<IpAddress> unanswered() const;  // configured peers that never answered

    // Returns how many datagrams were not used since the start. The index is the value of Ignored.
    [[nodiscard]] const std::array<std::uint64_t, kIgnored>& ignored() const { return ignored_; }

    // The last sender with another key, if that was within the last ten seconds. Other clusters have other keys, so
    // once a director is known, only these senders count: known directors, configured peers, and senders of VRRP
    // adverts.
    [[nodiscard]] std::optional<IpAddress> wrong_key(Time now) const;

private:
    void on_stranger(Time now, const Arrival& arrival, const Message& message, Effects& out);
    void on_member(Time now, const Arrival& arrival, const Message& message, Known& from, Effects& out);
    [[nodiscard]] bool admit(Time now, const Arrival& arrival, const Message& message, Effects& out);
    [[nodiscard]] Known* place_for(const IpAddress& address, std::uint64_t id);
    [[nodiscard]] bool trusts(const Arrival& arrival) const;
    [[nodiscard]] std::uint64_t common_id(const Arrival& arrival, const Message& message) const;
    [[nodiscard]] bool is_of_cluster(const Arrival& arrival, const Message& message) const;
    [[nodiscard]] bool is_expected(const IpAddress& sender) const;
    [[nodiscard]] std::vector<std::uint64_t> ids_for(std::uint64_t session) const;
    void remove_foreign(Time now, Effects& out);
    [[nodiscard]] bool is_repeated(const Message& challenge);
    void note_answer(const IpAddress& from);
    void compare(Time now, Known& with, Effects& out);
    void update_contests(Time now, Known& known, Effects& out) const;
    [[nodiscard]] model::Multicast multicast_of(const OwnRouter& router) const;
    [[nodiscard]] bool has_link(const std::string& interface) const;
    bool update_adverts(Effects& out);  // true: the others must get `sources_`
    void on_answer(Time now, const Message& message, Known& from, Effects& out);

    void send(Message message, const IpAddress& to, const std::string& interface, Effects& out);
    void send_to(Known& to, const Message& message, Effects& out);  // by the path it was last heard on
    void send_report(Time now, std::uint64_t session, std::uint64_t nonce, const Path& path, std::size_t parts,
                     Effects& out);
    void send_choices(std::uint64_t session, const Path& path, std::size_t parts, Effects& out);
    void send_sources(std::uint64_t session, const Path& path, std::size_t parts, Effects& out);
    void send_election_states(std::span<const ElectionState> states, std::uint64_t session, const Path& path,
                              std::size_t parts, Effects& out);
    void on_election_states(Time now, const Message& message, Known& from, Effects& out);
    [[nodiscard]] bool needs_relay(const Known& to, const Known& from) const;
    void relay(std::span<const ElectionState> states, std::uint64_t counter, const Known& from, Effects& out);
    void on_relayed(Time now, const Message& message);
    void update_relays(Time now);
    void find_networks(Effects& out);
    void update_networks(Known& known, Effects& out) const;
    [[nodiscard]] bool misses_adverts_of(const Known& known) const;
    [[nodiscard]] bool has_large_tables() const;
    [[nodiscard]] std::uint64_t own_digest();
    void on_other_tables();
    void send_round(Time now, Known& to, const Path& path, Effects& out);
    void on_digests(Time now, const Message& message, Known& from, Effects& out);
    void send_reports(Time now, Effects& out);
    void send_reports_soon(Time now, Effects& out);
    void send_multicast_hellos(Effects& out);
    void send_hellos(Time now, Effects& out);
    void ignore(Ignored reason) { ++ignored_.at(static_cast<std::size_t>(reason)); }

    const std::uint64_t session_;
    std::uint64_t counter_ = 0;
    std::uint64_t last_nonce_ = 0;
    Settings settings_;
    std::shared_ptr<const ConfigDigest> digest_;
    Report report_;
    std::vector<Choice> choices_;
    std::vector<ElectionState> election_states_;  // sorted by group
    std::vector<OwnRouter> routers_;
    std::vector<AdvertSource> sources_;
    std::optional<std::uint64_t> own_digest_;  // absent: the tables have changed since own_digest()
    std::vector<model::AdvertMember> advert_members_;
    Time config_since_{};
    std::vector<std::uint64_t> mastered_;    // routers of which this director is master, sorted
    std::vector<IpAddress> advert_senders_;  // the senders of VRRP adverts
    std::vector<Known> known_;
    std::vector<Candidate> candidates_;
    std::vector<Relayed> relayed_;
    std::vector<std::uint64_t> heard_;                                 // Message::heard, as of the last tick
    std::vector<IpAddress> answered_;                                  // configured peers that have answered
    std::vector<std::pair<std::uint64_t, std::uint64_t>> challenges_;  // session and counter of recent challenges
    std::array<std::uint64_t, kIgnored> ignored_{};
    std::optional<std::pair<IpAddress, Time>> wrong_key_;
    Time next_{}, sent_{};
    std::uint64_t lonely_ticks_ = 0;
    unsigned new_key_ticks_ = 0;  // for this many more ticks, the others may still use the former key
};

}  // namespace lvs::heartbeat
