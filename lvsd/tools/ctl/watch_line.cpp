// SPDX-License-Identifier: GPL-2.0-or-later
#include <fmt/format.h>

#include <array>
#include <ctime>

#include "lvsd/tools/ctl/patterns.hpp"
#include "lvsd/tools/ctl/watch.hpp"

namespace lvs::ctl {
namespace {

Style style_of(Level level) {
    switch (level) {
        case Level::error:
            return Style::bad;
        case Level::warning:
            return Style::warn;
        case Level::notice:
            return Style::bold;
        case Level::info:
            return Style::plain;
        case Level::debug:
            return Style::dim;
    }
    return Style::plain;
}

// A user can be "ACCOUNT (for PERSON)" (lvsd/api/dbus/api.md). Then both names count.
bool is_by_one_of(const std::vector<std::string>& patterns, const std::string& user) {
    if (user.empty()) return false;
    return std::ranges::any_of(patterns, [&user](const std::string& pattern) {
        return matches({pattern, pattern + " (for *)", fmt::format("* (for {})", pattern)}, user);
    });
}

}  // namespace

Level level_of(std::string_view word) {
    for (const auto level : {Level::error, Level::warning, Level::notice, Level::info, Level::debug})
        if (to_string(level) == word) return level;
    return Level::notice;
}

events::Subject subject_of(std::string_view word) {
    using events::Subject;
    for (const auto subject :
         {Subject::daemon, Subject::router, Subject::service, Subject::server, Subject::check, Subject::peer})
        if (events::to_string(subject) == word) return subject;
    return Subject::table;
}

std::string event_time(status::WallTime time) {
    const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(time.time_since_epoch()).count();
    const std::time_t seconds = ms / 1000;
    std::tm parts{};
    ::localtime_r(&seconds, &parts);
    return fmt::format("{:04}-{:02}-{:02} {:02}:{:02}:{:02}.{:03}", parts.tm_year + 1900, parts.tm_mon + 1,
                       parts.tm_mday, parts.tm_hour, parts.tm_min, parts.tm_sec, ms % 1000);
}

std::string detail_in(const events::Event& event, std::string_view name) {
    for (const auto& [key, value] : event.details)
        if (key == name) return value;
    return {};
}

bool passes(const EventFilter& filter, const WatchedEvent& watched) {
    const auto& event = watched.event;
    if (event.time < filter.since || !matches(filter.events, watched.name)) return false;
    if (!filter.users.empty() && !is_by_one_of(filter.users, detail_in(event, "user"))) return false;

    const std::array names{event.object, detail_in(event, "service"), detail_in(event, "server"),
                           detail_in(event, "server_name")};
    return std::ranges::any_of(names, [&filter](const std::string& name) { return matches(filter.objects, name); });
}

std::string watch_line(const WatchedEvent& watched, const View& view) {
    const auto& event = watched.event;
    std::string extra;
    const auto add = [&extra](std::string_view key, std::string_view value) {
        if (!value.empty()) extra += fmt::format(" {}={}", printable(key), printable(value));
    };
    add("from", event.from);
    for (const auto& [key, value] : event.details)
        add(key, value);
    add("reason", event.reason);

    return fmt::format("{}  {:>5}  {:<7}  {:<15}  {}{}\n", event_time(event.time), event.sequence,
                       to_string(event.level), printable(watched.name),
                       paint(printable(event.message), style_of(event.level), view.color),
                       paint(extra, Style::dim, view.color));
}

Cell event_cell(const events::Event& event) {
    return {sentence(event.message, events::log_fields(event)), style_of(event.level)};
}

std::string last_events_text(const std::vector<WatchedEvent>& events, const std::set<std::string>& names,
                             const View& view) {
    constexpr std::size_t kMax = 10;
    std::vector<const events::Event*> found;
    for (const auto& [event, name] : events) {
        if (event.subject == events::Subject::check) continue;
        const auto owner = event.object.substr(0, event.object.find(' '));
        if (names.contains(event.object) || names.contains(owner)) found.push_back(&event);
    }
    if (found.empty()) return {};

    Lines lines(1);
    wrap(lines, {"LAST EVENTS", Style::dim}, view.width);
    for (const auto* event : std::span(found).last(std::min(kMax, found.size()))) {
        const auto age = fmt::format("{:>6} ago  ", short_span(view.now - event->time));
        auto cell = event_cell(*event);
        for (const auto& [key, value] : event->details)
            if (key == "user") cell.text += fmt::format(" (by {})", value);
        wrap(lines, cell, view.width, age, age.size());
    }
    return to_text(lines, view.color);
}

std::string watch_json(const WatchedEvent& watched) {
    const EventId id{watched.name, ""};
    auto event = watched.event;
    event.id = &id;
    return events::to_json(event) + '\n';
}

}  // namespace lvs::ctl
