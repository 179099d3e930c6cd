// SPDX-License-Identifier: GPL-2.0-or-later
//
// Translates between virtual routers and the grants of single addresses (lvsd/config/model/grants.hpp). Pure.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "lvsd/config/model/grants.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

// Returns the address whose grant `address` needs, which is usually itself. Every link may have the same IPv6
// link-local address, so that goes with the router's lowest other IPv6 address, if it has one.
[[nodiscard]] IpAddress granted_as(const model::VirtualRouter& router, const IpAddress& address);

// Returns granted_as() for each address of the router in this family, including the excluded ones.
[[nodiscard]] std::vector<IpAddress> needed_grants(const model::VirtualRouter& router, Family family);

// When the first and the last of a router's grants end, on the monotonic clock. A missing grant ends at Time{}. Both
// are Time::max() if no grant is needed.
struct GrantEnds {
    lvs::Time first = lvs::Time::max(), last = lvs::Time::max();

    // Returns the end for the Machine: `last` for a master, otherwise `first`. A takeover needs all grants. A master
    // goes on with some, because a reload may have just given it other addresses. Absent: a master has none of its
    // grants, and keeps the end that it has.
    [[nodiscard]] std::optional<lvs::Time> for_machine(State state) const;
};

// Returns when the grants for the addresses `needed`, from needed_grants(), end. `grants` is null if the cluster has no
// witness. It does not allocate, so the VRRP thread may call it.
[[nodiscard]] GrantEnds ends_of(const model::Grants* grants, std::span<const IpAddress> needed);

// The part of one machine in a request for grants.
struct GrantRequester {
    std::vector<IpAddress> needed{};
    std::string group{};  // empty: it is in no sync group
    bool is_master = false, is_ready = false;
    lvs::Time first_end = lvs::Time::max();  // when its first grant ends; Time{}: one is missing; max(): it needs none
};

// Asks for the addresses of the masters and of the ready backups. The backups of a sync group ask together, and only if
// all of them are ready.
[[nodiscard]] model::GrantRequest grant_request_of(std::span<const GrantRequester> requesters);

}  // namespace lvs::vrrp
