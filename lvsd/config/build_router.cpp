// SPDX-License-Identifier: GPL-2.0-or-later
//
// Virtual routers, sync groups and trackers from their tables; see build.cpp.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "lvsd/config/build_check.hpp"
#include "lvsd/config/model/networks.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

// "default" has no family of its own. It takes that of `via` or `src`.
std::optional<Prefix> destination(const std::string& text, const Route& route) {
    if (text != "default") return parse_prefix(text);
    for (const auto& address : {route.via, route.source})
        if (address) return Prefix{address->is_v4() ? IpAddress() : *IpAddress::parse("::"), 0};
    return Prefix{IpAddress(), 0};
}

class RouterBuilder {
public:
    RouterBuilder(const std::string& name, const Value& value, Report& report)
        : where_(fmt::format("[virtual_router.{}]", name)), report_(report) {
        out_.router.name = name;
        out_.fields = read_object(&out_.router, model::router_members(), value, where_, report);
        check_command(out_.fields, "notify", out_.router.notify, report);
        check_command(out_.fields, "claim", out_.router.claim, report);
        if (out_.fields.given("claim_refresh") && !out_.fields.given("claim"))
            report.add(out_.fields.place_of("claim_refresh"),
                       "`claim_refresh` has no effect without `claim`; remove it");
    }

    RouterDraft build() {
        read_lists();
        const auto* list = find(*out_.fields.table, "addresses");
        const auto* items = list ? std::get_if<List>(&list->value.data) : nullptr;
        out_.addresses_known = items && items->size() == out_.router.addresses.size();
        return std::move(out_);
    }

private:
    void read_lists() {
        auto& router = out_.router;
        const auto take_address = [](VirtualAddress& address, const Fields& fields) {
            static_cast<Prefix&>(address) = *fields.get<Prefix>("address");
            return true;
        };
        const auto take_all = [](auto&, const Fields&) { return true; };

        read("addresses", router.addresses, out_.address_places, take_address);
        read("excluded_addresses", router.excluded, out_.excluded_places, take_address);
        read("peers", router.peers, out_.peer_places, take_all);
        read("track", router.track, out_.track_places, take_all);
        read("routes", router.routes, out_.route_places,
             [this](Route& route, const Fields& fields) { return take_destination(route, fields); });
        read("rules", router.rules, out_.rule_places, [](Rule& rule, const Fields& fields) {
            const auto& shown = rule.from ? rule.from : rule.to;
            if (shown)
                rule.family = shown->address.family();
            else if (fields.get_or("family", std::string()) == "ipv6")
                rule.family = Family::ipv6;
            return true;
        });
    }

    bool take_destination(Route& route, const Fields& fields) {
        const auto& text = *fields.get<std::string>("to");
        const auto to = destination(text, route);
        if (to)
            route.to = *to;
        else
            report_.add(fields.place_of("to"),
                        fmt::format("route in {}: `to` is {}, expected \"default\" or a prefix such as "
                                    "\"198.51.100.0/24\"",
                                    where_, in_quotes(text)));
        return to.has_value();
    }

    // `settle` fills in the members that read_object() cannot. If it returns false, the item is left out.
    template <class T, class Settle>
    void read(std::string_view key, std::vector<T>& list, std::vector<Place>& places, Settle settle) {
        const auto& spec = *std::ranges::find(model::router_members().keys(), key, &KeySpec::key);
        each_item(out_.fields, spec, where_, report_, [&](const Value& table, std::string_view where) {
            const auto errors_before = report_.count();
            T object;
            const auto fields = read_object(&object, item_spec(spec.items).members(), table, where, report_);
            if (report_.count() != errors_before || !settle(object, fields)) return;
            list.push_back(std::move(object));
            places.push_back(fields.place);
        });
    }

    std::string where_;
    Report& report_;
    RouterDraft out_;
};

// Some keys work with one kind of tracker only.
void check_keys_of_kind(const TrackerDraft& draft, Report& report) {
    using Kind = Tracker::Kind;
    const auto only = [&](std::string_view key, std::initializer_list<Kind> kinds) {
        if (!draft.fields.given(key) || std::ranges::find(kinds, draft.tracker.kind) != kinds.end()) return;
        const bool is_of_check = draft.tracker.kind == Kind::check && model::check_members().find(key) != nullptr;
        report.add(draft.fields.place_of(key),
                   fmt::format("`{}` has no effect with `{}`; {}", key, to_string(draft.tracker.kind),
                               is_of_check ? "move it into the check" : "remove it"));
    };

    only("address", {Kind::interface});
    only("interval", {Kind::script, Kind::process, Kind::route});
    only("table", {Kind::route});
    only("timeout", {Kind::script});
    only("user", {Kind::script});
    only("rise", {Kind::script});
    only("fall", {Kind::script});
}

void read_kind(TrackerDraft& out, std::string_view where, Report& report) {
    const auto& fields = out.fields;
    std::size_t given = 0;
    for (const auto& [kind, word] : model::kTrackerKinds) {
        if (!fields.given(word)) continue;
        ++given;
        out.tracker.kind = kind;
    }
    if (given != 1) {
        report.add(fields.place, fmt::format("{} has {} of the keys `interface`, `file`, `process`, `script`, "
                                             "`check`, `route`, `service` and `router`, expected exactly one",
                                             where, given));
        return;
    }

    out.kind_known = fields.values.contains(to_string(out.tracker.kind));
    out.tracker.target = fields.get_or(to_string(out.tracker.kind), std::string());
    out.tracker.script = fields.get_or("script", std::vector<std::string>());
    check_keys_of_kind(out, report);

    const auto& tracker = out.tracker;
    if (!out.kind_known) return;
    const bool relative = (tracker.kind == Tracker::Kind::file && !tracker.target.starts_with('/')) ||
                          (tracker.kind == Tracker::Kind::script && !tracker.script.front().starts_with('/'));
    if (relative)
        report.add(fields.place_of(to_string(tracker.kind)),
                   fmt::format("`{}` is not an absolute path; begin it with \"/\"", to_string(tracker.kind)));

    const bool names_no_file = tracker.target.ends_with('/') || tracker.target.contains('\0');
    if (tracker.kind == Tracker::Kind::file && names_no_file)
        report.add(fields.place_of("file"), "`file` is not the path of a file; name one in that folder");
}

void read_tracked_route(TrackerDraft& out, Report& report) {
    const auto to = destination(out.tracker.target, {});
    if (to && model::network_of(to->address, to->length) == to->address)
        out.tracker.route = *to;
    else
        report.add(out.fields.place_of("route"),
                   fmt::format("`route` is {}, expected \"default\" or a network such as \"198.51.100.0/24\"",
                               in_quotes(out.tracker.target)));
}

// There is no server and no service from which the check could inherit.
void validate_tracked_check(const CheckDraft& draft, const KindSpec& kind, Report& report) {
    const auto& check = draft.check;
    if (kind.has_socket && !check.address) report.add(draft.place, "the check of a tracker needs an `address`");
    if (kind.needs_port && !check.port) report.add(draft.place, "the check of a tracker needs a `port`");
    if (check.via != model::Via::server) report.add(draft.place, "the check of a tracker has no service; remove `via`");
    if (check.source && check.address && check.source->family() != check.address->family())
        report.add(draft.place,
                   fmt::format("`source` {} cannot reach {}, expected an {} address", to_string(*check.source),
                               to_string(*check.address), to_string(check.address->family())));
}

void read_tracked_check(TrackerDraft& out, std::string_view where, std::span<const KindSpec> kinds,
                        const ReadFile& read_file, Report& report) {
    NamedFiles files(read_file);
    const auto errors_before = report.count();
    const auto drafts = CheckBuilder(kinds, files, report).read(out.fields, where);
    if (report.count() != errors_before || !drafts || drafts->empty()) return;
    out.tracker.check = drafts->front().check;
    const auto kind = std::ranges::find(kinds, std::string_view(out.tracker.check.kind), &KindSpec::kind);
    if (kind != kinds.end()) validate_tracked_check(drafts->front(), *kind, report);
}

}  // namespace

RouterDraft build_router(const std::string& name, const Value& value, Report& report) {
    return RouterBuilder(name, value, report).build();
}

SyncGroupDraft build_sync_group(const std::string& name, const Value& value, Report& report) {
    SyncGroupDraft out;
    out.group.name = name;
    out.fields =
        read_object(&out.group, model::sync_group_members(), value, fmt::format("[sync_group.{}]", name), report);
    return out;
}

TrackerDraft build_tracker(const std::string& name, const Value& value, std::span<const KindSpec> kinds,
                           const ReadFile& read_file, Report& report) {
    TrackerDraft draft;
    const auto where = fmt::format("[tracker.{}]", name);
    auto& tracker = draft.tracker;
    tracker.name = name;
    draft.fields = read_object(&tracker, model::tracker_members(), value, where, report);

    read_kind(draft, where, report);
    if (tracker.kind == Tracker::Kind::route && draft.kind_known) read_tracked_route(draft, report);
    if (tracker.kind == Tracker::Kind::check) read_tracked_check(draft, where, kinds, read_file, report);
    return draft;
}

}  // namespace lvs::config
