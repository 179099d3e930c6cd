// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/proxy_values.hpp"

#include <fmt/format.h>
#include <strings.h>

#include "lvsd/base/text.hpp"

namespace lvs::model {
namespace {

constexpr std::array<std::string_view, static_cast<std::size_t>(Variable::group)> kVariables{
    "client", "client_port", "client_subject", "scheme",     "host",  "authority",
    "port",   "path",        "query",          "request_id", "server"};

std::string_view take_line(std::string_view& text) {
    auto out = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(out.size() + 1, text.size()));
    if (out.ends_with('\r')) out.remove_suffix(1);
    return out;
}

// lvsd-proxy writes these headers itself.
bool is_framing_line(std::string_view line) {
    return std::ranges::any_of(std::array{"connection:", "content-length:", "transfer-encoding:", "keep-alive:"},
                               [line](std::string_view name) {
                                   return line.size() >= name.size() &&
                                          strncasecmp(line.data(), name.data(), name.size()) == 0;
                               });
}

// Reads "header:Name" and its relatives.
void read_header_variable(std::string_view text, Template::Part& part) {
    constexpr std::array<std::pair<std::string_view, Variable>, 3> kPrefixes{
        {{"header:", Variable::header},
         {"header_last:", Variable::header_last},
         {"response_header:", Variable::response_header}}};
    for (const auto& [prefix, variable] : kPrefixes) {
        if (!text.starts_with(prefix)) continue;
        part.variable = variable;
        part.name = text.substr(prefix.size());
    }
}

// The methods of crypt(5) and htpasswd(1) that read more than 8 characters and have a salt.
bool is_password_hash(std::string_view hash) {
    constexpr std::size_t kShortest = 26;
    constexpr std::array<std::string_view, 10> kMethods{"$2y$", "$2b$", "$2a$", "$y$", "$gy$",
                                                        "$7$",  "$6$",  "$5$",  "$1$", "$apr1$"};
    const auto is_used = [hash](std::string_view method) { return hash.starts_with(method); };
    return hash.size() >= kShortest && std::ranges::any_of(kMethods, is_used);
}

}  // namespace

std::optional<Rate> parse_rate(std::string_view text) {
    const auto slash = text.find('/');
    if (slash == text.npos) return std::nullopt;
    const auto requests = parse_number(text.substr(0, slash)).value_or(0);
    const std::string unit(text.substr(slash + 1));
    const auto period = parse_duration(unit.find_first_of("0123456789") == 0 ? unit : "1" + unit).value_or(Duration{});
    const bool is_valid = requests >= 1 && requests <= Rate::kMaxRequests && period >= std::chrono::milliseconds(100) &&
                          period <= std::chrono::days(1);
    return is_valid ? std::optional(Rate{static_cast<std::uint32_t>(requests), period}) : std::nullopt;
}

std::optional<RequestKey> parse_request_key(std::string_view text) {
    using enum RequestKey::Kind;
    if (text == "client" || text == "path") return RequestKey{text == "path" ? path : client};

    const auto word = text.substr(0, text.find(' ')), name = text.substr(std::min(word.size() + 1, text.size()));
    if (name.empty() || std::ranges::any_of(name, [](char c) { return c <= ' ' || c > '~' || c == ':' || c == '='; }))
        return std::nullopt;

    if (word == "header") return RequestKey{header, std::string(name)};
    if (word == "cookie") return RequestKey{cookie, std::string(name)};
    if (word == "query") return RequestKey{query, std::string(name)};
    return std::nullopt;
}

Result<Template> parse_template(std::string_view text) {
    Template parsed{{{}}};
    while (!text.empty()) {
        auto& part = parsed.parts.back();
        if (!text.starts_with("${")) {
            const bool is_escape = text.starts_with("$${");
            part.text.append(is_escape ? "${" : text.substr(0, 1));
            text.remove_prefix(is_escape ? 3 : 1);
            continue;
        }

        // A name that is not in kVariables gives Variable::group, which follows them in the enum.
        const auto end = text.find('}');
        const auto name = end == text.npos ? "" : text.substr(2, end - 2);
        part.variable = static_cast<Variable>(std::ranges::find(kVariables, name) - kVariables.begin());
        if (name.size() == 1 && name[0] >= '1' && name[0] <= '9') part.group = static_cast<std::uint8_t>(name[0] - '0');
        read_header_variable(name, part);
        if (part.variable == Variable::group && part.group == 0)
            return fail(
                std::errc::invalid_argument,
                fmt::format("expected one of the variables ${{{}}}, ${{header:NAME}}; write \"$${{\" for \"${{\"",
                            fmt::join(kVariables, "}, ${")));

        text.remove_prefix(end + 1);
        parsed.parts.emplace_back();
    }
    return parsed;
}

std::optional<Replacement> parse_replacement(std::string_view text) {
    const auto tilde = text.find(" ~ ");
    const auto arrow = tilde == text.npos ? tilde : text.find(" =>", tilde + 3);
    if (arrow == text.npos) return std::nullopt;
    return Replacement{std::string(text.substr(0, tilde)), std::string(text.substr(tilde + 3, arrow - tilde - 3)),
                       std::string(trimmed(text.substr(arrow + 3)))};
}

Users parse_users(std::string_view text) {
    Users users;
    for (std::size_t number = 1; !text.empty(); ++number) {
        const auto line = trimmed(take_line(text));
        if (line.empty() || line.starts_with('#')) continue;

        const auto parts = split_words(line, ":");
        if (parts.size() >= 2 && is_password_hash(parts[1]))
            users.hashes.emplace(parts[0], parts[1]);
        else
            users.bad_lines.push_back(number);
    }
    return users;
}

Result<ErrorPage> parse_error_page(int error, std::string_view file, std::string_view text) {
    ErrorPage page{error, error};
    if (text.starts_with("HTTP/1.")) {
        const auto first = take_line(text);
        const auto status = parse_number(first.substr(std::min<std::size_t>(9, first.size()), 3)).value_or(0);
        if (status < 200 || status > 599 || status == 204 || status == 304)
            return fail(std::errc::invalid_argument, "its first line has no status of a response with a body");
        page.status = static_cast<int>(status);

        for (auto line = take_line(text); !line.empty(); line = take_line(text)) {
            if (!line.contains(':')) return fail(std::errc::invalid_argument, "no empty line ends its headers");
            if (!is_framing_line(line)) page.headers.emplace_back(line);
        }
    } else {
        const bool is_json = file.empty() ? text.starts_with('{') : file.ends_with(".json");
        const bool is_plain = file.empty() ? !text.starts_with('<') : file.ends_with(".txt");
        if (is_json)
            page.headers = {"Content-Type: application/json"};
        else if (is_plain)
            page.headers = {"Content-Type: text/plain"};
        else
            page.headers = {"Content-Type: text/html; charset=utf-8"};
    }

    page.body = text;
    return page;
}

}  // namespace lvs::model
