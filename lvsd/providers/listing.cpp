// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/listing.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <tuple>

#include "lvsd/base/host.hpp"
#include "lvsd/base/printable.hpp"

namespace lvs::providers {
namespace {

bool is_usable(const model::ListedServer& server, Family family) {
    return server.address.address.family() == family && is_server_address(server.address.address);
}

}  // namespace

Listing no_answer(std::string problem) {
    return {.servers = std::nullopt, .problem = std::move(problem)};
}

Listing no_servers(std::string problem) {
    return {.servers = model::ListedServers{}, .problem = std::move(problem)};
}

Listing no_address(Family family) {
    return no_servers(fmt::format("it has no {} address", to_string(family)));
}

Listing listing_of(model::ListedServers servers, Family family) {
    const bool had_servers = !servers.empty();
    tidy(servers, family);

    if (had_servers && servers.empty()) return no_address(family);
    if (servers.size() > model::kMaxListedServers)
        return no_answer(fmt::format("it has more than {} servers", model::kMaxListedServers));
    return {.servers = std::move(servers)};
}

void tidy(model::ListedServers& servers, Family family) {
    std::erase_if(servers, [family](const auto& server) { return !is_usable(server, family); });
    for (auto& server : servers)
        server.host = normalise_host(server.host).value_or("");

    std::ranges::sort(servers, [](const auto& a, const auto& b) {
        return std::tie(a.address, a.is_terminating, a) < std::tie(b.address, b.is_terminating, b);
    });
    const auto repeated = std::ranges::unique(servers, {}, &model::ListedServer::address);
    servers.erase(repeated.begin(), repeated.end());
}

bool is_tidy(const model::ListedServers& servers, const model::ListId& id) {
    const bool needs_port = id.is_srv || !id.provider.empty();
    const auto is_valid = [&](const model::ListedServer& server) {
        const bool has_port = server.address.port != 0;
        return is_usable(server, id.family) && has_port == needs_port && normalise_host(server.host) == server.host;
    };
    const auto is_misplaced = [](const auto& server, const auto& next) { return server.address >= next.address; };

    return servers.size() <= model::kMaxListedServers && std::ranges::all_of(servers, is_valid) &&
           std::ranges::adjacent_find(servers, is_misplaced) == servers.end();
}

std::string quote(std::string_view text) {
    constexpr std::size_t kMaxQuote = 100;  // bytes
    return fmt::format("\"{}\"", printable(text, kMaxQuote));
}

}  // namespace lvs::providers
