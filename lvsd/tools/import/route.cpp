// SPDX-License-Identifier: GPL-2.0-or-later
//
// The lines of virtual_server_group, virtual_ipaddress, virtual_routes and virtual_rules. keepalived skips a word of an
// address that it does not know, but rejects such a route or rule as a whole.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "lvsd/tools/import/keepalived.hpp"

namespace lvs::import_from {
namespace {

constexpr std::size_t kLongestLabel = 15;

// The kernel accepts the broadcast address of a subnet without being told.
bool is_usual_broadcast(const Prefix& prefix, const std::string& text) {
    const auto hosts = prefix.length >= 32 ? 0U : 0xffffffffU >> prefix.length;
    return text == "+" || IpAddress::parse(text) == IpAddress::from_v4(prefix.address.v4() | hosts);
}

// Reads an option with a value. False: keepalived rejects the address.
bool read_address_option(const Statement& line, std::size_t at, model::VirtualAddress& out, const Scope& scope) {
    const auto& word = line.peek(at);
    const auto& value = line.peek(at + 1);
    const bool is_v4 = out.address.is_v4();
    if (value.empty() || (word == "dev" && !out.device.empty()) || (word == "label" && value.size() > kLongestLabel))
        return false;

    if (word == "brd" || word == "broadcast") {
        if (!is_v4 || (!is_among(value, "+ -") && !IpAddress::parse(value))) return false;
        if (!is_usual_broadcast(out, value)) return true;
        scope.note(line.place, fmt::format("`{} {}`: the kernel knows the broadcast address of a subnet", word, value));
    } else if (word == "dev") {
        out.device = value;
    } else if (!is_v4 && (word == "label" || word == "scope")) {
        scope.note(line.place, fmt::format("keepalived ignores `{} {}` with IPv6", word, value));
    } else if (word == "label") {
        out.label = value;
    } else if (word != "scope" || value != "global") {
        return true;
    }
    line.take(at);
    line.take(at + 1);
    return true;
}

std::optional<std::uint32_t> unsigned_in(const std::string& text) {
    const auto number = parse_integer(text);
    const bool is_octal = text.size() > 1 && text.starts_with('0');
    return number && *number >= 0 && !is_octal ? std::optional(static_cast<std::uint32_t>(*number)) : std::nullopt;
}

std::optional<std::uint32_t> table_in(const std::string& text) {
    if (text == "default") return 253;
    if (text == "main") return 254;
    if (text == "local") return 255;
    const auto number = unsigned_in(text);
    return number == 0U ? std::nullopt : number;
}

template <class T>
bool assign(T& into, const std::optional<T>& value) {
    if (value) into = *value;
    return value.has_value();
}

// These two overwrite `into` in any case, and return whether it has a value now.
template <class T>
bool overwrite(std::optional<T>& into, const std::optional<T>& value) {
    into = value;
    return into.has_value();
}
bool overwrite(std::string& into, const std::string& value) {
    into = value;
    return !into.empty();
}

// False: the word is no option with a value, or the value is wrong.
bool read_route_option(const std::string& word, const std::string& value, model::Route& out) {
    if (word == "via" || word == "gw") return overwrite(out.via, IpAddress::parse(value));
    if (word == "src") return overwrite(out.source, IpAddress::parse(value));
    if (word == "dev" || word == "oif") return overwrite(out.device, value);
    if (is_among(word, "metric priority preference")) return assign(out.metric, unsigned_in(value));
    if (word == "mtu") return unsigned_in(value).value_or(0) <= 65520 && assign(out.mtu, unsigned_in(value));
    return word == "table" && assign(out.table, table_in(value));
}

bool read_rule_option(const std::string& word, const std::string& value, model::Rule& out) {
    if (word == "from" && value == "all") return !out.to && !out.from;  // keepalived rejects it after a prefix
    if (word == "from") return overwrite(out.from, parse_prefix(value));
    if (word == "to") return overwrite(out.to, parse_prefix(value));
    if (word == "iif" || word == "dev") return overwrite(out.input, value);
    if (word == "oif") return overwrite(out.output, value);
    if (word == "fwmark") return overwrite(out.mark, unsigned_in(value));
    if (word == "table" || word == "lookup") return assign(out.table, table_in(value));
    return is_among(word, "priority preference order") && assign(out.priority, unsigned_in(value)) && out.priority != 0;
}

std::nullopt_t leave_out_at(const Statement& line, std::size_t at, const Scope& scope) {
    scope.leave_out(line, fmt::format("keepalived or lvsd does not accept `{}` there", line.peek(at)));
    return std::nullopt;
}

IpAddress next(const IpAddress& address) {
    std::array<std::uint8_t, 16> bytes{};
    const auto old = address.bytes();
    std::ranges::copy(old, bytes.begin());
    for (std::size_t i = old.size(); i-- > 0;)
        if (++bytes[i] != 0) break;
    return IpAddress::from_bytes(std::span(bytes).first(old.size()));
}

}  // namespace

std::vector<IpAddress> addresses_in(std::string_view text) {
    std::optional<IpAddress> first;
    std::optional<IpAddress> last;
    if (const auto dash = text.find('-'); dash != std::string_view::npos) {
        first = IpAddress::parse(text.substr(0, dash));
        const auto end = text.substr(dash + 1);
        last = IpAddress::parse(end);
        const auto number = parse_number(end);
        if (first && !last && number && *number < 256 && first->is_v4() && *number > (first->v4() & 0xffU))
            last = IpAddress::from_v4((first->v4() & 0xffffff00U) | static_cast<std::uint32_t>(*number));
    } else if (const auto prefix = parse_prefix(text); prefix && text.find('/') != std::string_view::npos) {
        if (!prefix->address.is_v4() || prefix->length < 20) return {};
        const auto size = 1U << (32U - prefix->length);
        if ((prefix->address.v4() & (size - 1)) != 0) return {};
        first = prefix->address;
        last = IpAddress::from_v4(first->v4() + size - 1);
    } else {
        first = IpAddress::parse(text);
        last = first;
    }
    if (!first || !last || first->family() != last->family() || *last < *first) return {};

    std::vector<IpAddress> addresses{*first};
    while (addresses.back() != *last && addresses.size() < kMaxAddresses)
        addresses.push_back(next(addresses.back()));
    return addresses.back() == *last ? addresses : std::vector<IpAddress>();
}

std::optional<Entry<model::VirtualAddress>> address_in(const Statement& line, const Scope& scope) {
    const auto& text = line.take(0);
    const auto slash = text.find('/');
    auto prefix = parse_prefix(text);
    if (!prefix && slash != std::string::npos) {
        prefix = parse_prefix(text.substr(0, slash));
        if (prefix && text.substr(slash).starts_with("/255."))
            scope.note(line.place,
                       fmt::format("keepalived does not know the netmask of {} and takes /{}", text, prefix->length));
        else if (prefix)
            scope.warn(line.place, fmt::format("{} has no valid prefix length; here it has /{}", text, prefix->length));
    }
    if (!prefix) {
        scope.leave_out(line, "expected an address");
        return std::nullopt;
    }

    Entry<model::VirtualAddress> entry{*prefix, &line};
    for (std::size_t i = 1; i < line.size(); ++i) {
        if (line.take_if(i, "no_track")) entry.is_tracked = false;
        if (prefix->address.is_v6() && line.take_if(i, "-nodad")) entry.value.dad = true;
        if (!is_among(line.peek(i), "dev label scope brd broadcast peer preferred_lft")) continue;
        if (!read_address_option(line, i, entry.value, scope)) return leave_out_at(line, i, scope);
        ++i;
    }
    return entry;
}

std::optional<Entry<model::Route>> route_in(const Statement& line, const Scope& scope) {
    // Without these the route leads to the same place. They stay in the account.
    constexpr std::string_view kTuning =
        "mtu advmss hoplimit rtt rttvar reordering window cwnd ssthresh rto_min initcwnd initrwnd features quickack "
        "congctl pref realms fastopen_no_cookie scope protocol";

    Entry<model::Route> entry{{}, &line};
    auto& route = entry.value;
    std::string to;
    for (std::size_t i = 0; i < line.size(); ++i) {
        const auto& word = line.peek(i);
        const auto type = std::ranges::find(model::kRouteTypes, word, [](const auto& known) { return known.text; });
        if (read_route_option(word, line.peek(i + 1), route) ||
            (word == "scope" && line.peek(i + 1) == (route.via ? "global" : "link"))) {
            line.take(i);
            line.take(++i);
        } else if (is_among(word, kTuning) && i > 0 && i + 1 < line.size()) {
            i += line.peek(i + 1) == "lock" ? 2U : 1U;
        } else if (line.take_if(i, "onlink")) {
            route.onlink = true;
        } else if (line.take_if(i, "no_track")) {
            entry.is_tracked = false;
        } else if (!is_among(word, "add append prepend") || to.empty()) {
            if (type != model::kRouteTypes.end()) route.type = type->value;
            if (type != model::kRouteTypes.end() || word == "to") line.take(i++);
            // keepalived rejects `default` after an address has set the family.
            const bool is_default = is_among(line.peek(i), "default any all default6") && !route.via && !route.source;
            if (!to.empty() || (!is_default && !parse_prefix(line.peek(i)))) return leave_out_at(line, i, scope);
            to = line.take(i);
        }
    }

    if (to.empty() || (route.type == model::RouteType::unicast && !route.via && route.device.empty())) {
        scope.leave_out(line, "expected a destination, and `via` or `dev`");
        return std::nullopt;
    }

    const bool is_v6 = to == "default6" || (route.via && route.via->is_v6()) || (route.source && route.source->is_v6());
    route.to = parse_prefix(to).value_or(Prefix{is_v6 ? *IpAddress::parse("::") : IpAddress(), 0});
    return entry;
}

std::optional<Entry<model::Rule>> rule_in(const Statement& line, const Scope& scope) {
    Entry<model::Rule> entry{{}, &line};
    auto& rule = entry.value;
    rule.priority = 0;

    int actions = 0;
    for (std::size_t i = 0; i < line.size(); ++i) {
        const auto& word = line.take(i);
        const auto action = std::ranges::find(model::kRuleActions, word, [](const auto& known) { return known.text; });
        if (read_rule_option(word, line.peek(i + 1), rule)) {
            actions += word == "table" || word == "lookup" ? 1 : 0;
            line.take(++i);
        } else if (word == "no_track") {
            entry.is_tracked = false;
        } else if (action != model::kRuleActions.end() && action->value != model::RuleAction::lookup) {
            rule.action = action->value;
            ++actions;
        } else {
            return leave_out_at(line, i, scope);
        }
    }

    if (actions != 1 || (!rule.from && !rule.to && rule.input.empty() && rule.output.empty() && !rule.mark)) {
        scope.leave_out(line, "expected a condition, and one table or action");
        return std::nullopt;
    }

    if (const auto& shown = rule.from ? rule.from : rule.to) rule.family = shown->address.family();
    rule.priority = static_cast<std::uint32_t>(scope.fit(rule.priority, 0, 32765, line));
    return entry;
}

}  // namespace lvs::import_from
