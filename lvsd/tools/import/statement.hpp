// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_import: the words of the input, and the account of their use. All formats become Statements.
//
// A word leaves the account in two ways only. A translation takes it, or a Scope drops its statement, which always adds
// a remark. report_untaken() turns every other word into a LOOK. So a translation that does not know an argument, or
// cannot parse it, only has to leave it alone. Statements cannot be copied: a copy would have an account of its own.
// The LOOK for a lost word makes the result unsafe if Draft::may_protect says so.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "lvsd/tools/import/draft.hpp"

namespace lvs::import_from {

// A line: its words, and the statements between the braces that follow. Word 0 is the keyword. A word that does not
// exist is empty.
class Statement {
public:
    Statement(Words words, Place where) : place(where), words_(std::move(words)), is_taken_(words_.size()) {}
    Statement(Statement&&) = default;
    Statement& operator=(Statement&&) = default;

    [[nodiscard]] std::size_t size() const { return words_.size(); }

    // Returns a word, and leaves it in the account. The text is empty behind the last word.
    [[nodiscard]] const std::string& peek(std::size_t at = 1) const;

    [[nodiscard]] const std::string& keyword() const { return peek(0); }

    // Removes a word from the account, and returns it. The text is empty behind the last word. Call it only for a word
    // that reaches the result.
    const std::string& take(std::size_t at = 1) const;

    // Takes the word only if it exists and equals `word`. Returns whether it has taken it.
    bool take_if(std::size_t at, std::string_view word) const;

    // Returns true if the word has left the account, or does not exist.
    [[nodiscard]] bool is_taken(std::size_t at) const { return at >= size() || is_taken_[at]; }

    // Returns the line in backquotes for a remark, cut to 200 bytes. A line with a password gives only its keyword.
    [[nodiscard]] std::string text() const;

    Place place;
    std::vector<Statement> block;
    bool has_block = false;

private:
    friend class Scope;
    void take_all() const;

    Words words_;
    mutable std::vector<bool> is_taken_;
};

// The part of the result that remarks are about.
class Scope {
public:
    explicit Scope(Draft& draft, Target target = {}) : draft_(&draft), target_(std::move(target)) {}

    // Returns the scope of this key in the same table.
    [[nodiscard]] Scope at(std::string key) const { return Scope(*draft_, {target_.table, std::move(key)}); }

    // These add a remark about this part of the result; Draft describes the three kinds. They take no word.
    void note(Place place, std::string text) const { draft_->note(place, target_, std::move(text)); }
    void warn(Place place, std::string text) const { draft_->warn(place, target_, std::move(text)); }
    void unsafe(Place place, const std::string& text) const { draft_->unsafe(place, target_, text); }

    // Calls unsafe() if the statement may protect something, and warn() otherwise. It takes no word.
    void report_loss(const Statement& statement, const std::string& text) const;

    // Takes all words of the statement and of its block, and adds `text`: by report_loss() if it matters, else as a
    // note.
    void drop(const Statement& statement, bool matters, std::string text) const;

    // Drops a statement that keepalived ignores, too, with a note. If it has a parameter "${", it calls leave_out().
    void ignore(const Statement& statement, std::string_view why) const;

    // Drops the statement with the LOOK "STATEMENT is left out: WHY". That is unsafe if the statement may protect
    // something.
    void leave_out(const Statement& statement, std::string_view why) const;

    // Returns the nearest value within lvsd's limits, with a LOOK if that is another value. No number of the
    // input is limited or rounded in any other way; tests/unit/tools/import/limits_test.cpp searches for one that is.
    [[nodiscard]] Duration fit(Duration value, Duration least, Duration max, const Statement& source) const;
    [[nodiscard]] std::int64_t fit(std::int64_t value, std::int64_t least, std::int64_t max,
                                   const Statement& source) const;

private:
    Draft* draft_;
    Target target_;
};

// Adds a LOOK for each statement with words that nothing has taken.
void report_untaken(const std::vector<Statement>& statements, Draft& draft);

}  // namespace lvs::import_from
