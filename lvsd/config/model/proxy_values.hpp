// SPDX-License-Identifier: GPL-2.0-or-later
//
// The values of proxy.hpp that have a syntax of their own. lvsd parses them to validate the file, and lvsd-proxy to use
// them.
#pragma once

#include <map>

#include "lvsd/config/model/proxy.hpp"

namespace lvs::model {

struct Rate {
    static constexpr std::uint32_t kMaxRequests = 250'000;
    std::uint32_t requests = 0;  // from 1
    Duration period{};           // from 100 ms to one day
};

// Parses "100/10s" or "5/s". Returns nothing for any other text, and for values outside the limits of Rate.
[[nodiscard]] std::optional<Rate> parse_rate(std::string_view text);

// The part of a request that `hash_by` or `rate_limit_by` names.
struct RequestKey {
    enum class Kind : std::uint8_t { client, path, header, cookie, query };
    Kind kind = Kind::client;
    std::string name{};
};

// Parses "client", "path", "header NAME", "cookie NAME" or "query NAME". Returns nothing for any other text.
[[nodiscard]] std::optional<RequestKey> parse_request_key(std::string_view text);

enum class Variable : std::uint8_t {
    client,
    client_port,
    client_subject,
    scheme,
    host,
    authority,
    port,
    path,
    query,
    request_id,
    server,
    group,  // a group of a regular expression
    header,
    header_last,
    response_header,
    none,
};

// A text with variables: "https://${host}${path}". "$${" stands for "${".
struct Template {
    struct Part {
        std::string text{};  // it comes before the variable
        Variable variable = Variable::none;
        std::uint8_t group = 0;  // from 1 to 9
        std::string name{};      // the header's
    };
    std::vector<Part> parts{};  // never empty; only the last one has no variable

    // Whether the text has no variables.
    [[nodiscard]] bool is_fixed() const { return parts.size() == 1; }

    [[nodiscard]] bool has(Variable variable) const {
        return std::ranges::count(parts, variable, &Part::variable) != 0;
    }
    [[nodiscard]] bool reads_request_headers() const { return has(Variable::header) || has(Variable::header_last); }
};

// Splits the text at its variables. Fails for an unknown variable or an unclosed "${". The context of the error lists
// the known variables.
[[nodiscard]] Result<Template> parse_template(std::string_view text);

// An item of `replace_headers`: "Name ~ regular expression => value". The value is a Template.
struct Replacement {
    std::string name, regex, value;
};

// Splits the text at " ~ " and the next " =>". Returns nothing if one is missing. It does not validate the parts.
[[nodiscard]] std::optional<Replacement> parse_replacement(std::string_view text);

// The lines "name:hash" of htpasswd(1). The first line of a name counts.
struct Users {
    std::map<std::string, std::string, std::less<>> hashes{};  // for crypt(3)
    std::vector<std::size_t> bad_lines{};                      // from 1; they have no such hash
};

// Parses the text of such a file, and skips empty lines and comments. It never fails: a line without a salted hash of a
// known method goes to `bad_lines`.
[[nodiscard]] Users parse_users(std::string_view text);

// The page for the status `error`. `file` is the path of the text; empty: the text is written in the configuration.
// A text that begins with "HTTP/1." is a whole response, as in an errorfile of HAProxy.
// Only such a text can fail: if its status allows no body, or if a line among its headers has no colon. Any other text
// becomes the body, with a Content-Type that is guessed from the file's name or the first character.
[[nodiscard]] Result<ErrorPage> parse_error_page(int error, std::string_view file, std::string_view text);

}  // namespace lvs::model
