// SPDX-License-Identifier: GPL-2.0-or-later
//
// The steps from a request to its route, for lvsd-proxy and for `lvsctl trace`. Pure.
#pragma once

#include <algorithm>
#include <concepts>

#include "lvsd/base/path.hpp"
#include "lvsd/proxy/route_table.hpp"

namespace lvs::proxy {

enum class Refusal : std::uint8_t {
    ambiguous_path,  // servers could read the path in different ways
    too_costly,      // a regular expression
    no_route,
    rival_route,  // servers could take the path for that of a route that blocks it, or of none
};

[[nodiscard]] constexpr int status_of(Refusal refusal) {
    return refusal == Refusal::no_route ? 404 : 400;
}

// It knows the routes, and acts on each step or explains it.
template <class T>
concept RouteJudge = requires(T judge, std::uint32_t route, std::optional<std::uint32_t> found, std::string_view path) {
    judge.on_new_path(path);  // the head still has the written one
    judge.on_route(found);
    judge.on_reading(path, found);  // another reading of the path leads to another route
    judge.refuse(Refusal::no_route);
    { judge.passes_service() } -> std::same_as<bool>;  // false: the judge has refused the request
    { judge.passes(route) } -> std::same_as<bool>;     // likewise
    { judge.takes_servers(route) } -> std::same_as<bool>;
    { judge.rewrites(route) } -> std::same_as<bool>;  // the path
    { judge.blocks(route) } -> std::same_as<bool>;    // its requests reach no server, and get an error
};

// The route that every reading of the written path takes. Absent: they differ, or take none.
[[nodiscard]] inline std::optional<std::uint32_t> common_route(const RouteTable& table, const http::Head& head,
                                                               const IpAddress& client) {
    const auto route = table.find({head, head.path(), client}).route;
    if (!route || head.path().contains("%00")) return std::nullopt;
    if (table.ignores_paths()) return route;
    const auto readings = all_readings(head.path());
    const auto agrees = [&](const std::string& path) { return table.find({head, path, client}).route == route; };
    return !readings.empty() && std::ranges::all_of(readings, agrees) ? route : std::nullopt;
}

// Normalises the path in `head`, finds the route, and applies the rules. Without a route: the request was refused.
template <RouteJudge Judge>
[[nodiscard]] RouteTable::Found route_request(const RouteTable& table, http::Head& head, const IpAddress& client,
                                              bool merges_slashes, Judge& judge) {
    const auto refuse = [&judge](Refusal why) {
        judge.refuse(why);
        return RouteTable::Found{};
    };
    const bool is_plain = is_plain_path(head.path());
    bool goes_as_written = false;
    if (!is_plain) {
        const auto common = common_route(table, head, client);
        goes_as_written = common && judge.takes_servers(*common) && !judge.rewrites(*common);
        const auto normal = normalise_path(head.path(), merges_slashes);
        if (!normal && !goes_as_written) return refuse(Refusal::ambiguous_path);
        if (normal && *normal != head.path()) {
            judge.on_new_path(*normal);
            head.target.replace(0, head.path().size(), *normal);
        }
    }
    auto found = table.find({head, head.path(), client});
    found.goes_as_written = goes_as_written;
    judge.on_route(found.route);
    if (!judge.passes_service()) return {};
    if (!found.route) return refuse(found.is_too_costly ? Refusal::too_costly : Refusal::no_route);
    if (!judge.passes(*found.route)) return {};
    if (is_plain || goes_as_written || !judge.takes_servers(*found.route)) return found;
    std::vector seen{*found.route};
    for (const auto& reading : other_readings(head.path())) {
        const auto other = table.find({head, reading, client}).route;
        if (other && std::ranges::count(seen, *other) != 0) continue;
        judge.on_reading(reading, other);
        if (!other || judge.blocks(*other)) return refuse(Refusal::rival_route);
        if (!judge.passes(*other)) return {};
        seen.push_back(*other);
    }
    return found;
}

}  // namespace lvs::proxy
