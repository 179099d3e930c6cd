// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl doctor: lists the faults of this director, each with its evidence and a command that fixes it. It covers the
// symptoms in docs/troubleshooting.md, using the alerts in the state, a check of the machine, and a comparison of
// two snapshots. Pure; doctor_command.cpp gathers the facts. Private to lvs_ctl.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "lvsd/base/host_commands.hpp"
#include "lvsd/tools/ctl/ctl.hpp"
#include "lvsd/tools/ctl/watch.hpp"

namespace lvs::ctl {

using Finding = status::Alert;

// The result of `lvsd --check --json` for a configuration file.
struct CheckedFile {
    struct Remark {
        std::string message, place, command;
        status::HostFault host_fault = status::HostFault::none;
        std::string blocked_service{};
    };
    std::string path;
    std::vector<Remark> errors, warnings;
};

struct Facts {
    std::string unreachable;                  // why lvsd did not answer; then there is no state
    std::optional<status::Snapshot> earlier;  // a slightly older snapshot, to find growing counters
    std::optional<status::Snapshot> now;
    CheckedFile file;
    std::vector<WatchedEvent> events;  // the last ones
    HostCommands host = kWithSystemd;
};

// Returns the faults, the urgent ones first. Empty: this director is healthy.
[[nodiscard]] std::vector<Finding> diagnose(const Facts& facts);

// Returns the findings as a numbered list with evidence and command. An urgent first one also gets a headline. Without
// findings, the text says that this director is healthy.
[[nodiscard]] std::string findings_text(const std::vector<Finding>& findings, const Facts& facts, const View& view);

// Names the services whose responses pass neither this director nor a check. Empty: there is none.
[[nodiscard]] std::string untested_text(const status::Snapshot& snapshot, const View& view);

// Returns the notes of the status, each in a paragraph. They have the faults that lvsd only suspects.
[[nodiscard]] std::string notes_text(const status::Snapshot& snapshot, const View& view);

// Returns one line with a JSON array. Each finding has the members `summary`, `detail` and `command`.
[[nodiscard]] std::string findings_json(const std::vector<Finding>& findings);

}  // namespace lvs::ctl
