// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_import: helpers that parse words, numbers and commands in the imported files.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/text.hpp"

namespace lvs::import_from {

using Words = std::vector<std::string>;

// Returns the text without blanks, tabs, CR, VT and FF at both ends.
[[nodiscard]] std::string_view trim(std::string_view text);

// Returns the text with its ASCII letters in lower case.
[[nodiscard]] std::string lower(std::string_view text);

// Splits at blanks as a shell does: quotes join, a backslash takes the next character as it is. An open quote ends with
// the text.
[[nodiscard]] Words split_command(std::string_view text);

// Joins the words with blanks, and quotes them for a shell where that is necessary.
[[nodiscard]] std::string shell_command(const Words& words);

// Parses a decimal number with an optional sign. Absent: the text has anything else, or the digits exceed 2^32 - 1.
[[nodiscard]] std::optional<std::int64_t> parse_integer(std::string_view text);

// Parses seconds such as "2" or "0.25", to the microsecond. Absent: it has a sign or a unit, or exceeds a year.
[[nodiscard]] std::optional<Duration> parse_seconds(std::string_view text);

// Returns true for "on", "true", "yes" and an empty word, false for "off", "false" and "no", and otherwise nothing.
[[nodiscard]] std::optional<bool> parse_bool(std::string_view word);

// Whether `word` is one of the words of `list`, which blanks separate.
[[nodiscard]] bool is_among(std::string_view word, std::string_view list);

// Parses a port number, or a common service name such as "http". Absent: the name is unknown, or the number exceeds
// 65535.
[[nodiscard]] std::optional<std::uint16_t> parse_port(std::string_view text);

// Parses a netmask or a prefix length: "255.255.255.0" and "24" both give 24. Absent: it is neither, or it is 0.
[[nodiscard]] std::optional<std::uint8_t> parse_mask(std::string_view text);

[[nodiscard]] bool is_utf8(std::string_view text);
[[nodiscard]] std::string as_utf8(std::string_view text);  // invalid bytes become '?'

}  // namespace lvs::import_from
