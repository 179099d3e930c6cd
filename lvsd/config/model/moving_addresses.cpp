// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/moving_addresses.hpp"

#include <set>

namespace lvs::model {

MovingAddresses::MovingAddresses(const Config& config) {
    for (const auto& group : config.sync_groups)
        for (const auto& router : group.routers)
            by_router_[router] = group.routers.front();

    for (const auto& router : config.routers) {
        const auto& group = by_router_.try_emplace(router.name, router.name).first->second;
        auto& addresses = groups_[group];
        for (const auto* list : {&router.addresses, &router.excluded})
            for (const auto& each : *list) {
                by_address_.emplace(each.address, group);
                addresses.push_back(each);
                if (each.device.empty()) addresses.back().device = router.interface;
            }
    }
}

std::vector<VirtualAddress> MovingAddresses::of(const VirtualService& service) const {
    std::set<Group> masters;
    for (const auto& at : addresses_of(service))
        masters.insert(is_virtual(at.address) ? by_address_.at(at.address) : Group());
    if (masters.empty() && by_router_.contains(service.router)) masters = {by_router_.at(service.router)};
    if (masters.empty() && groups_.size() == 1) masters = {groups_.begin()->first};

    std::vector<VirtualAddress> addresses;
    if (masters.size() == 1 && groups_.contains(*masters.begin()))
        std::ranges::copy_if(groups_.at(*masters.begin()), std::back_inserter(addresses),
                             [&service](const Prefix& each) {
                                 return service.has(each.address.family()) && !each.address.is_link_local();
                             });
    return addresses;
}

}  // namespace lvs::model
