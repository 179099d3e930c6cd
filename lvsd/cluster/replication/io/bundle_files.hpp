// SPDX-License-Identifier: GPL-2.0-or-later
//
// A Bundle and the files at the path of this director's configuration, `main`. The functions that take it block.
#pragma once

#include <span>

#include "lvsd/cluster/replication/history.hpp"
#include "lvsd/config/config.hpp"

namespace lvs::cluster {

// Returns the files of a configuration. A file that a check names is among them only if it is below the directory of
// `main`.
[[nodiscard]] Bundle bundle_of(const config::Sources& sources, const std::string& main);

// Returns the texts of the bundle by their paths on this director.
[[nodiscard]] config::Texts texts_of(const Bundle& bundle, const std::string& main);

// Returns the hashes of the files that not everybody can read, for Revision::restricted.
[[nodiscard]] std::vector<std::uint64_t> restricted_texts(const config::Sources& sources);

// Returns what install_files() would do to the disk. `known`: hashes of texts that may be replaced without a warning.
// It never fails: DiskChange::error says why the write would.
[[nodiscard]] DiskChange compare_files(const Bundle& bundle, const std::string& main,
                                       std::span<const std::uint64_t> known);

// Writes the files that differ, and removes the included ones that the bundle lacks. It first copies each text that is
// not known to `replaced` in the state directory, and returns a sentence for it. No file changes until all are on the
// disk. No text of `restricted` becomes readable by everybody. While it changes several files, the state directory has
// a journal with all of them.
// It fails if a file cannot be read, copied or written.
[[nodiscard]] Result<std::vector<std::string>> install_files(const Bundle& bundle, const std::string& main,
                                                             std::span<const std::uint64_t> known,
                                                             const std::string& state_dir,
                                                             std::span<const std::uint64_t> restricted = {});

// Returns the texts that finish_install() would leave, if a crash has left some files of install_files() old and others
// new; otherwise nothing. It changes no file.
[[nodiscard]] std::optional<config::Texts> unfinished_texts(const std::string& main, const std::string& state_dir);

// Completes such a write, if there is one. A file that somebody has edited since then stays.
// It fails if a file cannot be replaced, and the journal then stays.
[[nodiscard]] Result<void> finish_install(const std::string& main, const std::string& state_dir);

// Abandons such a write: it removes the journal, and leaves the files as they are. It ignores errors.
void remove_journal(const std::string& state_dir);

}  // namespace lvs::cluster
