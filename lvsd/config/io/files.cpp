// SPDX-License-Identifier: GPL-2.0-or-later
//
// Files that the configuration names are read together with it, because checks run in processes that cannot open
// files. A reload reads them again.
#include <fcntl.h>
#include <fmt/core.h>
#include <fnmatch.h>
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>

#include "lvsd/config/value.hpp"

namespace lvs::config {

namespace {

// Regular files only: reading a pipe or a device could block.
Result<std::string> read_regular(int file) {
    struct stat about {};
    if (fstat(file, &about) != 0) return fail_errno(errno, "");
    if (!S_ISREG(about.st_mode)) return fail(std::errc::invalid_argument, "it is not a regular file");
    std::string text;
    std::array<char, 4096> chunk{};
    for (ssize_t size = 0; (size = ::read(file, chunk.data(), chunk.size())) != 0;) {
        if (size < 0) return fail_errno(errno, "");
        text.append(chunk.data(), static_cast<std::size_t>(size));
        if (text.size() > kMaxFileSize)
            return fail(std::errc::file_too_large, fmt::format("it has more than {} bytes", kMaxFileSize));
    }
    return text;
}

}  // namespace

Result<std::string> read_text(const std::string& path) {
    errno = 0;
    std::ifstream in(path, std::ios::binary);
    if (!in) return fail_errno(errno, "");
    std::string text;
    std::array<char, 65536> chunk{};
    do {
        in.read(chunk.data(), chunk.size());
        text.append(chunk.data(), static_cast<std::size_t>(in.gcount()));
    } while (in && text.size() <= kMaxFileSize);
    if (in.bad()) return fail_errno(errno != 0 ? errno : EIO, "");
    return text;
}

std::vector<std::string> files_matching(const std::string& pattern) {
    glob_t found{};
    std::vector<std::string> out;
    if (::glob(pattern.c_str(), 0, nullptr, &found) == 0)  // sorted
        out.assign(found.gl_pathv, found.gl_pathv + found.gl_pathc);
    ::globfree(&found);
    return out;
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
        const auto text = read_text(file.path);
        return text && *text == file.text;
    });
}

Result<std::string> read_named_file(const std::string& path) {
    const int file = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (file < 0) return fail_errno(errno, "");
    auto text = read_regular(file);
    close(file);
    return text;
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
    const auto why = text                           ? fmt::format("it has more than {} bytes", max)
                     : text.error().context.empty() ? text.error().code.message()
                                                    : text.error().context;
    report.add(place, fmt::format("`{}` is {}, which cannot be read: {}", key, in_quotes(path), why));
    return nullptr;
}

void NamedFiles::read(Fields& fields, Report& report) {
    for (auto value = fields.values.begin(); value != fields.values.end();) {
        auto* file = std::get_if<FileText>(&value->second);
        if (file != nullptr) file->text = read(value->first, file->path, fields.place_of(value->first), report);
        value = file != nullptr && !file->text ? fields.values.erase(value) : std::next(value);
    }
}

}  // namespace lvs::config
