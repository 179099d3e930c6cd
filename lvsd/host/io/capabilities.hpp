// SPDX-License-Identifier: GPL-2.0-or-later
//
// The capabilities that lvsd needs. Its systemd unit has them all; a container has those that its operator lists.
#pragma once

#include "lvsd/config/model/model.hpp"

namespace lvs::director {

// Returns false, and logs an error, if `config` has virtual routers and lvsd lacks CAP_NET_ADMIN or CAP_NET_RAW. Any
// other missing capability gets a warning, but only as root. Returns true if the capabilities cannot be read.
[[nodiscard]] bool check_capabilities(const model::Config& config);

}  // namespace lvs::director
