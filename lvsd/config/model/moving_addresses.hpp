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

    // Returns the addresses of the service's family, each with its `device`, in the order of the file. The result is
    // empty if no router has the service's addresses, or routers that move apart. A firewall mark has a master only
    // through `router`, or if all routers move together.
    [[nodiscard]] std::vector<VirtualAddress> of(const VirtualService& service) const;

    [[nodiscard]] bool is_virtual(const IpAddress& address) const { return by_address_.contains(address); }

private:
    using Group = std::string;  // the name of its first router
    std::map<Group, std::vector<VirtualAddress>> groups_;
    std::map<std::string, Group> by_router_;
    std::map<IpAddress, Group> by_address_;
};

}  // namespace lvs::model
