// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-backup: does the work of `lvsctl backup` and `lvsctl restore`. It needs no running lvsd. An archive is a tar
// file with gzip:
//
//   manifest.json   the format, the director, and the paths of its files
//   files/PATH      the configuration in force, the files that it names, and their folders
//   edited/PATH     edits that were not in force; only for people
//   state/          the cluster's key, the store (lvsd/cluster/replication/store.hpp), and a handoff with the overrides
//   SHA256SUMS      of all the other files, for sha256sum(1)
//
// A restored director looks like one that returns from a snapshot, so it catches up with a cluster that still runs.
// A restore checks all before it changes anything, and never unpacks: it writes only the files that the configuration
// in the archive names.
//
// Files: collect.cpp (backup), restore.cpp, report.cpp (`lvsctl report`), archive.cpp (the bytes), main.cpp.
// The functions block. An error without a code is a sentence for the operator.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/base/io/file_transaction.hpp"
#include "lvsd/config/config.hpp"

namespace lvs::backup {

inline constexpr std::int64_t kFormat = 1;
inline constexpr std::size_t kMaxArchive = 512U << 20U;  // bytes, unpacked

struct Entry {
    std::string text{};
    unsigned mode = 0600;         // at most 0777
    std::string user{}, group{};  // names, or else numbers; empty: those of this process
    bool is_folder = false;
};
using Entries = std::map<std::string, Entry>;  // by name in the archive, without a slash at either end

// ---- archive.cpp

// Returns the name that an absolute path has in the archive: "files/etc/lvsd/lvsd.toml".
[[nodiscard]] std::string name_of_file(const std::string& path);

// Returns the bytes of an archive with these entries and their checksums. Fails if libarchive does.
[[nodiscard]] Result<std::string> pack(Entries entries);

// Returns the entries of an archive, without SHA256SUMS.
// A process without privileges parses the bytes. A link, a device, an unsafe name or a wrong checksum is an error.
[[nodiscard]] Result<Entries> unpack(const std::string& bytes);

// Writes the archive with mode 0600 for the caller, also in the folder of another user. It replaces an existing file.
// Fails if the file cannot be written.
[[nodiscard]] Result<void> save_archive(const std::string& path, const std::string& bytes);

struct Request {
    std::string archive;
    std::string config, state_dir;  // absolute; empty: the default for a backup, and as in the archive for a restore
    std::string socket, director;   // as this machine's lvsd has them
    bool force = false;
    bool is_dry_run = false;
    std::string user{};
};
struct Summary {
    std::string director{};
    std::int64_t taken_us = 0;  // since 1970
    std::vector<std::string> files{};
    std::vector<std::string> notes{};              // sentences
    std::vector<std::string> lines{}, refusals{};  // only in a dry run: the plan, and why the restore would fail
};

// ---- collect.cpp

// Returns the paths of the files that match a pattern.
using Matching = std::function<std::vector<std::string>(const std::string& pattern)>;

// Returns the files that exist according to `matching`, and that a valid configuration names for any director.
[[nodiscard]] std::set<std::string> named_files(const config::Loaded& loaded, const Matching& matching);

// Writes the configuration in force, its files and the state to `request.archive`, and returns what it has saved. Fails
// if the configuration is invalid, or if a file cannot be read or the archive cannot be written.
[[nodiscard]] Result<Summary> back_up(const Request& request);

// The configuration that lvsd has last run with, or else the one on the disk. If that is invalid, the result has
// diagnostics and no `config`. An unreadable store counts as empty.
[[nodiscard]] config::Loaded load_in_force(const Request& request);

// ---- report.cpp

// Writes an archive for people, without secrets. Fails if the file exists.
[[nodiscard]] Result<Summary> report(const Request& request);

// ---- restore.cpp

// Brings a backup back. Fails while lvsd or its warden runs. A dry run changes nothing, and fills Summary::refusals.
[[nodiscard]] Result<Summary> restore(const Request& request);

}  // namespace lvs::backup
