// SPDX-License-Identifier: GPL-2.0-or-later
//
// Servers that an operator brings back. engine.hpp has the rules, under "Returns".
#include <fmt/core.h>

#include "lvsd/balancing/engine/impl.hpp"

namespace lvs::engine {
namespace {

// A replica fails the check for a primary although it works.
bool fails_its_checks(const Service& service, std::size_t index) {
    const auto& status = service.status.servers[index];
    return service.servers[index].health == Health::down && status.role != Role::other && !status.is_last_resort;
}

}  // namespace

std::optional<Unconfirmed> find_unconfirmed(const Slots& slots, const Service& service, std::size_t index, Time since) {
    // If its pools check the server differently, one pass does not speak for all of them.
    const auto& server = service.servers[index];
    const bool needs_one_pass = server.needs_any && server.pool_checks.empty();

    std::optional<Unconfirmed> found;
    for (const auto id : service.status.servers[index].checks) {
        const auto& slot = slots.at(id);
        const auto& kind = slot.wanted.check->kind;
        const auto& run = slot.last_run;

        if (!run || run->began < since) {
            if (!found) found = Unconfirmed{false, fmt::format("its {} check has no new result yet", kind)};
        } else if (run->passed) {
            if (needs_one_pass && slot.state == Health::up) return std::nullopt;
        } else if (slot.state != Health::down || slot.is_assumed) {
            found = Unconfirmed{true, fmt::format("{}: {}", kind, run->failure)};
        }
    }
    return found;
}

std::pair<Service*, std::size_t> Engine::Impl::find_server(const ServerId& id) const {
    const auto named = by_name.find(id.first);
    if (named == by_name.end()) return {nullptr, 0};

    const auto found = named->second->index.find(id.second);
    if (found == named->second->index.end()) return {nullptr, 0};
    return {named->second, found->second};
}

void Engine::Impl::begin_return(Time now, const ServerId& id, Overrides& next) {
    const auto [service, index] = find_server(id);
    if (service == nullptr || next.admin) {
        next.returned.reset();
        return;
    }

    const auto& status = service->status.servers[index];
    const std::int32_t next_weight = next.weight ? next.weight->weight.value() : status.weight;
    const bool returns = status.overrides.admin || (wanted_weight(status) == 0 && next_weight > 0);
    if (!returns || status.checks.empty()) return;

    next.returned = now;
    for (const auto check : status.checks)
        slots.at(check).hurried.reset();
    hurry(now, status);
}

void Engine::Impl::update_return(Time now, const ServerId& id, Changes& out) {
    const auto known = overrides.find(id);
    if (known == overrides.end() || !known->second.returned) return;

    auto value = known->second;
    const auto [service, index] = find_server(id);
    const bool still_waits = service != nullptr && (find_unconfirmed(slots, *service, index, *value.returned) ||
                                                    fails_its_checks(*service, index));
    if (!still_waits) value.returned.reset();
    set_overrides(now, id, std::move(value), out);
}

// A reload may have removed a returned server, or the checks that it waits for.
void Engine::Impl::update_returns(Time now, Changes& out) {
    std::vector<ServerId> returned;
    for (const auto& [id, value] : overrides)
        if (value.returned) returned.push_back(id);

    for (const auto& id : returned)
        update_return(now, id, out);
}

void Engine::hurry(Time now, const ServerId& server) {
    const auto [service, index] = impl_->find_server(server);
    if (service != nullptr) impl_->hurry(now, service->status.servers[index]);
}

std::string Engine::why_unfit(const ServerId& server, Time since) const {
    const auto [service, index] = impl_->find_server(server);
    if (service == nullptr) return {};

    const auto& status = service->status.servers[index];
    if (status.overrides.admin) return "another command has drained it";
    if (const auto unconfirmed = find_unconfirmed(impl_->slots, *service, index, since)) return unconfirmed->reason;
    if (!status.failed_pools.empty()) return status.failed_pools.begin()->second.reason;

    const bool works = status.is_healthy || status.role == Role::other || status.is_last_resort;
    return works && !status.overrides.returned ? std::string() : status.reason;
}

}  // namespace lvs::engine
