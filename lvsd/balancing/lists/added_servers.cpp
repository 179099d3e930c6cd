// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/lists/added_servers.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "checkers/checkers.hpp"
#include "lvsd/base/text.hpp"
#include "lvsd/config/config.hpp"
#include "lvsd/config/model/pools.hpp"

namespace lvs::director {
namespace {

auto invalid_addition(std::string sentence) {
    return fail(std::errc::invalid_argument, std::move(sentence));
}

std::optional<model::ListedServer> parse_listed_server(std::string_view line) {
    const auto blank = std::min(line.find_first_of(" \t"), line.size());
    const auto address = parse_endpoint(line.substr(0, blank));
    if (!address) return std::nullopt;
    if (blank == line.size()) return model::ListedServer{*address};

    const auto weight = parse_number(trimmed<'\r'>(line.substr(blank)));
    if (!weight || *weight > Weight::kMax) return std::nullopt;
    return model::ListedServer{.address = *address, .weight = static_cast<std::uint16_t>(*weight)};
}

// Returns the servers that the file gives to the route. An empty `route` means the whole service.
std::set<Endpoint> file_servers(const model::VirtualService& written, const std::string& route) {
    std::set<Endpoint> servers;
    if (written.sorry_server) servers.insert(written.sorry_server->address);
    if (route.empty())
        for (const auto& server : written.servers)
            servers.insert(server.address);

    for (const auto& each : written.routes)
        if (name_of(each) == route)
            for (const auto& server : route_servers(written, each))
                servers.insert(server);
    return servers;
}

// Returns the weights that the file and the other routes have given to their servers.
std::map<Endpoint, std::uint32_t> other_weights(const model::VirtualService& written, const OwnLists& own,
                                                const std::string& route) {
    std::map<Endpoint, std::uint32_t> weights;
    for (const auto& server : written.servers)
        weights.emplace(server.address, server.weight.value());

    const auto usual = written.added_servers.value_or(model::RealServer{}).weight.value();
    for (const auto& [other, servers] : own)
        for (const auto& server : servers)
            if (other != route && !route.empty()) weights.emplace(server.address, server.weight.value_or(usual));
    return weights;
}

}  // namespace

ListChanges changes_between(const std::string& service, const model::ListedServers& before,
                            const model::ListedServers& after) {
    ListChanges changes;
    for (const auto& server : before)
        changes[{service, server.address}].before = server;
    for (const auto& server : after)
        changes[{service, server.address}].after = server;

    std::erase_if(changes, [](const auto& entry) { return entry.second.before == entry.second.after; });
    return changes;
}

Result<model::ListedServers> parse_own_list(std::string_view text) {
    model::ListedServers servers;
    std::set<Endpoint> seen;
    std::size_t number = 0;
    for (const auto whole : lines_of(text)) {
        ++number;
        const auto line = trimmed<'\r'>(whole.substr(0, whole.find('#')));
        if (line.empty()) continue;

        const auto server = parse_listed_server(line);
        if (!server)
            return invalid_addition(fmt::format(
                "line {}: expected ADDRESS:PORT and perhaps a weight from 0 to 65535, such as \"10.0.0.13:80 2\"",
                number));
        if (!seen.insert(server->address).second)
            return invalid_addition(
                fmt::format("line {}: {} is there twice; remove one", number, to_string(server->address)));
        servers.push_back(*server);
    }

    std::ranges::sort(servers);
    return servers;
}

Result<void> validate_additions(const model::VirtualService& written, const OwnLists& own, const std::string& route,
                                const model::ListedServers& servers) {
    auto trial = written;
    if (auto added = config::add_own_list(trial, route); !added) return added;

    const config::AddedServerRules rules(written, checkers::kinds());
    const auto in_file = file_servers(written, route);
    const auto weights = other_weights(written, own, route);
    if (written.servers.size() + servers.size() > model::kMaxServers)
        return invalid_addition(fmt::format("{} cannot have more than {} servers", written.name, model::kMaxServers));

    for (const auto& server : servers) {
        const auto target = fmt::format("{}/{}", written.name, to_string(server.address));
        if (auto valid = rules.validate(server.address); !valid) return valid;
        if (in_file.contains(server.address))
            return invalid_addition(target + " is in the configuration file; change it there");
        if (!may_use(written, model::ServerSource::command, server.address.address))
            return invalid_addition(target +
                                    " is outside the networks that the file allows; see `networks` of the service");

        const auto other = weights.find(server.address);
        if (other != weights.end() && server.weight && other->second != *server.weight)
            return invalid_addition(fmt::format("another route of {} has server {} with another weight", written.name,
                                                to_string(server.address)));
    }
    return {};
}

bool is_added(const engine::Engine& engine, const engine::ServerId& server) {
    const auto* service = engine.service(server.first);
    if (service == nullptr) return false;

    const auto& servers = service->config->servers;
    const auto found = std::ranges::find(servers, server.second, &model::RealServer::address);
    return found != servers.end() && found->source == model::ServerSource::command;
}

AddedLists added_lists(const model::Config& config, const std::vector<cluster::Item<AddedServer>>& items) {
    AddedLists lists;
    std::map<std::pair<std::string, std::string>, const model::VirtualService*> services;  // service_of() is slow
    for (const auto& item : items) {
        const auto& [target, weight, route, unknown] = item.value;
        const auto [known, is_new] = services.try_emplace({target.service, target.address});
        if (is_new) known->second = service_of(config, target);

        if (known->second == nullptr) {
            lists.notes.push_back(
                fmt::format("{}/{} was added at run time, and is not used: its service is not configured",
                            target.service, to_string(target.server)));
            continue;
        }

        auto& server = lists.by_service[known->second->name][route].emplace_back(target.server);
        if (weight && *weight <= Weight::kMax) server.weight = static_cast<std::uint16_t>(*weight);
    }

    // Two directors can have added the same server.
    for (auto& [service, own] : lists.by_service)
        for (auto& [route, servers] : own) {
            std::ranges::sort(servers);
            const auto repeated = std::ranges::unique(servers, {}, &model::ListedServer::address);
            servers.erase(repeated.begin(), repeated.end());
        }
    return lists;
}

// An item for a service that this director has never had belongs to a newer configuration, and stays.
std::set<std::string> follow_services(cluster::ReplicatedSet& set, const engine::Engine& engine,
                                      const std::vector<engine::KnownService>& before) {
    std::set<std::string> former_names;
    for (const auto& service : before)
        if (!service.is_leaving) former_names.insert(service.identity.name);

    std::set<std::string> removed;
    for (auto& item : set.all<AddedServer>()) {
        auto& target = item.value.target;
        if (!former_names.contains(target.service)) continue;

        const auto* service = service_of(engine.config(), target);
        if (service == nullptr) {
            removed.insert(target.service);
            continue;
        }

        const auto next = ref_of(engine, {service->name, target.server});
        if (next.service == target.service && next.address == target.address) continue;
        target = next;
        set.erase(item.id);
        set.add(item.added, item.value);
    }
    return removed;
}

std::vector<engine::ServerId> erase_own_lists(cluster::ReplicatedSet& set, const std::set<std::string>& services) {
    std::vector<engine::ServerId> ended;
    for (const auto& item : set.all<AddedServer>()) {
        const auto& target = item.value.target;
        if (!services.contains(target.service)) continue;

        ended.emplace_back(target.service, target.server);
        set.erase(item.id);
    }
    return ended;
}

}  // namespace lvs::director
