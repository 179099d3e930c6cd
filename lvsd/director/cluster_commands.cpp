// SPDX-License-Identifier: GPL-2.0-or-later
//
// The operator's commands to the cluster, and the replies that wait for other members (lvsd/dbus/api.md).
#include <fmt/core.h>
#include <algorithm>
#include <boost/json.hpp>
#include <utility>

#include "checkers/checkers.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/director/director.hpp"
#include "lvsd/director/replies.hpp"
#include "lvsd/director/status/event_of.hpp"

namespace lvs::director {
namespace {

namespace json = boost::json;
using namespace std::chrono_literals;

// "192.0.2.2", "192.0.2.2:8849"
std::optional<Endpoint> with_port(const std::string& text, std::uint16_t port) {
    const auto address = IpAddress::parse(text);
    return address ? std::optional(Endpoint{*address, port}) : parse_endpoint(text);
}

// The address at which a new director probably reaches this one.
std::optional<IpAddress> best_address(const model::Config& config, cluster::InterfaceAddresses usable) {
    const auto rank = [&config](const auto& each) {
        const auto& [prefix, interface] = each;
        const bool has_router = std::ranges::count(config.routers, interface, &model::VirtualRouter::interface) != 0;
        return std::tuple(interface != config.sync.interface, !has_router, prefix.address.family());
    };
    std::erase_if(usable, [](const auto& each) { return each.second == "lo" || each.first.address.is_link_local(); });
    return usable.empty() ? std::nullopt : std::optional(std::ranges::min_element(usable, {}, rank)->first.address);
}

std::string absent_names(const std::vector<cluster::MemberStatus>& members) {
    std::string out;
    for (const auto& member : members)
        if (!member.is_connected) out += (out.empty() ? "" : ", ") + member.name;
    return out;
}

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

bool Director::require_cluster(RequestId id) {
    if (!files_.cluster.channel)
        refuse_call(id, ErrorName::invalid_argument,
                    "`channel` of [cluster] is false, so this director is in no cluster");
    return files_.cluster.channel;
}

bool Director::require_key(RequestId id) {
    if (!require_cluster(id)) return false;
    if (!replica_.key().empty() && !replica_.is_clone()) return true;
    refuse_call(id, ErrorName::invalid_argument,
                replica_.key().empty() ? "this director has no key; see lvsctl cluster init"
                                       : "this director is a clone, and no member; see lvsctl status");
    return false;
}

void Director::run(Time now, const Call& call, const dbus::ClusterInit& command) {
    if (!require_cluster(call.id)) return;
    const auto listening = cluster::link_addresses(call.addresses, *client_addresses_);
    const auto own = best_address(engine_.config(), listening);
    const auto via = with_port(command.address.empty() && own ? to_string(*own) : command.address, files_.cluster.port);
    if (!via)
        return refuse_call(call.id, ErrorName::invalid_argument,
                           "expected an address of this director that the new one can reach; give --address");
    if (cluster::has_address(call.addresses, via->address) && !cluster::has_address(listening, via->address))
        return refuse_call(
            call.id, ErrorName::invalid_argument,
            to_string(via->address) +
                " is for clients, so the replication link does not listen on it; give another --address");
    const bool is_new = replica_.key().empty() || replica_.is_clone();
    const json::object answer{
        {"address", via->port == model::Cluster().port ? to_string(via->address) : to_string(*via)},
        {"token", replica_.invite(now)},
        {"expires_us", cluster::kTokenLife / 1us},
        {"new_key", is_new}};
    waiting_.push_back({call.id, now + 10s, AwaitKey{replica_.key(), json::serialize(answer)}});
}

void Director::run(Time now, const Call& call, const dbus::ClusterJoin& command) {
    if (!require_cluster(call.id)) return;
    const auto via = with_port(command.address, model::Cluster().port);
    if (!via)
        return refuse_call(
            call.id, ErrorName::invalid_argument,
            fmt::format("{} is no address; copy the line that lvsctl cluster init has printed", command.address));
    replica_.join(*via, command.token, command.force ? cluster::Holdings() : holdings());
    waiting_.push_back({call.id, now + 60s, AwaitJoin{}});
}

// The only configuration of a new director is no history, and the join makes a copy of its files.
cluster::Holdings Director::holdings() const {
    cluster::Holdings out{.addresses = {replica_.addresses().begin(), replica_.addresses().end()}};
    if (history_.entries().size() > 1 || !members_.empty()) out.configurations = history_.hashes();
    for (const auto& [id, payload] : replica_.set(cluster::Topic::overrides).state({}).items)
        out.overrides.push_back(id);
    for (const auto& item : replica_.shared().all<AcmeCertificate>())
        out.private_keys.push_back(item.id);
    for (const auto& item : replica_.shared().all<SharedFile>())
        if (item.blob && !files_.certificates.is_on_disk(item.value.path, item.blob->text))
            out.private_keys.push_back(item.id);
    return out;
}

// A removed director still has the key, so it gets none of the next.
void Director::run(Time now, const Call& call, const dbus::ClusterRemove& command) {
    if (!require_key(call.id)) return;
    const auto members = replica_.members();
    const auto is_named = [&command](const cluster::Member& each) {
        return each.name == command.member || IpAddress::parse(command.member) == each.address;
    };
    if (const auto count = std::ranges::count_if(members, is_named); count != 1)
        return refuse_call(call.id, ErrorName::invalid_argument,
                           count != 0
                               ? fmt::format("several members are called {}; give the address", command.member)
                               : fmt::format("no other member is called {}; see lvsctl cluster", command.member));
    const auto found = std::ranges::find_if(members, is_named);
    emit(now, events::daemon_event(ev::cluster, Level::notice, found->name + " is removed"));
    replica_.remove(now, found->id);
    const json::object answer{{"action", "remove"}};
    waiting_.push_back(
        {call.id, now + 10s,
         AwaitKey{replica_.change_key(now), json::serialize(answer), found->name + " is removed, but "}});
}

void Director::run(Time now, const Call& call, const dbus::ClusterRekey&) {
    if (!require_key(call.id)) return;
    if (const auto absent = absent_names(replica_.members()); !absent.empty())
        return refuse_call(call.id, ErrorName::unreachable,
                           absent + " cannot be reached, and would be locked out; nothing was changed");
    const json::object answer{{"action", "rekey"}};
    waiting_.push_back({call.id, now + 10s, AwaitKey{replica_.change_key(now), json::serialize(answer)}});
}

void Director::run(Time now, const Call& call, const dbus::Confirm&) {
    if (!history_.confirm(now, replica_.shared()))
        return add(Reply{call.id, refuse(ErrorName::invalid_argument,
                                         "no configuration waits for a confirmation; see lvsctl history")});
    const auto number = history_.head(now)->revision.number;
    emit(now, events::daemon_event(ev::reload, Level::notice, fmt::format("configuration {} is confirmed", number)));
    update_history(now);
    waiting_.push_back({call.id, now + 3s,
                        AwaitArrival{cluster::Topic::shared, replica_.shared().version(),
                                     json::serialize(json::object{{"revision", number}})}});
}

// ---- servers ----------------------------------------------------------------------------------------------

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
    replica_.overrides().erase_if<AddedServer>(is_replaced);
    replica_.overrides().add(now, AddedServer{ref_of(engine_, server), command.weight, command.route});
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
    replica_.overrides().erase_if<AddedServer>(is_it);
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
    const cluster::CountConnections question{static_cast<std::uint64_t>(call.id), command.target};
    AwaitCounts counts{{{replica_.id(), count_connections(question)}}, command.is_local};
    for (const auto member : counts.is_local ? std::vector<cluster::DirectorId>() : replica_.connected())
        replica_.send(member, question);
    waiting_.push_back({call.id, now + 3s, std::move(counts)});
}

void Director::on_count_message(Time now, const cluster::Envelope& envelope) {
    if (const auto* question = std::get_if<cluster::CountConnections>(&envelope.message)) {
        if (!has_new_addresses_) emit(now, orders_.update(now));  // the drain may have come in this step
        replica_.send(envelope.peer, count_connections(*question));
    }
    const auto* counted = std::get_if<cluster::Counted>(&envelope.message);
    for (auto& each : waiting_)
        if (auto* counts = std::get_if<AwaitCounts>(&each.what);
            counts != nullptr && counted != nullptr && each.id == RequestId{counted->question})
            counts->answers.emplace(envelope.peer, *counted);
}

// ---- replies that wait ------------------------------------------------------------------------------------

void Director::reply_when_arrived(Time now, RequestId id, const std::vector<engine::ServerId>& servers, bool is_local) {
    if (is_local || replica_.members().empty())
        return reply_when_stored(now, id, override_answer(servers, true), override_answer(servers, false));
    ++sources_.commands;
    waiting_.push_back(
        {id, now + kStoreTimeout,
         AwaitArrival{cluster::Topic::overrides, replica_.overrides().version(), override_answer(servers, true).text}});
}

void Director::answer_waiting(Time now) {
    std::erase_if(waiting_, [&](const Waiting& each) {
        const auto answer =
            std::visit([&](const auto& what) { return answer_to(last_step_, what, now >= each.deadline); }, each.what);
        if (answer) add(Reply{each.id, *answer});
        return answer.has_value();
    });
}

std::optional<dbus::Answer> Director::answer_to(Time, const AwaitArrival& what, bool is_late) const {
    const auto has_stored = [&](cluster::DirectorId id) { return replica_.has_stored(id, what.topic, what.version); };
    if (!is_late && !(has_stored(replica_.id()) && std::ranges::all_of(replica_.connected(), has_stored)))
        return std::nullopt;
    auto out = json::parse(state::to_utf8(what.answer)).as_object();
    json::array directors{{{"name", replica_.name()}, {"arrived", true}}};
    for (const auto& member : replica_.members())
        directors.push_back(
            {{"name", member.name}, {"arrived", replica_.has_seen(member.id, what.topic, what.version)}});
    out["stored"] = has_stored(replica_.id());
    out["directors"] = std::move(directors);
    return dbus::Answer{json::serialize(out)};
}

std::optional<dbus::Answer> Director::answer_to(Time, const AwaitCounts& what, bool is_late) const {
    const auto has_answered = [&what](cluster::DirectorId id) { return what.answers.contains(id); };
    if (!is_late && !what.is_local && !std::ranges::all_of(replica_.connected(), has_answered)) return std::nullopt;
    auto members = what.is_local ? std::vector<cluster::MemberStatus>() : replica_.members();
    members.insert(members.begin(), {{replica_.id(), replica_.name(), {}}, true});
    json::array directors;
    for (const auto& member : members) {
        const auto counted = has_answered(member.id) ? what.answers.at(member.id) : cluster::Counted{};
        const auto* state = !has_answered(member.id)
                                ? (member.is_stopped && !member.is_connected ? "stopped" : "unknown")
                            : counted.is_in_use   ? "in-use"
                            : counted.is_counting ? "counting"
                            : counted.is_draining ? "draining"
                                                  : "drained";
        directors.push_back({{"name", member.name}, {"state", state}, {"connections", counted.connections}});
    }
    return dbus::Answer{json::serialize(json::object{{"directors", std::move(directors)}})};
}

std::optional<dbus::Answer> Director::answer_to(Time, const AwaitKey& what, bool is_late) const {
    const auto absent = absent_names(replica_.members());
    if (replica_.key() == what.key && replica_.is_key_written() && (replica_.is_shared_everywhere() || is_late))
        return dbus::Answer{what.answer};
    if (replica_.key() == what.key && !behind_.why.empty()) return refuse(ErrorName::refused, what.done + behind_.why);
    if (replica_.key() != what.key && !absent.empty())
        return refuse(ErrorName::unreachable,
                      what.done + "the key changes only when " + absent + " is back, or is removed, too");
    if (!is_late) return std::nullopt;
    return refuse(ErrorName::refused,
                  what.done + "the key has not changed: a member cannot store it, or another change came between");
}

std::optional<dbus::Answer> Director::answer_to(Time now, const AwaitJoin&, bool is_late) const {
    const auto& [via, connection, needs, has_key, failure, refusal, cause] = *replica_.joining();
    if (!refusal.empty()) return refuse(ErrorName::guarded, refusal);
    if (cause == cluster::CloseCause::wrong_secret)
        return refuse(ErrorName::refused,
                      to_string(via) +
                          " does not take this token. A token works once, expires, and ends with a rekey; run lvsctl "
                          "cluster init there for a new one");
    if (!failure.empty())
        return refuse(ErrorName::unreachable,
                      fmt::format("{}: {}; lvsd must run there with the key that lvsctl cluster init makes, "
                                  "and its firewall must accept this TCP port",
                                  to_string(via), failure));
    if (has_key && !behind_.why.empty())
        return refuse(ErrorName::refused, "this director has the key, but " + behind_.why);
    if (has_key && history_.head(now) != nullptr && runs_head(now) && history_.is_written(now) &&
        is_history_stored(now)) {
        json::array members;
        for (const auto& member : replica_.members())
            if (member.is_connected) members.emplace_back(member.name);
        const json::object out{{"members", std::move(members)},
                               {"revision", history_.head(now)->revision.number},
                               {"notes", json::array(replaced_.begin(), replaced_.end())}};
        return dbus::Answer{json::serialize(out)};
    }
    if (!is_late) return std::nullopt;
    return refuse(ErrorName::unreachable,
                  has_key ? "this director has the key, but the configuration has not arrived; see lvsctl cluster"
                          : to_string(via) + " does not answer");
}

}  // namespace lvs::director
