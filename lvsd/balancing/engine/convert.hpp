// SPDX-License-Identifier: GPL-2.0-or-later
//
// Converts the configuration to IPVS keys and settings. Part of lvs_engine.
#pragma once

#include <vector>

#include "ipvs/ipvs.hpp"
#include "lvsd/config/model/model.hpp"

namespace lvs::engine {

// One key for each address, in the order of the configuration.
[[nodiscard]] std::vector<ipvs::ServiceKey> service_keys(const model::VirtualService& service);
[[nodiscard]] ipvs::ServiceSettings service_settings(const model::VirtualService& service);
[[nodiscard]] ipvs::DestSettings dest_settings(const model::VirtualService& service, const model::RealServer& server,
                                               std::int32_t weight);

}  // namespace lvs::engine
