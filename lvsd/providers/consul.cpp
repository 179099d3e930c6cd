// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/consul.hpp"

#include <fmt/core.h>

#include <algorithm>

#include "lvsd/providers/json.hpp"

namespace lvs::providers::consul {
namespace {

constexpr std::chrono::seconds kWait{30};  // Consul adds up to a sixteenth
constexpr Duration kResponseTimeout = std::chrono::seconds(8);
constexpr Duration kBetweenQueries = std::chrono::milliseconds(100);

enum class Health : std::uint8_t { passing, warning, critical };

// The checks of the node are among them. Maintenance is a critical check.
Health health_of(const Json& instance) {
    auto worst = Health::passing;
    for (const auto& check : array_at(instance, "Checks")) {
        const auto status = text_at(check, "Status");
        if (status != "passing") worst = std::max(worst, status == "warning" ? Health::warning : Health::critical);
    }
    return worst;
}

// Returns the server, or else the reason why the instance cannot be one.
std::expected<model::ListedServer, std::string> parse_instance(const Json& instance, Health health) {
    const auto& service = instance.at("Service");
    const auto& node = instance.at("Node");
    const auto name = fmt::format("the instance {} on {}", quote(text_at(service, "ID")), quote(text_at(node, "Node")));

    auto written = text_at(service, "Address");
    if (written.empty()) written = text_at(node, "Address");
    const auto address = IpAddress::parse(written);
    if (!address || !is_server_address(*address))
        return std::unexpected(fmt::format("{} has {}, which is not the IP address of a server", name, quote(written)));

    try {
        const auto port = number_at(service, "Port");
        const auto weight = number_at(member(service, "Weights"), health == Health::passing ? "Passing" : "Warning", 1);
        if (port == 0) return std::unexpected(name + " has no port");
        return model::ListedServer{.address = {*address, port}, .weight = weight};
    } catch (const std::exception&) {
        return std::unexpected(name + " has a port or a weight that is not from 0 to 65535");
    }
}

}  // namespace

HttpRequest instances_request(const model::ListId& id) {
    const auto name = parse_consul_name(id.name).value();
    return {.path = "/v1/health/service/" + name.service,
            .query = name.tag.empty() ? "" : "tag=" + name.tag,
            .head_timeout = kResponseTimeout};
}

// An instance without checks changes only the catalog. The filter matches no check, and so empties the response.
std::vector<HttpRequest> change_requests() {
    return {{.path = "/v1/catalog/services", .head_timeout = kResponseTimeout},
            {.path = "/v1/health/state/any",
             .query = "filter=" + escape_value("Status == none"),
             .head_timeout = kResponseTimeout}};
}

Listing parse_instances(const HttpResult& result, Family family) try {
    if (!result.problem.empty()) return no_answer(result.problem);

    // Consul hides the instances from a token without rights, and reports no error.
    const auto instances = parse_json(result.body);
    if (instances.as_array().empty()) return no_servers("it has no instance, or the token may not read them");

    model::ListedServers servers;
    std::string problem;
    for (const auto& instance : instances.as_array()) {
        const auto health = health_of(instance);
        if (health == Health::critical) continue;

        if (const auto server = parse_instance(instance, health))
            servers.push_back(*server);
        else if (problem.empty())
            problem = server.error();
    }
    if (servers.empty() && !problem.empty()) return no_answer(problem);

    auto listing = listing_of(std::move(servers), family);
    if (listing.problem.empty()) listing.problem = problem;
    return listing;
} catch (const std::exception&) {
    return no_answer("the response is not Consul's list of instances");
}

HttpRequest BlockingQuery::next_request() const {
    auto request = request_;
    if (index_ == 0) return request;

    if (!request.query.empty()) request.query += '&';
    request.query += fmt::format("index={}&wait={}s", index_, kWait.count());
    request.head_timeout += kWait;
    return request;
}

// The index of the latest response counts, even if it is lower than before, as after the restore of a snapshot.
Duration BlockingQuery::on_result(const HttpResult& result) {
    const auto index = result.fields.find("x-consul-index");
    const bool has_index = result.problem.empty() && index != result.fields.end();
    index_ = has_index ? parse_number(index->second).value_or(0) : 0;
    return index_ != 0 ? kBetweenQueries : kRetryPause;
}

void Sweep::add(const model::ListId& id) {
    lists_.insert(id);
    due_.insert(id);
}

void Sweep::remove(const model::ListId& id) {
    lists_.erase(id);
    due_.erase(id);
}

std::optional<HttpRequest> Sweep::next_request() {
    if (due_.empty()) return std::nullopt;

    const auto next = due_.upper_bound(current_);
    current_ = due_.extract(next != due_.end() ? next : due_.begin()).value();
    return instances_request(current_);
}

std::set<model::ListId> Sweep::on_result(const HttpResult& result) {
    std::set<model::ListId> concerned;
    if (result.status == 0)
        concerned = lists_;
    else if (lists_.contains(current_))
        concerned = {current_};

    if (!result.problem.empty()) due_.insert(concerned.begin(), concerned.end());
    return concerned;
}

}  // namespace lvs::providers::consul
