// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/route_match.hpp"

#include <fmt/format.h>

#include <cctype>

#include "lvsd/base/hash.hpp"
#include "lvsd/base/host.hpp"
#include "lvsd/base/text.hpp"

namespace lvs::model {
namespace {

using Texts = std::vector<std::string>;

// Whether each item of `narrow` has one in `wide` that covers it.
bool covers_all(const auto& wide, const auto& narrow, auto covers) {
    return std::ranges::all_of(narrow, [&](const auto& inner) {
        return std::ranges::any_of(wide, [&](const auto& outer) { return covers(outer, inner); });
    });
}

// For a list of alternatives, in which an empty list allows everything.
bool allows_all(const Texts& wide, const Texts& narrow, auto covers) {
    return wide.empty() || (!narrow.empty() && covers_all(wide, narrow, covers));
}

bool covers_host(const std::string& outer, const std::string& inner) {
    return outer.empty() || outer == inner || (outer.starts_with('*') && inner.ends_with(outer.substr(1)));
}

bool includes_paths(const RouteMatch& wide, const RouteMatch& narrow) {
    const auto folded = [&wide](std::string text) {
        if (wide.ignores_case) std::ranges::transform(text, text.begin(), [](char c) { return std::tolower(c); });
        return text;
    };
    const auto fits_case = [&](const std::string& text) {
        return wide.ignores_case || !narrow.ignores_case ||
               std::ranges::none_of(text, [](unsigned char c) { return std::isalpha(c); });
    };

    const auto covers_path = [&](const PathPattern& outer, const PathPattern& inner) {
        const auto a = folded(outer.text), b = folded(inner.text);
        return fits_case(a) && (outer.is_exact ? inner.is_exact && a == b : b.starts_with(a));
    };
    const auto covers_suffix = [&](const std::string& outer, const std::string& inner) {
        return fits_case(outer) && folded(inner).ends_with(folded(outer));
    };

    return covers_all(path_patterns(wide), path_patterns(narrow), covers_path) &&
           allows_all(wide.suffixes, narrow.suffixes, covers_suffix) &&
           (wide.regex.empty() || (wide.regex == narrow.regex && wide.ignores_case == narrow.ignores_case));
}

}  // namespace

std::vector<std::string> host_patterns(const RouteMatch& match) {
    auto out = match.passes_tls() ? match.snis : match.hosts;
    for (auto& each : out)
        if (each == "*")
            each.clear();
        else if (match.exact_host)
            each.erase(std::min(each.find(':', each.starts_with('[') ? each.find(']') : 0), each.size()));
    if (out.empty()) out.emplace_back();
    return out;
}

std::vector<PathPattern> path_patterns(const RouteMatch& match) {
    std::vector<PathPattern> out;
    for (const auto& each : match.paths)
        out.push_back({each == "/" ? "" : each, !each.ends_with('/')});
    for (const auto& each : match.exact_paths)
        out.push_back({each, true});
    for (const auto& each : match.prefixes)
        out.push_back({each == "/" ? "" : each, false});
    if (out.empty()) out.emplace_back();
    return out;
}

std::size_t count_conditions(const RouteMatch& match) {
    const auto given = {!match.suffixes.empty(), !match.regex.empty(), !match.methods.empty(), match.clients.is_given(),
                        match.exact_host};
    return static_cast<std::size_t>(std::ranges::count(given, true)) + match.headers.size() + match.query.size() +
           match.servers_up.size();
}

Precedence precedence_of(const RouteMatch& match, std::string_view host, const PathPattern& path) {
    return {.priority = match.priority,
            .host = host.empty() || host.starts_with('*') ? host.size() : 2 * kMaxHost,
            .is_exact = path.is_exact,
            .path = path.text.size(),
            .conditions = count_conditions(match),
            .names_path = !match.paths.empty() || !match.prefixes.empty()};
}

Condition parse_condition(std::string_view text, char equals) {
    const auto end = std::min(text.find(equals), text.find(" ~ "));
    Condition out{std::string(text.substr(0, end))};
    if (end == text.npos) return out;
    out.test = text[end] == equals ? Condition::Test::equals : Condition::Test::regex;
    out.value = text.substr(end + (text[end] == equals ? 1 : 3));
    if (text[end] == ':') out.value.erase(0, out.value.find_first_not_of(' '));
    return out;
}

std::optional<HealthCondition> parse_health_condition(std::string_view text) {
    const auto parts = split_words(text);
    if (parts.size() != 3 || (parts[1] != "<" && parts[1] != ">=")) return std::nullopt;
    const auto count = parse_number(parts[2]);
    if (!count) return std::nullopt;
    return HealthCondition{std::string(parts[0]), parts[1] == "<", *count};
}

std::string name_of(const RouteMatch& match) {
    constexpr std::size_t kLongest = 100;
    const auto& hosts = match.passes_tls() ? match.snis : match.hosts;
    auto paths = match.paths;
    for (const auto& each : match.exact_paths)
        paths.push_back(each + '$');
    for (const auto& each : match.prefixes)
        paths.push_back(each + '*');
    auto name = fmt::format("{}{}{}", hosts.empty() ? "*" : "", fmt::join(hosts, ","), fmt::join(paths, ","));
    const bool is_simple = hosts.size() <= 1 && paths.size() <= 1 && count_conditions(match) == 0;

    const auto add = [&name](std::string_view mark, const Texts& items) {
        if (!items.empty()) name += fmt::format(" {}{}", mark, fmt::join(items, ","));
    };
    add("*", match.suffixes);
    if (!match.regex.empty()) add("~", {match.regex});
    if (match.ignores_case) add("", {"(any case)"});
    if (match.exact_host) add("", {"(exact host)"});
    add("", match.methods);
    if (!match.headers.empty()) add("with ", {"header"});
    if (!match.query.empty()) add("with ", {"query"});
    add("from ", match.clients.written);
    add("while ", match.servers_up);

    if (is_simple || name.size() <= kLongest) return name;
    return fmt::format("{:.80}...{:08x}", name, hash_of(name) >> 32U);
}

bool includes(const RouteMatch& wide, const RouteMatch& narrow) {
    const auto is_exact_too = [&] { return narrow.exact_host && covers_all(wide.hosts, narrow.hosts, covers_host); };
    return covers_all(host_patterns(wide), host_patterns(narrow), covers_host) &&
           (!wide.exact_host || is_exact_too()) && includes_paths(wide, narrow) &&
           allows_all(wide.methods, narrow.methods, std::equal_to()) &&
           covers_all(narrow.headers, wide.headers, std::equal_to()) &&
           covers_all(narrow.query, wide.query, std::equal_to()) &&
           covers_all(narrow.servers_up, wide.servers_up, std::equal_to()) &&
           (!wide.clients.is_given() || wide.clients.written == narrow.clients.written ||
            (!narrow.clients.sorted.empty() && wide.clients.contains(narrow.clients)));
}

}  // namespace lvs::model
