// SPDX-License-Identifier: GPL-2.0-or-later
//
// The methods that change something, and Plan. Each makes a Command from its message, after the caller's permission has
// been checked.
#include "lvsd/dbus/io/link_commands.hpp"

#include <fmt/core.h>

#include "lvsd/dbus/io/link.hpp"

namespace lvs::dbus {
namespace {

constexpr const char* kErrors = "org.linuxvirtualserver.Lvsd1.Error.";

int refuse(sd_bus_message* m, const std::string& name, const std::string& text) {
    return sd_bus_reply_method_errorf(m, (name.contains('.') ? name : kErrors + name).c_str(), "%s",
                                      state::to_utf8(text).c_str());
}

int send_answer(const Link& link, sd_bus_message* m, const Answer& answer) {
    if (!answer.error_name.empty()) return refuse(m, answer.error_name, answer.error_text);
    const auto text = state::to_utf8(answer.text);
    if (link.role() == Link::Role::bus && text.size() > Link::kBusReplyMax)
        return refuse(m, "LimitsExceeded", "The answer is too large for the bus: use the private socket");
    return sd_bus_reply_method_return(m, "s", text.c_str());
}

// Every user may plan a reload of lvsd's own file.
bool is_for_everybody(const Command& command) {
    return command.verb == Command::Verb::plan && command.target.empty();
}

Polkit::Request request_of(const Command& command) {
    switch (command.verb) {
        case Command::Verb::plan:
            return {kMayApply, "plan", command.target, !is_for_everybody(command)};
        case Command::Verb::apply:
            return {kMayApply, "apply", command.target};
        case Command::Verb::rollback:
            return {kMayApply, "rollback", std::to_string(command.number)};
        case Command::Verb::confirm:
            return {kMayApply, "confirm", ""};
        case Command::Verb::cluster:
            return {kMayChangeCluster, command.action, command.target};
        case Command::Verb::server:
        case Command::Verb::added:
        case Command::Verb::count:
            return {kMayOverride, command.action, command.target};
        case Command::Verb::router:
        case Command::Verb::member:
            return {kMayFailover, command.action, command.target};
    }
    return {};
}

int carry_out(sd_bus_message* m, const Command& command) {
    auto& link = link_of(m);
    const auto done = [&published = link.published(), command,
                       reply = link.defer(m, send_answer)](const Polkit::Refusal& refusal) {
        if (refusal && !is_for_everybody(command)) return reply(*refusal);
        if (!published.on_command) return reply({"", "NotReady", "lvsd is starting"});
        auto judged = command;
        judged.is_authorized = !refusal;
        published.on_command(judged, reply);
    };
    link.polkit().authorize(link, m, request_of(command), done);
    return 1;
}

Duration from_us(std::uint64_t us) {
    constexpr std::uint64_t kYears = 100ULL * 365 * 86'400 * 1'000'000;  // a longer time means no limit
    return us > kYears ? Duration{} : Duration(std::chrono::microseconds(us));
}

// The caller names the person, because sudo hides that. lvsd adds what it knows itself.
std::string user_text(const Link& link, const std::string& claimed) {
    constexpr std::size_t kLongest = 64;
    const auto name = claimed.substr(0, kLongest);
    if (!link.client()) return name.empty() ? "D-Bus" : name;
    const auto user = link.client()->user;
    if (user == 0) return name.empty() ? "root" : name;
    return name.empty() ? fmt::format("uid {}", user) : fmt::format("{} (uid {})", name, user);
}

// Reads the last arguments of ApplyWith() and Rollback().
int carry_out_with_options(sd_bus_message* m, Command& command) {
    constexpr std::array<std::string_view, 3> kScopes{"cluster", "partial", "local"};
    constexpr std::uint64_t kDayUs = 86'400'000'000;
    const char *scope = nullptr, *user = nullptr;
    std::uint64_t confirm = 0;
    if (const int r = sd_bus_message_read(m, "sts", &scope, &confirm, &user); r < 0) return r;
    const auto* found = std::ranges::find(kScopes, scope);
    if (found == kScopes.end()) return refuse(m, "InvalidArgument", "the scope is cluster, partial or local");
    if (confirm > kDayUs) return refuse(m, "InvalidArgument", "the time for a confirmation is at most one day");
    command.scope = static_cast<Command::Scope>(found - kScopes.begin());
    command.confirm_within = from_us(confirm);
    command.user = user_text(link_of(m), user);
    return carry_out(m, command);
}

// ---- the manager ------------------------------------------------------------------------------------------

int describe_with_secrets(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    auto& link = link_of(m);
    const auto done = [&published = link.published(),
                       reply = link.defer(m, send_answer)](const Polkit::Refusal& refusal) {
        if (refusal) return reply(*refusal);
        reply({state::to_json(state::with_secrets(published.objects->snapshot())), "", ""});
    };
    link.polkit().authorize(link, m, {kMayApply, "trace", "", false}, done);
    return 1;
}

int plan(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    const char* path = nullptr;
    if (const int r = sd_bus_message_read(m, "s", &path); r < 0) return r;
    Command command;
    command.target = path;  // lvsd reads this file with its own privileges, so the caller must be authorized
    return carry_out(m, command);
}

template <bool has_options>
int apply(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    const char* path = nullptr;
    int force = 0;
    if (const int r = sd_bus_message_read(m, "sb", &path, &force); r < 0) return r;
    Command command;
    command.verb = Command::Verb::apply;
    command.target = path;
    command.force = force != 0;
    command.user = user_text(link_of(m), "");
    return has_options ? carry_out_with_options(m, command) : carry_out(m, command);
}

int rollback(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    Command command;
    command.verb = Command::Verb::rollback;
    if (const int r = sd_bus_message_read(m, "u", &command.number); r < 0) return r;
    return carry_out_with_options(m, command);
}

int confirm(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    return carry_out(m, {.verb = Command::Verb::confirm, .target = {}, .action = {}, .reason = {}});
}

int reload(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    Command command;
    command.verb = Command::Verb::apply;
    command.scope = Command::Scope::local;
    command.user = user_text(link_of(m), "");
    return carry_out(m, command);
}

template <Command::Scope scope>
int override_server(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    const char *target = nullptr, *action = nullptr, *reason = nullptr;
    std::uint64_t timeout = 0, expires = 0;
    Command command;
    command.verb = Command::Verb::server;
    command.scope = scope;
    const int r = sd_bus_message_read(m, "ssutts", &target, &action, &command.weight, &timeout, &expires, &reason);
    if (r < 0) return r;
    command.target = target;
    command.action = action;
    command.reason = reason;
    command.timeout = from_us(timeout);
    command.expires = from_us(expires);
    return carry_out(m, command);
}

int add_server(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    const char *target = nullptr, *route = nullptr;
    int has_weight = 0;
    Command command{.verb = Command::Verb::added, .target = {}, .action = "add", .reason = {}};
    if (const int r = sd_bus_message_read(m, "sbus", &target, &has_weight, &command.weight, &route); r < 0) return r;
    command.target = target;
    command.has_weight = has_weight != 0;
    command.route = route;
    return carry_out(m, command);
}

int count_connections(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    const char* target = nullptr;
    int is_local = 0;
    if (const int r = sd_bus_message_read(m, "sb", &target, &is_local); r < 0) return r;
    Command command{.verb = Command::Verb::count, .target = target, .action = "drain", .reason = {}};
    if (is_local != 0) command.scope = Command::Scope::local;
    return carry_out(m, command);
}

// A method whose arguments are none, the target, or the target, a token and `force`.
template <Command::Verb verb, const char* const& action>
int with_texts(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    const char *target = "", *token = "";
    int force = 0;
    if (const int r = sd_bus_message_read(m, sd_bus_message_get_signature(m, 1), &target, &token, &force); r < 0)
        return r;
    return carry_out(
        m, {.verb = verb, .target = target, .action = action, .reason = {}, .force = force != 0, .token = token});
}

int override_router(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    const char *router = nullptr, *action = nullptr;
    if (const int r = sd_bus_message_read(m, "ss", &router, &action); r < 0) return r;
    Command command;
    command.verb = Command::Verb::router;
    command.target = router;
    command.action = action;
    return carry_out(m, command);
}

int leave_cluster(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    int force = 0;
    if (const int r = sd_bus_message_read(m, "b", &force); r < 0) return r;
    return carry_out(
        m, {.verb = Command::Verb::member, .target = {}, .action = "leave", .reason = {}, .force = force != 0});
}

int join_cluster(sd_bus_message* m, void* /*userdata*/, sd_bus_error* /*error*/) {
    return carry_out(m, {.verb = Command::Verb::member, .target = {}, .action = "join", .reason = {}});
}

// ---- servers and routers ----------------------------------------------------------------------------------

Command for_server(void* userdata, const char* action) {
    const auto& view = *static_cast<const View*>(userdata);
    Command command;
    command.verb = Command::Verb::server;
    command.target = view.service->name + "/" + to_string(view.server->address);
    command.action = action;
    return command;
}

enum class Takes { nothing, reason, drain, weight };

template <Takes takes>
int read_server_arguments(sd_bus_message* m, Command& command) {
    const char* reason = "";
    std::uint64_t timeout = 0, expires = 0;
    int r = 0;
    if constexpr (takes == Takes::reason) r = sd_bus_message_read(m, "st", &reason, &expires);
    if constexpr (takes == Takes::drain) r = sd_bus_message_read(m, "tst", &timeout, &reason, &expires);
    if constexpr (takes == Takes::weight) r = sd_bus_message_read(m, "ust", &command.weight, &reason, &expires);
    if (r < 0) return r;
    command.reason = reason;
    command.timeout = from_us(timeout);
    command.expires = from_us(expires);
    return 0;
}

template <const char* const& action, Takes takes>
int server_method(sd_bus_message* m, void* userdata, sd_bus_error* /*error*/) {
    auto command = for_server(userdata, action);
    if (const int r = read_server_arguments<takes>(m, command); r < 0) return r;
    return carry_out(m, command);
}

template <const char* const& action>
int router_method(sd_bus_message* m, void* userdata, sd_bus_error* /*error*/) {
    Command command;
    command.verb = Command::Verb::router;
    command.target = static_cast<const View*>(userdata)->router->name;
    command.action = action;
    return carry_out(m, command);
}

constexpr const char* kEnable = "enable";
constexpr const char* kDisable = "disable";
constexpr const char* kDrain = "drain";
constexpr const char* kUndrain = "undrain";
constexpr const char* kMaintenance = "maintenance";
constexpr const char* kWeight = "weight";
constexpr const char* kReset = "reset-weight";
constexpr const char* kFailover = "failover";
constexpr const char* kHold = "hold";
constexpr const char* kRelease = "release";
constexpr const char* kInit = "init";
constexpr const char* kJoin = "join";
constexpr const char* kRemove = "remove";
constexpr const char* kRekey = "rekey";

sd_bus_vtable method(const char* name, const char* takes, const char* names, sd_bus_message_handler_t handler) {
    return method_row(name, takes, "s", names, handler);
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
    constexpr const char* kOverrideNames = "target\0action\0weight\0timeout_us\0expires_us\0reason\0json\0";
    return {method("Plan", "s", "path\0json\0", plan),
            method("DescribeWithSecrets", "", "json\0", describe_with_secrets),
            method("Apply", "sb", "path\0force\0json\0", apply<false>),
            method("ApplyWith", "sbsts", "path\0force\0scope\0confirm_us\0user\0json\0", apply<true>),
            method("Rollback", "usts", "number\0scope\0confirm_us\0user\0json\0", rollback),
            method("Confirm", "", "json\0", confirm),
            method("Reload", "", "json\0", reload),
            method("OverrideServer", "ssutts", kOverrideNames, override_server<Command::Scope::cluster>),
            method("OverrideServerLocally", "ssutts", kOverrideNames, override_server<Command::Scope::local>),
            method("AddServer", "sbus", "target\0has_weight\0weight\0route\0json\0", add_server),
            method("RemoveServer", "s", "target\0json\0", with_texts<Command::Verb::added, kRemove>),
            method("CountConnections", "sb", "target\0local\0json\0", count_connections),
            method("ClusterInit", "s", "address\0json\0", with_texts<Command::Verb::cluster, kInit>),
            method("ClusterJoin", "ssb", "address\0token\0force\0json\0", with_texts<Command::Verb::cluster, kJoin>),
            method("ClusterRemove", "s", "member\0json\0", with_texts<Command::Verb::cluster, kRemove>),
            method("ClusterRekey", "", "json\0", with_texts<Command::Verb::cluster, kRekey>),
            method("OverrideRouter", "ss", "router\0action\0json\0", override_router),
            method("Leave", "b", "force\0json\0", leave_cluster),
            method("Join", "", "json\0", join_cluster)};
}

std::vector<sd_bus_vtable> server_commands() {
    return {method("Enable", "", "json\0", server_method<kEnable, Takes::nothing>),
            method("Disable", "st", "reason\0expires_us\0json\0", server_method<kDisable, Takes::reason>),
            method("Drain", "tst", "timeout_us\0reason\0expires_us\0json\0", server_method<kDrain, Takes::drain>),
            method("Undrain", "", "json\0", server_method<kUndrain, Takes::nothing>),
            method("Maintenance", "tst", "timeout_us\0reason\0expires_us\0json\0",
                   server_method<kMaintenance, Takes::drain>),
            method("SetWeight", "ust", "weight\0reason\0expires_us\0json\0", server_method<kWeight, Takes::weight>),
            method("ResetWeight", "", "json\0", server_method<kReset, Takes::nothing>)};
}

std::vector<sd_bus_vtable> router_commands() {
    return {method("Failover", "", "json\0", router_method<kFailover>),
            method("Hold", "", "json\0", router_method<kHold>),
            method("Release", "", "json\0", router_method<kRelease>)};
}

}  // namespace lvs::dbus
