// SPDX-License-Identifier: GPL-2.0-or-later
//
// Collects diagnostics, and makes parts of their texts.
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <tuple>

#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

constexpr std::size_t kMaxShown = 48;

// Whether `part` stands at the beginning of a word of `name`, as "cert" does in "client_certificate".
bool has_word(std::string_view name, std::string_view part) {
    constexpr std::size_t kShortestWord = 3;
    return part.size() >= kShortestWord && (name.starts_with(part) || name.contains(fmt::format("_{}", part)));
}

// Names the three nearest keys that have the written word in them, or are a word of it. Empty: there is none.
std::string hint_for_related_keys(std::string_view written, std::span<const std::string_view> keys) {
    constexpr std::size_t kMaxNamed = 3;
    if (written.size() > kMaxCompared) return {};

    std::vector<std::string_view> related;
    for (const auto key : keys)
        if (has_word(key, written) || has_word(written, key)) related.push_back(key);
    if (related.empty()) return {};

    std::ranges::sort(related, {},
                      [written](std::string_view key) { return std::pair(edit_distance(key, written), key); });
    related.resize(std::min(related.size(), kMaxNamed));
    return "; similar keys: " + listed(related, '`');
}

// Says where a key belongs that stands one level too high, such as `weight` in a service. Empty: it is no such key.
std::string hint_for_inner_key(std::string_view written, std::span<const std::string_view> keys) {
    const auto has = [keys](std::string_view key) { return std::ranges::count(keys, key) != 0; };

    if (has("servers") && model::server_members().find(written) != nullptr) return "; it is a key of a server";
    if (has("check") && model::check_members().find(written) != nullptr) return "; it is a key of a check";
    if (has("servers") && has("routes") && model::http_route_members().find(written) != nullptr)
        return "; it is a key of a route";
    return {};
}

// Says what to write instead of a key that lvsd no longer has. Returns an empty string for any other word.
std::string hint_for_removed_key(std::string_view written) {
    if (written != "server_template" && written != "template" && written != "server_defaults") return {};
    return "; write `weight` and `tier` in each server, and the other keys in the service or in [service_defaults]; "
           "[server_group.NAME] shares servers between services";
}

}  // namespace

const Entry* find(const Table& table, std::string_view key) {
    const auto found = std::ranges::find(table, key, &Entry::key);
    return found == table.end() ? nullptr : &*found;
}

std::string in_quotes(std::string_view text) {
    std::string quoted = "\"";
    const bool cut = text.size() > kMaxShown;
    for (const char c : text.substr(0, kMaxShown)) {
        if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f)
            quoted += fmt::format("\\x{:02x}", static_cast<unsigned>(c));
        else
            quoted += c;
    }

    // Never end inside a UTF-8 sequence.
    if (cut)
        while (!quoted.empty() && (static_cast<unsigned char>(quoted.back()) & 0x80U) != 0)
            quoted.pop_back();
    return quoted + (cut ? "...\"" : "\"");
}

std::string show(const Value& value) {
    struct {
        std::string operator()(const std::string& text) const { return in_quotes(text); }
        std::string operator()(bool truth) const { return truth ? "true" : "false"; }
        std::string operator()(std::int64_t number) const { return fmt::format("{}", number); }
        std::string operator()(const Other& other) const { return std::string(other.name); }
        std::string operator()(const List&) const { return "a list"; }
        std::string operator()(const Table&) const { return "a table"; }
    } visitor;
    return std::visit(visitor, value.data);
}

std::string hint_for_key(std::string_view written, std::span<const std::string_view> keys) {
    const auto singular = written.ends_with('s') ? written.substr(0, written.size() - 1) : written;

    // The most certain hint comes first.
    const std::array hints{hint_for_removed_key(written),     translate(written),
                           suggest(written, keys, '`'),       translate(singular),
                           hint_for_inner_key(written, keys), hint_for_related_keys(written, keys)};
    for (const auto& hint : hints)
        if (!hint.empty()) return hint;
    return "; `man lvsd.toml` lists the keys";
}

std::string listed(std::span<const std::string_view> names, char quote) {
    std::string out;
    for (const auto name : names)
        out += fmt::format("{}{}{}{}", out.empty() ? "" : ", ", quote, name, quote);
    return out;
}

std::uint32_t Report::add_file(std::string_view file) {
    files_.emplace_back(file);
    return static_cast<std::uint32_t>(files_.size() - 1);
}

std::string Report::where(Place place, Place from) const {
    if (place.file == from.file) return fmt::format("line {}", place.line);
    return fmt::format("line {} of {}", place.line, files_.at(place.file));
}

void Report::add(Place place, std::string message, Audience audience) {
    add_once(place, {"", std::move(message)}, audience);
}

bool Report::has_error_at(Place place) const {
    const auto next = reported_.lower_bound({place, ""});
    return next != reported_.end() && next->first == place;
}

void Report::add_once(Place place, const Parts& message, Audience audience) {
    if (full()) {
        ++suppressed_;
        return;
    }
    if (!reported_.emplace(place, message.fault).second) {
        ++repeated_;
        return;
    }
    diagnostics_.push_back({place, message.table + message.fault + message.hint + suffix_, audience});
}

void Report::warn(Place place, std::string message) {
    if (warned_.emplace(place, message).second) warnings_.push_back({place, std::move(message) + suffix_});
}

std::vector<Diagnostic> Report::sorted(std::vector<Noted>& notes) const {
    std::ranges::stable_sort(notes, {}, [](const Noted& noted) {
        return std::tuple(noted.place.file, noted.place.line, noted.place.column);
    });
    std::vector<Diagnostic> out;
    for (auto& [place, message, audience] : notes)
        out.push_back({files_.at(place.file), place.line, place.column, std::move(message), "", audience});
    notes.clear();
    return out;
}

std::vector<Diagnostic> Report::take() {
    auto out = sorted(diagnostics_);
    if (suppressed_ != 0)
        out.push_back({files_.front(), 0, 0, fmt::format("{} more errors are not shown", suppressed_)});
    return out;
}

std::string to_string(const Diagnostic& diagnostic) {
    const auto remedy = diagnostic.command.empty() ? "" : "; to fix it: " + diagnostic.command;
    if (diagnostic.line == 0) return fmt::format("{}: {}{}", diagnostic.file, diagnostic.message, remedy);
    return fmt::format("{}:{}:{}: {}{}", diagnostic.file, diagnostic.line, diagnostic.column, diagnostic.message,
                       remedy);
}

std::string text_for(Audience reader, const Diagnostic& diagnostic) {
    if (reader <= diagnostic.audience) return to_string(diagnostic);
    return to_string(Diagnostic{diagnostic.file, diagnostic.line, diagnostic.column,
                                "the message may quote a secret; see `lvsd --check` or the journal"});
}

Diagnostic public_error(std::string file, std::string message) {
    return {.file = std::move(file), .message = std::move(message), .audience = Audience::everybody};
}

}  // namespace lvs::config
