// SPDX-License-Identifier: GPL-2.0-or-later
//
// The capabilities that lvsd needs. Its systemd unit has them all; a container has those that its operator lists.
#pragma once

#include "lvsd/config/model/model.hpp"

namespace lvs::director {

// Logs each missing capability with its purpose. Returns false if the virtual routers of `config` cannot run.
[[nodiscard]] bool check_capabilities(const model::Config& config);

}  // namespace lvs::director
