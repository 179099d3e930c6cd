// SPDX-License-Identifier: GPL-2.0-or-later
//
// Follows a request through the routes of a service, with the code that lvsd-proxy uses.
#include <fmt/format.h>

#include <algorithm>

#include "lvsd/base/host.hpp"
#include "lvsd/base/path.hpp"
#include "lvsd/proxy/http/forwarded.hpp"
#include "lvsd/proxy/routing.hpp"
#include "lvsd/proxy/variables.hpp"
#include "lvsd/tools/ctl/cells.hpp"
#include "lvsd/tools/ctl/trace/trace.hpp"

namespace lvs::ctl {
namespace {

using namespace status;

void share_out(Traced& out, const HttpRoute& route, const Service& service) {
    const Server* sorry = nullptr;
    std::vector<const Server*> servers;
    std::uint64_t sum = 0;
    const auto weight_of = [&route](const Server& each) {
        const auto position =
            static_cast<std::size_t>(std::ranges::find(route.servers, each.address) - route.servers.begin());
        return position < route.weights.size() ? route.weights[position] : each.effective_weight;
    };
    const auto is_standby = [&route](const Server& each) {
        return std::ranges::count(route.standby, each.address) != 0;
    };
    for (const auto& server : service.servers) {
        if (server.is_sorry && (server.state == ServerState::sorry || server.state == ServerState::standby))
            sorry = &server;
        if (server.is_sorry || std::ranges::count(route.servers, server.address) == 0) continue;
        servers.push_back(&server);
        if (!is_standby(server)) sum += weight_of(server);
    }
    for (const auto* server : servers) {
        if (is_standby(*server)) {
            const auto own = std::ranges::find(server->pools, route.pool, &ServerInPool::pool);
            const bool is_known = own != server->pools.end();
            out.others.emplace_back(server->address, is_known && !own->down.empty() ? "down in this pool: " + own->down
                                                     : is_known && own->is_ejected  ? "ejected: " + own->outlier
                                                                                    : "standby in this pool");
            continue;
        }
        const auto weight = weight_of(*server);
        if (weight != 0 && weight == sum) out.server = server->address;
        out.others.emplace_back(server->address,
                                weight == 0 ? why_not(*server)
                                : route.scheduler == "wrr" && !route.is_persistent
                                    ? fmt::format("gets {} of {}", weight, sum)
                                    : fmt::format("has weight {} in scheduler {}", weight, route.scheduler));
    }
    if (sum == 0 && sorry != nullptr) out.server = sorry->address;
    if (out.server)
        out.why += fmt::format("\nIt goes to {}{}", sum == 0 ? "the sorry server " : "", to_string(*out.server));
    else if (sum == 0)
        out.why += route.action == "tls" ? "\nNo server is left: the connection is closed"
                                         : "\nNo server is left: the response is 503";
    else if (route.is_persistent)
        out.why += fmt::format(
            "\n`persistence` keeps a known client on its server. For a new one, scheduler {} chooses", route.scheduler);
    else if (route.scheduler == "wrr")
        out.why += "\nThe servers take turns by weight";
    else
        out.why += fmt::format("\nOnly lvsd-proxy knows the server: scheduler {} chooses it", route.scheduler);
    const bool has_drain =
        std::ranges::any_of(servers, [](const Server* each) { return each->state == ServerState::draining; });
    if (!route.sticky_cookie.empty() && (has_drain || (!out.server && sum != 0)))
        out.why += ", unless the cookie " + route.sticky_cookie +
                   (has_drain ? " names one that is up or drains" : " names one");
    out.why += '.';
}

std::string_view why_wins(const model::Precedence& winner, const model::Precedence& other) {
    if (winner.priority != other.priority) return "its `priority` is lower";
    if (winner.host != other.host) return "its host is less specific";
    if (winner.is_exact != other.is_exact) return "its path is only a prefix";
    if (winner.path != other.path || (winner.conditions == other.conditions && winner.names_path != other.names_path))
        return "its path is shorter";
    return winner.conditions != other.conditions ? "it has fewer conditions" : "it comes later in the file";
}

std::string route_text(const HttpRoute& route, const model::Precedence& precedence) {
    const auto* host = precedence.host == 0              ? "it is for every host"
                       : precedence.host <= kMaxHost + 2 ? "its wildcard has the host"
                                                         : "it names the host";
    const auto* path = precedence.is_exact    ? ", and it has the whole path"
                       : precedence.path == 0 ? ""
                                              : ", and it has a beginning of the path";
    return fmt::format("Route {}: {}{}{}.", route.name, host, path,
                       precedence.conditions == 0 ? "" : ", and its conditions hold");
}

bool has_hidden_condition(const model::RouteMatch& match, std::string_view key) {
    return (key == "header" && std::ranges::count(match.headers, kHidden) != 0) ||
           (key == "query" && std::ranges::count(match.query, kHidden) != 0);
}

class UrlTrace {
public:
    UrlTrace(const Url& url, const Service& service, const ReadText& read)
        : url_(url), service_(service), read_(read) {}

    Traced run() {
        head_.method = url_.method;
        head_.host = url_.host;
        head_.authority = url_.authority;
        head_.target = is_passed() ? "" : url_.target;
        for (const std::string_view line : url_.headers)
            http::add_leniently(head_.fields, line.substr(0, line.find(':')), line.substr(line.find(':') + 1));
        find_client();
        std::vector<model::RouteMatch> matches;
        for (const auto& route : service_.routes)
            matches.emplace_back(route.match).clients = networks(route.match.clients.written);
        table_ = proxy::RouteTable(std::move(matches));
        for (const auto& route : service_.routes)
            if (table_.servers_up.contains(route.name)) table_.servers_up[route.name] = servers_up(route);
        const auto found =
            proxy::route_request(table_, head_, url_.client.value_or(IpAddress()), service_.merges_slashes, *this);
        if (found.goes_as_written && head_.target != url_.target) say("The server gets the path as it is written.");
        if (found.route) act(*found.route, found.matched);
        return std::move(out_);
    }

    // ---- proxy::RouteJudge
    void on_new_path(std::string_view path) { say(fmt::format("The path is normalised to {}", path)); }
    void on_route(std::optional<std::uint32_t> route) { chosen_ = route; }
    void on_reading(std::string_view path, std::optional<std::uint32_t> other) {
        say(fmt::format("A server could take the path for {}, of {}.", path,
                        other ? "route " + service_.routes[*other].name : "no route"));
    }
    void refuse(proxy::Refusal why) {
        const auto result =
            is_passed() ? "the client gets a TLS alert." : fmt::format("the response is {}.", status_of(why));
        switch (why) {
            case proxy::Refusal::ambiguous_path:
                return say("Servers could read the path in different ways: " + result);
            case proxy::Refusal::too_costly:
                say("A regular expression is too costly: " + result);
                return explain();
            case proxy::Refusal::no_route:
                say("No route matches: " + result);
                return explain();
            case proxy::Refusal::rival_route:
                return say("That path reaches no server: " + result);
        }
    }
    bool passes_service() { return passes(service_.access, "the service"); }
    bool passes(std::uint32_t route) {
        if (route == chosen_) explain();
        return passes(service_.routes[route].access, route == chosen_ ? "the route" : "that route");
    }
    bool takes_servers(std::uint32_t route) const { return is_passed() || service_.routes[route].action == "http"; }
    bool rewrites(std::uint32_t route) const {
        return service_.routes[route].strips_prefix || !service_.routes[route].rewrite.empty();
    }
    bool blocks(std::uint32_t route) const {
        return takes_servers(route) ? service_.routes[route].servers.empty() : service_.routes[route].respond >= 400;
    }

private:
    bool is_passed() const { return service_.routes.at(0).action == "tls"; }
    void say(std::string_view line) { out_.why += (out_.why.empty() ? "" : "\n") + printable(line); }

    std::size_t servers_up(const HttpRoute& route) const {
        const auto is_up = [&route](const Server& each) {
            return each.state == ServerState::up && each.effective_weight != 0 &&
                   std::ranges::count(route.servers, each.address) != 0 &&
                   std::ranges::count(route.standby, each.address) == 0;
        };
        return static_cast<std::size_t>(std::ranges::count_if(service_.servers, is_up));
    }

    model::Networks networks(const std::vector<std::string>& written) {
        std::vector<std::string> unread;
        auto out = read_networks(written, read_, unread);
        for (const auto& item : unread)
            say(fmt::format("{} cannot be read now, so its addresses are missing here.", item));
        return out;
    }

    void find_client() {
        const auto peer = url_.client;
        const auto relayed =
            peer ? proxy::relayed_by(networks(service_.trusted_proxies), *peer, head_.fields) : std::nullopt;
        if (!relayed) return;
        say(fmt::format("{} is a trusted proxy, and the client is {}.", to_string(*peer), to_string(relayed->client)));
        url_.client = relayed->client;
        url_.is_encrypted = relayed->is_https.value_or(url_.is_encrypted);
    }

    bool passes(const Access& access, std::string_view whose) {
        const model::Rules rules{networks(access.allow), networks(access.deny)};
        if (rules.filters_clients() && !url_.client)
            say(fmt::format("Only some clients may use {}; give one with --from.", whose));
        if (url_.client && !rules.admits(*url_.client)) {
            say(fmt::format("{} is {} of {}: {}.", to_string(*url_.client),
                            rules.deny.contains(*url_.client) ? "in `deny`" : "not in `allow`", whose,
                            is_passed() ? "the connection is closed" : "the response is 403"));
            return false;
        }
        if (access.needs_client_certificate)
            say(fmt::format("A client without a certificate gets 403 from {}.", whose));
        if (access.needs_password) say(fmt::format("A client without a password gets 401 from {}.", whose));
        if (!access.rate_limit.empty()) say(fmt::format("The `rate_limit` of {} is {}.", whose, access.rate_limit));
        return true;
    }

    // Names the routes that match too, and those that fail only by a condition.
    void explain() {
        const auto all = table_.explain({head_, head_.path(), url_.client.value_or(IpAddress())});
        const auto own = std::ranges::find(all, chosen_, [](const auto& each) { return each.first; });
        if (chosen_) say(route_text(service_.routes[*chosen_], own->second.precedence));
        for (const auto& [index, judgement] : all) {
            const auto& name = service_.routes[index].name;
            if (has_hidden_condition(service_.routes[index].match, judgement.unmet_key))
                say(fmt::format("  perhaps {}: its `{}` is secret; run this as root", name, judgement.unmet_key));
            else if (judgement.unmet_key == "client" && !url_.client)
                say(fmt::format("  not {}: it is only for some clients; give one with --from", name));
            else if (!judgement.unmet_key.empty() && judgement.unmet_key != "path")
                say(fmt::format("  not {}: the request does not meet its `{}`", name, judgement.unmet_key));
            else if (judgement.unmet_key.empty() && chosen_ && index != chosen_)
                say(fmt::format("  not {}: it matches, but {}", name,
                                why_wins(own->second.precedence, judgement.precedence)));
        }
    }

    void act(std::uint32_t index, std::size_t matched) {
        const auto& route = service_.routes[index];
        const auto groups = table_.groups(index, head_.path());
        const auto client = url_.client ? to_string(*url_.client) : "CLIENT";
        proxy::Variables values{.client = client,
                                .scheme = url_.is_encrypted ? "https" : "http",
                                .host = head_.host,
                                .authority = head_.authority,
                                .target = head_.target,
                                .port = url_.port,
                                .groups = &groups,
                                .request_head = &head_};
        std::optional target = head_.target;
        if (route.rewrite == kHidden) {
            say("The path is rewritten; run this as root to see how.");
        } else if (route.strips_prefix || !route.rewrite.empty()) {
            const proxy::PathRewrite rewrite({.strips_prefix = route.strips_prefix, .rewrite = route.rewrite},
                                             !route.match.regex.empty());
            target = rewrite.apply(values, matched, service_.merges_slashes);
            if (!target) return say("The rewritten path would leave its directory: the response is 400.");
            say("The path becomes " + *target);
        }
        values.target = *target;
        std::string location;
        if (const auto text = model::parse_template(route.redirect)) proxy::expand(location, *text, values);
        if (route.action == "redirect")
            say(fmt::format("The response is a redirect to {}{}", location, location == "https" ? "." : ""));
        else if (route.action == "respond")
            say(fmt::format("The response is {}.", route.respond));
        else if (route.action == "webroot")
            say("The response is a file in its `webroot`.");
        else if (route.monitor != 0)
            say(fmt::format("Servers that are up: {}. With `monitor = {}` the response is {}.", servers_up(route),
                            route.monitor, servers_up(route) >= route.monitor ? 200 : 503));
        else if (!takes_servers(index))
            say(fmt::format("The route has `{}`.", route.action));
        else
            share_out(out_, route, service_);
    }

    Url url_;  // with the client that counts
    const Service& service_;
    const ReadText& read_;
    http::Head head_;
    proxy::RouteTable table_;
    std::optional<std::uint32_t> chosen_;
    Traced out_;
};

}  // namespace

std::optional<Url> parse_url(std::string_view text) {
    const bool is_encrypted = text.starts_with("https://");
    if (!is_encrypted && !text.starts_with("http://")) return std::nullopt;
    text.remove_prefix(text.find('/') + 2);
    text = text.substr(0, text.find('#'));
    const auto authority = text.substr(0, text.find_first_of("/?")), target = text.substr(authority.size());
    const auto host = normalise_host(authority);
    const bool has_port = authority.contains(':') && !authority.ends_with(']');
    const auto port = parse_number(has_port ? authority.substr(authority.rfind(':') + 1) : is_encrypted ? "443" : "80");
    if (!host || host->empty() || !port || *port > 0xffff) return std::nullopt;
    return Url{*host, (target.starts_with('/') ? "" : "/") + std::string(target), static_cast<std::uint16_t>(*port),
               std::string(authority), is_encrypted};
}

Traced trace(const Url& url, const Service& service, const ReadText& read) {
    return UrlTrace(url, service, read).run();
}

std::string trace_text(const Url& url, const Service& service, const Traced& traced) {
    auto out = fmt::format("{}{} at {} ({})\n{}\n", url.host, printable(url.target), printable(service.name),
                           match_text(service), traced.why);
    for (const auto& [server, why] : traced.others)
        out += fmt::format("  {}: {}\n", to_string(server), printable(why));
    return out;
}

}  // namespace lvs::ctl
