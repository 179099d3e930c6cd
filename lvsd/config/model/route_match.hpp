// SPDX-License-Identifier: GPL-2.0-or-later
//
// The requests that a route is for. A request must meet every key, and one item of each list but `headers`, `query`
// and `servers_up`.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "lvsd/config/model/networks.hpp"

namespace lvs::model {

struct RouteMatch {
    std::vector<std::string> hosts{};  // normalised by normalise_pattern(), but with `exact_host` they can have a port
    std::vector<std::string> paths{};  // a prefix if it ends with a slash
    std::vector<std::string> exact_paths{}, prefixes{};  // further alternatives to `paths`
    std::vector<std::string> suffixes{};
    std::string regex{};
    std::vector<std::string> snis{};  // instead of `hosts`, for TLS that is passed through; "*": any
    std::vector<std::string> methods{};
    std::vector<std::string> headers{}, query{};  // see parse_condition()
    Networks clients{};
    bool exact_host = false;
    bool ignores_case = false;  // in paths
    std::int32_t priority = 0;
    std::vector<std::string> servers_up{};  // see parse_health_condition()

    [[nodiscard]] bool passes_tls() const { return !snis.empty(); }
    friend bool operator==(const RouteMatch&, const RouteMatch&) = default;
};

// Returns the hosts or the TLS server names of the route, without ports. An empty item stands for every host, so the
// list is never empty.
[[nodiscard]] std::vector<std::string> host_patterns(const RouteMatch& match);

struct PathPattern {
    std::string text;
    bool is_exact = false;
    friend bool operator==(const PathPattern&, const PathPattern&) = default;
};

// Returns the items of `paths`, `exact_paths` and `prefixes`. The prefix "/" becomes an empty prefix, and a route for
// every path has that as its only item.
[[nodiscard]] std::vector<PathPattern> path_patterns(const RouteMatch& match);

// Returns the number of conditions besides host and path. Each item of `headers`, `query` and `servers_up` is one, and
// so is each of `suffixes`, `regex`, `methods`, `clients` and `exact_host` that is set.
[[nodiscard]] std::size_t count_conditions(const RouteMatch& match);

// The matching route with the greatest Precedence wins, and then the first in the file.
struct Precedence {
    std::int32_t priority = 0;
    std::size_t host = 0;  // a name is greater than any wildcard, and a longer wildcard than a shorter one
    bool is_exact = false;
    std::size_t path = 0;  // its length
    std::size_t conditions = 0;
    bool names_path = false;  // "/" comes before no path
    friend auto operator<=>(const Precedence&, const Precedence&) = default;
};

// Returns the precedence of a route for one request. `host` and `path` are the patterns of the route that have matched.
[[nodiscard]] Precedence precedence_of(const RouteMatch& match, std::string_view host, const PathPattern& path);

// An item of `headers` or `query`: "NAME", "NAME ~ regex", and "NAME: value" or "NAME=value".
struct Condition {
    enum class Test : std::uint8_t { exists, equals, regex };
    std::string name;
    Test test = Test::exists;
    std::string value{};
};

// Splits an item of `headers` (`equals` is ':') or of `query` (`equals` is '='). It validates nothing.
[[nodiscard]] Condition parse_condition(std::string_view text, char equals);

// An item of `servers_up`: "ROUTE < 2" or "ROUTE >= 2".
struct HealthCondition {
    std::string route;
    bool is_below = false;
    std::uint64_t count = 0;

    // Whether the condition is true while `route` has this many servers up.
    [[nodiscard]] bool holds(std::size_t servers_up) const { return (servers_up < count) == is_below; }
};

// Parses "ROUTE < N" or "ROUTE >= N". Returns nothing for any other text. It does not test whether the route exists.
[[nodiscard]] std::optional<HealthCondition> parse_health_condition(std::string_view text);

// Returns a name such as "example.org/api/" or "*/api* GET". It leaves out the priority, and the secret items of
// `headers` and `query`.
[[nodiscard]] std::string name_of(const RouteMatch& match);

// Returns true if `wide` certainly matches every request that `narrow` matches. False can also mean that it cannot
// tell, as with two different regular expressions.
[[nodiscard]] bool includes(const RouteMatch& wide, const RouteMatch& narrow);

}  // namespace lvs::model
