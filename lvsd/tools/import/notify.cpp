// SPDX-License-Identifier: GPL-2.0-or-later
//
// Notify programs. lvsd runs one program for all events and describes the event in environment variables. keepalived
// has one program for each state, and a generic one that gets the state as an argument. The import generates a shell
// script that calls keepalived's programs from lvsd's events.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "lvsd/tools/import/keepalived.hpp"

namespace lvs::import_from {
namespace {

struct State {
    std::string_view when;
    std::string_view word;  // $LVSD_TRANSITION, and the third argument of the generic `notify` program
};
constexpr std::array<State, 4> kStates{
    {{"master", "MASTER"}, {"backup", "BACKUP"}, {"stop", "STOP"}, {"fault", "FAULT"}}};

// "|", "2>&1", "$(date)", "one;". A word with blanks was in quotes, for example after sh -c.
bool is_shell_syntax(std::string_view word) {
    const auto start = word.substr(std::min(word.find_first_not_of("12&"), word.size()));
    if (word.find(' ') != std::string_view::npos) return false;
    return is_among(word, "| || & &&") || start.starts_with('>') || start.starts_with("</") || word.starts_with('`') ||
           word.starts_with("$(") || word.ends_with(';');
}

const std::string& program_of(const Words& argv) {
    return argv.size() > 1 && argv.front() == "/usr/bin/env" ? argv[1] : argv.front();
}

ProgramState state_of(const Words& argv, const Globals& globals) {
    const auto& find = globals.options->program_state;
    return find && !program_of(argv).starts_with('<') ? find(program_of(argv)) : ProgramState::usable;
}

std::string command_of(const Programs::Program& program, const Globals& globals) {
    const auto command = shell_command(program.argv);
    if (program.user.empty() || program.user == globals.script_user) return command;
    return fmt::format("runuser -u {} -- {}", shell_word(program.user), command);
}

std::string commands_when(const Programs& programs, std::string_view when, const Globals& globals,
                          std::string_view arguments = {}) {
    std::string out;
    for (const auto& program : programs.list)
        if (program.when == when)
            out += fmt::format("{}{}{}", out.empty() ? "" : "; ", command_of(program, globals), arguments);
    return out;
}

// "case $VARIABLE in a) first;; b) second;; esac", without branches that do nothing.
std::string case_of(std::string_view variable, const std::vector<std::pair<std::string, std::string>>& branches) {
    std::string out;
    for (const auto& [pattern, commands] : branches)
        if (!commands.empty()) out += fmt::format("{}) {};; ", pattern, commands);
    return out.empty() ? "" : fmt::format("case {} in {}esac", variable, out);
}

}  // namespace

std::optional<Words> program_in(const Statement& statement, const Scope& scope) {
    auto argv = split_escaped(statement.take());
    if (!argv || argv->empty()) {
        scope.ignore(statement, "expected a command");
        return std::nullopt;
    }

    if (argv->front().starts_with('<'))
        scope.warn(statement.place, fmt::format("{}: keepalived gives this to sh; use \"/bin/bash\", \"-c\", \"...\"",
                                                statement.text()));
    else if (std::ranges::any_of(*argv, is_shell_syntax))
        scope.warn(statement.place, "keepalived starts no shell, nor does lvsd: use \"/bin/sh\", \"-c\", \"...\"");
    if (!argv->front().starts_with('/')) argv->insert(argv->begin(), "/usr/bin/env");
    return argv;
}

// lvsd runs a program with the groups of its user, so another group stays in the account.
std::string user_in(const Statement& statement, std::size_t at) {
    statement.take_if(at + 1, statement.peek(at));
    return statement.take(at);
}

void warn_if_disabled(const Words& argv, const std::string& user, Place place, const Globals& globals,
                      const Scope& scope) {
    const auto& host = *globals.options;
    const auto& program = program_of(argv);
    const auto& runs_as = user.empty() ? globals.script_user : user;
    const auto state = state_of(argv, globals);
    for (const auto& [kind, text] : script_faults(argv, host.read_script))
        scope.warn(place,
                   kind == ScriptFault::Kind::cannot_start
                       ? text + ". It has never run: keepalived 2.2 can count that as a success, and lvsd does not"
                       : text);

    if (const auto use = use_of_haproxy(argv, host.read_script); use && host.replaces_haproxy)
        scope.warn(place, *use + " needs HAProxy, which no longer runs; remove it, or use lvsctl");

    if (runs_as == "root" && state == ProgramState::writable) {
        const auto text = fmt::format(
            "lvsd will not run {} as root, because other users than root can change it; fix that or remove it",
            program);
        // With enable_script_security keepalived has served without the program, and lvsd would wait for its result.
        if (globals.has_script_security)
            scope.unsafe(place, text);
        else
            scope.warn(place, text);
    }

    std::string why;
    if (state == ProgramState::missing)
        why = "it does not exist on this machine or is not executable";
    else if (host.has_user && !host.has_user(runs_as))
        why = fmt::format("this machine has no user {}", runs_as);
    else if (globals.has_script_security && user.empty() && globals.lacks_script_user)
        why = "enable_script_security needs script_user or a user keepalived_script";
    if (why.empty()) return;

    const auto text = fmt::format(
        "keepalived disables {} and goes on without it, because {}. lvsd tries to run "
        "it, and a failure counts; fix it or remove it",
        program, why);
    if (globals.has_script_security && state != ProgramState::missing)
        scope.unsafe(place, text);
    else
        scope.warn(place, text);
}

void add_program(Programs& programs, std::string when, const Statement& statement, const Globals& globals,
                 const Scope& scope) {
    if (std::ranges::find(programs.list, when, &Programs::Program::when) != programs.list.end()) {
        scope.ignore(statement, "the first program counts");
        return;
    }

    auto argv = program_in(statement, scope);
    if (!argv) return;
    auto user = user_in(statement, 2);
    warn_if_disabled(*argv, user, statement.place, globals, scope);
    if (!user.empty() && user != globals.script_user && globals.script_user != "root")
        scope.warn(statement.place, fmt::format("only root can run a program as {}; set `user` of [notify]", user));
    programs.list.push_back({std::move(when), std::move(*argv), std::move(user), {}});
}

void settle_claim(Programs& programs, model::VirtualRouter& router, const Globals& globals, const Scope& scope) {
    const auto contest = std::ranges::find(programs.list, "contest", &Programs::Program::when);
    if (contest == programs.list.end()) return;

    const auto command = command_of(*contest, globals);
    router.claim_refresh = {};
    if (command != commands_when(programs, "master", globals)) {
        router.claim = {"/bin/sh", "-c", case_of("$LVSD_REASON", {{"other-master", command + " || true"}})};
        scope.note({},
                   "notify_master_rx_lower_pri: it runs after any sign of another master, also after a "
                   "preemption. For the address of a cloud see cloud.md");
        return;
    }

    router.claim = command == shell_command(contest->argv) ? contest->argv : Words{"/bin/sh", "-c", command};
    std::erase_if(programs.list, [](const auto& each) { return each.when == "master"; });
    scope.note({},
               "notify_master and notify_master_rx_lower_pri: lvsd also runs it after a restart, once more to confirm, "
               "and until it exits with 0; see cloud.md");
}

std::string router_script(const Programs& programs, const NotifyName& name, const Globals& globals) {
    std::vector<std::pair<std::string, std::string>> branches;
    for (const auto& [when, word] : kStates) {
        auto commands = commands_when(programs, when, globals);
        const auto arguments = fmt::format(" {} {} {} {}", name.type, shell_word(name.name), word,
                                           name.type == "GROUP" ? "0" : "$LVSD_EFFECTIVE_PRIORITY");
        const auto any = commands_when(programs, "any", globals, arguments);
        if (!commands.empty() && !any.empty()) commands += "; ";
        branches.emplace_back(word, commands + any);
    }
    return case_of("$LVSD_TRANSITION", branches);
}

std::string service_script(const Programs& programs, const Globals& globals) {
    std::vector<std::pair<std::string, std::string>> branches{
        {"service-quorum.UP", commands_when(programs, "quorum-up", globals)},
        {"service-quorum.DOWN", commands_when(programs, "quorum-down", globals)}};
    auto quorum = case_of("$LVSD_EVENT.$LVSD_TRANSITION", branches);

    branches.clear();
    for (const auto& program : programs.list)
        if (program.when == "up" || program.when == "down")
            branches.emplace_back(
                fmt::format("server-state.{}.{}", shell_word(program.server), program.when == "up" ? "UP" : "DOWN"),
                command_of(program, globals));
    const auto servers = case_of("$LVSD_EVENT.$LVSD_SERVER.$LVSD_TRANSITION", branches);
    return quorum + (quorum.empty() || servers.empty() ? "" : "; ") + servers;
}

void lift_sandbox(Draft& draft) {
    auto& config = draft.config;
    bool has_scripts = std::ranges::any_of(config.trackers, [](const auto& each) { return !each.script.empty(); });
    for (const auto& router : config.routers)
        has_scripts |= !router.notify.empty() || !router.claim.empty();
    for (const auto& service : config.services) {
        has_scripts |= !service.notify.empty();
        for (const auto& server : service.servers)
            has_scripts |= std::ranges::count(server.checks, "script", &model::Check::kind) != 0;
    }
    if (!has_scripts) return;

    config.global.script_sandbox = false;
    draft.note({}, {"global", "script_sandbox"},
               "scripts run as before: outside the sandbox, with their environment and their background jobs");
}

void use_notify(Draft& draft, const Globals& globals, std::initializer_list<std::string_view> events) {
    auto& notify = draft.config.notify;
    if (notify.timeout != std::chrono::minutes(1)) {
        notify.events.clear();
        notify.user = globals.script_user;
        notify.timeout = std::chrono::minutes(1);
        draft.note({}, {"notify", "user"}, "as keepalived runs its scripts");
        draft.note({}, {"notify", "timeout"}, "lvsd reports a program that runs longer");
    }
    for (const auto event : events)
        if (std::ranges::find(notify.events, event) == notify.events.end()) notify.events.emplace_back(event);
}

}  // namespace lvs::import_from
