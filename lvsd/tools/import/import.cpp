// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/import/import.hpp"

#include <fmt/core.h>

#include <algorithm>

#include "lvsd/tools/import/formats.hpp"
#include "lvsd/tools/import/mail.hpp"

namespace lvs::import_from {
namespace {

// Adds lvsd's own errors and warnings about the result, as remarks and as comments at the top.
void add_complaints(const std::vector<config::Diagnostic>& diagnostics, Imported& out) {
    constexpr std::size_t kMax = 20;
    std::string head;
    for (std::size_t i = 0; i < std::min(diagnostics.size(), kMax); ++i) {
        const auto text = fmt::format("lvsd refuses the result: {}", diagnostics[i].message);
        out.remarks.push_back({"", 0, true, text});
        head += fmt::format("# LOOK: {}\n", text);
    }
    out.toml.insert(0, head);
}

std::vector<Statement> translate(Format format, const SourceFile& file, const Options& options, Draft& draft) {
    draft.may_protect = format == Format::haproxy ? may_protect_in_haproxy : nullptr;
    if (format == Format::keepalived) draft.may_protect = may_protect_in_keepalived;

    if (format == Format::keepalived) return import_keepalived(file, options, draft);
    if (format == Format::haproxy) return import_haproxy(file, options, draft);
    return format == Format::ldirectord ? import_ldirectord(file, draft) : import_ipvsadm(file, draft);
}

}  // namespace

Format recognise(std::string_view text) {
    for (const auto line : lines_of(text)) {
        const auto content = trim(line);
        if (content.empty() || content.starts_with('#')) continue;
        if (content.starts_with('-')) return Format::ipvsadm;

        const auto word = lower(content.substr(0, content.find_first_of(" \t={#")));
        if (is_among(word, "global defaults frontend backend listen resolvers peers userlist")) return Format::haproxy;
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
    return import_texts({{format, file}}, kinds, options);
}

Imported import_texts(const std::vector<std::pair<Format, SourceFile>>& files, std::span<const KindSpec> kinds,
                      Options options) {
    Draft draft;
    bool is_recognised = true;
    options.replaces_haproxy =
        std::ranges::count(files, Format::haproxy, [](const auto& each) { return each.first; }) != 0;
    for (const auto& [format, file] : files) {
        report_untaken(translate(format, file, options, draft), draft);
        is_recognised = is_recognised && draft.is_recognised;
    }
    settle_mail(draft);

    const auto read_file = [&options](const std::string& path) -> Result<std::string> {
        auto found = options.read_files ? options.read_files(path) : std::vector<SourceFile>();
        if (found.size() != 1) return fail(std::errc::no_such_file_or_directory, "");
        return std::move(found.front().text);
    };
    if (!is_utf8(config::print_brief(draft.config, kinds)))
        draft.warn({}, {}, "a value has bytes that are no UTF-8, which lvsd.toml cannot hold; each has become ?");
    Imported imported{as_utf8(config::print_brief(draft.config, kinds, draft.comments())), draft.remarks()};
    if (draft.is_unsafe()) imported.toml.insert(0, "unsafe_import = true\n");

    const auto parsed = config::parse(imported.toml, "lvsd.toml", kinds, read_file);
    imported.is_valid = parsed.config.has_value();
    imported.is_recognised = is_recognised;
    add_complaints(parsed.diagnostics, imported);
    return imported;
}

}  // namespace lvs::import_from
