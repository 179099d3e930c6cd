// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/virtual_ports.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "lvsd/config/model/model.hpp"

namespace lvs::model {

std::size_t count_common_ports(const VirtualPorts& one, const VirtualPorts& other) {
    if (one.protocol != other.protocol || one.first.address != other.first.address) return 0;

    const auto first = std::max(one.first.port, other.first.port);
    const auto last = std::min(one.last(), other.last());
    return first <= last ? last - first + 1U : 0U;
}

std::string to_string(const VirtualPorts& ports, Protocol usual) {
    auto text = lvs::to_string(ports.first);
    if (ports.is_range()) text += fmt::format("-{}", ports.last_port);
    if (ports.protocol != usual) text += fmt::format("/{}", to_string(ports.protocol));
    return text;
}

void set_addresses(VirtualService& service, const std::vector<Endpoint>& addresses) {
    service.ports.clear();
    for (const auto& address : addresses)
        service.ports.push_back({address, service.default_protocol});
}

void set_protocol(VirtualService& service, Protocol protocol) {
    service.default_protocol = protocol;
    for (auto& ports : service.ports)
        ports.protocol = protocol;
}

std::string_view why_ranges_split(const VirtualService& service) {
    if (service.runs_on(Planes::proxy)) return "lvsd-proxy listens on each port";
    if (service.port_set.lacks_marks) return "nft is missing";
    if (service.maps_range) return "a server has a port of its own";
    if (!service.persistence_engine.empty()) return "it has a `persistence_engine`";
    if (!service.helper.empty()) return "it has a `helper`";
    if (service.select == Select::one) return "it has `select = \"one\"`";
    return {};
}

std::size_t count_ports(const VirtualService& service) {
    std::size_t count = 0;
    for (const auto& ports : service.ports)
        count += ports.size();
    return count;
}

std::vector<VirtualPorts> entries_of(const VirtualService& service) {
    if (why_ranges_split(service).empty() || count_ports(service) > kMaxEntries) return service.ports;

    std::vector<VirtualPorts> entries;
    for (const auto& ports : service.ports)
        for (std::size_t i = 0; i < ports.size(); ++i)
            entries.push_back(
                {{ports.first.address, static_cast<std::uint16_t>(ports.first.port + i)}, ports.protocol});
    return entries;
}

std::vector<Endpoint> addresses_of(const VirtualService& service) {
    std::vector<Endpoint> addresses;
    for (const auto& entry : entries_of(service))
        addresses.push_back(entry.first);
    return addresses;
}

}  // namespace lvs::model
