// SPDX-License-Identifier: GPL-2.0-or-later
//
// Whether the programs that a configuration names can run: `lvsd --check` warns of those that cannot.
// Reads the file system and the user database, so the running daemon does not call this.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/config/config.hpp"

namespace lvs::preflight {

// Returns a warning, with `path` as its file, for each program that cannot run, or that would not work under lvsd.
[[nodiscard]] std::vector<config::Diagnostic> program_warnings(const model::Config& config, const std::string& path);

// Returns a warning, with `path` as its file, for each user or group in a `may_drain` that this machine does not have.
[[nodiscard]] std::vector<config::Diagnostic> account_warnings(const model::Config& config, const std::string& path);

// Returns the name of the process to which a command sends signal 0: "haproxy" for "killall -0 haproxy". Returns an
// empty string if the command gives no name (`kill -0 PID`), and nothing if it sends no signal 0.
[[nodiscard]] std::optional<std::string> signalled_process(std::string_view command);

}  // namespace lvs::preflight
