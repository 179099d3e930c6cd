// SPDX-License-Identifier: GPL-2.0-or-later
//
// The operator's commands that need both the cluster and the engine (lvsd/dbus/api.md).
#include <algorithm>
#include <utility>

#include "checkers/checkers.hpp"
#include "lvsd/director/director.hpp"
#include "lvsd/director/replies.hpp"
#include "lvsd/director/status/event_of.hpp"

namespace lvs::director {
namespace {

constexpr const char* kNoAddedServer = "expected SERVICE/ADDRESS:PORT, such as web/10.0.0.13:80";

std::optional<engine::ServerId> parse_added_server(const std::string& target) {
    const auto slash = target.rfind('/');
    const auto address = slash == std::string::npos ? std::nullopt : parse_endpoint(target.substr(slash + 1));
    if (!address) return std::nullopt;
    return engine::ServerId{target.substr(0, slash), *address};
}

bool is_added_as(const model::Config& config, const AddedServer& added, const engine::ServerId& server) {
    const auto* service = service_of(config, added.target);
    return added.target.server == server.second &&
           (service != nullptr ? service->name : added.target.service) == server.first;
}

}  // namespace

void Director::run(Time now, const Call& call, const dbus::ClusterInit& command) {
    cluster_requests_.run(now, call.id, command, engine_.config(), call.addresses, effects());
}

void Director::run(Time now, const Call& call, const dbus::AddServer& command) {
    const auto parsed = parse_added_server(command.target);
    if (!parsed) return refuse_call(call.id, ErrorName::invalid_argument, kNoAddedServer);
    const auto& server = *parsed;
    const auto is_it = [&](const cluster::Item<AddedServer>& item) {
        return is_added_as(engine_.config(), item.value, server);
    };
    const bool is_in_file = engine_.has_server(server) && !additions_.servers.contains(server);
    const auto is_replaced = [&](const cluster::Item<AddedServer>& item) {
        return is_it(item) && (command.route.empty() || item.value.route == command.route);
    };
    if (is_in_file && command.route.empty())
        return refuse_call(call.id, ErrorName::invalid_argument,
                           command.target + " is in the configuration file; change it there");
    const auto& services = written().services;
    const auto found = std::ranges::find(services, server.first, &model::VirtualService::name);
    if (found == services.end())
        return refuse_call(call.id, ErrorName::no_such_server, "there is no service " + server.first);
    model::Config trial;
    trial.services = {*found};
    auto others = added_;
    std::erase_if(others, [&](const auto& item) { return !is_it(item) || is_replaced(item); });
    (void)add_servers(trial, std::move(others));
    const auto weight = command.weight ? Weight::make(*command.weight) : std::nullopt;
    if (command.weight && !weight)
        return refuse_call(call.id, ErrorName::invalid_argument, "a weight is from 0 to 65535");
    const auto fits =
        config::add_server(trial.services.front(), server.second, weight, command.route, checkers::kinds());
    if (!fits) return refuse_call(call.id, ErrorName::invalid_argument, fits.error().context);
    cluster_.replica().overrides().erase_if<AddedServer>(is_replaced);
    cluster_.replica().overrides().add(now, AddedServer{ref_of(engine_, server), command.weight, command.route});
    emit(now, override_event(server, "add", ""));
    update_added_servers();
    if (has_new_addresses_) configure_engine(now, written());
    reply_when_arrived(now, call.id, {server});
}

void Director::run(Time now, const Call& call, const dbus::RemoveServer& command) {
    const auto parsed = parse_added_server(command.target);
    if (!parsed) return refuse_call(call.id, ErrorName::invalid_argument, kNoAddedServer);
    const auto& server = *parsed;
    const auto is_it = [&](const cluster::Item<AddedServer>& item) {
        return is_added_as(engine_.config(), item.value, server);
    };
    const bool is_in_file = engine_.has_server(server) && !additions_.servers.contains(server);
    const bool was_added = std::ranges::any_of(added_, is_it);
    if (is_in_file && !was_added)
        return refuse_call(call.id, ErrorName::invalid_argument,
                           command.target + " is in the configuration file; change it there");
    if (!was_added) return refuse_call(call.id, ErrorName::no_such_server, "there is no server " + command.target);
    cluster_.replica().overrides().erase_if<AddedServer>(is_it);
    emit(now, override_event(server, "remove", ""));
    update_added_servers();
    if (has_new_addresses_) configure_engine(now, written());
    // The next server with this address is another one.
    for (const auto action : {dbus::ServerAction::enable, dbus::ServerAction::reset_weight})
        if (!is_in_file) orders_.give(now, {.action = action}, {server});
    reply_when_arrived(now, call.id, {server});
}

cluster::Counted Director::count_connections(const cluster::CountConnections& question) const {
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

void Director::run(Time now, const Call& call, const dbus::CountConnections& command) {
    cluster_requests_.await_counts(now, call.id, command, count_connections({0, command.target}));
}

void Director::on_count_message(Time now, const cluster::Envelope& envelope) {
    if (const auto* question = std::get_if<cluster::CountConnections>(&envelope.message)) {
        if (!has_new_addresses_) emit(now, orders_.update(now));  // the drain may have come in this step
        cluster_.replica().send(envelope.peer, count_connections(*question));
    }
    if (const auto* counted = std::get_if<cluster::Counted>(&envelope.message))
        cluster_requests_.on_counted(envelope.peer, *counted);
}

void Director::reply_when_arrived(Time now, RequestId id, const std::vector<engine::ServerId>& servers, bool is_local) {
    if (is_local || cluster_.replica().members().empty())
        return reply_when_stored(now, id, override_answer(servers, true), override_answer(servers, false));
    ++sources_.commands;
    cluster_requests_.await_overrides(now, id, override_answer(servers, true).text);
}

}  // namespace lvs::director
