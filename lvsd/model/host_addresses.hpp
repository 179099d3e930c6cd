// SPDX-License-Identifier: GPL-2.0-or-later
//
// The addresses of servers that the configuration names by host names.
#pragma once

#include <map>
#include <string>

#include "lvsd/model/model.hpp"

namespace lvs::model {

using HostKey = std::pair<std::string, Family>;
using HostAddresses = std::map<HostKey, IpAddress>;

// The configuration with addresses instead of names. A server whose name has none is left out, and so is one that has
// the address of another server.
[[nodiscard]] Config with_addresses(Config config, const HostAddresses& known);
// The host names, each with the highest `resolve` setting among its servers.
[[nodiscard]] std::map<HostKey, Resolve> host_names_in(const Config& config);

}  // namespace lvs::model
