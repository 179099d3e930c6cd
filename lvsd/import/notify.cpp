// SPDX-License-Identifier: GPL-2.0-or-later
//
// Notify programs. lvsd runs one program for all events and describes the event in environment variables. keepalived
// has one program for each state, and a generic one that gets the state as an argument. The import generates a shell
// script that calls keepalived's programs from lvsd's events.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "lvsd/import/keepalived.hpp"

namespace lvs::import_from {
namespace {

struct State {
    std::string_view pattern;  // matches $LVSD_TO.$LVSD_REASON
    std::string_view when;
    std::string_view word;  // the third argument of the generic `notify` program
};
constexpr std::array<State, 4> kStates{{{"master.*", "master", "MASTER"},
                                        {"backup.*", "backup", "BACKUP"},
                                        {"initialize.stopped", "stop", "STOP"},
                                        {"initialize.*", "fault", "FAULT"}}};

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

// keepalived remembers the last program of each kind.
void add_program(Programs& programs, std::string when, const Statement& statement, std::string server) {
    const auto argv = program_in(statement.value());
    if (argv.empty()) return;
    std::erase_if(programs.list, [&](const auto& known) { return known.when == when && known.server == server; });
    programs.list.push_back({std::move(when), argv, statement.word(2), std::move(server)});
}

std::string router_script(const Programs& programs, const NotifyName& name, const Globals& globals) {
    std::vector<std::pair<std::string, std::string>> branches;
    for (const auto& [pattern, when, word] : kStates) {
        auto commands = commands_when(programs, when, globals);
        const auto arguments =
            fmt::format(" {} {} {} $LVSD_EFFECTIVE_PRIORITY", name.type, shell_word(name.name), word);
        const bool is_told = name.type != "GROUP" || when != "stop";
        const auto any = is_told ? commands_when(programs, "any", globals, arguments) : "";
        if (!commands.empty() && !any.empty()) commands += "; ";
        branches.emplace_back(pattern, commands + any);
    }
    const bool has_fault = !branches[3].second.empty();
    if (has_fault && branches[2].second.empty()) branches[2].second = ":";  // a stop must not run notify_fault
    return case_of("$LVSD_TO.$LVSD_REASON", branches);
}

std::string service_script(const Programs& programs, const Globals& globals) {
    std::vector<std::pair<std::string, std::string>> branches{
        {"service-quorum.held", commands_when(programs, "quorum-up", globals)},
        {"service-quorum.lost", commands_when(programs, "quorum-down", globals)}};
    auto out = case_of("$LVSD_EVENT.$LVSD_TO", branches);
    branches.clear();
    for (const auto& program : programs.list)
        if (program.when == "up" || program.when == "down")
            branches.emplace_back(fmt::format("server-state.{}.{}", shell_word(program.server), program.when),
                                  command_of(program, globals));
    const auto servers = case_of("$LVSD_EVENT.$LVSD_SERVER.$LVSD_TO", branches);
    return out + (out.empty() || servers.empty() ? "" : "; ") + servers;
}

void use_notify(Draft& draft, const Globals& globals, std::initializer_list<std::string_view> events) {
    auto& notify = draft.config.notify;
    if (notify.user != globals.script_user) {
        notify.events.clear();
        notify.user = globals.script_user;
        notify.timeout = std::chrono::minutes(1);
        draft.note({}, {"notify", "user"}, "as keepalived runs its scripts");
        draft.note({}, {"notify", "timeout"}, "keepalived waits for them without a limit");
    }
    for (const auto event : events)
        if (std::ranges::find(notify.events, event) == notify.events.end()) notify.events.emplace_back(event);
}

}  // namespace lvs::import_from
