// SPDX-License-Identifier: GPL-2.0-or-later
//
// The default places of lvsd's socket and state (library lvs_files). Root uses those of the system. Every other user
// has folders of their own, as in the XDG Base Directory Specification.
#pragma once

#include <string>

#include "lvsd/base/base.hpp"

namespace lvs {

inline constexpr const char* kSystemSocket = "/run/lvsd/lvsd.sock";
inline constexpr const char* kSystemStateFolder = "/var/lib/lvsd";

// Returns /run/lvsd for root. Another user gets $XDG_RUNTIME_DIR/lvsd, or /tmp/lvsd-UID without a login session.
[[nodiscard]] std::string runtime_folder();

// Creates runtime_folder() if it is missing.
// It fails if the name belongs to another user, who could replace the socket.
[[nodiscard]] Result<void> make_runtime_folder();

// Returns the socket of this user's lvsd, in runtime_folder().
[[nodiscard]] std::string default_socket();

// Returns /var/lib/lvsd for root. Another user gets $XDG_STATE_HOME/lvsd or ~/.local/state/lvsd, and one without a home
// gets a folder in runtime_folder().
[[nodiscard]] std::string default_state_folder();

// Returns the socket for a client: that of this user's lvsd if one is running, and otherwise that of the system.
[[nodiscard]] std::string find_socket();

// Returns whether a process listens on the stream socket at `path`. It does not wait.
[[nodiscard]] bool has_listener(const std::string& path);

}  // namespace lvs
