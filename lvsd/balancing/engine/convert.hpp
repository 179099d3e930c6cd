// SPDX-License-Identifier: GPL-2.0-or-later
//
// Converts the configuration to IPVS keys and settings. Part of lvs_engine.
#pragma once

#include <vector>

#include "ipvs/ipvs.hpp"
#include "lvsd/config/model/model.hpp"

namespace lvs::engine {

// Returns one IPVS key for each address of the service, in the order of the configuration, or that of its mark.
[[nodiscard]] std::vector<ipvs::ServiceKey> service_keys(const model::VirtualService& service);

// Returns the scheduler, the flags and the persistence for the service's entry in IPVS. A service in lvsd-proxy gets
// the settings for late binding, with the scheduler "none".
[[nodiscard]] ipvs::ServiceSettings service_settings(const model::VirtualService& service);

// Returns the IPVS settings of the server, with `weight` in place of its own. Full NAT becomes NAT with the server's
// `sources`.
[[nodiscard]] ipvs::DestSettings dest_settings(const model::VirtualService& service, const model::RealServer& server,
                                               std::int32_t weight);

}  // namespace lvs::engine
