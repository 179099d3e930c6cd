// SPDX-License-Identifier: GPL-2.0-or-later
//
// Value tree -> Draft: the file as objects. This file checks each object alone; validate.cpp checks them together.
// Every function goes on after an error, so that one run finds all errors.
#include <fmt/core.h>

#include <algorithm>

#include "lvsd/config/build_check.hpp"
#include "lvsd/config/model/listed_servers.hpp"
#include "lvsd/config/model/tcp_proxy.hpp"

namespace lvs::config {
namespace {

// ---- services ---------------------------------------------------------------------------------------------

class ServiceBuilder {
public:
    ServiceBuilder(std::span<const KindSpec> kinds, const ReadFile& read_file, ServerGroups groups, Report& report)
        : groups_(std::move(groups)), files_(read_file), checks_(kinds, files_, report), report_(report) {}

    // Only a service that has been read shows its data plane, and so the defaults that apply to it.
    ServiceDraft build(const std::string& name, const Value& value) {
        auto out = read_service(name, value);
        if (auto table = without_foreign_defaults(out)) {
            out = read_service(name, *table);
            out.table = std::move(table);
        }
        return out;
    }

private:
    ServiceDraft read_service(const std::string& name, const Value& value) {
        where_ = fmt::format("[virtual_service.{}]", name);
        ServiceDraft draft;
        draft.service.name = name;
        draft.fields = read_object(&draft.service, model::service_members(), value, where_, report_);
        check_command(draft.fields, "notify", draft.service.notify, report_);

        read_match(draft);
        if (!draft.fields.given("persistence_prefix") || draft.fields.is_wrong("persistence_prefix"))
            draft.service.persistence_prefix = draft.service.family == Family::ipv4 ? 32 : 128;
        settle(draft.service.tunnel);
        if (!draft.fields.given("scheduler"))
            draft.service.scheduler = model::default_scheduler(draft.fields.given("routes"), draft.service.one_packet);
        RouteValues(draft.fields, files_, report_).read(draft.service);

        const auto& ports = draft.service.ports;
        checks_.follow(ports.empty() ? "" : to_string(ports.front().protocol));
        draft.checks = checks_.read(draft.fields, where_).value_or(std::vector<CheckDraft>{});
        read_servers(draft);
        draft.service.maps_range = draft.service.has_range() && has_server_with_port(draft);

        draft.service.plane = plane_of(draft);
        if (draft.service.runs_on(Planes::tcp) && !draft.fields.given("stream_timeout"))
            draft.service.proxy.stream_timeout = {};
        take_group(draft, groups_, report_);
        return draft;
    }

    static bool has_server_with_port(const ServiceDraft& draft) {
        const auto has_port = [](const ServerDraft& each) { return each.address_known && !each.server.follows_port; };
        return std::ranges::any_of(draft.servers, has_port) || (draft.sorry_server && has_port(*draft.sorry_server));
    }

    static DataPlane plane_of(const ServiceDraft& draft) {
        if (draft.fields.given("routes") && draft.routes.empty()) return HttpPlane{};  // they could not be read

        model::ServerTraits traits;
        const auto add = [&](const ServerDraft& each) {
            traits.has_other_family |= each.address_known && !draft.service.has(each.server.address.address.family());
            traits.has_other_method |= each.server.forward != forward_of(draft.service);
        };
        std::ranges::for_each(draft.servers, add);
        if (draft.sorry_server) add(*draft.sorry_server);
        add(draft.added_servers);
        traits.has_other_family |= family_without_servers(draft).has_value();
        return resolve_plane(draft.service, traits);
    }

    void read_match(ServiceDraft& out) {
        const auto& fields = out.fields;
        const bool one = fields.given("address");
        const bool many = fields.given("addresses");
        const bool address = one || many;
        const bool mark = fields.given("fwmark");

        if (!address && !mark) report_.add(fields.place, where_ + " needs one of `address`, `addresses` and `fwmark`");
        if (address && mark)
            report_.add(fields.place_of("fwmark"),
                        "`address` and `fwmark` cannot be used together; remove one of them");
        if (one && many)
            report_.add(fields.place_of("addresses"),
                        "`address` and `addresses` cannot be used together; remove one of them");
        if (address == mark || (one && many)) return;

        const auto misplaced = address ? "family" : "protocol";
        if (fields.given(misplaced))
            report_.add(fields.place_of(misplaced),
                        fmt::format("`{}` works with `{}` only; remove it", misplaced, address ? "fwmark" : "address"));

        if (const auto* endpoint = fields.get<Endpoint>("address")) {
            const auto& text = std::get<std::string>(find(*fields.table, "address")->value.data);
            set_addresses(out.service,
                          as_ipv4_wildcard(text) ? model::wildcards(endpoint->port) : std::vector{*endpoint});
            out.service.family = endpoint->address.family();
            out.match_known = true;
        }
        if (fields.get<std::vector<std::string>>("addresses")) read_addresses(out);
        if (const auto* number = fields.get<std::int64_t>("fwmark")) read_mark(out, *number);
    }

    using PortList = std::vector<model::VirtualPorts>;

    static std::optional<PortList> read_ports(const std::string& text, Protocol usual, std::size_t max) {
        const auto wildcard = as_ipv4_wildcard(text);
        if (!wildcard) return parse_virtual_ports(text, usual, max);

        auto both = parse_virtual_ports(*wildcard, usual, max / 2);
        if (!both) return std::nullopt;
        auto of_ipv6 = both->front();
        of_ipv6.first = model::wildcards(of_ipv6.first.port).back();
        both->push_back(of_ipv6);
        return both;
    }

    void read_addresses(ServiceDraft& out) {
        PortList all;
        for (const auto& item : std::get<List>(find(*out.fields.table, "addresses")->value.data)) {
            const auto& text = std::get<std::string>(item.data);
            const auto ports = read_ports(text, out.service.default_protocol, model::kMaxEntries - all.size());
            if (!ports) {
                report_.add(
                    item.place,
                    fmt::format(
                        "`addresses` contains {}, expected an address with port or a range such as "
                        "\"192.0.2.1-192.0.2.4:80-82/udp\"; a range must rise, and {} items in total are allowed",
                        in_quotes(text), model::kMaxEntries));
                return;
            }
            all.insert(all.end(), ports->begin(), ports->end());
        }

        out.service.family = all.front().first.address.family();
        out.service.ports = std::move(all);
        out.match_known = true;
    }

    static void read_mark(ServiceDraft& out, std::int64_t number) {
        out.service.fwmark = Fwmark::make(number).value();
        const auto* family = out.fields.get<std::string>("family");
        out.match_known = family || !out.fields.given("family");
        out.service.family = family && *family == "ipv6" ? Family::ipv6 : Family::ipv4;
    }

    // Only gue tunnels have a port.
    static void settle(Tunnel& tunnel) {
        if (tunnel.type != TunnelType::gue) tunnel.port = 0;
    }

    void read_servers(ServiceDraft& out) {
        short_server_ = {};
        auto& defaults = short_server_.server;
        defaults = inherited_from(out.service);
        defaults.upper_threshold = static_cast<std::uint32_t>(out.fields.get_or("upper_threshold", std::int64_t{0}));
        defaults.lower_threshold = static_cast<std::uint32_t>(out.fields.get_or("lower_threshold", std::int64_t{0}));
        short_server_.forward_known = !out.fields.is_wrong("forward");

        if (const auto* sorry = find(*out.fields.table, "sorry_server"))
            out.sorry_server = read_server(sorry->value, out);
        if (out.sorry_server && out.sorry_server->server.source != model::ServerSource::file)
            report_.add(out.sorry_server->place,
                        "`sorry_server` is one server, so it cannot have `srv` or `from`; write `address`");

        out.added_servers = read_added_servers(*out.fields.table);
        read_routes(out);

        const auto* list = servers_in(*out.fields.table);
        if (list == nullptr) return;
        out.servers.reserve(list->size());
        for (const auto& item : *list)
            if (auto server = read_server(item, out)) out.servers.push_back(std::move(*server));
    }

    ServerDraft read_added_servers(const Table& service) {
        auto draft = short_server_;
        const auto* entry = find(service, "added_servers");
        if (entry == nullptr) return draft;

        const auto* table = std::get_if<Table>(&entry->value.data);
        const auto has = [table](std::string_view key) { return find(*table, key) != nullptr; };
        if (table == nullptr || has("address") || has("srv") || has("from") || has("family")) {
            report_.add(
                entry->value.place,
                fmt::format("`added_servers` {}, expected {}", table ? "has an address" : "is " + show(entry->value),
                            expectation(spec_of(model::service_members().keys(), "added_servers"))));
            return draft;
        }

        // A server needs an `address`, so the table is read with a placeholder.
        auto server = entry->value;
        std::get<Table>(server.data).push_back({"address", server.place, {server.place, std::string("0.0.0.0")}});
        const auto name = fmt::format("server in {}", where_);
        const auto fields = read_object(&draft.server, model::server_members(), server, name, report_);
        settle(draft.server.tunnel);
        draft.keys = plane_keys(model::server_members(), fields);
        const auto* family = fields.get<std::string>("family");
        if (family != nullptr && draft.address_known && (*family == "ipv6") != draft.server.address.address.is_v6())
            report_.add(fields.place_of("family"), "`family` is only for a server with a host name; remove it");

        draft.checks = checks_.read(fields, name);
        return draft;
    }

    // Null: there are none, or no valid list.
    const List* servers_in(const Table& owner) {
        const auto* entry = find(owner, "servers");
        if (!entry) return nullptr;
        const auto& spec = spec_of(model::service_members().keys(), "servers");
        const auto* list = std::get_if<List>(&entry->value.data);
        if (list && list->size() <= static_cast<std::size_t>(spec.max)) return list;
        report_.add(entry->value.place,
                    fmt::format("`servers` {}, expected {}", list ? "has too many items" : "is " + show(entry->value),
                                expectation(spec)));
        return nullptr;
    }

    void read_routes(ServiceDraft& out) {
        const auto& spec = spec_of(model::service_members().keys(), "routes");
        each_item(out.fields, spec, where_, report_, [&](const Value& given, std::string_view where) {
            const auto& table = *out.route_tables.emplace_back(std::make_shared<const Value>(given));
            auto entry = default_route(out.service);
            auto fields = read_object(&entry, model::http_route_members(), table, where, report_);
            RouteValues(fields, files_, report_).read(entry);
            if (const auto* name = fields.get<std::string>("group"); name != nullptr && groups_.contains(*name))
                entry.pool.group = groups_.at(*name);

            auto checks = checks_.read(fields, where);
            const auto header = entry.route.settings.proxy_protocol;
            if (header && !checks && !out.checks.empty()) checks = out.checks;
            if (header && checks) inherit_proxy_protocol(*checks, *header, checks_.kinds());
            if (checks) entry.pool.checks = checks_in(*checks);

            const List none;
            const auto* list = servers_in(*fields.table);
            for (const auto& item : list != nullptr ? *list : none)
                if (auto server = read_server(item, out)) {
                    if (!server->checks) server->checks = checks;
                    if (header && server->checks) inherit_proxy_protocol(*server->checks, *header, checks_.kinds());
                    add_server(out, entry.pool, std::move(*server), report_);
                }

            add_route(out.service, std::move(entry));
            out.routes.push_back(std::move(fields));
        });
        number_routes(out.service.routes);
    }

    std::optional<ServerDraft> read_server(const Value& value, const ServiceDraft& service) {
        ServerDraft draft;
        const auto* table = std::get_if<Table>(&value.data);
        if (table != nullptr && find(*table, "srv") != nullptr) return read_srv(value, service);
        if (table != nullptr && find(*table, "from") != nullptr) return read_from(value, service);
        if (const auto* named = name_in(value)) return read_named(value, *named, service);

        if (std::holds_alternative<std::string>(value.data)) {  // the short form: only the address
            draft = short_server_;
            draft.place = value.place;
            fill_address(draft, read_value(spec_of(model::server_members().keys(), "address"), value, report_),
                         service);
            return draft;
        }
        if (table == nullptr) {
            report_.add(value.place,
                        fmt::format("a server is {}, expected {}", show(value),
                                    expectation(spec_of(model::service_members().keys(), "sorry_server"))));
            return std::nullopt;
        }

        const auto name = fmt::format("server in {}", where_);
        draft = short_server_;
        const auto fields = read_object(&draft.server, model::server_members(), value, name, report_);
        settle(draft.server.tunnel);
        draft.keys = plane_keys(model::server_members(), fields);
        draft.place = fields.place_of("address");
        if (fields.given("forward")) draft.forward_known = !fields.is_wrong("forward");

        const auto address = fields.values.find("address");
        fill_address(draft, address != fields.values.end() ? std::optional(address->second) : std::nullopt, service);
        draft.checks = checks_.read(fields, name);
        return draft;
    }

    // The address of a server whose name is to be looked up; null: it has none.
    static const std::string* name_in(const Value& value) {
        const auto* table = std::get_if<Table>(&value.data);
        const auto* address = table != nullptr ? find(*table, "address") : nullptr;
        const auto* text = std::get_if<std::string>(address != nullptr ? &address->value.data : &value.data);
        return text != nullptr && parse_host_name(*text) ? text : nullptr;
    }

    // Returns the address that stands for a host name until it is looked up: 0.0.0.0 or ::, by the server's `family`.
    static IpAddress placeholder_for(const Value& server, const ServiceDraft& service) {
        const auto* table = std::get_if<Table>(&server.data);
        const auto* entry = table != nullptr ? find(*table, "family") : nullptr;
        const auto* family = entry != nullptr ? std::get_if<std::string>(&entry->value.data) : nullptr;
        const bool is_v6 = family != nullptr ? *family == "ipv6" : service.service.family == Family::ipv6;
        return is_v6 ? *IpAddress::parse("::") : IpAddress();
    }

    // Reads a server that has a host name, with 0.0.0.0 or :: in place of the name.
    std::optional<ServerDraft> read_named(const Value& value, const std::string& text, const ServiceDraft& service) {
        const auto host = *parse_host_name(text);
        const auto nowhere = placeholder_for(value, service);
        const auto address = host.port ? to_string(Endpoint{nowhere, *host.port}) : to_string(nowhere);

        Value numeric = value;
        if (auto* table = std::get_if<Table>(&numeric.data))
            std::ranges::find(*table, "address", &Entry::key)->value.data = address;
        else
            numeric.data = address;

        auto draft = read_server(numeric, service);
        if (draft) draft->server.host = host.name;
        return draft;
    }

    // Reads a server whose `key` names a list, and that must not have the `excluded` keys. The key's value becomes
    // RealServer::host. Port 1 stands for the ports in the list.
    std::optional<ServerDraft> read_list_entry(Value value, std::string_view key, model::ServerSource source,
                                               std::initializer_list<std::string_view> excluded,
                                               const ServiceDraft& service) {
        auto& table = std::get<Table>(value.data);
        auto& entry = *std::ranges::find(table, key, &Entry::key);
        const auto name = read_value(spec_of(model::server_members().keys(), key), entry.value, report_);
        if (!name) return std::nullopt;

        for (const auto other : excluded)
            if (const auto* given = find(table, other)) {
                report_.add(given->place,
                            fmt::format("`{}` and `{}` cannot be used together; remove one of them", key, other));
                return std::nullopt;
            }

        entry.key = "address";
        entry.value.data = to_string(placeholder_for(value, service));
        auto draft = read_server(value, service);

        auto& server = draft.value().server;
        server.host = std::get<std::string>(*name);
        server.source = source;
        if (takes_listed_ports(server)) {
            server.address.port = 1;
            server.follows_port = false;
        }
        return draft;
    }

    std::optional<ServerDraft> read_srv(const Value& value, const ServiceDraft& service) {
        return read_list_entry(value, "srv", model::ServerSource::srv, {"address", "from", "weight", "cookie"},
                               service);
    }

    // validate_providers() judges the name of the list, because that depends on the kind of the provider.
    std::optional<ServerDraft> read_from(Value value, const ServiceDraft& service) {
        auto& table = std::get<Table>(value.data);
        const auto* name = find(table, "name");
        const auto* text = name != nullptr ? std::get_if<std::string>(&name->value.data) : nullptr;
        if (text == nullptr) {
            report_.add(name != nullptr ? name->value.place : value.place,
                        "`from` needs the `name` of a list as a string, such as name = \"web\"");
            return std::nullopt;
        }

        const auto list = *text;
        std::erase_if(table, [](const Entry& each) { return each.key == "name"; });
        auto draft =
            read_list_entry(std::move(value), "from", model::ServerSource::provider, {"address", "cookie"}, service);
        if (draft) draft->server.host += '/' + list;
        return draft;
    }

    static void fill_address(ServerDraft& out, const std::optional<ParamValue>& address, const ServiceDraft& service) {
        const auto* with_port = address ? std::get_if<Endpoint>(&*address) : nullptr;
        const auto* without = address ? std::get_if<IpAddress>(&*address) : nullptr;
        const auto* virtual_address = service.service.first_address();
        if (with_port) out.server.address = *with_port;
        if (without) out.server.address = {*without, virtual_address ? virtual_address->port : std::uint16_t{0}};
        out.server.follows_port = without && service.service.has_port_besides(out.server.address.port);
        out.address_known = (with_port || without) && service.match_known;
    }

    ServerGroups groups_;
    NamedFiles files_;
    CheckBuilder checks_;
    Report& report_;
    ServerDraft short_server_;  // a server of this service for which the file gives only the address
    std::string where_;
};

// Finds the errors in checks that no service has taken from its group.
void read_group_checks(const Value& root, std::span<const KindSpec> kinds, const ReadFile& read_file, Report& report) {
    const auto* section = find(std::get<Table>(root.data), "server_group");
    const auto* groups = section != nullptr ? std::get_if<Table>(&section->value.data) : nullptr;
    if (groups == nullptr) return;

    NamedFiles files(read_file);
    CheckBuilder checks(kinds, files, report);
    for (const auto& each : *groups) {
        Fields fields;
        fields.table = std::get_if<Table>(&each.value.data);
        (void)checks.read(fields, fmt::format("[server_group.{}]", each.key));
    }
}

// ---- routers and the whole --------------------------------------------------------------------------------

// settle_section() checks the rules that the rows of a section cannot express. These sections have none.
void settle_section(Global& /*out*/, const Fields& /*fields*/, Report& /*report*/) {}
void settle_section(Sync& /*out*/, const Fields& /*fields*/, Report& /*report*/) {}

void settle_section(Notify& out, const Fields& fields, Report& report) {
    check_command(fields, "command", out.command, report);
}

void settle_section(Cluster& out, const Fields& fields, Report& report) {
    for (const auto& peer : out.peers)
        if (!IpAddress::parse(peer))
            report.add(fields.place_of("peers"),
                       fmt::format("`peers` contains {}, expected addresses such as \"10.0.0.3\"", in_quotes(peer)));
    if (!out.key_file.empty() && !out.key_file.starts_with('/'))
        report.add(fields.place_of("key_file"),
                   fmt::format("`key_file` is {}, expected the absolute path of a file", in_quotes(out.key_file)));
}

void settle_section(Announcing& out, const Fields& fields, Report& report) {
    constexpr std::uint32_t kDefault = 253, kLocal = 255;  // RT_TABLE_DEFAULT, RT_TABLE_MAIN, RT_TABLE_LOCAL
    if (out.table && *out.table >= kDefault && *out.table <= kLocal)
        report.add(fields.place_of("table"),
                   fmt::format("`table` is {}, a table that the kernel uses; choose another such as 112", *out.table));
}

// Reads a section of each_singleton(), and reports an unknown one.
void build_singleton(const Entry& entry, Config& out, const ReadFile& read_file, Report& report) {
    std::vector<std::string_view> known;
    each_singleton([&](std::string_view name, const Members& members, auto member) {
        known.push_back(name);
        if (name != entry.key) return;
        if (!std::holds_alternative<Table>(entry.value.data)) {
            report.add(entry.value.place, fmt::format("`{}` is {}, expected a table", name, show(entry.value)));
            return;
        }

        const auto fields = read_object(&(out.*member), members, entry.value, fmt::format("[{}]", name), report);
        NamedFiles files(read_file);
        RouteValues(fields, files, report).read_files(members, &(out.*member));
        settle_section(out.*member, fields, report);
    });

    known.insert(known.end(), {"virtual_router", "virtual_service", "sync_group", "tracker", "provider", "server_group",
                               "service_defaults", "include", "director"});
    if (std::ranges::find(known, std::string_view(entry.key)) != known.end()) return;
    const auto hint = hint_for_key(entry.key, known);
    report.add(entry.place, fmt::format("unknown section or key {}{}", in_quotes(entry.key), hint));
}

// [cluster] is the only one of these sections with a table in it.
void build_cluster(const Entry& entry, const ReadFile& read_file, Draft& out, Report& report) {
    auto rest = entry;
    const auto* table = std::get_if<Table>(&entry.value.data);
    if (const auto* witness = table != nullptr ? find(*table, "witness") : nullptr) {
        build_witness(witness->value, read_file, out, report);
        std::erase_if(std::get<Table>(rest.value.data), [](const Entry& each) { return each.key == "witness"; });
    }
    build_singleton(rest, out.config, read_file, report);
}

// Appends build_one(name, table, report) to `out` for each [section.NAME].
template <class T, class BuildOne>
void build_named(const Entry& section, std::vector<T>& out, Report& report, BuildOne build_one) {
    const auto* objects = std::get_if<Table>(&section.value.data);
    if (objects == nullptr) {
        report.add(section.value.place,
                   fmt::format("`{}` is {}, expected tables [{}.NAME]", section.key, show(section.value), section.key));
        return;
    }

    out.reserve(objects->size());
    for (const auto& entry : *objects) {
        const bool good_name = !entry.key.empty() && entry.key.size() <= kMaxName && consists_of(entry.key, kNameChars);
        if (!good_name)
            report.add(entry.place, fmt::format("{} is not a valid name, expected 1 to {} characters from [{}]",
                                                in_quotes(entry.key), kMaxName, kNameChars));

        if (std::holds_alternative<Table>(entry.value.data))
            out.push_back(build_one(entry.key, entry.value, report));
        else
            report.add(entry.value.place, fmt::format("`{}` is {}, expected a table [{}.NAME]", entry.key,
                                                      show(entry.value), section.key));
    }
}

}  // namespace

RealServer inherited_from(const VirtualService& service) {
    RealServer out;
    out.forward = forward_of(service);
    out.require = service.require;
    out.resolve = service.resolve;
    out.name_servers = service.name_servers;
    out.tunnel = service.tunnel;
    return out;
}

Draft build(const Value& root, std::span<const KindSpec> kinds, const ReadFile& read_file, Report& report) {
    Draft draft;
    for (const auto& entry : std::get<Table>(root.data)) {
        if (entry.key == "virtual_router") {
            build_named(entry, draft.routers, report, build_router);
        } else if (entry.key == "virtual_service") {
            ServiceBuilder builder(kinds, read_file, read_groups(root), report);
            build_named(entry, draft.services, report,
                        [&builder](const std::string& name, const Value& value, Report&) {
                            return builder.build(name, value);
                        });
        } else if (entry.key == "sync_group") {
            build_named(entry, draft.sync_groups, report, build_sync_group);
        } else if (entry.key == "tracker") {
            build_named(entry, draft.trackers, report, [&](const std::string& name, const Value& value, Report&) {
                return build_tracker(name, value, kinds, read_file, report);
            });
        } else if (entry.key == "provider") {
            build_named(entry, draft.config.providers, report,
                        [&](const std::string& name, const Value& value, Report&) {
                            return build_provider(name, value, read_file, report);
                        });
        } else if (entry.key == "cluster") {
            build_cluster(entry, read_file, draft, report);
        } else if (entry.key == "unsafe_import") {
            report.add(entry.place,
                       "the import could not translate a protection, so this file may admit more than the original; "
                       "resolve each comment with UNSAFE, then remove `unsafe_import`");
        } else {
            build_singleton(entry, draft.config, read_file, report);
        }
    }

    read_group_checks(root, kinds, read_file, report);
    return draft;
}

namespace {

RealServer plain(ServerDraft&& draft, const Checks& of_service) {
    draft.server.checks = draft.checks ? checks_in(*draft.checks) : of_service;
    return std::move(draft.server);
}

VirtualService plain(ServiceDraft&& draft) {
    const auto checks = checks_in(draft.checks);
    auto& service = draft.service;
    service.servers.reserve(draft.servers.size());
    for (auto& server : draft.servers)
        service.servers.push_back(plain(std::move(server), checks));
    if (draft.sorry_server) service.sorry_server = plain(std::move(*draft.sorry_server), {});

    settle_route_checks(service, checks);
    settle_route_weights(service);
    merge_pools(service);
    set_added_servers(service, plain(std::move(draft.added_servers), checks));
    return std::move(service);
}

}  // namespace

Config finish(Draft&& draft) {
    Config config = std::move(draft.config);
    for (auto& router : draft.routers)
        config.routers.push_back(std::move(router.router));
    for (auto& group : draft.sync_groups)
        config.sync_groups.push_back(std::move(group.group));
    for (auto& tracker : draft.trackers)
        config.trackers.push_back(std::move(tracker.tracker));

    config.services.reserve(draft.services.size());
    for (auto& service : draft.services)
        config.services.push_back(plain(std::move(service)));
    return config;
}

}  // namespace lvs::config
