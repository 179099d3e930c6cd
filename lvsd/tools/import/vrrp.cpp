// SPDX-License-Identifier: GPL-2.0-or-later
//
// vrrp_instance and vrrp_sync_group. The blocks are read in the order of the file. Settings that depend on each other
// are settled afterwards, as keepalived does it.
#include <fmt/core.h>

#include <algorithm>
#include <deque>
#include <ranges>
#include <set>

#include "lvsd/tools/import/instance.hpp"

namespace lvs::import_from {

struct RouterGroup {
    const Statement& statement;
    Scope scope;
    const Statement* names = nullptr;
    bool has_weights = false;  // the members' own weights count
    std::vector<Trackers::Use> uses = {};
    Programs programs = {};
    std::vector<Instance*> members = {};
    std::optional<bool> alerts = {};
};

namespace {

using model::TrackerKind;
using model::VirtualAddress;
using model::VirtualRouter;
using Uses = std::vector<Trackers::Use>;

// Under lvsd, no address, route or tracker names the device for the virtual MAC address.
bool is_vmac(const Instance& of, const std::string& device) {
    return of.router.virtual_mac && device == (of.vmac_name.empty() ? fmt::format("vrrp.{}", *of.vrid) : of.vmac_name);
}

// 2000::/3
bool is_global_unicast(const IpAddress& address) {
    return address.is_v6() && (address.bytes()[0] & 0xe0U) == 0x20;
}

// fc00::/7
bool is_unique_local(const IpAddress& address) {
    return address.is_v6() && (address.bytes()[0] & 0xfeU) == 0xfc;
}

void settle_address(const Instance& of, Entry<VirtualAddress>& entry) {
    auto& address = entry.value;
    const auto scope = of.scope.at("addresses");
    const auto& line = *entry.line;
    if (address.device == of.router.interface || is_vmac(of, address.device)) address.device.clear();

    const auto& device = address.device.empty() ? of.router.interface : address.device;
    if (!address.label.empty() && !address.label.starts_with(device)) {
        scope.warn(line.place,
                   fmt::format("the label `{}` is left out, as it does not begin with {}", address.label, device));
        address.label.clear();
    }

    if (!entry.is_tracked && !address.device.empty())
        address.no_track = true;
    else if (!entry.is_tracked)
        scope.note(line.place, "no_track: the router depends on its own interface in any case");
}

// In keepalived, the interface of an address is a fault while it is down, whatever weight track_interface gives it.
void drop_weight(Instance& of, const Entry<VirtualAddress>& entry) {
    for (auto& use : of.uses) {
        const auto& tracker = use.known->tracker;
        if (tracker.kind != TrackerKind::interface || tracker.target != entry.value.device) continue;
        if (use.weight.value != 0)
            of.scope.at("track").note(
                entry.line->place,
                fmt::format("keepalived ignores the weight of {}, because an address names it", tracker.target));
        use.weight = {};
    }
}

class RouterImporter {
public:
    RouterImporter(const Globals& globals, Draft& draft)
        : globals_(globals), draft_(draft), trackers_(draft, globals) {}

    void run(const std::vector<Statement>& statements) {
        for (const auto& statement : statements) {
            const auto& word = statement.keyword();
            if (is_among(word, "vrrp_script vrrp_track_process vrrp_track_file track_file"))
                trackers_.define(statement);
            if (word == "vrrp_instance" && has_new_name(statement)) read_instance(statement);
            if (word == "vrrp_sync_group" && has_new_name(statement)) read_group(statement);
        }

        for (auto& group : groups_)
            find_members(group);
        for (auto& instance : instances_)
            settle(instance);
        for (auto& group : groups_)
            settle_group(group);
        for (auto& instance : instances_)
            finish(instance);
        trackers_.note_unused();
        warn_of_lost_source();
    }

private:
    bool has_new_name(const Statement& s) {
        const bool is_new = s.size() == 2 && names_.emplace(s.keyword(), s.take()).second;
        if (!is_new) Scope(draft_).leave_out(s, "keepalived skips a block unless it has one name, and a new one");
        return is_new;
    }

    // The keywords that instances and groups share.
    Handlers shared_handlers(Programs& programs, Uses& uses, std::optional<bool>& alerts, const Scope& scope) {
        Handlers out{{"smtp_alert", [&](const Statement& s) { read_alert(s, alerts, globals_, scope); }}};
        for (const auto* word : {"track_interface", "track_script", "track_process", "track_file"})
            out.emplace(word, [&](const Statement& s) { trackers_.read_uses(s, uses, scope.at("track")); });
        for (const std::string_view word : {"notify_master", "notify_backup", "notify_fault", "notify_stop", "notify"})
            out.emplace(word, [&, word](const Statement& s) {
                add_program(programs, word == "notify" ? "any" : std::string(word.substr(7)), s, globals_,
                            scope.at("notify"));
            });
        return out;
    }

    void read_instance(const Statement& statement) {
        const auto name = draft_.name("virtual_router", statement.peek());
        auto& instance = instances_.emplace_back(Instance{statement, Scope(draft_, {"virtual_router." + name, ""})});
        instance.router.name = name;
        instance.router.startup_delay = globals_.startup_delay;
        instance.garp_delay = globals_.garp_delay;
        instance.garp_refresh = globals_.garp_refresh;

        auto handlers = instance_handlers(instance);
        handlers.merge(shared_handlers(instance.programs, instance.uses, instance.alerts, instance.scope));
        handlers.emplace("notify_master_rx_lower_pri", [&](const Statement& s) {
            add_program(instance.programs, "contest", s, globals_, instance.scope.at("claim"));
        });
        each_statement(block_of(statement, instance.scope), Block::instance, handlers, instance.scope);

        if (instance.vrid) {
            by_name_.emplace(statement.peek(), &instance);
        } else {
            instance.scope.leave_out(statement, "it has no virtual_router_id from 1 to 255");
            instances_.pop_back();
        }
    }

    void settle(Instance& out) {
        auto& router = out.router;
        const auto place = out.statement.place;
        router.vrid = *Vrid::make(*out.vrid);
        if (router.interface.empty()) {
            router.interface = "eth0";
            out.scope.at("interface").warn(place, "the instance has no interface, but lvsd needs one");
        }

        if (out.vmac_name.size() > 15)
            out.scope.at("virtual_mac")
                .warn(place, fmt::format("{} is too long for the name of a device", out.vmac_name));
        else if (!out.vmac_name.empty())
            router.virtual_mac_dev = out.vmac_name;
        else if (router.virtual_mac)
            out.scope.at("virtual_mac")
                .note(place, "lvsd names the device vrrp4.VRID.N or vrrp6.VRID.N, not vrrp.VRID");

        settle_election(out, globals_);
        if (router.version == 2 && !has_version_2_) {
            has_version_2_ = true;
            out.scope.at("version").note(
                {}, "what keepalived speaks unless told otherwise; keep it while a director runs keepalived");
        }

        settle_addresses(out);
        settle_peers(out);
        settle_weights(out);
        settle_routes(out);
    }

    // ---- addresses, routes, rules

    void settle_addresses(Instance& out) {
        constexpr std::size_t kMaxListed = 255;
        std::map<IpAddress, VirtualAddress> seen;
        for (auto* list : {&out.listed, &out.excluded})
            for (auto& entry : *list) {
                settle_address(out, entry);
                if (entry.is_tracked) drop_weight(out, entry);

                const auto& address = entry.value;
                const auto [first, is_new] = seen.emplace(address.address, address);
                if (!is_new)
                    out.scope.drop(*entry.line, first->second != address,
                                   fmt::format("{} is listed twice; the first counts", to_string(address.address)));
                else if (address.address.family() != out.family.value_or(Family::ipv4))
                    companion_of(out, address.address.family()).addresses.push_back(address);
                else if (list == &out.listed && out.router.addresses.size() < kMaxListed)
                    out.router.addresses.push_back(address);
                else
                    out.router.excluded.push_back(address);
            }
    }

    // lvsd deprecates an IPv6 VIP, and keepalived only one of /128. As a source, the kernel prefers a unique local
    // address to a deprecated one (RFC 6724, rule 3).
    void warn_of_lost_source() const {
        auto own = globals_.options->addresses;
        for (const auto& instance : instances_)
            for (const auto* list : {&instance.listed, &instance.excluded})
                for (const auto& entry : *list)
                    own.erase(entry.value.address);

        const auto has = [&own](auto is_wanted) { return std::ranges::any_of(own | std::views::keys, is_wanted); };
        if (has(is_global_unicast) || !has(is_unique_local)) return;

        for (const auto& instance : instances_)
            for (const auto* list : {&instance.listed, &instance.excluded})
                for (const auto& entry : *list)
                    if (is_global_unicast(entry.value.address) && entry.value.length < 128)
                        instance.scope.at("addresses")
                            .warn(entry.line->place,
                                  "lvsd deprecates this address, so this machine will connect from its unique local "
                                  "one; give it a global IPv6 address of its own, or add a route with `src`");
    }

    // The excluded addresses of the other family get a second router that tracks the first.
    VirtualRouter& companion_of(Instance& of, Family family) {
        if (of.companion) return *of.companion;

        model::Tracker tracker;
        tracker.name = draft_.name("tracker", of.router.name);
        tracker.kind = TrackerKind::router;
        tracker.target = of.router.name;

        VirtualRouter companion;
        companion.name = draft_.name("virtual_router", of.router.name + (family == Family::ipv6 ? "-ipv6" : "-ipv4"));
        companion.interface = of.router.interface;
        companion.vrid = of.router.vrid;
        companion.track = {{tracker.name, 0}};
        Scope(draft_, {"virtual_router." + companion.name, ""})
            .warn(of.statement.place,
                  fmt::format("the excluded {} addresses of {} follow it some seconds later, by a multicast election "
                              "of their own; once both directors run lvsd, move them into its `addresses`",
                              to_string(family), of.router.name));
        draft_.config.trackers.push_back(std::move(tracker));
        of.companion = std::move(companion);
        return *of.companion;
    }

    // Finds the router for a route or rule. As in keepalived, the instance depends on the interfaces that it names.
    template <class T>
    VirtualRouter* router_for(Instance& of, const Entry<T>& entry, Family family,
                              std::initializer_list<std::string> devices) {
        auto* router = of.companion ? &*of.companion : nullptr;
        if (family == of.family.value_or(Family::ipv4)) router = &of.router;
        if (router == nullptr) {
            of.scope.leave_out(*entry.line, fmt::format("lvsd needs a virtual {} address for it", to_string(family)));
            return nullptr;
        }

        if (!entry.is_tracked)
            of.scope.note(entry.line->place,
                          "no_track: the router does not depend on the interface of this route or rule");
        for (const auto& device : devices) {
            if (!entry.is_tracked || device.empty() || device == of.router.interface || is_vmac(of, device)) continue;
            const auto use = std::ranges::find(of.uses, &trackers_.interface(device), &Trackers::Use::known);
            if (use == of.uses.end())
                of.uses.push_back({&trackers_.interface(device), {}, entry.line});
            else
                use->weight = {};
            of.scope.at("track").note(entry.line->place,
                                      fmt::format("keepalived tracks {}, because a route or rule names it", device));
        }
        return router;
    }

    void settle_routes(Instance& out) {
        for (auto& entry : out.routes) {
            auto& route = entry.value;
            if (is_vmac(out, route.device)) route.device.clear();
            route.no_track = !entry.is_tracked && !route.device.empty();
            if (auto* router = router_for(out, entry, route.to.address.family(), {route.device}))
                router->routes.push_back(route);
        }

        for (auto& entry : out.rules) {
            auto& rule = entry.value;
            auto& next = next_rules_.try_emplace(rule.family, 16384).first->second;  // keepalived counts down from here
            if (rule.priority == 0) rule.priority = next > 1 ? next-- : next;
            if (out.router.virtual_mac_dev.empty() && (is_vmac(out, rule.input) || is_vmac(out, rule.output)))
                out.scope.leave_out(*entry.line, "lvsd has another name for the device");
            else if (auto* router = router_for(out, entry, rule.family, {rule.input, rule.output}))
                router->rules.push_back(rule);
        }
    }

    // ---- weights

    // keepalived fixes the priority of an owner, and of a member of a group. It does not think of processes there.
    static void settle_weights(Instance& out) {
        const auto scope = out.scope.at("track");
        const bool is_grouped = out.group != nullptr && !out.group->has_weights;
        const auto* where = is_grouped ? "in a sync group" : "with priority 255";

        Uses uses;
        for (auto use : out.uses) {
            const auto& tracker = use.known->tracker;
            const bool is_interface = tracker.kind == TrackerKind::interface;
            const bool is_process = tracker.kind == TrackerKind::process && use.known->argv.empty();
            if (is_interface && (tracker.target == out.router.interface ||
                                 (is_vmac(out, tracker.target) && use.weight == Trackers::Weight()))) {
                scope.ignore(*use.line, "an instance always depends on its own interface");
            } else if (use.weight.value == 0 || (!out.is_owner() && (!is_grouped || is_process))) {
                uses.push_back(use);
            } else if ((is_interface && is_grouped) || (tracker.kind == TrackerKind::file && use.weight.value == 1)) {
                scope.note(use.line->place,
                           fmt::format("keepalived takes weight 0 for {} {}", use.line->text(), where));
                use.weight.value = 0;
                uses.push_back(use);
            } else {
                scope.ignore(*use.line, fmt::format("a tracker with a weight does not count {}", where));
            }
        }
        out.uses = std::move(uses);
    }

    // ---- groups

    void read_group(const Statement& statement) {
        auto& group =
            groups_.emplace_back(RouterGroup{statement, Scope(draft_, {"sync_group." + statement.peek(), ""})});
        auto handlers = shared_handlers(group.programs, group.uses, group.alerts, group.scope);
        handlers.emplace("group", [&](const Statement& s) {
            if (group.names != nullptr)
                group.scope.ignore(s, "the first one counts");
            else
                group.names = &s;
        });
        for (const auto* word : {"sync_group_tracking_weight", "global_tracking"})
            handlers.emplace(word, [&](const Statement&) { group.has_weights = true; });
        each_statement(block_of(statement, group.scope), Block::group, handlers, group.scope);
    }

    void find_members(RouterGroup& group) {
        if (group.names == nullptr) return;
        for (const auto& line : block_of(*group.names, group.scope))
            for (std::size_t i = 0; i < line.size(); ++i) {
                const auto found = by_name_.find(line.take(i));
                if (found == by_name_.end() || found->second->group != nullptr) {
                    group.scope.note(
                        line.place,
                        fmt::format("keepalived ignores the member `{}`: it does not exist or is in a group already",
                                    line.peek(i)));
                    continue;
                }
                found->second->group = &group;
                group.members.push_back(found->second);
            }
    }

    // lvsd gives every member the sum of the weights of all members. So one member has a weight for all of them.
    static void share_weights(const RouterGroup& group) {
        for (auto* member : group.members)
            for (const auto& use : member->uses) {
                if (use.weight.value == 0) continue;
                std::size_t count = 1;
                for (auto* other : group.members)
                    if (other != member)
                        count += std::erase_if(other->uses, [&](const auto& its) {
                            return its.known == use.known && its.weight == use.weight;
                        });
                if (count != group.members.size())
                    member->scope.at("track").warn(
                        use.line->place,
                        fmt::format("under lvsd the weight of {} counts for all routers of the sync group",
                                    use.line->text()));
            }
    }

    void settle_group(RouterGroup& group) {
        if (group.members.empty()) {
            group.scope.ignore(group.statement, "it has no members");
            return;
        }

        const bool has_owner = std::ranges::any_of(group.members, &Instance::is_owner);
        for (auto use : group.uses) {
            if (has_owner && use.weight.value != 0) {
                use.weight.value = 0;
                group.scope.note(use.line->place,
                                 fmt::format("keepalived takes weight 0 for {} with priority 255", use.line->text()));
            }

            for (auto* member : group.members) {
                const auto own = std::ranges::find(member->uses, use.known, &Trackers::Use::known);
                const bool is_own_interface = use.known == &trackers_.interface(member->router.interface);
                if (own == member->uses.end())
                    member->uses.push_back(use);
                else if (own->weight != use.weight)
                    group.scope.warn(use.line->place,
                                     fmt::format("{} is left out for {}, which has another weight for it",
                                                 use.line->text(), member->router.name));
                if (is_own_interface && use.weight.value != 0)
                    group.scope.warn(
                        use.line->place,
                        fmt::format("keepalived does not count the weight of {} for {}, whose own interface it is",
                                    use.line->text(), member->router.name));
            }
        }

        share_weights(group);
        group.members.front()->group_script =
            router_script(group.programs, {"GROUP", group.statement.peek()}, globals_);
        if (group.members.size() < 2) {
            group.scope.note(
                group.statement.place,
                fmt::format("{} has one member, which gets its trackers and programs", group.statement.text()));
            return;
        }

        auto& sync_group = draft_.config.sync_groups.emplace_back();
        sync_group.name = draft_.name("sync_group", group.statement.peek());
        for (const auto* member : group.members)
            sync_group.routers.push_back(member->router.name);
    }

    // The mail of a group becomes one for each member.
    [[nodiscard]] bool sends_mail(const Instance& instance) const {
        const bool usual = globals_.alerts_routers.value_or(false);
        return globals_.mail != nullptr && (instance.alerts.value_or(usual) ||
                                            (instance.group != nullptr && instance.group->alerts.value_or(usual)));
    }

    void finish(Instance& instance) {
        auto& router = instance.router;
        for (const auto& use : instance.uses)
            if (!trackers_.leaves_out(use, instance.scope))
                router.track.push_back(trackers_.track(use, instance.scope.at("track")));
            else if (use.weight.value > 0 && !use.weight.is_reverse &&
                     router.priority.value() < 254)  // as while HAProxy ran
                router.priority = Priority::make(std::min(router.priority.value() + use.weight.value, 254)).value();

        settle_claim(instance.programs, router, globals_, instance.scope.at("claim"));
        if (!router.claim.empty()) use_notify(draft_, globals_, {"vrrp-state"});
        auto script = router_script(instance.programs, {"INSTANCE", instance.statement.peek()}, globals_);
        script += (script.empty() || instance.group_script.empty() ? "" : "; ") + instance.group_script;
        if (!script.empty()) {
            router.notify = {"/bin/sh", "-c", script};
            use_notify(draft_, globals_, {"vrrp-state"});
        }

        if (sends_mail(instance)) globals_.mail->only.insert("vrrp-state/" + router.name);
        draft_.config.routers.push_back(std::move(router));
        if (instance.companion) draft_.config.routers.push_back(std::move(*instance.companion));
    }

    const Globals& globals_;
    Draft& draft_;
    Trackers trackers_;
    std::deque<Instance> instances_;
    std::deque<RouterGroup> groups_;
    std::map<std::string, Instance*> by_name_;             // the original name
    std::set<std::pair<std::string, std::string>> names_;  // keyword and name of the blocks so far
    std::map<Family, std::uint32_t> next_rules_;
    bool has_version_2_ = false;
};

}  // namespace

void import_routers(const std::vector<Statement>& statements, const Globals& globals, Draft& draft) {
    RouterImporter(globals, draft).run(statements);
}

}  // namespace lvs::import_from
