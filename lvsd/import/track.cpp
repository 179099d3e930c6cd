// SPDX-License-Identifier: GPL-2.0-or-later
//
// Trackers. In real configurations, most scripts only test whether a process runs. Under lvsd such a script would need
// the permission to signal that process, so the import turns it into a process tracker.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "lvsd/import/keepalived.hpp"

namespace lvs::import_from {
namespace {

using model::TrackerKind;

constexpr std::int64_t kMostTimes = 1000;  // rise and fall of a tracker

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

std::optional<std::int32_t> weight_in(const std::string& text) {
    const auto weight = parse_integer(text);
    if (!weight || *weight < -254 || *weight > 254) return std::nullopt;
    return static_cast<std::int32_t>(std::clamp<std::int64_t>(*weight, -253, 253));
}

bool needs_shell(const Words& command) {
    return std::ranges::any_of(command, [](const std::string& word) {
        return word == "|" || word == "||" || word == "&&" || word == ">" || word.starts_with(">/") ||
               word.starts_with('`') || word.starts_with("$(") || word.starts_with("</");
    });
}

}  // namespace

void Trackers::add_script(const Statement& statement) {
    Known known;
    auto& tracker = known.tracker;
    tracker.name = statement.value();
    tracker.kind = TrackerKind::script;
    std::optional<Duration> timeout;
    std::int64_t rise = 1;
    std::int64_t fall = 1;
    const Target target;
    const auto number = [&](std::int64_t& into) {
        return [&](const Statement& s) { into = number_in(s, 1, kMostTimes, target, draft_).value_or(into); };
    };
    each_statement(
        statement,
        {{"script", [&](const Statement& s) { tracker.script = program_in(s.value()); }},
         {"interval",
          [&](const Statement& s) { tracker.interval = seconds_in(s, target, draft_).value_or(tracker.interval); }},
         {"timeout", [&](const Statement& s) { timeout = seconds_in(s, target, draft_); }},
         {"weight",
          [&](const Statement& s) {
              known.weight = weight_in(s.value()).value_or(0);
              known.is_reverse = s.word(2) == "reverse";
          }},
         {"user", [&](const Statement& s) { tracker.user = s.value(); }},
         {"rise", number(rise)},
         {"fall", number(fall)}},
        target, draft_);
    tracker.interval = std::clamp<Duration>(tracker.interval, std::chrono::milliseconds(10), std::chrono::hours(1));
    if (const auto process = process_of(tracker.script); !process.empty()) {
        tracker.kind = TrackerKind::process;
        tracker.target = process;
        tracker.script.clear();
        tracker.user.clear();
        tracker.up_delay = std::min<Duration>((rise - 1) * tracker.interval, std::chrono::hours(1));
        tracker.down_delay = std::min<Duration>((fall - 1) * tracker.interval, std::chrono::hours(1));
    } else {
        tracker.rise = static_cast<std::uint32_t>(rise);
        tracker.fall = static_cast<std::uint32_t>(fall);
        tracker.timeout = std::clamp<Duration>(timeout.value_or(tracker.interval), std::chrono::milliseconds(1),
                                               std::chrono::hours(1));
        if (tracker.user.empty()) tracker.user = globals_.script_user;
    }
    known_.insert_or_assign({"script", statement.value()}, std::move(known));
}

void Trackers::add_process(const Statement& statement) {
    Known known;
    known.weight = 1;
    auto& tracker = known.tracker;
    tracker.name = statement.value();
    tracker.kind = TrackerKind::process;
    const Target target;
    const auto delay = [&](Duration& into) {
        return [&](const Statement& s) {
            into = std::min<Duration>(seconds_in(s, target, draft_).value_or(into), std::chrono::hours(1));
        };
    };
    each_statement(
        statement,
        {{"process",
          [&](const Statement& s) {
              tracker.target = s.value();
              if (s.words.size() > 2)
                  draft_.warn(s.place, {"tracker." + tracker.name, "process"},
                              "the arguments of the process are not looked at");
          }},
         {"weight",
          [&](const Statement& s) {
              known.weight = weight_in(s.value()).value_or(1);
              known.is_reverse = s.word(2) == "reverse";
          }},
         {"quorum",
          [&](const Statement& s) {
              if (s.value() != "1")
                  draft_.warn(s.place, {"tracker." + tracker.name, "process"}, "one process of this name is enough");
          }},
         {"quorum_max",
          [&](const Statement& s) {
              tracker.invert = s.value() == "0";
              if (!tracker.invert)
                  draft_.warn(s.place, {"tracker." + tracker.name, "process"}, "quorum_max has no counterpart");
          }},
         {"fork_delay", delay(tracker.up_delay)},
         {"terminate_delay", delay(tracker.down_delay)},
         {"delay",
          [&](const Statement& s) {
              delay(tracker.up_delay)(s);
              tracker.down_delay = tracker.up_delay;
          }}},
        target, draft_);
    known_.insert_or_assign({"process", statement.value()}, std::move(known));
}

// In keepalived, the number in the file is multiplied by the weight and changes the priority. With weight 0, a number
// other than 0 is a fault.
void Trackers::add_file(const Statement& statement) {
    Known known;
    known.weight = 1;
    auto& tracker = known.tracker;
    tracker.name = statement.value();
    tracker.kind = TrackerKind::file;
    const Target target;
    each_statement(statement,
                   {{"file", [&](const Statement& s) { tracker.target = s.value(); }},
                    {"weight",
                     [&](const Statement& s) {
                         known.weight = weight_in(s.value()).value_or(1);
                         known.is_reverse = s.word(2) == "reverse";
                     }},
                    {"init_file", [](const Statement&) {}}},
                   target, draft_);
    known_.insert_or_assign({"file", statement.value()}, std::move(known));
}

const Trackers::Known* Trackers::find(std::string_view kind, const std::string& name) {
    if (kind == "interface") {
        auto& known = known_[{"interface", name}];
        known.tracker.name = known.tracker.target = name;
        return &known;
    }
    const auto found = known_.find({std::string(kind), name});
    return found == known_.end() ? nullptr : &found->second;
}

// "weight 10 reverse" is the weight -10 of the opposite condition.
std::string Trackers::use(std::string_view kind, const Known& known, bool is_reverse) {
    const auto [at, is_new] =
        in_use_.try_emplace({fmt::format("{}{}", kind, is_reverse ? " reverse" : ""), known.tracker.name});
    if (!is_new) return at->second;
    auto tracker = known.tracker;
    tracker.name = at->second = draft_.name("tracker", known.tracker.name + (is_reverse ? "-reverse" : ""));
    if (is_reverse) tracker.invert = !tracker.invert;
    const auto table = "tracker." + tracker.name;
    if (tracker.kind == TrackerKind::script && tracker.user == "root")
        draft_.note({}, {table, "user"}, "as keepalived runs it; another user is safer if the program works with it");
    if (tracker.kind == TrackerKind::script && needs_shell(tracker.script))
        draft_.warn({}, {table, "script"},
                    "keepalived starts no shell, nor does lvsd: use \"/bin/sh\", \"-c\", \"...\"");
    draft_.config.trackers.push_back(std::move(tracker));
    return at->second;
}

void Trackers::track(std::vector<model::Track>& tracks, std::string_view kind, const Statement& line, bool is_grouped,
                     const Target& target) {
    const auto* known = find(kind, line.keyword());
    const bool is_usable = known != nullptr && (!known->tracker.target.empty() || !known->tracker.script.empty());
    if (!is_usable)
        return draft_.note(line.place, target,
                           fmt::format("keepalived ignores the tracker `{}`, which is not defined", line.keyword()));
    auto weight = known->weight;
    bool is_reverse = known->is_reverse;
    if (line.value() == "weight") {
        weight = weight_in(line.word(2)).value_or(weight);
        is_reverse = line.word(3) == "reverse";
    }
    if (is_grouped && weight != 0 && kind == "script")
        return draft_.note(line.place, target,
                           fmt::format("keepalived ignores the tracker `{}`, because it has a weight and the router is "
                                       "in a sync group",
                                       line.keyword()));
    if (is_grouped && kind == "interface") weight = 0;
    if (kind == "file") {
        if (weight != 0)
            draft_.warn(line.place, target,
                        fmt::format("of the number in the file of `{}` only counts whether it is 0", line.keyword()));
        if (is_reverse) weight = -weight;
        is_reverse = weight == 0 ? !is_reverse : weight < 0;  // a file that says 1 is "up"
    } else if (is_reverse) {
        weight = -weight;
    }
    const auto name = use(kind, *known, is_reverse);
    if (std::ranges::find(tracks, name, &model::Track::tracker) == tracks.end()) tracks.push_back({name, weight});
}

}  // namespace lvs::import_from
