// SPDX-License-Identifier: GPL-2.0-or-later
//
// The desired values of the configuration, and the effects that ConfigDriver performs.
#pragma once

#include <variant>
#include "lvsd/director/input.hpp"
#include "lvsd/director/versioned.hpp"
#include "lvsd/failover/warden/warden.hpp"

namespace lvs::director {

// The configuration in force. RunningConfig writes it, and its pointers are never null.
struct DesiredConfig {
    std::uint64_t config_generation = 0;     // rises with every reload
    const model::Config* written = nullptr;  // as the files have it
    const model::Config* config = nullptr;   // with servers in place of lists
    std::uint64_t resolutions = 0;           // rises whenever `config` is replaced as a whole
    ItemGenerations servers;                 // counts the other changes: those of the servers of one service
    const Files* files = nullptr;
    Versioned<std::optional<warden::WardenConfig>> warden;  // absent: this configuration needs none
    Versioned<std::vector<heartbeat::Choice>> choices;      // for the cluster link
};

// The trackers of interfaces in a new configuration.
using InterfaceTrials = std::map<model::CheckId, model::Tracker>;

// The reload that is under way. Reloader writes it. A TrialRun answers each trial.
struct DesiredReload {
    std::uint64_t reload_signals = 0;  // how many SIGHUP have come
    bool is_reloading = false;         // one of them is not done
    Versioned<std::vector<engine::CheckWanted>> trials;
    Versioned<InterfaceTrials> interface_trials;
    Versioned<ListsWanted> list_trials;                      // ListRead answers them
    Versioned<std::optional<model::Witness>> witness_trial;  // witness::Tried answers it
};

// Reads and parses a configuration. ConfigLoaded answers.
struct ReadConfig {
    std::string path;
    cluster::Blob files{};  // a cluster::Bundle in place of the disk; null: none
    // Present: also compare the files with those at lvsd's own path. Texts with these hashes are no edits.
    std::optional<std::vector<std::uint64_t>> known{};
    model::DraftFiles draft{};  // in place of the files at `path`; empty: read them
    // Present: also ask the network who has the virtual addresses other than these.
    std::optional<std::set<IpAddress>> running_addresses{};
};

// Writes the cluster's key and the files of a configuration. FilesWritten answers.
struct WriteFiles {
    cluster::Blob files{};  // a cluster::Bundle for lvsd's own path; null: only the key
    std::vector<std::uint64_t> known{};
    std::string key{};                        // with `files`: only if its file does not exist
    std::string key_file{};                   // empty: the one in the state directory
    std::vector<std::uint64_t> restricted{};  // the hashes of the texts that not everybody may read
};

using ConfigEffect = std::variant<ReadConfig, WriteFiles>;

}  // namespace lvs::director
