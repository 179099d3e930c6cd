// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/import/haproxy/request_set.hpp"

#include <fmt/format.h>

#include <utility>

#include "lvsd/tools/import/text.hpp"

namespace lvs::import_from::haproxy {
namespace {

using model::RouteMatch;

void add_new(Words& list, const std::string& item) {
    if (std::ranges::count(list, item) == 0) list.push_back(item);
}

bool has_paths(const RouteMatch& match) {
    return !match.exact_paths.empty() || !match.prefixes.empty();
}

// The narrower item of each pair in which one covers the other.
Words narrower(const Words& a, const Words& b, auto covers) {
    Words out;
    for (const auto& one : a)
        for (const auto& other : b)
            if (covers(one, other) || covers(other, one)) add_new(out, covers(one, other) ? other : one);
    return out;
}

bool covers_host(const std::string& outer, const std::string& inner) {
    return outer == inner || (outer.starts_with('*') && inner.ends_with(outer.substr(1)));
}

bool narrow_hosts(RouteMatch& match, const RouteMatch& other) {
    const auto narrow = [](Words& own, const Words& theirs) {
        if (theirs.empty()) return true;
        own = own.empty() ? theirs : narrower(own, theirs, covers_host);
        return !own.empty();
    };

    if (match.hosts.empty() || other.hosts.empty() || match.exact_host == other.exact_host) {
        match.exact_host |= other.exact_host;
        return narrow(match.hosts, other.hosts) && narrow(match.snis, other.snis);
    }

    auto exact = match.exact_host ? match : other;
    const auto loose = match.exact_host ? other.hosts : match.hosts;
    match.hosts.clear();
    for (const auto& host : std::exchange(exact.hosts, {})) {
        const auto name = model::host_patterns({.hosts = {host}, .exact_host = true}).front();
        for (const auto& each : narrower({name}, loose, covers_host))
            add_new(match.hosts, each + host.substr(name.size()));
    }
    match.exact_host = true;
    return !match.hosts.empty();
}

std::string paths_as_regex(const RouteMatch& match) {
    Words patterns;
    for (const auto& path : path_patterns(match))
        patterns.push_back(regex_for(path.text) + (path.is_exact ? "$" : ""));
    return any_of("^", patterns, "", match.ignores_case);
}

std::string suffixes_as_regex(const RouteMatch& match) {
    Words patterns;
    std::ranges::transform(match.suffixes, std::back_inserter(patterns), regex_for);
    return any_of("", patterns, "$", match.ignores_case);
}

bool narrow_paths(RequestSet& set, const RouteMatch& other) {
    auto& own = set.match;
    if (!has_paths(own) && own.suffixes.empty()) own.ignores_case = other.ignores_case;
    const bool has_same_case = own.ignores_case == other.ignores_case;

    if (!other.suffixes.empty()) {
        if (has_same_case && own.suffixes.empty())
            own.suffixes = other.suffixes;
        else if (own.suffixes != other.suffixes || (!other.ignores_case && own.ignores_case))
            add_new(set.regexes, suffixes_as_regex(other));
    }
    if (!has_paths(other)) return true;

    const auto covers = [folds = own.ignores_case || other.ignores_case](const model::PathPattern& outer,
                                                                         const model::PathPattern& inner) {
        const auto a = folds ? lower(outer.text) : outer.text, b = folds ? lower(inner.text) : inner.text;
        return outer.is_exact ? inner.is_exact && a == b : b.starts_with(a);
    };
    Words exact_paths, prefixes;
    for (const auto& one : path_patterns(own))
        for (const auto& theirs : path_patterns(other)) {
            if (!covers(one, theirs) && !covers(theirs, one)) continue;
            const auto& inner = covers(one, theirs) ? theirs : one;
            add_new(inner.is_exact ? exact_paths : prefixes, inner.text.empty() ? "/" : inner.text);
        }
    if (exact_paths.empty() && prefixes.empty()) return false;

    if (has_same_case)
        std::tie(own.exact_paths, own.prefixes) = std::tie(exact_paths, prefixes);
    else
        add_new(set.regexes, paths_as_regex(other));
    return true;
}

bool names_file(const model::Networks& networks) {
    return std::ranges::any_of(networks.written, [](const std::string& each) { return each.starts_with('/'); });
}

// The contents of a file can change, so only its name counts.
std::optional<NoSet> narrow_clients(model::Networks& own, const model::Networks& other) {
    if (!own.is_given()) own = other;
    if (!other.is_given() || own == other) return std::nullopt;
    if (names_file(own) || names_file(other)) return NoSet::inexpressible;

    std::vector<Prefix> both;
    for (const auto& one : own.sorted)
        for (const auto& theirs : other.sorted)
            if (contains(one, theirs.address) || contains(theirs, one.address))
                both.push_back(one.length > theirs.length ? one : theirs);

    own = {};
    own.add(both);
    for (const auto& each : own.sorted)
        own.written.push_back(to_string(each));
    return both.empty() ? std::optional(NoSet::empty) : std::nullopt;
}

}  // namespace

model::RouteMatch RequestSet::as_match(const std::string& first) const {
    auto combined = match;
    auto all = regexes;
    std::erase(all, first);
    if (!first.empty()) all.insert(all.begin(), first);
    for (const auto& each : all)
        combined.regex +=
            fmt::format("{}(?=.*?(?{}:{}))", combined.regex.empty() ? "^" : "", match.ignores_case ? "-i" : "", each);
    if (all.size() == 1) combined.regex = (match.ignores_case ? "(?-i)" : "") + all.front();

    const auto move_to_paths = [&combined](Words& list, bool is_prefix) {
        const auto is_plain = [is_prefix](const std::string& each) { return each.ends_with('/') == is_prefix; };
        std::ranges::copy_if(list, std::back_inserter(combined.paths), is_plain);
        std::erase_if(list, is_plain);
    };
    move_to_paths(combined.exact_paths, false);
    move_to_paths(combined.prefixes, true);
    return combined;
}

std::expected<RequestSet, NoSet> intersection(const RequestSet& a, const RequestSet& b) {
    auto both = a;
    auto& own = both.match;
    const auto& other = b.match;
    if (!narrow_hosts(own, other) || !narrow_paths(both, other)) return std::unexpected(NoSet::empty);
    if (!other.methods.empty()) {
        own.methods = own.methods.empty() ? other.methods : narrower(own.methods, other.methods, std::equal_to());
        if (own.methods.empty()) return std::unexpected(NoSet::empty);
    }
    if (const auto fault = narrow_clients(own.clients, other.clients)) return std::unexpected(*fault);

    for (const auto& each : other.headers)
        add_new(own.headers, each);
    for (const auto& each : other.query)
        add_new(own.query, each);
    for (const auto& each : other.servers_up)
        add_new(own.servers_up, each);
    for (const auto& each : b.regexes)
        add_new(both.regexes, each);
    return both;
}

bool includes(const RequestSet& wide, const RequestSet& narrow) {
    const auto is_known = [&narrow](const std::string& regex) {
        return std::ranges::count(narrow.regexes, regex) != 0;
    };
    const auto& clients = narrow.match.clients;
    if (wide.match.clients.is_given() && wide.match.clients != clients && names_file(clients)) return false;
    return std::ranges::all_of(wide.regexes, is_known) && model::includes(wide.match, narrow.match);
}

std::string regex_for(std::string_view text) {
    std::string out;
    for (const char c : text)
        out.append(std::string_view("\\^$.|?*+()[]{}").contains(c) ? "\\" : "").append(1, c);
    return out;
}

std::string any_of(std::string_view before, const Words& patterns, std::string_view after, bool ignores_case) {
    const bool is_one = patterns.size() == 1;
    return fmt::format("{}{}{}{}{}{}", ignores_case ? "(?i)" : "", before,
                       is_one ? "" : "(?:", fmt::join(patterns, "|"), is_one ? "" : ")", after);
}

}  // namespace lvs::import_from::haproxy
