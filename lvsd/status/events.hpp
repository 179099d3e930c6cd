// SPDX-License-Identifier: GPL-2.0-or-later
//
// All events of lvsd, as one ordered stream.
//
//   lvsd/director learns of every change ── append() ──► Stream ─┬─► journal, one message id per kind
//                                                           ├─► D-Bus: signal Event, ReadEvents() ─► lvsctl events -f
//                                                           └─► notify programs
//
// Every event has a sequence number: 1 for the first after the start of lvsd, then one more each, without
// gaps. All readers see the same events with the same numbers in the same order, so an event in the journal can be
// found on D-Bus. The stream keeps the last kCapacity events. A reader remembers the last number it has seen and asks
// for later events. If these are no longer there, it gets the number of the oldest event, so it knows how many it
// missed. The stream never waits for a reader.
//
// The kinds of events are those of the log (lvsd/base/messages.hpp, etc/messages.md). Pure: no clock, no I/O; the
// caller of append() gives the time. Owner: main. Thread: the loop.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lvsd/base/log.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::events {

// The kind of object of an event. Kind and name identify the object; scripts for one object run in order.
enum class Subject : std::uint8_t { daemon, router, service, server, check, table, peer };
[[nodiscard]] std::string_view to_string(Subject subject);  // "daemon"

using Details = std::vector<std::pair<std::string, std::string>>;

struct Event {
    std::uint64_t sequence = 0;   // append() writes it
    status::WallTime time;        // when it happened
    const EventId* id = nullptr;  // from messages.hpp; never null in a Stream
    Level level = Level::notice;
    Subject subject = Subject::daemon;
    std::string object;   // "web"; of a server "web 10.0.0.7:80"; empty: lvsd as a whole
    std::string message;  // one clause for people: "web is master"
    std::string from;     // state before and after, where there is one
    std::string to;
    std::string reason;
    Details details;            // further fields: {"family", "ipv4"}
    std::string log_message{};  // replaces `message` in the log, and only there, so it may quote secrets; empty: none

    [[nodiscard]] std::string_view name() const { return id->name; }
};

// Returns an event about lvsd as a whole, without time and sequence number. It points to `id`, which must outlive it.
[[nodiscard]] Event daemon_event(const EventId& id, Level level, std::string message, Details details = {});

// The limits on each text of an event and on the number of details. append() cuts off the excess.
inline constexpr std::size_t kMaxText = 1000;
inline constexpr std::size_t kMaxDetails = 16;

class Stream {
public:
    static constexpr std::size_t kCapacity = 8192;

    // `capacity` is the number of events that it keeps. Asserts that it is not 0.
    explicit Stream(std::size_t capacity = kCapacity);

    // Numbers the event, cuts it to kMaxText and kMaxDetails, and keeps it. A full stream drops its oldest event.
    // Asserts that `id` is not null. The returned reference is valid until the next append().
    const Event& append(Event event);

    // Returns the sequence number of the newest event, or 0 if there is none yet.
    [[nodiscard]] std::uint64_t newest() const { return newest_; }

    // Returns the sequence number of the oldest event that is kept, or newest() + 1 if there is none.
    [[nodiscard]] std::uint64_t oldest() const;

    // Returns the first kept event with a number above `sequence`, or null if there is none yet. If the next event has
    // been dropped, that is the oldest one.
    [[nodiscard]] const Event* first_after(std::uint64_t sequence) const;

    [[nodiscard]] std::size_t size() const { return kept_.size(); }

private:
    std::size_t capacity_;
    std::deque<Event> kept_;
    std::uint64_t newest_ = 0;
};

// Asks the cluster's timeline for its newest events in a span. Times are microseconds since 1970.
struct Query {
    static constexpr std::uint32_t kMax = 2000;
    std::uint64_t since = 0;
    std::uint64_t until = 0;     // exclusive; 0: no end
    std::uint64_t until_id = 0;  // events at `until` count if their position in the store is below this
    std::uint32_t max = kMax;
};

// The fields for the log: sequence, subject, object, from, to, reason where there are any, and the details.
[[nodiscard]] std::vector<Field> log_fields(const Event& event);

// One JSON object on one line; lvsd/api/dbus/api.md lists its members.
[[nodiscard]] std::string to_json(const Event& event);

}  // namespace lvs::events
