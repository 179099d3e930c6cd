// SPDX-License-Identifier: GPL-2.0-or-later
//
// The via entries and the consequences of path checks. They have no slot, because their results count for nothing until
// the caller has compared them.
#include <utility>

#include "lvsd/balancing/engine/impl.hpp"

namespace lvs::engine {

void Engine::Impl::set_path_failure(Time now, const ServerId& id, const std::string& failure, Changes& out) {
    const auto [service, index] = find_server(id);
    if (service == nullptr || service->servers[index].path_failure == failure) return;

    service->servers[index].path_failure = failure;
    reselect(now, *service, out);
    for (std::size_t refuge = 0; refuge < service->configured; ++refuge)
        close_spared(now, *service, refuge, out);
}

void Engine::Impl::yield_path_marks(Time now, const Keys& live, Changes& out) {
    std::erase_if(path_entries, [&](const auto& each) {
        const auto& [id, entry] = each;
        if (!live.contains(entry.mark)) return false;

        set_path_failure(now, id, {}, out);
        leave_via(entry.key, {});
        return true;
    });
}

std::vector<CheckWanted> Engine::set_path_checks(Time now, const std::map<ServerId, PathCheck>& checks, Changes& out) {
    const auto former_entries = std::exchange(impl_->path_entries, {});
    ++impl_->generation;

    std::vector<CheckWanted> wanted;
    for (const auto& [id, path] : checks) {
        const auto [service, index] = impl_->find_server(id);
        if (service == nullptr || index >= service->configured) continue;

        const auto& config = *service->status.config;
        auto slot = impl_->prepare(config, config.servers[index], path.check);
        if (!slot.via) continue;

        impl_->vias.use(*slot.via);
        impl_->path_entries[id] = {*slot.via, {config.family, slot.wanted.via_mark.value().mark}};
        impl_->set_path_failure(now, id, path.failure, out);

        slot.wanted.id = path.id;
        wanted.push_back(std::move(slot.wanted));
    }

    for (const auto& [id, entry] : former_entries) {
        impl_->leave_via(entry.key, {});
        if (!impl_->path_entries.contains(id)) impl_->set_path_failure(now, id, {}, out);
    }
    return wanted;
}

}  // namespace lvs::engine
