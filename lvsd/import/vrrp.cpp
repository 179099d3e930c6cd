// SPDX-License-Identifier: GPL-2.0-or-later
//
// vrrp_instance and vrrp_sync_group.
#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "lvsd/import/keepalived.hpp"

namespace lvs::import_from {
namespace {

using model::VirtualAddress;
using model::VirtualRouter;

struct Instance {
    VirtualRouter router;
    std::string first_name;  // the original name in keepalived.conf
    Place place;
    bool is_master_first = false;  // state MASTER
    bool has_priority = false;
    std::optional<std::int64_t> vrid;
    Duration advert_interval = std::chrono::seconds(1);
    std::string auth_type, password;
    std::vector<VirtualAddress> listed, excluded;
    Programs programs;
    [[nodiscard]] Target at(std::string key) const { return {"virtual_router." + router.name, std::move(key)}; }
};

Duration clamp(Duration value, Duration most) {
    return std::min(value, most);
}

bool is_master(const Statement& statement) {
    return lower(statement.value()) == "master";
}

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

class RouterImporter {
public:
    RouterImporter(const Globals& globals, Draft& draft)
        : globals_(globals), draft_(draft), trackers_(draft, globals) {}

    void run(const std::vector<Statement>& statements) {
        for (const auto& statement : statements) {
            const auto& word = statement.keyword();
            if (word == "vrrp_script") trackers_.add_script(statement);
            if (word == "vrrp_track_process" || word == "track_process") trackers_.add_process(statement);
            if (word == "vrrp_track_file" || word == "track_file") trackers_.add_file(statement);
            if (word == "vrrp_sync_group") note_members(statement);
        }
        for (const auto& statement : statements)
            if (statement.keyword() == "vrrp_instance") add_instance(statement);
        for (const auto& statement : statements)
            if (statement.keyword() == "vrrp_sync_group") add_group(statement);
        for (auto& instance : instances_)
            finish(instance);
    }

private:
    // ---- one instance

    void add_instance(const Statement& statement) {
        Instance out;
        auto& router = out.router;
        out.place = statement.place;
        const auto& first_name = out.first_name = statement.value();
        router.name = draft_.name("virtual_router", first_name);
        router.interface = globals_.interface;
        router.version = globals_.version;
        if (instances_.empty() && globals_.version == 2)
            draft_.note({}, out.at("version"),
                        "what keepalived speaks unless told otherwise; keep it while a director runs keepalived");
        const bool is_grouped = grouped_.contains(first_name);
        for (const auto& line : statement.block)  // `interface` can come after the addresses that need it
            if (line.keyword() == "interface") router.interface = line.value();
        auto handlers = plain_handlers(out);
        handlers.merge(address_handlers(out));
        handlers.merge(notify_handlers(out.programs));
        handlers.merge(track_handlers(router.track, is_grouped, out.at("track")));
        each_statement(statement, handlers, out.at(""), draft_);
        if (!out.vrid)
            return draft_.warn(statement.place, {},
                               fmt::format("`{}` is left out: it has no virtual_router_id from 1 to 255", first_name));
        router.vrid = *Vrid::make(*out.vrid);
        settle(out);
        names_.emplace(first_name, instances_.size());
        instances_.push_back(std::move(out));
    }

    Handlers plain_handlers(Instance& out) {
        auto& router = out.router;
        const auto seconds = [this, &out](Duration& into, Duration most) {
            return [this, &out, &into, most](const Statement& s) {
                into = clamp(seconds_in(s, out.at(""), draft_).value_or(into), most);
            };
        };
        return {
            {"state", [&](const Statement& s) { out.is_master_first = is_master(s); }},
            {"interface", [](const Statement&) {}},
            {"virtual_router_id", [&](const Statement& s) { out.vrid = number_in(s, 1, 255, {}, draft_); }},
            {"version",
             [&](const Statement& s) {
                 router.version =
                     static_cast<std::uint8_t>(number_in(s, 2, 3, out.at(""), draft_).value_or(router.version));
             }},
            {"priority",
             [&](const Statement& s) {
                 const auto priority = number_in(s, 1, 255, out.at("priority"), draft_);
                 if (priority) router.priority = *Priority::make(*priority);
                 out.has_priority = priority.has_value();
             }},
            {"advert_int", seconds(out.advert_interval, std::chrono::hours(1))},
            {"nopreempt", [&](const Statement&) { router.preempt = false; }},
            {"preempt_delay", seconds(router.preempt_delay, std::chrono::hours(1))},
            {"use_vmac", [&](const Statement&) { router.virtual_mac = true; }},
            {"garp_master_delay",
             [&](const Statement& s) { set_garp_delay(router, seconds_in(s, out.at("garp_repeat"), draft_)); }},
            {"garp_master_refresh",
             [&](const Statement& s) { set_garp_refresh(router, seconds_in(s, out.at("garp_refresh"), draft_)); }},
            {"authentication",
             [&](const Statement& s) {
                 each_statement(s,
                                {{"auth_type", [&](const Statement& type) { out.auth_type = lower(type.value()); }},
                                 {"auth_pass", [&](const Statement& pass) { out.password = pass.value(); }}},
                                out.at("password"), draft_);
             }},
            {"smtp_alert", [](const Statement&) {}},
        };
    }

    Handlers address_handlers(Instance& out) {
        const auto source = [this, &out](const Statement& s) {
            const auto address = IpAddress::parse(s.value());
            if (!address)
                return draft_.warn(s.place, out.at(""), fmt::format("`{}` is no address and left out", s.value()));
            (address->is_v4() ? out.router.source4 : out.router.source6) = *address;
        };
        return {
            {"unicast_src_ip", source},
            {"mcast_src_ip", source},
            {"unicast_peer",
             [&](const Statement& s) {
                 for (const auto& line : s.block)
                     add_peer(out, line);
             }},
            {"virtual_ipaddress", [&](const Statement& s) { add_addresses(out, out.listed, s); }},
            {"virtual_ipaddress_excluded", [&](const Statement& s) { add_addresses(out, out.excluded, s); }},
            {"virtual_routes",
             [&](const Statement& s) {
                 for (const auto& line : s.block)
                     if (auto route = read_route(line.words)) {
                         out.router.routes.push_back(std::move(*route));
                     } else {
                         draft_.warn(line.place, out.at("routes"),
                                     fmt::format("the route `{}` is left out", fmt_words(line.words)));
                     }
             }},
            {"virtual_rules",
             [&](const Statement& s) {
                 for (const auto& line : s.block)
                     if (auto rule = read_rule(line.words)) {
                         out.router.rules.push_back(std::move(*rule));
                     } else {
                         draft_.warn(line.place, out.at("rules"),
                                     fmt::format("the rule `{}` is left out", fmt_words(line.words)));
                     }
             }},
        };
    }

    static Handlers notify_handlers(Programs& programs) {
        const auto program = [&programs](const char* when) {
            return [&programs, when](const Statement& s) { add_program(programs, when, s); };
        };
        return {{"notify_master", program("master")},
                {"notify_backup", program("backup")},
                {"notify_fault", program("fault")},
                {"notify_stop", program("stop")},
                {"notify", program("any")}};
    }

    Handlers track_handlers(std::vector<model::Track>& tracks, bool is_grouped, const Target& target) {
        const auto each = [=, this, &tracks](const char* kind) {
            return [=, this, &tracks](const Statement& s) {
                for (const auto& line : s.block)
                    trackers_.track(tracks, kind, line, is_grouped, target);
            };
        };
        return {{"track_interface", each("interface")},
                {"track_script", each("script")},
                {"track_process", each("process")},
                {"track_file", each("file")}};
    }

    static std::string fmt_words(const Words& words) {
        std::string out;
        for (const auto& word : words)
            out += (out.empty() ? "" : " ") + word;
        return out;
    }

    static void set_garp_delay(VirtualRouter& router, std::optional<Duration> delay) {
        constexpr Duration kSecond = std::chrono::seconds(1);
        if (!delay || *delay == std::chrono::seconds(5)) return;
        router.garp_repeat = {std::chrono::milliseconds(100)};
        if (*delay != kSecond) router.garp_repeat.push_back(kSecond);
        if (*delay >= kSecond) router.garp_repeat.push_back(clamp(*delay, std::chrono::hours(1)));
    }

    static void set_garp_refresh(VirtualRouter& router, std::optional<Duration> refresh) {
        if (refresh && *refresh != Duration(0)) router.garp_refresh = clamp(*refresh, std::chrono::hours(24));
    }

    // ---- addresses

    // keepalived checks the TTL only if configured to. lvsd requires 255 by default, which a routed peer cannot meet.
    void add_peer(Instance& out, const Statement& line) {
        const auto address = IpAddress::parse(line.keyword());
        if (!address)
            return draft_.warn(line.place, out.at("peers"),
                               fmt::format("the peer `{}` is no address and left out", line.keyword()));
        model::Peer peer{*address};
        const auto& source = address->is_v4() ? out.router.source4 : out.router.source6;
        const auto near = [](const IpAddress& a, const IpAddress& b) {
            const std::size_t bytes = a.is_v4() ? 3 : 8;
            return std::ranges::equal(a.bytes().first(bytes), b.bytes().first(bytes));
        };
        const auto ttl = line.value() == "min_ttl" ? parse_integer(line.word(2)) : std::nullopt;
        if (ttl && *ttl >= 1 && *ttl <= 255) {
            peer.min_ttl = static_cast<std::uint8_t>(*ttl);
        } else if (source && !near(*source, *address)) {
            peer.min_ttl = 1;
            draft_.note(line.place, out.at("peers"),
                        "`min_ttl`: this peer may be behind routers; leave it out if it is not");
        }
        if (std::ranges::find(out.router.peers, *address, &model::Peer::address) == out.router.peers.end())
            out.router.peers.push_back(peer);
    }

    void add_addresses(Instance& out, std::vector<VirtualAddress>& into, const Statement& block) {
        for (const auto& line : block.block) {
            const auto prefix = parse_prefix(line.keyword());
            if (!prefix) {
                draft_.warn(line.place, out.at("addresses"),
                            fmt::format("`{}` is no address and left out", line.keyword()));
                continue;
            }
            VirtualAddress address(*prefix);
            std::string label;
            for (std::size_t i = 1; i + 1 < line.words.size(); ++i) {
                if (line.words[i] == "dev") address.device = line.words[i + 1];
                if (line.words[i] == "label") label = line.words[i + 1];
            }
            if (address.device == out.router.interface) address.device.clear();
            const auto& device = address.device.empty() ? out.router.interface : address.device;
            if (!label.empty() && label.starts_with(device) && label.size() <= 15 && prefix->address.is_v4())
                address.label = label;
            else if (!label.empty())
                draft_.note(line.place, out.at("addresses"),
                            fmt::format("the label `{}` is left out, as it does not begin with {}", label, device));
            into.push_back(std::move(address));
        }
    }

    // ---- routes and rules, in the syntax of ip(8)

    static std::optional<std::uint32_t> table_number(const std::string& text) {
        if (text == "main") return 254;
        if (text == "local") return 255;
        const auto number = parse_integer(text);
        return number && *number >= 1 ? std::optional(static_cast<std::uint32_t>(*number)) : std::nullopt;
    }

    static std::optional<model::Route> read_route(const Words& words) {
        model::Route out;
        std::optional<Prefix> to;
        bool is_default = false;
        for (std::size_t i = 0; i < words.size(); ++i) {
            const auto& word = words[i];
            const auto value = i + 1 < words.size() ? words[i + 1] : std::string();
            bool takes_value = true;
            if (word == "via" || word == "gw") {
                out.via = IpAddress::parse(value);
                if (!out.via) return std::nullopt;
            } else if (word == "src") {
                out.source = IpAddress::parse(value);
            } else if (word == "dev") {
                out.device = value;
            } else if (word == "metric") {
                out.metric = static_cast<std::uint32_t>(parse_integer(value).value_or(0));
            } else if (word == "table") {
                const auto table = table_number(value);
                if (!table) return std::nullopt;
                out.table = *table;
            } else if (word == "scope" || word == "proto" || word == "protocol") {
                // the kernel's choice will do
            } else {
                takes_value = false;
                if (word == "onlink") out.onlink = true;
                if (word == "or" || word == "nexthop") return std::nullopt;
                for (const auto& type : model::kRouteTypes)
                    if (type.text == word) out.type = type.value;
                is_default = is_default || word == "default";
                if (const auto prefix = parse_prefix(word)) to = prefix;
            }
            if (takes_value) ++i;
        }
        if (!to && !is_default) return std::nullopt;
        const bool is_v6 = out.via && out.via->is_v6();
        out.to = to ? *to : Prefix{is_v6 ? *IpAddress::parse("::") : IpAddress(), 0};
        return out;
    }

    std::optional<model::Rule> read_rule(const Words& words) {
        model::Rule out;
        out.priority = next_rule_++;
        const auto prefix = [](const std::string& text) { return text == "all" ? std::nullopt : parse_prefix(text); };
        for (std::size_t i = 0; i < words.size(); ++i) {
            const auto& word = words[i];
            if (word == "no_track") continue;
            if (i + 1 == words.size()) {
                if (word != "blackhole" && word != "unreachable" && word != "prohibit") return std::nullopt;
                for (const auto& action : model::kRuleActions)
                    if (action.text == word) out.action = action.value;
                continue;
            }
            const auto& value = words[++i];
            const auto number = parse_integer(value);
            if (word == "from") {
                out.from = prefix(value);
            } else if (word == "to") {
                out.to = prefix(value);
            } else if (word == "iif" || word == "dev") {
                out.input = value;
            } else if (word == "oif") {
                out.output = value;
            } else if (word == "table" || word == "lookup") {
                const auto table = table_number(value);
                if (!table) return std::nullopt;
                out.table = *table;
            } else if (word == "fwmark" && number && *number >= 0) {
                out.mark = static_cast<std::uint32_t>(*number);
            } else if ((word == "priority" || word == "preference" || word == "pref" || word == "order") && number) {
                out.priority = static_cast<std::uint32_t>(std::clamp<std::int64_t>(*number, 1, 32765));
            } else {
                return std::nullopt;
            }
        }
        if (const auto& shown = out.from ? out.from : out.to) out.family = shown->address.family();
        if (!out.from && !out.to && out.input.empty() && out.output.empty() && !out.mark) return std::nullopt;
        return out;
    }

    // ---- settings of an instance that depend on each other

    void settle(Instance& out) {
        auto& router = out.router;
        set_garp_delay(router, router.garp_repeat == VirtualRouter().garp_repeat ? globals_.garp_delay : std::nullopt);
        if (router.garp_refresh == VirtualRouter().garp_refresh) set_garp_refresh(router, globals_.garp_refresh);
        settle_addresses(out);
        settle_version(out);
        settle_preemption(out);
    }

    // The first address decides on the family.
    void settle_addresses(Instance& out) {
        auto& router = out.router;
        auto family = out.listed.empty() ? Family::ipv4 : out.listed.front().address.family();
        if (out.listed.empty() && !router.peers.empty()) family = router.peers.front().address.family();
        std::set<IpAddress> seen;
        std::vector<VirtualAddress> others;
        for (auto* list : {&out.listed, &out.excluded})
            for (auto& address : *list) {
                if (!seen.insert(address.address).second) continue;
                const bool is_listed = list == &out.listed;
                if (address.address.family() != family && is_listed)
                    draft_.warn(out.place, out.at("addresses"),
                                fmt::format("keepalived ignores {}, which is {}: virtual_ipaddress has one family",
                                            to_string(address), to_string(address.address.family())));
                else if (address.address.family() != family)
                    others.push_back(std::move(address));
                else
                    (is_listed ? router.addresses : router.excluded).push_back(std::move(address));
            }
        if (family == Family::ipv6) router.source4.reset();
        if (family == Family::ipv4) router.source6.reset();
        if (router.addresses.size() > 255) {
            router.excluded.insert(router.excluded.begin(), router.addresses.begin() + 255, router.addresses.end());
            router.addresses.resize(255);
        }
        if (!others.empty()) add_companion(out, std::move(others));
    }

    // Puts the excluded addresses of the other family into a second router that tracks this one.
    void add_companion(const Instance& of, std::vector<VirtualAddress> addresses) {
        const auto family = addresses.front().address.family();
        model::Tracker tracker;
        tracker.name = draft_.name("tracker", of.router.name);
        tracker.kind = model::TrackerKind::router;
        tracker.target = of.router.name;
        VirtualRouter out;
        out.name = draft_.name("virtual_router", of.router.name + (family == Family::ipv6 ? "-ipv6" : "-ipv4"));
        out.interface = of.router.interface;
        out.vrid = *Vrid::make(*of.vrid);
        out.virtual_mac = of.router.virtual_mac;
        out.addresses = std::move(addresses);
        out.track = {{tracker.name, 0}};
        draft_.note(of.place, {"virtual_router." + out.name, ""},
                    fmt::format("the excluded {} addresses of {}: they have an election of their own, and follow it",
                                to_string(family), of.router.name));
        draft_.config.trackers.push_back(std::move(tracker));
        companions_.insert_or_assign(of.router.name, std::move(out));
    }

    void settle_version(Instance& out) {
        auto& router = out.router;
        const bool is_v6 = has_election(router, Family::ipv6);
        if (is_v6) router.version = 3;
        if (router.version == 2) {
            const auto whole =
                std::chrono::floor<std::chrono::seconds>(out.advert_interval + std::chrono::milliseconds(500));
            router.advert_interval = std::clamp<Duration>(whole, std::chrono::seconds(1), std::chrono::seconds(40));
            if (router.advert_interval != out.advert_interval)
                draft_.note(out.place, out.at("advert_interval"),
                            fmt::format("was {}; version 2 has whole seconds", lvs::to_string(out.advert_interval)));
        } else {
            const auto steps = std::chrono::round<std::chrono::milliseconds>(out.advert_interval) / 10;
            router.advert_interval =
                std::clamp<Duration>(steps * 10, std::chrono::milliseconds(10), std::chrono::milliseconds(40950));
            if (!is_v6) {
                router.checksum = model::AdvertChecksum::pseudo_header;
                draft_.note({}, out.at("checksum"), "keepalived 2.2 expects it; remove it when all directors run lvsd");
            }
        }
        settle_password(out);
    }

    void settle_password(Instance& out) {
        auto& router = out.router;
        if (out.auth_type.empty() || out.password.empty()) return;
        if (router.version == 3)
            return draft_.note(out.place, out.at("version"),
                               "keepalived ignores the password: VRRP version 3 has none");
        if (out.auth_type == "ah")
            return draft_.warn(out.place, out.at(""), "auth_type AH has no counterpart; use PASS on all directors");
        router.password = password_text(out.password);
        if (out.password.size() > std::tuple_size_v<model::Password>)
            draft_.note({}, out.at("password"), "keepalived uses the first eight characters");
    }

    void settle_preemption(Instance& out) {
        auto& router = out.router;
        if (!out.has_priority && out.is_master_first) {
            router.priority = Priority::of(255);
            draft_.note(out.place, out.at("priority"), "what keepalived takes for `state MASTER` without a priority");
        }
        const bool is_owner = router.priority.value() == 255;
        if ((out.is_master_first || is_owner) && !router.preempt) {
            router.preempt = true;
            draft_.note(out.place, out.at(""),
                        is_owner
                            ? "keepalived ignores nopreempt with priority 255"
                            : "keepalived ignores nopreempt with `state MASTER`; add preempt = false if you want it");
        }
        if ((out.is_master_first || is_owner || !router.preempt) && router.preempt_delay != Duration(0)) {
            router.preempt_delay = {};
            draft_.note(out.place, out.at(""),
                        "keepalived ignores preempt_delay here, because of `state MASTER`, nopreempt or priority 255");
        }
        if (is_owner) std::erase_if(router.track, [](const model::Track& track) { return track.weight != 0; });
    }

    // ---- groups

    void note_members(const Statement& group) {
        for (const auto& part : group.block)
            if (part.keyword() == "group")
                for (const auto& line : part.block)
                    grouped_.insert(line.words.begin(), line.words.end());
    }

    void add_group(const Statement& statement) {
        model::SyncGroup group;
        std::vector<std::size_t> members;
        Programs programs;
        std::vector<model::Track> tracks;
        const auto members_of = [&](const Statement& s) {
            for (const auto& line : s.block)
                for (const auto& name : line.words)
                    if (const auto found = names_.find(name); found != names_.end() && in_group_.insert(name).second)
                        members.push_back(found->second);
        };
        Handlers handlers{{"group", members_of}, {"smtp_alert", [](const Statement&) {}}};
        handlers.merge(notify_handlers(programs));
        const auto first_name = statement.value();
        handlers.merge(track_handlers(tracks, false, {"sync_group." + first_name, ""}));
        each_statement(statement, handlers, {"sync_group." + first_name, ""}, draft_);
        if (members.empty())
            return draft_.note(statement.place, {}, fmt::format("the sync group `{}` has no members", first_name));
        for (const auto member : members) {
            auto& router = instances_[member].router;
            group.routers.push_back(router.name);
            for (const auto& track : tracks)  // the members' weights add up, so only the first gets a weighted track
                if (std::ranges::find(router.track, track.tracker, &model::Track::tracker) == router.track.end() &&
                    (track.weight == 0 || member == members.front()))
                    router.track.push_back(track);
        }
        group_scripts_[members.front()] += router_script(programs, {"GROUP", first_name}, globals_);
        if (members.size() < 2) return;
        group.name = draft_.name("sync_group", first_name);
        draft_.config.sync_groups.push_back(std::move(group));
    }

    void finish(Instance& instance) {
        auto& router = instance.router;
        const auto at = static_cast<std::size_t>(&instance - instances_.data());
        auto script = router_script(instance.programs, {"INSTANCE", instance.first_name}, globals_);
        if (const auto of_group = group_scripts_[at]; !of_group.empty())
            script += (script.empty() ? "" : "; ") + of_group;
        if (!script.empty()) {
            router.notify = {"/bin/sh", "-c", script};
            use_notify(draft_, globals_, {"vrrp-state"});
        }
        const auto name = router.name;
        draft_.config.routers.push_back(std::move(router));
        if (const auto companion = companions_.find(name); companion != companions_.end())
            draft_.config.routers.push_back(companion->second);
    }

    const Globals& globals_;
    Draft& draft_;
    Trackers trackers_;
    std::vector<Instance> instances_;
    std::map<std::string, VirtualRouter> companions_;  // by the name of the router they follow
    std::map<std::string, std::size_t> names_;         // the index in instances_, by the original name
    std::set<std::string> grouped_, in_group_;
    std::map<std::size_t, std::string> group_scripts_;  // by the first member
    std::uint32_t next_rule_ = 16384;                   // keepalived's first default rule priority
};

}  // namespace

void import_routers(const std::vector<Statement>& statements, const Globals& globals, Draft& draft) {
    RouterImporter(globals, draft).run(statements);
}

}  // namespace lvs::import_from
