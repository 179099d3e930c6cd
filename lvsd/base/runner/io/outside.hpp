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
// It fails with the errno if it cannot connect or send.
[[nodiscard]] Result<void> pass_link(int link, const std::string& path);

// Receives the link from standard input, as descriptor `link`. Takes the sender's network namespace and environment.
// Fails unless the sender is root.
[[nodiscard]] Result<void> accept_link(int link);

// Sets or replaces a variable of this process's environment from "NAME=value". It ignores a text without "=".
void set_variable(const std::string& assignment);

// Removes the variables that are meant for lvsd alone, such as NOTIFY_SOCKET, from this process's environment.
void remove_daemon_variables();

}  // namespace lvs::runner
