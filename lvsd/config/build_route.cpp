// SPDX-License-Identifier: GPL-2.0-or-later
//
// Completes the values of a route, and those that a service shares with its routes: normalises hosts, and reads the
// files that they name.
#include <fmt/core.h>

#include "lvsd/base/host.hpp"
#include "lvsd/config/model/proxy_values.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

constexpr std::array kOwnErrors{400, 401, 403, 404, 408, 413, 414, 429, 431, 501, 502, 503, 504, 505};

// With `exact_host`, a port stays.
std::optional<std::string> host_pattern(std::string_view text, bool may_have_port) {
    const auto colon = may_have_port && !text.ends_with(']') ? text.rfind(':') : text.npos;
    if (colon == text.npos) return normalise_pattern(text);
    const auto name = normalise_pattern(text.substr(0, colon));
    const bool is_port = parse_number(text.substr(colon + 1)).value_or(65536) <= 65535;
    return name && is_port ? std::optional(*name + std::string(text.substr(colon))) : std::nullopt;
}

}  // namespace

Place RouteValues::place_of(std::string_view key, std::size_t item) const {
    const auto* entry = find(*fields_.table, key);
    const auto* list = entry != nullptr ? std::get_if<List>(&entry->value.data) : nullptr;
    return list != nullptr && item < list->size() ? (*list)[item].place : fields_.place_of(key);
}

void RouteValues::read_files(const Members& members, void* object) {
    for (const auto& row : members.keys()) {
        const auto& access = members.access(row);
        if (access.networks != nullptr) read(row.key, *access.networks(object));
        if (row.type != ValueType::file || !fields_.given(row.key) || fields_.is_wrong(row.key)) continue;
        auto file = std::get<FileText>(access.get(object).value());
        file.text = files_.read(row.key, file.path, fields_.place_of(row.key), report_, kMaxPemFile);
        access.set(object, file);
    }
}

void RouteValues::read(std::string_view key, Networks& networks) {
    std::vector<Prefix> all;
    for (std::size_t i = 0; i < networks.written.size(); ++i) {
        const auto& item = networks.written[i];
        const auto place = place_of(key, i);
        if (const auto network = parse_prefix(item)) {
            all.push_back(*network);
        } else if (!item.starts_with('/')) {
            report_.add(place, fmt::format("`{}` contains {}, expected an address, a network such as \"192.0.2.0/24\", "
                                           "or the absolute path of a file",
                                           key, in_quotes(item)));
        } else if (const auto text = files_.read(key, item, place, report_, kMaxFileSize)) {
            if (const auto more = parse_networks(*text))
                all.insert(all.end(), more->begin(), more->end());
            else
                report_.add(place, fmt::format("`{}` names {}, whose {}", key, in_quotes(item), more.error().context));
        }
    }
    networks.add(std::move(all));
}

void RouteValues::read_page(std::size_t item, Rules& rules, int also) {
    constexpr std::string_view kKey = "error_pages";
    const auto place = place_of(kKey, item);
    const auto [number, test, source] = parse_condition(rules.error_pages[item], ':');
    const auto status = static_cast<int>(std::min<std::uint64_t>(parse_number(number).value_or(0), 1000));
    if (test != Condition::Test::equals || status < 400 || status > 599) {
        report_.add(place, fmt::format("`{}` contains {}, expected a status from 400 to 599 and its page, such "
                                       "as \"503: /etc/lvsd/503.html\"",
                                       kKey, in_quotes(rules.error_pages[item])));
        return;
    }
    if (std::ranges::count(rules.pages, status, &ErrorPage::error) != 0) {
        report_.add(place, fmt::format("`{}` has status {} twice; remove one", kKey, status));
        return;
    }
    if (also != kAnyStatus && status != also && std::ranges::count(kOwnErrors, status) == 0)
        report_.warn(place, fmt::format("lvsd-proxy never responds with status {} here, and does not replace the "
                                        "responses of servers; remove this page",
                                        status));

    const bool is_file = source.starts_with('/');
    const auto text = is_file ? files_.read(kKey, source, place, report_) : std::make_shared<const std::string>(source);
    if (!text) return;
    if (auto page = parse_error_page(status, is_file ? source : "", *text))
        rules.pages.push_back(*std::move(page));
    else
        report_.add(place, fmt::format("`{}` names {}, but {}", kKey, in_quotes(source), page.error().context));
}

void RouteValues::read_pages(Rules& rules, int also) {
    for (std::size_t i = 0; i < rules.error_pages.size(); ++i)
        read_page(i, rules, also);
}

void RouteValues::read_hosts(std::string_view key, std::vector<std::string>& hosts, bool may_have_port) {
    for (std::size_t i = 0; i < hosts.size(); ++i) {
        if (key == "sni" && hosts[i] == "*") continue;
        if (auto plain = host_pattern(hosts[i], may_have_port))
            hosts[i] = *std::move(plain);
        else
            report_.add(place_of(key, i), fmt::format("`{}` is {}, expected a host such as \"www.example.org\" or "
                                                      "\"*.example.org\", without a port",
                                                      key, in_quotes(hosts[i])));
    }
}

void RouteValues::read(RouteEntry& entry) {
    auto& route = entry.route;
    read_hosts("host", route.match.hosts, route.match.exact_host);
    read_hosts("sni", route.match.snis, false);
    read_files(model::http_route_members(), &entry);
    read_pages(route.rules, fixed_status(route.action));
}

void RouteValues::read(VirtualService& service) {
    read_files(model::service_members(), &service);
    read_pages(service.proxy.rules, kAnyStatus);
}

// ---- the servers of routes --------------------------------------------------------------------------------

Checks checks_in(const std::vector<CheckDraft>& drafts) {
    Checks out;
    for (const auto& draft : drafts)
        out.push_back(draft.check);
    return out;
}

void add_server(ServiceDraft& service, Pool& pool, ServerDraft&& server, Report& report) {
    PoolServer own(server.server.address, server.server.host);
    const auto address = written_address(server.server);
    if (server.address_known && own.port == 0) {
        report.add(server.place, "a server of a route cannot have port 0, expected a port from 1 to 65535 or none");
        return;
    }

    if (server.checks) own.checks = checks_in(*server.checks);
    own.weight = server.server.weight;
    own.upper_threshold = server.server.upper_threshold;
    own.tier = server.server.tier;

    const auto [at, is_new] = service.route_servers.try_emplace({own.host, own}, service.servers.size());
    if (is_new) {
        service.servers.push_back(std::move(server));
        pool.servers.push_back(std::move(own));
        return;
    }

    auto& known = service.servers[at->second];
    if (std::ranges::any_of(pool.servers,
                            [&](const auto& each) { return each.endpoint() == own && each.host == own.host; })) {
        report.add(server.place, fmt::format("server {} is twice in this route; remove one", address));
        return;
    }

    // Routes may differ in the weight, the limit and the tier; see PoolServer. The rest must be equal.
    known.server.weight = std::max(known.server.weight, *own.weight);
    known.server.upper_threshold = std::max(known.server.upper_threshold, *own.upper_threshold);
    known.server.tier = std::min(known.server.tier, *own.tier);
    server.server.weight = known.server.weight;
    server.server.upper_threshold = known.server.upper_threshold;
    server.server.tier = known.server.tier;
    if (known.server != server.server) {
        report.add(server.place, fmt::format("server {} has other settings on {}; write it the same in every route",
                                             address, report.where(known.place, server.place)));
        return;
    }

    if (known.checks || server.checks) {
        if (!known.checks) known.checks = service.checks;
        for (const auto& each : server.checks.value_or(service.checks))
            if (std::ranges::count(*known.checks, each.check, &CheckDraft::check) == 0) known.checks->push_back(each);
    }
    pool.servers.push_back(std::move(own));
}

// Routes with equal secrets get the same number, so that validate() finds them.
void number_routes(std::vector<HttpRoute>& routes) {
    using Secrets = std::pair<std::vector<std::string>, std::vector<std::string>>;
    std::map<std::string, std::map<Secrets, std::uint32_t>> by_name;
    for (auto& route : routes) {
        if (!route.name.empty() || (route.match.headers.empty() && route.match.query.empty())) continue;
        auto& numbers = by_name[name_of(route.match)];
        const auto next = static_cast<std::uint32_t>(numbers.size() + 1);
        route.number = numbers.try_emplace({route.match.headers, route.match.query}, next).first->second;
    }

    for (auto& route : routes)
        if (route.number != 0 && by_name.at(name_of(route.match)).size() == 1) route.number = 0;
}

void settle_route_checks(VirtualService& service, const Checks& of_service) {
    const auto servers = servers_by_reference(service);
    for (auto& pool : service.pools)
        for (auto& each : pool.servers) {
            const auto& all = servers.at({each.host, each})->checks;
            if ((each.checks ? *each.checks : of_service) == all)
                each.checks.reset();
            else if (!each.checks)
                each.checks = of_service;
        }
}

void settle_route_weights(VirtualService& service) {
    const auto servers = servers_by_reference(service);
    std::set<ServerReference> weighed_apart, limited_apart, tiered_apart;
    for (auto& pool : service.pools)
        for (auto& each : pool.servers) {
            const auto& whole = *servers.at({each.host, each});
            each.weight = each.weight.value_or(whole.weight);
            each.upper_threshold = each.upper_threshold.value_or(whole.upper_threshold);
            each.tier = each.tier.value_or(whole.tier);
            if (each.weight != whole.weight) weighed_apart.emplace(each.host, each.endpoint());
            if (each.upper_threshold != whole.upper_threshold) limited_apart.emplace(each.host, each.endpoint());
            if (each.tier != whole.tier) tiered_apart.emplace(each.host, each.endpoint());
        }

    for (auto& pool : service.pools)
        for (auto& each : pool.servers) {
            if (!weighed_apart.contains({each.host, each})) each.weight.reset();
            if (!limited_apart.contains({each.host, each})) each.upper_threshold.reset();
            if (!tiered_apart.contains({each.host, each})) each.tier.reset();
        }
}

void inherit_proxy_protocol(std::vector<CheckDraft>& checks, ProxyProtocol version, std::span<const KindSpec> kinds) {
    for (auto& [check, place] : checks) {
        const auto kind = std::ranges::find(kinds, std::string_view(check.kind), &KindSpec::kind);
        const bool is_tcp = kind != kinds.end() && kind->speaks != nullptr && kind->speaks(check.params) == "tcp";
        if (is_tcp && !check.proxy_protocol && !check.address && !check.port) check.proxy_protocol = version;
    }
}

std::map<ServerReference, const RealServer*> servers_by_reference(const VirtualService& service) {
    std::map<ServerReference, const RealServer*> out;
    for (const auto& server : service.servers)
        if (service.runs_on(Planes::layer7)) out.emplace(ServerReference{server.host, server.address}, &server);
    return out;
}

}  // namespace lvs::config
