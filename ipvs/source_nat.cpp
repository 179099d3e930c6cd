// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/source_nat.hpp"

#include <fmt/format.h>

namespace lvs::ipvs {
namespace {

std::string_view nft_family(Family family) {
    return family == Family::ipv4 ? "ip" : "ip6";
}

// Returns the fields that identify the packets of a service, and their values. IPVS has already replaced the
// destination, so only connection tracking still knows the virtual address.
std::pair<std::string, std::string> match_of(const ServiceKey& key) {
    if (const auto* mark = std::get_if<FwmarkKey>(&key)) return {"meta mark", std::to_string(mark->mark)};
    const auto& [protocol, at] = std::get<AddressKey>(key);
    const auto address =
        fmt::format("meta l4proto {} ct original {} daddr", to_string(protocol), nft_family(at.address.family()));
    if (at.port == 0) return {address, to_string(at.address)};
    return {address + " . ct original proto-dst", fmt::format("{} . {}", to_string(at.address), at.port)};
}

std::string snat_statement(const std::vector<IpAddress>& sources) {
    const auto family = nft_family(sources.front().family());
    if (sources.size() == 1) return fmt::format("snat {} to {}", family, to_string(sources.front()));
    std::vector<std::string> turns;
    for (const auto& source : sources)
        turns.push_back(fmt::format("{} : {}", turns.size(), to_string(source)));
    return fmt::format("snat {} to numgen inc mod {} map {{ {} }}", family, turns.size(), fmt::join(turns, ", "));
}

// The virtual addresses by family.
std::map<std::string_view, std::set<std::string>> addresses_of(const SourceNat& desired) {
    std::map<std::string_view, std::set<std::string>> out;
    for (const auto& [pair, sources] : desired.sources)
        if (const auto* key = std::get_if<AddressKey>(&pair.first))
            out[nft_family(pair.second.family())].insert(to_string(key->address.address));
    return out;
}

// If IPVS on a backup gives a local client to a local server, it keeps the route to the virtual address, and the packets
// leave the host (findings/ipvs-local-client-server.sh). A change of the mark makes the kernel route them again.
std::string reroute_chain(const SourceNat& desired) {
    std::string out = "chain output {\ntype route hook output priority -90;\n";
    for (const auto& [family, list] : addresses_of(desired))
        out += fmt::format(
            "oif != lo ct original {} daddr {{ {} }} fib daddr type local meta mark set meta mark ^ 0x80000000\n",
            family, fmt::join(list, ", "));
    return out + "}\n";
}

}  // namespace

std::string nft_table(const SourceNat& desired) {
    std::string out;
    std::map<std::vector<IpAddress>, std::size_t> chains;
    // In this order, a rule for one port comes before the rule for all ports of that address.
    std::map<std::string, std::vector<std::string>> rules;
    for (const auto& [pair, sources] : desired.sources) {
        const auto& [service, server] = pair;
        const auto [chain, is_new] = chains.try_emplace(sources, chains.size());
        // A backup balances its own connections, too, and the answers to a virtual address would go to the master.
        // With the same port, a server on another director would match the synchronised entry of this connection.
        if (is_new)
            out += fmt::format("chain source_{} {{ fib saddr type local masquerade fully-random; {}; }}\n",
                               chain->second, snat_statement(sources));
        const auto [fields, values] = match_of(service);
        rules[fields + " . " + std::string(nft_family(server.family()))].push_back(
            fmt::format("{} . {} : goto source_{}", values, to_string(server), chain->second));
    }
    std::map<std::string, std::vector<std::string>> last_rules;
    for (const auto& service : desired.for_any_server) {
        const auto [fields, values] = match_of(service);
        last_rules[fields].push_back(values);
    }
    // The first rule keeps connection tracking on for the open connections, even if it is the only one.
    out += "chain postrouting {\ntype nat hook postrouting priority 90;\nct direction reply return\noif lo return\n";
    for (const auto& [fields, elements] : rules)
        out += fmt::format("{} daddr vmap {{ {} }}\n", fields, fmt::join(elements, ", "));
    for (const auto& [family, list] : addresses_of(desired))  // a backup may route packets to the master
        out += fmt::format("{} daddr {{ {} }} return\n", family, fmt::join(list, ", "));
    for (const auto& [fields, elements] : last_rules)
        out += fmt::format("{} {{ {} }} masquerade fully-random\n", fields, fmt::join(elements, ", "));
    return out + "}\n" + reroute_chain(desired);
}

}  // namespace lvs::ipvs
