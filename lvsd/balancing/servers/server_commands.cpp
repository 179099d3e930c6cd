// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/servers/server_commands.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "lvsd/balancing/servers/server_guard.hpp"
#include "lvsd/status/snapshot/event_of.hpp"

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
    return config.engine().has_server(server) && !is_added(config.engine(), server);
}

std::string change_line(char sign, const engine::ServerId& server) {
    return fmt::format("{} server {} of {}", sign, to_string(server.second), server.first);
}

bool brings_back(dbus::ServerAction action) {
    using enum dbus::ServerAction;
    return action == enable || action == reinstate;
}

// An `enable` waits even if it changes nothing, so that a job that repeats it gets the truth again.
bool awaits_checks(const engine::Engine& engine, const dbus::OverrideServer& command, const engine::ServerId& server) {
    if (!engine.has_server(server)) return false;

    const auto& status =
        *std::ranges::find(engine.service(server.first)->servers, server.second, &engine::ServerStatus::address);
    if (brings_back(command.action)) return !status.checks.empty();

    const bool gives_weight = command.action == dbus::ServerAction::reset_weight || command.weight > 0;
    return gives_weight && status.overrides.returned;
}

}  // namespace

cluster::ServerChange ServerCommands::Proposal::change() const {
    return {command.target, removes ? kRemoveAction : std::string(to_string(command.action)), command.weight};
}

void ServerCommands::run(Time now, const Call& call, const dbus::OverrideServer& command) {
    propose(now, {call.id, call.caller, command});
}

void ServerCommands::run(Time now, const Call& call, const dbus::RemoveServer& command) {
    const dbus::OverrideServer drain{.target = command.target,
                                     .action = dbus::ServerAction::drain,
                                     .force = command.force,
                                     .is_dry_run = command.is_dry_run};
    propose(now, {call.id, call.caller, drain, true});
}

std::optional<dbus::Answer> ServerCommands::error_in(Time now, const Proposal& proposal) const {
    const auto& command = proposal.command;
    if (auto why = missing_right(engine_, proposal.caller, command); !why.empty())
        return refuse(ErrorName::not_authorized, std::move(why));

    if (proposal.removes) {
        const auto server = parse_added_server(command.target);
        if (!server) return refuse(ErrorName::invalid_argument, kNoAddedServer);
        if (std::ranges::any_of(config_.added(), added_as(engine_.config(), *server))) return std::nullopt;
        if (file_has_server(config_, *server))
            return refuse(ErrorName::invalid_argument, command.target + kServerInFile);
    }
    if (proposal.removes || servers_named(engine_, command.target).empty())
        return refuse(ErrorName::no_such_server, no_such_server_text(engine_.config(), command.target));

    if (command.action == dbus::ServerAction::reinstate && command.is_local)
        return refuse(ErrorName::invalid_argument, "a server is reinstated on all members or on none");
    if (const auto wanted = override_request(now, command); !wanted) return wanted.error();
    return std::nullopt;
}

void ServerCommands::propose(Time now, Proposal proposal) {
    constexpr std::size_t kMaxProposals = 256;
    if (const auto error = error_in(now, proposal)) {
        out_.add(Reply{proposal.id, *error});
        return;
    }

    const auto& command = proposal.command;
    const bool is_harmless = brings_back(command.action) && !proposal.caller.is_limited;
    if (proposal.caller.is_limited && check_waits_.size() >= kMaxProposals) {
        out_.refuse(proposal.id, ErrorName::limits_exceeded, "too many commands wait for checks; try again");
        return;
    }

    const auto members = cluster_.replica().connected();
    if (command.force || command.is_local || is_harmless || members.empty()) {
        conclude(now, proposal);
        return;
    }
    if (proposals_.size() >= kMaxProposals) {
        out_.refuse(proposal.id, ErrorName::limits_exceeded,
                    "too many commands wait for the other directors; try again");
        return;
    }

    const cluster::ProposeChange question{std::to_underlying(proposal.id), proposal.change(),
                                          proposal.caller.is_limited};
    proposal.votes = {cluster_.replica(), question, now + kVoteTimeout};
    proposals_.push_back(std::move(proposal));
}

cluster::ChangeVote ServerCommands::vote_on(Time now, const cluster::ProposeChange& proposed) const {
    cluster::ChangeVote vote{proposed.question};
    if (proposed.is_limited) vote.refusal = protected_override(engine_, proposed.change.target);
    if (vote.refusal.empty()) vote.refusal = plan_change(now, config_, proposed.change).guard;
    for (const auto& each : proposals_)
        if (!each.command.is_dry_run) vote.pending.push_back(each.change());
    return vote;
}

void ServerCommands::update(Time now) {
    conclude_voted(now);

    for (const auto& ended : check_waits_.update(now)) {
        if (ended.failure.empty())
            reply_when_arrived(now, ended.id, ended.servers, ended.is_local);
        else
            out_.refuse(ended.id, ErrorName::check_failed,
                        ended.failure + "; the command stays in force, and the checks go on");
    }
}

void ServerCommands::conclude_voted(Time now) {
    for (; !proposals_.empty(); proposals_.pop_front()) {
        const auto& proposal = proposals_.front();
        if (!proposal.votes.is_over(now, cluster_.replica())) return;
        config_.update_orders(now);  // the orders of a voter arrive with its vote
        if (const auto error = error_in(now, proposal))
            out_.add(Reply{proposal.id, *error});
        else
            conclude(now, proposal);
    }
}

void ServerCommands::answer_all() {
    for (const auto& each : std::exchange(proposals_, {}))
        out_.add(Reply{each.id, refuse_for_stop()});
    for (const auto id : check_waits_.cancel_all())
        out_.refuse(id, ErrorName::not_ready, "lvsd stops before the checks have passed; repeat the command");
}

Deadline ServerCommands::deadline() const {
    return earliest(
        {check_waits_.deadline(), proposals_.empty() ? std::nullopt : Deadline(proposals_.front().votes.deadline())});
}

// `guard` is that of this director's plan. Its refusal comes first.
std::vector<Refusal> ServerCommands::refusals_of(Time now, const Proposal& proposal, std::string guard) const {
    const std::string remedy = proposal.caller.is_limited ? "" : "; to do it anyway, add --force";
    std::vector<Refusal> refusals;
    std::vector<cluster::ServerChange> pending;
    for (const auto& member : cluster_.replica().members()) {
        const auto* vote = proposal.votes.answer_of(member.id);
        if (vote == nullptr) continue;

        std::ranges::copy(vote->pending, std::back_inserter(pending));
        if (!vote->refusal.empty()) refusals.push_back({member.name, vote->refusal + remedy});
    }

    if (guard.empty() && !pending.empty() && !brings_back(proposal.command.action)) {
        guard = plan_change(now, config_, proposal.change(), pending).guard;
        if (!guard.empty()) guard += ", together with a command that is under way on another director";
    }
    if (!guard.empty() && !proposal.command.force)
        refusals.insert(refusals.begin(), Refusal{cluster_.replica().name(), guard + remedy});
    return refusals;
}

void ServerCommands::conclude(Time now, const Proposal& proposal) {
    const auto& command = proposal.command;
    const auto change = proposal.change();
    auto servers =
        proposal.removes ? std::vector{*parse_added_server(command.target)} : servers_named(engine_, command.target);

    auto plan = plan_change(now, config_, change);
    if (brings_back(command.action)) plan.guard.clear();
    const auto refusals = refusals_of(now, proposal, plan.guard);
    if (command.is_dry_run) {
        out_.add(Reply{proposal.id, dry_run_answer(lines_answer(plan.lines, servers), refusals)});
        return;
    }
    if (!refusals.empty()) {
        const auto& [name, text] = refusals.front();
        const auto why = name == cluster_.replica().name() ? text : name + " refuses: " + text;
        out_.refuse(proposal.id, ErrorName::guarded, command.target + " stays as it is: " + why);
        return;
    }

    const auto wanted = *override_request(now, command);
    if (!wanted.admin && !wanted.weight && !proposal.caller.is_limited)
        std::ranges::copy(former_addresses(engine_, command.target), std::back_inserter(servers));
    for (const auto& server : servers) {
        auto event = by_user(override_event(server, change.action, command.reason), proposal.caller.user);
        if (!plan.guard.empty()) event.details.emplace_back("forced", "yes");
        out_.emit(now, std::move(event));
    }

    if (proposal.removes)
        remove(now, proposal, servers.front());
    else
        give_orders(now, proposal, servers);

    if (std::ranges::any_of(servers, [&](const auto& server) { return awaits_checks(engine_, command, server); }))
        check_waits_.begin(now, proposal.id, command, std::move(servers));
    else
        reply_when_arrived(now, proposal.id, servers, command.is_local);
}

void ServerCommands::give_orders(Time now, const Proposal& proposal, const std::vector<engine::ServerId>& servers) {
    auto command = proposal.command;
    if (command.action == dbus::ServerAction::reinstate) {
        for (const auto& server : servers)
            config_.primaries().reinstate(now, server);
        command.action = dbus::ServerAction::enable;
    }
    config_.orders().give(now, command, servers, proposal.caller);

    if (command.action != dbus::ServerAction::enable || engine_.has_server(servers.front())) return;
    command.action = dbus::ServerAction::reset_weight;
    config_.orders().give(now, command, servers, proposal.caller);
}

void ServerCommands::remove(Time now, const Proposal& proposal, const engine::ServerId& server) {
    const bool is_in_file = file_has_server(config_, server);
    cluster_.replica().overrides().erase_if<AddedServer>(added_as(engine_.config(), server));
    follow_own_lists(now);
    if (!is_in_file) end_overrides(now, server, proposal.caller);
}

void ServerCommands::follow_own_lists(Time now) {
    config_.read_added_servers();
    config_.update(now);
}

// The next server with this address is another one.
void ServerCommands::end_overrides(Time now, const engine::ServerId& server, const dbus::Caller& caller) {
    for (const auto action : {dbus::ServerAction::enable, dbus::ServerAction::reset_weight})
        config_.orders().give(now, {.action = action}, {server}, caller);
}

// Returns false, and replies, unless these servers can join the route.
bool ServerCommands::accept_additions(RequestId id, const std::string& service, const std::string& route,
                                      const model::ListedServers& servers) {
    if (engine_.service(service) == nullptr) {
        out_.refuse(id, ErrorName::no_such_server, no_such_service_text(config_.written(), service));
        return false;
    }

    const auto& written = config_.written().services[engine_.service_position(service)];
    const auto valid = validate_additions(written, config_.memberships().own_lists(service), route, servers);
    if (!valid) out_.refuse(id, ErrorName::invalid_argument, valid.error().context);
    return valid.has_value();
}

void ServerCommands::run(Time now, const Call& call, const dbus::AddServer& command) {
    const auto parsed = parse_added_server(command.target);
    if (!parsed) {
        out_.refuse(call.id, ErrorName::invalid_argument, kNoAddedServer);
        return;
    }

    if (command.weight > Weight::kMax) {
        out_.refuse(call.id, ErrorName::invalid_argument, "a weight is from 0 to 65535");
        return;
    }

    const auto& server = *parsed;
    if (!accept_additions(call.id, server.first, command.route, {{.address = server.second, .weight = command.weight}}))
        return;

    if (command.is_dry_run) {
        out_.add(Reply{call.id, dry_run_answer(lines_answer({change_line('+', server)}, {server}), {})});
        return;
    }

    const auto is_it = added_as(engine_.config(), server);
    auto& items = cluster_.replica().overrides();
    items.erase_if<AddedServer>([&](const cluster::Item<AddedServer>& item) {
        return is_it(item) && (command.route.empty() || item.value.route == command.route);
    });
    items.add(now, AddedServer{ref_of(engine_, server), command.weight, command.route});

    out_.emit(now, by_user(override_event(server, "add", ""), call.caller.user));
    follow_own_lists(now);
    reply_when_arrived(now, call.id, {server});
}

void ServerCommands::run(Time now, const Call& call, const dbus::SetServers& command) {
    const auto wanted = parse_own_list(command.servers);
    if (!wanted) {
        out_.refuse(call.id, ErrorName::invalid_argument, wanted.error().context);
        return;
    }
    if (!accept_additions(call.id, command.service, command.route, *wanted)) return;

    const auto& own = config_.memberships().own_lists(command.service);
    const auto present = own.contains(command.route) ? own.at(command.route) : model::ListedServers();
    const auto changes = changes_between(command.service, present, *wanted);

    std::vector<engine::ServerId> servers;
    std::vector<std::string> lines;
    for (const auto& [server, change] : changes) {
        servers.push_back(server);
        lines.push_back(change_line(change.sign(), server));
    }

    // A script that has failed prints nothing.
    std::vector<Refusal> refusals;
    if (wanted->empty() && !present.empty() && !command.force)
        refusals.push_back(
            {cluster_.replica().name(), "the new list is empty; to remove all its servers, add --force"});

    if (command.is_dry_run) {
        out_.add(Reply{call.id, dry_run_answer(lines_answer(lines, servers), refusals)});
    } else if (!refusals.empty()) {
        out_.refuse(call.id, ErrorName::guarded, command.service + " stays as it is: " + refusals.front().text);
    } else {
        replace_own_list(now, call.caller, command.route, changes);
        reply_when_arrived(now, call.id, servers);
    }
}

void ServerCommands::replace_own_list(Time now, const dbus::Caller& caller, const std::string& route,
                                      const ListChanges& changes) {
    auto& items = cluster_.replica().overrides();
    for (const auto& item : config_.added())
        if (item.value.route == route && changes.contains({item.value.target.service, item.value.target.server}))
            items.erase(item.id);

    for (const auto& [server, change] : changes) {
        if (change.after) items.add(now, AddedServer{ref_of(engine_, server), change.after->weight, route});
        out_.emit(now, by_user(override_event(server, change.after ? "add" : "remove", ""), caller.user));
    }
    follow_own_lists(now);

    for (const auto& [server, change] : changes)
        if (engine_.overrides().contains(server) && !engine_.has_server(server)) end_overrides(now, server, caller);
}

cluster::Counted ServerCommands::count_connections(const cluster::CountConnections& question) const {
    cluster::Counted counted{question.question};
    for (const auto& server : servers_named(engine_, question.target)) {
        const auto* service = engine_.service(server.first);
        if (service == nullptr) continue;
        const auto status = std::ranges::find(service->servers, server.second, &engine::ServerStatus::address);
        if (status == service->servers.end()) continue;

        counted.is_in_use |= !status->overrides.admin && !status->is_leaving;
        if (!engine_.awaits_connections(server)) continue;
        counted.is_draining = true;
        counted.is_counting |= !status->drain->connections;
        counted.connections += status->drain->connections.value_or(0);
    }
    return counted;
}

void ServerCommands::run(Time now, const Call& call, const dbus::CountConnections& command) {
    if (auto why = missing_right(engine_, call.caller, {command.target, dbus::ServerAction::drain}); !why.empty()) {
        out_.refuse(call.id, ErrorName::not_authorized, std::move(why));
        return;
    }
    if (call.caller.is_limited && servers_named(engine_, command.target).empty()) {
        out_.refuse(call.id, ErrorName::no_such_server, no_such_server_text(engine_.config(), command.target));
        return;
    }

    cluster_requests_.await_counts(now, call.id, command, count_connections({0, command.target}));
}

void ServerCommands::on_message(Time now, const cluster::Envelope& envelope) {
    check_waits_.on_message(now, envelope);

    if (const auto* proposed = std::get_if<cluster::ProposeChange>(&envelope.message)) {
        config_.update_orders(now);
        cluster_.replica().send(envelope.peer, vote_on(now, *proposed));
    }
    if (const auto* vote = std::get_if<cluster::ChangeVote>(&envelope.message))
        for (auto& each : proposals_)
            if (each.id == RequestId{vote->question}) each.votes.on_answer(envelope.peer, *vote);

    if (const auto* question = std::get_if<cluster::CountConnections>(&envelope.message)) {
        config_.update_orders(now);  // the drain may have come in this step
        cluster_.replica().send(envelope.peer, count_connections(*question));
    }
    if (const auto* counted = std::get_if<cluster::Counted>(&envelope.message))
        cluster_requests_.on_counted(envelope.peer, *counted);
}

void ServerCommands::reply_when_arrived(Time now, RequestId id, const std::vector<engine::ServerId>& servers,
                                        bool is_local) {
    const auto answer = [&](bool is_stored) { return override_answer(config_.engine(), servers, is_stored); };
    if (is_local || cluster_.replica().members().empty())
        handoff_.reply_when_stored(now, id, answer(true), answer(false));
    else
        cluster_requests_.await_overrides(now, id, answer(true).text);
}

}  // namespace lvs::director
