// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/import/block.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <utility>

namespace lvs::import_from {
namespace {

constexpr std::size_t kMaxBytes = 32U << 20U;  // total size of all lines after parameter substitution

bool is_name_char(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
}

// Reads the escape sequence after a backslash, and removes it from `text`, which is not empty.
char read_escape(std::string_view& text) {
    const bool is_hex = text.starts_with('x');
    const auto digits = is_hex ? text.substr(1) : text.substr(0, 3);
    unsigned number = 0;
    const auto* end = std::from_chars(digits.data(), digits.data() + digits.size(), number, is_hex ? 16 : 8).ptr;
    if (end != digits.data()) {
        text.remove_prefix(static_cast<std::size_t>(end - text.data()));
        return static_cast<char>(number);
    }

    const bool is_control = text.starts_with('c') && text.size() > 1;
    const char c = text[is_control ? 1 : 0];
    text.remove_prefix(is_control ? 2 : 1);
    if (is_control) return static_cast<char>(c & 0x1f);

    const auto letter = std::string_view("abEfnrtv").find(c);
    return letter == std::string_view::npos ? c : "\a\b\033\f\n\r\t\v"[letter];
}

// The position of the # or ! that begins the comment, or the size. Only double quotes protect these characters.
std::size_t find_comment(std::string_view line) {
    bool is_quoted = false;
    for (std::size_t i = 0; i < line.size(); ++i) {
        if (!is_quoted && (line[i] == '#' || line[i] == '!')) return i;
        if (line[i] == '"') is_quoted = !is_quoted;
        if (line[i] == '\\' && line.find_first_of("\"\\", i + 1) == i + 1) ++i;
    }
    return line.size();
}

// The position of the first of the characters that is neither in double quotes nor in "${NAME}", or the size.
std::size_t find_unquoted(std::string_view text, std::string_view characters) {
    for (std::size_t i = 0; i < text.size(); ++i) {
        if (characters.find(text[i]) != std::string_view::npos) return i;
        if (text[i] == '"' || text.substr(i).starts_with("${")) i = text.find(text[i] == '"' ? '"' : '}', i + 1);
        if (i == std::string_view::npos) break;
    }
    return text.size();
}

// Most lines have neither escapes nor single quotes: 'secret' is a password of eight characters.
std::optional<Words> split_plain(std::string_view text) {
    Words out;
    for (text = trim(text); !text.empty(); text = trim(text)) {
        const std::size_t quotes = text.starts_with('"') ? 1 : 0;
        const auto end = quotes != 0 ? text.find('"', 1) : find_unquoted(text, " \t\r\v\f\"");
        if (end == std::string_view::npos) return std::nullopt;
        out.emplace_back(text.substr(quotes, end - quotes));
        text.remove_prefix(end + quotes);
    }
    return out;
}

std::optional<Words> split_line(std::string_view text) {
    const auto keyword = text.substr(0, text.find_first_of(" \t\""));
    const bool has_escapes = keyword.starts_with("notify") || keyword == "script" || keyword == "misc_path" ||
                             keyword == "quorum_up" || keyword == "quorum_down" || keyword == "regex";
    return has_escapes ? split_escaped(text) : split_plain(text);
}

class BlockReader {
public:
    BlockReader(const Options& options, Draft& draft) : options_(options), draft_(draft), open_{&root_} {}

    std::vector<Statement> read(const SourceFile& file) {
        read_file(file, 0);
        if (open_.size() > 1 && !has_stopped_) draft_.note({0, 0}, {}, "the last block has no }");
        return std::move(root_);
    }

private:
    void read_file(const SourceFile& file, std::size_t depth) {
        const auto number = draft_.add_file(file.path);
        const auto slash = file.path.rfind('/');
        const auto folder = slash == std::string::npos ? std::string() : file.path.substr(0, slash + 1);
        const auto outer = std::exchange(folder_, folder);

        std::uint32_t line = 0;
        std::string definition;  // a parameter definition that spans several lines
        for (const auto text : lines_of(file.text)) {
            ++line;
            const auto content =
                without_comment(text, {number, line}, !definition.empty() || trim(text).starts_with('$'));
            const auto part = trim(content);
            const bool goes_on = part.ends_with('\\') && (!definition.empty() || part.starts_with('$'));
            if (!goes_on && definition.empty()) {
                take(part, {number, line}, depth);
                continue;
            }

            definition += goes_on ? part.substr(0, part.size() - 1) : part;
            if (goes_on)
                definition += '\n';
            else
                take(std::exchange(definition, {}), {number, line}, depth);
        }

        take(definition, {number, line}, depth);
        folder_ = outer;
    }

    // A backslash after the comment still continues a definition.
    std::string without_comment(std::string_view text, Place place, bool is_in_definition) {
        std::string out(text.substr(0, find_comment(text)));
        if (out.size() == text.size()) return out;
        if (out.ends_with('\\')) {
            out.pop_back();
            draft_.warn(place, {},
                        "in keepalived 2.2, # and ! begin a comment even after a backslash; use double quotes");
        }
        return trim(text).ends_with('\\') && is_in_definition ? out + '\\' : out;
    }

    // `depth` counts nested includes and nested parameter substitutions.
    void take(std::string_view line, Place place, std::size_t depth) {
        line = trim(line);
        if (line.empty() || has_stopped_) return;

        bytes_ += line.size();
        ++statements_;
        if (statements_ > kMaxStatements || bytes_ > kMaxBytes || depth > kMaxNesting) {
            stop(place);
            return;
        }

        if (line.starts_with('@')) {
            const auto blank = std::min(line.find_first_of(" \t"), line.size());
            if (is_for_this_host(line.substr(1, blank - 1)))
                take(line.substr(blank), place, depth + 1);
            else
                draft_.note(
                    {}, {},
                    fmt::format("this is the file of host {}, without the @ lines for other hosts", options_.host));
            return;
        }
        if (line.starts_with('~')) {
            draft_.unsafe(place, {}, "lines that begin with ~SEQ or ~LST are left out; write them out");
            return;
        }

        if (define(line)) return;
        if (include(line, place, depth)) return;
        if (const auto replaced = replace(line); replaced != line) {
            for (const auto part : lines_of(replaced))
                take(part, place, depth + 1);
            return;
        }
        if (line.find("${_") != std::string_view::npos)
            draft_.unsafe(
                place, {},
                "keepalived takes ${_ENV NAME} from its environment and draws ${_RANDOM} when it starts; write "
                "the value");

        while (!line.empty() && !has_stopped_) {
            const auto brace = find_unquoted(line, "{}");
            add_words(trim(line.substr(0, brace)), place);
            if (brace < line.size()) add_brace(line[brace], place);
            line.remove_prefix(std::min(brace + 1, line.size()));
        }
    }

    void stop(Place place) {
        has_stopped_ = true;
        draft_.unsafe(place, {}, "the file is too large or includes itself; the rest is left out");
    }

    // ---- hosts, parameters, files

    [[nodiscard]] bool is_for_this_host(std::string_view name) const {
        const bool is_negated = name.starts_with('^');
        return (name.substr(is_negated ? 1 : 0) == options_.host) != is_negated;
    }

    // "$NAME=VALUE"
    bool define(std::string_view line) {
        if (!line.starts_with('$')) return false;
        std::size_t end = 1;
        while (end < line.size() && is_name_char(line[end]))
            ++end;
        if (end == 1 || end == line.size() || line[end] != '=') return false;
        parameters_.insert_or_assign(std::string(line.substr(1, end - 1)), std::string(trim(line.substr(end + 1))));
        return true;
    }

    [[nodiscard]] std::optional<std::string> value_of(std::string_view name) const {
        if (const auto found = parameters_.find(name); found != parameters_.end()) return found->second;
        if (name == "_PWD") return folder_.empty() ? "." : folder_.substr(0, folder_.size() - 1);
        if (name == "_INSTANCE") return options_.host;
        if (name == "_HASH") return "#";
        if (name == "_BANG") return "!";
        return std::nullopt;
    }

    // Replaces ${NAME}, and $NAME before a blank. An undefined name stays.
    [[nodiscard]] std::string replace(std::string_view line) const {
        std::string replaced;
        while (!line.empty()) {
            const auto dollar = std::min(line.find('$'), line.size());
            replaced += line.substr(0, dollar);
            line.remove_prefix(dollar);
            if (line.empty()) break;

            const bool has_braces = line.substr(1).starts_with('{');
            std::size_t end = has_braces ? 2 : 1;
            while (end < line.size() && is_name_char(line[end]))
                ++end;
            const auto name = line.substr(has_braces ? 2 : 1, end - (has_braces ? 2 : 1));
            const bool is_closed = has_braces ? end < line.size() && line[end] == '}'
                                              : end == line.size() || line[end] == ' ' || line[end] == '\t';

            const auto value =
                is_closed && !name.empty() && replaced.size() < kMaxBytes ? value_of(name) : std::nullopt;
            if (has_braces && is_closed) ++end;
            replaced += value ? std::string_view(*value) : line.substr(0, end);
            line.remove_prefix(end);
        }
        return replaced;
    }

    // Handles an include line; false: the line is something else. As in keepalived, a missing file is skipped.
    bool include(std::string_view line, Place place, std::size_t depth) {
        constexpr std::array<std::string_view, 6> kWords{"include",  "includer", "includem",
                                                         "includew", "includeb", "includea"};
        const auto blank = line.find_first_of(" \t");
        if (blank == std::string_view::npos || std::ranges::find(kWords, line.substr(0, blank)) == kWords.end())
            return false;

        const std::string pattern(trim(line.substr(blank)));
        const auto path = pattern.starts_with('/') ? pattern : folder_ + pattern;
        const auto found = options_.read_files ? options_.read_files(path) : std::vector<SourceFile>();
        if (found.empty())
            draft_.unsafe(place, {}, fmt::format("the included file {} cannot be read and is left out", path));

        for (const auto& file : found) {
            ++files_;
            if (files_ > kMaxFiles || depth >= kMaxNesting) {
                stop(place);
                break;
            }
            read_file(file, depth + 1);
        }
        return true;
    }

    // ---- statements

    void add_words(std::string_view text, Place place) {
        if (text.empty()) return;
        if (auto words = split_line(text))
            open_.back()->emplace_back(std::move(*words), place);
        else
            draft_.warn(place, {}, "the line is left out: it has a quote that does not end");
    }

    // A { may be on the line after its keyword.
    void add_brace(char brace, Place place) {
        auto& statements = *open_.back();
        if (brace == '}') {
            if (open_.size() > 1)
                open_.pop_back();
            else
                draft_.note(place, {}, "a } without {");
        } else if (open_.size() > kMaxNesting) {
            stop(place);
        } else {
            if (statements.empty() || statements.back().has_block) statements.emplace_back(Words{""}, place);
            statements.back().has_block = true;
            open_.push_back(&statements.back().block);
        }
    }

    const Options& options_;
    Draft& draft_;
    std::vector<Statement> root_;
    std::vector<std::vector<Statement>*> open_;  // the innermost last
    std::map<std::string, std::string, std::less<>> parameters_;
    std::string folder_;  // the folder of the current file
    std::size_t statements_ = 0, bytes_ = 0, files_ = 0;
    bool has_stopped_ = false;
};

}  // namespace

std::optional<Words> split_escaped(std::string_view text) {
    Words words;
    bool is_in_word = false;
    char quote = '\0';
    while (!text.empty()) {
        const char c = text.front();
        text.remove_prefix(1);
        if (quote == '\0' && trim(std::string_view(&c, 1)).empty()) {
            is_in_word = false;
            continue;
        }

        if (!is_in_word) words.emplace_back();
        is_in_word = true;

        if (c == '\\' && text.empty()) return std::nullopt;
        if (quote == '\0' && (c == '"' || c == '\''))
            quote = c;
        else if (quote != '\0' && c == quote)
            quote = '\0';
        else
            words.back() += c == '\\' ? read_escape(text) : c;
    }
    return quote == '\0' ? std::optional(std::move(words)) : std::nullopt;
}

std::vector<Statement> read_blocks(const SourceFile& file, const Options& options, Draft& draft) {
    return BlockReader(options, draft).read(file);
}

}  // namespace lvs::import_from
