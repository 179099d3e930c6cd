// SPDX-License-Identifier: GPL-2.0-or-later
//
// Warns of checks that harm the servers they check: too many connections without a login from one address, over all
// services. KindSpec says how many a server tolerates.
#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "lvsd/config/value.hpp"

namespace lvs::config {
namespace {

class LoadRules {
public:
    LoadRules(std::span<const KindSpec> kinds, Report& report) : report_(report) {
        for (const auto& kind : kinds)
            if (kind.port != 0) sensitive_.push_back(&kind);
    }

    void check(const ServiceDraft& service) {
        for (const auto& server : service.servers)
            check_server(server, server.checks ? *server.checks : service.checks);
        if (service.sorry_server && service.sorry_server->checks)
            check_server(*service.sorry_server, *service.sorry_server->checks);
    }

private:
    void check_server(const ServerDraft& server, const std::vector<CheckDraft>& checks) {
        if (!server.address_known) return;
        for (const auto& draft : checks) {
            const Endpoint target{draft.check.address.value_or(server.server.address.address),
                                  draft.check.port.value_or(server.server.address.port)};
            for (const auto* kind : sensitive_)
                if (draft.check.kind == kind->kind || (draft.check.kind == "tcp" && target.port == kind->port))
                    add(*kind, draft, target);
        }
    }

    void add(const KindSpec& kind, const CheckDraft& draft, const Endpoint& target) {
        if (draft.check.kind == "tcp" && !kind.not_tcp.empty() && reported_.insert(draft.place).second)
            report_.warn(draft.place, fmt::format("a check of kind \"tcp\" on port {}: {}", target.port, kind.not_tcp));

        if (kind.min_interval == Duration{} || draft.check.interval <= Duration{}) return;
        // Equal checks run once, whichever services have them.
        if (!runs_.emplace(target, draft.check).second) return;

        auto& load = loads_[{target.address, kind.kind}];
        load.per_second += 1e9 / static_cast<double>(draft.check.interval.count());
        const auto max = 1e9 / static_cast<double>(kind.min_interval.count());
        if (load.per_second <= max * 1.001 || load.is_reported) return;

        load.is_reported = true;
        report_.warn(draft.place,
                     fmt::format("the checks of {} connect to its {} server more often than once in {}: {}",
                                 to_string(target.address), kind.kind, to_string(kind.min_interval), kind.too_often));
    }

    struct Load {
        double per_second = 0;  // connections
        bool is_reported = false;
    };
    Report& report_;
    std::vector<const KindSpec*> sensitive_;
    std::map<std::pair<IpAddress, std::string_view>, Load> loads_;
    std::set<std::pair<Endpoint, Check>> runs_;
    std::set<Place> reported_;  // checks already reported: thousands of servers can share one
};

}  // namespace

void validate_load(const Draft& draft, std::span<const KindSpec> kinds, Report& report) {
    LoadRules rules(kinds, report);
    for (const auto& service : draft.services)
        rules.check(service);
}

}  // namespace lvs::config
