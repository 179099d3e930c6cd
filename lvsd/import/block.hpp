// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_import: parses a keepalived.conf into statements. Like keepalived, it first handles comments, quotes,
// `include`, lines for one host (@host) and parameters ($NAME).
#pragma once

#include <string>
#include <vector>

#include "lvsd/import/draft.hpp"

namespace lvs::import_from {

// A line: its words, and the statements between the braces that follow.
struct Statement {
    Words words;
    std::vector<Statement> block;
    bool has_block = false;
    Place place;

    [[nodiscard]] const std::string& word(std::size_t at) const {
        static const std::string none;
        return at < words.size() ? words[at] : none;
    }
    [[nodiscard]] const std::string& keyword() const { return word(0); }
    [[nodiscard]] const std::string& value() const { return word(1); }
};

// Text that could not be read becomes a remark of the draft.
[[nodiscard]] std::vector<Statement> read_blocks(const SourceFile& file, const Options& options, Draft& draft);

}  // namespace lvs::import_from
