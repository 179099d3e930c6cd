// SPDX-License-Identifier: GPL-2.0-or-later
//
// A preview is configure() of a copy: it cannot differ from what a reload does.
#include "lvsd/engine/impl.hpp"

namespace lvs::engine {
namespace {

std::set<Endpoint> addresses_of(const model::VirtualService& service) {
    std::set<Endpoint> out;
    for (const auto& server : service.servers)
        out.insert(server.address);
    return out;
}

void note_servers(Preview& out, const model::VirtualService& before, const model::VirtualService& after) {
    const auto had = addresses_of(before), has = addresses_of(after);
    for (const auto& address : had)
        if (!has.contains(address)) out.removed.emplace_back(after.name, address);
    for (const auto& address : has)
        if (!had.contains(address)) out.added.emplace_back(after.name, address);
}

}  // namespace

Engine::Impl::Impl(const Impl& other) : EngineState(other) {
    std::map<const Service*, Service*> twins;
    for (const auto& [from, to] : {std::pair(&other.services, &services), std::pair(&other.leaving, &leaving)})
        for (const auto& service : *from) {
            auto& twin = to->emplace_back(std::make_unique<Service>(*service));
            twins.emplace(service.get(), twin.get());
            if (!service->leaving)  // status.config must point into the copied Config
                twin->status.config =
                    &config.services[static_cast<std::size_t>(service->status.config - other.config.services.data())];
        }
    for (auto& [name, service] : by_name)
        service = twins.at(service);
    by_check.clear();
    for (auto& [id, slot] : slots) {
        by_check.insert(&slot);
        for (auto& [user, service] : slot.users)
            service = twins.at(service);
    }
    for (auto& [due, service] : timers)
        service = twins.at(service);
    draining.clear();
    for (const auto* service : other.draining)
        draining.insert(twins.at(service));
}

Preview Engine::Impl::preview(Time now, const model::Config& next) const {
    Preview out;
    const auto known = former(next);
    std::set<std::size_t> found;
    for (const auto& of : next.services) {
        const auto position = find_former(known, of);
        if (position && found.insert(*position).second) note_servers(out, *services[*position]->status.config, of);
    }
    out.servers_removed = out.removed.size();
    for (std::size_t i = 0; i < services.size(); ++i) {
        const auto count = services[i]->status.config->servers.size();
        out.servers_before += count;
        if (!found.contains(i)) out.servers_removed += count;
    }
    if (next.services == config.services && next.global.check_mark == config.global.check_mark) return out;
    Impl after(*this);
    after.dirty.clear();
    Changes ignored;
    after.configure(now, next, ignored);
    for (const auto& key : after.dirty) {
        const auto entry = after.desired.find(key);
        out.patch[key] = entry == after.desired.end() ? std::nullopt : std::optional(entry->second);
        const auto* label = after.vias.label(key);
        if (label == nullptr) label = vias.label(key);
        if (label != nullptr) out.vias[key] = *label;
    }
    return out;
}

}  // namespace lvs::engine
