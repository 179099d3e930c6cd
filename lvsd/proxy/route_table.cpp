// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/route_table.hpp"

#include <algorithm>
#include <map>

#include "lvsd/base/path.hpp"

namespace lvs::proxy {
namespace {

constexpr unsigned char folded(char c) {
    return static_cast<unsigned char>(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
}

bool begins_folded(std::string_view path, std::string_view prefix) {
    return http::is_same(path.substr(0, prefix.size()), prefix);
}

bool ends_with(std::string_view text, std::string_view end, bool ignores_case) {
    return ignores_case ? text.size() >= end.size() && http::is_same(text.substr(text.size() - end.size()), end)
                        : text.ends_with(end);
}

std::optional<Regex> compiled(std::string_view pattern, bool ignores_case) {
    auto out = Regex::compile(pattern, {.ignores_case = ignores_case, .is_metered = true});
    return out ? std::optional(*std::move(out)) : std::nullopt;
}

// RFC 9110 4.2.3
std::string_view normal_authority(const http::Head& head) {
    const std::string_view text = head.authority;
    return head.has_default_port ? text.substr(0, text.rfind(':')) : text;
}

bool has_authority(const model::RouteMatch& match, std::string_view authority) {
    return std::ranges::any_of(match.hosts, [authority](std::string_view host) {
        return host.starts_with('*') ? ends_with(authority, host.substr(1), true) : http::is_same(authority, host);
    });
}

}  // namespace

std::vector<std::string> values_in_query(std::string_view query, std::string_view name) {
    std::vector<std::string> out;
    while (!query.empty()) {
        const auto pair = query.substr(0, query.find('&')), key = pair.substr(0, pair.find('='));
        query.remove_prefix(std::min(pair.size() + 1, query.size()));
        if (decode_query(key) == name) out.push_back(decode_query(pair.substr(std::min(key.size() + 1, pair.size()))));
    }
    return out;
}

std::vector<std::string> values_of_field(const http::Head& head, std::string_view name) {
    std::vector<std::string> out;
    for (const auto& field : head.fields.all())
        if (http::is_same(field.name, name)) out.emplace_back(field.value);
    if (http::is_same(name, "host") && !head.authority.empty()) out.push_back(head.authority);
    if (head.has_default_port && http::is_same(name, "host")) out.emplace_back(normal_authority(head));
    if (http::is_same(name, "upgrade") && !head.upgrade.empty()) out.push_back(head.upgrade);
    if (http::is_same(name, "connection") && !head.upgrade.empty()) out.emplace_back("Upgrade");
    if (http::is_same(name, "content-length") && head.length) out.push_back(std::to_string(*head.length));
    return out;
}

RouteTable::RouteTable(std::vector<model::RouteMatch> routes) {
    std::map<std::string, std::map<std::string, std::vector<Entry>>> all;  // by host and path
    for (auto& match : routes) {
        const auto index = static_cast<std::uint32_t>(routes_.size());

        for (const auto& host : host_patterns(match))
            for (const auto& path : path_patterns(match)) {
                ignores_paths_ &= path.text.empty() && match.suffixes.empty() && match.regex.empty();
                auto key = path.text;
                std::ranges::transform(key, key.begin(), folded);
                all[host][key].push_back({index, path, precedence_of(match, host, path)});
            }

        auto& route = routes_.emplace_back(std::move(match));
        if (!route.match.regex.empty()) route.regex = compiled(route.match.regex, route.match.ignores_case);
        const auto test_of = [](std::string_view text, char equals) {
            const auto condition = model::parse_condition(text, equals);
            const bool is_regex = condition.test == model::Condition::Test::regex;
            return Test{condition, is_regex ? compiled(condition.value, false) : std::nullopt};
        };
        for (const auto& text : route.match.headers)
            route.headers.push_back(test_of(text, ':'));
        for (const auto& text : route.match.query)
            route.query.push_back(test_of(text, '='));
        for (const auto& text : route.match.servers_up) {
            route.health.push_back(model::parse_health_condition(text).value_or(model::HealthCondition{}));
            servers_up[route.health.back().route] = 0;
        }
    }

    std::vector<Entry*> ranked;
    for (auto& [host, paths] : all)
        for (auto& [path, entries] : paths)
            for (auto& entry : entries)
                ranked.push_back(&entry);
    std::ranges::sort(ranked, [](const Entry* a, const Entry* b) {
        return std::tie(b->precedence, a->route) < std::tie(a->precedence, b->route);
    });
    for (std::uint32_t i = 0; i < ranked.size(); ++i)
        ranked[i]->rank = i;

    for (auto& [host, paths] : all) {
        auto& nodes = host.empty() ? any_host_ : hosts_[host];
        has_wildcards_ |= host.starts_with('*');
        for (auto& [path, entries] : paths) {
            auto parent = nodes.empty() ? std::nullopt : std::optional(nodes.size() - 1);
            while (parent && !path.starts_with(nodes[*parent].path))
                parent = nodes[*parent].parent;
            std::ranges::sort(entries, {}, &Entry::rank);
            nodes.push_back({path, parent, std::move(entries)});
        }
    }
}

template <class Visit>
void RouteTable::each_host(std::string_view host, Visit visit) const {
    const auto visit_host = [&](std::string_view pattern) {
        if (const auto found = hosts_.find(pattern); found != hosts_.end()) visit(found->second);
    };
    if (!hosts_.empty()) visit_host(host);
    for (auto dot = has_wildcards_ ? host.find('.') : host.npos; dot != host.npos; dot = host.find('.', dot + 1))
        visit_host(std::string(1, '*').append(host.substr(dot)));
    visit(any_host_);
}

bool RouteTable::has_path(const Entry& entry, std::string_view path) const {
    const auto& [text, is_exact] = entry.path;
    if (is_exact && text.size() != path.size()) return false;
    return routes_[entry.route].match.ignores_case ? begins_folded(path, text) : path.starts_with(text);
}

std::string_view RouteTable::unmet_key(const Route& route, const Request& request, bool& is_too_costly) const {
    const auto& match = route.match;
    const auto& head = request.head;
    const auto finds = [&is_too_costly](const std::optional<Regex>& regex, std::string_view text) {
        const auto found = regex && !is_too_costly ? regex->search(text) : Regex::Found::too_costly;
        is_too_costly |= found == Regex::Found::too_costly;
        return found == Regex::Found::yes;
    };
    const auto passes = [&finds](const Test& test, const std::vector<std::string>& values) {
        using enum model::Condition::Test;
        return std::ranges::any_of(values, [&](const std::string& value) {
            return test.condition.test == regex ? finds(test.regex, value)
                                                : test.condition.test == exists || value == test.condition.value;
        });
    };
    const auto is_end = [&](const std::string& suffix) { return ends_with(request.path, suffix, match.ignores_case); };

    if (match.exact_host && !has_authority(match, normal_authority(head))) return "exact_host";
    if (!match.methods.empty() && std::ranges::count(match.methods, head.method) == 0) return "method";
    if (match.clients.is_given() && !match.clients.contains(request.client)) return "client";
    if (!match.suffixes.empty() && std::ranges::none_of(match.suffixes, is_end)) return "path_suffix";

    for (const auto& condition : route.health)
        if (!condition.holds(servers_up.at(condition.route))) return "servers_up";
    for (const auto& test : route.headers)
        if (!passes(test, values_of_field(head, test.condition.name))) return "header";
    for (const auto& test : route.query)
        if (!passes(test, values_in_query(head.query(), test.condition.name))) return "query";
    return match.regex.empty() || finds(route.regex, request.path) ? "" : "path_regex";
}

// Every node whose path begins the request's is an ancestor of the last node that is not greater than the request's.
RouteTable::Found RouteTable::find(const Request& request) const {
    Found found;
    const Entry* best = nullptr;
    const auto is_before = [](std::string_view path, const Node& node) {
        return std::ranges::lexicographical_compare(path, node.path, {}, folded, folded);
    };

    each_host(request.head.host, [&](const Paths& nodes) {
        const auto next = std::upper_bound(nodes.begin(), nodes.end(), request.path, is_before);
        if (next == nodes.begin()) return;
        for (std::optional at = static_cast<std::size_t>(next - nodes.begin()) - 1; at; at = nodes[*at].parent)
            for (const auto& entry : nodes[*at].entries) {
                if (best != nullptr && entry.rank > best->rank) break;
                if (has_path(entry, request.path) &&
                    (entry.precedence.conditions == 0 ||
                     unmet_key(routes_[entry.route], request, found.is_too_costly).empty()))
                    best = &entry;
            }
    });

    if (best != nullptr && !found.is_too_costly) found = {best->route, best->path.text.size()};
    return found;
}

Regex::Groups RouteTable::groups(std::uint32_t route, std::string_view path) const {
    Regex::Groups out;
    if (const auto& regex = routes_[route].regex) static_cast<void>(regex->search(path, &out));
    return out;
}

std::vector<std::pair<std::uint32_t, RouteTable::Judgement>> RouteTable::explain(const Request& request) const {
    std::map<std::uint32_t, Judgement> out;
    bool is_too_costly = false;
    each_host(request.head.host, [&](const Paths& nodes) {
        for (const auto& node : nodes)
            for (const auto& entry : node.entries) {
                auto& known = out.try_emplace(entry.route, Judgement{"path", entry.precedence}).first->second;
                if (has_path(entry, request.path) && (known.unmet_key == "path" || entry.precedence > known.precedence))
                    known = {unmet_key(routes_[entry.route], request, is_too_costly), entry.precedence};
            }
    });
    return {out.begin(), out.end()};
}

}  // namespace lvs::proxy
