// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/dbus/io/objects.hpp"

#include <systemd/sd-bus.h>

#include <algorithm>
#include <cstdlib>
#include <tuple>

#include "lvsd/api/dbus/io/properties.hpp"

namespace lvs::dbus {
namespace {

using status::Snapshot;

std::string encode(const std::string& prefix, const std::string& name) {
    char* path = nullptr;
    LVS_ASSERT(sd_bus_path_encode(prefix.c_str(), name.c_str(), &path) >= 0);
    std::string result(path);
    std::free(path);
    return result;
}

std::vector<View> views_of_daemon(const Snapshot& snapshot) {
    std::vector<View> views{{.snapshot = &snapshot}};
    for (const auto& router : snapshot.routers)
        for (const auto& instance : router.instances)
            views.push_back({.kind = Kind::router, .snapshot = &snapshot, .router = &router, .instance = &instance});
    return views;
}

// The service comes first. A null `service` has no objects.
std::vector<View> views_of_service(const Snapshot& snapshot, const status::Service* service, bool with_servers = true) {
    if (service == nullptr) return {};

    std::vector<View> views{{.kind = Kind::service, .snapshot = &snapshot, .service = service}};
    if (!with_servers) return views;

    for (const auto& server : service->servers) {
        View view{.kind = Kind::server, .snapshot = &snapshot, .service = service, .server = &server};
        views.push_back(view);

        view.kind = Kind::check;
        for (const auto& check : server.checks) {
            view.check = &check;
            views.push_back(view);
        }
    }
    return views;
}

std::size_t number_of_check(const View& view) {
    return view.check == nullptr ? 0 : 1 + static_cast<std::size_t>(view.check - view.server->checks.data());
}

// Two objects of one service, or of none, have the same path if these are equal. It is far cheaper than the path.
auto identity_of(const View& view) {
    const bool is_router = view.kind == Kind::router;
    const bool has_address = view.server != nullptr && !view.server->is_sorry;
    return std::tuple(view.kind, is_router ? std::string_view(view.router->name) : std::string_view(),
                      is_router ? view.instance->family : Family::ipv4,
                      has_address ? std::optional(view.server->address) : std::nullopt, number_of_check(view));
}

// Calls `visit` with a pointer to each item of `before`, and to the item of `after` that has the same key. The pointer
// to a missing item is null. It takes linear time while both have the same order.
template <class List, class KeyOf, class Visit>
void for_each_pair(const List& before, const List& after, KeyOf key_of, Visit visit) {
    auto old_item = before.begin();
    auto new_item = after.begin();
    for (; old_item != before.end() && new_item != after.end(); ++old_item, ++new_item) {
        if (&*old_item != &*new_item && key_of(*old_item) != key_of(*new_item)) break;
        visit(&*old_item, &*new_item);
    }

    using Item = decltype(&*old_item);
    std::map<decltype(key_of(*old_item)), std::pair<Item, Item>> rest;
    for (; old_item != before.end(); ++old_item)
        rest[key_of(*old_item)].first = &*old_item;
    for (; new_item != after.end(); ++new_item)
        rest[key_of(*new_item)].second = &*new_item;
    for (const auto& [key, items] : rest)
        visit(items.first, items.second);
}

void compare(const std::vector<View>& before, const std::vector<View>& after, std::vector<Change>& changes) {
    for_each_pair(before, after, identity_of, [&changes](const View* old_view, const View* new_view) {
        if (new_view == nullptr) {
            changes.push_back({Event::removed, old_view->kind, path_of(*old_view)});
        } else if (old_view == nullptr) {
            changes.push_back({Event::added, new_view->kind, path_of(*new_view)});
        } else if (const auto properties = changed_properties(*old_view, *new_view); properties.any()) {
            changes.push_back({Event::changed, new_view->kind, path_of(*new_view), properties});
        }
    });
}

}  // namespace

std::string path_of(const View& view) {
    const std::string root = kRoot;
    if (view.kind == Kind::manager) return root;
    if (view.kind == Kind::router)
        return encode(root + "/router", view.router->name) + '/' + std::string(status::word(view.instance->family));

    auto path = encode(root + "/service", view.service->name);
    if (view.server != nullptr)
        path = view.server->is_sorry ? path + "/sorry" : encode(path + "/server", to_string(view.server->address));
    if (view.check != nullptr) path += "/check/" + std::to_string(number_of_check(view));
    return path;
}

std::optional<std::string> service_in(const std::string& path) {
    const auto services = std::string(kRoot) + "/service";
    const auto of_service = path.substr(0, path.find('/', services.size() + 1));

    char* decoded = nullptr;
    if (of_service == services || sd_bus_path_decode(of_service.c_str(), services.c_str(), &decoded) <= 0)
        return std::nullopt;
    std::string name(decoded);
    std::free(decoded);
    return name;
}

std::vector<View> views_of(const Snapshot& snapshot, bool with_servers) {
    auto views = views_of_daemon(snapshot);
    for (const auto& service : snapshot.services)
        std::ranges::copy(views_of_service(snapshot, &service, with_servers), std::back_inserter(views));
    return views;
}

// An unknown service gets no branch, so a caller cannot fill the memory.
const Objects::Branch& Objects::branch_of(const std::string& path) const {
    static const Branch kEmpty;
    const auto name = service_in(path);
    if (branches_.contains(name)) return branches_.at(name);

    std::vector<View> views;
    if (name) {
        const auto service = std::ranges::find(snapshot_->services, *name, &status::Service::name);
        if (service == snapshot_->services.end()) return kEmpty;
        views = views_of_service(*snapshot_, &*service);
    } else {
        views = views_of_daemon(*snapshot_);
    }

    auto& branch = branches_[name];
    for (const auto& view : views)
        branch.emplace(path_of(view), view);
    return branch;
}

const View* Objects::find(const std::string& path) const {
    const auto& branch = branch_of(path);
    const auto found = branch.find(path);
    return found != branch.end() ? &found->second : nullptr;
}

std::vector<std::string> Objects::below(const std::string& prefix, bool is_recursive) const {
    std::vector<std::string> paths;
    if (service_in(prefix)) {
        for (const auto& [path, view] : branch_of(prefix))
            paths.push_back(path);
    } else {
        for (const auto& view : views_of(*snapshot_, is_recursive))
            paths.push_back(path_of(view));
    }

    std::erase_if(paths, [&prefix](const std::string& path) { return !path.starts_with(prefix); });
    return paths;
}

std::vector<Change> difference(const Snapshot& before, const Snapshot& after) {
    std::vector<Change> changes;
    compare(views_of_daemon(before), views_of_daemon(after), changes);

    const auto name_of = [](const status::Service& service) { return std::string_view(service.name); };
    for_each_pair(before.services, after.services, name_of, [&](const auto* old_service, const auto* new_service) {
        if (old_service == new_service) return;
        compare(views_of_service(before, old_service), views_of_service(after, new_service), changes);
    });
    return changes;
}

}  // namespace lvs::dbus
