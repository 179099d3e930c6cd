// SPDX-License-Identifier: GPL-2.0-or-later
//
// Entries of IPVS that a reload has replaced by others for the same ports. engine.hpp has the rules, under "Superseded".
#include <algorithm>
#include <ranges>

#include "lvsd/balancing/engine/convert.hpp"
#include "lvsd/balancing/engine/impl.hpp"

namespace lvs::engine {
namespace {

// Returns the highest port of `ports` that the service has in IPVS, if it has any.
std::optional<std::uint16_t> last_common_port(const model::VirtualService& service, const model::VirtualPorts& ports) {
    if (!service.runs_on(model::Planes::ipvs)) return std::nullopt;

    std::optional<std::uint16_t> last;
    for (const auto& own : service.ports)
        if (count_common_ports(own, ports) != 0) last = std::max(last.value_or(0), std::min(own.last(), ports.last()));
    return last;
}

// The ports of all services in IPVS. No two of them overlap.
class PortOwners {
public:
    explicit PortOwners(const model::Config& config) : config_(config) {
        for (std::size_t service = 0; service < config.services.size(); ++service) {
            if (!config.services[service].runs_on(model::Planes::ipvs)) continue;
            for (const auto& ports : config.services[service].ports)
                by_first_port_.emplace(ipvs::key_of(ports), service);
        }
    }

    // Returns the position of a service that has one of these ports. That is `preferred`, if it has one.
    [[nodiscard]] std::optional<std::size_t> find(const std::vector<model::VirtualPorts>& all,
                                                  std::optional<std::size_t> preferred) const {
        for (const auto& ports : all)
            if (preferred && last_common_port(config_.services[*preferred], ports)) return preferred;

        for (const auto& ports : all) {
            const auto behind = by_first_port_.upper_bound({ports.protocol, {ports.first.address, ports.last()}});
            if (behind == by_first_port_.begin()) continue;

            const auto nearest = std::prev(behind)->second;
            if (last_common_port(config_.services[nearest], ports)) return nearest;
        }
        return std::nullopt;
    }

private:
    const model::Config& config_;
    std::map<ipvs::AddressKey, std::size_t> by_first_port_;
};

// Returns the ports on which the entry `key` of this service may have connections. A mark stands for all its ports.
std::vector<model::VirtualPorts> ports_of_entry(const KnownService& service, const ipvs::ServiceKey& key) {
    const bool is_mark = std::holds_alternative<ipvs::FwmarkKey>(key);

    std::vector<model::VirtualPorts> ports;
    for (const auto& each : is_mark ? service.identity.keys : std::vector{key}) {
        const auto* entry = std::get_if<ipvs::AddressKey>(&each);
        if (entry == nullptr || ipvs::family_of(each) != ipvs::family_of(key)) continue;

        const auto range = std::ranges::find(service.ranges, each, &ipvs::ServiceMatch::key);
        const auto last_port = range != service.ranges.end() ? range->last_port : std::uint16_t{0};
        ports.push_back({.first = entry->address, .protocol = entry->protocol, .last_port = last_port});
    }
    return ports;
}

// A table in which the entry still has a weight was read before lvsd wrote it.
bool is_unused(const ipvs::Service& entry) {
    return std::ranges::none_of(entry.dests, [](const auto& server) {
        return server.second.settings.weight != 0 || has_connections(server.second);
    });
}

}  // namespace

std::vector<EngineState::Keys> Engine::Impl::find_superseded(const std::vector<KnownService>& former,
                                                             const model::Predecessors& predecessors,
                                                             const Keys& configured) const {
    const auto is_dropped = [&](const ipvs::ServiceKey& key) {
        const bool is_ours = is_first ? seen.contains(key) && former_owned.contains(key) : desired.contains(key);
        return is_ours && !configured.contains(key);
    };

    std::vector<std::optional<std::size_t>> successors(former.size());
    for (std::size_t next = 0; next < predecessors.size(); ++next)
        if (predecessors[next]) successors.at(*predecessors[next]) = next;

    std::vector<Keys> superseded(config.services.size());
    std::optional<PortOwners> owners;  // most reloads need none
    for (const auto& [service, successor] : std::views::zip(former, successors))
        for (const auto& key : service.identity.keys | std::views::filter(is_dropped)) {
            if (!owners) owners.emplace(config);
            if (const auto owner = owners->find(ports_of_entry(service, key), successor))
                superseded[*owner].insert(key);
        }
    return superseded;
}

void Engine::Impl::update_ranges(const std::vector<KnownService>& former) {
    std::map<ipvs::ServiceKey, std::uint16_t> former_ranges;
    for (const auto& service : former)
        for (const auto& [key, last_port] : service.ranges)
            if (std::holds_alternative<ipvs::AddressKey>(key)) former_ranges.emplace(key, last_port);

    ranges.clear();
    for (const auto& service : services) {
        const auto& of = *service->status.config;
        if (former_ranges.empty() && !of.has_range()) continue;

        for (auto [key, last_port] : service_matches(of, service->status.keys)) {
            if (const auto before = former_ranges.find(key); before != former_ranges.end()) {
                const auto& [protocol, first] = std::get<ipvs::AddressKey>(key);
                last_port = std::max(last_port, last_common_port(of, {first, protocol, before->second}).value_or(0));
            }
            if (last_port != 0) ranges.emplace(key, last_port);
        }
    }
}

void Engine::Impl::release_superseded(Service& service, const ipvs::Table& table) {
    const auto has_ended = [&table](const ipvs::ServiceKey& key) {
        const auto entry = table.find(key);
        return entry == table.end() || is_unused(entry->second);
    };

    for (const auto& key : Keys(service.status.superseded)) {
        if (!has_ended(key)) continue;
        service.status.superseded.erase(key);
        std::erase(service.status.keys, key);
        by_key.erase(key);
        selector().remove(key);
    }
}

}  // namespace lvs::engine
