// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/ctl/draft.hpp"

#include <fmt/core.h>

#include <array>
#include <boost/json.hpp>
#include <cerrno>
#include <cstdio>
#include <filesystem>

#include "lvsd/base/io/resolved_path.hpp"
#include "lvsd/config/config.hpp"

namespace lvs::ctl {
namespace {

constexpr std::size_t kMaxDraft = 30U << 20U;  // bytes; lvsd takes a message of 32 MiB

// /dev/stdin cannot be opened if it is a socket, or a pipe of another user. It stops soon after `limit` bytes.
Result<std::string> read_input(std::size_t limit) {
    std::string out;
    std::array<char, 65536> chunk{};
    while (out.size() <= limit && std::feof(stdin) == 0) {
        out.append(chunk.data(), std::fread(chunk.data(), 1, chunk.size(), stdin));
        if (std::ferror(stdin) != 0) return fail_errno(errno, "");
    }
    return out;
}

bool is_input(const std::string& path) {
    return path == model::kStandardInput || path == "/dev/stdin";
}

Result<std::string> read_text(const std::string& path) {
    return is_input(path) ? read_input(config::kMaxFileSize) : config::read_main_file(path);
}

std::unexpected<Error> unreadable_draft(const std::string& path, const Error& error) {
    return std::unexpected(Error{error.code, fmt::format("{}: cannot be read: {}", path, reason_of(error))});
}

}  // namespace

Result<model::DraftFiles> read_plain_draft(const std::string& path) {
    const auto text = read_text(path);
    if (!text) return unreadable_draft(path, text.error());
    return model::DraftFiles{{path, *text}};
}

Result<model::DraftFiles> read_draft(const std::string& path) {
    namespace fs = std::filesystem;
    const auto text = read_text(path);
    if (!text) return unreadable_draft(path, text.error());

    if (is_input(path) || !fs::is_regular_file(path)) {
        if (text->empty()) return fail(std::errc::invalid_argument, "the input is empty; expected a configuration");
        return model::DraftFiles{{model::kStandardInput, *text}};
    }

    const auto main = fs::absolute(path).lexically_normal();
    model::DraftFiles draft{{main.string(), *text, config::is_restricted(path)}};
    auto bytes = text->size();
    for (const auto& pattern : config::included_patterns(*text)) {
        if (pattern.starts_with('/')) continue;
        for (const auto& included : config::files_matching(main.parent_path() / pattern)) {
            const auto more = config::read_included_file(included);
            if (!more) return unreadable_draft(included, more.error());
            bytes += more->size();
            if (bytes > kMaxDraft)
                return fail(std::errc::file_too_large,
                            fmt::format("{} and its included files have more than {} bytes", path, kMaxDraft));
            draft.push_back({included, *more, config::is_restricted(included)});
        }
    }
    return draft;
}

std::string encode_draft(const model::DraftFiles& draft) {
    boost::json::array out;
    for (const auto& file : draft)
        out.push_back({{"path", file.path}, {"text", file.text}, {"restricted", file.is_restricted}});
    return boost::json::serialize(out);
}

Result<model::DraftFiles> receive_draft() {
    boost::json::parse_options options;
    options.allow_invalid_utf8 = true;  // lvsd reports the place
    boost::system::error_code error;
    const auto files = boost::json::parse(read_input(2 * kMaxDraft).value_or(""), error, {}, options);
    if (!files.is_array() || files.as_array().empty())
        return fail(std::errc::bad_message, "the file has not arrived over SSH");

    model::DraftFiles draft;
    for (const auto& file : files.as_array())
        draft.push_back({std::string(file.at("path").as_string()), std::string(file.at("text").as_string()),
                         file.at("restricted").as_bool()});
    return draft;
}

}  // namespace lvs::ctl
