// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/replies.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>

namespace lvs::director {
namespace {

namespace json = boost::json;
using dbus::Answer;

std::string text_of(const std::vector<config::Diagnostic>& diagnostics) {
    constexpr std::size_t kMost = 50;  // keeps the D-Bus error readable
    std::string out;
    for (std::size_t i = 0; i < std::min(diagnostics.size(), kMost); ++i)
        out += (i == 0 ? "" : "\n") + config::to_string(diagnostics[i]);
    if (diagnostics.size() > kMost) out += fmt::format("\nand {} more", diagnostics.size() - kMost);
    return out;
}

json::array names(const std::vector<std::string>& list) {
    return json::array(list.begin(), list.end());
}

json::array json_of(const std::vector<engine::ServerId>& list) {
    json::array out;
    for (const auto& [service, server] : list)
        out.push_back({{"service", service}, {"server", to_string(server)}});
    return out;
}

std::string_view name_of(ipvs::Verb verb) {
    switch (verb) {
        case ipvs::Verb::add_service:
            return "add-service";
        case ipvs::Verb::set_service:
            return "set-service";
        case ipvs::Verb::delete_service:
            return "delete-service";
        case ipvs::Verb::add_dest:
            return "add-server";
        case ipvs::Verb::set_dest:
            return "set-server";
        case ipvs::Verb::delete_dest:
            return "delete-server";
    }
    return "?";
}

json::array kernel(const std::vector<ipvs::Command>& commands, const std::map<ipvs::ServiceKey, std::string>& vias) {
    json::array out;
    for (const auto& command : commands) {
        json::object row{{"change", name_of(command.verb)}, {"service", ipvs::to_string(command.service)}};
        if (ipvs::is_dest_verb(command.verb)) row.emplace("server", to_string(command.dest.address));
        if (command.verb == ipvs::Verb::add_dest || command.verb == ipvs::Verb::set_dest)
            row.emplace("weight", command.dest_settings.weight);
        if (const auto via = vias.find(command.service); via != vias.end()) row.emplace("for", via->second);
        row.emplace("text", ipvs::to_string(command));
        out.push_back(std::move(row));
    }
    return out;
}

std::string json_text(const engine::Plan& plan) {
    json::array routers;
    for (const auto& router : plan.routers)
        routers.push_back(
            {{"change", std::string(1, router.sign)}, {"name", router.name}, {"details", names(router.details)}});
    json::array addresses;
    for (const auto& loss : plan.addresses_removed)
        addresses.push_back({{"address", to_string(loss.address)}, {"router", loss.router}, {"needed", loss.needed}});
    const json::object out{
        {"changes", !plan.empty()},
        {"notice", plan.notice},
        {"guarded", plan.needs_force},
        {"addresses_removed", std::move(addresses)},
        {"servers_before", plan.before},
        {"servers_removed", plan.removed},
        {"global", plan.global},
        {"routers", std::move(routers)},
        {"services",
         {{"added", names(plan.services.added)},
          {"removed", names(plan.services.removed)},
          {"changed", names(plan.services.changed)}}},
        {"servers", {{"added", json_of(plan.servers_added)}, {"removed", json_of(plan.servers_removed)}}},
        {"kernel", kernel(plan.kernel, plan.vias)},
        {"lines", names(engine::lines(plan))}};
    return json::serialize(out);
}

struct Target {
    std::string service;  // empty: all
    IpAddress address;
    std::optional<std::uint16_t> port;
};

std::optional<Target> parse_target(const std::string& text) {
    Target out;
    const auto slash = text.rfind('/');
    if (slash != std::string::npos) out.service = text.substr(0, slash);
    const auto server = slash == std::string::npos ? text : text.substr(slash + 1);
    if (const auto endpoint = parse_endpoint(server)) {
        out.address = endpoint->address;
        out.port = endpoint->port;
        return out;
    }
    const auto address = IpAddress::parse(server);
    if (!address) return std::nullopt;
    out.address = *address;
    return out;
}

}  // namespace

Answer refuse(std::string name, std::string text) {
    return {"", std::move(name), std::move(text)};
}

Answer refuse(const std::vector<config::Diagnostic>& diagnostics) {
    return refuse("InvalidConfig", text_of(diagnostics));
}

Answer plan_answer(const engine::Plan& plan) {
    return {json_text(plan), "", ""};
}

Answer override_answer(const std::vector<engine::ServerId>& servers, bool is_stored) {
    return {json::serialize(json::object{{"servers", json_of(servers)}, {"stored", is_stored}}), "", ""};
}

Answer router_answer(const std::string& router, const std::string& action, bool is_stored) {
    return {json::serialize(json::object{{"router", router}, {"action", action}, {"stored", is_stored}}), "", ""};
}

Answer member_answer(const std::string& action, bool is_stored) {
    return {json::serialize(json::object{{"action", action}, {"stored", is_stored}}), "", ""};
}

std::vector<engine::ServerId> servers_named(const engine::Engine& engine, const std::string& target) {
    std::vector<engine::ServerId> out;
    const auto wanted = parse_target(target);
    if (!wanted) return out;
    for (const auto* service : engine.service_list()) {
        if (service->is_leaving || (!wanted->service.empty() && service->config->name != wanted->service)) continue;
        for (const auto& server : service->servers)
            if (!server.is_leaving && server.address.address == wanted->address &&
                (!wanted->port || server.address.port == *wanted->port))
                out.emplace_back(service->config->name, server.address);
    }
    for (const auto& [server, value] : engine.overrides())
        if (out.empty() && server.first == wanted->service && server.second.address == wanted->address &&
            server.second.port == wanted->port)
            out.push_back(server);
    return out;
}

std::expected<OverrideRequest, Answer> override_request(Time now, const dbus::Command& command) {
    const auto when = [now](Duration span) { return span > Duration{} ? std::optional(now + span) : std::nullopt; };
    const auto& action = command.action;
    if (action == "enable" || action == "undrain") return OverrideRequest{};
    if (action == "reset-weight") return OverrideRequest{.is_weight = true, .admin = {}, .weight = {}};
    if (action == "weight") {
        const auto weight = Weight::make(command.weight);
        if (!weight)
            return std::unexpected(
                refuse("InvalidArgument", fmt::format("a weight is from {} to {}", Weight::kMin, Weight::kMax)));
        return OverrideRequest{.is_weight = true,
                               .admin = {},
                               .weight = engine::WeightOverride{*weight, command.reason, when(command.expires)}};
    }
    engine::AdminOverride admin{engine::Admin::disabled, command.reason, when(command.expires), {}};
    if (action == "drain" || action == "maintenance") {
        admin.mode = action == "drain" ? engine::Admin::draining : engine::Admin::maintenance;
        admin.deadline = when(command.timeout);
    } else if (action != "disable") {
        return std::unexpected(refuse("InvalidArgument", fmt::format("there is no action {}", action)));
    }
    return OverrideRequest{.is_weight = false, .admin = admin, .weight = {}};
}

}  // namespace lvs::director
