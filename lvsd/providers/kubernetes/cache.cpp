// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/kubernetes/cache.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace lvs::providers::kubernetes {
namespace {

// Removes `value` from the set of `key`, and the key with its last value.
template <class Value>
void remove_from(std::map<std::string, std::set<Value>>& index, const std::string& key, const Value& value) {
    index[key].erase(value);
    if (index[key].empty()) index.erase(key);
}

Listing malformed(std::string_view kind, const std::string& key) {
    return no_answer(fmt::format("the {} {} is malformed", kind, quote(key)));
}

// Returns the port that a list means, or else the listing that says why there is none.
std::expected<Service::Port, Listing> find_port(const Service& service, const std::string& wanted) {
    auto ports = service.ports;
    std::erase_if(ports, [&wanted](const auto& port) {
        return !wanted.empty() && port.name != wanted && std::to_string(port.number) != wanted;
    });

    if (ports.empty()) return std::unexpected(no_servers("the Service has no such port"));
    if (ports.size() > 1) return std::unexpected(no_answer("the Service has several such ports; give the name of one"));
    return ports.front();
}

// Returns whether all slices with pods have the same ports, and the Service has their names. After a change of the
// ports Kubernetes rewrites one slice after the other, and deals the pods out anew. Meanwhile some are in no slice.
bool ports_agree(const Service& service, const std::vector<const Slice*>& slices) {
    const auto agrees = [&](const Slice* slice) {
        const auto is_in_slice = [slice](const auto& port) { return slice->ports.contains(port.name); };
        return slice->ports == slices.front()->ports && slice->ports.size() == service.ports.size() &&
               std::ranges::all_of(service.ports, is_in_slice);
    };
    return std::ranges::all_of(slices, agrees);
}

}  // namespace

// ---- the lists and the objects ----------------------------------------------------------------------------

void Cache::watch(const model::ListId& id) {
    const auto name = parse_kubernetes_name(id.name).value();
    lists_.try_emplace(id, List{name});
    lists_by_service_[name.service].insert(id);
    if (name.wants_nodes) lists_of_nodes_.insert(id);
    changed_.insert(id);
}

void Cache::forget(const model::ListId& id) {
    const auto list = lists_.extract(id);
    if (!list) return;

    remove_from(lists_by_service_, list.mapped().name.service, id);
    lists_of_nodes_.erase(id);
}

void Cache::replace(Resource resource, Objects objects) {
    invalidate(resource, "");
    auto& store = stores_.at(resource);
    store.objects = std::move(objects);
    store.is_valid = true;

    if (resource != Resource::slices) return;
    for (const auto& [key, object] : store.objects)
        slices_by_service_[std::get<Slice>(object.content).service].insert(key);
}

void Cache::invalidate(Resource resource, std::string problem) {
    stores_.at(resource) = {.objects = {}, .is_valid = false, .problem = std::move(problem)};
    if (resource == Resource::slices) slices_by_service_.clear();

    for (const auto& [id, list] : lists_)
        if (resource != Resource::nodes || list.name.wants_nodes) changed_.insert(id);
}

void Cache::change(Resource resource, const std::string& key, std::optional<Object> object) {
    auto& objects = stores_.at(resource).objects;
    const auto former = objects.find(key);
    if (former != objects.end() && former->second == object) return;

    // A slice can move to another Service, so both its former and its new content count.
    if (former != objects.end()) {
        mark_lists_of(key, former->second);
        if (const auto* slice = std::get_if<Slice>(&former->second.content))
            remove_from(slices_by_service_, slice->service, key);
        objects.erase(former);
    }

    if (object) {
        mark_lists_of(key, *object);
        if (const auto* slice = std::get_if<Slice>(&object->content)) slices_by_service_[slice->service].insert(key);
        objects.emplace(key, *std::move(object));
    }
}

void Cache::mark_lists_of(const std::string& key, const Object& object) {
    if (std::holds_alternative<Node>(object.content)) {
        changed_.insert(lists_of_nodes_.begin(), lists_of_nodes_.end());
        return;
    }

    const auto* slice = std::get_if<Slice>(&object.content);
    const auto lists = lists_by_service_.find(slice != nullptr ? slice->service : key);
    if (lists != lists_by_service_.end()) changed_.insert(lists->second.begin(), lists->second.end());
}

std::map<model::ListId, Listing> Cache::take_changes(Time now) {
    while (!wakeups_.empty() && wakeups_.begin()->first <= now)
        changed_.insert(wakeups_.extract(wakeups_.begin()).mapped());

    std::map<model::ListId, Listing> changes;
    for (const auto& id : std::exchange(changed_, {})) {
        const auto list = lists_.find(id);
        if (list == lists_.end()) continue;
        if (auto listing = update(now, id, list->second)) changes.emplace(id, *std::move(listing));
    }
    return changes;
}

std::optional<Time> Cache::deadline() const {
    if (wakeups_.empty()) return std::nullopt;
    return wakeups_.begin()->first;
}

// ---- the content of one list ------------------------------------------------------------------------------

// Returns nothing while the list waits for the first objects of a resource.
std::optional<Listing> Cache::update(Time now, const model::ListId& id, List& list) {
    bool is_waiting = false;
    for (const auto& [resource, store] : stores_) {
        if (resource == Resource::nodes && !list.name.wants_nodes) continue;
        if (!store.problem.empty()) return no_answer(store.problem);
        if (!store.is_valid) is_waiting = true;
    }
    if (is_waiting) return std::nullopt;

    // A list without servers has none to retain when it gets some again.
    auto listing = update_from_objects(now, id, list);
    if (listing.servers && listing.servers->empty()) list.backends.clear();
    return listing;
}

Listing Cache::update_from_objects(Time now, const model::ListId& id, List& list) {
    const auto& services = stores_.at(Resource::services).objects;
    const auto found = services.find(list.name.service);
    if (found == services.end()) return no_servers("the Service does not exist");
    if (found->second.is_malformed) return malformed("Service", found->first);

    const auto& service = std::get<Service>(found->second.content);
    const auto port = find_port(service, list.name.port);
    if (!port) return port.error();
    const auto slices = slices_of(list.name.service, service);
    if (!slices) return slices.error();

    // Slices can differ for good, as with a named targetPort. So the patience with them has an end.
    if (ports_agree(service, *slices)) {
        list.end_of_port_change.reset();
    } else if (!list.end_of_port_change) {
        list.end_of_port_change = now + kLongestPortChange;
        wakeups_.emplace(*list.end_of_port_change, id);
    }
    update_backends(list, *slices, port->name, now < list.end_of_port_change.value_or(now));

    if (list.name.wants_nodes) return list_nodes(list, service.is_local, port->node_port, id.family);

    model::ListedServers servers;
    for (const auto& [pod, number] : list.backends)
        servers.push_back({.address = {pod.address, number}, .host = pod.name, .is_terminating = pod.is_terminating});
    return listing_of(std::move(servers), id.family);
}

// Returns the slices of a Service that have pods, or else the listing that names a malformed one.
std::expected<Cache::Slices, Listing> Cache::slices_of(const std::string& key, const Service& service) const {
    const auto keys = slices_by_service_.find(key);
    if (keys == slices_by_service_.end()) return {};

    Slices slices;
    for (const auto& each : keys->second) {
        const auto& object = stores_.at(Resource::slices).objects.at(each);
        if (object.is_malformed) return std::unexpected(malformed("EndpointSlice", each));

        // When a Service loses its selector, Kubernetes stops updating its slices. Their pods stay ready for ever.
        const auto& slice = std::get<Slice>(object.content);
        const bool is_abandoned = slice.is_from_selector && !service.has_selector;
        if (!is_abandoned && !slice.pods.empty()) slices.push_back(&slice);
    }
    return slices;
}

// With `retains_missing`, a former backend stays unless a slice with this port has its address.
void Cache::update_backends(List& list, const Slices& slices, const std::string& port, bool retains_missing) {
    auto former = std::exchange(list.backends, {});
    std::set<IpAddress> listed;

    for (const auto* slice : slices) {
        const auto number = slice->ports.find(port);
        if (number == slice->ports.end()) continue;

        for (const auto& pod : slice->pods) {
            if (retains_missing) listed.insert(pod.address);
            if (pod.is_usable) list.backends.push_back({pod, number->second});
        }
    }

    if (!retains_missing) return;
    for (auto& backend : former)
        if (!listed.contains(backend.pod.address)) list.backends.push_back(std::move(backend));
}

// With `is_local`, only the nodes of the backends count. A node is terminating if all its backends are.
Listing Cache::list_nodes(const List& list, bool is_local, std::uint16_t port, Family family) const {
    if (port == 0) return no_servers("the Service has no node port");

    std::set<std::string> with_backend;
    std::set<std::string> with_ready_backend;
    for (const auto& backend : list.backends) {
        with_backend.insert(backend.pod.node);
        if (!backend.pod.is_terminating) with_ready_backend.insert(backend.pod.node);
    }

    model::ListedServers servers;
    for (const auto& [name, object] : stores_.at(Resource::nodes).objects) {
        if (object.is_malformed) return malformed("Node", name);

        const auto& node = std::get<Node>(object.content);
        if (!node.is_usable || node.addresses.empty() || (is_local && !with_backend.contains(name))) continue;

        // An address of the other family lets listing_of() say why the list is empty.
        const auto address = std::ranges::find(node.addresses, family, &IpAddress::family);
        servers.push_back({.address = {address != node.addresses.end() ? *address : node.addresses.front(), port},
                           .host = name,
                           .is_terminating = is_local && !with_ready_backend.contains(name)});
    }
    return listing_of(std::move(servers), family);
}

}  // namespace lvs::providers::kubernetes
