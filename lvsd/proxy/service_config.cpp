// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/service_config.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/base/host.hpp"

namespace lvs::proxy {
namespace {

model::Template template_of(std::string_view text) {
    return model::parse_template(text).value_or(model::Template{{{std::string(text)}}});
}

std::optional<Limit> limit_of(const model::RateLimit& limit, std::uint64_t own_zone) {
    const auto rate = model::parse_rate(limit.rate);
    if (!rate) return std::nullopt;
    return Limit{*rate, model::parse_request_key(limit.by).value_or(model::RequestKey{}),
                 limit.zone.empty() ? own_zone : ~hash_of(limit.zone)};
}

std::uint64_t key_of(const model::ServerTls& tls) {
    auto out = static_cast<std::uint64_t>(tls.verify);
    for (const auto* file : {&tls.ca, &tls.certificate, &tls.key})
        out = mixed(out + hash_of(file->text ? std::string_view(*file->text) : ""));
    return tls.is_on ? out | 1U : 0;
}

// An error page has a body of its own, and caches must not store it for as long as the content of the route.
// A cookie may be the proof of a login, and the client of an error may have passed no rule.
bool is_only_for_content(std::string_view line) {
    const auto name = line.substr(0, line.find(':'));
    for (const auto* each : {"content-type", "content-encoding", "content-disposition", "expires", "set-cookie"})
        if (http::is_same(name, each)) return true;
    for (const auto* each : {"cache-control", "cdn-cache-control", "surrogate-control"})
        if (http::is_same(name, each)) return !line.contains("no-store") && !line.contains("no-cache");
    return false;
}

model::HeaderRules for_errors(model::HeaderRules rules) {
    std::erase_if(rules.set, is_only_for_content);
    std::erase_if(rules.add, is_only_for_content);
    return rules;
}

// A value that a client has chosen may be no host.
bool is_authority(std::string_view text) {
    return !text.empty() && normalise_host(text).has_value();
}

}  // namespace

Rewrite::Rewrite(const model::HeaderRules& of_service, const model::HeaderRules& of_route) {
    for (const auto* rules : {&of_service, &of_route}) {
        auto replaced = rules->remove;
        for (const auto& line : rules->set)
            replaced.push_back(set_.emplace_back(line.substr(0, line.find(':'))));
        std::erase_if(added_, [&replaced](const Added& each) { return has(replaced, each.name); });
        removed_.insert(removed_.end(), rules->remove.begin(), rules->remove.end());

        http::Fields fields;
        for (const auto* list : {&rules->set, &rules->add})
            for (const std::string_view line : *list)
                http::add_leniently(fields, line.substr(0, line.find(':')), line.substr(line.find(':') + 1));
        for (const auto& [name, value, known] : fields.all())
            added_.push_back({std::string(name), known, template_of(value)});
        logs_in_ |= http::authenticates_connection(fields);

        for (const auto& text : rules->replace) {
            const auto rule = model::parse_replacement(text).value_or(model::Replacement{});
            if (auto regex = Regex::compile(rule.regex, {.is_metered = true}))
                replaced_.push_back(
                    {rule.name, std::make_shared<const Regex>(*std::move(regex)), template_of(rule.value)});
        }
        is_empty_ &= *rules == model::HeaderRules{};
    }

    reads_request_headers_ = uses(model::Variable::header) || uses(model::Variable::header_last);
    reads_response_headers_ = uses(model::Variable::response_header);
}

void Rewrite::remove(http::Fields& fields) const {
    if (set_.empty() && removed_.empty()) return;
    fields.erase_if([this](const http::Field& field) { return has(set_, field.name) || has(removed_, field.name); });
}

void Rewrite::add(http::Head& head, const Variables& variables) const {
    std::string computed;
    std::optional<std::string> authority;  // the variables point to the present one
    for (const auto& [name, known, value] : added_) {
        computed.clear();
        if (!value.is_fixed()) expand(computed, value, variables);
        if (!value.is_fixed() && computed.empty()) continue;

        const auto text = value.is_fixed() ? std::string_view(value.parts.front().text) : trimmed(computed);
        if (known != http::Known::host || head.status != 0)
            head.fields.add_valid({name, text, known});
        else if (!value.reads_request_headers() || is_authority(text))
            authority = text;
    }
    if (authority) head.authority = *std::move(authority);
}

std::string Rewrite::replacement(std::string_view name, std::string_view written, Variables variables) const {
    std::string value(written);
    for (const auto& rule : replaced_) {
        if (!http::is_alike(rule.name, name)) continue;
        Regex::Groups groups;
        const auto found = rule.regex->search(value, &groups);
        if (found == Regex::Found::no) continue;

        std::string next;
        variables.groups = &groups;
        if (found == Regex::Found::yes) expand(next, rule.value, variables);
        value = trimmed(next);
    }
    return value;
}

void Rewrite::replace(http::Head& head, const Variables& variables) const {
    http::Fields fields;
    for (const auto& field : head.fields.all()) {
        const auto value = replacement(field.name, field.value, variables);
        const bool fits = fields.bytes() + value.size() <= 2 * http::kResponseLimits.size;
        if (value == field.value || (!value.empty() && fits)) fields.add_valid({field.name, value, field.known});
    }
    head.fields = std::move(fields);

    if (head.status != 0) return;
    if (auto authority = replacement("host", head.authority, variables); is_authority(authority))
        head.authority = std::move(authority);
}

void Rewrite::apply_to_response(http::Head& head, Variables variables) const {
    const auto arrived = reads_response_headers_ ? std::make_unique<const http::Head>(head) : nullptr;
    variables.response_head = arrived.get();
    remove(head.fields);
    if (replaces()) replace(head, variables);
    add(head, variables);
}

bool Rewrite::uses(model::Variable variable) const {
    const auto has_it = [variable](const auto& each) { return each.value.has(variable); };
    return std::ranges::any_of(added_, has_it) || std::ranges::any_of(replaced_, has_it);
}

bool Rewrite::has(const std::vector<std::string>& names, std::string_view name) {
    for (const auto& each : names)
        if (each.size() == name.size() && http::is_alike(each, name)) return true;
    return false;
}

ServiceConfig::PreparedRoute::PreparedRoute(const Route& route, const ServiceConfig& service)
    : Route(route),
      part(key()),
      hash_by(model::parse_request_key(settings.hash_by).value_or(model::RequestKey{})),
      request(service.settings.rules.request, rules.request),
      response(service.settings.rules.response, rules.response),
      error(for_errors(service.settings.rules.response), for_errors(rules.response)),
      realm(realm_of(rules.basic_auth)),
      limit(limit_of(rules.rate_limit, mixed(service.key + part))),
      tls_key(key_of(settings.tls)),
      has_request_id(request.uses(model::Variable::request_id) || response.uses(model::Variable::request_id)) {
    if (path.is_given()) rewrite.emplace(path, !match.regex.empty());
    if (const auto* to = std::get_if<model::ToPool>(&action)) pool = service.pools.at(to->pool);
    if (const auto* redirect = std::get_if<model::Redirect>(&action))
        location = template_of(redirect->url == "https" ? "https://${host}${path}${query}" : redirect->url);
    reads_headers =
        request.reads_request_headers() || response.reads_request_headers() || location.reads_request_headers();
    if (std::holds_alternative<model::Webroot>(action)) {
        pool = std::make_shared<Pool>();
        pool->configure({.queue_timeout = service.settings.queue_timeout});
    }
}

// The matches move to the table.
ServiceConfig::ServiceConfig(Mode how, const std::vector<Route>& all, std::vector<PoolConfig> pool_configs,
                             model::ProxySettings with, std::string_view name, const ServiceConfig* former)
    : mode(how),
      settings(std::move(with)),
      key(hash_of(name)),
      limit(limit_of(settings.rules.rate_limit, key)),
      realm(realm_of(settings.rules.basic_auth)),
      error(for_errors(settings.rules.response), {}) {
    std::map<std::uint64_t, std::shared_ptr<Pool>> known;
    if (former != nullptr && former->mode == mode)
        for (const auto& pool : former->pools)
            known.emplace(pool->config().id, pool);
    for (auto& config : pool_configs) {
        const auto found = known.extract(config.id);
        pools.push_back(found ? found.mapped() : std::make_shared<Pool>());
        pools.back()->configure(std::move(config));
    }
    for (const auto& [id, pool] : known)
        pool->on_removed();
    if (former != nullptr && former->mode != mode) former->orphan_pools();

    std::vector<model::RouteMatch> matches;
    routes.reserve(all.size());
    for (const auto& route : all)
        matches.push_back(std::exchange(routes.emplace_back(route, *this).match, {}));
    route_table = RouteTable(std::move(matches));
    for (const auto& route : routes)
        if (route.pool && route_table.servers_up.contains(route.name)) counted_routes.push_back(position_of(route));
}

void ServiceConfig::count_servers_up() {
    for (const auto position : counted_routes)
        route_table.servers_up[routes[position].name] = routes[position].pool->servers_up();
}

std::shared_ptr<Pool> ServiceConfig::successor(const ServiceConfig& former, const PreparedRoute& route) const {
    const auto& match = former.route_table.match_of(former.position_of(route));
    const auto& servers = route.pool->config().servers;

    std::shared_ptr<Pool> with_same_servers;
    for (const auto& each : routes) {
        const bool is_compatible = std::holds_alternative<model::ToPool>(each.action) &&
                                   each.tls_key == route.tls_key &&
                                   each.settings.proxy_protocol == route.settings.proxy_protocol &&
                                   each.settings.server_protocol == route.settings.server_protocol;
        if (route_table.match_of(position_of(each)) == match) return is_compatible ? each.pool : nullptr;
        if (!with_same_servers && is_compatible &&
            std::ranges::equal(each.pool->config().servers, servers, {}, &Member::address, &Member::address))
            with_same_servers = each.pool;
    }
    return with_same_servers;
}

void ServiceConfig::orphan_pools() const {
    for (const auto& pool : pools)
        pool->on_orphaned();
}

}  // namespace lvs::proxy
