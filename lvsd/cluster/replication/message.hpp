// SPDX-License-Identifier: GPL-2.0-or-later
//
// The messages of the replication link. cluster.proto has their bytes.
#pragma once

#include <array>
#include <map>
#include <string>
#include <variant>
#include <vector>

#include "lvsd/cluster/replication/history.hpp"
#include "lvsd/cluster/replication/replicated_set.hpp"

namespace lvs::cluster {

// The handoff stores the first set, together with the overrides that follow from it. store.hpp has the second.
enum class Topic : std::uint8_t { overrides, shared };
inline constexpr std::array kTopics{Topic::overrides, Topic::shared};
struct Versions {
    Version overrides, shared;
    [[nodiscard]] Version& of(Topic topic) { return topic == Topic::overrides ? overrides : shared; }
    [[nodiscard]] const Version& of(Topic topic) const { return topic == Topic::overrides ? overrides : shared; }
    friend bool operator==(const Versions&, const Versions&) = default;
};

struct Holdings {                                 // a director loses them in a join, unless the cluster has them, too
    std::vector<std::string> addresses{};         // its virtual routers and services have them
    std::vector<std::uint64_t> configurations{};  // the hashes of those in its history
    std::vector<ItemId> overrides{};
    std::vector<ItemId> private_keys{};  // none of its files has them
};
struct Hello {  // the first message of each side
    DirectorId id = 0;
    std::uint64_t session = 0;  // differs with every start of lvsd
    std::string name;
    Versions seen;
    Holdings needs{};  // only with a token, and without --force
};
struct Welcome {            // the only answer on a connection with a token
    std::string key;        // empty: the director is refused, and the token stays valid
    std::string refusal{};  // a sentence for its operator
};
struct Update {
    Topic topic = Topic::overrides;
    SetState state;
};
struct Saved {  // the sender's state directory has these changes
    Versions stored;
};

struct Report {  // see reports.hpp
    std::uint8_t subject = 0;
    Duration age{};  // the time since the sender has made it
    std::string value{};
};

// One apply (rollout.hpp).
struct Prepare {
    Revision revision;  // until the commit, its lineage lacks the revision itself
    Blob files;
    bool force = false;
    std::vector<std::uint64_t> former;  // hashes of the files that the sender runs with
    Lineage base{};                     // a director refuses if this lacks its head; empty: none does
    bool is_dry_run = false;            // the Vote ends it
    bool is_rollback = false;
};
struct Vote {  // answers Prepare and Switch
    RevisionId revision = 0;
    std::string refusal{};             // empty: done
    std::uint32_t masters = 0;         // routers of which the sender is master
    std::uint32_t last_number = 0;     // in its history
    bool has_it = false;               // it runs with these files, and has them on its disk
    bool changes = false;              // its plan is not empty
    std::vector<std::string> notes{};  // sentences for the operator
    Lineage lineage{};                 // its head has it
    bool cannot_write = false;         // it will run with the files, and write them later
};
struct Switch {
    RevisionId revision = 0;
};
struct Finish {  // a committed revision has arrived before this message
    RevisionId revision = 0;
};

// For `lvsctl drain --wait`.
struct CountConnections {
    std::uint64_t question = 0;
    std::string target;  // as the operator wrote it
};
struct Counted {
    std::uint64_t question = 0;
    std::uint64_t connections = 0;
    bool is_draining = false;  // a server waits for its connections to end
    bool is_in_use = false;    // a server may still get new connections
    bool is_counting = false;  // `connections` lacks those of a server
};

// Before a director takes traffic from a server (lvsd/balancing/servers/server_commands.hpp).
struct ServerChange {
    std::string target{};  // as the operator wrote it
    std::string action{};  // the name of a dbus::ServerAction, or "remove"
    std::uint32_t weight = 0;
};
struct ProposeChange {
    std::uint64_t question = 0;
    ServerChange change{};
    bool is_limited = false;  // the caller may only drain
};
struct ChangeVote {
    std::uint64_t question = 0;
    std::string refusal{};                // empty: none
    std::vector<ServerChange> pending{};  // the sender's own changes that wait for votes
};

// After an operator has brought servers back (lvsd/balancing/servers/check_waits.hpp).
struct AwaitChecks {
    std::uint64_t question = 0;
    std::string target{};  // as the operator wrote it
    Duration timeout{};
};
struct ChecksEnded {
    std::uint64_t question = 0;
    std::string failure{};  // empty: all servers have passed
};

// For `lvsctl clients` (lvsd/balancing/clients/client_lists.hpp).
struct AskClients {
    std::uint64_t question = 0;
    std::string service{};  // empty: all
    std::string order{};    // the name of a dbus::ClientOrder
    std::uint32_t count = 0;
};
struct ClientRow {  // a proxy::ClientCount
    std::uint64_t service = 0, network = 0;
    std::uint64_t open = 0, connections = 0, requests = 0, bytes = 0, limited = 0, denied = 0;
};
struct ClientsListed {
    std::uint64_t question = 0;
    std::vector<ClientRow> clients{};  // the heaviest ones, and the most limited ones
    bool is_complete = true;
};

// The timeline (lvsd/cluster/timeline/timeline.hpp). A run is one lvsd process; times are microseconds since 1970.
struct EventRecord {
    std::uint64_t run = 0, sequence = 0;
    std::string director{};
    std::uint64_t time = 0;   // by the sender's clock
    std::uint32_t quota = 0;  // a timeline::Quota
    std::string json{};       // the event, with the time by its own director's clock
    std::string owner{};      // for the shares of the quota: "account deploy", "service web", or empty
};
struct WantEvents {                                  // the answer comes as soon as there is such an event
    std::map<std::uint64_t, std::uint64_t> known{};  // by run: its last sequence number
    std::uint64_t after = 0;                         // Events::last of the previous answer on this connection
};
struct Events {
    std::vector<EventRecord> records{};
    std::uint64_t last = 0;          // a position in the sender's store
    std::uint64_t run = 0, now = 0;  // the sender's
    Duration held{};                 // since the question has arrived
};

struct UnknownMessage {};  // its kind or its topic is of a later version; the receiver ignores it

using Message = std::variant<Hello, Welcome, Update, Saved, Prepare, Vote, Switch, Finish, CountConnections, Counted,
                             ProposeChange, ChangeVote, WantEvents, Events, AwaitChecks, ChecksEnded, Report,
                             AskClients, ClientsListed, UnknownMessage>;

}  // namespace lvs::cluster
