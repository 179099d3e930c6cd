// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/io/host.hpp"

#include <fmt/core.h>
#include <unistd.h>
#include <csignal>
#include <sstream>

#include "ipvs/io/direct.hpp"
#include "lvsd/base/io/route.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/config/model/late_binding.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"
#include "lvsd/host/preflight/io/ipsec.hpp"
#include "lvsd/host/preflight/io/network.hpp"

namespace lvs::director {
namespace {

bool detect_late_binding(LateBinding& late, const model::Config& config, bool has_entries, ipvs::Sysctls& sysctls) {
    const bool is_wanted = has_entries || config.uses(model::Planes::proxy);
    const auto found = is_wanted ? ipvs::find_extension() : std::uint16_t{0};
    // The lookup can fail for lack of file descriptors, and that must not end the bound connections. Only our module
    // has this version file.
    if (is_wanted && found == 0 && late.is_known && ::access("/sys/module/ip_vs/version", F_OK) == 0) return false;

    const bool is_new = found != late.extension || !late.is_known;
    late.extension = found;
    if (is_new) late.is_known = found != 0 && ipvs::join_late_binding(found);
    if (!late.is_known) return false;

    late.is_forwarding = {forwards(Family::ipv4), forwards(Family::ipv6)};
    const bool may_be_used =
        (late.is_forwarding[0] || late.is_forwarding[1]) && std::ranges::any_of(config.services, model::may_bind_late);
    late.has_early_demux = may_be_used && !sysctls.turn_off_early_demux();
    return is_new;
}

// A lack of file descriptors must not look like another module, so a request that fails changes nothing of ours.
void detect_module(FullNatFacts& facts) {
    using enum model::IpvsModule;
    const bool may_be_ours = ::access("/sys/module/ip_vs/version", F_OK) == 0;
    if (::access("/proc/net/ip_vs", F_OK) != 0) return;
    const auto version = may_be_ours ? ipvs::extension_version() : 0;
    if (may_be_ours && version == 0 && facts.module == ours) return;
    facts.module = version >= 2 ? ours : stock;
    facts.has_idle_timeout = version >= 3;
    facts.has_port_sets = version >= 4;
}

// An ability is never taken back, because a read that fails once would move services to lvsd-proxy and cut their
// connections. A real loss raises an alert instead.
void add_abilities(model::HostAbilities& known, const model::HostAbilities& found) {
    known.may_use_ipvs |= found.may_use_ipvs;
    known.has_nftables |= found.has_nftables;
    known.forwards4 |= found.forwards4;
    known.forwards6 |= found.forwards6;
}

std::optional<Path> read_path_to(const IpAddress& server, std::span<const preflight::IpsecSelector> protected_traffic) {
    auto hop = next_hop_to(server);
    if (!hop) return std::nullopt;

    Path path{std::move(hop->interface), hop->gateway, hop->source, hop->link_length};
    for (const auto& selector : protected_traffic)
        if (contains(selector.destination, server)) path.protected_sources.insert(selector.source);
    return path;
}

}  // namespace

Paths read_paths(const std::set<IpAddress>& servers) {
    if (servers.empty()) return {};

    const auto protected_traffic = preflight::read_protected_traffic();
    Paths paths;
    for (const auto& server : servers)
        if (auto path = read_path_to(server, protected_traffic)) paths.emplace(server, std::move(*path));
    return paths;
}

bool read_host(HostFacts& facts, const model::Config& config, bool has_entries, ipvs::Sysctls& sysctls) {
    const auto abilities = preflight::read_host_abilities();
    facts.forwards4 = abilities.forwards4;
    facts.forwards6 = abilities.forwards6;
    facts.neighbor_tables = preflight::read_neighbor_tables();
    add_abilities(facts.full_nat.abilities, abilities);
    detect_module(facts.full_nat);
    return detect_late_binding(facts.late, config, has_entries, sysctls);
}

}  // namespace lvs::director
