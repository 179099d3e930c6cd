// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/io/status_publisher.hpp"

#include <fmt/core.h>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/cpu_time.hpp"

namespace lvs::director {

std::optional<Duration> PublishTimes::on_change(Time now, bool waits_for_kernel, bool is_applying) {
    auto wanted = is_applying ? Planned::applying : Planned::soon;
    if (waits_for_kernel && !has_shown_) wanted = Planned::first;
    if (planned_ >= wanted) return std::nullopt;

    planned_ = wanted;
    if (wanted == Planned::first) return kFirst;
    return std::max(wanted == Planned::applying ? kApplying : kSoon, rests_until_ - now);
}

void PublishTimes::on_shown(Time now, Duration took) {
    planned_ = Planned::no;
    has_shown_ = true;
    rests_until_ = now + kRest * took;
}

StatusPublisher::StatusPublisher(asio::io_context& loop, Show show) : timer_(loop), show_(std::move(show)) {}

void StatusPublisher::on_change(bool waits_for_kernel, bool is_applying) {
    const auto after = times_.on_change(monotonic_now(), waits_for_kernel, is_applying);
    if (after) timer_.start(*after, [this] { show(std::nullopt); });
}

void StatusPublisher::show(const Wanted& wanted) {
    timer_.cancel();

    const auto before = thread_cpu_time();
    shown_ = show_(wanted);
    times_.on_shown(monotonic_now(), thread_cpu_time() - before);
}

std::string status_line(const status::Snapshot& snapshot) {
    std::size_t masters = 0, instances = 0;
    for (const auto& router : snapshot.routers)
        for (const auto& instance : router.instances) {
            ++instances;
            masters += instance.state == status::RouterState::master ? 1 : 0;
        }

    const auto& totals = snapshot.daemon.totals;
    auto text = fmt::format("Master of {}/{} virtual routers, {}/{} servers up in {} services", masters, instances,
                            totals.servers_up, totals.servers, snapshot.services.size());

    const auto& [ipvs, config] = std::tie(snapshot.daemon.ipvs, snapshot.daemon.config);
    if (const auto& why = snapshot.daemon.self_check_error; !why.empty())
        text += "; cannot balance traffic: " + why;
    else if (!ipvs.last_error.empty())
        text += "; IPVS: " + ipvs.last_error;
    if (!config.changed_error.empty())
        text += "; a restart would fail: " + config.changed_error;
    else if (!config.last_ok)
        text += "; last reload refused: " + config.last_error;
    else if (config.changed != status::WallTime{})
        text += "; the configuration on disk is not loaded";
    return text;
}

}  // namespace lvs::director
