// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/trace.hpp"

#include <fmt/format.h>

#include "lvsd/base/host.hpp"
#include "lvsd/base/path.hpp"
#include "lvsd/proxy/balancer.hpp"

namespace lvs::proxy {
namespace {

// ---- the bytes of the client ------------------------------------------------------------------------------

std::string request_head(const TracedRequest& request) {
    const auto& target = request.method == "CONNECT" ? request.authority : request.target;
    return fmt::format("{} {} HTTP/1.1\r\nHost: {}\r\n{}\r\n", request.method, target, request.authority,
                       request.fields);
}

// A vector of TLS: its length in `width` bytes, and then its content.
std::string tls_vector(std::size_t width, const std::string& content) {
    std::string bytes;
    for (auto byte = width; byte-- > 0;)
        bytes += static_cast<char>(content.size() >> (8 * byte));
    return bytes + content;
}

// The shortest ClientHello that has a server name (RFC 8446 4.1.2, RFC 6066 3).
std::string client_hello(const std::string& host) {
    const auto names = tls_vector(2, '\0' + tls_vector(2, host));
    const auto extensions = tls_vector(2, std::string(2, '\0') + tls_vector(2, names));
    const auto session_ciphers_compression = tls_vector(1, "") + tls_vector(2, "\x13\x01") + tls_vector(1, {'\0'});
    const auto hello = "\x03\x03" + std::string(32, 'r') + session_ciphers_compression + extensions;
    return "\x16\x03\x01" + tls_vector(2, '\x01' + tls_vector(3, hello));
}

// ---- the words --------------------------------------------------------------------------------------------

std::string_view why_it_loses(const model::Precedence& winner, const model::Precedence& other) {
    if (winner.priority != other.priority) return "its `priority` is lower";
    if (winner.host != other.host) return "its host is less specific";
    if (winner.is_exact != other.is_exact) return "its path is only a prefix";

    const bool has_equal_conditions = winner.conditions == other.conditions;
    if (winner.path != other.path || (has_equal_conditions && winner.names_path != other.names_path))
        return "its path is shorter";
    return has_equal_conditions ? "it comes later in the file" : "it has fewer conditions";
}

std::string why_it_matches(const model::Precedence& precedence) {
    std::string why = "it names the host";
    if (precedence.host == 0)
        why = "it is for every host";
    else if (precedence.host <= kMaxHost + 2)
        why = "its wildcard has the host";

    if (precedence.is_exact)
        why += ", and it has the whole path";
    else if (precedence.path != 0)
        why += ", and it has a beginning of the path";

    if (precedence.conditions != 0) why += ", and its conditions hold";
    return why;
}

class Tracer {
public:
    Tracer(const Service& service, const TracedRequest& request, SharedMemory& memory)
        : service_(service), request_(request), balancer_(memory, 0, kMaxClients) {
        auto settings = service.settings;
        settings.access_log = AccessLog::text;  // so that the Balancer makes a Record of every ended request
        state_->config = std::make_shared<ServiceConfig>(service.mode, service.routes, service.pools,
                                                         std::move(settings), service.name);
        state_->config->challenges = service.challenges;
        state_->addresses = service.addresses;
    }

    Trace run() {
        const auto& local = service_.addresses.front();
        const Endpoint from{request_.client.value_or(IpAddress()), kClientPort};
        auto& client = balancer_.accept(state_, from, local, local, service_.is_encrypted);
        if (!balancer_.admit(client)) {
            say(fmt::format("The connection is reset: {}.", balancer_.take_records().at(0).access.reason));
            return finish();
        }

        balancer_.on_open(client, false);
        balancer_.on_received(client, service_.mode == Mode::tls ? client_hello(host()) : request_head(request_));

        if (const auto ended = balancer_.take_records(); !ended.empty())
            describe_end(ended.front().access, client.output().rest());
        else if (!client.streams.empty())
            describe_waiting(client.streams.begin()->second.stream);
        else
            say("The request is not complete.");
        return finish();
    }

private:
    static constexpr std::size_t kMaxClients = 1000;
    static constexpr std::uint16_t kClientPort = 40000;

    void say(std::string sentence) { trace_.steps.push_back(std::move(sentence)); }
    const ServiceConfig& config() const { return *state_->config; }
    std::string host() const { return normalise_host(request_.authority).value_or(""); }

    Trace finish() {
        if (!request_.client && filters_clients_) say("Only some clients are let in; give one with --from.");
        return std::move(trace_);
    }

    // The request waits for a server, a file or the check of its password.
    void describe_waiting(const Stream& stream) {
        const auto& route = stream.route();
        explain_route(route.part);
        if (route.rewrite) say("The path becomes " + stream.request().head().target);

        if (stream.awaits_login()) {
            say("With a wrong password the response is 401.");
            if (const auto& reply = stream.destination().login->reply) {
                say(fmt::format("With the right one it is {}.", reply->status));
                return;
            }
        }

        trace_.asks_pool = std::holds_alternative<model::ToPool>(route.action);
        if (!trace_.asks_pool) say("The response is a file in its `webroot`.");
    }

    // The proxy has ended the request by itself, with the bytes of `response`.
    void describe_end(const Access& access, std::string_view response) {
        const auto* route = explain_route(access.route);
        const auto* to_pool = route != nullptr ? std::get_if<model::ToPool>(&route->action) : nullptr;
        const auto reason = access.reason.empty() ? "" : fmt::format(": {}", access.reason);

        const auto counted = state_->counts.find(access.route);
        const bool has_no_server =
            counted != state_->counts.end() && counted->second.failures[RequestFailure::no_server] != 0;
        trace_.asks_pool =
            has_no_server || (to_pool != nullptr && service_.mode == Mode::tls && route->pool->servers_up() == 0);
        if (trace_.asks_pool) return;

        constexpr std::string_view kLocation = "\r\nLocation: ";
        const auto location = response.find(kLocation);
        if (service_.mode == Mode::tls) {
            say(fmt::format("The connection is closed{}.", reason));
        } else if (location != response.npos) {
            const auto url = response.substr(location + kLocation.size());
            say(fmt::format("The response is {}, a redirect to {}", access.status, url.substr(0, url.find('\r'))));
        } else if (to_pool != nullptr && to_pool->monitor != 0 && (access.status == 200 || access.status == 503)) {
            say(fmt::format("Servers that are up: {}. With `monitor = {}` the response is {}.",
                            route->pool->servers_up(), to_pool->monitor, access.status));
        } else {
            say(fmt::format("The response is {}{}.", access.status, reason));
        }
    }

    // Says why the router has taken the route with this key, and not another one. Returns it; null if it has taken none.
    const ServiceConfig::PreparedRoute* explain_route(std::uint64_t part) {
        const auto& routes = config().routes;
        const auto taken = std::ranges::find(routes, part, &ServiceConfig::PreparedRoute::part);
        const auto judgements = judge_routes();

        std::optional<model::Precedence> winner;
        for (const auto& [position, judgement] : judgements)
            if (routes.begin() + position == taken) winner = judgement.precedence;
        if (winner) say(fmt::format("Route {}: {}.", taken->name, why_it_matches(*winner)));

        for (const auto& [position, judgement] : judgements) {
            const auto& name = routes[position].name;
            const auto unmet = judgement.unmet_key;
            if (unmet == "client" && !request_.client)
                say(fmt::format("  not {}: it is only for some clients; give one with --from", name));
            else if (!unmet.empty() && unmet != "path")
                say(fmt::format("  not {}: the request does not meet its `{}`", name, unmet));
            else if (unmet.empty() && winner && routes.begin() + position != taken)
                say(fmt::format("  not {}: it matches, but {}", name, why_it_loses(*winner, judgement.precedence)));
        }

        if (taken == routes.end()) return nullptr;
        trace_.route = taken->name;
        filters_clients_ |= taken->rules.filters_clients();
        return &*taken;
    }

    // Holds the request against each route of its host. The router is too fast to keep such notes.
    std::vector<std::pair<std::uint32_t, RouteTable::Judgement>> judge_routes() {
        http::Head head;
        head.method = request_.method;
        head.host = host();
        head.authority = request_.authority;
        head.target = service_.mode == Mode::tls ? "" : request_.target;
        for (std::string_view rest = request_.fields; !rest.empty(); rest.remove_prefix(rest.find('\n') + 1)) {
            const auto line = rest.substr(0, rest.find('\r'));
            http::add_leniently(head.fields, line.substr(0, line.find(':')), line.substr(line.find(':') + 1));
        }

        auto client = request_.client.value_or(IpAddress());
        if (const auto relayed = relayed_by(service_.settings.trusted_proxies, client, head.fields)) {
            say(fmt::format("{} is a trusted proxy, and the client is {}.", to_string(client),
                            to_string(relayed->client)));
            client = relayed->client;
        }

        const std::string written(head.path());
        const auto path = is_plain_path(written)
                              ? written
                              : normalise_path(written, service_.settings.merges_slashes).value_or(written);
        if (path != written) say("The path is normalised to " + path);

        return config().route_table.explain({head, path, client});
    }

    const Service& service_;
    const TracedRequest& request_;
    std::shared_ptr<ServiceState> state_ = std::make_shared<ServiceState>();
    Balancer balancer_;
    bool filters_clients_ = service_.settings.rules.filters_clients();
    Trace trace_;
};

}  // namespace

Trace trace(const Service& service, const TracedRequest& request, SharedMemory& memory) {
    return Tracer(service, request, memory).run();
}

}  // namespace lvs::proxy
