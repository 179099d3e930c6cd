// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/service_updates.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "lvsd/config/model/identity.hpp"
#include "lvsd/proxy/connection.hpp"

namespace lvs::proxy {

bool needs_listeners(const Service& service) {
    const bool lacks_certificate = service.is_encrypted && service.tls.certificates.empty();
    return !service.is_leaving && !lacks_certificate;
}

// A service is known by its addresses. With another name it keeps its id, and so its connections and counters.
void SentServices::follow_renames(const std::vector<Service>& services) {
    const auto is_known = [this](const Service& service) {
        const auto found = entries_.find(service.name);
        return found != entries_.end() && found->second.addresses == service.addresses;
    };
    if (std::ranges::all_of(services, is_known)) return;

    std::vector<model::Identity<Endpoint>> before, after;
    for (const auto& [name, known] : entries_)
        before.push_back({name, known.addresses});
    for (const auto& service : services)
        after.push_back({service.name, service.addresses});
    const auto predecessors = model::predecessors(before, after);

    auto former = std::exchange(entries_, {});
    for (std::size_t i = 0; i < after.size(); ++i)
        if (predecessors[i])
            entries_[after[i].name] = std::move(former.extract(before[*predecessors[i]].name).mapped());
    for (auto& [name, known] : former)
        entries_["/" + name] = std::move(known);  // no service has this name, so configure() drops it
}

void SentServices::update(Entry& known, Service service, Messages& out) {
    wire::Put put{.service = known.id,
                  .name = std::move(service.name),
                  .mode = service.mode,
                  .settings = std::move(service.settings),
                  .routes = std::move(service.routes),
                  .pools = std::move(service.pools),
                  .late = service.binds_late ? service.addresses : std::vector<Endpoint>{},
                  .challenges = std::move(service.challenges)};

    const bool moves = service.addresses != known.addresses;
    const bool has_new_tls = service.tls != known.tls;
    known.addresses = std::move(service.addresses);
    known.tls = std::move(service.tls);

    if (moves || put != known.put) {
        known.put = put;
        if (has_new_tls) put.tls = known.tls;
        out.push_back({std::move(put), moves ? known.addresses : std::vector<Endpoint>{}});
    } else if (has_new_tls) {
        out.push_back({wire::Renew{known.id, known.tls}});
    }
}

SentServices::Messages SentServices::configure(std::vector<Service> services, const std::set<Endpoint>& listening) {
    std::erase_if(services, [](const Service& service) { return service.is_leaving; });
    follow_renames(services);

    auto former = std::exchange(entries_, {});
    Messages messages;
    for (auto& service : services) {
        std::erase_if(service.addresses, [&listening](const Endpoint& each) { return !listening.contains(each); });
        if (!needs_listeners(service) || service.addresses.empty()) continue;
        entries_.insert(former.extract(service.name));
        auto& known = entries_[service.name];
        if (known.id == 0) known.id = next_id_++;
        known.mode = service.mode;
        if (!service.is_starting || known.put) update(known, std::move(service), messages);
    }

    for (const auto& [name, known] : former)
        messages.push_back({wire::Drop{known.id}});
    return messages;
}

SentServices::Messages SentServices::replace_servers(Service service) {
    const auto known = entries_.find(service.name);
    if (known == entries_.end() || !known->second.put) return {};

    Messages messages;
    service.addresses = known->second.addresses;
    update(known->second, std::move(service), messages);
    return messages;
}

SentServices::Messages SentServices::update_pools(const Service& service, const std::set<std::size_t>& pools,
                                                  const SlotTable& slots) {
    const auto known = entries_.find(service.name);
    if (service.is_leaving || known == entries_.end() || !known->second.put) return {};

    wire::SetServers command{known->second.id};
    for (const auto index : pools) {
        auto pool = service.pools.at(index);
        slots.assign(service, pool);
        auto& sent = known->second.put->pools.at(index);
        auto changed = changes_between(sent.servers, pool.servers);
        if (!changed.empty()) command.pools.emplace(static_cast<std::uint32_t>(index), std::move(changed));
        sent = std::move(pool);
    }

    Messages messages;
    if (!command.pools.empty()) messages.push_back({std::move(command)});
    return messages;
}

SentServices::Messages SentServices::for_new_worker() const {
    Messages out;
    for (const auto& [name, known] : entries_) {
        if (!known.put) continue;
        auto put = *known.put;
        put.tls = known.tls;
        out.push_back({std::move(put), known.addresses});
    }
    return out;
}

void update_service(Time now, ServiceState& service, wire::Put& put) {
    service.name = std::move(put.name);
    service.config = std::make_shared<ServiceConfig>(put.mode, put.routes, std::move(put.pools),
                                                     std::move(put.settings), service.name, service.config.get());
    service.config->challenges = std::move(put.challenges);
    service.config->binds_late = !put.late.empty();

    for (const auto& pool : service.config->pools)
        if (!pool->has_server()) pool->begin_outage(now);
}

void update_service(Time now, ServiceState& service, const wire::SetServers& servers) {
    for (const auto& [position, changes] : servers.pools) {
        auto& pool = *service.config->pools.at(position);
        pool.change(changes);
        if (!pool.has_server()) pool.begin_outage(now);
    }
}

}  // namespace lvs::proxy
