// SPDX-License-Identifier: GPL-2.0-or-later
//
// Shows the way of a request. lvsd finds its route (lvsd/proxy/trace.hpp), and the status has the servers of that
// route.
#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>

#include "lvsd/base/host.hpp"
#include "lvsd/tools/ctl/cells.hpp"
#include "lvsd/tools/ctl/trace/trace.hpp"

namespace lvs::ctl {
namespace {

using namespace status;

std::string standby_text(const Server& server, const HttpRoute& route) {
    const auto own = std::ranges::find(server.pools, route.pool, &ServerInPool::pool);
    const bool is_known = own != server.pools.end();
    if (is_known && !own->down.empty()) return "down in this pool: " + own->down;
    return is_known && own->is_ejected ? "ejected: " + own->outlier : "standby in this pool";
}

void share_out(Traced& traced, const HttpRoute& route, const Service& service) {
    const auto weight_of = [&route](const Server& each) {
        const auto position =
            static_cast<std::size_t>(std::ranges::find(route.servers, each.address) - route.servers.begin());
        return position < route.weights.size() ? route.weights[position] : each.effective_weight;
    };
    const auto is_standby = [&route](const Server& each) {
        return std::ranges::count(route.standby, each.address) != 0;
    };

    const Server* sorry = nullptr;
    std::vector<const Server*> servers;
    std::uint64_t sum = 0;
    for (const auto& server : service.servers) {
        if (server.is_sorry && (server.state == ServerState::sorry || server.state == ServerState::standby))
            sorry = &server;
        if (server.is_sorry || std::ranges::count(route.servers, server.address) == 0) continue;
        servers.push_back(&server);
        if (!is_standby(server)) sum += weight_of(server);
    }

    for (const auto* server : servers) {
        if (is_standby(*server)) {
            traced.others.emplace_back(server->address, standby_text(*server, route));
            continue;
        }
        const auto weight = weight_of(*server);
        if (weight != 0 && weight == sum) traced.server = server->address;
        const auto share = route.scheduler == "wrr" && !route.is_persistent
                               ? fmt::format("gets {} of {}", weight, sum)
                               : fmt::format("has weight {} in scheduler {}", weight, route.scheduler);
        traced.others.emplace_back(server->address, weight == 0 ? why_not(*server) : share);
    }

    if (sum == 0 && sorry != nullptr) traced.server = sorry->address;
    if (traced.server)
        traced.why += fmt::format("\nIt goes to {}{}", sum == 0 ? "the sorry server " : "", to_string(*traced.server));
    else if (sum == 0)
        traced.why += route.action == "tls" ? "\nNo server is left: the connection is closed"
                                            : "\nNo server is left: the response is 503";
    else if (route.is_persistent)
        traced.why += fmt::format(
            "\n`persistence` keeps a known client on its server. For a new one, scheduler {} chooses", route.scheduler);
    else if (route.scheduler == "wrr")
        traced.why += "\nThe servers take turns by weight";
    else
        traced.why += fmt::format("\nOnly lvsd-proxy knows the server: scheduler {} chooses it", route.scheduler);

    const bool has_drain =
        std::ranges::any_of(servers, [](const Server* each) { return each->state == ServerState::draining; });
    if (!route.sticky_cookie.empty() && (has_drain || (!traced.server && sum != 0)))
        traced.why += ", unless the cookie " + route.sticky_cookie +
                      (has_drain ? " names one that is up or drains" : " names one");
    traced.why += '.';
}

}  // namespace

std::optional<Url> parse_url(std::string_view text) {
    const bool is_encrypted = text.starts_with("https://");
    if (!is_encrypted && !text.starts_with("http://")) return std::nullopt;

    text.remove_prefix(text.find('/') + 2);
    text = text.substr(0, text.find('#'));
    const auto authority = text.substr(0, text.find_first_of("/?")), target = text.substr(authority.size());
    const auto host = normalise_host(authority);
    const bool has_port = authority.contains(':') && !authority.ends_with(']');
    const auto* default_port = is_encrypted ? "443" : "80";
    const auto port = parse_number(has_port ? authority.substr(authority.rfind(':') + 1) : default_port);
    if (!host || host->empty() || !port || *port > 0xffff) return std::nullopt;

    return Url{*host, (target.starts_with('/') ? "" : "/") + std::string(target), static_cast<std::uint16_t>(*port),
               std::string(authority)};
}

Traced trace_of_answer(std::string_view json, const Service& service) {
    const auto answer = boost::json::parse(json);

    Traced traced;
    for (const auto& step : answer.at("steps").as_array())
        traced.why += (traced.why.empty() ? "" : "\n") + printable(step.as_string());

    const std::string_view name = answer.at("route").as_string();
    const auto route = std::ranges::find(service.routes, name, &HttpRoute::name);
    if (answer.at("asks_pool").as_bool() && route != service.routes.end()) share_out(traced, *route, service);
    return traced;
}

std::string trace_text(const Url& url, const Service& service, const Traced& traced) {
    auto out = fmt::format("{}{} at {} ({})\n{}\n", url.host, printable(url.target), printable(service.name),
                           match_text(service), traced.why);
    for (const auto& [server, why] : traced.others)
        out += fmt::format("  {}: {}\n", to_string(server), printable(why));
    return out;
}

}  // namespace lvs::ctl
