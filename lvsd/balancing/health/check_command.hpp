// SPDX-License-Identifier: GPL-2.0-or-later
//
// The shell command that an alert suggests for a failed check. It repeats the whole check. Every user can read it, so
// it has no password, header or text to send.
#pragma once

#include <string>

#include "lvsd/balancing/engine/engine.hpp"

namespace lvs::director {

// Returns a command line with curl or nc if they do just what the check does, and otherwise with `lvsctl run-check`.
// `nth` is the position among the server's checks, from 1.
[[nodiscard]] std::string check_command(const engine::CheckWanted& wanted, const engine::ServerId& server,
                                        std::size_t nth, const std::string& config_path);

}  // namespace lvs::director
