// SPDX-License-Identifier: GPL-2.0-or-later
//
// The routes and settings of one virtual service in a worker. A change creates a new ServiceConfig; a running request keeps the
// ServiceConfig that it began with.
#pragma once

#include <algorithm>
#include <map>
#include <vector>

#include "lvsd/model/proxy.hpp"
#include "lvsd/proxy/access_log.hpp"
#include "lvsd/proxy/http/message.hpp"
#include "lvsd/proxy/route_table.hpp"
#include "lvsd/proxy/scheduler.hpp"

namespace lvs::proxy {

// tls: lvsd-proxy passes TLS through and does not decrypt it. tcp: `forward = "proxy"`; one route has all servers.
enum class Mode : std::uint8_t { http, tls, tcp };

// The answers to http-01 challenges of ACME (RFC 8555 8.3), by their path.
using Challenges = std::map<std::string, std::string, std::less<>>;

struct Route {
    Match match;
    bool redirects = false;  // answers with a redirect to https
    std::vector<Member> servers;
    model::RouteSettings settings{};
    Scheduling scheduling{};  // for Mode::tcp
    friend bool operator==(const Route&, const Route&) = default;
};

// The header rules of a route for one direction.
class Rewrite {
public:
    explicit Rewrite(const model::HeaderRules& rules);
    [[nodiscard]] bool sets(std::string_view name) const { return !set_.empty() && has(set_, name); }
    void remove(http::Fields& fields) const;  // the fields that are removed or set
    void add(http::Head& head) const;         // the fields that are set or added
    [[nodiscard]] bool logs_in() const { return http::authenticates_connection(added_); }

private:
    [[nodiscard]] static bool has(const std::vector<std::string>& names, std::string_view name);
    std::vector<std::string> set_, removed_;
    http::Fields added_;
};

struct ServiceConfig {
    struct PreparedRoute : Route {  // a route, prepared for requests
        std::uint64_t part;         // the route's key in the counters: stats_key(match)
        Pool pool;
        Rewrite request, response;
    };
    ServiceConfig(Mode how, const std::vector<Route>& all, model::ProxySettings with = {});
    [[nodiscard]] http::HeadLimits request_limits() const { return {settings.max_header_size, settings.max_headers}; }
    Mode mode;
    model::ProxySettings settings;
    std::vector<PreparedRoute> routes;
    RouteTable route_table;
    std::optional<Scheduler> scheduler;  // for Mode::tcp, instead of the route's Pool
    Challenges challenges;               // they come before the routes
    bool binds_late = false;  // the service uses late binding, and lvsd has turned `transparent` on for that reason
};

// Whether a server of a service with Mode::tcp has this address and port.
[[nodiscard]] inline bool is_server_of(const ServiceConfig& service, const Endpoint& end) {
    return std::ranges::any_of(service.routes.front().servers, [&end](const Member& each) {
        return each.address.address == end.address && (each.follows_port || each.address.port == end.port);
    });
}

}  // namespace lvs::proxy
