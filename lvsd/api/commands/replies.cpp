// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/commands/replies.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>
#include <ranges>

#include "lvsd/base/suggest.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::director {
namespace {

namespace json = boost::json;
using dbus::Answer;

constexpr std::size_t kMaxDiagnostics = 50;  // keeps an answer readable

std::string text_of(const std::vector<config::Diagnostic>& diagnostics, Audience reader) {
    std::string out;
    for (std::size_t i = 0; i < std::min(diagnostics.size(), kMaxDiagnostics); ++i)
        out += (i == 0 ? "" : "\n") + text_for(reader, diagnostics[i]);
    if (diagnostics.size() > kMaxDiagnostics) out += fmt::format("\nand {} more", diagnostics.size() - kMaxDiagnostics);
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

json::array details(const std::vector<config::KeyChange>& keys) {
    json::array out;
    for (const auto& change : keys)
        out.emplace_back(to_string(change));
    return out;
}

json::array changed_keys(const engine::Plan& plan) {
    json::array out;
    const auto add = [&out](const std::string& object, const std::vector<config::KeyChange>& keys) {
        for (const auto& [part, key, before, after, impact, is_local, needs_restart] : keys)
            out.push_back({{"object", object},
                           {"part", part},
                           {"key", key},
                           {"old", before},
                           {"new", after},
                           {"needs_restart", needs_restart}});
    };
    add("", plan.settings);
    for (const auto& router : plan.routers)
        add("virtual_router." + router.name, router.keys);
    for (const auto& service : plan.services)
        add("virtual_service." + service.name, service.keys);
    return out;
}

std::string json_text(const engine::Plan& plan, const std::vector<config::Diagnostic>& of_files, Audience reader) {
    json::array routers, checks, warnings;
    for (const auto& warning : of_files | std::views::take(kMaxDiagnostics))
        warnings.emplace_back(text_for(reader, warning));
    for (const auto& router : plan.routers)
        routers.push_back(
            {{"change", std::string(1, router.sign)}, {"name", router.name}, {"details", details(router.keys)}});
    for (const auto& sum : plan.trials)
        checks.push_back({{"service", sum.service},
                          {"servers", sum.servers},
                          {"passed", sum.passed},
                          {"untried", sum.untried},
                          {"text", to_string(sum)}});

    const auto services = [&plan](char sign) {
        json::array out;
        for (const auto& service : plan.services)
            if (service.sign == sign) out.emplace_back(service.name);
        return out;
    };
    json::array addresses;
    for (const auto& loss : plan.addresses_removed)
        addresses.push_back({{"address", to_string(loss.address)}, {"router", loss.router}, {"needed", loss.needed}});

    const json::object answer{
        {"changes", !plan.empty()},
        {"notice", plan.notice},
        {"guarded", plan.needs_force()},
        {"addresses_removed", std::move(addresses)},
        {"servers_before", plan.before},
        {"servers_removed", plan.removed},
        {"global", !plan.settings.empty()},
        {"keys", changed_keys(plan)},
        {"checks", std::move(checks)},
        {"routers", std::move(routers)},
        {"services", {{"added", services('+')}, {"removed", services('-')}, {"changed", services('~')}}},
        {"servers", {{"added", json_of(plan.servers_added)}, {"removed", json_of(plan.servers_removed)}}},
        {"kernel", kernel(plan.kernel, plan.vias)},
        {"warnings", std::move(warnings)},
        {"lines", names(engine::lines(plan))}};
    return json::serialize(answer);
}

const char* result_text(cluster::Rollout::Director::Result result) {
    using enum cluster::Rollout::Director::Result;
    if (result == absent) return "absent";
    if (result == refused) return "refuses";
    if (result == accepted) return "accepts";
    return result == written ? "applied" : "unwritten";
}

// "SERVICE/SERVER" or "SERVER". SERVER is an address or a host name, with or without a port.
struct Target {
    explicit Target(const std::string& text) {
        const auto slash = text.rfind('/');
        if (slash != std::string::npos) service = text.substr(0, slash);
        server = text.substr(slash + 1);
        endpoint = parse_endpoint(server);
        address = IpAddress::parse(server);
    }
    [[nodiscard]] bool has_port(const Endpoint& at, const std::string& host) const {
        return endpoint == at || (!host.empty() && server == fmt::format("{}:{}", host, at.port));
    }
    [[nodiscard]] bool names(const Endpoint& at, const std::string& host) const {
        return has_port(at, host) || address == at.address || (!host.empty() && server == host);
    }

    std::string service, server;  // an empty service: all
    std::optional<Endpoint> endpoint;
    std::optional<IpAddress> address;
};

}  // namespace

Answer refuse(ErrorName error, std::string text) {
    return {"", error, std::move(text)};
}

Answer refuse(const std::vector<config::Diagnostic>& diagnostics, Audience reader) {
    return refuse(ErrorName::invalid_config, text_of(diagnostics, reader));
}

Answer plan_answer(const engine::Plan& plan, const std::vector<config::Diagnostic>& warnings, Audience reader) {
    return {json_text(plan, warnings, reader)};
}

Answer rollout_answer(const Answer& plan, const cluster::Rollout& rollout) {
    auto answer = json::parse(status::to_utf8(plan.text)).as_object();
    json::array directors;
    for (auto [id, name, epoch, result, vote] : rollout.directors()) {
        std::erase(vote.notes, std::string_view(answer.at("notice").as_string()));  // this director has the same one
        directors.push_back(
            {{"name", name}, {"result", result_text(result)}, {"changes", vote.changes}, {"notes", names(vote.notes)}});
    }

    answer["directors"] = std::move(directors);
    answer["revision"] = rollout.is_committed() ? rollout.revision().number : 0;
    answer["confirm_within_us"] = rollout.revision().confirm_within / std::chrono::microseconds(1);
    return {json::serialize(answer)};
}

Answer dry_run_answer(const Answer& plan, const std::vector<Refusal>& refusals) {
    auto out = json::parse(status::to_utf8(plan.text)).as_object();
    out["dry_run"] = true;
    auto& list = out["refusals"].emplace_array();
    for (const auto& [director, text] : refusals)
        list.push_back({{"director", director}, {"text", text}});
    return {json::serialize(out)};
}

Answer lines_answer(const std::vector<std::string>& lines, const std::vector<engine::ServerId>& servers) {
    return {json::serialize(json::object{
        {"changes", !lines.empty()}, {"notice", ""}, {"lines", names(lines)}, {"servers", json_of(servers)}})};
}

Answer override_answer(const engine::Engine& engine, const std::vector<engine::ServerId>& servers, bool is_stored) {
    std::set<std::string> without_servers;
    for (const auto& [name, server] : servers)
        if (const auto* service = engine.service(name); service != nullptr && service->servers_up == 0)
            without_servers.insert(name);

    return {json::serialize(
        json::object{{"servers", json_of(servers)},
                     {"services_without_servers", json::array(without_servers.begin(), without_servers.end())},
                     {"stored", is_stored}})};
}

Answer router_answer(const std::string& router, const std::string& action, bool is_stored) {
    return {json::serialize(json::object{{"router", router}, {"action", action}, {"stored", is_stored}})};
}

Answer renewal_answer(const std::vector<std::string>& hosts) {
    return {json::serialize(json::object{{"action", "renew"}, {"hosts", json::array(hosts.begin(), hosts.end())}})};
}

Answer member_answer(const std::string& action, bool is_stored) {
    return {json::serialize(json::object{{"action", action}, {"stored", is_stored}})};
}

std::vector<engine::ServerId> servers_named(const engine::Engine& engine, const std::string& target) {
    std::vector<engine::ServerId> named;
    const Target wanted(target);
    for (const auto& service : engine.config().services) {
        if (!wanted.service.empty() && service.name != wanted.service) continue;
        const auto add = [&](const model::RealServer& server) {
            if (wanted.names(server.address, server.host) || wanted.names(server.address, server.name))
                named.emplace_back(service.name, server.address);
        };
        std::ranges::for_each(service.servers, add);
        if (service.sorry_server) add(*service.sorry_server);
    }

    for (const auto& [server, value] : engine.overrides())
        if (named.empty() && server.first == wanted.service && wanted.has_port(server.second, value.host))
            named.push_back(server);
    return named;
}

std::string no_such_service_text(const model::Config& config, const std::string& name) {
    std::vector<std::string_view> names;
    for (const auto& service : config.services)
        names.push_back(service.name);
    return "there is no service " + name + suggest(name, names);
}

std::string no_such_server_text(const model::Config& config, const std::string& target) {
    std::vector<std::string> names;
    for (const auto& service : config.services) {
        const auto prefix = target.contains('/') ? service.name + '/' : "";
        for (const auto& server : service.servers) {
            names.push_back(prefix + to_string(server.address));
            if (!server.name.empty()) names.push_back(prefix + server.name);
            if (!server.host.empty()) names.push_back(prefix + server.host);
        }
    }
    return "there is no server " + target + suggest(target, names);
}

std::vector<engine::ServerId> former_addresses(const engine::Engine& engine, const std::string& target) {
    std::vector<engine::ServerId> former;
    const Target wanted(target);
    for (const auto& [id, value] : engine.overrides()) {
        const auto* service = engine.service(id.first);
        const auto had_it = [&, port = id.second.port](const model::RealServer& each) {
            return !each.host.empty() && each.address.port == port && !wanted.address && !wanted.endpoint &&
                   (wanted.names(each.address, each.host) || wanted.names(each.address, each.name));
        };
        if (service != nullptr && (wanted.service.empty() || wanted.service == id.first) && value.host.empty() &&
            !engine.has_server(id) && std::ranges::any_of(service->config->servers, had_it))
            former.push_back(id);
    }
    return former;
}

std::expected<OverrideRequest, Answer> override_request(Time now, const dbus::OverrideServer& command) {
    const auto when = [now](Duration span) { return span > Duration{} ? std::optional(now + span) : std::nullopt; };
    using dbus::ServerAction;
    const auto action = command.action;
    if (action == ServerAction::enable || action == ServerAction::reinstate) return OverrideRequest{};
    if (action == ServerAction::reset_weight) return OverrideRequest{.is_weight = true, .admin = {}, .weight = {}};

    if (action == ServerAction::weight) {
        const auto weight = Weight::make(command.weight);
        if (!weight)
            return std::unexpected(refuse(ErrorName::invalid_argument,
                                          fmt::format("a weight is from {} to {}", Weight::kMin, Weight::kMax)));
        return OverrideRequest{.is_weight = true,
                               .admin = {},
                               .weight = engine::WeightOverride{*weight, command.reason, when(command.expires)}};
    }

    const engine::AdminOverride admin{command.reason, when(command.expires), when(command.timeout)};
    return OverrideRequest{.is_weight = false, .admin = admin, .weight = {}};
}

}  // namespace lvs::director
