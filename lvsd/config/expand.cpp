// SPDX-License-Identifier: GPL-2.0-or-later
//
// Merges several files into one value, and puts groups and defaults into the services that use them. Copied entries
// keep their place, so an error in a group is reported in the group. In a service at layer 7, `servers` becomes a
// route.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <map>

#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

using Named = std::map<std::string, const Value*, std::less<>>;

// True if `table` has this key, or one that cannot be used together with it.
bool excludes(const Table& table, std::string_view key) {
    constexpr std::string_view kExclusive[][2] = {{"check", "checks"}, {"address", "addresses"}};
    if (find(table, key) != nullptr) return true;
    for (const auto& [one, other] : kExclusive) {
        if (key == one && find(table, other) != nullptr) return true;
        if (key == other && find(table, one) != nullptr) return true;
    }
    return false;
}

void merge(Table& table, const Value* from) {
    const auto* entries = from != nullptr ? std::get_if<Table>(&from->data) : nullptr;
    if (entries == nullptr) return;
    const auto own = table;
    for (const auto& entry : *entries)
        if (!excludes(own, entry.key)) table.push_back({entry.key, entry.place, entry.value, true});
}

// Whether the service's own `servers` or `groups` are a route. `defaults` is [service_defaults], or null.
bool has_default_route(const Table& service, const Value* defaults) {
    const auto has_own = [&service](std::string_view key) { return find(service, key) != nullptr; };
    const auto has = [&](std::string_view key) {
        return has_own(key) || (defaults != nullptr && find(std::get<Table>(defaults->data), key) != nullptr);
    };
    if (!has_own("servers") && !has_own("groups")) return false;
    if (has("routes") || has_own("host")) return true;

    // TLS means HTTPS, unless `forward` asks for layer 4. Inherited TLS does not, because the service may be a
    // database.
    const auto* acme = find(service, "acme");
    const auto* wants_acme = acme != nullptr ? std::get_if<bool>(&acme->value.data) : nullptr;
    const bool ends_tls = has_own("certificates") || (wants_acme != nullptr && *wants_acme);
    return ends_tls && !has("forward");
}

// Returns null if the table lacks this key, or has only inherited it.
const Entry* find_own(const Table& table, std::string_view key) {
    const auto* entry = find(table, key);
    return entry != nullptr && !entry->is_inherited ? entry : nullptr;
}

void erase_key(Table& table, std::string_view key) {
    std::erase_if(table, [key](const Entry& each) { return each.key == key; });
}

void move_own_key(Table& from, std::string_view key, Table& to) {
    const auto* entry = find_own(from, key);
    if (entry == nullptr) return;
    to.push_back(*entry);
    erase_key(from, key);
}

// Returns null if the service has no list of routes.
List* routes_in(Table& service) {
    const auto routes = std::ranges::find(service, std::string_view("routes"), &Entry::key);
    return routes != service.end() ? std::get_if<List>(&routes->value.data) : nullptr;
}

bool has_sni(const Value& route) {
    const auto* table = std::get_if<Table>(&route.data);
    return table != nullptr && find(*table, "sni") != nullptr;
}

class Expander {
public:
    explicit Expander(Report& report) : report_(report) {}

    Value run(std::vector<Value> files) {
        for (const auto& file : files)
            collect_groups(file);
        Value out{files.front().place, Table{}};
        for (auto& file : files)
            add_file(file, std::get<Table>(out.data));
        return out;
    }

private:
    // Checks the keys here, so that a group that nobody uses is checked, too.
    void collect_groups(const Value& file) {
        const auto* entry = find(std::get<Table>(file.data), "server_group");
        if (entry == nullptr) return;
        const auto* table = std::get_if<Table>(&entry->value.data);
        if (table == nullptr) {
            report_.add(entry->value.place,
                        fmt::format("`server_group` is {}, expected tables [server_group.NAME]", show(entry->value)));
            return;
        }

        for (const auto& each : *table) {
            if (!std::holds_alternative<Table>(each.value.data)) {
                report_.add(each.value.place, fmt::format("`{}` is {}, expected a table", each.key, show(each.value)));
                continue;
            }
            const auto header = fmt::format("[server_group.{}]", each.key);
            const auto [known, is_new] = groups_.emplace(each.key, &each.value);
            if (!is_new)
                report_.add(each.place, fmt::format("{} is already defined on {}; rename or remove one", header,
                                                    report_.where(known->second->place, each.place)));
            (void)read_fields(each.value, header, group_keys(), report_);
        }
    }

    // Returns the table [service_defaults] of this file, or null if it has none.
    const Value* service_defaults(const Value& file) {
        const auto* entry = find(std::get<Table>(file.data), "service_defaults");
        if (entry == nullptr) return nullptr;
        if (std::holds_alternative<Table>(entry->value.data)) {
            (void)read_fields(entry->value, "[service_defaults]", model::service_members().keys(), report_);
            return &entry->value;
        }
        report_.add(entry->value.place, fmt::format("`service_defaults` is {}, expected a table", show(entry->value)));
        return nullptr;
    }

    // Moves the file's entries into `out`. Groups and defaults are copied, because later services still use them.
    void add_file(Value& file, Table& out) {
        const auto* of_services = service_defaults(file);
        for (auto& entry : std::get<Table>(file.data)) {
            if (entry.key == "server_group" || entry.key == "service_defaults") {
                join(out, entry);
                continue;
            }
            if (entry.key == "virtual_service" && std::holds_alternative<Table>(entry.value.data))
                for (auto& service : std::get<Table>(entry.value.data))
                    expand_service(service.value, of_services);
            join(out, std::move(entry));
        }
    }

    // Sections with the same name in several files become one. Two objects with the same name are an error.
    void join(Table& out, Entry entry) {
        const auto there = std::ranges::find(out, entry.key, &Entry::key);
        const bool per_file = entry.key == "include" || entry.key == "service_defaults";
        if (there == out.end()) {
            out.push_back(std::move(entry));
            return;
        }
        if (per_file) return;

        auto* known = std::get_if<Table>(&there->value.data);
        auto* more = std::get_if<Table>(&entry.value.data);
        if (known == nullptr) return;  // the first one is reported when it is read
        if (more == nullptr) {
            if (entry.key != "server_group")  // collect_groups() has reported it
                report_.add(entry.value.place,
                            fmt::format("`{}` is {}, expected a table", entry.key, show(entry.value)));
            return;
        }

        auto& names = names_[entry.key];
        if (names.empty())
            for (const auto& each : *known)
                names.emplace(each.key, each.place);

        for (auto& each : *more) {
            const auto [at, fresh] = names.emplace(each.key, each.place);
            if (fresh)
                known->push_back(std::move(each));
            else if (entry.key != "server_group")  // collect_groups() has reported it
                report_.add(each.place, fmt::format("`{}` is already defined on {}; rename or remove one", each.key,
                                                    report_.where(at->second, each.place)));
        }
    }

    void expand_service(Value& value, const Value* of_services) {
        auto* service = std::get_if<Table>(&value.data);
        if (service == nullptr) return;

        if (has_default_route(*service, of_services)) {
            merge(*service, of_services);
            add_default_route(*service);
        } else {
            add_group_keys(*service, of_services);
            merge(*service, of_services);
            add_groups(*service);
        }

        if (const auto* host = find(*service, "host"))
            report_.add(host->place,
                        "`host` works only beside `servers` or `groups`, in a service without `routes`; "
                        "write it there, or in a route");
        if (auto* routes = routes_in(*service))
            for (auto& route : *routes)
                expand_route(route);
    }

    // Moves the service's own `servers` and `groups` into a last route, which gets what no other route takes.
    void add_default_route(Table& service) {
        Table route;
        move_own_key(service, "servers", route);
        move_own_key(service, "groups", route);
        const auto place = route.front().place;
        replace_groups(route, service);

        // Beside other routes, one with a host would win against those with only a path, and lead around their rules.
        if (find(service, "routes") == nullptr) {
            move_own_key(service, "host", route);
            service.push_back({"routes", place, {place, List{}}});
        }

        auto* routes = routes_in(service);
        if (routes == nullptr) return;  // build() reports the error
        if (std::ranges::any_of(*routes, has_sni)) route.push_back({"sni", place, {place, std::string("*")}});
        routes->push_back({place, std::move(route)});
    }

    // A route has no key `groups`. So one group becomes its `group`, and several give it their servers.
    void replace_groups(Table& route, const Table& service) {
        const auto* entry = find(route, "groups");
        if (entry == nullptr) return;
        const auto groups = *entry;
        erase_key(route, "groups");

        const bool is_valid = read_value(*model::service_members().find("groups"), groups.value, report_).has_value();
        const auto names = is_valid ? std::get<List>(groups.value.data) : List{};
        if (names.size() != 1) {
            check_several_groups(names);
            add_groups(route, groups, names);
            return;
        }

        // As in a service without routes, a key beside `groups` counts before that of the group.
        route.push_back({"group", groups.place, names.front()});
        const auto* group = group_named(names.front());
        for (const auto* key : {"scheduler", "check", "checks"}) {
            const auto* own = find_own(service, key);
            if (own != nullptr && group != nullptr && excludes(*group, key)) route.push_back(*own);
        }
    }

    // A route names one group, a service several.
    void expand_route(Value& value) {
        auto* route = std::get_if<Table>(&value.data);
        if (route == nullptr) return;
        if (const auto* group = find(*route, "group");
            group && std::holds_alternative<std::string>(group->value.data)) {
            const auto name = group->value;
            add_groups(*route, *group, {name});
            copy_keys(*route, name, {"scheduler", "check", "checks"});
        }
    }

    // Null: there is no such group.
    const Table* group_named(const Value& name) const {
        const auto* text = std::get_if<std::string>(&name.data);
        const auto found = text != nullptr ? groups_.find(*text) : groups_.end();
        return found != groups_.end() ? &std::get<Table>(found->second->data) : nullptr;
    }

    void copy_keys(Table& owner, const Value& name, std::initializer_list<std::string_view> keys) const {
        const auto* group = group_named(name);
        if (group == nullptr) return;
        Table more;
        for (const auto key : keys)
            if (const auto* entry = find(*group, key); entry && !excludes(owner, key)) more.push_back(*entry);
        owner.insert(owner.end(), more.begin(), more.end());
    }

    // The keys of a group count before [service_defaults], which may also name the group.
    void add_group_keys(Table& service, const Value* of_services) {
        const auto* groups = find(service, "groups");
        if (groups == nullptr && of_services != nullptr) groups = find(std::get<Table>(of_services->data), "groups");
        if (groups == nullptr || !std::holds_alternative<List>(groups->value.data)) return;
        const auto names = std::get<List>(groups->value.data);
        if (names.size() == 1)
            copy_keys(service, names.front(), {"scheduler", "persistence", "check", "checks"});
        else
            check_several_groups(names);
    }

    void check_several_groups(const List& names) {
        for (const auto& name : names)
            if (const auto* group = group_named(name); group != nullptr && group->size() > 1)
                report_.add(name.place, fmt::format("group {} has more keys than `servers`, so it must be the only one "
                                                    "here; move those keys into the service",
                                                    show(name)));
    }

    void add_groups(Table& service) {
        const auto* groups = find(service, "groups");
        const auto* names = groups != nullptr ? std::get_if<List>(&groups->value.data) : nullptr;
        if (names != nullptr) add_groups(service, *groups, *names);
    }

    // `from` and `names` can be in `owner`, which gets the servers.
    void add_groups(Table& owner, const Entry& from, const List& names) {
        const auto place = from.place;
        List servers;
        for (const auto& item : names) {
            const auto* name = std::get_if<std::string>(&item.data);
            if (name == nullptr) continue;  // build() reports the error
            const auto found = groups_.find(*name);
            if (found == groups_.end()) {
                report_.add(item.place, fmt::format("there is no [server_group.{}]", *name));
                continue;
            }
            const auto* list = find(std::get<Table>(found->second->data), "servers");
            const auto* more = list != nullptr ? std::get_if<List>(&list->value.data) : nullptr;
            if (more != nullptr) servers.insert(servers.end(), more->begin(), more->end());
        }

        const auto there = std::ranges::find(owner, std::string_view("servers"), &Entry::key);
        if (there == owner.end()) {
            owner.push_back({"servers", place, {place, std::move(servers)}});
        } else if (auto* own = std::get_if<List>(&there->value.data)) {
            own->insert(own->end(), servers.begin(), servers.end());
        }
    }

    Report& report_;
    Named groups_;
    std::map<std::string, std::map<std::string, Place>> names_;
};

IpAddress plus(const IpAddress& address, std::uint32_t offset) {
    std::array<std::uint8_t, 16> bytes{};
    const auto from = address.bytes();
    std::copy(from.begin(), from.end(), bytes.begin());
    std::uint64_t carry = offset;
    for (std::size_t i = from.size(); i-- > 0 && carry != 0;) {
        carry += bytes.at(i);
        bytes.at(i) = static_cast<std::uint8_t>(carry & 0xffU);
        carry >>= 8U;
    }
    return IpAddress::from_bytes(std::span(bytes).first(from.size()));
}

}  // namespace

Value expand(std::vector<Value> files, Report& report) {
    return Expander(report).run(std::move(files));
}

std::optional<std::vector<model::VirtualPorts>> parse_virtual_ports(std::string_view text, model::Protocol usual,
                                                                    std::size_t max) {
    auto protocol = usual;
    if (const auto slash = text.rfind('/'); slash != std::string_view::npos) {
        const auto named =
            std::ranges::find(model::kProtocols, text.substr(slash + 1), [](const auto& word) { return word.text; });
        if (named == model::kProtocols.end()) return std::nullopt;
        protocol = named->value;
        text = text.substr(0, slash);
    }

    const auto colon = text.rfind(':');
    if (colon == std::string_view::npos) return std::nullopt;
    auto hosts = text.substr(0, colon);
    const auto ports = text.substr(colon + 1);
    if (hosts.starts_with('[') && hosts.ends_with(']')) hosts = hosts.substr(1, hosts.size() - 2);

    const auto split = [](std::string_view range) {
        const auto dash = range.find('-');
        return std::pair(range.substr(0, dash), dash == std::string_view::npos ? range : range.substr(dash + 1));
    };
    const auto [host_first, host_last] = split(hosts);
    const auto [port_first, port_last] = split(ports);
    const auto first = IpAddress::parse(host_first), last = IpAddress::parse(host_last);
    const auto low = parse_number(port_first), high = parse_number(port_last);
    if (!first || !last || !low || !high || *high > 65535 || *low > *high) return std::nullopt;
    if (first->family() != last->family() || *last < *first) return std::nullopt;
    if (first->is_v6() != text.starts_with('[')) return std::nullopt;
    if (*low == 0 && *high != 0) return std::nullopt;

    const auto first_port = static_cast<std::uint16_t>(*low);
    const auto last_port = static_cast<std::uint16_t>(*high == *low ? 0 : *high);
    std::vector<model::VirtualPorts> all;
    for (std::uint32_t i = 0; i < max; ++i) {
        const auto address = plus(*first, i);
        all.push_back({{address, first_port}, protocol, last_port});
        if (address == *last) return all;
    }
    return std::nullopt;
}

}  // namespace lvs::config
