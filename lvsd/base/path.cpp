// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/path.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>

namespace lvs {
namespace {

// The byte of the escape with which `text` begins.
std::optional<char> escaped_byte(std::string_view text) {
    std::uint8_t out = 0;
    if (text.size() < 3 || text[0] != '%') return std::nullopt;
    const auto* end = text.data() + 3;
    return std::from_chars(text.data() + 1, end, out, 16).ptr == end ? std::optional(static_cast<char>(out))
                                                                     : std::nullopt;
}

bool is_unreserved(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("-._~").contains(c);
}

// Removes the first slash and the segment after it from the path, and returns the segment.
std::string_view take_segment(std::string_view& path) {
    const auto out = path.substr(1, path.find('/', 1) - 1);
    path.remove_prefix(out.size() + 1);
    return out;
}

std::string without_dots(std::string_view path, bool merges_slashes) {
    std::string out;
    while (!path.empty()) {
        const auto segment = take_segment(path);
        if (segment == ".." && !out.empty()) out.erase(out.rfind('/'));
        const bool vanishes = segment == "." || segment == ".." || (segment.empty() && (merges_slashes || out.empty()));
        if (!vanishes || path.empty()) out.append(1, '/').append(vanishes ? "" : segment);
    }
    return out;
}

// %00 ends the path for some servers, and IIS decodes %uXXXX.
bool has_forbidden_escape(std::string_view path) {
    for (auto at = path.find('%'); at != path.npos; at = path.find('%', at + 1)) {
        const auto rest = path.substr(at + 1, 5);
        const bool is_wide = rest.size() == 5 && (rest[0] == 'u' || rest[0] == 'U') &&
                             rest.find_first_not_of("0123456789abcdefABCDEF", 1) == rest.npos;
        if (is_wide || rest.starts_with("00")) return true;
    }
    return false;
}

bool may_be_written(char c) {
    return c > ' ' && c <= '~' && c != '%' && c != '?' && c != '#';
}

std::string decoded_if(std::string_view path, bool (*decodes)(char)) {
    std::string out;
    for (std::size_t i = 0; i < path.size(); ++i) {
        const auto byte = escaped_byte(path.substr(i));
        const bool is_decoded = byte && decodes(*byte);
        out += is_decoded ? *byte : path[i];
        if (is_decoded) i += 2;
    }
    return out;
}

// Percent signs that begin no escape, as in "/sale-100%".
std::size_t count_bare_percents(std::string_view path) {
    std::size_t out = 0;
    for (auto at = path.find('%'); at != path.npos; at = path.find('%', at + 1))
        if (!escaped_byte(path.substr(at))) ++out;
    return out;
}

// Decodes every character that a client could have written as it is. Other escapes get capital letters.
std::string fully_decoded(std::string_view path) {
    const auto upper = [](char c) { return c >= 'a' ? static_cast<char>(c - 'a' + 'A') : c; };
    std::string out;
    for (std::size_t i = 0; i < path.size(); ++i) {
        const auto byte = escaped_byte(path.substr(i));
        const char c = byte.value_or(path[i]);
        if (byte && !may_be_written(c))
            out.append({'%', upper(path[i + 1]), upper(path[i + 2])});
        else if (c != '/' && c != '\\')
            out += c;
        else if (!out.ends_with('/'))
            out += '/';
        if (byte) i += 2;
    }
    return out;
}

std::string without_parameters(std::string_view path) {
    std::string out;
    while (!path.empty()) {
        const auto segment = take_segment(path);
        out.append(out.ends_with('/') ? "" : "/").append(segment.substr(0, segment.find(';')));
    }
    return out;
}

// The results of each single step that some server takes.
std::vector<std::string> next_readings(const std::string& path) {
    auto merged = path, with_slashes = path;
    merged.erase(std::unique(merged.begin(), merged.end(), [](char a, char b) { return a == '/' && b == '/'; }),
                 merged.end());
    std::ranges::replace(with_slashes, '\\', '/');
    std::vector readings{merged, with_slashes, without_dots(path, false)};

    if (path.starts_with("//")) {  // a parser of URLs takes the first segment for a host
        const auto end = path.find('/', path.find_first_not_of('/'));
        readings.push_back(end == path.npos ? "/" : path.substr(end));
    }

    if (path.contains(';')) {
        auto& bare = readings.emplace_back();
        for (std::string_view rest = path; !rest.empty();) {
            const auto segment = take_segment(rest);
            bare.append(1, '/').append(segment.substr(0, segment.find(';')));
        }
        readings.push_back(path.substr(0, path.find(';')));
    }

    if (!path.contains('%')) return readings;
    readings.push_back(decoded_if(path, [](char c) { return c == '.'; }));
    readings.push_back(decoded_if(path, is_unreserved));
    readings.push_back(decoded_if(path, [](char c) { return may_be_written(c) && c != '/'; }));
    readings.push_back(decoded_if(path, may_be_written));
    readings.push_back(fully_decoded(path));
    return readings;
}

}  // namespace

bool is_plain_path(std::string_view path) {
    constexpr unsigned kOdd = 1, kOddAfterSlash = 2, kSlash = 4;
    static constexpr auto kKinds = [] {
        std::array<std::uint8_t, 256> kinds{};
        kinds['%'] = kOdd;
        kinds['\\'] = kOdd;
        kinds[';'] = kOdd;
        kinds['.'] = kOddAfterSlash;
        kinds['/'] = kOddAfterSlash | kSlash;
        return kinds;
    }();

    unsigned odd = kOdd;
    for (const char c : path) {
        const unsigned kind = kKinds[static_cast<std::uint8_t>(c)];
        if ((kind & odd) != 0) return false;
        odd = kOdd | kind / (kSlash / kOddAfterSlash);
    }
    return true;
}

std::optional<std::string> normalise_path(std::string_view path, bool merges_slashes) {
    const auto decoded = decoded_if(path, is_unreserved);
    if (has_forbidden_escape(decoded) || count_bare_percents(decoded) != count_bare_percents(path)) return std::nullopt;
    auto out = without_dots(decoded, merges_slashes);
    if (out.starts_with("/\\") || std::ranges::any_of(other_readings(out), has_dot_segment)) return std::nullopt;
    return out;
}

std::vector<std::string> other_readings(std::string_view path) {
    std::vector<std::string> out;
    const auto decoded = fully_decoded(path);
    for (const auto& each : {decoded, without_parameters(decoded), fully_decoded(without_parameters(path))})
        if (each != path && std::ranges::count(out, each) == 0) out.push_back(each);
    return out;
}

std::vector<std::string> all_readings(std::string_view path) {
    constexpr std::size_t kMaxReadings = 64, kMaxBytes = 32 * 1024;
    std::vector out{std::string(path)};
    for (std::size_t i = 0; i < out.size(); ++i) {
        if (out.size() > kMaxReadings || out.size() * path.size() > kMaxBytes || has_forbidden_escape(out[i]))
            return {};
        for (auto& next : next_readings(out[i]))
            if (std::ranges::count(out, next) == 0) out.push_back(std::move(next));
    }
    return out;
}

bool has_dot_segment(std::string_view path) {
    while (!path.empty())
        if (const auto segment = take_segment(path); segment == "." || segment == "..") return true;
    return false;
}

std::string decode_query(std::string_view text) {
    std::string out;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const auto byte = escaped_byte(text.substr(i));
        out += byte.value_or(text[i] == '+' ? ' ' : text[i]);
        if (byte) i += 2;
    }
    return out;
}

}  // namespace lvs
