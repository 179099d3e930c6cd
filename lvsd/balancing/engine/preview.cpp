// SPDX-License-Identifier: GPL-2.0-or-later
//
// A preview is configure() of a copy: it cannot differ from what a reload does.
#include "lvsd/balancing/engine/impl.hpp"

namespace lvs::engine {
namespace {

std::set<Endpoint> server_addresses(const model::VirtualService& service) {
    std::set<Endpoint> out;
    for (const auto& server : service.servers)
        out.insert(server.address);
    return out;
}

void note_servers(Preview& out, const model::VirtualService& before, const model::VirtualService& after) {
    const auto had = server_addresses(before), has = server_addresses(after);
    for (const auto& address : had)
        if (!has.contains(address)) out.removed.emplace_back(after.name, address);
    for (const auto& address : has)
        if (!had.contains(address)) out.added.emplace_back(after.name, address);
}

OverrideMap revived_overrides(const Engine& before, const Engine& after, const Changes& changes) {
    std::map<ServerId, ServerId> former_names;
    for (const auto& change : changes)
        if (const auto* moved = std::get_if<OverrideMoved>(&change)) former_names.emplace(moved->server, moved->former);
    OverrideMap out;
    for (const auto& [server, value] : after.overrides()) {
        const auto& former = former_names.contains(server) ? former_names.at(server) : server;
        if (after.has_server(server) && !before.has_server(former)) out.emplace(server, value);
    }
    return out;
}

}  // namespace

Engine::Impl::Impl(const Impl& other) : EngineState(other) {
    std::map<const Service*, Service*> twins;
    for (const auto& [from, to] : {std::pair(&other.services, &services), std::pair(&other.leaving, &leaving)})
        for (const auto& service : *from) {
            auto& twin = to->emplace_back(std::make_unique<Service>(*service));
            twins.emplace(service.get(), twin.get());
        }

    for (auto& [name, service] : by_name)
        service = twins.at(service);
    for (auto& [id, slot] : slots) {
        by_check.insert(&slot);
        for (auto& [user, service] : slot.users)
            service = twins.at(service);
        for (auto& [serial, service] : slot.leaving_users)
            service = twins.at(service);
    }
    for (auto& [due, service] : timers)
        service = twins.at(service);
    draining.clear();
    for (const auto* service : other.draining)
        draining.insert(twins.at(service));
}

Preview Engine::preview(Time now, const model::Config& next, const std::vector<Trial>& trials) const {
    Preview result;
    const auto& before = config();
    result.predecessors = model::predecessors(present_identities(known_services()), identities_of(next.services));

    for (const auto& service : before.services)
        result.servers_before += service.servers.size();
    result.servers_removed = result.servers_before;
    for (std::size_t i = 0; i < next.services.size(); ++i) {
        if (!result.predecessors[i]) continue;
        const auto& predecessor = before.services[*result.predecessors[i]];
        result.servers_removed -= predecessor.servers.size();
        if (predecessor.servers != next.services[i].servers) note_servers(result, predecessor, next.services[i]);
    }
    result.servers_removed += result.removed.size();

    const auto follows_router = [](const auto& service) { return service.active == model::Active::master; };
    if (next.services == before.services && next.global.check_mark == before.global.check_mark &&
        (next.routers == before.routers || std::ranges::none_of(next.services, follows_router)))
        return result;

    auto after = std::make_shared<Engine>();
    after->impl_ = std::make_unique<Impl>(*impl_);
    after->impl_->dirty.clear();
    Changes changes;
    after->impl_->configure(now, before, next, changes);
    result.revived = revived_overrides(*this, *after, changes);

    for (const auto& key : after->take_dirty()) {
        const auto entry = after->desired().find(key);
        result.patch[key] = entry == after->desired().end() ? std::nullopt : std::optional(entry->second);
        const auto* label = after->via(key);
        if (label == nullptr) label = via(key);
        if (label != nullptr) result.vias[key] = *label;
    }

    for (const auto& trial : trials)
        if (after->has_check(trial.check))
            after->on_verdict(now, trial.check.id, {trial.passed, trial.reason, trial.weight_percent}, changes);
    result.after = std::move(after);
    return result;
}

ServiceStatus Engine::preview_overrides(Time now, const std::string& name, const OverrideMap& wanted) const {
    auto copy = *impl_->by_name.at(name);
    for (const auto& [address, index] : copy.index)
        if (const auto found = wanted.find({name, address}); found != wanted.end())
            take_overrides(now, copy.status.servers[index], copy.servers[index], found->second);
    ipvs::Table table;
    std::set<ipvs::ServiceKey> dirty;
    std::uint64_t reentries = 0;
    Changes changes;
    ServerSelector(impl_->slots, table, dirty, reentries).update_all(now, copy, changes);
    return std::move(copy.status);
}

}  // namespace lvs::engine
