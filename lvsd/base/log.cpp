// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/log.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <vector>

namespace lvs {

std::string_view to_string(Level level) {
    switch (level) {
        case Level::error:
            return "error";
        case Level::warning:
            return "warning";
        case Level::notice:
            return "notice";
        case Level::info:
            return "info";
        case Level::debug:
            return "debug";
    }
    return "?";
}

namespace {

// In UTF-8, the control characters U+0080 to U+009F have two bytes.
bool starts_with_c1_control(std::string_view text) {
    const auto pair = text.substr(0, 2);
    return pair >= "\xC2\x80" && pair <= "\xC2\x9F";
}

// Texts of users, scripts and servers must neither forge a line nor command the terminal of its reader.
std::string without_controls(std::string_view text) {
    std::string clean;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const auto byte = static_cast<unsigned char>(text[i]);
        if (byte == '\n' || byte == '\t') {
            clean += ' ';
        } else if (byte < 0x20 || byte == 0x7F) {
            clean += '?';
        } else if (starts_with_c1_control(text.substr(i))) {
            clean += '?';
            ++i;
        } else {
            clean += text[i];
        }
    }
    return clean;
}

bool needs_quotes(std::string_view value) {
    return value.empty() || value.find_first_of(" \"=") != std::string_view::npos;
}

void append_value(std::string& out, std::string_view value) {
    if (!needs_quotes(value)) {
        out += value;
        return;
    }
    out += '"';
    for (const char c : value) {
        if (c == '"' || c == '\\') out += '\\';
        out += c;
    }
    out += '"';
}

void stderr_sink(Level level, const EventId& id, std::string_view message, std::span<const Field> fields) {
    const auto line = format_line(level, id, message, fields);
    std::fprintf(stderr, "%s\n", line.c_str());
}

std::atomic<LogSink> the_sink{stderr_sink};
std::atomic<Level> the_level{Level::info};

bool has_word(std::string_view text, std::string_view word) {
    const auto is_gap = [text](std::size_t at) {
        return at >= text.size() || std::string_view(" :,;()/").contains(text[at]);
    };
    for (auto at = text.find(word); at != std::string_view::npos; at = text.find(word, at + 1))
        if (is_gap(at - 1) && is_gap(at + word.size())) return true;
    return false;
}

}  // namespace

void set_log_sink(LogSink sink) {
    the_sink = sink;
}
void set_log_level(Level most_verbose) {
    the_level = most_verbose;
}

void log(Level level, const EventId& id, std::string_view message, std::initializer_list<Field> fields) {
    log(level, id, message, std::span(fields.begin(), fields.size()));
}

void log(Level level, const EventId& id, std::string_view message, std::span<const Field> fields) {
    if (level > the_level.load(std::memory_order_relaxed)) return;

    std::vector<Field> clean_fields;
    for (const auto& field : fields)
        clean_fields.emplace_back(field.key, without_controls(field.value));
    the_sink.load()(level, id, without_controls(message), clean_fields);
}

std::string sentence(std::string_view message, std::span<const Field> fields) {
    const auto value_of = [fields](std::string_view key) {
        const auto found = std::ranges::find(fields, key, &Field::key);
        return found == fields.end() ? std::string_view() : found->value;
    };

    std::string text(message);
    for (const auto* key : {"service", "router"})
        if (!value_of(key).empty() && !has_word(message, value_of(key)))
            text += fmt::format(" ({} {})", key, value_of(key));
    for (const auto* key : {"version", "runs", "waiting"})
        if (!value_of(key).empty()) text += fmt::format(" ({} {})", key, value_of(key));
    if (value_of("family") == "ipv6") text += " (IPv6)";

    const auto* why = value_of("explanation").empty() ? "reason" : "explanation";
    for (const auto* key : {why, "changes", "command", "output"})
        if (!text.contains(value_of(key))) text += fmt::format(": {}", value_of(key));
    return text;
}

std::string format_line(Level level, const EventId& id, std::string_view message, std::span<const Field> fields) {
    auto line = fmt::format("{:<7} {}: {}", to_string(level), id.name, message);
    for (const auto& field : fields) {
        line += fmt::format(" {}=", field.key);
        append_value(line, field.value);
    }
    return line;
}

}  // namespace lvs
