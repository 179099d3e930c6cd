// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides from the state of this director whether a command that lvsd has accepted is a change. Pure. Private to
// lvs_ctl.
#pragma once

#include <string_view>

#include "lvsd/tools/ctl/ctl.hpp"

namespace lvs::ctl {

// Returns true if the operator's settings of a server differ, or if a snapshot lacks the server. Health and traffic do
// not count. `server` is "ADDRESS:PORT".
[[nodiscard]] bool has_server_changed(const status::Snapshot& before, const status::Snapshot& after,
                                      std::string_view service, std::string_view server);

// Returns whether `action` changes the router.
// `action` is "failover", "hold" or "release". The VRRP thread acts later, so only the state before is reliable. An
// unknown router counts as changed.
[[nodiscard]] bool changes_router(const status::Snapshot& before, std::string_view router, std::string_view action);

}  // namespace lvs::ctl
