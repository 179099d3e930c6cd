// SPDX-License-Identifier: GPL-2.0-or-later
//
// Limits the texts that toml++ gets: keys have few parts, and only strings and comments have characters beyond ASCII.
// The scan only has to be right up to the first syntax error, because toml++ stops there.
#include <fmt/core.h>

#include <algorithm>

#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

class Scanner {
public:
    explicit Scanner(std::string_view text) : text_(text) {}

    std::optional<ScanError> run() {
        while (at_ < text_.size() && !error_) {
            const char c = text_[at_];
            if (!is_ascii(c))
                refuse(
                    "not valid TOML: expected only ASCII outside of quotes; put the text in plain quotes, or remove "
                    "this character");
            else if (c == '#')
                skip_comment();
            else if (c == '"' || c == '\'')
                skip_string(c);
            else if (is_one_of(c, "=,[]{}\n"))
                take_separator(c);
            else if (expects_value_ && !is_one_of(c, kSpace))
                skip_bare_value();
            else
                take_key_character(c);
        }
        return error_;
    }

private:
    static constexpr std::string_view kSpace = " \t\r\n";
    static bool is_ascii(char c) { return static_cast<unsigned char>(c) < 0x80; }
    static bool is_one_of(char c, std::string_view list) { return list.contains(c); }

    void refuse(std::string message) { error_ = ScanError{place(), std::move(message)}; }

    void take_separator(char c) {
        if (expects_value_ && (c == '[' || c == '{')) brackets_.push_back(c);
        if (!brackets_.empty() && (c == ']' || c == '}')) brackets_.pop_back();
        expects_value_ = c == '=' || brackets_.ends_with('[');
        dots_ = 0;
        ++at_;
    }

    void take_key_character(char c) {
        if (c == '.') ++dots_;
        if (dots_ >= kMaxKeyParts) refuse(fmt::format("a key has more than {} parts; use fewer dots", kMaxKeyParts));
        ++at_;
    }

    // A number, a date or a boolean. No string begins inside it.
    void skip_bare_value() {
        while (at_ < text_.size() && is_ascii(text_[at_]) && !is_one_of(text_[at_], " \t\r\n,]}#"))
            ++at_;
    }

    void skip_comment() { at_ = std::min(text_.find('\n', at_), text_.size()); }

    void skip_string(char quote) {
        const std::string triple(3, quote);
        const bool multi = text_.substr(at_, 3) == triple;
        advance(multi ? 3 : 1);

        bool is_escaped = false;
        bool is_continued = false;  // a backslash has ended a line, and no plain character has followed
        for (; at_ < text_.size(); ++at_) {
            const char c = text_[at_];
            if (!multi && c == '\n') return;  // not valid TOML
            if (multi && (is_escaped || is_continued) && !is_ascii(c)) {
                refuse(
                    "expected an ASCII character after the backslash; remove it, or break the line at another place");
                return;
            }

            if (is_escaped) {
                is_escaped = false;
                is_continued = is_continued || is_one_of(c, kSpace);
                if (is_continued && (c == 'u' || c == 'U')) advance(c == 'u' ? 4 : 8);
            } else if (c == quote) {
                if (!multi || text_.substr(at_, 3) == triple) {
                    close(quote, multi);
                    return;
                }
            } else if (c == '\\' && quote == '"') {
                is_escaped = true;
            } else if (!is_one_of(c, kSpace)) {
                is_continued = false;
            }
        }
    }

    // Up to two quotes may stand before the closing three.
    void close(char quote, bool multi) {
        advance(multi ? 3 : 1);
        for (int i = 0; multi && i < 2 && at_ < text_.size() && text_[at_] == quote; ++i)
            ++at_;
    }

    void advance(std::size_t count) { at_ = std::min(at_ + count, text_.size()); }

    // Columns are characters, not bytes.
    [[nodiscard]] Place place() const {
        Place out{1, 1};
        for (const char c : text_.substr(0, at_)) {
            if (c == '\n')
                out = {out.line + 1, 1};
            else if ((static_cast<unsigned char>(c) & 0xc0U) != 0x80)
                ++out.column;
        }
        return out;
    }

    std::string_view text_;
    std::size_t at_ = 0;
    std::size_t dots_ = 0;  // in this key
    std::string brackets_;  // the open lists and inline tables
    bool expects_value_ = false;
    std::optional<ScanError> error_;
};

}  // namespace

std::optional<ScanError> prescan(std::string_view text) {
    return Scanner(text).run();
}

}  // namespace lvs::config
