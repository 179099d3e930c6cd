// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads plain TOML: comments, [tables], and keys with strings without escapes, whole numbers, true, false, lists and
// inline tables of these. For anything else, and for every error, it returns nothing, and toml++ reads the text. It
// must never accept a text that toml++ refuses, and never read another value than toml++
// (tests/unit/config/plain_test.cpp and fuzz_config compare the two). Bounds: the text's size; kMaxNestedValues.
#include <charconv>
#include <unordered_map>

#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

bool is_key_char(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c == '-';
}

class PlainReader {
public:
    explicit PlainReader(std::string_view text) : at_(text.data()), end_(text.data() + text.size()) {}

    std::optional<Value> read() {
        Value root{{1, 1, 0}, Table{}};
        auto* table = &root;
        while (good_ && skip_lines()) {
            if (*at_ == '[')
                table = read_header(root);
            else
                read_pair(*table);
            if (good_) end_line();
        }
        return good_ ? std::optional(std::move(root)) : std::nullopt;
    }

private:
    // Skips blanks, comments and line ends. Returns false at the end of the text or after an error.
    bool skip_lines() {
        for (; at_ != end_; ++at_) {
            if (*at_ == '#') skip_comment();
            if (at_ == end_ || !good_) return false;
            if (*at_ == '\n')
                ++line_;
            else if (*at_ != ' ' && *at_ != '\t')
                return true;
        }
        return false;
    }

    void skip_blanks() {
        while (at_ != end_ && (*at_ == ' ' || *at_ == '\t'))
            ++at_;
    }

    void skip_comment() {
        for (; at_ != end_ && *at_ != '\n'; ++at_)
            good_ = good_ && is_plain(*at_);
    }

    // Printable ASCII and tabs: nothing that would have to be checked as UTF-8.
    static bool is_plain(char c) { return (c >= ' ' && c <= '~') || c == '\t'; }

    void end_line() {
        skip_blanks();
        if (at_ != end_ && *at_ == '#') skip_comment();
        if (at_ != end_ && *at_ != '\n') good_ = false;
    }

    bool take(char c) {
        if (at_ == end_ || *at_ != c) return good_ = false;
        ++at_;
        return true;
    }

    std::string_view read_name() {
        const char* const begin = at_;
        while (at_ != end_ && is_key_char(*at_))
            ++at_;
        if (at_ == begin) good_ = false;
        return {begin, at_};
    }

    // [a] or [a.b], each once, and [a] not after [a.b]: nothing else is plain.
    Value* read_header(Value& root) {
        ++at_;
        const auto section = read_name();
        std::string_view name;
        if (at_ != end_ && *at_ == '.') {
            ++at_;
            name = read_name();
        }
        if (!take(']') || !good_) return &root;
        auto& top = std::get<Table>(root.data);
        const auto known = sections_.find(section);
        if (name.empty()) {
            if (known != sections_.end() || find(top, section) != nullptr) good_ = false;
            sections_.emplace(section, Section{top.size(), true, {}});
            return &add_table(top, section);
        }
        if (known == sections_.end()) {
            if (find(top, section) != nullptr) good_ = false;
            add_table(top, section);
            sections_.emplace(section, Section{top.size() - 1, false, {}});
        }
        auto& there = sections_.at(section);
        if (there.has_header || !there.names.emplace(name, 0).second) good_ = false;
        return &add_table(std::get<Table>(top[there.index].value.data), name);
    }

    Value& add_table(Table& table, std::string_view name) {
        table.push_back({std::string(name), here(), {here(), Table{}}});
        return table.back().value;
    }

    [[nodiscard]] Place here() const { return {line_, 1, 0}; }

    void read_pair(Value& owner) {
        const auto name = read_name();
        skip_blanks();
        if (!good_ || !take('=')) return;
        skip_blanks();
        auto& table = std::get<Table>(owner.data);
        if (find(table, name) != nullptr) good_ = false;
        if (good_) table.push_back({std::string(name), here(), read_value(0)});
    }

    Value read_value(std::size_t depth) {
        Value out{here(), false};
        if (at_ == end_ || depth == kMaxNestedValues)
            good_ = false;
        else if (*at_ == '"' || *at_ == '\'')
            out.data = read_string(*at_);
        else if (*at_ == '[')
            out.data = read_list(depth);
        else if (*at_ == '{')
            out.data = read_table(depth);
        else
            read_word(out);
        return out;
    }

    std::string read_string(char quote) {
        const char* const begin = ++at_;
        while (at_ != end_ && *at_ != quote && *at_ != '\\' && is_plain(*at_))
            ++at_;
        const std::string_view text(begin, at_);
        if (!take(quote)) return {};
        if (text.empty() && at_ != end_ && *at_ == quote) good_ = false;  // """ or '''
        return std::string(text);
    }

    // Reads true, false, or a decimal integer: digits with an optional minus sign and no leading zero.
    void read_word(Value& out) {
        const char* const begin = at_;
        while (at_ != end_ && (is_key_char(*at_) || *at_ == '.' || *at_ == ':' || *at_ == '+'))
            ++at_;
        const std::string_view word(begin, at_);
        std::int64_t number = 0;
        const auto [last, error] = std::from_chars(begin, at_, number);
        const auto digits = word.starts_with('-') ? word.substr(1) : word;
        if (word == "true")
            out.data = true;
        else if (word != "false" && (error != std::errc{} || last != at_ || (digits.size() > 1 && digits[0] == '0')))
            good_ = false;
        else if (word != "false")
            out.data = number;
    }

    List read_list(std::size_t depth) {
        List out;
        ++at_;
        while (good_ && skip_lines() && *at_ != ']') {
            out.push_back(read_value(depth + 1));
            if (!good_ || !skip_lines() || *at_ == ']') break;
            take(',');
        }
        take(']');
        return out;
    }

    Table read_table(std::size_t depth) {
        Table out;
        ++at_;
        skip_blanks();
        if (at_ != end_ && *at_ == '}') {
            ++at_;
            return out;
        }
        while (good_) {
            skip_blanks();
            const auto name = read_name();
            skip_blanks();
            if (!good_ || !take('=') || find(out, name) != nullptr) break;
            skip_blanks();
            out.push_back({std::string(name), here(), read_value(depth + 1)});
            skip_blanks();
            if (at_ != end_ && *at_ == '}') {
                ++at_;
                return out;
            }
            take(',');
        }
        good_ = false;
        return out;
    }

    struct Section {
        std::size_t index = 0;    // in the root
        bool has_header = false;  // [a], and not only [a.b]
        std::unordered_map<std::string_view, int> names;
    };

    const char* at_;
    const char* end_;
    std::uint32_t line_ = 1;
    bool good_ = true;
    std::unordered_map<std::string_view, Section> sections_;
};

}  // namespace

std::optional<Value> read_plain(std::string_view text) {
    return PlainReader(text).read();
}

}  // namespace lvs::config
