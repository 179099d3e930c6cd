// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/source_nat.hpp"

#include <fmt/format.h>

namespace lvs::ipvs {
namespace {

using std::chrono::seconds;

constexpr int kOurs = 126;                      // a label of connection tracking: this table translates the flow
constexpr int kAccepted = 127;                  // another one: the server has sent its SYN-ACK
constexpr std::uint32_t kInvalid = 0x6c767364;  // a packet mark
constexpr seconds kAnswer{30};                  // how long a UDP flow waits for an answer
constexpr seconds kStream{300};                 // IPVS's default for UDP
constexpr seconds kRest{3};                     // after its timeout, a UDP flow keeps its port for this long
constexpr int kManyFlows = 256;                 // the flows of one client address

struct Fields {  // the key of a set
    std::string names, types;
    friend auto operator<=>(const Fields&, const Fields&) = default;
};

// The elements of sets or maps, by the fields that are looked up. In this order, a rule for one port comes before the
// rule for all ports of that address.
using Lookups = std::map<Fields, std::vector<std::string>>;

// nft 1.0.6 lists an anonymous set without the ports, so a saved ruleset would not load (findings/nft-list-ct-port.sh).
// Both functions declare a set, and return the lookup in it.
class NamedSets {
public:
    std::string set(const Fields& key, const std::vector<std::string>& elements) {
        return key.names + " " + declare("set", key.types, elements);
    }
    std::string verdict_map(const Fields& key, const std::vector<std::string>& elements) {
        return key.names + " vmap " + declare("map", key.types + " : verdict", elements);
    }
    [[nodiscard]] const std::string& declarations() const { return declarations_; }

private:
    std::string declare(std::string_view kind, const std::string& type, const std::vector<std::string>& elements) {
        const auto name = fmt::format("services_{}", count_++);
        declarations_ +=
            fmt::format("{} {} {{ type {}; elements = {{ {} }}; }}\n", kind, name, type, fmt::join(elements, ", "));
        return "@" + name;
    }

    std::string declarations_;
    std::size_t count_ = 0;
};

std::string_view nft_family(Family family) {
    return family == Family::ipv4 ? "ip" : "ip6";
}

std::string nft_type(Family family) {
    return family == Family::ipv4 ? "ipv4_addr" : "ipv6_addr";
}

// Returns the fields that identify the packets of a service, and their values. IPVS has already replaced the
// destination, so only connection tracking still knows the virtual address.
std::pair<Fields, std::string> match_of(const ServiceKey& key) {
    if (const auto* mark = std::get_if<FwmarkKey>(&key)) return {{"meta mark", "mark"}, std::to_string(mark->mark)};
    const auto& [protocol, at] = std::get<AddressKey>(key);
    const auto address =
        fmt::format("meta l4proto {} ct original {} daddr", to_string(protocol), nft_family(at.address.family()));
    const auto type = nft_type(at.address.family());
    if (at.port == 0) return {{address, type}, to_string(at.address)};
    return {{address + " . ct original proto-dst", type + " . inet_service"},
            fmt::format("{} . {}", to_string(at.address), at.port)};
}

std::vector<AddressKey> address_keys(const std::set<ServiceKey>& services) {
    std::vector<AddressKey> keys;
    for (const auto& service : services)
        if (const auto* key = std::get_if<AddressKey>(&service)) keys.push_back(*key);
    return keys;
}

// The virtual addresses by family.
std::map<std::string_view, std::set<std::string>> addresses_of(const SourceNat& desired) {
    std::map<std::string_view, std::set<std::string>> out;
    for (const auto& [pair, sources] : desired.sources)
        if (const auto* key = std::get_if<AddressKey>(&pair.first))
            out[nft_family(pair.second.family())].insert(to_string(key->address.address));
    return out;
}

// If IPVS on a backup gives a local client to a local server, it keeps the route to the virtual address, and the
// packets leave the host (findings/ipvs-local-client-server.sh). A change of the mark makes the kernel route them
// again. With direct routing a packet keeps the virtual address, and must keep its route.
std::string reroute_chain(const SourceNat& desired) {
    std::string out = "chain output {\ntype route hook output priority -90;\n";
    for (const auto& [family, list] : addresses_of(desired))
        out += fmt::format(
            "oif != lo ct original {0} daddr {{ {1} }} {0} daddr != {{ {1} }} "
            "fib daddr type local meta mark set meta mark ^ 0x80000000\n",
            family, fmt::join(list, ", "));
    return out + "}\n";
}

// `ports` is empty, or a range like ": 1024-2047".
std::string snat_statement(const std::vector<IpAddress>& sources, std::string_view ports = "") {
    if (const auto& only = sources.front(); sources.size() == 1)
        return only.family() == Family::ipv4 ? fmt::format("snat ip to {} {}", to_string(only), ports)
                                             : fmt::format("snat ip6 to [{}] {}", to_string(only), ports);
    std::vector<std::string> turns;
    for (const auto& source : sources)
        turns.push_back(fmt::format("{} : {}", turns.size(), to_string(source)));
    return fmt::format("snat {} to numgen inc mod {} map {{ {} }} {}", nft_family(sources.front().family()),
                       turns.size(), fmt::join(turns, ", "), ports);
}

// A backup balances its own connections, too, and the answers to a virtual address would go to the master. With the
// same port, a server on another director would match the synchronised entry of this connection.
// Without a range, a port below 1024 stays below 1024. `ct count` walks a list, so it skips the heavy clients.
std::string source_chain(std::size_t number, const std::vector<IpAddress>& sources) {
    return fmt::format(R"(chain source_{number} {{
fib saddr type local masquerade fully-random
meta l4proto != udp {any}
udp sport < 1024 {any} fully-random
meta l4proto udp {ip} saddr != @heavy_{ip} add @flows_{ip} {{ {ip} saddr ct count {many} }} {lower} fully-random
update @heavy_{ip} {{ {ip} saddr }}
meta l4proto udp {upper} fully-random
}}
)",
                       fmt::arg("number", number), fmt::arg("ip", nft_family(sources.front().family())),
                       fmt::arg("many", kManyFlows), fmt::arg("any", snat_statement(sources)),
                       fmt::arg("lower", snat_statement(sources, ": 1024-33279")),
                       fmt::arg("upper", snat_statement(sources, ": 33280-65535")));
}

// The rules that send the first packet of a flow with full NAT to a chain, after IPVS has chosen its server.
std::string dispatch(const SourceNat& desired, NamedSets& named, auto chain_of, std::string_view for_any_server) {
    Lookups rules, last_rules;
    for (const auto& [pair, sources] : desired.sources) {
        const auto& [service, server] = pair;
        const auto [fields, values] = match_of(service);
        const Fields key{fmt::format("{} . {} daddr", fields.names, nft_family(server.family())),
                         fields.types + " . " + nft_type(server.family())};
        rules[key].push_back(fmt::format("{} . {} : goto {}", values, to_string(server), chain_of(sources)));
    }

    for (const auto& service : desired.for_any_server) {
        const auto [fields, values] = match_of(service);
        last_rules[fields].push_back(values);
    }

    std::string text;
    for (const auto& [fields, elements] : rules)
        text += named.verdict_map(fields, elements) + "\n";
    for (const auto& [family, list] : addresses_of(desired))  // a backup may route packets to the master
        text += fmt::format("{} daddr {{ {} }} return\n", family, fmt::join(list, ", "));
    for (const auto& [fields, elements] : last_rules)
        text += fmt::format("{} {}\n", named.set(fields, elements), for_any_server);
    return text;
}

std::string nat_chains(const SourceNat& desired, NamedSets& named) {
    std::string out;
    std::map<std::vector<IpAddress>, std::size_t> chains;
    for (const auto& [pair, sources] : desired.sources)
        if (const auto [chain, is_new] = chains.try_emplace(sources, chains.size()); is_new)
            out += source_chain(chain->second, sources);
    const auto chain_of = [&chains](const auto& sources) { return fmt::format("source_{}", chains.at(sources)); };
    return out +
           "chain postrouting {\ntype nat hook postrouting priority 90;\nct direction reply return\noif lo return\n" +
           dispatch(desired, named, chain_of, "masquerade fully-random") + "}\n";
}

// A reservation ends no later than the entry of its flow, so it refuses a new flow only if that entry was lost.
std::string sets(const SourceNat& desired) {
    auto reserved = kAnswer;
    for (const auto& [service, timeout] : desired.udp_timeouts)
        reserved = std::min(reserved, timeout);
    std::string out = "set narrow { type ipv4_addr; flags dynamic, timeout; timeout 10m; size 65536; }\n";
    for (const auto family : {Family::ipv4, Family::ipv6})
        out += fmt::format(R"(set flows_{0} {{ type {1}; flags dynamic; size 65536; }}
set heavy_{0} {{ type {1}; flags dynamic, timeout; timeout 1m; size 65536; }}
set reserved_{0} {{ type {1} . inet_service . {1} . inet_service; flags dynamic, timeout; timeout {2}s; size 1048576; }}
)",
                           nft_family(family), nft_type(family), reserved.count());
    return out;
}

// Labels a new flow, and gives it its timeout.
std::string admission_chains(const SourceNat& desired, NamedSets& named) {
    const auto policy = [](std::string_view name, seconds brief, seconds lasting) {
        return fmt::format("ct timeout {} {{ protocol udp; policy = {{ unreplied: {}, replied: {} }}; }}\n", name,
                           (brief + kRest).count(), (lasting + kRest).count());
    };

    std::set<std::string> policies{policy("usual", kAnswer, kStream)};
    std::string rules;
    for (const auto& [service, timeout] : desired.udp_timeouts) {
        const auto name = fmt::format("idle_{}", timeout.count());
        const auto [fields, values] = match_of(service);
        policies.insert(policy(name, timeout, timeout));
        // In reverse order, a mark comes first and all ports of an address last, as in IPVS.
        rules.insert(0, fmt::format("{} ct timeout set \"{}\" return\n", named.set(fields, {values}), name));
    }
    for (const auto& service : address_keys(desired.for_any_server)) {  // a port inherits nothing from port 0
        const AddressKey all{service.protocol, {service.address.address, 0}};
        if (!desired.udp_timeouts.contains(all) || desired.udp_timeouts.contains(service)) continue;
        const auto [fields, values] = match_of(service);
        rules.insert(0, fmt::format("{} ct timeout set \"usual\" return\n", named.set(fields, {values})));
    }

    return fmt::format(R"({}chain admit {{
tcp flags & (syn | ack | rst | fin) != syn reject with tcp reset
ct label set {}
{}ct timeout set "usual"
}}
chain first_packet {{
{}}}
)",
                       fmt::join(policies, ""), kOurs, rules,
                       dispatch(
                           desired, named, [](const auto&) { return "admit"; }, "goto admit"));
}

// NAT skips an invalid segment, so it would leave with the client's address. It is dropped only if IPVS sends it to a
// server: for a forgotten connection, the director must answer with a reset.
std::string invalid_chains(const SourceNat& desired) {
    std::map<std::string, std::vector<std::string>> services;  // by family
    for (const auto& [protocol, at] : address_keys(desired.for_any_server))
        if (protocol == Protocol::tcp)
            services[std::string(nft_family(at.address.family()))].push_back(
                fmt::format("{} . {}", to_string(at.address), at.port));

    std::string marks, drops;
    for (const auto& [family, elements] : services) {
        marks += fmt::format("ct state invalid {} daddr . tcp dport {{ {} }} meta mark set {}\n", family,
                             fmt::join(elements, ", "), kInvalid);
        drops += fmt::format("meta mark {2} {0} daddr . tcp dport != {{ {1} }} fib saddr type != local drop\n", family,
                             fmt::join(elements, ", "), kInvalid);
    }

    return fmt::format(
        "chain mark_invalid {{\ntype filter hook input priority 95;\n{}}}\n"
        "chain drop_invalid {{\ntype filter hook output priority -300;\n{}}}\n",
        marks, drops);
}

// These chains know a flow by its label, so they also guard the open flows of a service that a reload has changed.
// The reset in `handshake` ends the server's connection with a former client; the new one then repeats its SYN.
std::string guard_chains() {
    return fmt::format(R"(chain handshake {{
ct label {accepted} accept
tcp flags & rst == rst accept
ct direction original tcp flags & (syn | ack | fin) == syn accept
ct direction original drop
tcp flags & (syn | ack) == syn | ack ct label set {accepted} accept
meta l4proto tcp reject with tcp reset
}}
chain requests {{
type filter hook output priority 90;
ct status ! confirmed ct direction original fib daddr type != local jump first_packet
ct label {ours} ct direction original meta l4proto tcp goto handshake
}}
chain responses {{
type filter hook prerouting priority -150;
ct label {ours} ct direction reply meta nfproto ipv4 ct original ip saddr @narrow update @narrow {{ ct original ip saddr }} ip frag-off set 0
ct label {ours} ct direction reply meta l4proto tcp goto handshake
}}
chain reserve {{
ct status ! confirmed ip saddr . udp sport . ip daddr . udp dport @reserved_ip drop
ct status ! confirmed ip6 saddr . udp sport . ip6 daddr . udp dport @reserved_ip6 drop
update @reserved_ip {{ ip saddr . udp sport . ip daddr . udp dport }} accept
update @reserved_ip6 {{ ip6 saddr . udp sport . ip6 daddr . udp dport }} accept
ct status ! confirmed drop
}}
chain too_big {{
meta nfproto ipv4 update @narrow {{ ct original ip saddr }}
drop
}}
chain translated {{
type filter hook postrouting priority 110;
ct direction reply accept
ct label {ours} meta l4proto udp goto reserve
ct label {ours} icmp type destination-unreachable icmp code 4 icmp mtu < 1280 goto too_big
ct label {ours} icmpv6 type packet-too-big icmpv6 mtu < 1280 goto too_big
}}
)",
                       fmt::arg("ours", kOurs), fmt::arg("accepted", kAccepted));
}

}  // namespace

std::string nft_table(const SourceNat& desired) {
    NamedSets named;
    const auto nat = nat_chains(desired, named);
    const auto admission = admission_chains(desired, named);
    return sets(desired) + named.declarations() + nat + reroute_chain(desired) + admission + invalid_chains(desired) +
           guard_chains();
}

}  // namespace lvs::ipvs
