// SPDX-License-Identifier: GPL-2.0-or-later
//
// Log events. One event = one id from messages.hpp + fields; the sink writes it as journal fields under
// systemd, or as one `key=value` line. Library code does not log, it returns errors; programs and adaptors call
// log(). Events that anybody on the network can cause are counted, not logged.
//
// The sink is process-wide and set once by main before any thread starts. Any thread may call log(), except
// the VRRP thread, which uses its event queue.
#pragma once

#include <fmt/core.h>

#include <span>
#include <string>
#include <string_view>
#include <type_traits>

namespace lvs {

enum class Level { error = 3, warning = 4, notice = 5, info = 6, debug = 7 };  // syslog numbers

[[nodiscard]] std::string_view to_string(Level level);  // "warning"

struct EventId {
    std::string_view name;  // "vrrp-state"
    std::string_view uuid;  // journal MESSAGE_ID, 32 hex digits
};

struct Field {
    std::string_view key;  // lower case; the journal sees it as LVSD_KEY
    std::string value;

    Field(std::string_view k, std::string_view v) : key(k), value(v) {}
    template <class T>
    requires std::is_arithmetic_v<T> Field(std::string_view k, T v) : key(k), value(fmt::format("{}", v)) {}
};

using LogSink = void (*)(Level level, const EventId& id, std::string_view message, std::span<const Field> fields);

// Replaces the sink, which must not be null. The default one writes format_line() to standard error.
void set_log_sink(LogSink sink);

// Makes log() drop the events that are more verbose than this level. The default is Level::info.
void set_log_level(Level most_verbose);

// Both pass the event to the sink, unless set_log_level() excludes it. In the message and the values, line feeds and
// tabs become spaces, and other control characters become "?".
void log(Level level, const EventId& id, std::string_view message, std::initializer_list<Field> fields = {});
void log(Level level, const EventId& id, std::string_view message, std::span<const Field> fields);

// Returns the plain form, without a line feed: `warning event-name: message key=value key="two words"`.
[[nodiscard]] std::string format_line(Level level, const EventId& id, std::string_view message,
                                      std::span<const Field> fields);

// The message as one sentence for people. Appends the fields that say where and why, unless the message already
// contains their values: "10.0.0.7:80 is down (service www): connection refused".
[[nodiscard]] std::string sentence(std::string_view message, std::span<const Field> fields);

}  // namespace lvs
