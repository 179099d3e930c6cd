// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_cluster: what the directors of a cluster have in common, and how it gets from one to the other.
//
//   commands ──► ReplicatedSet ◄──► Replica ──LinkCommand──► lvsd-link ──TLS 1.3──► the other members
//                 │                    ▲                    (no privileges)
//                 ▼                    └───────LinkEvent────────┘
//   overrides, added servers, configurations (history.hpp, rollout.hpp), certificates, members, the next key
//
// A member is a director that has once connected with the cluster's key, until it is removed. Each member connects to
// every other, and sends the state of a set whenever it has changed, also by a merge. So a change needs no direct
// connection, and no quorum. Without a key there is no link, and the sets belong to this director alone.
//
// A new director connects once with a token in place of the key, and gets the key. A new key is first stored by all
// members, which then accept both; only after that does anybody use it. So a crash locks nobody out. A key that the
// operator puts into the file counts at once, and ends the connections of the former one.
//
// Files: replica.cpp (connections and states), membership.cpp (members, tokens, keys), replicated_set.cpp, history.cpp,
// reports.cpp, lineage.cpp, branches.cpp, link_addresses.cpp, rollout.cpp, store.cpp (the state directory),
// message.hpp, encoding.cpp and schema.cpp (the bytes).
// All of it is pure: no clock, no socket, no thread. VRRP and traffic never wait for it, except that a
// starting director waits a moment for the state of the others. Owner: the director.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lvsd/cluster/replication/link.hpp"
#include "lvsd/cluster/replication/message.hpp"
#include "lvsd/cluster/replication/reports.hpp"

namespace lvs::cluster {

inline constexpr Duration kTokenLife = std::chrono::minutes(15);

// The secret with which the link proves a key or a token. It reveals nothing about them.
[[nodiscard]] std::string secret_of(std::string_view key);

struct Member {  // written by the directors that it has connected to
    static constexpr Kind kKind = Kind::member;
    DirectorId id = 0;
    std::string name;
    IpAddress address;
    UnknownFields unknown{};
    friend bool operator==(const Member&, const Member&) = default;
};
struct RemovedMember {
    static constexpr Kind kKind = Kind::removed_member;
    DirectorId id = 0;
    UnknownFields unknown{};
};
struct NextKey {
    static constexpr Kind kKind = Kind::next_key;
    std::string key;
    std::string replaces;    // the secret of the former key
    bool is_active = false;  // all members have stored it
    UnknownFields unknown{};
};

struct Neighbor {  // a director that lvsd/cluster/heartbeat has heard with the same key
    Member member;
    std::string interface;
    bool is_present = false;
    bool is_stopped = false;  // not for a restart, so it has no connections
    friend bool operator==(const Neighbor&, const Neighbor&) = default;
};

struct MemberStatus : Member {
    bool is_connected = false;  // and its state has arrived
    std::string why{};          // the last connection failed; empty: none has
    bool is_stopped = false;    // its lvsd has stopped, and not for a restart
    bool is_cut_off = false;    // several connections have failed, and the cluster link does not show it as away
    CloseCause cause = CloseCause::other;
    friend bool operator==(const MemberStatus&, const MemberStatus&) = default;
};

struct Envelope {
    DirectorId peer = 0;  // the sender; in the outbox, the receiver
    Message message;
};

class Replica {
public:
    struct Settings {
        std::string name;
        std::string key;         // as its file has it; empty: there is none
        std::uint16_t port = 0;  // 0: the link is off
        std::vector<IpAddress> peers{};
    };
    // `seed`: at least 32 random bytes. Keys and tokens are derived from it.
    Replica(DirectorId id, std::string seed);

    // Merges a state from the disk into a set. Its ages count from `taken`, and are marked as estimated.
    // It silently skips a state that ReplicatedSet::merge() refuses.
    void restore(Topic topic, Time taken, const SetState& state);

    // Takes new settings; the connections follow in update(). A key that the operator has changed cancels a rekey.
    void configure(Time now, Settings settings);

    // Sets the directors that the cluster link knows, with one entry for each address. update() connects to them.
    void set_neighbors(std::vector<Neighbor> neighbors);

    // Ends the pauses between the attempts to connect. Call it when the network may have changed.
    void redial();

    // Takes an event of the link. It merges states at once, and queues other messages for take_messages(). An invalid
    // message closes its connection.
    void on_event(Time now, const LinkEvent& event);

    // Records that the state directory has this version of a set. The members learn it with the next flush().
    void on_stored(Topic topic, Version version);

    // Expires tokens, advances a change of the key, and dials the members that are not connected. Call it in every
    // step, before the sets are used.
    void update(Time now);

    // Returns the commands for the link since the last call. Messages leave after the states of the changed sets. Call
    // it in every step, after the sets are used.
    [[nodiscard]] std::vector<LinkCommand> flush(Time now);

    // Returns when update() is due for a dial, a token, a twin or the end of the wait after a start; absent if it is not.
    [[nodiscard]] std::optional<Time> deadline() const;

    // Returns the port and the secrets of the key, the next keys and the tokens; `clients` stays null. The port is 0
    // while the link is off: without a port, without a key, and on a clone.
    [[nodiscard]] LinkSettings link() const;

    [[nodiscard]] ReplicatedSet& set(Topic topic) { return sets_.at(static_cast<std::size_t>(topic)); }
    [[nodiscard]] const ReplicatedSet& set(Topic topic) const { return sets_.at(static_cast<std::size_t>(topic)); }
    [[nodiscard]] ReplicatedSet& overrides() { return set(Topic::overrides); }
    [[nodiscard]] ReplicatedSet& shared() { return set(Topic::shared); }
    [[nodiscard]] const ReplicatedSet& shared() const { return set(Topic::shared); }
    [[nodiscard]] Reports& reports() { return reports_; }
    [[nodiscard]] const Reports& reports() const { return reports_; }

    // Queues a message for the next flush(), which silently drops it if there is no connection. A message to this
    // director goes straight to take_messages().
    void send(DirectorId to, Message message);

    // Returns and forgets the messages that have arrived, in their order. States and reports are not among them.
    [[nodiscard]] std::vector<Envelope> take_messages() { return std::exchange(inbox_, {}); }

    [[nodiscard]] bool has_messages() const { return !inbox_.empty(); }

    [[nodiscard]] DirectorId id() const { return id_; }
    [[nodiscard]] const std::string& name() const { return settings_.name; }

    // Returns the next pseudo-random number from the seed. It is never 0, and unfit for a secret.
    [[nodiscard]] std::uint64_t random();

    // Returns the other members, sorted by name: also absent ones, and the neighbors with the same key. The result
    // is empty while the link is off.
    [[nodiscard]] std::vector<MemberStatus> members() const;

    // Returns the machines that run beside a member or this director with its name and machine ID, each with its own
    // address. The cluster link shows a twin of this director, and a refused connection that of a member.
    [[nodiscard]] std::vector<Member> twins() const;

    // Returns the other members that are connected and have sent their state.
    [[nodiscard]] std::vector<DirectorId> connected() const;

    // Returns a number that identifies the present connection to `director`, and differs for the next one. It is 0
    // unless `director` is among connected(). For our own id() it is constant, and not 0.
    [[nodiscard]] std::uint64_t epoch(DirectorId director) const;

    // Returns true if the member has reported that its set covers `version`; false if it is not connected, and for this
    // director itself.
    [[nodiscard]] bool has_seen(DirectorId member, Topic topic, const Version& version) const;

    // Returns true if the state directory of this director or of a member covers `version`; false for a member that is
    // not connected.
    [[nodiscard]] bool has_stored(DirectorId member, Topic topic, const Version& version) const;

    // Returns true if this director and all members have stored the item. It is false while a member is away, and
    // during the wait after a start.
    [[nodiscard]] bool is_stored_by_all(Topic topic, ItemId item) const;

    // Returns true if each connected member has seen the shared set as it is now; also if none is connected.
    [[nodiscard]] bool is_shared_everywhere() const;

    // Returns true while a member that can be reached may be about to send its state.
    [[nodiscard]] bool is_catching_up() const;

    // Returns true once the members have sent their states after the start, or three seconds have passed. After a join
    // it is false again until a member has sent its state.
    [[nodiscard]] bool is_settled() const { return is_settled_ && !awaits_state_; }

    // membership.cpp

    // Returns the cluster's key, even if its file does not have it yet; empty if there is none.
    [[nodiscard]] const std::string& key() const { return new_key_.empty() ? settings_.key : new_key_; }

    // Returns false while key() is a new one that configure() has not got from the file yet.
    [[nodiscard]] bool is_key_written() const { return new_key_.empty(); }

    // Returns how often a key has been replaced or removed since the start. The first key does not count.
    [[nodiscard]] std::uint64_t key_generation() const { return key_generation_; }

    // The key and the sets have come with the disk of another machine. The link is off until join() or invite().
    void mark_as_clone() { is_clone_ = true; }
    [[nodiscard]] bool is_clone() const { return is_clone_; }

    // Returns the key for lvsd/cluster/heartbeat. It is key(), except that a clone has one of its own.
    [[nodiscard]] std::string channel_key() const;

    // Returns a new token with which a director can join. It makes a key if there is none, and on a clone.
    // The token works once, and for kTokenLife. A ninth open token ends the oldest one.
    [[nodiscard]] std::string invite(Time now);

    // Returns the directors that have joined with our tokens since the last call.
    [[nodiscard]] std::vector<DirectorId> take_newcomers() { return std::exchange(newcomers_, {}); }

    struct Joining {
        Endpoint via;
        ConnectionId connection = 0;
        Holdings needs;
        bool has_key = false;
        std::string failure{}, refusal{};  // why the connection has ended; why the member has refused
        CloseCause cause = CloseCause::other;
    };

    // Asks the member at `via` for the key. The member refuses if this director would lose one of `needs`. joining()
    // shows the progress.
    void join(const Endpoint& via, const std::string& token, Holdings needs);

    [[nodiscard]] const std::set<std::string>& addresses() const { return addresses_; }

    // Sets the addresses of the virtual routers and services in force.
    void set_addresses(std::set<std::string> addresses) { addresses_ = std::move(addresses); }

    // Sets the hashes of the files in the history. A newcomer is refused if it needs a configuration that they lack.
    void set_configurations(std::vector<std::uint64_t> hashes) { configurations_ = std::move(hashes); }

    // Returns the state of the last join(), also after its end; absent if there has been none.
    [[nodiscard]] const std::optional<Joining>& joining() const { return joining_; }

    // Begins a change of the key, and returns the new one. key() has it once all members have stored it.
    [[nodiscard]] std::string change_key(Time now);

    // Removes the member on all directors, closes its connections, and ends all tokens. It does not change the key, and
    // does not check that `member` is one.
    void remove(Time now, DirectorId member);

    // Returns the directors that were removed from the cluster, and have not joined again.
    [[nodiscard]] const std::set<DirectorId>& removed() const { return removed_; }

private:
    struct Connection {
        IpAddress address;
        std::string secret;
        DirectorId peer = 0;  // 0: its Hello has not come
    };
    struct Twin {
        Member member;
        Time expires{};  // unless it connects again
    };
    // Both directors may dial, so there can be several connections. The first one carries our messages, and the end of
    // any one ends all.
    struct Peer {
        std::uint64_t session = 0;
        ConnectionId connection = 0;
        std::uint64_t epoch = 0;
        Versions seen, stored;
        std::array<std::optional<std::uint64_t>, kTopics.size()> sent{};  // generations of the sets
        std::optional<Versions> sent_stored{};
        Reports::Sent sent_reports{};
        bool has_state = false;
        std::optional<Twin> twin{};
    };
    struct Target {
        Time next{};
        Duration pause{};
        std::string why{};  // the last dial failed; empty: none has
        CloseCause cause = CloseCause::other;
    };

    // replica.cpp
    void on(Time now, const Opened& opened);
    void on(Time now, const Received& received);
    void on(Time now, const Closed& closed);
    void on_hello(Time now, ConnectionId id, const Hello& hello);
    [[nodiscard]] bool on_message(Time now, DirectorId from, Message message);
    void close(ConnectionId id);
    void drop(DirectorId peer);
    void dial(Time now);
    ConnectionId dial(const Endpoint& to, const std::string& interface, const std::string& secret);
    [[nodiscard]] std::map<IpAddress, std::string> unreached() const;  // with their interfaces
    [[nodiscard]] bool is_on() const { return settings_.port != 0 && !key().empty() && !is_clone_; }

    // membership.cpp
    void read_members();
    void note_member(Time now, const Member& member);
    void note_replacements(Time now);
    void admit(Time now, ConnectionId id, const Hello& hello);
    [[nodiscard]] std::string objection_to(const Hello& newcomer) const;
    [[nodiscard]] std::vector<std::string> losses_of(const Holdings& needs) const;
    void leave_original();
    void on_welcome(const Welcome& welcome);
    void update_key(Time now);
    void retain_unwritten_key(Time now);
    void use_key();
    [[nodiscard]] std::string random_text(std::size_t bytes);    // in hexadecimal
    [[nodiscard]] bool is_key(const std::string& secret) const;  // the key's, or that of the next key

    const DirectorId id_;
    const std::string seed_;
    std::uint64_t draws_ = 0;
    const std::uint64_t session_ = random();
    std::array<ReplicatedSet, kTopics.size()> sets_{ReplicatedSet(session_), ReplicatedSet(session_)};
    Versions stored_;
    Reports reports_;
    Settings settings_;
    std::vector<Neighbor> neighbors_;

    std::map<ConnectionId, Connection> connections_;
    std::map<DirectorId, Peer> peers_;
    std::map<IpAddress, Target> targets_;
    std::map<IpAddress, DirectorId> owners_;  // the director that has answered there; it may be this one
    ConnectionId last_dial_ = 1;
    std::uint64_t epochs_ = 0;
    std::optional<Time> started_, next_dial_;
    bool is_discovering_ = true, is_settled_ = false;
    std::vector<LinkCommand> commands_;
    std::vector<Envelope> inbox_, outbox_;

    std::uint64_t read_ = 0;  // the generation of the shared set at the last read_members()
    std::map<DirectorId, Member> members_;
    std::set<DirectorId> removed_;
    std::vector<Item<NextKey>> next_keys_;
    std::string new_key_, used_key_, secret_;  // secret_ belongs to used_key_
    std::optional<std::string> replaced_key_;  // the file had it when a NextKey last came into use
    std::uint64_t key_generation_ = 0;
    std::map<std::string, Time> tokens_;  // their secrets, and when they expire
    std::vector<DirectorId> newcomers_;
    std::set<std::string> addresses_;
    std::vector<std::uint64_t> configurations_;
    std::optional<Joining> joining_;
    bool awaits_state_ = false;  // it has joined, and no member has sent its sets yet
    bool is_clone_ = false;
};

}  // namespace lvs::cluster
