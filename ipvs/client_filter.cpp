// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/client_filter.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "ipvs/port_marks.hpp"

namespace lvs::ipvs {
namespace {

std::string_view word_of(Family family) {
    return family == Family::ipv4 ? "ip" : "ip6";
}

// Empty: no network is of this family.
std::string set_of(const model::Networks& networks, Family family) {
    std::string out;
    for (const auto& each : networks.sorted)
        if (each.address.family() == family) out += (out.empty() ? "{ " : ", ") + to_string(each);
    return out.empty() ? out : out + " }";
}

std::string chain_of(const ClientFilter& service, std::size_t number) {
    auto out = fmt::format("chain service_{} {{\n", number);
    for (const auto family : model::kBothFamilies) {
        const auto is_of_family = [family](const ServiceMatch& each) { return family_of(each.key) == family; };
        if (std::ranges::none_of(service.matches, is_of_family)) continue;

        const auto denied = set_of(service.deny, family), allowed = set_of(service.allow, family);
        if (!denied.empty()) out += fmt::format("{} saddr {} drop\n", word_of(family), denied);
        if (!allowed.empty()) out += fmt::format("{} saddr {} accept\n", word_of(family), allowed);
    }
    return out + (service.allow.is_given() ? "drop\n}\n" : "accept\n}\n");
}

}  // namespace

std::string nft_table(const std::vector<ClientFilter>& services) {
    std::string chains;
    std::array<std::string, 3> rules;  // in the order in which IPVS looks for a service: mark, port, all ports
    for (std::size_t i = 0; i < services.size(); ++i) {
        chains += chain_of(services[i], i);
        for (const auto& match : services[i].matches) {
            std::size_t place = 0;
            if (const auto* service = std::get_if<AddressKey>(&match.key)) place = service->address.port != 0 ? 1 : 2;
            rules[place] += fmt::format("{} goto service_{}\n", nft_match(match), i);
        }
    }

    return fmt::format(
        "{}chain input {{\ntype filter hook input priority 90;\ntcp flags & (syn | ack) != syn accept\n{}}}\n", chains,
        fmt::join(rules, ""));
}

std::string block_table(const BlockedClients& blocked) {
    std::string table = "chain blocked {\n";
    for (const auto& match : blocked.matches)
        table += nft_match(match) + " drop\n";

    table += "}\nchain input {\ntype filter hook input priority 89;\n";
    for (const auto family : {Family::ipv4, Family::ipv6})
        if (const auto set = set_of(blocked.networks, family); !set.empty())
            table += fmt::format("{} saddr {} goto blocked\n", word_of(family), set);
    return table + "}\n";
}

}  // namespace lvs::ipvs
