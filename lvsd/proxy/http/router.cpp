// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/http/router.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "lvsd/base/path.hpp"
#include "lvsd/proxy/client_limits.hpp"

namespace lvs::proxy {
namespace {

// The match of the written path. It has no route unless every reading of the path takes the same one.
RouteTable::Found common_route(const RouteTable& table, const http::Head& head, const IpAddress& client) {
    const auto found = table.find({head, head.path(), client});
    if (!found.route || head.path().contains("%00")) return {};
    if (table.ignores_paths()) return found;
    const auto readings = all_readings(head.path());
    const auto agrees = [&](const std::string& path) { return table.find({head, path, client}).route == found.route; };
    return !readings.empty() && std::ranges::all_of(readings, agrees) ? found : RouteTable::Found{};
}

void rewrite_headers(Request& request, const Rewrite& rules, const model::ProxySettings& settings) {
    using enum http::Known;
    const auto& sender = request.sender();
    auto& head = request.head();
    auto& fields = head.fields;

    if (head.authority.empty()) head.authority = to_string(sender.origin().destination);
    rules.remove(fields);
    if (rules.replaces()) rules.replace(head, request.variables());

    std::string chain;  // the addresses that trusted proxies have sent
    if (settings.x_forwarded)
        fields.erase_known_if([&](const http::Field& field) {
            if (field.known == x_forwarded_for && sender.is_relayed()) http::append(chain, {field.value, ", "});
            return field.known == x_forwarded_for || field.known == x_forwarded_proto ||
                   (field.known == forwarded && (!sender.is_relayed() || field.name.contains('_')));
        });

    const auto& peer = sender.origin().address;
    if (settings.x_forwarded && !rules.sets("x-forwarded-for"))
        fields.add_valid({"X-Forwarded-For", chain.append(peer)});
    if (settings.x_forwarded && !rules.sets("x-forwarded-proto"))
        fields.add_valid({"X-Forwarded-Proto", sender.is_https() ? "https" : "http"});
    if (settings.forwarded && !rules.sets("forwarded"))
        fields.add_valid(
            {"Forwarded", fmt::format("for={};host=\"{}\";proto={}", peer.contains(':') ? "\"[" + peer + "]\"" : peer,
                                      head.authority, sender.origin().is_encrypted ? "https" : "http")});

    if (rules.adds()) rules.add(head, request.variables());
}

// Finds the route of one request, and carries out its action.
class Router {
public:
    Router(ServiceConfig& config, SharedMemory& memory, Time now, Request& request, Destination& to,
           std::optional<LocalReply>& reply)
        : config_(config),
          memory_(memory),
          now_(now),
          request_(request),
          head_(request.head()),
          to_(to),
          reply_(reply) {}

    void run() {
        if (config_.mode == Mode::tcp) {
            to_.route = &config_.routes.front();
            passes_service();
            return;
        }

        if (!config_.counted_routes.empty()) config_.count_servers_up();
        if (request_.sender().is_relayed() && memory_.blocks.contains(request_.sender().address())) {
            deny("the client is blocked");
            return;
        }

        const bool is_routed = find_route();
        if (to_.route != nullptr && to_.route->reads_headers) request_.save_head();
        if (!is_routed || config_.mode != Mode::http) return;

        std::visit([this](const auto& action) { this->act(action); }, to_.route->action);
        LVS_ASSERT(reply_ || to_.route->pool);
    }

private:
    using PreparedRoute = ServiceConfig::PreparedRoute;

    // Each function that returns false has set the reply.

    // Normalises the path, finds the route, and applies the rules of the service and of the route.
    bool find_route() {
        const bool is_plain = is_plain_path(head_.path());
        if (!is_plain && !normalise()) return false;

        const auto found = config_.route_table.find({head_, head_.path(), request_.sender().address()});
        if (found.route) to_.route = &config_.routes[*found.route];
        matched_ = found.matched;

        if (!passes_service()) return false;
        if (!found.route) {
            if (found.is_too_costly)
                refuse(400, "a regular expression of a route was too costly");
            else
                refuse(404);
            return false;
        }
        if (!passes(*to_.route)) return false;

        return is_plain || goes_as_written_ || !takes_servers(*to_.route) || passes_other_readings(*found.route);
    }

    // A server gets the path as it is written, if no way to read it leads to another route.
    bool normalise() {
        written_ = common_route(config_.route_table, head_, request_.sender().address());
        if (written_.route) {
            const auto& route = config_.routes[*written_.route];
            goes_as_written_ = takes_servers(route) && !route.rewrite;
        }

        const auto normal = normalise_path(head_.path(), config_.settings.merges_slashes);
        if (!normal && !goes_as_written_) {
            refuse(400, "servers could read the path in different ways");
            return false;
        }

        if (normal && *normal != head_.path()) {
            request_.save_target();
            head_.target.replace(0, head_.path().size(), *normal);
        }
        return true;
    }

    // A server may read the path as that of another route. So the request must pass the rules of that route, too.
    bool passes_other_readings(std::uint32_t own) {
        std::vector seen{own};
        for (const auto& reading : other_readings(head_.path())) {
            const auto other = config_.route_table.find({head_, reading, request_.sender().address()}).route;
            if (other && std::ranges::count(seen, *other) != 0) continue;

            if (!other || is_closed(config_.routes[*other])) {
                refuse(400, "servers could take the path for that of another route");
                return false;
            }
            if (!passes(config_.routes[*other])) return false;
            seen.push_back(*other);
        }
        return true;
    }

    bool passes_service() { return passes(config_.settings.rules, config_.limit, config_.realm.get()); }
    bool passes(const PreparedRoute& route) { return passes(route.rules, route.limit, route.realm.get()); }

    static bool takes_servers(const PreparedRoute& route) {
        return std::holds_alternative<model::ToPool>(route.action);
    }

    // Returns true if all requests of this route get an error.
    static bool is_closed(const PreparedRoute& route) {
        if (!takes_servers(route)) return fixed_status(route.action) >= 400;
        return std::ranges::none_of(route.pool->config().servers, &Member::is_in_use);
    }

    void act(const model::ToPool& action) {
        const auto& route = *to_.route;
        if (action.monitor != 0) {
            report_health(action.monitor);
            return;
        }
        if ((route.rewrite && !rewrite_path()) || !accepts_length()) return;

        if (!action.sticky_cookie.empty())
            to_.sticky = route.pool->server_of(http::cookie_of(head_.fields, action.sticky_cookie));
        if (route.pool->config().scheduling.method == Scheduling::Method::hash) to_.hash = key_of(route.hash_by);

        if (goes_as_written_) request_.restore_target();
        if (route.settings.compression.is_on)
            to_.compressor = std::make_unique<Compressor>(route.settings.compression, head_, config_.compressor_memory);
        to_.logs_in = http::authenticates_connection(head_.fields) || route.request.logs_in();
        request_.classify();
        rewrite_headers(request_, route.request, config_.settings);
        if (route.reads_headers) to_.logs_in |= http::authenticates_connection(head_.fields);
    }

    void report_health(std::uint32_t needed) {
        if (to_.route->pool->servers_up() >= needed)
            answer(200).body = "200 OK\n";
        else
            answer(503);
    }

    // It sees the new path, and the groups of the former one.
    void act(const model::Redirect& action) {
        const auto groups = path_groups(head_.target);
        const auto target = new_target();
        if (!target) return;

        const auto& url = to_.route->location;
        if (head_.host.empty() && (url.has(model::Variable::host) || url.has(model::Variable::authority))) {
            refuse(400);
            return;
        }

        auto values = request_.variables();
        values.groups = &groups;
        values.target = *target == "*" ? std::string_view("/") : *target;
        const bool is_get = head_.method == "GET" || head_.method == "HEAD";
        const int permanent = is_get ? 301 : 308;
        const int usual = action.url == "https" ? permanent : 302;
        auto& reply = answer(action.status != 0 ? action.status : usual);
        expand(reply.location, url, values);
    }

    void act(const model::Respond& action) {
        if (!to_.route->rewrite || rewrite_path()) answer(action.status).body = action.body;
    }

    // The Balancer brings the file.
    void act(const model::Webroot& /*action*/) { static_cast<void>(accepts_length()); }

    bool accepts_length() {
        const auto limit = to_.route->settings.max_body;
        if (limit == 0 || head_.length.value_or(0) <= limit) return true;
        refuse(413);
        return false;
    }

    // The normal path decides what the new target is. The client's spelling stays if it cannot mean anything else,
    // because a path can hold a URL or a signature.
    std::optional<std::string> new_target() {
        const bool merges_slashes = config_.settings.merges_slashes;
        const bool has_rewrite = to_.route->rewrite.has_value();
        auto spelled = rewritten(head_.target, matched_);
        auto normal = has_rewrite ? normal_target(spelled, merges_slashes) : spelled;
        if (!normal) {
            refuse(400, "the rewritten path would leave its directory");
            return std::nullopt;
        }

        // A rewrite that changes nothing, such as "${path}", asks for the normal form.
        if (has_rewrite && *normal == head_.target) return normal;

        if (written_.route) spelled = rewritten(request_.written_target(), written_.matched);
        if (is_safe_spelling(spelled, *normal, merges_slashes)) return spelled;
        return normal;
    }

    std::string rewritten(std::string_view target, std::size_t matched) const {
        if (!to_.route->rewrite) return std::string(target);

        const auto groups = path_groups(target);
        auto values = request_.variables();
        values.target = target;
        values.groups = &groups;
        return to_.route->rewrite->apply(values, matched);
    }

    bool rewrite_path() {
        auto target = new_target();
        if (!target) return false;
        request_.set_target(*std::move(target));
        return true;
    }

    bool passes(const model::Rules& rules, const std::optional<Limit>& limit, const Realm* realm) {
        const auto& sender = request_.sender();
        if (rules.filters_clients() && !rules.admits(sender.address()))
            deny("the client is not allowed");
        else if (rules.needs_client_certificate && !sender.origin().client_subject)
            refuse(403, "the client has no certificate");
        else if (limit && !rules.rate_limit.except.contains(sender.address()))
            count(*limit);
        if (realm != nullptr && !reply_) demand_password(*realm);
        return !reply_;
    }

    void demand_password(const Realm& realm) {
        auto check = password_check(realm, head_.fields);
        if (!check) {
            reply_ = unauthorized(realm, "the request has no password");
            return;
        }
        if (!to_.login) to_.login = std::make_unique<Login>();
        to_.login->checks.emplace_back(&realm, *std::move(check));
    }

    void count(const Limit& limit) {
        const auto value = key_of(limit.by);
        const auto key = value ? mixed(limit.zone) ^ *value : client_key(request_.sender().address(), limit.zone);
        const auto wait = take_request(memory_, now_, key, limit.rate);
        if (!wait) return;
        refuse(429, "the client exceeds rate_limit");
        to_.rejection = Rejection::limited;
        reply_->retry_after = *wait;
    }

    // A hash of this part of the request. Absent: the client's address counts.
    std::optional<std::uint64_t> key_of(const model::RequestKey& key) const {
        using enum model::RequestKey::Kind;
        if (key.kind == client || config_.mode != Mode::http) return std::nullopt;
        if (key.kind == path) return hash_of(head_.path());
        const auto values = values_of(key);
        return values.empty() || values.front().empty() ? std::nullopt : std::optional(hash_of(values.front()));
    }

    // The values of a header, of a parameter of the query, or of a cookie.
    std::vector<std::string> values_of(const model::RequestKey& key) const {
        if (key.kind == model::RequestKey::Kind::header) return values_of_field(head_, key.name);
        if (key.kind == model::RequestKey::Kind::query) return values_in_query(head_.query(), key.name);
        return {std::string(http::cookie_of(head_.fields, key.name))};
    }

    Regex::Groups path_groups(std::string_view target) const {
        return config_.route_table.groups(config_.position_of(*to_.route), target.substr(0, target.find('?')));
    }

    void refuse(int status, std::string_view reason = {}) { reply_.emplace(LocalReply::Kind::error, status, reason); }
    void deny(std::string_view reason) {
        refuse(403, reason);
        to_.rejection = Rejection::denied;
    }
    LocalReply& answer(int status) { return reply_.emplace(LocalReply::Kind::action, status); }

    ServiceConfig& config_;
    SharedMemory& memory_;
    Time now_;
    Request& request_;
    http::Head& head_;
    Destination& to_;
    std::optional<LocalReply>& reply_;
    std::size_t matched_ = 0;       // the bytes of the path that the route's own path covers
    RouteTable::Found written_;     // the common_route() of a path that is not plain
    bool goes_as_written_ = false;  // the server gets the written path, not the normal one
};

}  // namespace

std::optional<LocalReply> dispatch(ServiceConfig& config, SharedMemory& memory, Time now, Request& request,
                                   Destination& out) {
    std::optional<LocalReply> reply;
    Router(config, memory, now, request, out, reply).run();
    // A refusal costs no hash, and does not show whether the password is right.
    if (out.login && reply && reply->kind == LocalReply::Kind::action) out.login->reply.swap(reply);
    return reply;
}

void rewrite_response(http::Head& head, const Request& request, const Destination& to, const Endpoint& address) {
    const auto& route = *to.route;
    const auto name = sticky_cookie(route.action);
    if (route.response.is_empty() && name.empty()) return;

    const auto key = stats_key(address);
    const auto* server = route.pool ? route.pool->find(key) : nullptr;
    auto values = request.variables();
    std::string shown;
    if (!route.response.is_empty()) {
        if (server != nullptr) shown = server->name;  // a reload may have removed it
        if (shown.empty() && address != Endpoint{}) shown = to_string(address);
        values.server = shown;
        route.response.apply_to_response(head, values);
    }

    if (name.empty() || key == to.sticky || address == Endpoint{}) return;
    const auto value = server == nullptr || server->cookie.empty() ? fmt::format("{:x}", key) : server->cookie;
    const auto usual =
        fmt::format("{}={}; Path=/; HttpOnly{}", name, value, request.sender().is_https() ? "; Secure" : "");

    // The rules of `replace` can change its attributes. The rules that set or remove cookies mean only the server's.
    values.response_head = &head;
    const auto cookie = route.response.replacement("Set-Cookie", usual, values);
    if (cookie.empty()) return;
    head.fields.add_valid({"Set-Cookie", cookie});
    head.fields.add_valid({"Cache-Control", "private"});  // a shared cache must not give this cookie to everybody
}

}  // namespace lvs::proxy
