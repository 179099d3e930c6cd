// SPDX-License-Identifier: GPL-2.0-or-later
//
// The health of each listed port of a server. engine.hpp has the rules, under "Ports".
#include <algorithm>

#include "lvsd/balancing/engine/impl.hpp"

namespace lvs::engine {
namespace {

constexpr std::array<std::string_view, 3> kKindsWithoutPort{"file", "icmp", "script"};

constexpr std::array<std::string_view, 6> kKindsWithUdp{"dns", "quic", "radius", "sip", "stun", "udp"};

// Some of these kinds can use TCP, too.
bool uses_udp(const model::Check& check) {
    const auto* protocol = param<std::string>(check.params, "protocol");
    return std::ranges::contains(kKindsWithUdp, check.kind) && (protocol == nullptr || *protocol == "udp");
}

// The checks of one port, summed up.
struct PortHealth {
    const CheckSlot* failure = nullptr;
    const CheckSlot* failure_of_file = nullptr;  // without the implied check
    bool passes = true;                          // false: a check has failed, or has no result yet
    bool has_check_of_file = false;
};

std::map<std::uint16_t, PortHealth> health_by_port(const Slots& slots, const Server& server) {
    std::map<std::uint16_t, PortHealth> ports;
    for (const auto& check : server.port_checks) {
        const auto& slot = slots.at(check.id);
        auto& port = ports[check.port];
        port.has_check_of_file |= !check.is_implied;
        port.passes &= slot.state == Health::up;
        if (slot.state != Health::down || slot.is_assumed) continue;

        if (!check.is_implied) port.failure_of_file = &slot;
        port.failure = port.failure_of_file != nullptr ? port.failure_of_file : &slot;
    }
    return ports;
}

// A port that only takes connections proves little. It counts unless a check of the file has found a fault in the server.
bool has_working_port(const std::map<std::uint16_t, PortHealth>& ports) {
    bool takes_connections = false;
    bool has_fault = false;
    for (const auto& [number, port] : ports) {
        if (!port.has_check_of_file) {
            takes_connections |= port.passes;
        } else if (port.failure_of_file == nullptr) {
            return true;
        } else {
            has_fault |= port.failure_of_file->finding.condition != model::ServerCondition::gone;
        }
    }
    return takes_connections && !has_fault;
}

}  // namespace

std::set<std::uint16_t> checked_ports(const model::VirtualService& service, const model::RealServer& server) {
    const bool may_differ = service.check_ports && service.runs_on(model::Planes::layer4) &&
                            service.select == model::Select::all && server.require == model::Require::all;
    if (!may_differ || (!server.follows_port && service.has_port_besides(server.address.port))) return {};

    std::set<std::uint16_t> ports;
    std::set<std::pair<model::Protocol, std::uint16_t>> listed;
    for (const auto& each : service.ports) {
        if (each.is_range() || each.is_all_ports()) continue;
        ports.insert(each.first.port);
        listed.emplace(each.protocol, each.first.port);
    }

    // Without a check of one of them, nothing shows that this director can reach the ports of the server.
    const auto has_port = [&](const model::Check& check) { return port_of(check, server, ports).has_value(); };
    if (listed.size() < 2 || std::ranges::none_of(server.checks, has_port)) return {};
    return ports;
}

bool connects_to_server(const model::Check& check, const model::RealServer& server) {
    const bool connects = check.via == model::Via::server && !std::ranges::contains(kKindsWithoutPort, check.kind);
    return connects && model::target_of(check, server.address).address == server.address.address;
}

std::optional<std::uint16_t> port_of(const model::Check& check, const model::RealServer& server,
                                     const std::set<std::uint16_t>& ports) {
    const auto port = model::target_of(check, server.address).port;
    if (!connects_to_server(check, server) || !ports.contains(port)) return std::nullopt;
    return port;
}

std::vector<model::Check> implied_checks(const model::VirtualService& service, const model::RealServer& server,
                                         const std::set<std::uint16_t>& ports) {
    auto unchecked = ports;
    const model::Check* pattern = nullptr;
    for (const auto& check : server.checks) {
        const auto port = port_of(check, server, ports);
        if (!port) continue;
        if (!service.has(model::Protocol::udp) || !uses_udp(check)) unchecked.erase(*port);
        if (pattern == nullptr) pattern = &check;
    }

    std::vector<model::Check> checks;
    for (const auto& each : service.ports) {
        if (each.protocol != model::Protocol::tcp || each.is_range() || unchecked.erase(each.first.port) == 0) continue;

        auto& check = checks.emplace_back(*pattern);  // for its times and its way to the server
        check.kind = "tcp";
        check.params = {};
        check.port = each.first.port;
        check.start = Health::unknown;
    }
    return checks;
}

std::vector<CheckId> find_failed_ports(const Slots& slots, const Server& server, ServerStatus& status) {
    const auto ports = health_by_port(slots, server);
    auto deciding = status.checks;
    if (!has_working_port(ports)) return deciding;

    for (const auto& check : server.port_checks) {
        const auto* failure = ports.at(check.port).failure;
        if (failure == nullptr) continue;
        status.failed_ports[check.port] = reason_of(*failure);
        if (slots.at(check.id).state != Health::up) std::erase(deciding, check.id);
    }
    return deciding;
}

}  // namespace lvs::engine
