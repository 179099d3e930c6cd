// SPDX-License-Identifier: GPL-2.0-or-later
//
// The virtual addresses that always have the same master as a service: those of its virtual router, and of the other
// routers in that router's sync group.
#pragma once

#include <map>

#include "lvsd/config/model/model.hpp"

namespace lvs::model {

class MovingAddresses {
public:
    explicit MovingAddresses(const Config& config);  // reads only routers and sync groups

    // Returns the virtual addresses that move with the service, each with its `device`, in the order of the file. They
    // have the service's family, and none is link-local. The result is empty unless all addresses of the service belong
    // to routers that move together. A firewall mark has a master only through `router`, or if all routers move
    // together.
    [[nodiscard]] std::vector<VirtualAddress> of(const VirtualService& service) const;

    // Whether any virtual router has this address, also as an excluded one.
    [[nodiscard]] bool is_virtual(const IpAddress& address) const { return by_address_.contains(address); }

private:
    using Group = std::string;  // the name of its first router
    std::map<Group, std::vector<VirtualAddress>> groups_;
    std::map<std::string, Group> by_router_;
    std::map<IpAddress, Group> by_address_;
};

}  // namespace lvs::model
