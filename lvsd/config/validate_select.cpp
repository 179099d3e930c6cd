// SPDX-License-Identifier: GPL-2.0-or-later
//
// The rules for `select = "one"`, and for the PROXY header of checks.
#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "lvsd/config/model/limits.hpp"
#include "lvsd/config/model/wanted_role.hpp"
#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

void check_select_one(const ServiceDraft& draft, const Draft& whole, Report& report) {
    const auto& [service, fields] = std::tie(draft.service, draft.fields);
    if (service.runs_on(Planes::layer7))
        report.add(
            fields.place_of("select"),
            "`select = \"one\"` and `routes` cannot be used together, because each route has servers of its own; "
            "use `forward = \"proxy\"` with `servers`");
    if (service.panic_threshold != 0)
        report.add(fields.place_of("panic_threshold"),
                   "`panic_threshold` would use several servers, but `select` is \"one\"; remove one of them");
    if (service.runs_on(Planes::ipvs) && !whole.config.global.expire_nodest_conn)
        report.add(
            fields.place_of("select"),
            "`select = \"one\"` cannot close sessions with `expire_nodest_conn = false` in [global]; remove that "
            "setting");

    for (const auto& [key, is_set] :
         {std::pair("slow_start", service.slow_start > Duration{}), std::pair("passive_check", service.passive_check)})
        if (is_set)
            report.warn(fields.place_of(key),
                        fmt::format("`{}` has no effect with `select = \"one\"`; remove it", key));

    const auto is_unchecked = [&draft](const ServerDraft& each) {
        return (each.checks ? *each.checks : draft.checks).empty();
    };
    if (std::ranges::any_of(draft.servers, is_unchecked))
        report.warn(fields.place_of("select"), "a server without a check stays chosen when it fails; add a `check`");
    if (!whole.config.cluster.channel && (!whole.routers.empty() || service.announce != Announce::never))
        report.warn(fields.place_of("select"),
                    "with `channel = false` in [cluster], the directors can choose different servers, and a failover "
                    "then changes the server; remove that setting");
}

void check_select_all(const ServiceDraft& draft, Report& report) {
    if (draft.servers.size() < 2 || draft.service.runs_on(Planes::layer7) || draft.fields.is_wrong("select")) return;
    const auto wants_primary = [&draft](const ServerDraft& server) {
        return std::ranges::any_of(server.checks ? *server.checks : draft.checks, model::asks_for_primary,
                                   &CheckDraft::check);
    };
    if (std::ranges::all_of(draft.servers, wants_primary))
        report.warn(
            draft.fields.place_of("select"),
            "the check asks for the primary, but a former primary that still claims the role would get clients, "
            "too; write `select = \"one\"`");
}

// `reported`: many services can share a check.
void check_headers(const ServiceDraft& service, const std::vector<CheckDraft>& checks, std::span<const KindSpec> kinds,
                   std::set<Place>& reported, Report& report) {
    for (const auto& [check, place] : checks) {
        if (check.proxy_protocol.value_or(ProxyProtocol::off) == ProxyProtocol::off) continue;

        const auto kind = std::ranges::find(kinds, std::string_view(check.kind), &KindSpec::kind);
        const bool is_tcp = kind != kinds.end() && kind->speaks != nullptr && kind->speaks(check.params) == "tcp";
        const bool has_header = check.via == Via::service && service.service.proxy.proxy_protocol != ProxyProtocol::off;
        if ((is_tcp && !has_header) || !reported.insert(place).second) continue;

        report.add(place, is_tcp
                              ? "with `via = \"service\"` the service adds the PROXY header; remove `proxy_protocol` "
                                "from the check"
                              : "`proxy_protocol` needs a check that speaks TCP; remove it");
    }
}

}  // namespace

void validate_select(const Draft& draft, Report& report) {
    std::size_t count = 0;
    for (const auto& each : draft.services) {
        if (each.service.select == Select::one) {
            check_select_one(each, draft, report);
            ++count;
            if (count == model::kMaxChoices + 1)
                report.add(
                    each.fields.place_of("select"),
                    fmt::format("more than {} services have `select = \"one\"`; use other directors for the rest",
                                model::kMaxChoices));
        } else {
            check_select_all(each, report);
            if (each.service.failback && !each.fields.is_wrong("select"))
                report.add(each.fields.place_of("failback"),
                           "`failback` has no effect without `select = \"one\"`; add that or remove `failback`");
        }
    }
}

void validate_check_headers(const Draft& draft, std::span<const KindSpec> kinds, Report& report) {
    std::set<Place> reported;
    for (const auto& service : draft.services) {
        check_headers(service, service.checks, kinds, reported, report);
        for (const auto& server : service.servers)
            if (server.checks) check_headers(service, *server.checks, kinds, reported, report);
        if (service.sorry_server && service.sorry_server->checks)
            check_headers(service, *service.sorry_server->checks, kinds, reported, report);
    }
}

}  // namespace lvs::config
