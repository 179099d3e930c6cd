// SPDX-License-Identifier: GPL-2.0-or-later
//
// The routes and settings of one virtual service in a worker. A change creates a new ServiceConfig; a running request
// keeps the ServiceConfig that it began with. The pools pass from one ServiceConfig to the next.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <vector>

#include "lvsd/config/model/proxy_values.hpp"
#include "lvsd/proxy/access_log.hpp"
#include "lvsd/proxy/http/basic_auth.hpp"
#include "lvsd/proxy/pool.hpp"
#include "lvsd/proxy/route_table.hpp"
#include "lvsd/proxy/variables.hpp"

namespace lvs::proxy {

// tls: lvsd-proxy passes TLS through and does not decrypt it. tcp: `forward = "proxy"`; it has one route and one pool.
enum class Mode : std::uint8_t { http, tls, tcp };

// The answers to http-01 challenges of ACME (RFC 8555 8.3), by their path.
using Challenges = std::map<std::string, std::string, std::less<>>;

struct Route {
    model::RouteMatch match{};
    model::RouteAction action{};
    model::PathChange path{};
    model::Rules rules{};
    model::RouteSettings settings{};
    std::string name{};  // empty: that of its match

    // Returns the route's key in the counters.
    [[nodiscard]] std::uint64_t key() const { return stats_key(name.empty() ? name_of(match) : name); }

    friend bool operator==(const Route&, const Route&) = default;
};

// The header rules of a service and then of its route, for one direction.
class Rewrite {
public:
    Rewrite(const model::HeaderRules& of_service, const model::HeaderRules& of_route);

    // Returns true if a `set` rule names this header, whatever its case. removes() does the same for `remove`.
    [[nodiscard]] bool sets(std::string_view name) const { return !set_.empty() && has(set_, name); }
    [[nodiscard]] bool removes(std::string_view name) const { return !removed_.empty() && has(removed_, name); }

    // Returns true if add() has a field to append, from `set` or from `add`.
    [[nodiscard]] bool adds() const { return !added_.empty(); }

    // Erases the fields that the rules remove or set.
    void remove(http::Fields& fields) const;

    // Appends the fields that the rules set or add. A field whose variables leave it empty is left out.
    // In a request, a rule for Host changes the authority instead.
    void add(http::Head& head, const Variables& variables) const;

    // Returns true if there is a `replace` rule.
    [[nodiscard]] bool replaces() const { return !replaced_.empty(); }

    // Returns the value of one field after the rules of `replace`. It is empty if a search in it is too costly.
    [[nodiscard]] std::string replacement(std::string_view name, std::string_view written, Variables variables) const;

    // Gives each field its replacement(), and removes the field if that is empty.
    void replace(http::Head& head, const Variables& variables) const;

    // Calls remove(), replace() and add(), in this order.
    void apply_to_response(http::Head& head, Variables variables) const;

    // Returns true if neither the service nor the route has a rule.
    [[nodiscard]] bool is_empty() const { return is_empty_; }

    // Returns true if a value in the rules has a variable that reads a header of the request.
    [[nodiscard]] bool reads_request_headers() const { return reads_request_headers_; }

    // Returns true if the rules set or add a header that authenticates the whole connection to the server.
    [[nodiscard]] bool logs_in() const { return logs_in_; }

    // Returns true if a value that the rules set, add or replace has this variable.
    [[nodiscard]] bool uses(model::Variable variable) const;

private:
    struct Added {
        std::string name;
        http::Known known;
        model::Template value;
    };
    struct Replaced {
        std::string name;
        std::shared_ptr<const Regex> regex;
        model::Template value;
    };
    [[nodiscard]] static bool has(const std::vector<std::string>& names, std::string_view name);
    std::vector<std::string> set_, removed_;
    std::vector<Added> added_;
    std::vector<Replaced> replaced_;
    bool logs_in_ = false, is_empty_ = true, reads_request_headers_ = false, reads_response_headers_ = false;
};

struct Limit {  // `rate_limit`, parsed
    model::Rate rate;
    model::RequestKey by;
    std::uint64_t zone = 0;
};

struct ServiceConfig {
    struct PreparedRoute : Route {  // a route, prepared for requests
        PreparedRoute(const Route& route, const ServiceConfig& service);
        std::uint64_t part;          // the route's key in the counters
        std::shared_ptr<Pool> pool;  // with `webroot` it has only the queue; null: the route responds at once
        model::RequestKey hash_by;
        Rewrite request, response;
        Rewrite error;                       // for the errors of lvsd-proxy itself
        std::shared_ptr<const Realm> realm;  // null: no `basic_auth`
        std::optional<Limit> limit;
        std::optional<PathRewrite> rewrite;
        model::Template location;   // for a redirect
        std::uint64_t tls_key = 0;  // a hash of its settings for TLS to servers; 0: it speaks none
        bool has_request_id = false;
        bool reads_headers = false;  // it has ${header:NAME}
    };

    // `name` keeps the limits of its clients apart from those of other services.
    // The pools of `former` that have the same id go on, and get their new settings. The others are removed.
    ServiceConfig(Mode how, const std::vector<Route>& all, std::vector<PoolConfig> pool_configs,
                  model::ProxySettings with = {}, std::string_view name = {}, const ServiceConfig* former = nullptr);

    [[nodiscard]] http::HeadLimits request_limits() const { return {settings.max_header_size, settings.max_headers}; }

    // Returns the index of `route`, which must be an element of `routes`.
    [[nodiscard]] std::uint32_t position_of(const PreparedRoute& route) const {
        return static_cast<std::uint32_t>(&route - routes.data());
    }

    // The pool for the requests of a former route whose pool is removed: that of the route with the same conditions, or
    // else one with the same servers. It must speak the same protocol. Null: there is none.
    [[nodiscard]] std::shared_ptr<Pool> successor(const ServiceConfig& former, const PreparedRoute& route) const;

    // Gives all pools the State::orphaned. Call it when the service is gone.
    void orphan_pools() const;

    // Updates RouteTable::servers_up from the pools.
    void count_servers_up();

    Mode mode;
    model::ProxySettings settings;
    std::uint64_t key;  // a hash of its name
    std::optional<Limit> limit;
    std::shared_ptr<const Realm> realm;         // null: no `basic_auth`
    Rewrite error;                              // for the errors of requests without a route
    std::size_t compressor_memory = 0;          // bytes, of all its streams
    std::vector<std::uint32_t> counted_routes;  // a `servers_up` names them
    std::vector<std::shared_ptr<Pool>> pools;
    std::vector<PreparedRoute> routes;
    RouteTable route_table;
    Challenges challenges;    // they come before the routes
    bool binds_late = false;  // the service uses late binding, and lvsd has turned `transparent` on for that reason
};

// Whether a server of a service with Mode::tcp has this address and port.
[[nodiscard]] inline bool is_server_of(const ServiceConfig& service, const Endpoint& end) {
    return std::ranges::any_of(service.pools.front()->config().servers, [&end](const Member& each) {
        return each.address.address == end.address && (each.follows_port || each.address.port == end.port);
    });
}

}  // namespace lvs::proxy
