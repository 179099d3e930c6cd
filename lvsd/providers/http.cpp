// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/http.hpp"

#include <fmt/core.h>

#include <cctype>

#include "lvsd/base/printable.hpp"
#include "lvsd/base/text.hpp"
#include "lvsd/base/version.hpp"

namespace lvs::providers {

Result<std::string> parse_token(const FileText& file) {
    if (!file.text) return "";

    const auto words = split_words<std::string>(*file.text, " \t\r\n");
    if (words.size() != 1 || printable(words.front(), words.front().size()) != words.front())
        return std::unexpected(Error{{}, "`token_file` must have one word of printable ASCII"});
    return words.front();
}

std::string print_request(const Url& url, const std::string& token, const HttpRequest& request) {
    auto target = url.path;
    if (target.ends_with('/') && !request.path.empty()) target.pop_back();
    target += request.path;
    if (target.empty()) target = "/";

    if (!request.query.empty()) target += '?' + request.query;
    if (!url.query.empty()) target += (request.query.empty() ? '?' : '&') + url.query;

    auto text = fmt::format("GET {} HTTP/1.1\r\nHost: {}\r\n", target, url.authority);
    text += fmt::format("User-Agent: lvsd/{}\r\nAccept: application/json\r\n", kVersion);
    if (!token.empty()) text += fmt::format("Authorization: Bearer {}\r\n", token);
    return text + "\r\n";
}

std::string describe_status(int status) {
    auto problem = fmt::format("the response has the status {}", status);
    if (status == 401) problem += "; it needs a valid token";
    if (status == 403) problem += "; the token is unknown or lacks a right";
    if (status / 100 == 3) problem += "; lvsd follows no redirect";
    return problem;
}

std::string escape_value(std::string_view text) {
    std::string escaped;
    for (const char c : text) {
        if (std::isalnum(static_cast<unsigned char>(c)) != 0)
            escaped += c;
        else
            escaped += '%' + to_hex({&c, 1});
    }
    return escaped;
}

}  // namespace lvs::providers
