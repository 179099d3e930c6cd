// SPDX-License-Identifier: GPL-2.0-or-later
//
// A RouteTable finds the route of a request: of those that match, the one with the greatest model::Precedence. In a
// service that passes TLS through, the server name counts as the host.
//
// A search looks only at the routes for the request's host and for a beginning of its path.
//
// Pure. Owner: the worker.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "lvsd/base/regex.hpp"
#include "lvsd/config/model/route_match.hpp"
#include "lvsd/net/http/message.hpp"

namespace lvs::proxy {

class RouteTable {
public:
    struct Request {
        const http::Head& head;
        std::string_view path;  // normalised; it counts instead of the path in `head`
        IpAddress client{};
    };
    struct Found {
        std::optional<std::uint32_t> route{};  // its position; absent: none matches
        std::size_t matched = 0;               // the bytes of the path that its prefix or its exact path covers
        bool is_too_costly = false;            // a regular expression has hit its limits, so nothing is known
    };
    struct Judgement {
        std::string_view unmet_key{};  // the key that the request does not meet; empty: the route matches
        model::Precedence precedence{};
    };

    RouteTable() = default;

    // The routes must have passed the validation of the configuration file.
    explicit RouteTable(std::vector<model::RouteMatch> routes);

    // Returns the matching route with the greatest precedence, and of equal ones the first. The result has no route if
    // none matches, or if a regular expression was too costly.
    [[nodiscard]] Found find(const Request& request) const;

    // Returns the groups that the route's `path_regex` captures in the path. They are empty if it has none, or if it
    // does not match. `route` must be a valid position.
    [[nodiscard]] Regex::Groups groups(std::uint32_t route, std::string_view path) const;

    // Returns the conditions of the route at this position, which must be valid.
    [[nodiscard]] const model::RouteMatch& match_of(std::uint32_t route) const { return routes_[route].match; }

    // Returns the position and the Judgement of each route whose host matches, by position. It is slow.
    [[nodiscard]] std::vector<std::pair<std::uint32_t, Judgement>> explain(const Request& request) const;

    [[nodiscard]] bool ignores_paths() const { return ignores_paths_; }  // no route has a condition on them

    // For `servers_up`: the number of servers of each route that a condition names. The owner sets the numbers.
    std::map<std::string, std::size_t> servers_up;

private:
    struct Test {
        model::Condition condition;
        std::optional<Regex> regex;
    };
    struct Route {
        model::RouteMatch match;
        std::optional<Regex> regex{};
        std::vector<Test> headers{}, query{};
        std::vector<model::HealthCondition> health{};
    };
    struct Entry {  // one host and one path of a route
        std::uint32_t route;
        model::PathPattern path;
        model::Precedence precedence;
        std::uint32_t rank = 0;  // the lowest wins
    };
    struct Node {
        std::string path;                   // in lower case
        std::optional<std::size_t> parent;  // the node with the longest path that begins this one
        std::vector<Entry> entries;         // by rank
    };
    using Paths = std::vector<Node>;  // for one host, sorted
    struct Hash : std::hash<std::string_view> {
        using is_transparent = void;
    };
    template <class Visit>
    void each_host(std::string_view host, Visit visit) const;
    [[nodiscard]] bool has_path(const Entry& entry, std::string_view path) const;
    [[nodiscard]] std::string_view unmet_key(const Route& route, const Request& request, bool& is_too_costly) const;

    std::vector<Route> routes_;
    std::unordered_map<std::string, Paths, Hash, std::equal_to<>> hosts_;
    Paths any_host_;
    bool has_wildcards_ = false;
    bool ignores_paths_ = true;
};

// The decoded values of the parameters with this name in a query, which has no "?".
[[nodiscard]] std::vector<std::string> values_in_query(std::string_view query, std::string_view name);

// The values of the fields with this name, also of Host, Upgrade and Content-Length.
[[nodiscard]] std::vector<std::string> values_of_field(const http::Head& head, std::string_view name);

}  // namespace lvs::proxy
