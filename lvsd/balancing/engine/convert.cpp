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

}  // namespace

std::vector<ipvs::ServiceKey> service_keys(const model::VirtualService& service) {
    if (const auto* mark = std::get_if<Fwmark>(&service.match)) return {ipvs::FwmarkKey{service.family, mark->value()}};
    std::vector<ipvs::ServiceKey> out{ipvs::AddressKey{service.protocol, std::get<Endpoint>(service.match)}};
    for (const auto& address : service.more)
        out.emplace_back(ipvs::AddressKey{service.protocol, address});
    return out;
}

ipvs::ServiceSettings service_settings(const model::VirtualService& service) {
    const bool v4 = service.family == Family::ipv4;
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

    if (!service.persistence) return settings;
    settings.flags |= ipvs::kPersistent | ipvs::kSessions;
    settings.persistence_seconds =
        static_cast<std::uint32_t>(std::chrono::duration_cast<std::chrono::seconds>(*service.persistence).count());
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
