// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/http/http_request.hpp"

#include <algorithm>
#include <array>
#include <functional>

#include "checkers/reason.hpp"
#include "lvsd/base/text.hpp"

namespace lvs::checkers {

namespace {

constexpr std::array<std::string_view, 7> kOwn{"connection", "content-length",   "host", "keep-alive", "te",
                                               "upgrade",    "transfer-encoding"};

}  // namespace

bool is_plain(std::string_view text, bool spaces) {
    return std::all_of(text.begin(), text.end(), [spaces](char c) {
        return (c > ' ' && c != 0x7f) || (spaces && c == ' ') || (static_cast<unsigned char>(c) >= 0x80);
    });
}

std::string host_of(const Endpoint& target, std::uint16_t default_port) {
    if (target.port != default_port) return to_string(target);
    return target.address.is_v4() ? to_string(target.address) : "[" + to_string(target.address) + "]";
}

Result<HeaderFields> read_header_fields(const std::vector<std::string>& lines) {
    HeaderFields fields;
    for (const auto& line : lines) {
        const auto colon = std::min(line.find(':'), line.size());
        const auto name = std::string_view(line).substr(0, colon);
        const auto value = std::string_view(line).substr(colon);
        if (colon == line.size() || !is_plain(value, true) || !http::Fields().add(name, ""))
            return fail(std::errc::invalid_argument, "headers: expected \"Name: value\", got " + excerpt(line));

        if (std::ranges::any_of(kOwn, std::bind_front(http::is_same, name)))
            return fail(std::errc::invalid_argument, "headers: lvsd sets " + excerpt(name) + " itself; remove it" +
                                                         (http::is_same(name, "host") ? " and use the key host" : ""));
        fields.emplace_back(name, trimmed(value.substr(1)));
    }
    return fields;
}

bool has_field(const HeaderFields& fields, std::string_view name) {
    return std::ranges::any_of(fields, [name](const auto& one) { return http::is_same(one.first, name); });
}

}  // namespace lvs::checkers
