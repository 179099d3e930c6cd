// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl watch: follows the event stream (lvsd/dbus/api.md, "Events"). It reads the last events with ReadEvents() and
// then waits for signals. If a number is missing between two signals, it calls ReadEvents() again. If lvsd no longer
// has the missing events, it prints how many there were.
#include "lvsd/ctl/watch.hpp"

#include <fmt/format.h>

#include <array>
#include <cstdio>

#include "lvsd/ctl/bus.hpp"
#include "lvsd/ctl/command.hpp"
#include "lvsd/ctl/events/timeline.hpp"
#include "lvsd/ctl/outcome.hpp"

namespace lvs::ctl {
namespace {

constexpr std::uint32_t kAtOnce = 1000;

struct Read {
    std::uint64_t oldest = 0;
    std::uint64_t newest = 0;
    std::vector<WatchedEvent> events;
};

int parse_details(sd_bus_message* m, events::Details& out) {
    int r = sd_bus_message_enter_container(m, 'a', "{ss}");
    const char* name = nullptr;
    const char* value = nullptr;
    while (r > 0 && (r = sd_bus_message_read(m, "{ss}", &name, &value)) > 0)
        out.emplace_back(name, value);
    return r >= 0 ? sd_bus_message_exit_container(m) : r;
}

// Reads the members of one event, from a signal or from an answer of ReadEvents().
int parse_event(sd_bus_message* m, WatchedEvent& out) {
    std::array<const char*, 8> text{};
    std::uint64_t time_us = 0;
    auto& event = out.event;
    const int r = sd_bus_message_read(m, "ttssssssss", &event.sequence, &time_us, &text[0], &text[1], &text[2],
                                      &text[3], &text[4], &text[5], &text[6], &text[7]);
    if (r <= 0) return r < 0 ? r : -EBADMSG;
    event.time = state::WallTime(std::chrono::microseconds(time_us));
    out.name = text[0];
    event.level = level_of(text[1]);
    event.subject = subject_of(text[2]);
    event.object = text[3];
    event.message = text[4];
    event.from = text[5];
    event.to = text[6];
    event.reason = text[7];
    return parse_details(m, event.details);
}

int parse_answer(sd_bus_message* m, Read& out) {
    std::uint64_t started = 0;
    int r = sd_bus_message_read(m, "ttt", &started, &out.oldest, &out.newest);
    if (r >= 0) r = sd_bus_message_enter_container(m, 'a', "(ttssssssssa{ss})");
    while (r > 0 && (r = sd_bus_message_enter_container(m, 'r', "ttssssssssa{ss}")) > 0) {
        r = parse_event(m, out.events.emplace_back());
        if (r >= 0) r = sd_bus_message_exit_container(m);
    }
    return r;
}

Result<Read> read_after(const Connection& connection, std::uint64_t after, std::uint32_t max,
                        std::uint64_t deadline_us = Connection::kDeadlineUs) {
    const auto reply = connection.request(
        "ReadEvents", [&](sd_bus_message* m) { return sd_bus_message_append(m, "tu", after, max); }, deadline_us);
    if (!reply) return std::unexpected(reply.error().error);
    Read out;
    const int r = parse_answer(reply->get(), out);
    if (r < 0) return fail_errno(-r, "answer of ReadEvents()");
    return out;
}

class Watch : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("--last", last_, "begin with this many past events")->capture_default_str();
        app.add_flag("--no-follow", no_follow_, "show the past events and exit");
        app.add_option("--event", filter_.events, "show only events whose name matches, for example 'vrrp-*'")
            ->type_name("PATTERN");
        app.add_option("--object", filter_.objects,
                       "show only events of objects whose name matches, for example 'web*'")
            ->type_name("PATTERN");
        app.footer("With --json, each event is one object on one line. When lvsd stops, watch exits with status 1.");
    }

    int run(const Context& context) override {
        context_ = &context;
        view_ = view_of_terminal();
        auto connection = Connection::open(context.source);
        if (!connection) return report_error(connection.error());
        if (!no_follow_)
            if (const auto subscribed = connection->subscribe("Event"); !subscribed)
                return report_error(subscribed.error());
        const auto begin = read_after(*connection, UINT64_MAX, 0);
        if (!begin) return report_error(begin.error());
        if (begin->oldest == 1 && last_ > begin->newest) show_former_runs(last_ - begin->newest);
        seen_ = begin->newest - std::min(begin->newest - begin->oldest + 1, last_);
        if (const auto caught_up = catch_up(*connection); !caught_up) return report_error(caught_up.error());
        return no_follow_ || output_lost_ ? (output_lost_ ? kFailed : kDone) : follow(*connection);
    }

private:
    // An lvsd without a timeline, or with a slow disk, still has its own events.
    void show_former_runs(std::uint64_t count) {
        const auto is_former = [](const TimelineEvent& each) { return each.is_of_former_run; };
        if (const auto past = fetch_timeline(context_->source, {}, count, is_former, 3'000'000))
            for (const auto& each : past->events)
                show(each.watched);
    }

    // Shows everything lvsd has after seen_.
    Result<void> catch_up(const Connection& connection) {
        for (;;) {
            const auto read = read_after(connection, seen_, kAtOnce);
            if (!read) return std::unexpected(read.error());
            if (read->oldest > seen_ + 1)
                fmt::print(stderr, "lvsctl: {} events are missing, because lvsd keeps only the newest ones\n",
                           read->oldest - seen_ - 1);
            for (const auto& event : read->events)
                show(event);
            if (read->events.empty() || seen_ >= read->newest || output_lost_) return {};
        }
    }

    int follow(Connection& connection) {
        while (!output_lost_) {
            const auto signal = connection.wait_signal();
            if (!signal) return report_failure("lost the connection to lvsd: " + to_string(signal.error()));
            WatchedEvent event;
            if (parse_event(signal->get(), event) < 0) continue;  // a newer lvsd may send events in another format
            if (event.event.sequence > seen_ + 1)
                if (const auto caught_up = catch_up(connection); !caught_up) return report_error(caught_up.error());
            if (event.event.sequence > seen_) show(event);
        }
        return kFailed;
    }

    void show(const WatchedEvent& event) {
        seen_ = event.event.sequence;
        if (!passes(filter_, event)) return;
        const auto text = context_->json ? watch_json(event) : watch_line(event, view_);
        output_lost_ = print(text) != 0;
    }

    std::uint64_t last_ = 10;
    bool no_follow_ = false;
    WatchFilter filter_;
    const Context* context_ = nullptr;
    View view_;
    std::uint64_t seen_ = 0;
    bool output_lost_ = false;
};

constexpr std::array kWatch{
    CommandRow{"watch", "show events as they happen", "lvsctl watch", make_command<Watch>},
};

}  // namespace

Result<std::vector<WatchedEvent>> past_events(const Source& source, std::uint64_t count, std::uint64_t deadline_us) {
    const auto connection = Connection::open(source);
    if (!connection) return std::unexpected(connection.error());
    const auto begin = read_after(*connection, UINT64_MAX, 0, deadline_us);
    if (!begin) return std::unexpected(begin.error());
    auto read = read_after(*connection, begin->newest - std::min(begin->newest, count), kAtOnce, deadline_us);
    if (!read) return std::unexpected(read.error());
    return std::move(read->events);
}

std::span<const CommandRow> watch_commands() {
    return kWatch;
}

}  // namespace lvs::ctl
