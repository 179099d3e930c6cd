// SPDX-License-Identifier: GPL-2.0-or-later
//
// Small functions on text. They know only ASCII, and the views that they return point into their argument.
#pragma once

#include <algorithm>
#include <charconv>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace lvs {

// Without spaces, tabs and the characters `kMore` at both ends.
template <char... kMore>
[[nodiscard]] constexpr std::string_view trimmed(std::string_view text) {
    const auto is_blank = [](char c) { return ((c == ' ' || c == '\t') || ... || (c == kMore)); };
    while (!text.empty() && is_blank(text.front()))
        text.remove_prefix(1);
    while (!text.empty() && is_blank(text.back()))
        text.remove_suffix(1);
    return text;
}

// The words between any of the `separators`. No word is empty.
template <class Word = std::string_view>
[[nodiscard]] std::vector<Word> split_words(std::string_view text, std::string_view separators = " \t") {
    std::vector<Word> out;
    for (auto from = text.find_first_not_of(separators); from != std::string_view::npos;) {
        const auto to = std::min(text.find_first_of(separators, from), text.size());
        out.emplace_back(text.substr(from, to - from));
        from = text.find_first_not_of(separators, to);
    }
    return out;
}

// Returns the end of an enumeration that leaves out `count` items: " and 3 more", or nothing for 0.
[[nodiscard]] inline std::string and_more(std::size_t count) {
    return count == 0 ? "" : " and " + std::to_string(count) + " more";
}

// Quotes the word for sh(1) if necessary.
[[nodiscard]] inline std::string shell_word(std::string_view word) {
    const auto is_plain = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               std::string_view("_@%+=:,./-").find(c) != std::string_view::npos;
    };
    if (!word.empty() && std::ranges::all_of(word, is_plain)) return std::string(word);
    std::string out = "'";
    for (const char c : word)
        out += c == '\'' ? std::string("'\\''") : std::string(1, c);
    return out + "'";
}

// Returns the text with its ASCII letters in lower case.
[[nodiscard]] inline std::string lower_case(std::string text) {
    for (char& c : text)
        if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    return text;
}

// Two digits in lower case for each byte.
[[nodiscard]] inline std::string to_hex(std::string_view bytes) {
    constexpr std::string_view kHexDigits = "0123456789abcdef";
    std::string out;
    for (const char byte : bytes) {
        out += kHexDigits[static_cast<unsigned char>(byte) / 16U];
        out += kHexDigits[static_cast<unsigned char>(byte) % 16U];
    }
    return out;
}

// Returns the bytes that pairs of hexadecimal digits stand for, in either case. Returns nothing for any other text.
[[nodiscard]] inline std::optional<std::string> from_hex(std::string_view digits) {
    if (digits.size() % 2 != 0) return std::nullopt;
    std::string bytes;
    for (const auto* pair = digits.data(); pair != digits.data() + digits.size(); pair += 2) {
        unsigned char byte = 0;
        if (std::from_chars(pair, pair + 2, byte, 16).ptr != pair + 2) return std::nullopt;
        bytes += static_cast<char>(byte);
    }
    return bytes;
}

}  // namespace lvs
