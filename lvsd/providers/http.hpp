// SPDX-License-Identifier: GPL-2.0-or-later
//
// The GET requests that the sources make, and their results. io/http_connection.hpp carries them out.
#pragma once

#include <map>
#include <string>

#include "lvsd/providers/names.hpp"

namespace lvs::providers {

inline constexpr std::size_t kMaxDocument = std::size_t{32} << 20U;  // bytes of a file, a response or an event
inline constexpr Duration kRetryPause = std::chrono::seconds(2);

struct HttpRequest {
    std::string path{};                                // it follows the path of the provider's URL
    std::string query{};                               // the query of the provider's URL follows it
    Duration head_timeout = std::chrono::seconds(30);  // from the request to the head of its response
    Duration body_timeout = std::chrono::seconds(30);  // from there to the end of the body
};

struct HttpResult {
    int status = 0;                               // 0: no head of a response has come
    std::map<std::string, std::string> fields{};  // their names are in lower case
    std::string body{};
    std::string problem{};  // empty: the status is 200, and the body is whole. It quotes no URL and no response.
};

// Returns the token in the text of a `token_file`, without the white space around it. It is empty if there is no file.
// Fails if the file has no token, or more than one word. The error quotes nothing.
[[nodiscard]] Result<std::string> parse_token(const FileText& file);

// Returns the bytes of the request in HTTP/1.1. `token` may be empty.
[[nodiscard]] std::string print_request(const Url& url, const std::string& token, const HttpRequest& request);

// Returns the problem of a response whose status is not 200.
[[nodiscard]] std::string describe_status(int status);

// Returns the text with escapes, as a value in a query (RFC 3986 2.1).
[[nodiscard]] std::string escape_value(std::string_view text);

}  // namespace lvs::providers
