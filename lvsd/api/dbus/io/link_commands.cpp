// SPDX-License-Identifier: GPL-2.0-or-later
//
// The methods that change something, and Plan. Each makes a Command from its message. lvsd gets it if the caller has
// the permission.
#include "lvsd/api/dbus/io/link_commands.hpp"

#include <fmt/core.h>

#include <algorithm>

#include "lvsd/api/dbus/io/arguments.hpp"
#include "lvsd/api/dbus/io/link.hpp"
#include "lvsd/api/dbus/io/properties.hpp"
#include "lvsd/status/user.hpp"

namespace lvs::dbus {
namespace {

int refuse(sd_bus_message* m, ErrorName error, const std::string& text) {
    const bool is_standard = error == ErrorName::needs_authentication;
    const auto name = fmt::format("{}.Error.{}", is_standard ? "org.freedesktop.DBus" : "org.linuxvirtualserver.Lvsd1",
                                  to_string(error));
    return sd_bus_reply_method_errorf(m, name.c_str(), "%s", status::to_utf8(text).c_str());
}

int send_answer(const Link& link, sd_bus_message* m, const Answer& answer) {
    if (answer.error) return refuse(m, *answer.error, answer.error_text);
    const auto text = status::to_utf8(answer.text);
    if (link.role() == Link::Role::bus && text.size() > kBusReplyMax)
        return refuse(m, ErrorName::limits_exceeded, "The answer is too large for the bus: use the private socket");
    return sd_bus_reply_method_return(m, "s", text.c_str());
}

// Every user may plan a reload of lvsd's own file.
bool is_for_everybody(const Command& command) {
    const auto* plan = std::get_if<Plan>(&command);
    return plan != nullptr && plan->path.empty();
}

// The question to polkit. lvsd reads the file of a plan with its own privileges, so a plan needs a permission, too.
struct Permission {
    using Request = Polkit::Request;
    Request operator()(const Plan& c) const { return {kMayApply, "plan", c.path, !c.path.empty()}; }
    // The path of a draft is only the caller's word, so no rule may rely on it.
    Request operator()(const Apply& c) const {
        return {kMayApply, c.rollout.is_dry_run ? "plan" : "apply", c.draft.empty() ? c.path : model::kStandardInput};
    }
    Request operator()(const ReadRevision& c) const { return {kMayApply, "history", std::to_string(c.number)}; }
    Request operator()(const TraceRequest& c) const { return {kMayApply, "trace", c.service}; }
    Request operator()(const Rollback& c) const { return {kMayApply, "rollback", std::to_string(c.number)}; }
    Request operator()(const Confirm&) const { return {kMayApply, "confirm", ""}; }
    Request operator()(const RenewCertificates& c) const { return {kMayApply, "renew", c.host}; }
    Request operator()(const OverrideServer& c) const {
        return {kMayOverride, std::string(to_string(c.action)), c.target};
    }
    Request operator()(const AddServer& c) const { return {kMayOverride, "add", c.target}; }
    Request operator()(const SetServers& c) const { return {kMayOverride, "set", c.service}; }
    Request operator()(const RemoveServer& c) const { return {kMayOverride, "remove", c.target}; }
    Request operator()(const CountConnections& c) const { return {kMayOverride, "drain", c.target}; }
    Request operator()(const BlockClient& c) const { return {kMayOverride, "block", c.network}; }
    Request operator()(const UnblockClient& c) const { return {kMayOverride, "unblock", c.network}; }
    Request operator()(const ListClients& c) const { return {kMayOverride, "clients", c.service, c.count != 0}; }
    Request operator()(const OverrideRouter& c) const {
        return {kMayFailover, std::string(to_string(c.action)), c.router};
    }
    Request operator()(const Takeover&) const { return {kMayFailover, "takeover", ""}; }
    Request operator()(const Leave&) const { return {kMayFailover, "leave", ""}; }
    Request operator()(const Join&) const { return {kMayFailover, "join", ""}; }
    Request operator()(const ClusterInit& c) const { return {kMayChangeCluster, "init", c.address}; }
    Request operator()(const ClusterJoin& c) const { return {kMayChangeCluster, "join", c.address}; }
    Request operator()(const ClusterRemove& c) const { return {kMayChangeCluster, "remove", c.member}; }
    Request operator()(const ClusterRekey&) const { return {kMayChangeCluster, "rekey", ""}; }
};

// The director compares these with `may_drain`. The policy of the bus lets every user send them.
bool is_open_to_limited(const Command& command) {
    return std::holds_alternative<OverrideServer>(command) || std::holds_alternative<CountConnections>(command);
}

// The caller names the person, because sudo and SSH hide that. Only root can take the place of its own account.
std::string user_text(const Account& account, const std::string& person) {
    if (person.empty() || person == account.name) return account.name;
    return account.credentials.user == 0 ? person : status::user_for_person(account.name, person);
}

std::string person_in(const std::string& given) {
    constexpr std::size_t kLongest = 64;
    auto person = status::to_utf8(given.substr(0, kLongest));
    std::ranges::replace_if(
        person, [](unsigned char c) { return c < ' '; }, '?');
    return person;
}

// The option `user`; empty: there is none.
std::string user_option(const Command& command) {
    if (const auto* apply = std::get_if<Apply>(&command)) return apply->rollout.user;
    if (const auto* rollback = std::get_if<Rollback>(&command)) return rollback->rollout.user;
    return {};
}

void authorize(Link& link, sd_bus_message* m, const Command& command, const Caller& caller, const Reply& reply) {
    const auto done = [&published = link.published(), command, caller, reply](const Polkit::Refusal& refusal) {
        if (refusal && !is_for_everybody(command)) {
            reply(*refusal);
            return;
        }
        if (!published.on_command) {
            reply({"", ErrorName::not_ready, "lvsd is starting"});
            return;
        }

        auto judged = command;
        if (auto* plan = std::get_if<Plan>(&judged)) plan->is_authorized = !refusal;
        published.on_command(judged, caller, reply);
    };

    if (caller.is_limited)
        done({});
    else
        link.published().polkit.authorize(link, m, std::visit(Permission(), command), done);
}

int refuse_unknown_caller(sd_bus_message* m) {
    return refuse(m, ErrorName::not_authorized, "The bus does not say who calls; use the private socket");
}

int carry_out(sd_bus_message* m, const Command& command) {
    auto& link = link_of(m);
    if (!link.caller()) return refuse_unknown_caller(m);

    const auto person = user_option(command).empty() ? link.acting_for(m) : person_in(user_option(command));
    const auto reply = link.defer(m, send_answer);  // so `m` lives as long as the link is open
    const auto named = [weak = link.weak_from_this(), m, command, person, reply](const Account& account) {
        const auto from = weak.lock();
        if (!from || from->bus() == nullptr) return;
        const bool is_limited = !account.credentials.is_admin() && is_open_to_limited(command);
        authorize(*from, m, command, {user_text(account, person), is_limited, account.names}, reply);
    };
    link.published().accounts->find_names(*link.caller(), named);
    return 1;
}

// `options` are those that the method has beside these.
RolloutOptions read_rollout(Arguments& in, std::vector<Arguments::Option> options) {
    RolloutOptions rollout;
    std::string scope(to_string(rollout.scope));
    options.push_back({"scope", &scope});
    options.push_back({"confirm_us", &rollout.confirm_within});
    options.push_back({"user", &rollout.user});
    options.push_back({"dry_run", &rollout.is_dry_run});
    in.read_options(options);

    if (rollout.confirm_within > std::chrono::hours(24)) in.refuse("the time for a confirmation is at most one day");
    rollout.scope = in.choice<Scope>("scope", scope);
    return rollout;
}

OverrideServer read_override(Arguments& in, std::string target, ServerAction action,
                             std::optional<std::uint32_t> weight = {}) {
    OverrideServer command{std::move(target), action};
    in.read_options({{"weight", &weight},
                     {"reason", &command.reason},
                     {"timeout_us", &command.timeout},
                     {"expires_us", &command.expires},
                     {"force", &command.force},
                     {"dry_run", &command.is_dry_run},
                     {"local", &command.is_local}});

    if (action == ServerAction::weight && !weight) in.refuse("the action weight needs the option weight");
    command.weight = weight.value_or(0);
    return command;
}

// ---- the manager ------------------------------------------------------------------------------------------

int set_user(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    link_of(m).set_acting_for(m, person_in(Arguments(m).text()));
    return sd_bus_reply_method_return(m, "");
}

// Everybody may read events.
int read_timeline(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    events::Query query;
    const int r = sd_bus_message_read(m, "tttu", &query.since, &query.until, &query.until_id, &query.max);
    if (r < 0) return r;

    auto& link = link_of(m);
    if (!link.published().on_timeline) return refuse(m, ErrorName::not_ready, "lvsd is starting");
    if (!link.caller()) return refuse_unknown_caller(m);

    const auto place = link.published().timeline_readers.take(*link.caller());
    if (!place) return refuse(m, ErrorName::limits_exceeded, "too many callers wait for the timeline; try again");

    // The answer comes later and is large, so sending it takes another turn.
    const auto reply = link.defer(m, send_answer);
    auto& calls = *link.published().calls;
    link.published().on_timeline(query, [&calls, caller = *link.caller(), reply, place](const Answer& answer) {
        calls.add(caller, [reply, place, answer] { reply(answer); });
    });
    return 1;
}

template <class C>
Command without_arguments(Arguments&, const View&) {
    return C{};
}

template <class C>
Command with_text(Arguments& in, const View&) {
    return C{in.text()};
}

Command read_apply(Arguments& in, const View&) {
    Apply out{in.text()};
    out.rollout = read_rollout(in, {{"force", &out.force}, {"files", &out.draft}});
    if (!out.draft.empty() && (out.path.empty() || out.draft.front().path != out.path))
        in.refuse("the first of the files must have the path of the call");
    return out;
}

Command read_rollback(Arguments& in, const View&) {
    Rollback out{in.number()};
    out.rollout = read_rollout(in, {{"force", &out.force}});
    return out;
}

Command read_revision(Arguments& in, const View&) {
    return ReadRevision{in.number()};
}

Command read_reload(Arguments&, const View&) {
    Apply out;
    out.is_reload = true;
    out.rollout.scope = Scope::local;
    return out;
}

Command read_override_server(Arguments& in, const View&) {
    const auto target = in.text();
    const auto action = in.choice<ServerAction>("action", in.text());
    return read_override(in, target, action);
}

Command read_add_server(Arguments& in, const View&) {
    AddServer out{in.text()};
    bool force = false;  // no guard refuses a new server
    in.read_options({{"weight", &out.weight}, {"route", &out.route}, {"dry_run", &out.is_dry_run}, {"force", &force}});
    return out;
}

Command read_set_servers(Arguments& in, const View&) {
    SetServers out{in.text(), in.long_text()};
    in.read_options({{"route", &out.route}, {"force", &out.force}, {"dry_run", &out.is_dry_run}});
    return out;
}

Command read_remove_server(Arguments& in, const View&) {
    RemoveServer out{in.text()};
    in.read_options({{"force", &out.force}, {"dry_run", &out.is_dry_run}});
    return out;
}

Command read_count(Arguments& in, const View&) {
    CountConnections out{in.text()};
    in.read_options({{"local", &out.is_local}});
    return out;
}

Command read_block(Arguments& in, const View&) {
    BlockClient out{in.text()};
    in.read_options(
        {{"expires_us", &out.expires}, {"reason", &out.reason}, {"force", &out.force}, {"dry_run", &out.is_dry_run}});
    return out;
}

Command read_unblock(Arguments& in, const View&) {
    UnblockClient out{in.text()};
    in.read_options({{"dry_run", &out.is_dry_run}});
    return out;
}

Command read_trace_request(Arguments& in, const View&) {
    TraceRequest request{.service = in.text(), .authority = in.text(), .target = in.text()};
    std::string client;
    in.read_options({{"method", &request.method}, {"fields", &request.fields}, {"client", &client}});

    request.client = IpAddress::parse(client);
    if (!client.empty() && !request.client) in.refuse("client is no IP address");
    if (!request.fields.empty() && !request.fields.ends_with("\r\n")) in.refuse("each line of fields ends with CRLF");
    return request;
}

Command read_list_clients(Arguments& in, const View&) {
    ListClients out{in.text()};
    std::string order(to_string(out.order));
    std::optional<std::uint32_t> count;
    in.read_options({{"sort", &order}, {"count", &count}});
    out.order = in.choice<ClientOrder>("sort", order);
    out.count = count.value_or(out.count);
    if (out.count > ListClients::kMaxCount) in.refuse(fmt::format("count is at most {}", ListClients::kMaxCount));
    return out;
}

Command read_cluster_join(Arguments& in, const View&) {
    ClusterJoin out{in.text()};
    out.token = in.text();
    in.read_options({{"force", &out.force}});
    return out;
}

Command read_override_router(Arguments& in, const View&) {
    OverrideRouter out{in.text()};
    out.action = in.choice<RouterAction>("action", in.text());
    return out;
}

Command read_takeover(Arguments& in, const View&) {
    Takeover out;
    in.read_options({{"force", &out.force}});
    return out;
}

Command read_leave(Arguments& in, const View&) {
    Leave out;
    in.read_options({{"force", &out.force}});
    return out;
}

// ---- servers and routers ----------------------------------------------------------------------------------

template <ServerAction action>
Command for_server(Arguments& in, const View& view) {
    const auto target = view.service->name + "/" + to_string(view.server->address);
    if (action == ServerAction::weight) return read_override(in, target, action, in.number());
    return read_override(in, target, action);
}

template <RouterAction action>
Command for_router(Arguments&, const View& view) {
    return OverrideRouter{view.router->name, action};
}

// ---- from a reader of arguments to a method ---------------------------------------------------------------

using ReadCommand = Command (*)(Arguments& in, const View& object);

template <ReadCommand read>
int on_method(sd_bus_message* m, void* userdata, sd_bus_error* /*error*/) {
    Arguments in(m);
    const auto command = read(in, *static_cast<const View*>(userdata));
    if (in.error()) return refuse(m, ErrorName::invalid_argument, *in.error());
    return carry_out(m, command);
}

template <ReadCommand read>
sd_bus_vtable command_row(const char* name, const char* takes, const char* names) {
    return method_row(name, takes, "s", names, on_method<read>);
}

}  // namespace

sd_bus_vtable method_row(const char* name, const char* arguments, const char* result, const char* names,
                         sd_bus_message_handler_t handler) {
    sd_bus_vtable row{};
    row.type = _SD_BUS_VTABLE_METHOD;
    row.flags = SD_BUS_VTABLE_UNPRIVILEGED;  // carry_out() checks the permission
    row.x.method.member = name;
    row.x.method.signature = arguments;
    row.x.method.result = result;
    row.x.method.handler = handler;
    row.x.method.names = names;
    return row;
}

std::vector<sd_bus_vtable> manager_commands() {
    return {command_row<read_trace_request>("TraceRequest", "sssa{sv}", "service\0authority\0target\0options\0json\0"),
            method_row("SetUser", "s", "", "person\0", set_user),
            command_row<read_revision>("ReadRevision", "u", "number\0json\0"),
            command_row<with_text<Plan>>("Plan", "s", "path\0json\0"),
            command_row<read_apply>("Apply", "sa{sv}", "path\0options\0json\0"),
            command_row<read_rollback>("Rollback", "ua{sv}", "number\0options\0json\0"),
            command_row<without_arguments<Confirm>>("Confirm", "", "json\0"),
            command_row<with_text<RenewCertificates>>("RenewCertificates", "s", "host\0json\0"),
            command_row<read_reload>("Reload", "", "json\0"),
            command_row<read_override_server>("OverrideServer", "ssa{sv}", "target\0action\0options\0json\0"),
            command_row<read_add_server>("AddServer", "sa{sv}", "target\0options\0json\0"),
            command_row<read_set_servers>("SetServers", "ssa{sv}", "service\0servers\0options\0json\0"),
            command_row<read_remove_server>("RemoveServer", "sa{sv}", "target\0options\0json\0"),
            command_row<read_count>("CountConnections", "sa{sv}", "target\0options\0json\0"),
            method_row("Timeline", "tttu", "s", "since\0until\0until_id\0max\0json\0", read_timeline),
            command_row<read_block>("BlockClient", "sa{sv}", "network\0options\0json\0"),
            command_row<read_unblock>("UnblockClient", "sa{sv}", "network\0options\0json\0"),
            command_row<read_list_clients>("ListClients", "sa{sv}", "service\0options\0json\0"),
            command_row<with_text<ClusterInit>>("ClusterInit", "s", "address\0json\0"),
            command_row<read_cluster_join>("ClusterJoin", "ssa{sv}", "address\0token\0options\0json\0"),
            command_row<with_text<ClusterRemove>>("ClusterRemove", "s", "member\0json\0"),
            command_row<without_arguments<ClusterRekey>>("ClusterRekey", "", "json\0"),
            command_row<read_override_router>("OverrideRouter", "ss", "router\0action\0json\0"),
            command_row<read_takeover>("Takeover", "a{sv}", "options\0json\0"),
            command_row<read_leave>("Leave", "a{sv}", "options\0json\0"),
            command_row<without_arguments<Join>>("Join", "", "json\0")};
}

std::vector<sd_bus_vtable> server_commands() {
    return {command_row<for_server<ServerAction::enable>>("Enable", "a{sv}", "options\0json\0"),
            command_row<for_server<ServerAction::drain>>("Drain", "a{sv}", "options\0json\0"),
            command_row<for_server<ServerAction::reset_weight>>("ResetWeight", "a{sv}", "options\0json\0"),
            command_row<for_server<ServerAction::weight>>("SetWeight", "ua{sv}", "weight\0options\0json\0")};
}

std::vector<sd_bus_vtable> router_commands() {
    return {command_row<for_router<RouterAction::failover>>("Failover", "", "json\0"),
            command_row<for_router<RouterAction::hold>>("Hold", "", "json\0"),
            command_row<for_router<RouterAction::release>>("Release", "", "json\0")};
}

}  // namespace lvs::dbus
