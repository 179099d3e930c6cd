// SPDX-License-Identifier: GPL-2.0-or-later
//
// The shared set and the history, as the directory `cluster` of the state directory has them: one index that is
// replaced at once, and a file for each blob, named by its checksum. io/store_files.hpp reads and writes them.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "lvsd/cluster/replication/history.hpp"
#include "lvsd/cluster/replication/link_addresses.hpp"

namespace lvs::cluster {

struct Owner {                  // the director that has written a store
    std::uint64_t machine = 0;  // a hash of the machine's identifiers
    DirectorId director = 0;    // it also depends on the host name
    bool has_key = false;
    [[nodiscard]] static Owner of_backup() { return {0, 0, true}; }  // any member may restore it
    friend bool operator==(const Owner&, const Owner&) = default;
};

struct Store {
    Time taken{};  // the ages in `shared` count from here
    SetState shared;
    std::vector<History::Entry> history;
    History::Disk disk;
    Owner owner{};
};

// Whether `self` has got the store and the key with a copy of another director's disk. A machine that has only another
// name is no clone, if it has the address at which the members know it. The store of a backup makes a clone
// of a machine that has the address of none of its members.
[[nodiscard]] bool is_clone(const Store& store, const Owner& self, const InterfaceAddresses& addresses);

struct Index {  // a Store as its file has it; the blobs have no texts
    struct Entry {
        Revision revision;
        Duration age{};
        Blob files;
    };
    Duration taken{};  // since 1970
    SetState shared;
    std::vector<Entry> history;
    History::Disk disk;
    Owner owner;
};
// The first line of that file. A new field needs no new format.
inline constexpr std::string_view kIndexFormat = "lvsd cluster 2\n";
// Whether this is the index of an lvsd whose format this one cannot read.
[[nodiscard]] bool has_other_format(std::string_view index);

struct Journal {  // records a write of several files of the configuration (io/bundle_files.hpp)
    std::string main;
    Bundle bundle;
    std::vector<std::uint64_t> restricted;
    std::map<std::string, std::optional<std::string>> former{};  // by path: the texts that change; absent: a new file
};

struct StoreFiles {
    std::string index;
    std::map<std::uint64_t, Blob> blobs;  // by checksum
};

// Returns the files of a store. `wall_offset_ns`: the wall clock minus the monotonic clock. Only the time that lvsd
// does not run depends on it.
[[nodiscard]] StoreFiles print_store(const Store& store, std::int64_t wall_offset_ns);

// The text of the blob with this checksum; empty if there is none.
using ReadBlob = std::function<std::string(std::uint64_t checksum)>;

// Returns the store of an index; absent if the index is damaged, or has another format.
// A damaged blob costs its entry of the history. An item stays without its blob, because the other members would take
// its absence for an erasure; they send the blob again. No time in the result is after `now`.
[[nodiscard]] std::optional<Store> parse_store(std::string_view index, const ReadBlob& read_blob, Time now,
                                               std::int64_t wall_offset_ns);

}  // namespace lvs::cluster
