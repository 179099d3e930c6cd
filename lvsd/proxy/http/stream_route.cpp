// SPDX-License-Identifier: GPL-2.0-or-later
//
// The beginning of a Stream. These steps come in this order: find the client, normalise the path, find the route, apply
// the rules of the service and of the route, rewrite the path, and then respond or rewrite the headers.
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "lvsd/base/path.hpp"
#include "lvsd/proxy/client_limits.hpp"
#include "lvsd/proxy/http/stream.hpp"

namespace lvs::proxy {
namespace {

// RFC 9110 9.2.2
bool is_idempotent(std::string_view method) {
    static constexpr std::array<std::string_view, 6> kMethods{"GET", "HEAD", "OPTIONS", "PUT", "DELETE", "TRACE"};
    return std::ranges::find(kMethods, method) != kMethods.end();
}

// Whether the operator has made this route to keep requests from the servers.
bool blocks(const Route& route) {
    return route.action.respond >= 400 || (route.action.takes_servers() && route.servers.empty());
}

}  // namespace

void Stream::begin() {
    request_ = head_->has_body ? Phase::body : Phase::done;
    if (config_->settings.trusted_proxies.is_given()) find_client();
    if (const auto found = config_->challenges.find(head_->path()); found != config_->challenges.end())
        return respond(200, "application/octet-stream", found->second);
    const auto found = find_route();
    if (!found) return;
    if (config_->mode != Mode::http) {
        is_tunnel_ = is_upload_tunnel_ = true;
        return;
    }
    const auto& action = route().action;
    if (route().rewrite || !action.redirect.empty()) rewrite_path(*found);
    if (response_ == Phase::head && action.respond != 0) answer(action.respond, {});
    if (response_ != Phase::head) return;
    const auto most = route().settings.max_body;
    if (most != 0 && head_->length.value_or(0) > most) return respond(413);
    if (!action.sticky_cookie.empty())
        sticky_ = route().pool.server_of(http::cookie_of(head_->fields, action.sticky_cookie));
    if (route().scheduler && route().scheduling.method == Scheduling::Method::hash) hash_ = key_of(route().hash_by);
    is_idempotent_ = !head_->has_body && is_idempotent(head_->method);
    const auto is_expect = [](const http::Field& field) { return http::is_same(field.name, "expect"); };
    awaits_continue_ = head_->has_body && std::ranges::any_of(head_->fields.all(), is_expect);
    rewrite_request();
}

void Stream::find_client() {
    const auto relayed = relayed_by(config_->settings.trusted_proxies, client_address_, head_->fields);
    is_relayed_ = relayed.has_value();
    if (!relayed) return;
    client_address_ = relayed->client;
    is_https_ = relayed->is_https.value_or(is_https_);
    relayed_client_ = to_string(client_address_);
}

// Returns how much of the path has matched. Absent: the client has got its response.
std::optional<std::size_t> Stream::find_route() {
    const auto refuse = [this](int status, std::string_view reason) {
        access_.reason = reason;
        respond(status);
        return std::nullopt;
    };
    const auto& settings = config_->settings;
    const bool is_plain = is_plain_path(head_->path());
    if (!is_plain) {
        const auto normal = normalise_path(head_->path(), settings.merges_slashes);
        if (!normal) return refuse(400, "servers could read the path in different ways");
        written_target_ = head_->target;
        head_->target.replace(0, head_->path().size(), *normal);
    }
    const auto find = [this](std::string_view path) {
        return config_->route_table.find({*head_, path, client_address_});
    };
    const auto found = config_->mode == Mode::tcp ? RouteTable::Found{0} : find(head_->path());
    route_ = found.route;
    if (route_) access_.route = route().part;
    if (!passes(settings.rules, config_->limit)) return std::nullopt;
    if (found.is_too_costly) return refuse(400, "a regular expression of a route was too costly");
    if (!route_) return refuse(404, {});
    if (!passes(route().rules, route().limit)) return std::nullopt;
    if (is_plain || !route().action.takes_servers()) return found.matched;
    std::vector seen{*route_};
    for (const auto& reading : other_readings(head_->path())) {
        const auto other = find(reading).route;
        if (other && std::ranges::count(seen, *other) != 0) continue;
        if (!other || blocks(config_->routes[*other]))
            return refuse(400, "servers could take the path for that of another route");
        const auto& rival = config_->routes[seen.emplace_back(*other)];
        if (!passes(rival.rules, rival.limit)) return std::nullopt;
    }
    return found.matched;
}

// False: the client has got its response.
bool Stream::passes(const model::Rules& rules, const std::optional<Limit>& limit) {
    const auto refuse = [this](int status, std::string_view reason, Duration retry_after = {}) {
        access_.reason = reason;
        retry_after_ = retry_after;
        respond(status);
        return false;
    };
    if (rules.filters_clients() && !rules.admits(client_address_)) return refuse(403, "the client is not allowed");
    if (rules.needs_client_certificate && !origin_->client_subject) return refuse(403, "the client has no certificate");
    if (!limit || rules.rate_limit.except.contains(client_address_)) return true;
    const auto value = key_of(limit->by);
    const auto key = value ? mixed(limit->zone) ^ *value : client_key(client_address_, limit->zone);
    const auto wait = take_request(*memory_, active_, key, limit->rate);
    return !wait || refuse(429, "the client exceeds rate_limit", *wait);
}

// A hash of this part of the request. Absent: the client's address counts.
std::optional<std::uint64_t> Stream::key_of(const model::RequestKey& key) const {
    using enum model::RequestKey::Kind;
    if (key.kind == client || config_->mode != Mode::http) return std::nullopt;
    if (key.kind == path) return hash_of(head_->path());
    const auto values = key.kind == header  ? values_of_field(*head_, key.name)
                        : key.kind == query ? values_in_query(head_->query(), key.name)
                                            : std::vector{std::string(http::cookie_of(head_->fields, key.name))};
    return values.empty() || values.front().empty() ? std::nullopt : std::optional(hash_of(values.front()));
}

Variables Stream::variables() const {
    return {.client = client_text(),
            .client_subject = origin_->client_subject ? std::string_view(*origin_->client_subject) : "",
            .scheme = is_https_ ? "https" : "http",
            .host = head_->host,
            .authority = head_->authority,
            .target = head_->target,
            .client_port = origin_->source.port,
            .port = origin_->destination.port,
            .request = number_};
}

// A redirect sees the new path, and the groups of the former one.
void Stream::rewrite_path(std::size_t matched) {
    const auto groups = config_->route_table.groups(*route_, head_->path());
    auto values = variables();
    values.groups = &groups;
    const auto& rewrite = route().rewrite;
    auto target = rewrite ? rewrite->apply(values, matched, config_->settings.merges_slashes) : head_->target;
    if (!target) return fail(http::invalid(400, "the rewritten path would leave its directory"));
    const auto& action = route().action;
    if (action.redirect.empty()) {
        head_->target.swap(*target);
        if (written_target_.empty()) written_target_ = *std::move(target);
        return;
    }
    if (head_->host.empty() &&
        (route().location.has(model::Variable::host) || route().location.has(model::Variable::authority)))
        return respond(400);
    values.target = *target == "*" ? std::string_view("/") : *target;
    std::string location;
    expand(location, route().location, values);
    const bool is_get = head_->method == "GET" || head_->method == "HEAD";
    const int usual = action.redirect != "https" ? 302 : is_get ? 301 : 308;
    answer(action.redirect_status != 0 ? action.redirect_status : usual, location);
}

void Stream::rewrite_request() {
    using enum http::Known;
    const auto& rules = route().request;
    const auto& settings = config_->settings;
    auto& fields = head_->fields;
    if (head_->authority.empty()) head_->authority = to_string(origin_->destination);
    logs_in_ = http::authenticates_connection(fields) || rules.logs_in();
    rules.remove(fields);
    std::string chain;  // the addresses that trusted proxies have sent
    if (settings.x_forwarded)
        fields.erase_known_if([&](const http::Field& field) {
            if (field.known == x_forwarded_for && is_relayed_) http::append(chain, {field.value, ", "});
            return field.known == x_forwarded_for || field.known == x_forwarded_proto ||
                   (field.known == forwarded && (!is_relayed_ || field.name.contains('_')));
        });
    const auto& peer = origin_->address;
    if (settings.x_forwarded && !rules.sets("x-forwarded-for"))
        fields.add_valid({"X-Forwarded-For", chain.append(peer)});
    if (settings.x_forwarded && !rules.sets("x-forwarded-proto"))
        fields.add_valid({"X-Forwarded-Proto", is_https_ ? "https" : "http"});
    if (settings.forwarded && !rules.sets("forwarded"))
        fields.add_valid(
            {"Forwarded", fmt::format("for={};host=\"{}\";proto={}", peer.contains(':') ? "\"[" + peer + "]\"" : peer,
                                      head_->authority, origin_->is_encrypted ? "https" : "http")});
    if (rules.adds()) rules.add(*head_, variables());
}

void Stream::rewrite_response(http::Head& head) const {
    const auto& name = route().action.sticky_cookie;
    if (!route().response.adds() && name.empty()) return;
    const auto key = stats_key(address_);
    const auto* server = route().pool.find(key);
    if (route().response.adds()) {
        auto values = variables();
        const auto shown = server == nullptr ? "" : server->name.empty() ? to_string(address_) : server->name;
        values.server = shown;
        route().response.add(head, values);
    }
    if (name.empty() || key == sticky_) return;
    const auto value = server == nullptr || server->cookie.empty() ? fmt::format("{:x}", key) : server->cookie;
    head.fields.add_valid(
        {"Set-Cookie", fmt::format("{}={}; Path=/; HttpOnly{}", name, value, is_https_ ? "; Secure" : "")});
    head.fields.add_valid({"Cache-Control", "private"});  // a shared cache must not give this cookie to everybody
}

}  // namespace lvs::proxy
