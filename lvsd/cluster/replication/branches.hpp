// SPDX-License-Identifier: GPL-2.0-or-later
//
// Each member publishes its branch: the head of its history, and the entries to which it could go back. A director
// compares its own head with each branch (lineage.hpp):
//
//   the same files     the lineages merge; once all members have the files, they are no longer local
//   a descendant       the director takes it if it was for all members, if it was its own before its disk was restored
//                      or lost, or if it is a reload that came while the director did not run
//   an ancestor        the other one catches up
//   none of these      nothing changes; it is a fork if one of the two lacks a configuration that was for all members
//
// So no branch takes a director back, and a reload changes no other director that runs. Pure. Owner: the director.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "lvsd/cluster/replication/replica.hpp"

namespace lvs::cluster {

struct BranchEntry {  // its blob is the encoded Bundle, and its age that of the revision
    static constexpr Kind kKind = Kind::branch_entry;
    DirectorId director = 0;
    std::string name;  // the director's; it outlives a new installation
    Revision revision;
    UnknownFields unknown{};
};
// A director has run beside a member with local files. It takes no reload of that member until they agree again.
struct OwnFiles {
    static constexpr Kind kKind = Kind::own_files;
    std::string director, member;  // names
    UnknownFields unknown{};
};

struct Fork {
    std::string member;
    std::uint32_t number = 0;  // the member's head has it
    bool is_missing = false;   // the member has a configuration for all that this director lacks
    friend bool operator==(const Fork&, const Fork&) = default;
};

class Branches {
public:
    Branches(Time started, Replica& replica, History& history)
        : started_(started), replica_(replica), history_(history) {}

    // Catches up with the other branches, publishes this director's own, and finds the forks. It includes
    // History::update(). Call it after a change of the history, of its head or of generation().
    void update(Time now);

    [[nodiscard]] std::uint64_t generation() const;  // rises with the items that it reads

    // Returns the members whose heads have forked from ours, as of the last update(). A clone has none.
    [[nodiscard]] const std::vector<Fork>& forks() const { return forks_; }

    // Returns the merged lineages of all heads, also of absent members. A child of the result ends every known fork.
    [[nodiscard]] Lineage merged_heads(Time now) const;

private:
    struct Branch {
        DirectorId director = 0;
        std::string name{};
        History history{};  // never empty
    };
    void read();
    void merge_equal(Time now);
    void catch_up(Time now, const Branch& branch, bool is_own);
    [[nodiscard]] bool has_missed(const Branch& branch, const History::Entry& entry) const;
    [[nodiscard]] bool is_successor(Time now, const History::Entry& entry) const;
    void publish(Time now);
    void record_own_files(Time now);
    void find_forks(Time now);

    const Time started_;
    Replica& replica_;
    History& history_;
    std::set<DirectorId> members_;  // the others
    std::vector<Branch> own_, others_;
    std::vector<ItemId> own_items_;
    std::vector<Fork> forks_;
};

}  // namespace lvs::cluster
