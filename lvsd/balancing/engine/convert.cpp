// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/engine/convert.hpp"

#include "lvsd/config/model/weight_zero.hpp"

namespace lvs::engine {
namespace {

struct FlagName {
    std::string_view name;
    std::uint32_t flag;
};
// The schedulers sh and mh have their own names for the scheduler flags.
constexpr FlagName kFlagNames[] = {
    {"flag-1", ipvs::kSched1},      {"flag-2", ipvs::kSched2},  {"flag-3", ipvs::kSched3},
    {"sh-fallback", ipvs::kSched1}, {"sh-port", ipvs::kSched2}, {"mh-fallback", ipvs::kSched1},
    {"mh-port", ipvs::kSched2},
};

std::uint32_t scheduler_flags(const std::vector<std::string>& names) {
    std::uint32_t flags = 0;
    for (const auto& name : names)
        for (const auto& known : kFlagNames)
            if (known.name == name) flags |= known.flag;
    return flags;
}

std::uint32_t v4_mask(std::uint8_t prefix) {
    return prefix == 0 ? 0 : ~std::uint32_t{0} << (32U - prefix);
}

// With several virtual addresses, the flows leave from the first of their family.
bool lets_servers_send_first(const model::VirtualService& service, const ipvs::AddressKey& key) {
    const auto& address = key.address.address;
    const bool is_first_address = address == service.first_ports(address.family())->first.address;
    if (!is_first_address || service.one_packet || key.protocol == model::Protocol::sctp) return false;

    // Any outgoing connection of a server may get a port of a range by chance.
    const bool is_listed = std::ranges::contains(service.ports, model::VirtualPorts{key.address, key.protocol});
    if (!is_listed) return key.protocol == model::Protocol::udp;

    // From a listed port a server also asks its own upstream servers, as with NTP or a SIP trunk. Their answers must arrive.
    const auto& allowed = service.proxy.rules.allow;
    const auto has_all = [&address](const Prefix& each) { return each.length == 0 && contains(each, address); };
    const bool allows_all = !allowed.is_given() || std::ranges::any_of(allowed.sorted, has_all);
    return allows_all && !model::has_single_queries(service);
}

void add_port_set(const model::VirtualService& service, const ipvs::ServiceMatch& entry,
                  ipvs::ServiceSettings& settings) {
    const auto* key = std::get_if<ipvs::AddressKey>(&entry.key);
    if (!service.port_set.is_in_module || key == nullptr || key->address.port == 0) return;

    settings.last_port = entry.last_port;
    if (lets_servers_send_first(service, *key)) settings.flags |= ipvs::kServerFirst;
    for (const auto& port : service.port_set.session_ports)
        if (port.first.address.family() == ipvs::family_of(*key) && ipvs::key_of(port) != *key)
            settings.sessions = ipvs::key_of(port);
}

}  // namespace

std::vector<ipvs::ServiceKey> service_keys(const model::VirtualService& service) {
    std::vector<ipvs::ServiceKey> keys;
    for (const auto& entry : entries_of(service))
        keys.emplace_back(ipvs::key_of(entry));

    const auto mark = service.fwmark ? service.fwmark : service.port_set.mark;
    for (const auto family : model::kBothFamilies)
        if (mark && service.has(family)) keys.emplace_back(ipvs::FwmarkKey{family, mark->value()});
    return keys;
}

std::vector<ipvs::ServiceMatch> service_matches(const model::VirtualService& service,
                                                const std::vector<ipvs::ServiceKey>& keys) {
    std::map<ipvs::ServiceKey, std::uint16_t> last_ports;
    for (const auto& entry : entries_of(service))
        if (entry.is_range()) last_ports.emplace(ipvs::key_of(entry), entry.last_port);

    std::vector<ipvs::ServiceMatch> matches;
    for (const auto& key : keys) {
        const auto range = last_ports.find(key);
        matches.push_back({key, range == last_ports.end() ? std::uint16_t{0} : range->second});
    }
    return matches;
}

ipvs::ServiceSettings service_settings(const model::VirtualService& service, const ipvs::ServiceMatch& entry) {
    const auto family = ipvs::family_of(entry.key);
    const bool v4 = family == Family::ipv4;
    ipvs::ServiceSettings settings;
    settings.scheduler = service.scheduler;

    settings.flags = scheduler_flags(service.scheduler_flags);
    if (service.fallback && model::has_fallback_flag(service)) settings.flags |= ipvs::kSched1;
    // All active directors must compute the same Maglev table, regardless of earlier changes of servers.
    if (service.fallback && service.scheduler == "mh" && service.announce != model::Announce::never)
        settings.flags |= ipvs::kSched3 | (service.persistence ? 0 : ipvs::kSyncLasting);
    if (service.shares_sources) settings.flags |= ipvs::kAllActive;
    if (service.one_packet) settings.flags |= ipvs::kOnePacket;
    if (model::has_lasting_flows(service)) settings.flags |= ipvs::kSyncFlows;
    if (!service.retry) settings.flags |= ipvs::kNoRetry;
    if (service.fast_path == model::FastPath::always) settings.flags |= ipvs::kFastAlways;
    if (service.fast_path == model::FastPath::never) settings.flags |= ipvs::kFastNever;

    settings.netmask = v4 ? v4_mask(32) : 128;
    settings.persistence_engine = service.persistence_engine;

    if (service.runs_on(model::Planes::proxy)) {  // a module without late binding must not choose a server
        settings.flags = (settings.flags & (ipvs::kFastAlways | ipvs::kFastNever)) | ipvs::kLate;
        return {.scheduler = "none", .flags = settings.flags, .netmask = settings.netmask, .persistence_engine = {}};
    }

    add_port_set(service, entry, settings);
    if (!service.persistence) return settings;
    settings.flags |= ipvs::kPersistent | ipvs::kSessions;
    settings.persistence_seconds =
        static_cast<std::uint32_t>(std::chrono::duration_cast<std::chrono::seconds>(*service.persistence).count());
    if (family == service.family)
        settings.netmask = v4 ? v4_mask(service.persistence_prefix) : service.persistence_prefix;
    return settings;
}

ipvs::DestSettings dest_settings(const model::VirtualService& service, const model::RealServer& server,
                                 std::int32_t weight) {
    ipvs::DestSettings out;
    out.forward = is_nat(server.forward) ? model::Forward::nat : server.forward;
    out.sources = server.sources;
    if (!out.sources.empty()) out.proxy_protocol = kernel_header_of(service.plane);
    out.idle_seconds = static_cast<std::uint32_t>(server.idle_timeout / std::chrono::seconds(1));
    out.weight = weight;
    out.upper_threshold = server.upper_threshold;
    out.lower_threshold = server.lower_threshold;
    if (server.forward == model::Forward::tun) out.tunnel = server.tunnel;
    return out;
}

}  // namespace lvs::engine
