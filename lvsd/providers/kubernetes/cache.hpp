// SPDX-License-Identifier: GPL-2.0-or-later
//
// The objects of one Kubernetes cluster as its API has last shown them, and the lists that follow from them. A changed
// Service or slice costs in proportion to that Service. A changed node concerns all lists of nodes.
#pragma once

#include <set>

#include "lvsd/providers/kubernetes/objects.hpp"
#include "lvsd/providers/listing.hpp"
#include "lvsd/providers/names.hpp"

namespace lvs::providers::kubernetes {

// The longest time for which a list retains pods that are in no slice, while the ports of its Service change.
inline constexpr Duration kLongestPortChange = std::chrono::seconds(10);

class Cache {
public:
    // Adds a list with a valid name, unless it is there already. take_changes() has it as soon as its content is known.
    void watch(const model::ListId& id);

    void forget(const model::ListId& id);

    // Returns whether some list needs the nodes.
    [[nodiscard]] bool needs_nodes() const { return !lists_of_nodes_.empty(); }

    // Replaces all objects of the resource, and ends its problem.
    void replace(Resource resource, Objects objects);

    // Adds or replaces one object. Without `object` it removes it.
    void change(Resource resource, const std::string& key, std::optional<Object> object);

    // Forgets all objects of the resource. Until the next replace(), each list that needs it has this problem. With an
    // empty problem, these lists wait.
    void invalidate(Resource resource, std::string problem);

    [[nodiscard]] std::size_t size(Resource resource) const { return stores_.at(resource).objects.size(); }

    // Returns each list that may have changed since the last call, with its content.
    [[nodiscard]] std::map<model::ListId, Listing> take_changes(Time now);

    // Returns when take_changes() has more, even if no object changes.
    [[nodiscard]] std::optional<Time> deadline() const;

private:
    struct Store {
        Objects objects;
        bool is_valid = false;
        std::string problem;  // why it is not valid
    };
    struct Backend {
        Pod pod;
        std::uint16_t port = 0;
    };
    struct List {
        KubernetesName name;
        std::vector<Backend> backends{};           // as in its last listing
        std::optional<Time> end_of_port_change{};  // absent: its slices agree with the Service
    };
    using Slices = std::vector<const Slice*>;

    void mark_lists_of(const std::string& key, const Object& object);

    [[nodiscard]] std::optional<Listing> update(Time now, const model::ListId& id, List& list);
    [[nodiscard]] Listing update_from_objects(Time now, const model::ListId& id, List& list);
    [[nodiscard]] std::expected<Slices, Listing> slices_of(const std::string& key, const Service& service) const;
    static void update_backends(List& list, const Slices& slices, const std::string& port, bool retains_missing);
    [[nodiscard]] Listing list_nodes(const List& list, bool is_local, std::uint16_t port, Family family) const;

    std::map<Resource, Store> stores_{{Resource::services, {}}, {Resource::slices, {}}, {Resource::nodes, {}}};
    std::map<std::string, std::set<std::string>> slices_by_service_;

    std::map<model::ListId, List> lists_;
    std::map<std::string, std::set<model::ListId>> lists_by_service_;
    std::set<model::ListId> lists_of_nodes_;

    std::set<model::ListId> changed_;
    std::multimap<Time, model::ListId> wakeups_;
};

}  // namespace lvs::providers::kubernetes
