// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_import: one vrrp_instance, as far as it depends on no other block.
#pragma once

#include <set>

#include "lvsd/tools/import/keepalived.hpp"

namespace lvs::import_from {

struct RouterGroup;

struct Instance {
    const Statement& statement;
    Scope scope;
    model::VirtualRouter router = {};
    std::optional<model::VirtualRouter> companion = {};  // has the excluded addresses of the other family
    std::optional<Family> family = {};                   // the first address of any kind decides
    std::optional<std::int64_t> vrid = {}, priority = {}, version = {};
    std::optional<bool> is_strict = {}, accepts = {}, has_v2_checksum = {}, alerts = {};
    std::optional<Duration> garp_delay = {}, garp_refresh = {};
    bool is_master_first = false, needs_no_address = false;
    const Statement *advert = nullptr, *authentication = nullptr, *multicast_source = nullptr;
    std::string auth_type = {}, password = {}, vmac_name = {};
    std::vector<Entry<model::VirtualAddress>> listed = {}, excluded = {};
    std::vector<Entry<model::Route>> routes = {};
    std::vector<Entry<model::Rule>> rules = {};
    std::set<IpAddress> peers_without_ttl = {};
    std::vector<Trackers::Use> uses = {};
    Programs programs = {};
    const RouterGroup* group = nullptr;
    std::string group_script = {};

    // Returns true if the router has the priority 255 of an address owner.
    [[nodiscard]] bool is_owner() const { return router.priority.value() == 255; }
};

// The handlers of all keywords but those of trackers and programs. `out` must outlive them.
[[nodiscard]] Handlers instance_handlers(Instance& out);

// Sets the version, the intervals, the password, the priority and preemption of the router.
void settle_election(Instance& out, const Globals& globals);

// Lowers `min_ttl` for the peers whose adverts may not have TTL 255. The router must have its addresses already.
void settle_peers(Instance& out);

}  // namespace lvs::import_from
