// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/import/statement.hpp"

#include <fmt/core.h>

#include <algorithm>

namespace lvs::import_from {
namespace {

constexpr std::size_t kMaxQuoted = 200;  // bytes of the input in one remark

bool has_secret(const Statement& statement) {
    const auto keyword = lower(statement.keyword());
    return keyword.find("pass") != std::string::npos || keyword == "secret" ||
           (keyword == "user" && statement.size() > 3) || statement.peek() == "auth" ||
           statement.peek(2).starts_with("AUTH") ||
           (keyword == "tcp-check" && lower(statement.peek(2)).contains("auth"));
}

std::string backquoted(const std::string& text) {
    return fmt::format("`{}{}`", text.substr(0, kMaxQuoted), text.size() > kMaxQuoted ? "..." : "");
}

}  // namespace

const std::string& Statement::peek(std::size_t at) const {
    static const std::string none;
    return at < size() ? words_[at] : none;
}

const std::string& Statement::take(std::size_t at) const {
    if (at < size()) is_taken_[at] = true;
    return peek(at);
}

bool Statement::take_if(std::size_t at, std::string_view word) const {
    if (at >= size() || words_[at] != word) return false;
    is_taken_[at] = true;
    return true;
}

void Statement::take_all() const {
    is_taken_.assign(size(), true);
    for (const auto& inner : block)
        inner.take_all();
}

std::string Statement::text() const {
    std::string out = keyword();
    if (has_secret(*this)) return backquoted(size() > 1 ? out + " ..." : out);
    for (std::size_t i = 1; i < size(); ++i)
        out += " " + words_[i];
    return backquoted(out);
}

void Scope::report_loss(const Statement& statement, const std::string& text) const {
    if (draft_->may_protect != nullptr && draft_->may_protect(statement))
        unsafe(statement.place, text);
    else
        warn(statement.place, text);
}

void Scope::drop(const Statement& statement, bool matters, std::string text) const {
    statement.take_all();
    if (matters)
        report_loss(statement, text);
    else
        note(statement.place, std::move(text));
}

void Scope::ignore(const Statement& statement, std::string_view why) const {
    const auto text = statement.text();
    if (text.find("${") != std::string::npos)
        leave_out(statement, why);  // keepalived may know the value
    else
        drop(statement, false, fmt::format("keepalived ignores {}: {}", text, why));
}

void Scope::leave_out(const Statement& statement, std::string_view why) const {
    drop(statement, true, fmt::format("{} is left out: {}", statement.text(), why));
}

Duration Scope::fit(Duration value, Duration least, Duration max, const Statement& source) const {
    const auto out = std::clamp(value, least, max);
    if (out != value)
        warn(source.place, fmt::format("{}: the limit of lvsd is {}", source.text(), lvs::to_string(out)));
    return out;
}

std::int64_t Scope::fit(std::int64_t value, std::int64_t least, std::int64_t max, const Statement& source) const {
    const auto out = std::clamp(value, least, max);
    if (out != value) warn(source.place, fmt::format("{}: the limit of lvsd is {}", source.text(), out));
    return out;
}

void report_untaken(const std::vector<Statement>& statements, Draft& draft) {
    for (const auto& statement : statements) {
        if (!statement.is_taken(0)) {
            Scope(draft).drop(statement, true, fmt::format("{} is left out", statement.text()));
            continue;
        }

        std::string rest;
        for (std::size_t i = 1; i < statement.size(); ++i)
            if (!statement.is_taken(i)) rest += " " + statement.peek(i);
        if (!rest.empty())
            Scope(draft).report_loss(
                statement,
                fmt::format("{} of {} is left out", has_secret(statement) ? "a word" : backquoted(rest.substr(1)),
                            statement.text()));
        report_untaken(statement.block, draft);
    }
}

}  // namespace lvs::import_from
