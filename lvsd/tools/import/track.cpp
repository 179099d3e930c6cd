// SPDX-License-Identifier: GPL-2.0-or-later
//
// Trackers. In real configurations, most scripts only test whether a process runs. Under lvsd such a script would need
// the permission to signal that process, so the import turns it into a process tracker.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "lvsd/tools/import/keepalived.hpp"

namespace lvs::import_from {
namespace {

using model::TrackerKind;

constexpr std::int64_t kMaxTimes = 1000;  // rise and fall of a tracker

std::string base_name(const std::string& path) {
    return path.substr(path.rfind('/') + 1);  // npos + 1 is 0
}

// The process that `killall -0 NAME`, `pidof NAME` or `pgrep NAME` looks for; empty: the command does something else.
std::string process_of(const Words& command) {
    std::size_t at = !command.empty() && command.front() == "/usr/bin/env" ? 1 : 0;
    if (at >= command.size()) return {};
    const auto program = base_name(command[at++]);
    if (program != "killall" && program != "pidof" && program != "pgrep") return {};

    bool has_signal = program != "killall";
    std::string name;
    for (; at < command.size(); ++at) {
        const auto& word = command[at];
        const bool is_zero = word == "-0" || word == "-s0" || word == "-SIGNULL";
        if (program == "killall" && (is_zero || (word == "-s" && at + 1 < command.size() && command[at + 1] == "0"))) {
            at += is_zero ? 0 : 1;
            has_signal = true;
        } else if (word == "-q" || word == "-x" || word == "-s" || word == "-e" || word == "-c") {
            continue;  // these options do not affect whether the process is found
        } else if (word.starts_with('-') || !name.empty()) {
            return {};
        } else {
            name = word;
        }
    }

    const bool is_pattern = name.find_first_of("^$*+?[]()|\\ ") != std::string::npos;
    return has_signal && !is_pattern ? name : "";
}

// Takes "N [reverse]" from word `at` on. A weight of 254 moves a priority no further than one of 253.
void read_weight(const Statement& line, std::size_t at, Trackers::Weight& into) {
    const auto weight = parse_integer(line.peek(at));
    if (!weight || *weight < -254 || *weight > 254) return;
    line.take(at);
    into.value = static_cast<std::int32_t>(std::clamp<std::int64_t>(*weight, -253, 253));
    if (line.take_if(at + 1, "reverse")) into.is_reverse = true;
    if (at > 1 && line.take_if(at + 1, "noreverse")) into.is_reverse = false;
}

// The manual of keepalived names 1 as the default weight, but the program has 0.
void read_process(const Statement& statement, Trackers::Known& known, const Scope& scope) {
    auto& tracker = known.tracker;
    tracker.kind = TrackerKind::process;
    const auto delay = [&](const Statement& s) {
        const auto time = seconds_in(s, std::chrono::microseconds(1), std::chrono::hours(1), scope);
        if (time && s.keyword() != "terminate_delay") tracker.up_delay = *time;
        if (time && s.keyword() != "fork_delay") tracker.down_delay = *time;
    };
    const auto by_name = [&](const Statement& s) {
        scope.leave_out(s, "lvsd finds a process by its name or its program file");
    };

    const Handlers handlers{
        {"process",
         [&](const Statement& s) {
             if (!tracker.target.empty()) {
                 scope.ignore(s, "the first one counts");
                 return;
             }
             tracker.target = s.take();
             if (tracker.target == "keepalived")
                 known.remarks.emplace_back(true, "keepalived no longer runs, so this tracker fails; remove it");
             if (tracker.target.find('/') != std::string::npos)
                 scope.warn(
                     s.place,
                     fmt::format(
                         "{}: lvsd compares a path with the program file, keepalived with the name or command line",
                         s.text()));
         }},
        {"weight",
         [&](const Statement& s) {
             if (known.weight.value != 0)
                 scope.ignore(s, "the first one counts");
             else
                 read_weight(s, 1, known.weight);
         }},
        {"quorum",
         [&](const Statement& s) {
             if (!s.take_if(1, "1")) scope.leave_out(s, "one process of this name is enough");
         }},
        {"quorum_max",
         [&](const Statement& s) {
             tracker.invert = s.take_if(1, "0");
             if (!tracker.invert) scope.leave_out(s, "lvsd does not count processes");
         }},
        {"full_command", by_name},
        {"param_match", by_name},
        {"fork_delay", delay},
        {"terminate_delay", delay},
        {"delay", delay}};
    each_statement(block_of(statement, scope), Block::other, handlers, scope);
}

// In keepalived, the number in the file is multiplied by the weight and changes the priority. With weight 0, a number
// other than 0 is a fault.
void read_tracked_file(const Statement& statement, Trackers::Known& known, const Scope& scope) {
    auto& tracker = known.tracker;
    tracker.kind = TrackerKind::file;
    known.weight.value = 1;
    known.remarks.emplace_back(true,
                               "keepalived takes an empty file or other text for 0, lvsd only \"0\" and \"down\"");

    const Handlers handlers{{"file",
                             [&](const Statement& s) {
                                 if (tracker.target.empty())
                                     tracker.target = s.take();
                                 else
                                     scope.ignore(s, "the first one counts");
                             }},
                            {"weight",
                             [&](const Statement& s) {
                                 if (known.weight.value != 1)
                                     scope.ignore(s, "the first one counts");
                                 else
                                     read_weight(s, 1, known.weight);
                             }},
                            {"init_file", [&](const Statement& s) {
                                 const bool is_zero = s.size() == 1 || (s.size() == 2 && s.peek() == "0");
                                 scope.drop(s, !is_zero,
                                            "init_file: lvsd does not write the file; a missing file counts as 0");
                             }}};
    each_statement(block_of(statement, scope), Block::other, handlers, scope);
}

void use_process(Trackers::Known& known, const std::string& process, const Scope& scope) {
    auto& tracker = known.tracker;
    const auto command =
        shell_command(Words(known.argv.begin() + (known.argv.front() == "/usr/bin/env" ? 1 : 0), known.argv.end()));
    const bool is_part = command.find("pgrep ") != std::string::npos && std::ranges::count(known.argv, "-x") == 0;
    known.remarks.emplace_back(is_part,
                               fmt::format("replaces the script `{}`{}", command,
                                           is_part ? ", which also finds longer names; write the whole name" : ""));

    tracker.kind = TrackerKind::process;
    tracker.target = process;
    tracker.script.clear();
    tracker.user.clear();
    tracker.up_delay = scope.fit((tracker.rise - 1) * tracker.interval, {}, std::chrono::hours(1), *known.definition);
    tracker.down_delay = scope.fit((tracker.fall - 1) * tracker.interval, {}, std::chrono::hours(1), *known.definition);
}

}  // namespace

void Trackers::read_script(const Statement& statement, Known& known, const Scope& scope) const {
    auto& tracker = known.tracker;
    tracker.kind = TrackerKind::script;
    std::optional<Duration> timeout;
    bool starts_down = false;

    const auto seconds = [&](const Statement& s) -> std::optional<Duration> {
        const auto number = number_in(s, 0, 4294, scope);
        if (!number) return std::nullopt;
        if (*number == 0) scope.note(s.place, fmt::format("keepalived raises {} to a second", s.text()));
        return scope.fit(std::chrono::seconds(std::max<std::int64_t>(*number, 1)), {}, std::chrono::hours(1), s);
    };
    const auto times = [&](const Statement& s) {
        return static_cast<std::uint32_t>(scope.fit(number_in(s, 1, 0x7fffffff, scope).value_or(1), 1, kMaxTimes, s));
    };
    const Handlers handlers{
        {"script", [&](const Statement& s) { known.argv = program_in(s, scope).value_or(known.argv); }},
        {"interval", [&](const Statement& s) { tracker.interval = seconds(s).value_or(tracker.interval); }},
        {"timeout",
         [&](const Statement& s) {
             if (const auto time = seconds(s)) timeout = time;
         }},
        {"weight", [&](const Statement& s) { read_weight(s, 1, known.weight); }},
        {"user", [&](const Statement& s) { known.user = user_in(s, 1); }},
        {"init_fail", [&](const Statement&) { starts_down = true; }},
        {"rise", [&](const Statement& s) { tracker.rise = times(s); }},
        {"fall", [&](const Statement& s) { tracker.fall = times(s); }}};
    each_statement(block_of(statement, scope), Block::other, handlers, scope);

    if (starts_down)
        known.remarks.emplace_back(tracker.rise > 1, "init_fail: in lvsd the first run decides on the first state");
    tracker.script = known.argv;
    tracker.timeout = timeout.value_or(tracker.interval);
    tracker.user = known.user.empty() ? globals_.script_user : known.user;
    if (const auto process = process_of(known.argv); !process.empty()) use_process(known, process, scope);
}

void Trackers::define(const Statement& statement) {
    const auto& word = statement.keyword();
    const auto* list = word == "vrrp_script" ? "track_script" : "track_file";
    if (word == "vrrp_track_process") list = "track_process";

    const auto& name = statement.take();
    const Scope scope(draft_, {"tracker." + name, ""});
    if (known_.contains({list, name})) {
        scope.ignore(statement, "the first one of this name counts");
        return;
    }

    Known known;
    known.tracker.name = name;
    known.definition = &statement;
    if (word == "vrrp_script")
        read_script(statement, known, scope);
    else if (word == "vrrp_track_process")
        read_process(statement, known, scope);
    else
        read_tracked_file(statement, known, scope);

    if (known.tracker.target.empty() && known.tracker.script.empty())
        scope.ignore(statement, "it names no script, process or file");
    else
        known_.emplace(std::pair(list, name), std::move(known));
}

Trackers::Known& Trackers::interface(const std::string& name) {
    auto& known = known_[{"track_interface", name}];
    known.tracker.name = name;
    known.tracker.target = name;
    return known;
}

void Trackers::read_uses(const Statement& statement, std::vector<Use>& uses, const Scope& scope) {
    for (const auto& line : block_of(statement, scope)) {
        const auto& name = line.take(0);
        if (statement.keyword() == "track_interface") (void)interface(name);
        const auto found = known_.find({statement.keyword(), name});
        if (found == known_.end()) {
            scope.ignore(line, "no tracker of this name is defined above");
        } else if (std::ranges::find(uses, &found->second, &Use::known) != uses.end()) {
            scope.ignore(line, "it is tracked already");
        } else if (line.size() > 1 && (line.size() == 2 || !line.take_if(1, "weight"))) {
            scope.ignore(line, "expected nothing or `weight NUMBER` after the name");
        } else {
            uses.push_back({&found->second, found->second.weight, &line});
            read_weight(line, 2, uses.back().weight);
        }
    }
}

bool Trackers::leaves_out(const Use& use, const Scope& scope) const {
    auto& known = *use.known;
    const auto command = shell_command(known.argv);
    const bool is_process = known.tracker.kind == TrackerKind::process && known.tracker.target == "haproxy";
    const bool is_script = command.contains("haproxy") || use_of_haproxy(known.argv, globals_.options->read_script);
    if (!globals_.options->replaces_haproxy || (!is_process && !is_script)) return false;

    known.names[false] = known.tracker.name;
    const auto text =
        fmt::format("`{}` watched HAProxy, and is left out: a director gives way by itself if lvsd-proxy fails",
                    known.tracker.name);
    const bool is_plain = is_process || command.contains("systemctl") || command.contains("service ");
    if (is_plain)
        scope.note(use.line->place, text);
    else
        scope.warn(use.line->place, text + "; the script may check more than that");
    return true;
}

// "weight 10 reverse" is the weight -10 of the opposite condition.
model::Track Trackers::track(const Use& use, const Scope& scope) {
    auto& known = *use.known;
    const auto weight = use.weight.is_reverse ? -use.weight.value : use.weight.value;
    bool is_inverted = use.weight.is_reverse;
    if (known.tracker.kind == TrackerKind::file) {
        if (weight != 0)
            scope.warn(use.line->place,
                       fmt::format("lvsd only checks whether the number in the file of `{}` is 0", known.tracker.name));
        is_inverted = weight == 0 ? !is_inverted : weight < 0;  // a file that says 1 is "up"
    }

    auto& name = known.names[is_inverted];
    if (!name.empty()) return {name, weight};
    name = draft_.name("tracker", known.tracker.name + (is_inverted ? "-reverse" : ""));

    auto tracker = known.tracker;
    tracker.name = name;
    if (is_inverted) tracker.invert = !tracker.invert;

    const Scope own(draft_, {"tracker." + name, ""});
    if (tracker.user == "root")
        own.at("user").note({}, "as keepalived runs it; another user is safer if the program works with it");
    if (!known.argv.empty()) warn_if_disabled(known.argv, known.user, known.definition->place, globals_, own);
    for (const auto& [matters, text] : known.remarks) {
        if (matters)
            own.warn(known.definition->place, text);
        else
            own.note(known.definition->place, text);
    }

    draft_.config.trackers.push_back(std::move(tracker));
    return {name, weight};
}

void Trackers::note_unused() const {
    for (const auto& [key, known] : known_)
        if (known.definition != nullptr && known.names.empty())
            draft_.note(known.definition->place, {},
                        fmt::format("no virtual router uses {}", known.definition->text()));
}

}  // namespace lvs::import_from
