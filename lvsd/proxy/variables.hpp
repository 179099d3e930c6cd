// SPDX-License-Identifier: GPL-2.0-or-later
//
// The variables of a request in headers, redirects and rewritten paths. Pure.
#pragma once

#include "lvsd/base/regex.hpp"
#include "lvsd/config/model/proxy_values.hpp"
#include "lvsd/net/http/message.hpp"

namespace lvs::proxy {

// The values of the variables for one request. Each text is valid in a header.
struct Variables {
    std::string_view client{}, client_subject{}, scheme{}, host{}, authority{};
    std::string_view target{};  // the path and the query
    std::string_view server{};
    std::uint16_t client_port = 0, port = 0;
    std::uint64_t request = 0;  // see request_id()
    const Regex::Groups* groups = nullptr;
    const http::Head *request_head = nullptr, *response_head = nullptr;  // as they have arrived; null: no headers
};

// Returns ${request_id} for the request with this number: 32 hexadecimal digits.
[[nodiscard]] std::string request_id(std::uint64_t request);

// Appends the text to `out`, with the values in place of its variables.
void expand(std::string& out, const model::Template& text, const Variables& variables);

// `strip_prefix` or `rewrite` of a route.
class PathRewrite {
public:
    PathRewrite(const model::PathChange& change, bool has_regex);

    // Returns the new target. `matched`: the bytes of the path that the route's prefix or exact path covers.
    // Returns nullopt if the new path would have a dot segment, if normalise_path() refuses it, or if the target would
    // have a space or "#".
    [[nodiscard]] std::optional<std::string> apply(const Variables& variables, std::size_t matched,
                                                   bool merges_slashes) const;

private:
    model::Template text_;
    bool replaces_all_;
};

}  // namespace lvs::proxy
