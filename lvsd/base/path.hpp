// SPDX-License-Identifier: GPL-2.0-or-later
//
// Normalises the paths of URLs. A client can write the same path as "/admin/", "//admin/", "/%61dmin/" or
// "/x/../admin/". All these forms find the same route.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace lvs {

// Returns true only if the path is normal and has no other readings. Most paths are so, and this test is cheap.
[[nodiscard]] bool is_plain_path(std::string_view path);

// Decodes unreserved characters and removes dot segments (RFC 3986 6.2.2). Other escapes, such as %2F, stay as they
// are. Slashes at the beginning are always merged. `path` begins with a slash and has no query.
//
// Returns nothing if the path has %00 or %uXXXX, or if some server could find a new escape, another host or a dot
// segment in the result.
[[nodiscard]] std::optional<std::string> normalise_path(std::string_view path, bool merges_slashes = true);

// The other paths that servers take this normal path for. Some decode %2F, some take a backslash for a slash, and some
// drop the parameters after a semicolon.
[[nodiscard]] std::vector<std::string> other_readings(std::string_view path);

// Every path that a server could take this written one for, and the path itself. A server may decode, merge slashes,
// remove dot segments and so on in any order, or not at all. Empty: they are too many, or the path has %00 or %uXXXX.
[[nodiscard]] std::vector<std::string> all_readings(std::string_view path);

// Returns true if a segment of the path is "." or "..". Escapes are not decoded.
[[nodiscard]] bool has_dot_segment(std::string_view path);

// A name or a value of a query, without escapes and with a space for "+". An invalid escape stays.
[[nodiscard]] std::string decode_query(std::string_view text);

}  // namespace lvs
