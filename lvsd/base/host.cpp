// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/host.hpp"

#include <algorithm>

#include "lvsd/base/base.hpp"

namespace lvs {
namespace {

constexpr bool is_decimal(char c) {
    return c >= '0' && c <= '9';
}

constexpr bool is_name_char(char c) {
    return (c >= 'a' && c <= 'z') || is_decimal(c) || c == '-' || c == '_' || c == '.';
}

bool is_port(std::string_view text) {
    return text.size() <= 5 && std::ranges::all_of(text, is_decimal);
}

// "[2001:db8::1]:443" -> "[2001:db8::1]"
std::optional<std::string> plain_literal(std::string_view text) {
    const auto end = text.find(']');
    if (end == std::string_view::npos) return std::nullopt;
    const auto rest = text.substr(end + 1);
    if (!rest.empty() && (rest.front() != ':' || !is_port(rest.substr(1)))) return std::nullopt;
    const auto address = IpAddress::parse(text.substr(1, end - 1));
    if (!address || !address->is_v6()) return std::nullopt;
    return '[' + to_string(*address) + ']';
}

}  // namespace

std::optional<std::string> normalise_host(std::string_view text) {
    if (text.starts_with('[')) return plain_literal(text);

    if (const auto colon = text.find(':'); colon != std::string_view::npos) {
        if (colon == 0 || !is_port(text.substr(colon + 1))) return std::nullopt;
        text = text.substr(0, colon);
    }
    if (text.ends_with('.')) {
        text.remove_suffix(1);
        if (text.empty()) return std::nullopt;
    }
    if (text.size() > kMaxHost) return std::nullopt;

    std::string host(text);
    for (char& c : host)
        if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    const bool is_good = std::ranges::all_of(host, is_name_char) && !host.starts_with('.') && !host.ends_with('.') &&
                         host.find("..") == std::string::npos;
    return is_good ? std::optional(std::move(host)) : std::nullopt;
}

std::optional<std::string> normalise_pattern(std::string_view text) {
    const bool is_wildcard = text.starts_with("*.");
    if (is_wildcard) text.remove_prefix(2);

    const bool has_port = text.contains(':') && !text.ends_with(']');
    if (text.empty() || has_port) return std::nullopt;

    auto name = normalise_host(text);
    if (!name || (is_wildcard && name->starts_with('['))) return std::nullopt;
    return is_wildcard ? "*." + *name : name;
}

std::string wildcard_of(std::string_view host) {
    const auto dot = host.find('.');
    return dot == std::string_view::npos ? std::string(host) : std::string("*").append(host.substr(dot));
}

}  // namespace lvs
