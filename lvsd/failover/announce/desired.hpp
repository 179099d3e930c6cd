// SPDX-License-Identifier: GPL-2.0-or-later
//
// The routes that AnnouncedRoutes wants a routing daemon to announce.
#pragma once

#include "lvsd/director/versioned.hpp"
#include "lvsd/failover/announce/announcer.hpp"

namespace lvs::director {

struct DesiredRoutes {
    Versioned<announce::Exports> exports;
};

}  // namespace lvs::director
