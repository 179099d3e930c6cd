// SPDX-License-Identifier: GPL-2.0-or-later
//
// The rules for `forward = "fullnat"` and `source_addresses`.
#include <fmt/core.h>

#include <set>

#include "lvsd/config/model/moving_addresses.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

void check_source_addresses(const ServiceDraft& draft, const model::MovingAddresses& moving, Report& report) {
    const auto* entry = find(*draft.fields.table, "source_addresses");
    if (entry == nullptr || draft.fields.is_wrong("source_addresses") || !draft.match_known) return;

    const auto together = moving.of(draft.service);
    std::set<IpAddress> seen;
    for (const auto& item : std::get<List>(entry->value.data)) {
        const auto& text = std::get<std::string>(item.data);
        const auto address = IpAddress::parse(text);
        const auto refuse = [&](std::string_view why) {
            report.add(item.place, fmt::format("`source_addresses` contains {}{}", in_quotes(text), why));
        };

        const bool is_usable = address && draft.service.has(address->family()) && !address->is_unspecified() &&
                               !address->is_multicast() && !address->is_loopback() && !address->is_link_local();
        if (!is_usable)
            refuse(fmt::format(", expected a unicast {} address of the director, without a length",
                               to_string(draft.service.family)));
        else if (!seen.insert(*address).second)
            refuse(" twice; remove one");
        else if (moving.is_virtual(*address) && std::ranges::count(together, *address, &Prefix::address) == 0)
            refuse(
                ", which can be on another director than this service; give it to the virtual router of the "
                "service, or put both routers into a sync group");
    }
}

void check_full_nat(const ServiceDraft& draft, Report& report) {
    const auto& service = draft.service;
    const auto& fields = draft.fields;
    const bool is_whole = forward_of(service) == Forward::fullnat;
    const bool has_header =
        is_whole && service.runs_on(Planes::layer4) && service.proxy.proxy_protocol != model::ProxyProtocol::off;

    // Where IPVS cannot serve the service, lvsd-proxy must be able to.
    const bool suits_proxy = model::suits_proxy(service);
    if (has_header && draft.match_known && !suits_proxy)
        report.add(fields.place_of("proxy_protocol"),
                   "`proxy_protocol` needs TCP and an `address` with a port; change the service, or remove it");
    if (service.proxy_protocol_in_kernel && !has_header && !fields.is_wrong("forward") &&
        !fields.is_wrong("proxy_protocol"))
        report.add(fields.place_of("proxy_protocol_in_kernel"),
                   "`proxy_protocol_in_kernel` needs `forward = \"fullnat\"`, `proxy_protocol` and no `routes`; change "
                   "the service, or remove it");

    bool is_used = is_whole;
    const auto check = [&](const ServerDraft& each) {
        if (!each.address_known || !each.forward_known) return;
        const bool is_full = each.server.forward == Forward::fullnat;
        const auto name = to_string(each.server.address);
        is_used |= is_full;

        if (kernel_header_of(service.plane) != ProxyProtocol::off && !is_full)
            report.add(each.place, fmt::format("server {} would get no PROXY header; remove its `forward`", name));
        if ((is_full || is_whole) && !service.has(each.server.address.address.family()) && !(is_whole && suits_proxy))
            report.add(each.place,
                       fmt::format("server {} has another IP version than its service; that needs TCP, an `address` "
                                   "with a port, and `forward = \"fullnat\"` for the whole service",
                                   name));
    };
    std::ranges::for_each(draft.servers, check);
    if (draft.sorry_server) check(*draft.sorry_server);

    if (is_used && service.has(Protocol::sctp))
        report.add(fields.place_of("protocol"),
                   "full NAT works with TCP and UDP only; set `forward` to \"nat\", \"dr\" or \"tun\"");
    if (is_used && !is_whole && fields.given("helper"))
        report.add(fields.place_of("helper"), "`helper` does not work with full NAT; remove `forward` of the servers");
    if (!is_used && fields.given("source_addresses") && !fields.is_wrong("forward"))
        report.add(fields.place_of("source_addresses"),
                   "`source_addresses` needs `forward = \"fullnat\"`; add that, or remove it");
}

}  // namespace

void validate_full_nat(const Draft& draft, Report& report) {
    Config routers;
    for (const auto& each : draft.routers)
        routers.routers.push_back(each.router);
    for (const auto& each : draft.sync_groups)
        routers.sync_groups.push_back(each.group);
    const model::MovingAddresses moving(routers);

    for (const auto& service : draft.services) {
        check_full_nat(service, report);
        check_source_addresses(service, moving, report);
    }
}

}  // namespace lvs::config
