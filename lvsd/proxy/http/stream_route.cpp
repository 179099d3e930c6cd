// SPDX-License-Identifier: GPL-2.0-or-later
//
// The beginning of a Stream. These steps come in this order: find the client, normalise the path, find the route, apply
// the rules of the service and of the route, rewrite the path, and then respond or rewrite the headers.
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "lvsd/proxy/client_limits.hpp"
#include "lvsd/proxy/http/stream.hpp"
#include "lvsd/proxy/routing.hpp"

namespace lvs::proxy {
namespace {

// RFC 9110 9.2.2
bool is_idempotent(std::string_view method) {
    static constexpr std::array<std::string_view, 6> kMethods{"GET", "HEAD", "OPTIONS", "PUT", "DELETE", "TRACE"};
    return std::ranges::find(kMethods, method) != kMethods.end();
}

std::string_view refusal_text(Refusal refusal) {
    switch (refusal) {
        case Refusal::ambiguous_path:
            return "servers could read the path in different ways";
        case Refusal::too_costly:
            return "a regular expression of a route was too costly";
        case Refusal::rival_route:
            return "servers could take the path for that of another route";
        case Refusal::no_route:
            break;
    }
    return {};
}

}  // namespace

// The RouteJudge of a real request, and the actions of routes.
class Stream::Router {
public:
    explicit Router(Stream& stream) : stream_(stream), config_(*stream.config_), head_(*stream.head_) {}

    void on_new_path(std::string_view /*path*/) { stream_.written_target_ = head_.target; }
    void on_route(std::optional<std::uint32_t> route) {
        stream_.route_ = route;
        if (route) stream_.access_.route = stream_.route().part;
    }
    void on_reading(std::string_view /*path*/, std::optional<std::uint32_t> /*route*/) {}
    void refuse(Refusal why) {
        stream_.access_.reason = refusal_text(why);
        stream_.respond(status_of(why));
    }
    bool passes_service() { return stream_.passes(config_.settings.rules, config_.limit); }
    bool passes(std::uint32_t route) {
        return stream_.passes(config_.routes[route].rules, config_.routes[route].limit);
    }
    bool takes_servers(std::uint32_t route) const {
        return std::holds_alternative<model::ToPool>(config_.routes[route].action);
    }
    bool blocks(std::uint32_t route) const {
        if (!takes_servers(route)) return fixed_status(config_.routes[route].action) >= 400;
        return std::ranges::none_of(config_.routes[route].pool->config().servers, &Member::is_in_use);
    }

    void run_action(std::size_t matched) {
        matched_ = matched;
        std::visit([this](const auto& action) { this->act(action); }, stream_.route().action);
    }

private:
    void act(const model::ToPool& action) {
        const auto& route = stream_.route();
        if ((route.rewrite && !rewrite_path()) || !accepts_length()) return;
        if (!action.sticky_cookie.empty())
            stream_.sticky_ = route.pool->server_of(http::cookie_of(head_.fields, action.sticky_cookie));
        if (route.pool->config().scheduling.method == Scheduling::Method::hash)
            stream_.hash_ = stream_.key_of(route.hash_by);
        stream_.is_idempotent_ = !head_.has_body && is_idempotent(head_.method);
        const auto is_expect = [](const http::Field& field) { return http::is_same(field.name, "expect"); };
        stream_.awaits_continue_ = head_.has_body && std::ranges::any_of(head_.fields.all(), is_expect);
        stream_.rewrite_request();
    }

    // It sees the new path, and the groups of the former one.
    void act(const model::Redirect& action) {
        const auto groups = config_.route_table.groups(*stream_.route_, head_.path());
        const auto target = new_target(groups);
        if (!target) return;
        const auto& url = stream_.route().location;
        if (head_.host.empty() && (url.has(model::Variable::host) || url.has(model::Variable::authority)))
            return stream_.respond(400);
        auto values = stream_.variables();
        values.groups = &groups;
        values.target = *target == "*" ? std::string_view("/") : *target;
        std::string location;
        expand(location, url, values);
        const bool is_get = head_.method == "GET" || head_.method == "HEAD";
        const int usual = action.url != "https" ? 302 : is_get ? 301 : 308;
        stream_.answer(action.status != 0 ? action.status : usual, location, {});
    }

    void act(const model::Respond& action) {
        if (!stream_.route().rewrite || rewrite_path()) stream_.answer(action.status, {}, action.body);
    }

    // The Balancer brings the file.
    void act(const model::Webroot& /*action*/) { static_cast<void>(accepts_length()); }

    // If one of the following fails, the client has got its response.
    bool accepts_length() {
        const auto limit = stream_.route().settings.max_body;
        if (limit == 0 || head_.length.value_or(0) <= limit) return true;
        stream_.respond(413);
        return false;
    }

    std::optional<std::string> new_target(const Regex::Groups& groups) {
        const auto& rewrite = stream_.route().rewrite;
        if (!rewrite) return head_.target;
        auto values = stream_.variables();
        values.groups = &groups;
        auto out = rewrite->apply(values, matched_, config_.settings.merges_slashes);
        if (!out) stream_.fail(http::invalid(400, "the rewritten path would leave its directory"));
        return out;
    }

    bool rewrite_path() {
        auto target = new_target(config_.route_table.groups(*stream_.route_, head_.path()));
        if (!target) return false;
        head_.target.swap(*target);
        if (stream_.written_target_.empty()) stream_.written_target_ = *std::move(target);
        return true;
    }

    Stream& stream_;
    const ServiceConfig& config_;
    http::Head& head_;
    std::size_t matched_ = 0;  // as in RouteTable::Found
};

void Stream::begin() {
    request_ = head_->has_body ? Phase::body : Phase::done;
    const auto& settings = config_->settings;
    if (settings.trusted_proxies.is_given()) find_client();
    if (const auto found = config_->challenges.find(head_->path()); found != config_->challenges.end())
        return respond(200, "application/octet-stream", found->second);
    Router router(*this);
    if (config_->mode == Mode::tcp) {
        router.on_route(0U);
        if (!router.passes_service()) return;
    } else {
        const auto found =
            route_request(config_->route_table, *head_, client_address_, settings.merges_slashes, router);
        if (!found.route) return;
        if (config_->mode == Mode::http) return router.run_action(found.matched);
    }
    is_tunnel_ = is_upload_tunnel_ = true;
}

void Stream::find_client() {
    const auto relayed = relayed_by(config_->settings.trusted_proxies, client_address_, head_->fields);
    is_relayed_ = relayed.has_value();
    if (!relayed) return;
    client_address_ = relayed->client;
    is_https_ = relayed->is_https.value_or(is_https_);
    relayed_client_ = to_string(client_address_);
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
    const auto name = sticky_cookie(route().action);
    if (!route().response.adds() && name.empty()) return;
    const auto key = stats_key(address_);
    const auto* server = route().pool ? pool().find(key) : nullptr;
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
