// SPDX-License-Identifier: GPL-2.0-or-later
//
// Config -> TOML, with every value written out or in brief. parse() of the result gives the same Config. The lists of
// members say which keys there are. If all servers of a service have the same checks, the service has them in the
// result.
#include <fmt/core.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "lvsd/base/hash.hpp"
#include "lvsd/config/model/listed_servers.hpp"
#include "lvsd/config/model/proxy_values.hpp"
#include "lvsd/config/model/tcp_proxy.hpp"
#include "lvsd/config/model/weight_zero.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

template <class Items, class Print>
std::string toml_list(const Items& items, Print print) {
    std::string out = "[";
    for (const auto& item : items)
        out += (out.size() > 1 ? ", " : "") + print(item);
    return out + ']';
}

std::string status(const StatusRange& range) {
    return range.first == range.last ? fmt::format("{}", range.first)
                                     : fmt::format("\"{}-{}\"", range.first, range.last);
}

struct ValuePrinter {
    std::string operator()(const std::string& value) const { return toml_text(value); }
    std::string operator()(const FileText& value) const { return toml_text(value.path); }
    std::string operator()(bool value) const { return value ? "true" : "false"; }
    std::string operator()(std::int64_t value) const { return fmt::format("{}", value); }
    std::string operator()(const std::vector<std::string>& value) const { return toml_list(value, toml_text); }
    std::string operator()(const std::vector<Prefix>& value) const { return toml_list(value, toml_text_of<Prefix>); }
    std::string operator()(const std::vector<StatusRange>& value) const { return toml_list(value, status); }
    template <class T>
    std::string operator()(const T& value) const {
        return toml_text_of(value);
    }
};

// A value outside the limits of its key means that the key is not set: port 0, no name, no program.
bool is_absent(const KeySpec& key, const ParamValue& value) {
    if (const auto* text = std::get_if<std::string>(&value); text != nullptr && !key.choices.empty())
        return text->empty();
    if (key.min < 1) return false;
    if (const auto* text = std::get_if<std::string>(&value)) return text->empty();
    if (const auto* number = std::get_if<std::int64_t>(&value)) return *number == 0;
    const auto* list = std::get_if<std::vector<std::string>>(&value);
    return list != nullptr && list->empty();
}

using Settings = std::vector<std::pair<std::string_view, std::string>>;  // keys and their printed values

// The printed value of a key without a member; empty: the key is left out.
using Plain = std::function<std::string(std::string_view key)>;

// `is_shared`: as the directors compare them, so without local settings. With `service`, a key that does not apply to
// it is left out while it has its default.
Settings values_of(const Members& members, const void* object, const void* defaults, const Plain& plain,
                   Style style = Style::full, bool is_shared = false, const VirtualService* service = nullptr) {
    Settings settings;
    for (const auto& key : members.keys()) {
        const auto& access = members.access(key);
        if (access.local && is_shared) continue;
        if (access.get == nullptr) {
            if (auto text = plain(key.key); !text.empty()) settings.emplace_back(key.key, std::move(text));
            continue;
        }

        if (access.matters != nullptr && !access.matters(object)) continue;
        const auto value = access.get(object);
        if (!value || is_absent(key, *value)) continue;

        const bool is_unused = service != nullptr && !access.scope.includes(*service);
        const bool is_brief = access.brief || is_unused || (style == Style::brief && !key.required);
        if (is_brief && value == access.get(defaults)) continue;

        const auto* list = key.may_be_single ? std::get_if<std::vector<std::string>>(&*value) : nullptr;
        if (list != nullptr && list->size() == 1)
            settings.emplace_back(key.key, toml_text(list->front()));
        else
            settings.emplace_back(key.key, std::visit(ValuePrinter{}, *value));
    }
    return settings;
}

std::string none(std::string_view /*key*/) {
    return {};
}

// Calls `take` for the settings that differ from `defaults`, except the local ones (Access::local).
void each_shared(std::string_view name, const Members& members, const void* object, const void* defaults,
                 const Plain& plain, const TakeSetting& take) {
    for (const auto& key : members.keys()) {
        const auto& access = members.access(key);
        if (access.local) continue;
        if (access.get == nullptr) {
            if (const auto text = plain(key.key); !text.empty() && text != "[]") take(name, key.key, text);
            continue;
        }

        if (access.matters != nullptr && !access.matters(object)) continue;
        const auto value = access.get(object);
        if (value && value != access.get(defaults)) take(name, key.key, std::visit(ValuePrinter{}, *value));
    }
}

// The users in the files of `basic_auth`: one that only this director has removed would be back after a failover.
// Their hashes have a salt, so nobody can guess a password from a digest of them.
void each_user(std::string_view name, const VirtualService& service, const TakeSetting& take) {
    std::map<std::string_view, std::string_view> files;
    const auto add = [&files](const FileText& file) {
        if (file.text) files.emplace(file.path, *file.text);
    };
    add(service.proxy.rules.basic_auth.file);
    for (const auto& route : service.routes)
        add(route.rules.basic_auth.file);

    for (const auto& [path, text] : files) {
        const auto users = model::parse_users(text);
        for (const auto& [user, hash] : users.hashes)
            take(name, "basic_auth", fmt::format("{} {}:{}", path, user, hash));
    }
}

// The networks in the files of `allow`, `deny` and the like. Their order and the comments do not count.
void each_network_file(std::string_view name, const VirtualService& service, const TakeSetting& take) {
    std::set<std::pair<std::string_view, std::vector<std::string>>> taken;
    const auto add = [&](std::string_view key, const model::Networks& networks) {
        const auto file =
            std::ranges::find_if(networks.written, [](const auto& each) { return each.starts_with('/'); });
        if (file == networks.written.end() || !taken.emplace(key, networks.written).second) return;
        std::uint64_t hash = 0;
        for (const auto& network : networks.sorted)
            hash = mixed(hash + hash_of(to_string(network)));
        take(name, key, fmt::format("{} {:x}", *file, hash));
    };
    const auto add_rules = [&add](const model::Rules& rules) {
        add("allow", rules.allow);
        add("deny", rules.deny);
        add("rate_limit_except", rules.rate_limit.except);
    };

    add_rules(service.proxy.rules);
    add("trusted_proxies", service.proxy.trusted_proxies);
    for (const auto& route : service.routes) {
        add_rules(route.rules);
        add("client", route.match.clients);
    }
}

std::string inline_table(const Settings& values) {
    std::string out = "{ ";
    for (const auto& [key, text] : values)
        out += fmt::format("{}{} = {}", out.size() > 2 ? ", " : "", key, text);
    return out + " }";
}

// "10.0.0.1/24 dev eth1": as each_item() reads it. Nothing if the values do not fit into a string.
std::optional<std::string> in_words(const ItemSpec& spec, const Settings& values) {
    std::string line;
    for (const auto& [key, text] : values) {
        const bool is_text = text.starts_with('"');
        const auto word = is_text ? text.substr(1, text.size() - 2) : text;
        if (word.empty() || word.find_first_of(" \t\\") != std::string::npos) return std::nullopt;
        const bool is_keyword = std::ranges::find(spec.keys(), word, &KeySpec::key) != spec.keys().end();
        if (key == spec.main && (!line.empty() || is_keyword)) return std::nullopt;

        line += line.empty() ? "" : " ";
        if (key == spec.main)
            line += word;
        else if (text == "true")
            line += key;
        else
            line += fmt::format("{} {}", key, word);
    }
    return '"' + line + '"';
}

std::string item(std::string_view section, const void* object, Style style, const Plain& plain = none) {
    const auto& spec = item_spec(section);
    const auto& members = spec.members();
    const auto values = values_of(members, object, members.defaults(), plain, style);
    const auto words = style == Style::brief ? in_words(spec, values) : std::nullopt;
    return words ? *words : inline_table(values);
}

// ---- virtual routers --------------------------------------------------------------------------------------

std::string print_address(const VirtualAddress& address, Style style) {
    const auto prefix = toml_text_of<Prefix>(address);
    if (style == Style::brief) return item("address", &address, style, [&](std::string_view) { return prefix; });
    const auto values = values_of(model::address_members(), &address, model::address_members().defaults(),
                                  [&](std::string_view) { return prefix; });
    return values.size() == 1 ? prefix : inline_table(values);
}

std::string print_rule(const Rule& rule, Style style) {
    return item("rule", &rule, style, [&rule, style](std::string_view) -> std::string {
        if (style == Style::brief && rule.family == Family::ipv4) return {};
        if (rule.from || rule.to) return {};
        return rule.family == Family::ipv4 ? R"("ipv4")" : R"("ipv6")";
    });
}

std::string print_route(const Route& route, Style style) {
    return item("route", &route, style, [&route](std::string_view) { return toml_text_of(route.to); });
}

std::string list_of_router(const VirtualRouter& router, std::string_view key, Style style) {
    const auto list = [style](const auto& items, auto print) {
        if (items.empty() && style == Style::brief) return std::string();
        return toml_list(items, [&](const auto& one) { return print(one, style); });
    };

    if (key == "preferred") return {};  // it is part of the priority
    if (key == "addresses")
        return toml_list(router.addresses, [&](const auto& one) { return print_address(one, style); });
    if (key == "excluded_addresses") return list(router.excluded, print_address);
    if (key == "routes") return list(router.routes, print_route);
    if (key == "rules") return list(router.rules, print_rule);
    if (key == "track") return list(router.track, [](const Track& one, Style how) { return item("track", &one, how); });
    return list(router.peers, [](const Peer& one, Style how) { return item("peer", &one, how); });
}

Settings settings_in(const VirtualRouter& router, Style style) {
    return values_of(
        model::router_members(), &router, model::router_members().defaults(),
        [&router, style](std::string_view key) { return list_of_router(router, key, style); }, style);
}

std::string target_of(const Tracker& tracker, std::string_view key) {
    if (key != to_string(tracker.kind) || tracker.kind == Tracker::Kind::check) return {};
    return tracker.kind == Tracker::Kind::script ? toml_list(tracker.script, toml_text) : toml_text(tracker.target);
}

// ---- the whole --------------------------------------------------------------------------------------------

constexpr std::size_t kWidth = 100;  // line width for comments and lists of servers

std::string comment_lines(std::string_view text) {
    std::string out;
    while (!text.empty()) {
        auto end = std::min(text.find('\n'), text.size());
        const auto blank = text.substr(0, std::min(end, kWidth)).rfind(' ');
        if (end > kWidth && blank != std::string_view::npos) end = blank;
        out += fmt::format("# {}\n", text.substr(0, end));
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return out;
}

std::map<std::string, const ServerGroup*> groups_of(const VirtualService& service) {
    std::map<std::string, const ServerGroup*> out{{service.group.name, &service.group}};
    for (const auto& pool : service.pools)
        out.emplace(pool.group.name, &pool.group);
    out.erase("");
    return out;
}

// Returns the value of a server's `family`. Empty: it has no host name, or the family of the service.
std::string own_family(const VirtualService& service, const RealServer& server) {
    const auto family = server.address.address.family();
    if (server.host.empty() || family == service.family) return {};
    return family == Family::ipv4 ? R"("ipv4")" : R"("ipv6")";
}

// Returns the value of `address`. Empty: the service needs `addresses`, or has a firewall mark.
std::string single_address(const VirtualService& service) {
    if (!service.has_only(service.default_protocol) || service.has_range()) return {};

    const auto& first = *service.first_address();
    if (service.ports.size() == 1) return toml_text_of(first);
    return addresses_of(service) == model::wildcards(first.port) ? fmt::format("\"*:{}\"", first.port) : "";
}

// Returns the key that says where a server of the file is.
std::string_view address_key(const RealServer& server) {
    if (server.source == model::ServerSource::srv) return "srv";
    return server.source == model::ServerSource::provider ? "from" : "address";
}

class Printer {
public:
    Printer(std::span<const KindSpec> kinds, Style style, std::span<const Comment> comments)
        : kinds_(kinds), style_(style), comments_(comments), reported_(comments.size(), false) {}

    std::string print(const Config& config) {
        templates_expire_ = config.global.expire_quiescent_template;
        const Plain listen = [&config](std::string_view /*key*/) { return listen_of(config.metrics); };
        each_singleton([&](std::string_view name, const Members& members, auto member) {
            if (name == "announce" && !config.announcing.table) return;
            if (name == "acme" && config.acme == model::Acme{}) return;
            section({name, ""}, members, &(config.*member), name == "metrics" ? listen : Plain(none));
            if (name == "cluster" && config.cluster.witness)
                section({name, "witness"}, model::witness_members(), &*config.cluster.witness);
        });

        for (const auto& router : config.routers)
            section({"virtual_router", router.name}, settings_in(router, style_));
        for (const auto& group : config.sync_groups)
            section({"sync_group", group.name}, model::sync_group_members(), &group);
        for (const auto& tracker : config.trackers)
            section({"tracker", tracker.name}, model::tracker_members(), &tracker,
                    [this, &tracker](std::string_view key) { return part_of_tracker(tracker, key); });

        for (const auto& provider : config.providers)
            section({"provider", provider.name}, model::provider_members(), &provider);

        print_groups(config);
        for (const auto& service : config.services)
            print(service);

        // A comment whose table is not printed goes at the top of the file.
        std::string head;
        for (std::size_t i = 0; i < comments_.size(); ++i)
            if (!reported_[i]) head += comment_lines(comments_[i].text);
        return head.empty() ? std::move(out_) : head + '\n' + out_;
    }

    FlatSettings flat(const VirtualRouter& router) {
        FlatSettings out;
        add_flat(out, "", model::router_members(), &router,
                 [&router](std::string_view key) { return list_of_router(router, key, Style::brief); });
        return out;
    }

    FlatSettings flat(const VirtualService& service) {
        FlatSettings parts;
        const auto defaults = defaults_for(service);
        const auto match = [&](std::string_view key) {
            const bool is_listed = key.starts_with("address") || key == "fwmark" || key == "family" || key == "groups";
            return is_listed ? part_of_service(service, key) : "";
        };
        add_flat(parts, "", model::service_members(), &service, match, &defaults);

        const auto inherited = inherited_from(service);
        const bool shared = share_checks(service);
        if (shared) add_flat(parts, "", service.servers.front().checks);
        const auto add_server = [&](const std::string& part, const RealServer& server, bool with_checks) {
            add_flat(parts, part, model::server_members(), &server, none, &inherited);
            if (with_checks) add_flat(parts, " of " + part, server.checks);
        };
        for (const auto& server : service.servers)
            add_server("server " + written_address(server), server, !shared);
        if (const auto& sorry = service.sorry_server) {
            const auto part = "sorry server " + written_address(*sorry);
            add_server(part, *sorry, true);
            parts[part].impact = Impact::visible;
        }
        if (service.added_servers) add_server("servers of `lvsctl server add`", *service.added_servers, true);

        const auto servers = servers_by_reference(service);
        const auto usual = default_route(service);
        for (const auto& route : service.routes) {
            const auto part = "route " + name_of(route);
            const auto entry = entry_of(service, route);
            const auto& pool = entry.pool;
            const auto written = [&](const PoolServer& each) {
                return toml_text(each.host.empty() ? to_string(each) : written_address(*servers.at({each.host, each})));
            };
            const auto plain = [&](std::string_view key) {
                if (key == "checks" && pool.checks && pool.checks->empty()) return std::string("[]");
                if (key == "group" && !pool.group.name.empty()) return toml_text(pool.group.name);
                return key == "servers" ? toml_list(pool.servers, written) : "";
            };
            add_flat(parts, part, model::http_route_members(), &entry, plain, &usual);
            if (pool.checks) add_flat(parts, " of " + part, *pool.checks);

            for (const auto& each : pool.servers) {
                if (!each.weight && !each.upper_threshold && !each.tier) continue;
                auto own = inherited;
                own.weight = each.weight.value_or(own.weight);
                own.upper_threshold = each.upper_threshold.value_or(0);
                own.tier = each.tier.value_or(own.tier);
                add_server(fmt::format("server {} of {}", written_address(*servers.at({each.host, each})), part), own,
                           false);
            }
        }

        for (const auto& [name, group] : groups_of(service))
            add_flat(parts, "group " + name, model::group_members(), group);
        return parts;
    }

    FlatSettings flat(const Config& config) {
        FlatSettings parts;
        const Plain listen = [&config](std::string_view /*key*/) { return listen_of(config.metrics); };
        each_singleton([&](std::string_view name, const Members& members, auto member) {
            add_flat(parts, std::string(name), members, &(config.*member), name == "metrics" ? listen : Plain(none));
        });
        if (config.cluster.witness) add_flat(parts, "witness", model::witness_members(), &*config.cluster.witness);

        for (const auto& group : config.sync_groups)
            add_flat(parts, "sync group " + group.name, model::sync_group_members(), &group);
        for (const auto& tracker : config.trackers)
            add_flat(parts, tracker);
        for (const auto& provider : config.providers)
            add_flat(parts, "provider " + provider.name, model::provider_members(), &provider);
        return parts;
    }

    void each_shared_setting(const Config& config, const TakeSetting& take) {
        is_shared_ = true;
        const auto each = [&take](const std::string& name, const Members& members, const void* object,
                                  const Plain& plain) {
            take(name, "", "");
            each_shared(name, members, object, members.defaults(), plain, take);
        };

        each("global", model::global_members(), &config.global, none);
        if (config.cluster.witness) each("witness", model::witness_members(), &*config.cluster.witness, none);

        for (auto router : config.routers) {
            hide_interface_names(router);
            each("router " + router.name, model::router_members(), &router,
                 [&router](std::string_view key) { return list_of_router(router, key, Style::full); });
        }
        for (const auto& group : config.sync_groups)
            each("sync group " + group.name, model::sync_group_members(), &group, none);
        for (auto tracker : config.trackers) {
            if (tracker.kind == Tracker::Kind::interface) tracker.target = kSomeInterface;
            each("tracker " + tracker.name, model::tracker_members(), &tracker,
                 [this, &tracker](std::string_view key) { return part_of_tracker(tracker, key); });
        }
        for (const auto& provider : config.providers)
            each("provider " + provider.name, model::provider_members(), &provider, none);

        for (const auto& service : config.services) {
            const auto name = "service " + service.name;
            const auto plain = [this, &service](std::string_view key) {
                return key == "servers" ? std::string() : part_of_service(service, key);
            };
            VirtualService defaults;
            defaults.scheduler = defaults_for(service).scheduler;

            take(name, "", "");
            each_shared(name, model::service_members(), &service, &defaults, plain, take);
            each_server(name, service, take);
            each_user(name, service, take);
            each_network_file(name, service, take);
            for (const auto& [group_name, group] : groups_of(service))
                for (const auto& [key, text] : values_of(model::group_members(), group, nullptr, none))
                    take(name, key, fmt::format("{} {}", group_name, text));
        }
    }

private:
    // `inherited` replaces the defaults of the members in the brief style.
    void add_flat(FlatSettings& out, const std::string& part, const Members& members, const void* object,
                  const Plain& plain = none, const void* inherited = nullptr) {
        out[part].impact = members.impact();
        auto& settings = out[part].keys;
        const auto* defaults = is_brief() && inherited != nullptr ? inherited : members.defaults();
        for (auto& [key, text] : values_of(members, object, defaults, plain, style_)) {
            const auto& row = *members.find(key);
            const auto& access = members.access(row);
            settings[std::string(key)] = {std::move(text), row.audience(), access.impact.value_or(members.impact()),
                                          access.local, access.needs_restart};
        }
    }

    void add_flat(FlatSettings& out, const std::string& whose, const Checks& checks) {
        for (std::size_t i = 0; i < checks.size(); ++i) {
            const auto part = (i == 0 ? "check" : fmt::format("check {}", i + 1)) + whose;
            add_flat(out, part, model::check_members(), &checks[i]);

            const auto kind = std::ranges::find(kinds_, std::string_view(checks[i].kind), &KindSpec::kind);
            const auto rows = kind != kinds_.end() ? kind->keys : std::span<const KeySpec>();
            const auto defaults = is_brief() ? defaults_of(rows) : Params();
            for (const auto& [key, value] : checks[i].params) {
                if (const auto usual = defaults.find(key); usual != defaults.end() && usual->second == value) continue;
                const auto row = std::ranges::find(rows, std::string_view(key), &KeySpec::key);
                out[part].keys[key] = {std::visit(ValuePrinter{}, value),
                                       row != rows.end() ? row->audience() : Audience::nobody,
                                       model::check_members().impact()};
            }
        }
    }

    // The keys of its check have their own audiences.
    void add_flat(FlatSettings& out, const Tracker& tracker) {
        const auto part = "tracker " + tracker.name;
        add_flat(out, part, model::tracker_members(), &tracker,
                 [&tracker](std::string_view key) { return target_of(tracker, key); });
        if (tracker.kind != Tracker::Kind::check) return;

        add_flat(out, " of " + part, std::vector{tracker.check});
        auto& check = out["check of " + part];
        check.impact = model::tracker_members().impact();
        for (auto& [key, setting] : check.keys)
            setting.impact = check.impact;
    }

    std::string part_of_tracker(const Tracker& tracker, std::string_view key) {
        return key == "check" && tracker.kind == Tracker::Kind::check ? print(tracker.check) : target_of(tracker, key);
    }

    void each_server(const std::string& name, const VirtualService& service, const TakeSetting& take) {
        const bool shared = share_checks(service);
        for (const auto& server : service.servers) {
            const auto address = server.host.empty() ? to_string(server.address) : written_address(server);
            take(name, "servers", address);

            const auto defaults = inherited_from(service);
            each_shared(
                name, model::server_members(), &server, &defaults,
                [&](std::string_view key) {
                    if (key == "family") return own_family(service, server);
                    return key == "checks" && !shared ? checks_of(server.checks, key) : std::string();
                },
                [&](std::string_view object, std::string_view key, std::string_view text) {
                    take(object, key, fmt::format("{} {}", address, text));
                });
        }
    }

    struct Header {
        std::string_view section, name;
        [[nodiscard]] std::string with(const std::string& text) const {
            return text.empty() ? std::string(section) : fmt::format("{}.{}", section, text);
        }
    };
    [[nodiscard]] bool is_brief() const { return style_ == Style::brief; }

    // Prints the comments of `key`. With an empty `key`, prints the table's comments that belong to no printed key.
    void comment(std::string_view table, std::string_view key, const Settings& settings) {
        for (std::size_t i = 0; i < comments_.size(); ++i) {
            const auto& [of, at, text] = comments_[i];
            const bool has_key = std::ranges::any_of(settings, [&at](const auto& one) { return one.first == at; });
            const bool belongs_here = has_key ? at == key : key.empty();
            if (reported_[i] || of != table || !belongs_here) continue;
            reported_[i] = true;
            out_ += comment_lines(text);
        }
    }

    void section(const Header& header, const Settings& settings) {
        const auto name = header.with(std::string(header.name));
        const bool is_commented = std::ranges::find(comments_, name, &Comment::table) != comments_.end();
        if (is_brief() && settings.empty() && !is_commented) return;

        out_ += out_.empty() ? "" : "\n";
        comment(name, "", settings);
        out_ += fmt::format("[{}]\n", header.with(header.name.empty() ? "" : toml_header(header.name)));
        for (const auto& [key, text] : settings) {
            comment(name, key, settings);
            out_ += fmt::format("{} = {}\n", key, text);
        }
    }
    void section(const Header& header, const Members& members, const void* object, const Plain& plain = none) {
        section(header, values_of(members, object, members.defaults(), plain, style_));
    }

    static std::string listen_of(const Metrics& metrics) {
        if (const auto* endpoint = std::get_if<Endpoint>(&metrics.listen)) return toml_text_of(*endpoint);
        const auto* path = std::get_if<std::string>(&metrics.listen);
        return path != nullptr ? toml_text(*path) : "";
    }

    [[nodiscard]] VirtualService defaults_for(const VirtualService& service) const {
        VirtualService defaults;
        defaults.persistence_prefix = service.family == Family::ipv4 ? 32 : 128;
        defaults.on_failure = model::usual_on_failure(service, templates_expire_);
        if (service.runs_on(Planes::tcp)) defaults.proxy.stream_timeout = {};
        defaults.scheduler = model::default_scheduler(service.runs_on(Planes::layer7), service.one_packet);
        return defaults;
    }

    // Servers inherit from the service that uses them. So a group gets only the keys on which all its users agree.
    void print_groups(const Config& config) {
        std::map<std::string, const ServerGroup*> groups;
        for (const auto& service : config.services) {
            auto own = groups_of(service);
            if (own.empty()) continue;
            groups.merge(own);
            if (!service.group.name.empty()) add_user(service.group, {{"servers", servers_of(service)}});
            each_route(service, [this](const ServerGroup& group, const Settings& values) { add_user(group, values); });
        }

        for (const auto& [name, group] : groups) {
            const auto& common = in_groups_.at(name);
            const auto plain = [&common](std::string_view key) -> std::string {
                const auto found = std::ranges::find(common, key, &Settings::value_type::first);
                if (found != common.end()) return found->second;
                return key == "servers" ? "[]" : "";
            };
            section({"server_group", name}, model::group_members(), group, plain);
        }
    }

    void add_user(const ServerGroup& group, const Settings& values) {
        if (group.name.empty()) return;
        auto& common = in_groups_.try_emplace(group.name, values).first->second;
        std::erase_if(common, [&values](const auto& each) {
            return std::ranges::count(values, each) == 0 ||
                   std::ranges::count(group_keys(), each.first, &KeySpec::key) == 0;
        });
    }

    Settings without_keys_of(const ServerGroup& group, Settings values) const {
        if (const auto found = in_groups_.find(group.name); found != in_groups_.end())
            for (const auto& each : found->second)
                std::erase(values, each);
        if (group.persistence) std::erase_if(values, [](const auto& each) { return each.first == "persistence"; });
        return values;
    }

    void print(const VirtualService& service) {
        const auto defaults = defaults_for(service);
        const auto plain = [this, &service](std::string_view key) { return part_of_service(service, key); };
        auto values = values_of(model::service_members(), &service, &defaults, plain, style_, false, &service);
        section({"virtual_service", service.name}, without_keys_of(service.group, std::move(values)));
    }

    std::string part_of_service(const VirtualService& service, std::string_view key) {
        if (key == "fwmark") return service.fwmark ? fmt::format("{}", service.fwmark->value()) : "";
        if (key == "family" && service.fwmark && (!is_brief() || service.family == Family::ipv6))
            return service.family == Family::ipv4 ? R"("ipv4")" : R"("ipv6")";
        if (key == "address") return single_address(service);
        if (key == "addresses" && !service.ports.empty() && single_address(service).empty())
            return toml_list(service.ports, [&service](const model::VirtualPorts& ports) {
                return toml_text(to_string(ports, service.default_protocol));
            });

        if (key.starts_with("check") && share_checks(service)) return checks_of(service.servers.front().checks, key);
        if (key == "groups" && !service.group.name.empty()) return fmt::format("[{}]", toml_text(service.group.name));
        if (key == "routes" && service.runs_on(Planes::layer7)) return routes_of(service);
        if (key == "servers" && service.runs_on(Planes::layer4)) return servers_of(service);
        if (key == "sorry_server" && service.sorry_server)
            return server(service, *service.sorry_server, &service.sorry_server->checks);
        if (key == "added_servers" && service.added_servers && !is_shared_) return added_servers_of(service);
        return {};
    }

    // It has `checks` even if there are none, because the service may have some.
    std::string added_servers_of(const VirtualService& service) {
        const auto defaults = inherited_from(service);
        const auto& checks = service.added_servers->checks;
        const auto plain = [&](std::string_view key) {
            return key == "checks" ? toml_list(checks, [this](const Check& check) { return print(check); }) : "";
        };
        return inline_table(
            values_of(model::server_members(), &*service.added_servers, &defaults, plain, style_, false, &service));
    }

    std::string routes_of(const VirtualService& service) {
        std::string out = "[\n";
        each_route(service, [&](const ServerGroup& group, const Settings& values) {
            out += fmt::format("    {},\n", inline_table(without_keys_of(group, values)));
        });
        return out + "]";
    }

    // The settings of each route include those of its pool, with the servers in full.
    void each_route(const VirtualService& service,
                    const std::function<void(const ServerGroup&, const Settings&)>& take) {
        const bool shared = share_checks(service);
        const auto servers = servers_by_reference(service);
        const auto defaults = default_route(service);

        for (const auto& route : service.routes) {
            const auto entry = entry_of(service, route);
            const auto& pool = entry.pool;
            const auto print = [&](const PoolServer& each) {
                auto whole = *servers.at({each.host, each});
                whole.weight = each.weight.value_or(whole.weight);
                whole.upper_threshold = each.upper_threshold.value_or(whole.upper_threshold);
                whole.tier = each.tier.value_or(whole.tier);
                const auto& checks = each.checks ? *each.checks : whole.checks;
                const bool has_own_checks = pool.checks ? checks != *pool.checks : !shared;
                return server(service, whole, has_own_checks ? &checks : nullptr, pool.checks.has_value());
            };
            const auto plain = [&](std::string_view key) -> std::string {
                if (key.starts_with("check")) return pool.checks ? checks_of(*pool.checks, key, true) : "";
                if (key == "group" && !pool.group.name.empty()) return toml_text(pool.group.name);
                return key == "servers" && takes_servers(route) ? toml_list(pool.servers, print) : "";
            };

            take(pool.group, values_of(model::http_route_members(), &entry, &defaults, plain, style_, is_shared_));
        }
    }

    std::string servers_of(const VirtualService& service) {
        const bool shared = share_checks(service);
        const auto print = [&](const RealServer& one) { return server(service, one, shared ? nullptr : &one.checks); };
        if (is_brief())
            if (auto line = toml_list(service.servers, print); line.size() < kWidth) return line;
        std::string out = "[\n";
        for (const auto& one : service.servers)
            out += fmt::format("    {},\n", print(one));
        return out + "]";
    }

    // `checks` is null if the server inherits them. `overrides`: it would inherit others.
    std::string server(const VirtualService& service, const RealServer& server, const Checks* checks,
                       bool overrides = false) {
        const auto defaults = inherited_from(service);
        const bool is_from = address_key(server) == "from";
        const auto plain = [&](std::string_view key) -> std::string {
            if (key == "address" && is_brief() && server.address.port == 0 && server.host.empty())
                return toml_text_of(server.address.address);
            if (key == address_key(server))
                return toml_text(is_from ? list_of(server).provider : written_address(server));
            if (key == "family") return own_family(service, server);
            return key.starts_with("check") && checks != nullptr ? checks_of(*checks, key, overrides) : "";
        };

        auto values = values_of(model::server_members(), &server, &defaults, plain, style_, false,
                                is_shared_ ? nullptr : &service);
        if (is_from) values.insert(values.begin() + 1, {"name", toml_text(list_of(server).name)});
        if (address_key(server) == "srv")
            std::erase_if(values, [](const auto& each) { return each.first == "weight"; });

        const bool is_only_address = values.size() == 1 && address_key(server) == "address";
        return is_brief() && is_only_address ? values.front().second : inline_table(values);
    }

    // In brief, one check is the value of `check`. Otherwise `checks` has all of them.
    std::string checks_of(const Checks& checks, std::string_view key, bool overrides = false) {
        const bool is_single = is_brief() && checks.size() == 1;
        if (key == "check") return is_single ? print(checks.front()) : "";
        if (key != "checks" || is_single || (is_brief() && checks.empty() && !overrides)) return {};

        auto line = toml_list(checks, [this](const Check& check) { return print(check); });
        if (!is_brief() || line.size() < kWidth) return line;
        std::string out = "[\n";
        for (const auto& check : checks)
            out += fmt::format("        {},\n", print(check));
        return out + "    ]";
    }

    std::string print(const Check& check) {
        auto values =
            values_of(model::check_members(), &check, model::check_members().defaults(), none, style_, is_shared_);

        const auto kind = std::ranges::find(kinds_, std::string_view(check.kind), &KindSpec::kind);
        LVS_ASSERT(kind != kinds_.end());
        const auto defaults = is_brief() ? defaults_of(kind->keys) : Params();
        for (const auto& key : kind->keys) {  // in the order of the manual
            const auto found = check.params.find(key.key);
            if (found == check.params.end()) continue;
            const auto usual = defaults.find(key.key);
            if (usual == defaults.end() || usual->second != found->second)
                values.emplace_back(key.key, std::visit(ValuePrinter{}, found->second));
        }
        return inline_table(values);
    }

    std::span<const KindSpec> kinds_;
    Style style_;
    std::span<const Comment> comments_;
    std::vector<bool> reported_;                 // comments that are printed
    std::map<std::string, Settings> in_groups_;  // the keys that are printed in each group instead of its users
    std::string out_;
    bool templates_expire_ = false;
    bool is_shared_ = false;  // prints for the comparison between directors
};

}  // namespace

std::string toml_text(std::string_view value) {
    std::string out = "\"";
    for (const char c : value) {
        if (c == '"' || c == '\\')
            out += fmt::format("\\{}", c);
        else if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f)
            out += fmt::format("\\u{:04X}", static_cast<unsigned>(c));
        else
            out += c;
    }
    return out + '"';
}

std::string toml_header(std::string_view name) {
    return consists_of(name, "A-Za-z0-9_-") ? std::string(name) : toml_text(name);
}

FlatSettings flat_settings(const VirtualRouter& router, std::span<const KindSpec> kinds, Style style) {
    return Printer(kinds, style, {}).flat(router);
}

FlatSettings flat_settings(const VirtualService& service, std::span<const KindSpec> kinds, Style style) {
    return Printer(kinds, style, {}).flat(service);
}

FlatSettings flat_settings(const Config& config, std::span<const KindSpec> kinds, Style style) {
    return Printer(kinds, style, {}).flat(config);
}

std::string print_effective(const Config& config, std::span<const KindSpec> kinds) {
    return Printer(kinds, Style::full, {}).print(config);
}

std::string print_brief(const Config& config, std::span<const KindSpec> kinds, std::span<const Comment> comments) {
    return Printer(kinds, Style::brief, comments).print(config);
}

void each_shared_setting(const Config& config, std::span<const KindSpec> kinds, const TakeSetting& take) {
    Printer(kinds, Style::full, {}).each_shared_setting(config, take);
}

}  // namespace lvs::config
