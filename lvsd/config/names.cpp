// SPDX-License-Identifier: GPL-2.0-or-later
//
// Accepts the old names of keys and their values (KeySpec::former), and parses the host names of servers.
#include <fmt/core.h>

#include <algorithm>

#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

void rename_key(Entry& entry, const Table& table, const KeySpec& key, Report& report) {
    if (find(table, key.key) != nullptr)
        report.add(entry.place, fmt::format("`{}` is the former name of `{}`, and both are set; remove `{}`", entry.key,
                                            key.key, entry.key));
    else
        report.warn(entry.place, fmt::format("`{}` is called `{}` now; rename it", entry.key, key.key));
    entry.key = key.key;  // after the error, too: that avoids a second one about an unknown key
}

void rename_choice(Value& value, const KeySpec& key, Report& report) {
    auto* text = std::get_if<std::string>(&value.data);
    for (std::size_t i = 0; text != nullptr && i < key.former_choices.size(); ++i) {
        if (*text != key.former_choices[i] || *text == key.choices[i]) continue;
        report.warn(value.place,
                    fmt::format(R"("{}" of `{}` is called "{}" now; rename it)", *text, key.key, key.choices[i]));
        *text = key.choices[i];
        return;
    }
}

void rename_keys(Value& value, const Members& members, Report& report) {
    auto* table = std::get_if<Table>(&value.data);
    if (table == nullptr) return;
    for (const auto& key : members.keys()) {
        if (key.former.empty()) continue;
        for (auto& entry : *table) {
            if (entry.key == key.former) rename_key(entry, *table, key, report);
            if (entry.key == key.key) rename_choice(entry.value, key, report);
        }
    }
}

void rename_in_service(Value& service, Report& report) {
    auto* table = std::get_if<Table>(&service.data);
    if (table == nullptr) return;
    rename_keys(service, model::service_members(), report);
    for (auto& entry : *table)
        if (auto* routes = entry.key == "routes" ? std::get_if<List>(&entry.value.data) : nullptr)
            for (auto& route : *routes)
                rename_keys(route, model::http_route_members(), report);
}

}  // namespace

void use_present_names(Value& file, Report& report) {
    for (auto& section : std::get<Table>(file.data)) {
        auto* named = std::get_if<Table>(&section.value.data);
        if (named == nullptr) continue;
        if (section.key == "global") rename_keys(section.value, model::global_members(), report);
        if (section.key == "service_defaults") rename_in_service(section.value, report);
        for (auto& each : *named) {
            if (section.key == "virtual_router") rename_keys(each.value, model::router_members(), report);
            if (section.key == "virtual_service") rename_in_service(each.value, report);
        }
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
    return server.follows_port || server.is_srv || server.address.port == 0
               ? server.host
               : fmt::format("{}:{}", server.host, server.address.port);
}

}  // namespace lvs::config
