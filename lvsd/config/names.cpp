// SPDX-License-Identifier: GPL-2.0-or-later
//
// Accepts the old names of keys (KeySpec::former), and parses the host names of servers.
#include <fmt/core.h>

#include <algorithm>

#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

void rename_keys(Value& value, std::span<const KeySpec> keys, Report& report) {
    auto* table = std::get_if<Table>(&value.data);
    if (table == nullptr) return;
    for (auto& entry : *table) {
        const auto key = std::ranges::find(keys, entry.key, &KeySpec::former);
        if (entry.key.empty() || key == keys.end()) continue;
        if (find(*table, key->key) != nullptr) {
            report.add(entry.place, fmt::format("`{}` is the former name of `{}`, and both are set; remove `{}`",
                                                entry.key, key->key, entry.key));
            entry.key = key->key;  // avoids a second error about an unknown key
            continue;
        }
        report.warn(entry.place, fmt::format("`{}` is called `{}` now; rename it", entry.key, key->key));
        entry.key = key->key;
    }
}

}  // namespace

void use_present_names(Value& file, Report& report) {
    for (auto& section : std::get<Table>(file.data)) {
        if (section.key == "global") rename_keys(section.value, model::global_members().keys(), report);
        auto* routers = section.key == "virtual_router" ? std::get_if<Table>(&section.value.data) : nullptr;
        if (routers == nullptr) continue;
        for (auto& router : *routers)
            rename_keys(router.value, model::router_members().keys(), report);
    }
}

std::optional<HostName> parse_host_name(std::string_view text) {
    constexpr std::size_t kLongest = 253;  // RFC 1035 3.1
    const auto colon = text.find(':');
    HostName out{std::string(text.substr(0, colon)), std::nullopt};
    if (colon != std::string_view::npos) {
        const auto port = parse_number(text.substr(colon + 1));
        if (!port || *port == 0 || *port > 65535) return std::nullopt;
        out.port = static_cast<std::uint16_t>(*port);
    }
    if (out.name.empty() || out.name.size() > kLongest || !consists_of(out.name, "A-Za-z0-9._-")) return std::nullopt;
    if (out.name.starts_with('-') || out.name.starts_with('.') || out.name.find("..") != std::string::npos)
        return std::nullopt;
    const auto last = out.name.substr(out.name.find_last_of('.') + 1);  // npos + 1 is 0
    if (consists_of(last, "0-9")) return std::nullopt;
    return out;
}

std::string written_address(const RealServer& server) {
    if (server.host.empty()) return server.follows_port ? to_string(server.address.address) : to_string(server.address);
    return server.follows_port || server.address.port == 0 ? server.host
                                                           : fmt::format("{}:{}", server.host, server.address.port);
}

}  // namespace lvs::config
