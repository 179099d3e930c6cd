// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl events: prints the timeline of the cluster, or the stream of this director (watch.cpp).
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <map>

#include "lvsd/base/io/user_folders.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/base/suggest.hpp"
#include "lvsd/cluster/timeline/io/timeline.hpp"
#include "lvsd/tools/ctl/command.hpp"
#include "lvsd/tools/ctl/events/timeline.hpp"
#include "lvsd/tools/ctl/outcome.hpp"
#include "lvsd/tools/ctl/patterns.hpp"

namespace lvs::ctl {
namespace {

// Returns the error for a pattern that matches no kind of event. The text is empty otherwise, as CLI11 expects it.
std::string check_event_pattern(const std::string& pattern) {
    std::set<std::string> names;
    for (const auto* id : ev::kAll)
        names.emplace(id->name);
    if (std::ranges::any_of(names, [&pattern](const std::string& name) { return matches({pattern}, name); })) return {};

    return fmt::format("there is no event {}{}\nThe events are: {}", pattern, suggest(pattern, names),
                       fmt::join(names, ", "));
}

// Each event is one line, for grep.
std::string timeline_text(const Timeline& timeline, const View& view) {
    if (timeline.events.empty()) return "No events.\n";

    Table table({{"TIME"}, {"DIRECTOR"}, {"USER"}, {"EVENT"}, {"MESSAGE"}});
    for (const auto& each : timeline.events) {
        const auto user = detail_in(each.watched.event, "user");
        table.add({{event_time(each.watched.event.time)},
                   {each.director},
                   {user.empty() ? "-" : user},
                   {each.watched.name, Style::dim},
                   event_cell(each.watched.event)});
    }
    return table.render(view.color);
}

void print_notes(const Timeline& timeline) {
    for (const auto& note : timeline.notes)
        fmt::print(stderr, "lvsctl: {}\n", printable(note));

    std::map<std::string, Duration> clocks;
    for (const auto& each : timeline.events)
        if (each.clock_ahead != Duration{})
            clocks[each.director] = std::chrono::round<std::chrono::seconds>(each.clock_ahead);
    for (const auto& [name, ahead] : clocks)
        fmt::print(stderr, "lvsctl: the clock of {} was {} {}; its times are converted to this director's clock\n",
                   printable(name), short_span(std::chrono::abs(ahead)), ahead > Duration{} ? "ahead" : "behind");
}

class EventsCommand : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("--since", since_,
                       "begin then: 3am, 14:30, yesterday, '2026-11-22 03:00', or 2h for two hours ago")
            ->type_name("TIME");
        auto* until = app.add_option("--until", until_, "end then")->type_name("TIME");
        app.add_option("--last", last_,
                       "show only the last so many; default: 50, 10 with --follow, or all with --since");
        app.add_option("--event", filter_.events, "show only events whose name matches, for example 'vrrp-*'")
            ->check(check_event_pattern)
            ->type_name("PATTERN");
        app.add_option("--object", filter_.objects,
                       "show only events of a service, server or router whose name matches")
            ->type_name("PATTERN");
        app.add_option("--user", filter_.users, "show only events that this user has caused")->type_name("PATTERN");
        app.add_flag("--all", shows_repeats_,
                     "also show repeats: an override on each member, an alert after a restart");
        auto* state_dir =
            app.add_option("--state-dir", state_dir_,
                           "read the events there if lvsd does not answer; default without --socket: /var/lib/lvsd")
                ->type_name("PATH");
        app.add_flag("--local", is_local_,
                     "show only this director's events, including the minor ones that are not stored")
            ->excludes(until, state_dir);
        app.add_flag("-f,--follow", follows_, "as --local, and go on as events happen; exit with 1 when lvsd stops")
            ->excludes(until, state_dir);
        app.footer("With --json, each event is one object on one line. Standard error says if events may be missing.");
    }

    int run(const Context& context) override {
        const auto view = view_of_terminal();
        events::Query query;
        if (!read_time(since_, view.now, query.since) || !read_time(until_, view.now, query.until)) return kUsage;
        if (query.until != 0 && query.until < query.since)
            return report_failure("--until is before --since; add the day, as in 'today 4am'", kUsage);

        filter_.since = status::WallTime(std::chrono::microseconds(query.since));
        if (is_local_ || follows_) return print_local_events(context, filter_, wanted_count(), follows_);

        if (state_dir_.empty() && context.source.socket == kSystemSocket) state_dir_ = kSystemStateFolder;
        const auto timeline = read_events(context.source, query);
        if (!timeline) return report_error(timeline.error());

        std::string lines;
        for (const auto& each : timeline->events)
            lines += each.json + '\n';
        const int printed =
            context.json ? print(lines) : print_paged(timeline_text(*timeline, view), context.use_pager);
        print_notes(*timeline);
        return printed == 0 ? kDone : kFailed;
    }

private:
    [[nodiscard]] std::uint64_t wanted_count() const {
        if (last_) return *last_;
        if (!since_.empty()) return UINT64_MAX;
        return follows_ ? 10 : 50;
    }

    // From lvsd, or else from its file. If both fail, the error is that of lvsd.
    [[nodiscard]] Result<Timeline> read_events(const Source& source, const events::Query& query) const {
        const auto count = wanted_count();
        const auto filter = [this](const TimelineEvent& each) { return is_wanted(each); };
        auto fetched = fetch_timeline(source, query, count, filter);
        if (fetched || state_dir_.empty()) return fetched;

        const auto path = state_dir_ + '/' + timeline::kFileName;
        auto stored = read_timeline(std::bind_front(timeline::Timeline::read_stored, path), query, count, filter);
        if (!stored) {
            fmt::print(stderr, "lvsctl: cannot read {}{}\n", printable(stored.error().context),
                       ::geteuid() == 0 ? "" : "; only root may");
            return fetched;
        }
        stored->notes.push_back(
            fmt::format("lvsd does not answer, so these events are from {}; other members may have later ones", path));
        return stored;
    }

    static bool read_time(const std::string& text, status::WallTime now, std::uint64_t& microseconds) {
        if (text.empty()) return true;
        const auto time = parse_past_time(text, now);
        if (time)
            microseconds = static_cast<std::uint64_t>(time->time_since_epoch().count() / 1000);
        else
            report_failure(fmt::format(
                "\"{}\" is no time; expected one like 3am, 14:30, yesterday, '2026-11-22 03:00' or 2h", text));
        return time.has_value();
    }

    [[nodiscard]] bool is_wanted(const TimelineEvent& each) const {
        if (!shows_repeats_ && !detail_in(each.watched.event, "repeat").empty()) return false;
        return passes(filter_, each.watched);
    }

    std::string since_, until_, state_dir_;
    std::optional<std::uint64_t> last_;
    EventFilter filter_;
    bool is_local_ = false;
    bool follows_ = false;
    bool shows_repeats_ = false;
};

constexpr std::array kEventsCommands{
    CommandRow{"events", "show what has happened on all directors, and who did it",
               "lvsctl events --since 2h --object web", make_command<EventsCommand>},
};

}  // namespace

std::span<const CommandRow> events_commands() {
    return kEventsCommands;
}

}  // namespace lvs::ctl
