// SPDX-License-Identifier: GPL-2.0-or-later
//
// The last configurations of this director. Its head is the newest one that has not lapsed for lack of a confirmation.
// Outside of a rollout, the director puts the head into force and writes its files. That one rule commits an apply,
// undoes a failed one, ends an unconfirmed one, and lets a director catch up.
//
// A revision comes from this director's own files (record), or from a rollout. The coordinator of a rollout commits it
// by adding the Revision and one DueRevision for each member to the replicated set. A member erases its own once it has
// written the files. It takes only a descendant of its head. branches.hpp has the other ways to catch up.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "lvsd/cluster/replication/lineage.hpp"
#include "lvsd/cluster/replication/replicated_set.hpp"

namespace lvs::cluster {

using DirectorId = std::uint64_t;  // heartbeat::Report::id
using RevisionId = std::uint64_t;  // random

inline constexpr std::size_t kMaxRevisions = 10;

struct Revision {  // its blob is the encoded Bundle
    static constexpr Kind kKind = Kind::revision;
    RevisionId id = 0;
    std::uint32_t number = 0;  // for the operator; a rollout's is above those of all its directors
    std::string user{}, director{}, summary{};
    Duration confirm_within{};           // 0: it needs no confirmation, or has it
    bool is_local = true;                // it was not for all members
    std::vector<std::uint64_t> texts{};  // hashes of its files
    // The hashes of the files that not everybody could read. A Bundle has no modes, because they differ among
    // directors.
    std::vector<std::uint64_t> restricted{};
    Lineage lineage{};
    bool is_reload = false;  // it is local, but a member that did not run then may take it
    UnknownFields unknown{};
};
struct DueRevision {
    static constexpr Kind kKind = Kind::due_revision;
    DirectorId director = 0;
    RevisionId revision = 0;
    UnknownFields unknown{};
};
struct Confirmation {
    static constexpr Kind kKind = Kind::confirmation;
    RevisionId revision = 0;
    UnknownFields unknown{};
};

// The files of one configuration.
struct Bundle {
    struct File {
        std::string name;  // empty: the main file; a relative one starts at the main file's directory
        std::string text;
        bool is_private = false;  // a check names it, and it may hold a password
    };
    std::vector<File> files;
    std::vector<std::string> patterns;  // as in `include`; a file on the disk that matches one must be in `files`
};

// Encodes a bundle. The hash comes from its members, not from the encoding. So all versions of lvsd give the same files
// the same hash.
[[nodiscard]] Blob blob_of(const Bundle& bundle);

struct DiskChange {  // the consequences that writing a bundle would have on a director
    bool differs = false;
    std::vector<std::string> edited;  // the files that somebody has changed by hand, and that it would replace
    std::string error;                // why it cannot; empty: it can
};

class History {
public:
    struct Entry {
        Revision revision;
        Time applied{};
        Blob files;

        // Returns when it ends for lack of a confirmation; absent if it needs none, or has it.
        [[nodiscard]] std::optional<Time> lapses() const;

        [[nodiscard]] bool has_lapsed(Time now) const { return lapses().value_or(Time::max()) <= now; }
    };
    struct Disk {                    // the files at the path of the configuration
        RevisionId revision = 0;     // lvsd has written or read its files last
        std::uint64_t written = 0;   // the hash of these files
        std::uint64_t proposed = 0;  // the hash of the files of an open rollout; the operator may have put them there
        friend bool operator==(const Disk&, const Disk&) = default;
    };

    History() = default;
    History(std::vector<Entry> entries, Disk disk);

    // Records files that are in force, and that the operator has put there. It numbers the revision. Its parents are
    // those in its lineage, and base().
    // If the head has these files, it only marks them as written, unless the lineage brings a shared ancestor that the
    // head lacks.
    // Files that replace an unconfirmed revision of all members lapse with it, and are confirmed with it.
    void record(Time now, Revision revision, const Blob& files);

    // Calls record() at a start, unless the files are those of an apply that lvsd has not finished.
    void record_start(Time now, Revision revision, const Blob& files);

    // Records the hash of the files of an open rollout; 0 if none is open.
    void propose(std::uint64_t hash);

    // Records that the disk now has the files of this entry.
    void on_written(const Entry& entry);

    // Forgets all entries, and which files the disk has.
    void clear();

    // Appends an entry, with a number above all others. It replaces one with the same id. The caller must have checked
    // that it descends from the head.
    void adopt(Entry entry);

    // Adds to the head the ancestors of another lineage that has the same files.
    // The history must not be empty.
    void merge_into_head(Time now, const Lineage& lineage);

    // Takes the revisions that are due here and the confirmations, and erases what nobody needs from the set.
    void update(Time now, ReplicatedSet& set, DirectorId self);

    // Makes the head due at a new member, and the revision to which it would lapse.
    void offer(Time now, ReplicatedSet& set, DirectorId member) const;

    // Adds a Confirmation for the head, and for the revision of all members that it builds on. False: it awaits none.
    [[nodiscard]] bool confirm(Time now, ReplicatedSet& set) const;

    // Returns the newest entry that has not lapsed, or else the oldest one; null if the history is empty.
    [[nodiscard]] const Entry* head(Time now) const;

    // Returns the entry that will be the head if nobody confirms anything; null if the history is empty.
    [[nodiscard]] const Entry* firm_head() const;

    [[nodiscard]] const Entry* entry_of(RevisionId id) const;  // null: there is none

    // Returns the lineage of the files on the disk, which an operator would edit; empty if the history is.
    [[nodiscard]] Lineage base(Time now) const;

    // Whether these files are on the disk only because lvsd has not written the head.
    [[nodiscard]] bool is_outdated(Time now, const Blob& files) const;

    // Returns true if the disk has the files of the head, or if the history is empty.
    [[nodiscard]] bool is_written(Time now) const;

    [[nodiscard]] const std::vector<Entry>& entries() const { return entries_; }  // the oldest first
    [[nodiscard]] const Disk& disk() const { return disk_; }

    // Returns the highest number of all entries, also of lapsed ones; 0 if the history is empty.
    [[nodiscard]] std::uint32_t last_number() const;

    // Returns the entry with this number; null if there is none. Number 0 means the newest one that has not lapsed and
    // has other files than the head.
    [[nodiscard]] const Entry* find(Time now, std::uint32_t number) const;

    // The hashes of the files that rollouts have brought. Overwriting one of them loses nobody's work.
    [[nodiscard]] std::vector<std::uint64_t> distributed() const;

    // Returns the hash of each entry's Bundle, the oldest first.
    [[nodiscard]] std::vector<std::uint64_t> hashes() const;

    [[nodiscard]] std::uint64_t generation() const { return generation_; }  // rises with every change

private:
    // Returns the revision of all members that awaits a confirmation, if the head is or builds on one; otherwise null.
    [[nodiscard]] const Entry* unconfirmed_shared(Time now) const;
    void take_confirmations(Time now, ReplicatedSet& set);
    void insert(Entry entry);
    void receive(Time now, Entry entry);
    void fill_lineages();
    void set_disk(Disk disk);

    std::vector<Entry> entries_;
    Disk disk_;
    std::uint64_t generation_ = 0;
};

// Commits a rollout: adds the revision to `set`, and makes it due at `directors`. An older revision stays due there
// only if this one may lapse or is for one director.
void commit(Time now, ReplicatedSet& set, const Revision& revision, const Blob& files,
            const std::vector<DirectorId>& directors);

}  // namespace lvs::cluster
