// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/import/text.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

namespace lvs::import_from {
namespace {

constexpr std::string_view kBlanks = " \t\r\v\f";

// The length of the first UTF-8 character, or 0 if it is invalid. Overlong forms and surrogates are invalid.
std::size_t character_length(std::string_view text) {
    const auto first = static_cast<unsigned char>(text.front());
    if (first < 0x80) return 1;
    if (first < 0xc2 || first > 0xf4) return 0;

    const auto length = static_cast<std::size_t>(std::countl_one(first));
    if (text.size() < length) return 0;

    const auto second = static_cast<unsigned char>(text[1]);
    const bool overlong = (first == 0xe0 && second < 0xa0) || (first == 0xf0 && second < 0x90);
    const bool no_character = (first == 0xed && second >= 0xa0) || (first == 0xf4 && second >= 0x90);
    const auto follows = [](char c) { return (static_cast<unsigned char>(c) & 0xc0U) == 0x80; };
    return !overlong && !no_character && std::ranges::all_of(text.substr(1, length - 1), follows) ? length : 0;
}

}  // namespace

std::string_view trim(std::string_view text) {
    return trimmed<'\r', '\v', '\f'>(text);
}

std::string lower(std::string_view text) {
    std::string out(text);
    for (auto& c : out)
        if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    return out;
}

Words split_command(std::string_view text) {
    Words words;
    std::string word;
    bool has_word = false;
    char quote = '\0';
    for (std::size_t i = 0; i < text.size(); ++i) {
        const char c = text[i];
        if (c == '\\' && quote != '\'' && i + 1 < text.size()) {
            word += text[++i];
            has_word = true;
        } else if (quote == '\0' && (c == '"' || c == '\'')) {
            quote = c;
            has_word = true;
        } else if (quote != '\0' && c == quote) {
            quote = '\0';
        } else if (quote == '\0' && kBlanks.find(c) != std::string_view::npos) {
            if (has_word) words.push_back(std::move(word));
            word.clear();
            has_word = false;
        } else {
            word += c;
            has_word = true;
        }
    }

    if (has_word) words.push_back(std::move(word));
    return words;
}

std::string shell_command(const Words& words) {
    std::string out;
    for (const auto& word : words)
        out += (out.empty() ? "" : " ") + shell_word(word);
    return out;
}

std::optional<std::int64_t> parse_integer(std::string_view text) {
    const bool is_negative = text.starts_with('-');
    if (is_negative || text.starts_with('+')) text.remove_prefix(1);
    const auto number = parse_number(text);
    if (!number || *number > 0xffffffff) return std::nullopt;
    return static_cast<std::int64_t>(*number) * (is_negative ? -1 : 1);
}

std::optional<Duration> parse_seconds(std::string_view text) {
    constexpr std::uint64_t kYear = 365ULL * 24 * 3600;
    const auto point = text.find('.');
    const auto whole = point == 0 ? std::optional<std::uint64_t>(0) : parse_number(text.substr(0, point));
    if (!whole || *whole > kYear) return std::nullopt;
    Duration whole_seconds = std::chrono::seconds(*whole);

    auto rest = point == std::string_view::npos ? std::string_view() : text.substr(point + 1);
    rest = rest.substr(0, 6);
    const auto parts = rest.empty() ? std::optional<std::uint64_t>(0) : parse_number(rest);
    if (!parts) return std::nullopt;

    auto micros = *parts;
    for (auto digits = rest.size(); digits < 6; ++digits)
        micros *= 10;
    return whole_seconds + std::chrono::microseconds(micros);
}

std::optional<bool> parse_bool(std::string_view word) {
    if (word.empty() || word == "on" || word == "true" || word == "yes") return true;
    if (word == "off" || word == "false" || word == "no") return false;
    return std::nullopt;
}

bool is_among(std::string_view word, std::string_view list) {
    while (!list.empty()) {
        const auto end = std::min(list.find(' '), list.size());
        if (list.substr(0, end) == word) return true;
        list.remove_prefix(std::min(end + 1, list.size()));
    }
    return false;
}

std::optional<std::uint16_t> parse_port(std::string_view text) {
    constexpr std::array<std::pair<std::string_view, std::uint16_t>, 27> kNames{
        {{"ftp", 21},      {"ssh", 22},         {"telnet", 23},       {"smtp", 25},    {"domain", 53},
         {"http", 80},     {"www", 80},         {"pop3", 110},        {"ntp", 123},    {"imap", 143},
         {"imap2", 143},   {"snmp", 161},       {"ldap", 389},        {"https", 443},  {"submissions", 465},
         {"syslog", 514},  {"submission", 587}, {"ldaps", 636},       {"imaps", 993},  {"pop3s", 995},
         {"radius", 1812}, {"squid", 3128},     {"http-proxy", 3128}, {"mysql", 3306}, {"postgresql", 5432},
         {"sip", 5060},    {"http-alt", 8080}}};

    if (const auto number = parse_number(text))
        return *number <= 65535 ? std::optional(static_cast<std::uint16_t>(*number)) : std::nullopt;
    const auto found = std::ranges::find(kNames, text, [](const auto& entry) { return entry.first; });
    return found == kNames.end() ? std::nullopt : std::optional(found->second);
}

std::optional<std::uint8_t> parse_mask(std::string_view text) {
    if (const auto number = parse_number(text))
        return *number >= 1 && *number <= 128 ? std::optional(static_cast<std::uint8_t>(*number)) : std::nullopt;
    const auto mask = IpAddress::parse(text);
    if (!mask || !mask->is_v4()) return std::nullopt;
    const auto bits = std::countl_one(mask->v4());
    const bool is_mask = bits > 0 && std::popcount(mask->v4()) == bits;
    return is_mask ? std::optional(static_cast<std::uint8_t>(bits)) : std::nullopt;
}

bool is_utf8(std::string_view text) {
    while (!text.empty()) {
        const auto length = character_length(text);
        if (length == 0) return false;
        text.remove_prefix(length);
    }
    return true;
}

std::string as_utf8(std::string_view text) {
    std::string out;
    while (!text.empty()) {
        const auto length = character_length(text);
        out += length == 0 ? "?" : text.substr(0, length);
        text.remove_prefix(std::max<std::size_t>(length, 1));
    }
    return out;
}

}  // namespace lvs::import_from
