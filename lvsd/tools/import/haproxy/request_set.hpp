// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_import: a set of requests that one route of lvsd can match. A condition that no key can take becomes a
// part of a regular expression.
#pragma once

#include <expected>
#include <optional>

#include "lvsd/config/model/route_match.hpp"

namespace lvs::import_from::haproxy {

struct RequestSet {
    // It has no `paths`, no `regex` and no priority. `ignores_case` is about its exact paths, prefixes and suffixes.
    model::RouteMatch match{};
    std::vector<std::string> regexes{};  // all must match in the path; case counts unless they say otherwise

    // Returns the match of a route for this set. The regular expression `first` must match, too, and its groups keep
    // their numbers.
    [[nodiscard]] model::RouteMatch as_match(const std::string& first = {}) const;

    friend bool operator==(const RequestSet&, const RequestSet&) = default;
};

enum class NoSet : std::uint8_t {
    empty,
    inexpressible,  // both sets name different files of networks
};

// Returns the requests that are in both sets. It does not notice every empty result.
[[nodiscard]] std::expected<RequestSet, NoSet> intersection(const RequestSet& a, const RequestSet& b);

// Returns true only if it is certain that every request of `narrow` is in `wide`.
[[nodiscard]] bool includes(const RequestSet& wide, const RequestSet& narrow);

// Returns a regular expression that matches this text literally.
[[nodiscard]] std::string regex_for(std::string_view text);

// Joins regular expressions as alternatives. "^", {"a", "b"}, "" and true give "(?i)^(?:a|b)".
[[nodiscard]] std::string any_of(std::string_view before, const std::vector<std::string>& patterns,
                                 std::string_view after, bool ignores_case);

}  // namespace lvs::import_from::haproxy
