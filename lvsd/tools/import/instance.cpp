// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/import/instance.hpp"

#include <fmt/core.h>

#include <algorithm>

namespace lvs::import_from {
namespace {

// Like keepalived, uses the first eight bytes. Writes them in hexadecimal if they have control characters or are not
// UTF-8.
std::string password_text(std::string_view password) {
    const auto part = password.substr(0, std::tuple_size_v<model::Password>);
    const bool has_control = std::ranges::any_of(part, [](char c) { return static_cast<unsigned char>(c) < 0x20; });
    if (is_utf8(part) && !has_control) return std::string(part);
    std::string out = "0x";
    for (std::size_t i = 0; i < std::tuple_size_v<model::Password>; ++i)
        out += fmt::format("{:02x}", i < part.size() ? static_cast<unsigned char>(part[i]) : 0U);
    return out;
}

// ---- reading an instance

bool has_family(Instance& out, const IpAddress& address, const Statement& line) {
    if (!out.family) out.family = address.family();
    if (*out.family != address.family())
        out.scope.leave_out(line,
                            fmt::format("keepalived ignores it, because the instance is {}", to_string(*out.family)));
    return *out.family == address.family();
}

std::optional<IpAddress> instance_address(Instance& out, const Statement& line, std::size_t at) {
    const auto& word = line.take(at);
    const auto address = IpAddress::parse(word.substr(0, word.find('/')));  // keepalived ignores a prefix length
    if (!address) out.scope.leave_out(line, "expected an address");
    return address && has_family(out, *address, line) ? address : std::nullopt;
}

void add_peer(Instance& out, const Statement& line) {
    const auto address = instance_address(out, line, 0);
    if (!address) return;
    if (std::ranges::find(out.router.peers, *address, &model::Peer::address) != out.router.peers.end()) {
        out.scope.drop(line, line.size() > 1,
                       fmt::format("the peer {} is listed twice; the first counts", line.text()));
        return;
    }

    auto& peer = out.router.peers.emplace_back(model::Peer{*address});
    out.peers_without_ttl.insert(*address);
    for (std::size_t i = 1; i < line.size(); i += 2) {
        const auto ttl = parse_number(line.peek(i + 1));
        if (ttl && *ttl <= 255 && line.take_if(i, "min_ttl")) {
            peer.min_ttl = static_cast<std::uint8_t>(std::max<std::uint64_t>(*ttl, 1));
            out.peers_without_ttl.erase(*address);
            line.take(i + 1);
        } else if (ttl == 255U && line.take_if(i, "max_ttl")) {
            line.take(i + 1);
        }
    }
}

Handlers address_handlers(Instance& out) {
    const auto source = [&out](const Statement& s) {
        const auto address = instance_address(out, s, 1);
        if (!address) return;
        auto& into = address->is_v4() ? out.router.source4 : out.router.source6;
        into = *address;
    };
    const auto each = [&out](auto& into, auto read, const char* key) {
        return [&out, &into, read, key](const Statement& s) {
            for (const auto& line : block_of(s, out.scope))
                if (auto entry = read(line, out.scope.at(key))) into.push_back(std::move(*entry));
        };
    };
    const auto listed = [&out](const Statement& line, const Scope& scope) {
        const auto entry = address_in(line, scope);
        return entry && has_family(out, entry->value.address, line) ? entry : std::nullopt;
    };

    return {{"unicast_src_ip", source},
            {"mcast_src_ip",
             [&out, source](const Statement& s) {
                 source(s);
                 out.multicast_source = &s;
             }},
            {"unicast_peer",
             [&](const Statement& s) {
                 for (const auto& line : block_of(s, out.scope))
                     add_peer(out, line);
             }},
            {"native_ipv6",
             [&](const Statement& s) {
                 if (out.family == Family::ipv4) {
                     out.scope.ignore(s, "the instance has IPv4 addresses");
                     return;
                 }
                 out.family = Family::ipv6;
                 out.version = 3;
             }},
            {"no_virtual_ipaddress", [&](const Statement&) { out.needs_no_address = true; }},
            {"virtual_ipaddress", each(out.listed, listed, "addresses")},
            {"virtual_ipaddress_excluded", each(out.excluded, address_in, "excluded_addresses")},
            {"virtual_routes", each(out.routes, route_in, "routes")},
            {"virtual_rules", each(out.rules, rule_in, "rules")}};
}

void read_authentication(Instance& out, const Statement& statement) {
    out.authentication = &statement;
    const auto type = [&](const Statement& s) {
        if (is_among(s.peek(), "PASS AH"))
            out.auth_type = s.take();
        else
            out.scope.ignore(s, "expected PASS or AH");
    };
    each_statement(block_of(statement, out.scope), Block::other,
                   {{"auth_type", type}, {"auth_pass", [&](const Statement& s) { out.password = s.take(); }}},
                   out.scope);
}

// A MAC address and the options of keepalived 2.3 stay in the account.
void read_vmac(Instance& out, const Statement& s) {
    out.router.virtual_mac = true;
    const std::size_t at = s.size() > 2 && s.take_if(1, "name") ? 2 : 1;
    if (s.size() <= at || s.peek(at).find(':') != std::string::npos) return;
    out.vmac_name = s.take(at);
}

Handlers election_handlers(Instance& out) {
    auto& router = out.router;
    const auto& scope = out.scope;
    const auto flag = [&scope](std::optional<bool>& into) {
        return [&](const Statement& s) {
            if (const auto value = bool_in(s, scope)) into = value;
        };
    };

    return {
        {"state",
         [&](const Statement& s) {
             if (s.take_if(1, "MASTER"))
                 out.is_master_first = true;
             else if (!s.take_if(1, "BACKUP"))
                 scope.ignore(s, "expected MASTER or BACKUP");
             else if (out.is_master_first)
                 scope.ignore(s, "`state MASTER` came first");
         }},
        {"interface", [&](const Statement& s) { router.interface = s.take(); }},
        {"virtual_router_id",
         [&](const Statement& s) {
             if (const auto vrid = number_in(s, 1, 255, scope, Digits::only)) out.vrid = vrid;
         }},
        {"version",
         [&](const Statement& s) {
             const auto version = number_in(s, 2, 3, scope);
             if (!version) return;
             if (out.version.value_or(*version) != *version || (version == 2 && out.family == Family::ipv6))
                 scope.ignore(s, "an earlier line has set another version");
             else
                 out.version = version;
         }},
        {"priority",
         [&](const Statement& s) { out.priority = number_in(s, 1, 255, scope, Digits::only).value_or(100); }},
        {"advert_int",
         [&](const Statement& s) {
             const auto time = seconds_in(s, std::chrono::milliseconds(10), std::chrono::seconds(255), scope);
             if (time) std::tie(router.advert_interval, out.advert) = std::pair(*time, &s);
         }},
        {"preempt", [&](const Statement&) { router.preempt = true; }},
        {"nopreempt", [&](const Statement&) { router.preempt = false; }},
        {"preempt_delay",
         [&](const Statement& s) {
             router.preempt_delay = seconds_in(s, {}, std::chrono::seconds(1000), scope).value_or(Duration());
         }},
        {"strict_mode", flag(out.is_strict)},
        {"v3_checksum_as_v2", flag(out.has_v2_checksum)},
        {"accept", [&](const Statement&) { out.accepts = true; }},
        {"no_accept", [&](const Statement&) { out.accepts = false; }},
        {"use_vmac", [&](const Statement& s) { read_vmac(out, s); }},
        {"garp_master_delay", [&](const Statement& s) { read_garp(s, out.garp_delay, scope); }},
        {"garp_master_refresh", [&](const Statement& s) { read_garp(s, out.garp_refresh, scope); }},
        {"authentication", [&](const Statement& s) { read_authentication(out, s); }},
    };
}

// ---- settings of an instance that depend on each other

void settle_garp(Instance& out) {
    constexpr Duration kSecond = std::chrono::seconds(1);
    auto& router = out.router;
    router.garp_refresh = out.garp_refresh.value_or(router.garp_refresh);
    if (!out.garp_delay) return;
    router.garp_repeat = {std::chrono::milliseconds(100), kSecond};
    if (*out.garp_delay > kSecond) router.garp_repeat.push_back(*out.garp_delay);
}

void settle_version(Instance& out, const Globals& globals) {
    auto& router = out.router;
    const auto place = out.statement.place;
    const bool is_v6 = out.family == Family::ipv6;
    if (is_v6 && out.version == 2)
        out.scope.warn(place, "`version 2`: lvsd speaks only version 3 with IPv6; change it on all directors");
    router.version = is_v6 ? 3 : static_cast<std::uint8_t>(out.version.value_or(globals.version));

    const Duration step = router.version == 2 ? std::chrono::milliseconds(1000) : std::chrono::milliseconds(10);
    const auto rounded = std::max(step, (router.advert_interval + step / 2) / step * step);
    const auto interval = out.scope.at("advert_interval");
    if (rounded != router.advert_interval)
        interval.note(out.advert->place,
                      fmt::format("keepalived rounds {} to {}", out.advert->text(), lvs::to_string(rounded)));
    if (out.advert != nullptr)
        router.advert_interval =
            interval.fit(rounded, step, std::chrono::milliseconds(40950) / step * step, *out.advert);

    if (router.version == 3 && !is_v6 && out.has_v2_checksum.value_or(globals.has_v2_checksum)) {
        router.checksum = model::AdvertChecksum::message;
        out.scope.at("checksum")
            .warn(place, "v3_checksum_as_v2: remove this if a director runs keepalived 2.2, which ignores the word");
    } else if (router.version == 3 && !is_v6) {
        router.checksum = model::AdvertChecksum::pseudo_header;
    }

    if (out.listed.empty() && !out.needs_no_address && (router.version == 3 || *out.is_strict))
        out.scope.warn(place, "keepalived does not start: in version 3 or strict mode it needs a virtual address");
}

void settle_password(Instance& out) {
    if (out.authentication == nullptr) return;

    const auto& line = *out.authentication;
    if (*out.is_strict) {
        out.scope.ignore(line, "strict mode has none, so its adverts have no password");
    } else if (out.router.version == 3) {
        out.scope.ignore(line, "VRRP version 3 has none");
    } else if (out.auth_type.empty() || out.password.empty()) {
        out.scope.ignore(line, "it needs both auth_type and auth_pass");
    } else if (out.auth_type == "AH") {
        out.scope.leave_out(line, "auth_type AH has no counterpart; use PASS on all directors");
    } else {
        out.router.password = password_text(out.password);
        const auto scope = out.scope.at("password");
        if (out.password.size() > std::tuple_size_v<model::Password>)
            scope.note({}, "keepalived uses the first eight characters");
        if (out.password.starts_with('\'')) scope.note({}, "for keepalived, single quotes are part of the password");
    }
}

void warn_of_foreign_source(const Instance& of, const Options& host) {
    const auto source = of.router.source4 ? of.router.source4 : of.router.source6;
    if (!source || host.addresses.empty()) return;

    Words owners;
    for (const auto& [address, interface] : host.addresses)
        if (address == *source) owners.push_back(interface);

    if (of.multicast_source != nullptr && owners.empty())
        of.scope.warn(of.multicast_source->place,
                      fmt::format("this machine does not have {}: keepalived sends from it all the same, and lvsd "
                                  "waits for it; remove the source address",
                                  to_string(*source)));

    if (!owners.empty() && std::ranges::count(owners, of.router.interface) == 0)
        of.scope.at("interface")
            .warn(of.statement.place, fmt::format("the source {0} is on {1}, and lvsd waits for it on {2}; on all "
                                                  "directors, write `interface = \"{1}\"`, and "
                                                  "add `dev {2}` to the addresses that have no `dev`",
                                                  to_string(*source), owners.front(), of.router.interface));
}

void settle_preemption(Instance& out) {
    auto& router = out.router;
    const auto place = out.statement.place;
    router.priority = *Priority::make(out.priority.value_or(out.is_master_first ? 255 : 100));
    if (!out.priority && out.is_master_first)
        out.scope.at("priority").note(place, "what keepalived takes for `state MASTER` without a priority");

    const bool is_master = (out.is_master_first && !*out.is_strict) || out.is_owner();
    if (is_master && !router.preempt) {
        router.preempt = true;
        out.scope.note(place,
                       out.is_owner()
                           ? "keepalived ignores nopreempt with priority 255"
                           : "keepalived ignores nopreempt with `state MASTER`; add preempt = false if you want it");
    }
    if ((is_master || !router.preempt || *out.is_strict) && router.preempt_delay != Duration(0)) {
        router.preempt_delay = {};
        out.scope.note(place,
                       "keepalived ignores preempt_delay with `state MASTER`, nopreempt, priority 255 or strict mode");
    }
    if (!router.preempt && router.priority.value() <= 8)
        out.scope.at("priority")
            .note(place,
                  "a priority of 8 or less means \"cannot serve\" to lvsd, so a director with 9 or "
                  "more may take over in spite of nopreempt");

    const bool accepts = out.accepts.value_or(!*out.is_strict) && !(*out.is_strict && router.version == 2);
    if (!accepts && !out.is_owner())
        out.scope.unsafe(place, fmt::format("{}: keepalived drops packets for the virtual addresses, and lvsd accepts "
                                            "them; a firewall rule can drop them",
                                            *out.is_strict ? "vrrp_strict, strict_mode" : "no_accept"));
}

}  // namespace

Handlers instance_handlers(Instance& out) {
    auto handlers = election_handlers(out);
    handlers.merge(address_handlers(out));
    return handlers;
}

void settle_election(Instance& out, const Globals& globals) {
    out.is_strict = out.is_strict.value_or(globals.is_strict);
    settle_garp(out);
    settle_version(out, globals);
    settle_password(out);
    settle_preemption(out);
    warn_of_foreign_source(out, *globals.options);
}

// keepalived checks the TTL only if configured to. lvsd requires 255 by default, which a routed peer cannot meet.
void settle_peers(Instance& out) {
    auto& router = out.router;
    auto own = router.source4 ? router.source4 : router.source6;
    if (!own && !router.addresses.empty()) own = router.addresses.front().address;

    for (auto& peer : router.peers) {
        const std::size_t bytes = peer.address.is_v4() ? 3 : 8;
        const bool is_near = own && std::ranges::equal(own->bytes().first(bytes), peer.address.bytes().first(bytes));
        if ((is_near && peer.address.is_v4()) || !out.peers_without_ttl.contains(peer.address)) continue;

        peer.min_ttl = 1;
        out.scope.at("peers").note(
            {}, peer.address.is_v4()
                    ? "`min_ttl`: this peer may be behind routers; leave it out if it is not"
                    : "`min_ttl`: keepalived sends IPv6 adverts with the hop limit of the interface, usually 64");
    }
}

}  // namespace lvs::import_from
