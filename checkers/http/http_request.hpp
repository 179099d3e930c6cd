// SPDX-License-Identifier: GPL-2.0-or-later
//
// Checks the configured parts of an HTTP request. None of them may end a line or hide a second request.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "checkers/http/http_exchange.hpp"
#include "lvsd/base/base.hpp"

namespace lvs::checkers {

// No control characters and, unless `spaces`, no spaces.
[[nodiscard]] bool is_plain(std::string_view text, bool spaces);
// For the Host header; without the port when that is the default one.
[[nodiscard]] std::string host_of(const Endpoint& target, std::uint16_t default_port);
// Lines "Name: value". Fields that the exchange sets itself are refused.
[[nodiscard]] Result<HeaderFields> read_header_fields(const std::vector<std::string>& lines);
// The case of the names does not matter.
[[nodiscard]] bool has_field(const HeaderFields& fields, std::string_view name);

}  // namespace lvs::checkers
