// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl events --local and --follow: the event stream of one director (lvsd/api/dbus/api.md, "Events").
// It reads the last events with ReadEvents() and then waits for signals. If a number is missing between two signals, it
// calls ReadEvents() again. If lvsd no longer has the missing events, it prints how many there were.
#include "lvsd/tools/ctl/watch.hpp"

#include <fmt/format.h>

#include <array>
#include <cstdio>
#include <deque>

#include "lvsd/tools/ctl/bus.hpp"
#include "lvsd/tools/ctl/command.hpp"
#include "lvsd/tools/ctl/events/timeline.hpp"
#include "lvsd/tools/ctl/outcome.hpp"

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
    while (r > 0) {
        r = sd_bus_message_read(m, "{ss}", &name, &value);
        if (r > 0) out.emplace_back(name, value);
    }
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

    event.time = status::WallTime(std::chrono::microseconds(time_us));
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

    while (r > 0) {
        r = sd_bus_message_enter_container(m, 'r', "ttssssssssa{ss}");
        if (r <= 0) break;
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

class StreamPrinter {
public:
    StreamPrinter(const Context& context, const EventFilter& filter, Connection& connection)
        : context_(context), filter_(filter), connection_(connection) {}

    int print_last(std::uint64_t count) {
        const auto kept = read_after(connection_, UINT64_MAX, 0);
        if (!kept) return report_error(kept.error());

        // With a filter, the wanted events can be anywhere in the stream.
        seen_ = kept->oldest - 1;
        if (filter_ == EventFilter{}) seen_ = kept->newest - std::min(kept->newest - seen_, count);
        if (const auto done = catch_up(); !done) return report_error(done.error());

        while (pending_.size() > count)
            pending_.pop_front();
        if (kept->oldest == 1 && pending_.size() < count) prepend_former_runs(count - pending_.size());
        return flush();
    }

    // Returns only after a failure, such as the end of lvsd.
    int follow() {
        while (flush() == kDone) {
            const auto signal = connection_.wait_signal();
            if (!signal) return report_failure("lost the connection to lvsd: " + to_string(signal.error()));

            WatchedEvent event;
            if (parse_event(signal->get(), event) < 0) continue;  // a newer lvsd may send events in another format
            if (event.event.sequence > seen_ + 1)
                if (const auto done = catch_up(); !done) return report_error(done.error());
            if (event.event.sequence > seen_) take(event);
        }
        return kFailed;
    }

private:
    // A failure is no error: an lvsd without a timeline, or with a slow disk, still has its own events.
    void prepend_former_runs(std::uint64_t count) {
        const auto is_wanted = [this](const TimelineEvent& each) {
            return each.is_of_former_run && passes(filter_, each.watched);
        };
        const auto past = fetch_timeline(context_.source, {}, count, is_wanted, 3'000'000);
        if (!past) return;
        for (auto each = past->events.rbegin(); each != past->events.rend(); ++each)
            pending_.push_front(each->watched);
    }

    // Takes everything that lvsd has after seen_.
    Result<void> catch_up() {
        for (;;) {
            const auto read = read_after(connection_, seen_, kAtOnce);
            if (!read) return std::unexpected(read.error());
            if (read->oldest > seen_ + 1)
                fmt::print(stderr, "lvsctl: {} events are missing, because lvsd keeps only the newest ones\n",
                           read->oldest - seen_ - 1);
            for (const auto& event : read->events)
                take(event);
            if (read->events.empty() || seen_ >= read->newest) return {};
        }
    }

    void take(const WatchedEvent& event) {
        seen_ = event.event.sequence;
        if (passes(filter_, event)) pending_.push_back(event);
    }

    int flush() {
        std::string text;
        for (const auto& event : pending_)
            text += context_.json ? watch_json(event) : watch_line(event, view_);
        pending_.clear();
        return print(text);
    }

    const Context& context_;
    const EventFilter& filter_;
    Connection& connection_;
    const View view_ = view_of_terminal();
    std::uint64_t seen_ = 0;
    std::deque<WatchedEvent> pending_;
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

int print_local_events(const Context& context, const EventFilter& filter, std::uint64_t last, bool follows) {
    auto connection = Connection::open(context.source);
    if (!connection) return report_error(connection.error());

    // The subscription comes first, so that no event falls between the past ones and the signals.
    if (follows)
        if (const auto subscribed = connection->subscribe("Event"); !subscribed)
            return report_error(subscribed.error());

    StreamPrinter printer(context, filter, *connection);
    const int status = printer.print_last(last);
    return status == kDone && follows ? printer.follow() : status;
}

}  // namespace lvs::ctl
