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

// Returns whether the text has no control character. It may have spaces only if `spaces` is true.
[[nodiscard]] bool is_plain(std::string_view text, bool spaces);

// Returns the target as a value of the header Host. It has no port if that is the default one. An IPv6 address is in
// brackets.
[[nodiscard]] std::string host_of(const Endpoint& target, std::uint16_t default_port);

// Parses lines of the form "Name: value". Fails for any other line, and for a field that the exchange sets itself.
[[nodiscard]] Result<HeaderFields> read_header_fields(const std::vector<std::string>& lines);

// Returns whether a field has this name. The case of the names does not matter.
[[nodiscard]] bool has_field(const HeaderFields& fields, std::string_view name);

}  // namespace lvs::checkers
