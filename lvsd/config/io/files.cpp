// SPDX-License-Identifier: GPL-2.0-or-later
//
// Files that the configuration names are read together with it, because checks run in processes that cannot open
// files. A reload reads them again.
#include <fcntl.h>
#include <fmt/core.h>
#include <fnmatch.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>

#include "lvsd/base/io/resolved_path.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {

namespace {

// The parser shows the context of an error as its whole reason.
Result<std::string> with_reason(Result<std::string> text) {
    if (!text) text.error().context = reason_of(text.error());
    return text;
}

Result<std::string> read_again(const Sources::File& file) {
    if (file.is_named) return read_named_file(file.path);
    return file.name.empty() ? read_main_file(file.path) : read_included_file(file.path);
}

}  // namespace

Result<std::string> read_main_file(const std::string& path) {
    const Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    return with_reason(file ? read_up_to(file, kMaxFileSize + 1) : fail_errno(errno, ""));
}

Result<std::string> read_included_file(const std::string& path) {
    const auto file = open_path(path, O_RDONLY);
    return with_reason(file ? read_up_to(*file, kMaxFileSize + 1) : std::unexpected(file.error()));
}

Result<std::string> read_named_file(const std::string& path) {
    return with_reason(read_path(path, kMaxFileSize));
}

std::vector<std::string> files_matching(const std::string& pattern) {
    return paths_matching(pattern);
}

std::vector<std::string> texts_matching(const std::string& pattern, const Texts& texts) {
    std::vector<std::string> out;
    for (const auto& [path, text] : texts)
        if (::fnmatch(pattern.c_str(), path.c_str(), FNM_PATHNAME | FNM_PERIOD) == 0) out.push_back(path);
    return out;
}

bool is_restricted(const std::string& path) {
    namespace fs = std::filesystem;
    std::error_code error;
    for (auto part = fs::canonical(path, error); part.has_relative_path(); part = part.parent_path()) {
        const auto status = fs::status(part, error);
        const auto needed = fs::is_directory(status) ? fs::perms::others_exec : fs::perms::others_read;
        if ((status.permissions() & needed) == fs::perms::none) return true;
    }
    return false;
}

bool is_current(const Sources& sources) {
    if (sources.files.empty()) return false;
    for (const auto& [pattern, found] : sources.patterns)
        if (files_matching(pattern) != found) return false;
    return std::ranges::all_of(sources.files, [](const Sources::File& file) {
        const auto text = read_again(file);
        return text && *text == file.text;
    });
}

Result<NamedFiles::Text> NamedFiles::load(const std::string& path) {
    if (!read_file_) return fail(std::errc::operation_not_supported, "this configuration cannot refer to files");
    auto text = read_file_(path);
    if (!text) return std::unexpected(text.error());
    return std::make_shared<const std::string>(*std::move(text));
}

NamedFiles::Text NamedFiles::read(std::string_view key, const std::string& path, Place place, Report& report,
                                  std::size_t max) {
    const auto found = known_.find(path);
    const auto& text = found != known_.end() ? found->second : known_.emplace(path, load(path)).first->second;
    if (text && (*text)->size() <= max) return *text;

    std::string why;
    if (text)
        why = fmt::format("it has more than {} bytes", max);
    else
        why = text.error().context.empty() ? text.error().code.message() : text.error().context;
    report.add(place, fmt::format("`{}` is {}, which cannot be read: {}", key, in_quotes(path), why));
    return nullptr;
}

void NamedFiles::read(Fields& fields, Report& report) {
    const auto limit_for = [](std::string_view key) {
        return key.ends_with("password_file") ? kMaxNamedFile : kMaxPemFile;
    };
    auto& values = fields.values.edit();
    for (auto value = values.begin(); value != values.end();) {
        auto* file = std::get_if<FileText>(&value->second);
        if (file != nullptr)
            file->text = read(value->first, file->path, fields.place_of(value->first), report, limit_for(value->first));
        value = file != nullptr && !file->text ? values.erase(value) : std::next(value);
    }
}

}  // namespace lvs::config
