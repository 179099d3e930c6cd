// SPDX-License-Identifier: GPL-2.0-or-later
#include <fmt/core.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <cstdlib>

#include "lvsd/base/base.hpp"

namespace lvs {

std::unexpected<Error> fail(std::errc code, std::string context) {
    return std::unexpected(Error{std::make_error_code(code), std::move(context)});
}

std::unexpected<Error> fail_errno(int error_number, std::string context) {
    return std::unexpected(Error{std::error_code(error_number, std::generic_category()), std::move(context)});
}

std::unexpected<Error> fail_in(std::string_view context, const Error& inner) {
    return std::unexpected(Error{inner.code, fmt::format("{}: {}", context, inner.context)});
}

std::string to_string(const Error& error) {
    if (!error.code) return error.context;
    return fmt::format("{}: {}", error.context, error.code.message());
}

void assertion_failed(const char* expression, const char* file, int line) {
    std::fprintf(stderr, "%s:%d: assertion failed: %s\n", file, line, expression);
    std::abort();
}

std::optional<std::uint64_t> parse_number(std::string_view text) {
    std::uint64_t value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error != std::errc{} || end != text.data() + text.size() || text.empty()) return std::nullopt;
    return value;
}

std::vector<std::string_view> lines_of(std::string_view text) {
    std::vector<std::string_view> out;
    while (!text.empty()) {
        const auto end = std::min(text.find('\n'), text.size());
        out.push_back(text.substr(0, end));
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return out;
}

bool is_shortage(int error_number) {
    switch (error_number) {
        case EMFILE:
        case ENFILE:
        case ENOMEM:
        case ENOBUFS:
        case EADDRNOTAVAIL:
            return true;
        default:
            return false;
    }
}

}  // namespace lvs
