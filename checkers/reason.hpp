// SPDX-License-Identifier: GPL-2.0-or-later
//
// Texts for the reasons of verdicts. A reason says how far the check came: whether it connected, whether the server
// answered, and whether the answer was the expected one.
#pragma once

#include <string>
#include <string_view>

#include "lvsd/base/base.hpp"

namespace lvs::checkers {

// Returns the text before its first CR or LF.
[[nodiscard]] inline std::string_view first_line(std::string_view text) {
    return text.substr(0, text.find_first_of("\r\n"));
}

// Quotes the first line of a server's text, as printable ASCII. If the line is longer than `limit`, it is cut and "..."
// follows the quote.
[[nodiscard]] std::string excerpt(std::string_view text, std::size_t limit = 40);

// The first 256 bytes of a response, with "***" for each word that repeats a word of `sent`. Reasons are public, and a
// server may echo a password. A word consists of letters and digits; from four of them on, a part counts, too.
[[nodiscard]] std::string without_echo(std::string_view response, std::string_view sent);

// Cuts the text to kMaxReason bytes, and puts a dot in place of each byte that is not printable ASCII.
[[nodiscard]] std::string as_reason(std::string_view text);

// Describes an errno that came while connecting, as in "connect refused".
[[nodiscard]] std::string connect_error(int error_number);

// Describes an errno of an established connection, as in "connection reset".
[[nodiscard]] std::string stream_error(int error_number);

// Describes an errno that a datagram has caused, as in "port closed (ICMP port unreachable)".
[[nodiscard]] std::string datagram_error(int error_number);

}  // namespace lvs::checkers
