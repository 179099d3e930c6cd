// SPDX-License-Identifier: GPL-2.0-or-later
//
// The content of the lists that the configuration names. Pure. Owner: the director.
//
// Each director uses the answers of its own provider, so no director leads. It stores each change in the cluster's
// replicated set. While it has no answer, it uses the newest list: its own, or one that it or a member has stored.
//
// The directors should have the same source. One whose provider stays with a list that a member has replaced raises the
// alert. Name servers may answer each director differently, so their lists are not compared.
//
// A write costs as much as all lists together. So the pause between two writes grows with their servers, and only a
// failed source or a stop ends it early.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "lvsd/balancing/lists/desired.hpp"
#include "lvsd/cluster/replication/replica.hpp"
#include "lvsd/config/model/listed_servers.hpp"
#include "lvsd/director/output.hpp"

namespace lvs::director {

// An item of the shared set. Its age counts from the answer that has brought these servers.
struct StoredList {
    static constexpr cluster::Kind kKind = cluster::Kind::server_list;
    model::ListId id;
    model::ListedServers servers;
    std::string director;  // the one that has got the answer
    cluster::UnknownFields unknown{};
};

class ServerLists final : public Part {
public:
    static constexpr Duration kStorePausePerServer = std::chrono::milliseconds(3);

    ServerLists(cluster::Replica& replica, Output& out, DesiredLists& own) : replica_(replica), out_(out), own_(own) {}

    // Follows the lists that `written` names, and asks for each of them anew. It forgets all others, also on the members.
    void configure(Time now, const model::Config& written);

    // Adds the known servers of the answer's unresolved hosts. If that gives no usable list, it becomes no answer.
    void retain_unresolved_hosts(model::ListAnswer& answer) const;

    // Takes an answer, and emits an event if the list or its problem has changed. It ignores an unknown list.
    void on_answer(Time now, model::ListAnswer answer);

    // Takes the stored lists that are newer than an unanswered one, stores its own changes, and compares the
    // lists of providers with those of the members. Call it in every step.
    void update(Time now);

    void on_phase(Time now, Phase phase) override;

    // Returns the servers of a list, or null if nobody has ever got an answer. A list that differs from a known one only
    // in its name servers has that one's servers.
    [[nodiscard]] const model::ListedServers* find(const model::ListId& id) const;

    // Returns when an answer last changed one of the lists of a written service, or Time::min().
    [[nodiscard]] Time last_change(const model::VirtualService& written) const;

    // Returns whether the running configuration names this list, with Resolve::follow.
    [[nodiscard]] bool follows(const model::ListId& id) const;

    // Returns the lists whose servers have changed since the last call.
    [[nodiscard]] std::set<model::ListId> take_changed() { return std::exchange(changed_, {}); }

    // Returns whether each list has had its first answer, be it a failure.
    [[nodiscard]] bool has_all_answers() const { return unanswered_.empty(); }

    // Returns whether some list waits for its first answer, and has no stored servers either.
    [[nodiscard]] bool is_waiting() const;

    [[nodiscard]] Deadline deadline() const override;

    // Adds one problem for each source that fails, however many lists it has.
    void describe(Readings& readings) const override;

    [[nodiscard]] std::uint64_t generation() const override { return problems_.generation; }

private:
    struct List {
        std::optional<model::ListedServers> servers{};  // absent: unknown
        Time changed = Time::min();                     // when an answer has brought these servers
        Time confirmed = Time::min();                   // its own source is known to have had them until then
        std::string director{};                         // the one that has got that answer; empty: this lvsd
        bool has_answer = false;                        // the last answer had servers, or said that there are none
        bool is_stored = true;                          // false: its last change is not in the set yet
        std::string problem{};                          // ListAnswer::problem of the last answer
        std::optional<Time> differs_since{};            // the stored list of a member has differed since then
        std::string difference{};                       // a sentence, once that has lasted; empty: none
    };

    [[nodiscard]] Duration longest_silence(const model::ListId& id) const;
    void set_servers(const model::ListId& id, List& list, model::ListedServers servers);
    void set_problem(Time now, const model::ListId& id, const List& list);
    void emit(Time now, const model::ListId& id, Level level, std::string message);
    [[nodiscard]] bool read_stored();
    [[nodiscard]] const cluster::Item<StoredList>* newest_stored(const model::ListId& id) const;
    void erase_stored(const model::ListId& id);
    void take_stored(Time now, const model::ListId& id, List& list);
    void store(Time now);
    [[nodiscard]] Duration store_pause() const;
    void compare_with_members(Time now);
    void set_difference(Time now, const model::ListId& id, List& list, std::string difference);

    cluster::Replica& replica_;
    Output& out_;
    DesiredLists& own_;

    std::map<model::ListId, List> lists_;
    std::set<model::ListId> unanswered_, changed_;
    Versioned<std::map<model::ListId, std::string>> problems_;        // sentences
    std::multimap<model::ListId, cluster::Item<StoredList>> stored_;  // the items of the set
    LastSeen read_;                                                   // their generation
    bool has_unstored_ = false;
    Time next_store_{};
    Deadline next_comparison_;  // absent: there is no provider
};

}  // namespace lvs::director
