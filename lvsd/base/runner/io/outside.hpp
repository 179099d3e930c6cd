// SPDX-License-Identifier: GPL-2.0-or-later
//
// How a runner leaves the sandbox. No process can do that by itself, so systemd starts another one:
//
//   lvsd --starts--> lvsd-runner --outside --its link, by lvsd-scripts.socket--> lvsd-runner --accept
//
// The first runner then only waits for the end of the second. lvsd.service names the socket in LVSD_SCRIPT_SOCKET.
// Without this variable there is no sandbox, and the first runner does the work. These functions block.
#pragma once

#include <string>

#include "lvsd/base/base.hpp"

namespace lvs::runner {

inline constexpr const char* kSocketVariable = "LVSD_SCRIPT_SOCKET";

// Sends the descriptor `link` to the socket at `path`, and closes it. Returns when the other runner has ended.
[[nodiscard]] Result<void> pass_link(int link, const std::string& path);

// Receives the link from standard input, as descriptor `link`. Takes the sender's network namespace and environment.
// Fails unless the sender is root.
[[nodiscard]] Result<void> accept_link(int link);

void set_variable(const std::string& assignment);  // "NAME=value"
void remove_daemon_variables();                    // they are meant for lvsd alone

}  // namespace lvs::runner
