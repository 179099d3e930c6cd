// SPDX-License-Identifier: GPL-2.0-or-later
//
// The actions of a route. A route has the one whose `kKey` it has in the file. CONTRIBUTING.md says how to add one.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>

namespace lvs::model {

struct ToPool {
    static constexpr std::string_view kKey = "servers";
    std::uint32_t pool = 0;       // its position in the pools of the service
    std::string sticky_cookie{};  // its name; empty: none
    std::uint32_t monitor = 0;    // not 0: the response only says whether so many servers are up
    friend bool operator==(const ToPool&, const ToPool&) = default;
};

struct Redirect {
    static constexpr std::string_view kKey = "redirect";
    std::string url{};         // "https", or a Template
    std::uint16_t status = 0;  // 0: it depends on `url` and on the method
    friend bool operator==(const Redirect&, const Redirect&) = default;
};

struct Respond {
    static constexpr std::string_view kKey = "respond";
    std::uint16_t status = 0;
    std::string body{};
    friend bool operator==(const Respond&, const Respond&) = default;
};

struct Webroot {
    static constexpr std::string_view kKey = "webroot";
    std::string directory{};
    friend bool operator==(const Webroot&, const Webroot&) = default;
};

using RouteAction = std::variant<ToPool, Redirect, Respond, Webroot>;

// Returns the key that selects the action in the file: "servers", "redirect", "respond" or "webroot".
[[nodiscard]] inline std::string_view action_key(const RouteAction& action) {
    return std::visit([]<class Action>(const Action&) { return Action::kKey; }, action);
}

// The status of `respond`; 0 for another action.
[[nodiscard]] inline std::uint16_t fixed_status(const RouteAction& action) {
    const auto* respond = std::get_if<Respond>(&action);
    return respond != nullptr ? respond->status : std::uint16_t{0};
}

// Returns how many servers must be up for a route with `monitor`, or 0 for any other route.
[[nodiscard]] inline std::uint32_t monitored_servers(const RouteAction& action) {
    const auto* to = std::get_if<ToPool>(&action);
    return to != nullptr ? to->monitor : 0;
}

// The name of the cookie; empty: there is none.
[[nodiscard]] inline std::string_view sticky_cookie(const RouteAction& action) {
    const auto* to = std::get_if<ToPool>(&action);
    return to != nullptr ? std::string_view(to->sticky_cookie) : std::string_view();
}

// How a route changes the path before its action.
struct PathChange {
    bool strips_prefix = false;
    std::string rewrite{};  // a Template; empty: none
    [[nodiscard]] bool is_given() const { return strips_prefix || !rewrite.empty(); }
    friend bool operator==(const PathChange&, const PathChange&) = default;
};

}  // namespace lvs::model
