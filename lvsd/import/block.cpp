// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/import/block.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <map>
#include <utility>

namespace lvs::import_from {
namespace {

constexpr std::size_t kMaxBytes = 32U << 20U;  // total size of all lines after parameter substitution

struct Token {
    enum class Kind { word, open, close } kind = Kind::word;
    std::string text = {};
};

bool is_name_char(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
}

char unescaped(char c) {
    return c == 'n' ? '\n' : c == 't' ? '\t' : c == 'r' ? '\r' : c;
}

std::string_view without_comment(std::string_view line) {
    char quote = '\0';
    for (std::size_t i = 0; i < line.size(); ++i) {
        const char c = line[i];
        if (quote == '\0' && (c == '#' || c == '!')) return line.substr(0, i);
        if (c == '\\' && quote != '\0')
            ++i;
        else if (quote != '\0' ? c == quote : c == '"' || c == '\'')
            quote = quote != '\0' ? '\0' : c;
    }
    return line;
}

// A brace outside quotes is a token, even without blanks around it. The braces of "${NAME}" are not.
std::vector<Token> tokens_of(std::string_view line) {
    std::vector<Token> out;
    bool in_word = false;
    char quote = '\0';
    const auto add = [&](char c) {
        if (!in_word) out.emplace_back();
        in_word = true;
        out.back().text += c;
    };
    for (std::size_t i = 0; i < line.size(); ++i) {
        const char c = line[i];
        if (quote != '\0' && c == '\\' && i + 1 < line.size()) {
            add(unescaped(line[++i]));
        } else if (quote != '\0' ? c == quote : c == '"' || c == '\'') {
            quote = quote != '\0' ? '\0' : c;
            if (!in_word) out.emplace_back();  // "" is a word, too
            in_word = true;
        } else if (quote != '\0') {
            add(c);
        } else if (c == '$' && i + 1 < line.size() && line[i + 1] == '{') {
            const auto end = std::min(line.find('}', i), line.size() - 1);
            for (; i < end; ++i)
                add(line[i]);
            add(line[i]);
        } else if (c == '{' || c == '}') {
            out.push_back({c == '{' ? Token::Kind::open : Token::Kind::close});
            in_word = false;
        } else if (trim(std::string_view(&c, 1)).empty()) {
            in_word = false;
        } else {
            add(c);
        }
    }
    return out;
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
            const auto part = trim(without_comment(text));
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
        folder_ = outer;
    }

    // `depth` counts nested includes and nested parameter substitutions.
    void take(std::string_view line, Place place, std::size_t depth) {
        line = trim(line);
        if (line.empty() || has_stopped_) return;
        bytes_ += line.size();
        if (++statements_ > kMaxStatements || bytes_ > kMaxBytes || depth > kMaxNesting) return stop(place);
        if (line.starts_with('@')) {
            const auto blank = std::min(line.find_first_of(" \t"), line.size());
            return is_for_this_host(line.substr(1, blank - 1)) ? take(line.substr(blank), place, depth) : void();
        }
        if (line.starts_with('~')) {
            draft_.warn(place, {}, "lines that begin with ~SEQ or ~LST are left out; write them out");
            return;
        }
        if (define(line)) return;
        if (include(line, place, depth)) return;
        if (const auto replaced = replace(line); replaced != line) {
            for (const auto part : lines_of(replaced))
                take(part, place, depth + 1);
            return;
        }
        for (auto& token : tokens_of(line))
            add(std::move(token), place);
        is_in_statement_ = false;
    }

    void stop(Place place) {
        has_stopped_ = true;
        draft_.warn(place, {}, "the file is too large or includes itself; the rest is left out");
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
        return std::nullopt;
    }

    // Replaces ${NAME}, and $NAME before a blank. An undefined name stays.
    [[nodiscard]] std::string replace(std::string_view line) const {
        std::string out;
        while (!line.empty()) {
            const auto dollar = std::min(line.find('$'), line.size());
            out += line.substr(0, dollar);
            line.remove_prefix(dollar);
            if (line.empty()) break;
            const bool has_braces = line.substr(1).starts_with('{');
            std::size_t end = has_braces ? 2 : 1;
            while (end < line.size() && is_name_char(line[end]))
                ++end;
            const auto name = line.substr(has_braces ? 2 : 1, end - (has_braces ? 2 : 1));
            const bool is_closed = has_braces ? end < line.size() && line[end] == '}'
                                              : end == line.size() || line[end] == ' ' || line[end] == '\t';
            const auto value = is_closed && !name.empty() && out.size() < kMaxBytes ? value_of(name) : std::nullopt;
            if (has_braces && is_closed) ++end;
            out += value ? std::string_view(*value) : line.substr(0, end);
            line.remove_prefix(end);
        }
        return out;
    }

    // Handles an include line; false: the line is something else. As in keepalived, a missing file is skipped.
    bool include(std::string_view line, Place place, std::size_t depth) {
        constexpr std::array<std::string_view, 6> kWords{"include",  "includer", "includem",
                                                         "includew", "includeb", "includea"};
        const auto words = split_command(line);
        if (words.size() < 2 || std::ranges::find(kWords, words.front()) == kWords.end()) return false;
        const auto path = words[1].starts_with('/') ? words[1] : folder_ + words[1];
        const auto found = options_.read_files ? options_.read_files(path) : std::vector<SourceFile>();
        if (found.empty())
            draft_.warn(place, {}, fmt::format("the included file {} cannot be read and is left out", path));
        for (const auto& file : found) {
            if (++files_ > kMaxFiles || depth >= kMaxNesting) return stop(place), true;
            read_file(file, depth + 1);
        }
        return true;
    }

    // ---- statements

    void add(Token token, Place place) {
        auto& statements = *open_.back();
        switch (token.kind) {
            case Token::Kind::word:
                if (!is_in_statement_) statements.push_back({{}, {}, false, place});
                statements.back().words.push_back(std::move(token.text));
                is_in_statement_ = true;
                return;
            case Token::Kind::open:  // may be on the line after its keyword
                if (statements.empty() || statements.back().has_block) statements.push_back({{""}, {}, false, place});
                if (open_.size() > kMaxNesting) return stop(place);
                statements.back().has_block = true;
                open_.push_back(&statements.back().block);
                break;
            case Token::Kind::close:
                if (open_.size() > 1)
                    open_.pop_back();
                else
                    draft_.note(place, {}, "a } without {");
                break;
        }
        is_in_statement_ = false;
    }

    const Options& options_;
    Draft& draft_;
    std::vector<Statement> root_;
    std::vector<std::vector<Statement>*> open_;  // the innermost last
    bool is_in_statement_ = false;
    std::map<std::string, std::string, std::less<>> parameters_;
    std::string folder_;  // the folder of the current file
    std::size_t statements_ = 0, bytes_ = 0, files_ = 0;
    bool has_stopped_ = false;
};

}  // namespace

std::vector<Statement> read_blocks(const SourceFile& file, const Options& options, Draft& draft) {
    return BlockReader(options, draft).read(file);
}

}  // namespace lvs::import_from
