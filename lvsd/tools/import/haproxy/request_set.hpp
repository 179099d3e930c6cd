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

    // `first` must match, too, and its groups keep their numbers.
    [[nodiscard]] model::RouteMatch as_match(const std::string& first = {}) const;
    friend bool operator==(const RequestSet&, const RequestSet&) = default;
};

enum class NoSet : std::uint8_t {
    empty,
    inexpressible,  // both sets name different files of networks
};
// The result can be empty without saying so.
[[nodiscard]] std::expected<RequestSet, NoSet> intersection(const RequestSet& a, const RequestSet& b);
[[nodiscard]] bool includes(const RequestSet& wide, const RequestSet& narrow);  // true only if it is certain

[[nodiscard]] std::string regex_for(std::string_view text);  // it matches this text
// "(?i)^(?:a|b)", from "^", the alternatives, "" and true
[[nodiscard]] std::string any_of(std::string_view before, const std::vector<std::string>& patterns,
                                 std::string_view after, bool ignores_case);

}  // namespace lvs::import_from::haproxy
