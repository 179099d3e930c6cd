// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/preflight/preflight.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "ipvs/sync.hpp"
#include "lvsd/base/suggest.hpp"
#include "lvsd/config/model/late_binding.hpp"
#include "lvsd/config/model/tcp_proxy.hpp"
#include "lvsd/host/firewall/firewall.hpp"
#include "lvsd/host/preflight/hidden_clients.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::preflight {
namespace {

constexpr std::uint16_t kFtp = 21;
constexpr std::uint8_t kTcp = 6, kUdp = 17;

// A service with routes does not count, because lvsd-proxy connects to its servers.
bool uses_nat(const model::VirtualService& service) {
    const auto has_nat = [](const model::RealServer& server) { return is_nat(server.forward); };
    return service.runs_on(model::Planes::ipvs) && std::ranges::any_of(service.servers, has_nat);
}

// "web" or "web and 3 others".
std::string several(const std::string& first, std::size_t count) {
    return count < 2 ? first : fmt::format("{} and {} other{}", first, count - 1, count == 2 ? "" : "s");
}

constexpr const char* kMoreBuckets = "echo options ip_vs conn_tab_bits=20 > /etc/modprobe.d/ip_vs.conf  # then reboot";

bool has_few_buckets(const model::Config& config, const HostFacts& facts) {
    return facts.buckets != 0 && facts.buckets < (1U << 20U) && config.uses(model::Planes::ipvs);
}

class Preflight {
public:
    Preflight(const model::Config& config, const HostFacts& facts, const std::string& path)
        : config_(config), facts_(facts), path_(path), holders_(holders_of(config)) {}

    std::vector<config::Diagnostic> run() {
        if (!facts_.interfaces.empty()) {
            check_interfaces();
            check_addresses();
            check_loops();
            check_filter();
            check_tunnels();
            check_kube_proxy();
        }

        check_priorities();
        check_adverts();
        check_channel();
        check_sync();
        check_clients();
        check_invalid();
        check_ftp();
        check_nat();

        for (const auto& service : config_.services)
            if (auto warning = hidden_clients_warning(service)) add(*std::move(warning));
        if (has_few_buckets(config_, facts_) && facts_.connections > 2 * facts_.buckets)
            add(fmt::format("the kernel's IPVS module has {} connections in {} buckets, so each packet searches long",
                            facts_.connections, facts_.buckets),
                kMoreBuckets);
        return std::move(out_);
    }

private:
    void add(std::string text, std::string command = {}) {
        out_.push_back({path_, 0, 0, std::move(text), std::move(command)});
    }

    [[nodiscard]] std::optional<std::string> dropping_chain(firewall::Arrival packet) const {
        const auto index = facts_.indexes.find(packet.interface);
        if (index != facts_.indexes.end()) packet.interface_index = index->second;
        return firewall::dropping_chain(facts_.ruleset, packet);
    }

    void add(model::HostFault fault, std::string text, std::string command = {}) {
        add(std::move(text), std::move(command));
        out_.back().host_fault = fault;
    }

    void check_interfaces() {
        std::vector<std::string_view> known;
        for (const auto& [name, is_strict] : facts_.interfaces)
            if (name != "lo") known.emplace_back(name);

        std::set<std::string_view> told;
        const auto check = [&](const std::string& table, const std::string& interface) {
            if (interface.empty() || facts_.interfaces.contains(interface) || !told.insert(interface).second) return;
            auto hint = suggest(interface, known, '"');
            if (hint.empty()) hint = "; while it is missing, this director cannot be master";
            add(model::HostFault::missing_interface,
                fmt::format("[virtual_router.{}]: this machine has no interface {} now{}", table, interface, hint));
        };

        for (const auto& router : config_.routers) {
            check(router.name, router.interface);
            for (const auto* list : {&router.addresses, &router.excluded})
                for (const auto& each : *list)
                    check(router.name, each.device);
        }
    }

    void check_addresses() {
        std::map<IpAddress, std::pair<std::string, std::size_t>> missing;  // first service, and count
        for (const auto& service : config_.services)
            for (const auto& at : addresses_of(service))
                if (!holders_.contains(at.address) && !facts_.local.contains(at.address) &&
                    !at.address.is_unspecified())
                    ++missing.try_emplace(at.address, service.name, 0).first->second.second;
        for (const auto& [address, services] : missing)
            add(model::HostFault::unassigned_address,
                fmt::format(
                    "[virtual_service.{}]: no virtual router and no interface has {}, so no client reaches {}; add "
                    "it to the `addresses` of a virtual router",
                    services.first, to_string(address), several("this service", services.second)));

        for (const auto& service : config_.services)
            for (const auto& source : service.source_addresses)
                if (!holders_.contains(source) && !facts_.local.contains(source))
                    add(fmt::format(
                        "[virtual_service.{}]: no virtual router and no interface has {} of `source_addresses`, so the "
                        "servers cannot answer; {}",
                        service.name, to_string(source),
                        config_.routers.empty() && service.announce != model::Announce::never
                            ? fmt::format("run `ip route add local {} dev lo` on every director", to_string(source))
                            : "add it to the `addresses` of the virtual router"));
    }

    void check_loops() {
        for (const auto& service : config_.services) {
            if (!service.runs_on(model::Planes::proxy)) continue;

            for (const auto& at : addresses_of(service))
                for (const auto& server : service.servers) {
                    const auto& [address, port] = server.address;
                    const bool listens_there = at.address.is_unspecified() && model::listens_on(at, address) &&
                                               (server.follows_port || port == at.port);
                    if (listens_there && (facts_.local.contains(address) || holders_.contains(address)))
                        add(fmt::format(
                            "[virtual_service.{}]: server {} is this service itself, which listens on all addresses; "
                            "give one of them another port",
                            service.name, to_string(Endpoint{address, at.port})));
                }
        }
    }

    // A strict rp_filter is harmless on the interface of the default route, and while it has dropped no packet.
    void check_filter() {
        if (facts_.filtered == 0 || facts_.default_routes.empty()) return;

        std::set<std::string> told;
        for (const auto& service : config_.services)
            for (const auto& at : addresses_of(service)) {
                const auto holder = holders_.find(at.address);
                if (holder == holders_.end() || at.address.is_v6()) continue;
                const auto found = facts_.interfaces.find(holder->second);
                if (found == facts_.interfaces.end() || !found->second ||
                    facts_.default_routes.contains(found->first) || !told.insert(found->first).second)
                    continue;

                add(fmt::format("[virtual_service.{}]: rp_filter is 1 on {} and the default route is on {}, so clients "
                                "from other networks get no response on {}; {} packets were dropped",
                                service.name, found->first, *facts_.default_routes.begin(), found->first,
                                facts_.filtered),
                    fmt::format("sysctl -w net.ipv4.conf.{}.rp_filter=2", found->first));
            }
    }

    // Warns if the MTU towards the servers is smaller than the MTU towards the clients. With equal MTUs a server can
    // lower its MSS to make room for the tunnel header; see tun.md.
    void check_tunnels() {
        constexpr std::uint64_t kHeader = 20;
        std::set<std::string> told;
        for (const auto& service : config_.services)
            for (const auto& server : service.servers) {
                const auto out = facts_.tunnels.find(server.address.address);
                if (server.forward != model::Forward::tun || out == facts_.tunnels.end()) continue;

                for (const auto& at : addresses_of(service)) {
                    const auto in = holders_.find(at.address);
                    if (in == holders_.end() || !facts_.mtus.contains(in->second) || !facts_.mtus.contains(out->second))
                        continue;

                    const auto wide = facts_.mtus.at(in->second), narrow = facts_.mtus.at(out->second);
                    if (narrow >= wide || !told.insert(out->second).second) continue;
                    add(fmt::format("[virtual_service.{}]: clients send packets of {} bytes on {}, but the tunnel on "
                                    "{} has an MTU of {}, so uploads hang for clients that get no ICMP errors",
                                    service.name, wide, in->second, out->second, narrow - kHeader),
                        fmt::format("ip link set {} mtu {}", out->second, wide + kHeader));
                }
            }
    }

    void check_kube_proxy() {
        if (!facts_.interfaces.contains(kKubeProxyDevice)) return;
        const auto flag = kube_proxy_flag(config_);
        if (flag.empty()) return;
        add(fmt::format(
                "kube-proxy runs here in IPVS mode (device {}). It deletes the IPVS services of lvsd and breaks "
                "their connections, unless it has {}; move these services to a machine that is no Kubernetes node",
                kKubeProxyDevice, flag),
            "start kube-proxy with " + flag);
    }

    void check_priorities() {
        for (const auto& router : config_.routers) {
            const auto is_elsewhere = [&router](const model::VirtualAddress& address) {
                return !address.device.empty() && address.device != router.interface;
            };
            const bool may_give_way = (config_.global.track_self_check && !config_.services.empty()) ||
                                      std::ranges::any_of(router.addresses, is_elsewhere);
            if (may_give_way && router.priority.value() <= vrrp::kMaxPenalizedPriority)
                add(fmt::format(
                    "[virtual_router.{0}] has priority {1}, but a master that cannot serve has up to {2}, so "
                    "this director may not take over from it; give every director a priority above {2}",
                    router.name, router.priority.value(), vrrp::kMaxPenalizedPriority));
        }
    }

    void check_adverts() {
        std::set<std::string> told;  // chains
        for (const auto& router : config_.routers)
            for (const auto family : {Family::ipv4, Family::ipv6}) {
                if (!has_election(router, family)) continue;
                const bool is_unicast = std::ranges::any_of(
                    router.peers, [family](const model::Peer& peer) { return peer.address.family() == family; });
                const auto group = IpAddress::parse(family == Family::ipv4 ? "224.0.0.18" : "ff02::12");
                const auto chain = dropping_chain({.family = family,
                                                   .protocol = vrrp::kProtocol,
                                                   .destination = is_unicast ? std::nullopt : group,
                                                   .interface = router.interface});
                if (!chain || !told.insert(*chain).second) continue;

                add(model::HostFault::adverts_dropped,
                    fmt::format("[virtual_router.{}]: the firewall drops adverts of other directors on {} (IP protocol "
                                "112, chain {}), so both directors would be master",
                                router.name, router.interface, *chain),
                    fmt::format("nft insert rule {} meta l4proto 112 accept", *chain));
            }
    }

    // A firewall may accept these messages only from certain hosts, so any rule that could accept them is enough.
    void check_channel() {
        if (!config_.cluster.channel || config_.routers.empty()) return;
        const auto& interface = config_.routers.front().interface;
        const auto port = config_.cluster.port;

        if (const auto chain = dropping_chain({.protocol = kTcp, .port = port, .interface = interface});
            chain && !config_.cluster.key_file.empty())
            add(fmt::format("[cluster]: the firewall drops the replication link on {} (TCP port {}, chain {}), so "
                            "overrides and configurations may not reach this director",
                            interface, port, *chain),
                fmt::format("nft insert rule {} tcp dport {} accept", *chain, port));

        const auto chain = dropping_chain({.protocol = kUdp, .port = port, .interface = interface});
        if (!chain) return;
        add(fmt::format(
                "[cluster]: the firewall drops messages of other directors on {} (UDP port {}, chain {}), so this "
                "one does not know whether another is ready",
                interface, port, *chain),
            fmt::format("nft insert rule {} udp dport {} accept", *chain, port));
    }

    [[nodiscard]] ipvs::SyncDaemons sync_daemons() const {
        return ipvs::desired_sync(config_, std::ranges::any_of(config_.services, model::may_bind_late));
    }

    void check_sync() {
        if (const auto* mixed = ipvs::mixed_service(config_); mixed != nullptr && ipvs::wants_sync(config_))
            add(fmt::format(
                "[virtual_service.{}]: a server is of another IP family than its service, so the kernel synchronises "
                "no connections at all, and a failover breaks them; give the server an address of the service's "
                "family, or set `connections = false` in [sync]",
                mixed->name));

        const auto daemons = sync_daemons();
        if (daemons.empty()) return;
        const auto& interface = daemons.begin()->second.interface;
        if (const auto chain = dropping_chain({.protocol = kUdp, .port = ipvs::kSyncPort, .interface = interface}))
            add(fmt::format("[sync]: the firewall drops the connections that other directors send on {} (UDP port {}, "
                            "chain {}), so a failover breaks them",
                            interface, ipvs::kSyncPort, *chain),
                fmt::format("nft insert rule {} udp dport {} accept", *chain, ipvs::kSyncPort));
    }

    // Says which good packets of the service conntrack calls invalid. Empty: none.
    static std::string_view invalid_packets(const model::VirtualService& service, bool misses_beginning) {
        const auto is_direct = [](const auto& server) { return !is_nat(server.forward); };
        if (service.late_binding == model::LateBindingMode::on)  // binds late even with a firewall
            return "With late binding, ordinary packets of clients are among them";
        if (service.runs_on(model::Planes::proxy)) return {};
        if (std::ranges::any_of(service.servers, is_direct))
            return "With \"dr\" and \"tun\", ordinary packets of clients are among them";
        if (!misses_beginning) return {};
        return "While net.netfilter.nf_conntrack_tcp_loose is 0, the connections that began at another director are "
               "among them";
    }

    // Conntrack cannot follow a connection if the replies bypass this director, or if it has missed the handshake.
    void check_invalid() {
        const bool misses_beginning = !facts_.picks_up && !sync_daemons().empty();
        for (const auto& service : config_.services) {
            const auto which = invalid_packets(service, misses_beginning);
            const auto tcp = std::ranges::find(service.ports, model::Protocol::tcp, &model::VirtualPorts::protocol);
            if (tcp == service.ports.end() || which.empty()) continue;

            firewall::Arrival packet{.family = tcp->first.address.family(),
                                     .protocol = kTcp,
                                     .port = tcp->first.port,
                                     .destination = tcp->first.address};
            if (packet.port == 0 || dropping_chain(packet)) continue;
            packet.is_invalid = true;
            const auto chain = dropping_chain(packet);
            if (!chain) continue;

            add(fmt::format("[virtual_service.{}]: the firewall drops packets with `ct state invalid` (chain {}). {}; "
                            "accept the packets of virtual services before that rule",
                            service.name, *chain, which),
                fmt::format("nft insert rule {} tcp dport {} accept", *chain, packet.port));
            return;
        }
    }

    // The interface on which the clients of a virtual address arrive. Empty: unknown, because a virtual MAC has a
    // device of its own, and an interface without a router can be a dummy.
    [[nodiscard]] std::string client_interface(const IpAddress& address) const {
        const auto& holder = holders_.at(address);
        bool has_router = false;
        for (const auto& router : config_.routers) {
            if (router.interface != holder) continue;
            if (router.virtual_mac) return {};
            has_router = true;
        }
        return has_router ? holder : std::string();
    }

    void check_clients() {
        struct Dropped {
            std::string service, command;  // for the first such service
            std::size_t count = 0;
        };
        std::map<std::string, Dropped> by_chain;
        for (const auto& service : config_.services)
            for (const auto& entry : entries_of(service)) {
                const auto& at = entry.first;
                if (at.port == 0 || !holders_.contains(at.address)) continue;
                const std::string protocol(to_string(entry.protocol));
                const auto chain = dropping_chain({.family = at.address.family(),
                                                   .protocol = static_cast<std::uint8_t>(entry.protocol),
                                                   .port = at.port,
                                                   .destination = at.address,
                                                   .interface = client_interface(at.address)});
                if (!chain) continue;

                auto& dropped = by_chain[*chain];
                ++dropped.count;
                if (dropped.count > 1) continue;
                dropped.service = service.name;
                const auto rest = entry.is_range() ? fmt::format("-{}", entry.last_port) : "";
                dropped.command =
                    fmt::format("nft insert rule {} {} dport {}{} accept", *chain, protocol, at.port, rest);
            }

        for (const auto& [chain, dropped] : by_chain) {
            add(fmt::format("[virtual_service.{}]: the firewall drops connections of clients to {} (chain {})",
                            dropped.service, several("this service", dropped.count), chain),
                dropped.command);
            out_.back().blocked_service = dropped.service;
        }
    }

    void check_ftp() {
        for (const auto& service : config_.services) {
            const auto all = addresses_of(service);
            const bool is_ftp = std::ranges::any_of(all, [](const Endpoint& at) { return at.port == kFtp; });
            if (service.persistence && service.has(model::Protocol::tcp) && is_ftp)
                add(fmt::format(
                    "[virtual_service.{}]: with `persistence` and TCP port 21, IPVS takes every connection to a "
                    "port from 1024 on of this address, because FTP uses such ports; programs of this director "
                    "cannot use them, so give them another address",
                    service.name));
        }
    }

    void check_nat() {
        const auto found = std::ranges::find_if(config_.services, uses_nat);
        if (found == config_.services.end()) return;
        check_forwarding();
        if (facts_.conntrack && facts_.ruleset.has_flow_offload)
            add("nftables has a flowtable and net.ipv4.vs.conntrack is 1: connections through IPVS can hang, because "
                "their packets bypass it; do not add the traffic of virtual services to the flowtable");
    }

    void check_forwarding() {
        for (const auto family : {Family::ipv4, Family::ipv6}) {
            const auto needs = [&](const model::VirtualService& service) {
                // Our module does full NAT without forwarding, and lvsd-proxy stands in for the kernel's own.
                const bool is_full_exempt = facts_.has_our_module || with_stock_module(service.plane) != service.plane;
                return uses_nat(service) && service.has(family) &&
                       std::ranges::any_of(service.servers, [&](const auto& server) {
                           const auto& address = server.address.address;
                           return is_nat(server.forward) && address.family() == family && !address.is_loopback() &&
                                  !(server.forward == model::Forward::fullnat && is_full_exempt);
                       });
            };
            const auto service = std::ranges::find_if(config_.services, needs);
            const bool forwards = family == Family::ipv4 ? facts_.forwards4 : facts_.forwards6;
            if (forwards || service == config_.services.end()) continue;

            const auto* sysctl = family == Family::ipv4 ? "net.ipv4.ip_forward" : "net.ipv6.conf.all.forwarding";
            add(model::HostFault::forwarding_off,
                fmt::format("[virtual_service.{}]: {} is 0, but this service uses NAT, so its clients get no response",
                            service->name, sysctl),
                fmt::format("sysctl -w {}=1", sysctl));
        }
    }

    const model::Config& config_;
    const HostFacts& facts_;
    const std::string& path_;
    std::map<IpAddress, std::string> holders_;
    std::vector<config::Diagnostic> out_;
};

// The sources of an announced service are announced with it. So the responses for other directors come here, too.
std::vector<IpAddress> addresses_needed_by(const model::VirtualService& service) {
    std::vector<IpAddress> needed;
    for (const auto& at : addresses_of(service))
        if (!at.address.is_unspecified()) needed.push_back(at.address);

    if (service.announce != model::Announce::never)
        needed.insert(needed.end(), service.source_addresses.begin(), service.source_addresses.end());
    return needed;
}

}  // namespace

std::map<IpAddress, std::string> holders_of(const model::Config& config) {
    std::map<IpAddress, std::string> out;
    for (const auto& router : config.routers)
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& each : *list)
                out.emplace(each.address, each.device.empty() ? router.interface : each.device);
    return out;
}

std::string kube_proxy_flag(const model::Config& config) {
    constexpr std::size_t kMax = 8;
    bool uses_ipvs = false;
    std::set<IpAddress> addresses;
    for (const auto& service : config.services) {
        if (service.runs_on(model::Planes::proxy) && !model::may_bind_late(service)) continue;
        uses_ipvs = true;
        for (const auto& at : addresses_of(service))
            addresses.insert(at.address);
    }
    if (!uses_ipvs) return {};

    std::vector<std::string> list;
    for (const auto& address : addresses)
        if (list.size() < kMax) list.push_back(fmt::format("{}/{}", to_string(address), address.max_prefix_length()));
    if (list.empty() || addresses.size() > kMax) list.emplace_back("...");  // a firewall mark has no address
    return fmt::format("--ipvs-exclude-cidrs={}", fmt::join(list, ","));
}

std::vector<config::Diagnostic> host_warnings(const model::Config& config, const HostFacts& host_facts,
                                              const std::string& path) {
    return Preflight(config, host_facts, path).run();
}

std::vector<std::string> hints(const model::Config& config, const HostFacts& host_facts) {
    constexpr std::uint64_t kDebianBuckets = 4096;
    std::map<std::uint16_t, const char*> needs{
        {53, "Unbound needs a higher `wait-limit`, and BIND one `cookie-secret`"},
        {69, "a TFTP server must answer from its port 69"},
        {123, "ntpsec must not limit the rate of the source address"}};

    std::vector<std::string> sentences;
    if (has_few_buckets(config, host_facts) && host_facts.buckets <= kDebianBuckets)
        sentences.push_back(
            fmt::format("the kernel's IPVS module has only {} buckets, and is slow with more connections: {}",
                        host_facts.buckets, kMoreBuckets));

    for (const auto& service : config.services)
        for (const auto& server : service.servers) {
            if (!service.has(model::Protocol::udp) || server.forward != model::Forward::fullnat) continue;
            if (const auto need = needs.extract(server.address.port))
                sentences.push_back(fmt::format("[virtual_service.{}]: with full NAT, {}; see fullnat.md", service.name,
                                                need.mapped()));
        }
    return sentences;
}

void UnassignedAddresses::configure(const model::Config& config) {
    const auto holders = holders_of(config);
    std::set<IpAddress> candidates;
    for (const auto& service : config.services)
        for (const auto& address : addresses_needed_by(service))
            if (!holders.contains(address)) candidates.insert(address);
    std::erase_if(unassigned_, [&candidates](const IpAddress& address) { return !candidates.contains(address); });
    candidates_.assign(candidates.begin(), candidates.end());
}

bool UnassignedAddresses::poll(bool (*is_local)(const IpAddress&)) {
    constexpr std::size_t kAtOnce = 32;
    bool has_changed = false;
    for (std::size_t i = 0; i < std::min(kAtOnce, candidates_.size()); ++i) {
        const auto& address = candidates_[next_++ % candidates_.size()];
        has_changed |= is_local(address) ? unassigned_.erase(address) != 0 : unassigned_.insert(address).second;
    }
    return has_changed;
}

std::optional<IpAddress> UnassignedAddresses::of(const model::VirtualService& service) const {
    if (unassigned_.empty()) return std::nullopt;
    for (const auto& address : addresses_needed_by(service))
        if (unassigned_.contains(address)) return address;
    return std::nullopt;
}

}  // namespace lvs::preflight
