// SPDX-License-Identifier: GPL-2.0-or-later
//
// Lets the routers survive a stall or the end of this process, by the heartbeat of our kernel module and by the roles
// that the next process resumes. io.hpp describes both.
#include <algorithm>
#include <cstddef>

#include "lvsd/base/hash.hpp"
#include "vrrp/io/clock.hpp"
#include "vrrp/io/thread.hpp"

namespace lvs::vrrp::io {

// ---- the heartbeat ----------------------------------------------------------------------------------------

model::Heartbeat* VrrpThread::heartbeat() const {
    return options_.heartbeat != nullptr && options_.heartbeat->is_on() ? options_.heartbeat : nullptr;
}

// ---- remembering ------------------------------------------------------------------------------------------

void VrrpThread::save_roles() {
    if (options_.roles == nullptr) return;
    options_.roles->clear();
    for (std::size_t index = 0; index < order_.size(); ++index) {
        auto& instance = *instances_.at(order_[index]);
        instance.memory = options_.roles->at(index);
        instance.save_role();
    }
}

// ---- resuming ---------------------------------------------------------------------------------------------

void VrrpThread::find_former(Instance& instance) const {
    const auto found = std::ranges::find(former_, place_of(instance.router(), instance.family()), &SavedRole::place);
    if (found == former_.end()) return;
    instance.former = *found;
    instance.former_verdict = found->verdict;
}

// Runs after the first configuration. Removes the leftovers of the former process that no master uses.
void VrrpThread::end_resuming() {
    if (former_.empty()) return;

    bool has_routes = false, has_all_routes = true;
    for (const auto& former : std::exchange(former_, {})) {
        if (former.role.state != State::master) continue;
        const auto successor = std::ranges::find_if(instances_, [&](const auto& entry) {
            return entry.second->state() == State::master && entry.second->former &&
                   entry.second->former->place == former.place;
        });

        const bool is_master = successor != instances_.end();
        if (!is_master && heartbeat() != nullptr) heartbeat()->end(former.key);
        has_routes = has_routes || former.routes != 0;
        has_all_routes =
            has_all_routes && former.routes == (is_master ? successor->second->addresses().routes_id() : 0);
    }

    for (auto& [key, instance] : instances_)
        instance->former.reset();

    // If the routes differ, remove all of them. The masters then add theirs again.
    post({.kind = has_routes && has_all_routes ? AddressJob::Kind::sweep : AddressJob::Kind::sweep_with_routes});
}

}  // namespace lvs::vrrp::io

namespace lvs::vrrp {

// During an upgrade the former warden and the next lvsd use one table at the same time, so neither can convert it. That
// is why the vetoes and the grant have the bytes that were padding.
static_assert(offsetof(Role, last_sent) == 8);
static_assert(offsetof(SavedRole, unicast) == offsetof(SavedRole, checksum) + 8);

model::GrantRequest saved_grant_request(const model::Config& config, const Roles& roles) {
    std::vector<GrantRequester> requesters;
    const auto records = roles.records();
    for (const auto& router : config.routers)
        for (const auto family : {Family::ipv4, Family::ipv6}) {
            const auto saved = std::ranges::find(records, place_of(router, family), &SavedRole::place);
            if (saved == records.end()) continue;

            GrantRequester requester{.needed = needed_grants(router, family),
                                     .is_master = saved->role.state == State::master};
            if (const auto grant_ms = static_cast<std::int64_t>(saved->grant_ms); grant_ms != 0)
                requester.first_end = lvs::Time(std::chrono::milliseconds(grant_ms - 1));
            requesters.push_back(std::move(requester));
        }
    return grant_request_of(requesters);
}

bool needs_grants(const Roles& roles) {
    return std::ranges::any_of(roles.records(), [](const SavedRole& saved) { return saved.grant_ms != 0; });
}

std::uint64_t place_of(const model::VirtualRouter& router, Family family) {
    return mixed(hash_of(router.interface) + router.vrid.value() + (family == Family::ipv6 ? 256U : 0U));
}

}  // namespace lvs::vrrp
