// SPDX-License-Identifier: GPL-2.0-or-later
//
// Short forms of servers and listings for the tests of this folder.
#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "lvsd/providers/listing.hpp"

namespace lvs::providers {

using namespace std::chrono_literals;

inline model::ListedServer server(std::string_view endpoint) {
    return {.address = parse_endpoint(endpoint).value()};
}

// Returns a text such as "10.0.0.1:80 weight=5 host=a, 10.0.0.2:80; a problem", "empty" or "no answer; a problem".
inline std::string text_of(const Listing& listing) {
    std::vector<std::string> servers;
    for (const auto& each : listing.servers.value_or(model::ListedServers{})) {
        auto& text = servers.emplace_back(to_string(each.address));
        if (each.priority != 0) text += fmt::format(" priority={}", each.priority);
        if (each.weight) text += fmt::format(" weight={}", *each.weight);
        if (!each.host.empty()) text += " host=" + each.host;
        if (each.is_terminating) text += " terminating";
    }

    if (servers.empty()) servers.emplace_back(listing.servers ? "empty" : "no answer");
    return fmt::format("{}{}{}", fmt::join(servers, ", "), listing.problem.empty() ? "" : "; ", listing.problem);
}

}  // namespace lvs::providers
