// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the file to import, and the files that it includes.
#include <glob.h>

#include <cerrno>
#include <fstream>

#include "lvsd/import/import.hpp"

namespace lvs::import_from {
namespace {

constexpr std::size_t kMaxSize = 16U << 20U;

Result<std::string> read(const std::string& path) {
    errno = 0;
    std::ifstream file(path, std::ios::binary);
    std::string out;
    std::string part(65536, '\0');
    while (file.read(part.data(), static_cast<std::streamsize>(part.size())), file.gcount() > 0) {
        out.append(part, 0, static_cast<std::size_t>(file.gcount()));
        if (out.size() > kMaxSize) return fail(std::errc::file_too_large, "read " + path);
    }
    if (!file.eof()) return fail_errno(errno != 0 ? errno : EIO, "read " + path);
    return out;
}

std::vector<SourceFile> read_matching(const std::string& pattern) {
    std::vector<SourceFile> out;
    glob_t found{};
    if (::glob(pattern.c_str(), GLOB_BRACE, nullptr, &found) == 0)
        for (std::size_t i = 0; i < found.gl_pathc; ++i)
            if (auto text = read(found.gl_pathv[i])) out.push_back({found.gl_pathv[i], std::move(*text)});
    ::globfree(&found);
    return out;
}

}  // namespace

Result<Imported> import_file(const std::string& path, std::span<const KindSpec> kinds, std::string host) {
    const auto text = read(path);
    if (!text) return std::unexpected(text.error());
    return import_text(recognise(*text), {path, *text}, kinds, {std::move(host), read_matching});
}

}  // namespace lvs::import_from
