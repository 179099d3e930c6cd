// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/host_addresses.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

namespace lvs::model {
namespace {

constexpr std::ptrdiff_t kLastTier = 15;

// In SRV records, weight 0 means "rarely", and the priorities need not be consecutive.
std::vector<RealServer> servers_of(const RealServer& written, const HostAddresses& known) {
    if (written.host.empty()) return {written};
    if (!written.address.address.is_unspecified()) return {written};  // a former address of the name
    const auto found = known.find(host_key_of(written));
    if (found == known.end()) return {};

    std::set<std::uint16_t> priorities;
    for (const auto& record : found->second)
        priorities.insert(record.priority);

    std::vector<RealServer> servers;
    for (const auto& record : found->second) {
        auto& server = servers.emplace_back(written);
        server.address.address = record.address;
        server.has_siblings = written.is_srv || found->second.size() > 1;
        if (server.has_siblings) server.cookie.clear();
        if (!server.is_srv) continue;

        server.is_srv = false;
        server.address.port = record.port;
        server.srv = written.host;
        server.host = record.target;
        server.weight = Weight::make(std::max<std::int64_t>(record.weight, 1)).value();
        const auto rank = std::distance(priorities.begin(), priorities.find(record.priority));
        server.tier = static_cast<std::uint8_t>(std::min(written.tier + rank, kLastTier));
    }
    return servers;
}

void resolve(VirtualService& service, const HostAddresses& known, std::vector<std::string>* conflicts) {
    std::set<Endpoint> fixed;
    for (const auto& server : service.servers)
        if (server.host.empty()) fixed.insert(server.address);

    // Replace each entry of the service with its servers. An entry without a name wins, and then the first.
    std::map<Endpoint, std::size_t> places;
    std::map<std::pair<std::string, Endpoint>, std::vector<RealServer>> expanded;
    std::map<std::pair<std::string, Endpoint>, std::uint8_t> written_tiers;
    for (const auto& written : std::exchange(service.servers, {})) {
        written_tiers[{written.host, written.address}] = written.tier;
        auto& servers = expanded[{written.host, written.address}];
        servers = servers_of(written, known);
        for (const auto& server : servers) {
            if (!server.host.empty() && fixed.contains(server.address)) continue;
            if (places.emplace(server.address, service.servers.size()).second) service.servers.push_back(server);
        }
    }

    // Do the same in each pool. A server of the service gets the checks of all its pools.
    for (auto& pool : service.pools) {
        std::set<Endpoint> taken;
        const auto entries = std::exchange(pool.servers, {});
        const auto is_overridden = [&entries](const RealServer& server) {  // the pool also has it by its address
            return std::ranges::count(entries, PoolServer(server.address)) != 0;
        };

        for (const auto& written : entries)
            for (const auto& server : expanded.at({written.host, written})) {
                if (!taken.insert(server.address).second) continue;

                auto& whole = service.servers[places.at(server.address)];
                const bool differs =
                    (whole.weight != server.weight && !written.weight) || (whole.tier != server.tier && !written.tier);
                if (conflicts != nullptr && !server.host.empty() && !is_overridden(server) && differs)
                    conflicts->push_back(
                        fmt::format("{} of {} is in several routes, but has one weight and tier: {} and {}, not {} and "
                                    "{} as {} has it",
                                    to_string(server.address), service.name, whole.weight.value(), whole.tier,
                                    server.weight.value(), server.tier, written.host));

                auto& added = pool.servers.emplace_back(server.address, whole.host);
                added.checks = written.checks.value_or(server.checks);
                added.weight = written.weight;
                added.upper_threshold = written.upper_threshold;
                added.tier = resolved_tier(written, server.tier - written_tiers.at({written.host, written}));
                for (const auto& check : *added.checks)
                    if (std::ranges::count(whole.checks, check) == 0) whole.checks.push_back(check);
            }
    }

    for (auto& pool : service.pools)
        for (auto& each : pool.servers)
            if (each.checks == service.servers[places.at(each)].checks) each.checks.reset();

    if (auto& sorry = service.sorry_server) {
        const auto all = servers_of(*sorry, known);
        sorry = all.empty() || places.contains(all.front().address) ? std::nullopt : std::optional(all.front());
        if (sorry) sorry->has_siblings = false;
    }
}

}  // namespace

std::optional<std::uint8_t> resolved_tier(const PoolServer& written, std::ptrdiff_t rank) {
    if (!written.tier) return std::nullopt;
    return static_cast<std::uint8_t>(std::clamp<std::ptrdiff_t>(*written.tier + rank, 0, kLastTier));
}

HostKey host_key_of(const RealServer& server) {
    HostKey out{server.host, server.address.address.family(), server.is_srv};
    for (const auto& each : server.name_servers) {
        if (!out.name_servers.empty()) out.name_servers += ',';
        out.name_servers += to_string(parse_name_server(each).value_or(Endpoint{}));
    }
    return out;
}

std::optional<Endpoint> parse_name_server(std::string_view text) {
    const auto address = IpAddress::parse(text);
    const auto out = address ? std::optional(Endpoint{*address, 53}) : parse_endpoint(text);
    if (!out || out->port == 0 || out->address.is_unspecified() || out->address.is_multicast()) return std::nullopt;
    return out;
}

Config with_addresses(Config config, const HostAddresses& known, std::vector<std::string>* conflicts) {
    const auto has_name = [](const RealServer& server) { return !server.host.empty(); };
    for (auto& service : config.services)
        if (std::ranges::any_of(service.servers, has_name) || service.sorry_server) resolve(service, known, conflicts);
    return config;
}

std::map<HostKey, Resolve> host_names_in(const Config& config) {
    std::map<HostKey, Resolve> names;
    const auto add = [&names](const RealServer& server) {
        if (server.host.empty()) return;
        auto& resolve = names.try_emplace(host_key_of(server), server.resolve).first->second;
        resolve = std::max(resolve, server.resolve);
    };

    for (const auto& service : config.services) {
        std::ranges::for_each(service.servers, add);
        if (service.sorry_server) add(*service.sorry_server);
    }
    return names;
}

}  // namespace lvs::model
