// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/servers/shared_drains.hpp"

#include <algorithm>

namespace lvs::director {

void SharedDrains::update(Time now, bool serves) {
    const auto reports = replica_.reports().generation<DrainReport>();
    if (read_.catch_up(reports)) read_reports();

    const bool has_started = serves && !has_served_;
    has_served_ |= serves;
    if (!has_started && !followed_.is_behind(reports + engine_.generation())) return;

    auto of_masters = reported_;
    std::erase_if(of_masters, [this](const auto& service) { return is_master_of(service.first); });
    engine_.follow_drains(now, of_masters, changes_);
    followed_.catch_up(reports + engine_.generation());
    publish(now);
}

void SharedDrains::read_reports() {
    reported_.clear();
    for (const auto& [member, made, report] : replica_.reports().all<DrainReport>()) {
        for (const auto& drain : report.drains) {
            const auto deadline = drain.timeout.transform([made](Duration timeout) { return made + timeout; });
            reported_[drain.service][drain.server] = {drain.forward, drain.follows_port, deadline};
        }
    }
}

void SharedDrains::publish(Time now) {
    auto own = engine_.drains();
    std::erase_if(own, [this](const auto& service) { return !is_master_of(service.first); });
    if (own == published_) return;

    DrainReport report;
    for (const auto& [service, drains] : own)
        for (const auto& [server, drain] : drains) {
            const auto timeout = drain.deadline.transform([now](Time deadline) { return deadline - now; });
            report.drains.push_back({service, server, drain.forward, drain.follows_port, timeout});
        }

    replica_.reports().publish(now, report);
    published_ = std::move(own);
}

}  // namespace lvs::director
