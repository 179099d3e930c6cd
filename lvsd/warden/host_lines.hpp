// SPDX-License-Identifier: GPL-2.0-or-later
//
// The addresses of host names, as they pass to the next lvsd.
#pragma once

#include <string>
#include <string_view>

#include "lvsd/model/host_addresses.hpp"

namespace lvs::warden {

// For the next lvsd: one line "# host NAME ADDRESS" per address. To a TOML parser these lines are comments.
[[nodiscard]] std::string print_addresses(const model::HostAddresses& known);
// Ignores all other lines, and addresses that no server can have.
[[nodiscard]] model::HostAddresses parse_addresses(std::string_view text);

}  // namespace lvs::warden
