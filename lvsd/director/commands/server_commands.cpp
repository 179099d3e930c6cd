// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/commands/server_commands.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "checkers/checkers.hpp"
#include "lvsd/director/commands/replies.hpp"
#include "lvsd/director/status/event_of.hpp"

namespace lvs::director {
namespace {

constexpr const char* kNoAddedServer = "expected SERVICE/ADDRESS:PORT, such as web/10.0.0.13:80";
constexpr const char* kServerInFile = " is in the configuration file; change it there";

std::optional<engine::ServerId> parse_added_server(const std::string& target) {
    const auto slash = target.rfind('/');
    const auto address = slash == std::string::npos ? std::nullopt : parse_endpoint(target.substr(slash + 1));
    if (!address) return std::nullopt;
    return engine::ServerId{target.substr(0, slash), *address};
}

// Returns a predicate for the items that add this server. It refers to both arguments.
auto added_as(const model::Config& config, const engine::ServerId& server) {
    return [&config, &server](const cluster::Item<AddedServer>& item) {
        const auto& target = item.value.target;
        const auto* service = service_of(config, target);
        return target.server == server.second && (service != nullptr ? service->name : target.service) == server.first;
    };
}

bool file_has_server(const RunningConfig& config, const engine::ServerId& server) {
    return config.engine().has_server(server) && !config.resolution().additions.servers.contains(server);
}

}  // namespace

void ServerCommands::run(Time now, const Call& call, const dbus::OverrideServer& command) {
    auto servers = servers_named(engine_, command.target);
    if (servers.empty()) return out_.refuse(call.id, ErrorName::no_such_server, "there is no server " + command.target);
    if (command.action == dbus::ServerAction::reinstate) {
        if (command.is_local)
            return out_.refuse(call.id, ErrorName::invalid_argument,
                               "a server is reinstated on all members or on none");
        for (const auto& server : servers)
            config_.primaries().reinstate(now, server);
        return reply_when_arrived(now, call.id, servers);
    }
    const auto wanted = override_request(now, command);
    if (!wanted) return out_.add(Reply{call.id, wanted.error()});
    if (!wanted->admin && !wanted->weight)
        std::ranges::copy(former_addresses(engine_, command.target), std::back_inserter(servers));
    for (const auto& server : servers)
        out_.emit(now, override_event(server, std::string(to_string(command.action)), command.reason));
    config_.orders().give(now, command, servers);
    if (command.action == dbus::ServerAction::enable && !engine_.has_server(servers.front())) {
        auto reset = command;
        reset.action = dbus::ServerAction::reset_weight;
        config_.orders().give(now, reset, servers);
    }
    reply_when_arrived(now, call.id, servers, command.is_local);
}

void ServerCommands::run(Time now, const Call& call, const dbus::AddServer& command) {
    const auto parsed = parse_added_server(command.target);
    if (!parsed) return out_.refuse(call.id, ErrorName::invalid_argument, kNoAddedServer);
    const auto& server = *parsed;
    const auto is_it = added_as(engine_.config(), server);
    const bool is_in_file = file_has_server(config_, server);
    const auto is_replaced = [&](const cluster::Item<AddedServer>& item) {
        return is_it(item) && (command.route.empty() || item.value.route == command.route);
    };
    if (is_in_file && command.route.empty())
        return out_.refuse(call.id, ErrorName::invalid_argument, command.target + kServerInFile);
    const auto& services = config_.written().services;
    const auto found = std::ranges::find(services, server.first, &model::VirtualService::name);
    if (found == services.end())
        return out_.refuse(call.id, ErrorName::no_such_server, "there is no service " + server.first);
    model::Config trial;
    trial.services = {*found};
    auto others = config_.added();
    std::erase_if(others, [&](const auto& item) { return !is_it(item) || is_replaced(item); });
    (void)add_servers(trial, std::move(others));
    const auto weight = command.weight ? Weight::make(*command.weight) : std::nullopt;
    if (command.weight && !weight)
        return out_.refuse(call.id, ErrorName::invalid_argument, "a weight is from 0 to 65535");
    const auto fits =
        config::add_server(trial.services.front(), server.second, weight, command.route, checkers::kinds());
    if (!fits) return out_.refuse(call.id, ErrorName::invalid_argument, fits.error().context);
    cluster_.replica().overrides().erase_if<AddedServer>(is_replaced);
    cluster_.replica().overrides().add(now, AddedServer{ref_of(engine_, server), command.weight, command.route});
    out_.emit(now, override_event(server, "add", ""));
    config_.read_added_servers();
    config_.resolve_if_outdated(now);
    reply_when_arrived(now, call.id, {server});
}

void ServerCommands::run(Time now, const Call& call, const dbus::RemoveServer& command) {
    const auto parsed = parse_added_server(command.target);
    if (!parsed) return out_.refuse(call.id, ErrorName::invalid_argument, kNoAddedServer);
    const auto& server = *parsed;
    const auto is_it = added_as(engine_.config(), server);
    const bool is_in_file = file_has_server(config_, server);
    const bool was_added = std::ranges::any_of(config_.added(), is_it);
    if (is_in_file && !was_added)
        return out_.refuse(call.id, ErrorName::invalid_argument, command.target + kServerInFile);
    if (!was_added) return out_.refuse(call.id, ErrorName::no_such_server, "there is no server " + command.target);
    cluster_.replica().overrides().erase_if<AddedServer>(is_it);
    out_.emit(now, override_event(server, "remove", ""));
    config_.read_added_servers();
    config_.resolve_if_outdated(now);
    // The next server with this address is another one.
    for (const auto action : {dbus::ServerAction::enable, dbus::ServerAction::reset_weight})
        if (!is_in_file) config_.orders().give(now, {.action = action}, {server});
    reply_when_arrived(now, call.id, {server});
}

cluster::Counted ServerCommands::count_connections(const cluster::CountConnections& question) const {
    cluster::Counted out{question.question};
    for (const auto& server : servers_named(engine_, question.target)) {
        const auto* service = engine_.service(server.first);
        if (service == nullptr) continue;
        const auto status = std::ranges::find(service->servers, server.second, &engine::ServerStatus::address);
        if (status == service->servers.end()) continue;
        out.is_in_use |= !status->overrides.admin && !status->is_leaving;
        if (!engine_.awaits_connections(server)) continue;
        out.is_draining = true;
        out.is_counting |= !status->drain->connections;
        out.connections += status->drain->connections.value_or(0);
    }
    return out;
}

void ServerCommands::run(Time now, const Call& call, const dbus::CountConnections& command) {
    cluster_requests_.await_counts(now, call.id, command, count_connections({0, command.target}));
}

void ServerCommands::on_message(Time now, const cluster::Envelope& envelope) {
    if (const auto* question = std::get_if<cluster::CountConnections>(&envelope.message)) {
        config_.update_orders(now);  // the drain may have come in this step
        cluster_.replica().send(envelope.peer, count_connections(*question));
    }
    if (const auto* counted = std::get_if<cluster::Counted>(&envelope.message))
        cluster_requests_.on_counted(envelope.peer, *counted);
}

void ServerCommands::reply_when_arrived(Time now, RequestId id, const std::vector<engine::ServerId>& servers,
                                        bool is_local) {
    if (is_local || cluster_.replica().members().empty())
        return handoff_.reply_when_stored(now, id, override_answer(servers, true), override_answer(servers, false));
    cluster_requests_.await_overrides(now, id, override_answer(servers, true).text);
}

}  // namespace lvs::director
