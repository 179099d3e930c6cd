// SPDX-License-Identifier: GPL-2.0-or-later
#include "vrrp/grants.hpp"

#include <algorithm>
#include <map>
#include <set>

namespace lvs::vrrp {

IpAddress granted_as(const model::VirtualRouter& router, const IpAddress& address) {
    if (!address.is_v6() || !address.is_link_local()) return address;
    std::optional<IpAddress> lowest;
    for (const auto& other : router.addresses)
        if (other.address.is_v6() && !other.address.is_link_local())
            lowest = std::min(lowest.value_or(other.address), other.address);
    return lowest.value_or(address);
}

std::vector<IpAddress> needed_grants(const model::VirtualRouter& router, Family family) {
    std::vector<IpAddress> out;
    for (const auto* list : {&router.addresses, &router.excluded})
        for (const auto& each : *list)
            if (each.address.family() == family) out.push_back(granted_as(router, each.address));
    return out;
}

std::optional<lvs::Time> GrantEnds::for_machine(State state) const {
    if (state != State::master) return first;
    return last == lvs::Time{} ? std::nullopt : std::optional(last);
}

GrantEnds ends_of(const model::Grants* grants, std::span<const IpAddress> needed) {
    if (grants == nullptr || needed.empty()) return {};
    GrantEnds out{.last = {}};
    for (const auto& address : needed) {
        out.first = std::min(out.first, grants->end_of(address));
        out.last = std::max(out.last, grants->end_of(address));
    }
    return out;
}

model::GrantRequest grant_request_of(std::span<const GrantRequester> requesters) {
    model::GrantRequest request;
    std::map<std::string, std::set<IpAddress>> groups;
    std::set<std::string> unready;
    for (const auto& [needed, group, is_master, is_ready, first_end] : requesters) {
        const bool is_granted = first_end == lvs::Time::max() ? is_master : first_end != lvs::Time{};
        for (const auto& address : needed)
            if (is_granted) request.granted[address] = first_end;

        if (is_master)
            request.of_masters.insert(needed.begin(), needed.end());
        else if (!is_ready)
            unready.insert(group);
        else if (group.empty())
            request.of_candidates.emplace_back(needed.begin(), needed.end());
        else
            groups[group].insert(needed.begin(), needed.end());
    }

    for (auto& [group, addresses] : groups)
        if (!unready.contains(group)) request.of_candidates.push_back(std::move(addresses));
    return request;
}

}  // namespace lvs::vrrp
