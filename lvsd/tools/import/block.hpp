// SPDX-License-Identifier: GPL-2.0-or-later
//
// Private to lvs_import: parses a keepalived.conf into statements. Like keepalived, it first handles comments, quotes,
// `include`, lines for one host (@host) and parameters ($NAME).
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "lvsd/tools/import/statement.hpp"

namespace lvs::import_from {

// Returns the top-level statements of the file and of those that it includes. It never fails: text that cannot be read
// becomes a remark of the draft.
[[nodiscard]] std::vector<Statement> read_blocks(const SourceFile& file, const Options& options, Draft& draft);

// Splits as keepalived splits commands: both kinds of quotes join, and a backslash begins an escape sequence of C.
// Returns nullopt if a quote stays open.
[[nodiscard]] std::optional<Words> split_escaped(std::string_view text);

}  // namespace lvs::import_from
