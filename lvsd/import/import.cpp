// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/import/import.hpp"

#include <fmt/core.h>

#include <algorithm>

#include "lvsd/import/formats.hpp"

namespace lvs::import_from {
namespace {

// Adds lvsd's own errors and warnings about the result, as remarks and as comments at the top.
void add_complaints(const std::vector<config::Diagnostic>& diagnostics, Imported& out) {
    constexpr std::size_t kMost = 20;
    std::string head;
    for (std::size_t i = 0; i < std::min(diagnostics.size(), kMost); ++i) {
        const auto text = fmt::format("lvsd refuses the result: {}", diagnostics[i].message);
        out.remarks.push_back({"", 0, true, text});
        head += fmt::format("# LOOK: {}\n", text);
    }
    out.toml.insert(0, head);
}

}  // namespace

Format recognise(std::string_view text) {
    for (const auto line : lines_of(text)) {
        const auto content = trim(line);
        if (content.empty() || content.starts_with('#')) continue;
        if (content.starts_with('-')) return Format::ipvsadm;
        const auto word = lower(content.substr(0, content.find_first_of(" \t={")));
        const bool is_assignment = trim(content.substr(word.size())).starts_with('=');
        if (is_assignment && !word.starts_with('$')) return Format::ldirectord;
        return Format::keepalived;
    }
    return Format::keepalived;
}

std::string to_string(const Remark& remark) {
    if (remark.line == 0) return remark.file.empty() ? remark.text : fmt::format("{}: {}", remark.file, remark.text);
    return fmt::format("{}:{}: {}", remark.file, remark.line, remark.text);
}

bool Imported::needs_review() const {
    return !is_valid || !is_recognised || std::ranges::any_of(remarks, &Remark::matters);
}

Imported import_text(Format format, const SourceFile& file, std::span<const KindSpec> kinds, const Options& options) {
    Draft draft;
    std::vector<Statement> statements;
    switch (format) {
        case Format::keepalived:
            statements = import_keepalived(file, options, draft);
            break;
        case Format::ldirectord:
            statements = import_ldirectord(file, draft);
            break;
        case Format::ipvsadm:
            statements = import_ipvsadm(file, draft);
            break;
    }
    report_untaken(statements, draft);
    Imported out{as_utf8(config::print_brief(draft.config, kinds, draft.comments())), draft.remarks()};
    const auto read = config::parse(out.toml, "lvsd.toml", kinds);
    out.is_valid = read.config.has_value();
    out.is_recognised = draft.is_recognised;
    add_complaints(read.diagnostics, out);
    return out;
}

}  // namespace lvs::import_from
