// SPDX-License-Identifier: GPL-2.0-or-later
#include <fmt/core.h>

#include <map>
#include <unordered_map>

#include "lvsd/base/text.hpp"
#include "lvsd/config/model/listed_servers.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

template <class T>
std::unordered_map<std::string_view, const T*> by_name(const std::vector<T>& objects) {
    std::unordered_map<std::string_view, const T*> out;
    out.reserve(objects.size());
    for (const auto& object : objects)
        out.emplace(object.name, &object);
    return out;
}

template <class T>
NameChanges diff_named(const std::vector<T>& before, const std::vector<T>& after) {
    NameChanges changes;
    const auto old_by_name = by_name(before);
    const auto new_by_name = by_name(after);

    for (const auto& object : before)
        if (!new_by_name.contains(object.name)) changes.removed.push_back(object.name);
    for (const auto& object : after) {
        const auto old = old_by_name.find(object.name);
        if (old == old_by_name.end())
            changes.added.push_back(object.name);
        else if (!(*old->second == object))
            changes.changed.push_back(object.name);
    }
    return changes;
}

constexpr std::size_t kMaxNamed = 20;  // keeps the log line readable

void append(std::string& out, std::string_view what, const NameChanges& changes) {
    if (changes.empty()) return;
    out += fmt::format("{}{}:", out.empty() ? "" : "; ", what);

    std::size_t count = 0;
    const auto append_names = [&out, &count](char sign, const std::vector<std::string>& names) {
        for (const auto& name : names)
            if (++count <= kMaxNamed) out += fmt::format(" {}{}", sign, name);
    };
    append_names('+', changes.added);
    append_names('-', changes.removed);
    append_names('~', changes.changed);
    if (count > kMaxNamed) out += and_more(count - kMaxNamed);
}

void compare_part(std::vector<KeyChange>& out, const std::string& part, const std::map<std::string, Setting>& before,
                  const std::map<std::string, Setting>& after, Audience reader) {
    auto all = before;
    all.insert(after.begin(), after.end());

    for (const auto& [key, setting] : all) {
        const auto text_in = [&name = key](const auto& settings) {
            return settings.contains(name) ? settings.at(name).text : std::string();
        };
        KeyChange change{
            part, key, text_in(before), text_in(after), setting.impact, setting.is_local, setting.needs_restart};
        if (change.before == change.after) continue;

        for (auto* text : {&change.before, &change.after})
            if (reader > setting.audience && !text->empty()) *text = kHidden;
        out.push_back(std::move(change));
    }
}

bool has_same_singletons(const Config& before, const Config& after) {
    bool out = true;
    each_singleton([&](std::string_view, const Members&, auto member) { out &= before.*member == after.*member; });
    return out;
}

// '{ kind = "tcp", port = 81 }'
std::string table_text(const std::map<std::string, Setting>& settings, Audience reader) {
    std::string out;
    for (const auto& [key, setting] : settings)
        out +=
            fmt::format("{} {} = {}", out.empty() ? '{' : ',', key, reader > setting.audience ? kHidden : setting.text);
    return out.empty() ? std::string(kOnlyDefaults) : out + " }";
}

template <class T>
std::vector<KeyChange> compare_flat(const T* old_object, const T& new_object, std::span<const KindSpec> kinds,
                                    Audience reader) {
    std::vector<KeyChange> changes;
    FlatSettings before;
    if (old_object != nullptr) {
        before = flat_settings(*old_object, kinds, Style::full);
        auto after = flat_settings(new_object, kinds, Style::full);
        for (const auto& [part, settings] : before)
            if (const auto found = after.extract(part))
                compare_part(changes, part, settings.keys, found.mapped().keys, reader);
            else
                changes.push_back({.part = part, .key = "", .before = part, .after = "", .impact = settings.impact});
        if (after.empty()) return changes;
    }

    for (const auto& [part, settings] : flat_settings(new_object, kinds, Style::brief))
        if (!before.contains(part))
            changes.push_back({.part = part,
                               .key = "",
                               .before = "",
                               .after = table_text(settings.keys, reader),
                               .impact = settings.impact});
    return changes;
}

// Finds the keys that name the same files as before, with another content. It skips the values that `after` inherits.
void compare_files(std::vector<KeyChange>& out, const std::string& part, const Members& members, const void* before,
                   const void* after, const void* inherited) {
    for (const auto& row : members.keys()) {
        const auto& access = members.access(row);
        if (access.has_other_content == nullptr || !access.has_other_content(before, after)) continue;
        if (access.get(after) == access.get(inherited)) continue;
        out.push_back({part, std::string(row.key), "the former file", "the changed file",
                       access.impact.value_or(members.impact())});
    }
}

void compare_files(std::vector<KeyChange>& out, const VirtualService& before, const VirtualService& after) {
    compare_files(out, "", model::service_members(), &before, &after, model::service_members().defaults());

    std::map<std::string, const HttpRoute*> former;
    for (const auto& route : before.routes)
        former.emplace(name_of(route), &route);

    const auto usual = default_route(after);
    for (const auto& route : after.routes) {
        const auto found = former.find(name_of(route));
        if (found == former.end() || *found->second == route) continue;
        const auto old_entry = entry_of(before, *found->second);
        const auto new_entry = entry_of(after, route);
        compare_files(out, "route " + found->first, model::http_route_members(), &old_entry, &new_entry, &usual);
    }
}

// The servers lose the checks that their routes list.
VirtualService without_repeated_checks(VirtualService service) {
    std::map<ServerReference, const Pool*> pools;
    for (const auto& pool : service.pools)
        for (const auto& each : pool.servers)
            pools.emplace(ServerReference(each.host, each.endpoint()), &pool);

    for (auto& server : service.servers) {
        const auto found = pools.find({server.host, server.address});
        if (found != pools.end() && found->second->checks == server.checks) server.checks.clear();
    }
    if (service.added_servers == inherited_from(service)) service.added_servers.reset();
    return service;
}

}  // namespace

std::vector<KeyChange> changed_keys(const VirtualRouter* before, const VirtualRouter& after,
                                    std::span<const KindSpec> kinds, Audience reader) {
    return compare_flat(before, after, kinds, reader);
}
std::vector<KeyChange> changed_keys(const VirtualService* before, const VirtualService& after,
                                    std::span<const KindSpec> kinds, Audience reader) {
    if (before == nullptr) return compare_flat(before, without_repeated_checks(after), kinds, reader);
    auto out = compare_flat(before, after, kinds, reader);
    compare_files(out, *before, after);
    return out;
}
std::vector<KeyChange> changed_keys(const Config& before, const Config& after, Audience reader) {
    if (has_same_singletons(before, after) && before.sync_groups == after.sync_groups &&
        before.trackers == after.trackers && before.providers == after.providers)
        return {};
    auto out = compare_flat(&before, after, {}, reader);
    if (before.cluster.witness && after.cluster.witness)
        compare_files(out, "witness", witness_members(), &*before.cluster.witness, &*after.cluster.witness,
                      witness_members().defaults());

    const auto& rows = model::provider_members();
    for (const auto& provider : after.providers)
        if (const auto* former = find_provider(before.providers, provider.name))
            compare_files(out, "provider " + provider.name, rows, former, &provider, rows.defaults());
    return out;
}

std::string to_string(const KeyChange& change) {
    if (change.key.empty() && change.after.empty()) return "- " + change.part;
    if (change.key.empty() && change.after == kOnlyDefaults) return "+ " + change.part;
    if (change.key.empty()) return fmt::format("+ {}{}{}", change.part, change.part.empty() ? "" : " ", change.after);
    const auto shown = [](const std::string& text) { return text.empty() ? "default" : text; };
    return fmt::format("{}{}{}: {} -> {}{}", change.part, change.part.empty() ? "" : ": ", change.key,
                       shown(change.before), shown(change.after),
                       change.needs_restart ? " (only after a restart of lvsd)" : "");
}

Changes diff(const Config& before, const Config& after) {
    return {!has_same_singletons(before, after),         diff_named(before.routers, after.routers),
            diff_named(before.services, after.services), diff_named(before.sync_groups, after.sync_groups),
            diff_named(before.trackers, after.trackers), diff_named(before.providers, after.providers)};
}

std::string to_string(const Changes& changes) {
    std::string out = changes.global ? "global" : "";
    append(out, "routers", changes.routers);
    append(out, "services", changes.services);
    append(out, "sync groups", changes.sync_groups);
    append(out, "trackers", changes.trackers);
    append(out, "providers", changes.providers);
    return out.empty() ? "no change" : out;
}

}  // namespace lvs::config
