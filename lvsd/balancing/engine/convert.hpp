// SPDX-License-Identifier: GPL-2.0-or-later
//
// Converts the configuration to IPVS keys and settings. Part of lvs_engine.
#pragma once

#include <vector>

#include "ipvs/ipvs.hpp"
#include "lvsd/config/model/model.hpp"

namespace lvs::engine {

// Returns the IPVS key of each of model::entries_of() the service, and then that of its mark or of PortSet::mark.
[[nodiscard]] std::vector<ipvs::ServiceKey> service_keys(const model::VirtualService& service);

// Returns the packets that the service takes under each of these keys. Only one of its service_keys() can have a range.
[[nodiscard]] std::vector<ipvs::ServiceMatch> service_matches(const model::VirtualService& service,
                                                              const std::vector<ipvs::ServiceKey>& keys);

// Returns the scheduler, the flags and the persistence for one of the service's entries in IPVS. A service in lvsd-proxy
// gets the settings for late binding, with the scheduler "none".
[[nodiscard]] ipvs::ServiceSettings service_settings(const model::VirtualService& service,
                                                     const ipvs::ServiceMatch& entry);

// Returns the IPVS settings of the server, with `weight` in place of its own. Full NAT becomes NAT with the server's
// `sources`.
[[nodiscard]] ipvs::DestSettings dest_settings(const model::VirtualService& service, const model::RealServer& server,
                                               std::int32_t weight);

}  // namespace lvs::engine
