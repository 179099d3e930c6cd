// SPDX-License-Identifier: GPL-2.0-or-later
//
// Validates health checks with `via = "service"`. Rejects services that use a firewall mark reserved for such checks.
#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

class ViaRules {
public:
    ViaRules(const Draft& draft, std::span<const KindSpec> kinds, Report& report)
        : draft_(draft), kinds_(kinds), report_(report) {}

    void check() {
        for (const auto& service : draft_.services) {
            check_all(service, service.checks);
            for (const auto& server : service.servers)
                check_server(service, server, server.checks ? *server.checks : service.checks);
            if (service.sorry_server && service.sorry_server->checks)
                check_server(service, *service.sorry_server, *service.sorry_server->checks);
        }

        if (!first_) return;
        if (servers_ > kMaxVia)
            report_.add(*first_, fmt::format("{} servers are checked through their services, expected at most {}",
                                             servers_, kMaxVia));
        check_marks();
    }

private:
    static bool is_via(const CheckDraft& draft) { return draft.check.via == Via::service; }

    void check_server(const ServiceDraft& service, const ServerDraft& server, const std::vector<CheckDraft>& checks) {
        if (server.checks) check_all(service, checks);
        const auto by_via = std::ranges::find_if(checks, is_via);
        if (by_via == checks.end()) return;
        ++servers_;
        const auto family = server.server.address.address.family();
        if (server.address_known && server.server.forward == Forward::tun && !service.service.has(family))
            report_.add(by_via->place,
                        fmt::format("`via = \"service\"` needs servers of the same family as the service, but {} is {}",
                                    to_string(server.server.address.address), to_string(family)));
    }

    void check_all(const ServiceDraft& service, const std::vector<CheckDraft>& checks) {
        for (const auto& draft : checks)
            if (is_via(draft)) check_one(service, draft);
    }

    void check_one(const ServiceDraft& service, const CheckDraft& draft) {
        if (!first_) first_ = draft.place;
        const auto& check = draft.check;
        if (check.address)
            report_.add(draft.place, "`address` and `via = \"service\"` cannot be used together; remove one of them");
        if (check.fwmark || !check.interface.empty())
            report_.add(draft.place,
                        fmt::format("`{}` and `via = \"service\"` cannot be used together; remove one of them",
                                    check.fwmark ? "fwmark" : "interface"));

        if (!service.match_known) return;
        if (service.service.fwmark) {
            report_.add(draft.place,
                        "`via = \"service\"` needs a service with an `address`; a `fwmark` does not say where "
                        "clients connect to");
            return;
        }

        const auto kind = std::ranges::find(kinds_, std::string_view(check.kind), &KindSpec::kind);
        if (kind == kinds_.end()) return;
        const auto protocol = to_string(service.service.ports.front().protocol);
        if (kind->speaks == nullptr)
            report_.add(draft.place,
                        fmt::format("a check of kind \"{}\" cannot go through a service; remove `via`", check.kind));
        else if (kind->speaks(check.params) != protocol)
            report_.add(draft.place, fmt::format("this check of kind \"{}\" speaks {} and cannot go through a service "
                                                 "of protocol \"{}\"; remove `via`",
                                                 check.kind, kind->speaks(check.params), protocol));
    }

    void check_marks() {
        const std::uint64_t from = draft_.config.global.check_mark;
        for (const auto& service : draft_.services) {
            const auto& mark = service.service.fwmark;
            if (!mark || mark->value() < from || mark->value() >= from + kCheckMarks) continue;
            report_.add(service.fields.place_of("fwmark"),
                        fmt::format("firewall mark {} is reserved for checks through services; use none from {} to {}, "
                                    "or change `check_mark` in [global]",
                                    mark->value(), from, from + kCheckMarks - 1));
        }
    }

    const Draft& draft_;
    std::span<const KindSpec> kinds_;
    Report& report_;
    std::optional<Place> first_;
    std::uint64_t servers_ = 0;
};

}  // namespace

void validate_via(const Draft& draft, std::span<const KindSpec> kinds, Report& report) {
    ViaRules(draft, kinds, report).check();
}

}  // namespace lvs::config
