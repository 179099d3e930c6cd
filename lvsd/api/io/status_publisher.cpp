// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/io/status_publisher.hpp"

#include <fmt/core.h>

#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/cpu_time.hpp"

namespace lvs::director {

std::optional<Duration> PublishTimes::on_change(bool waits_for_kernel, bool is_applying) {
    auto wanted = is_applying ? Planned::applying : Planned::soon;
    if (waits_for_kernel && !has_shown_) wanted = Planned::first;
    if (planned_ >= wanted) return std::nullopt;

    planned_ = wanted;
    if (wanted == Planned::first) return kFirst;
    return wanted == Planned::applying ? kApplying : kSoon;
}

void PublishTimes::on_shown(Time now, Duration took) {
    planned_ = Planned::no;
    has_shown_ = true;
    fresh_until_ = now + 5 * took;
}

StatusPublisher::StatusPublisher(asio::io_context& loop, Show show) : timer_(loop), show_(std::move(show)) {}

void StatusPublisher::on_change(bool waits_for_kernel, bool is_applying) {
    const auto after = times_.on_change(waits_for_kernel, is_applying);
    if (after) timer_.start(*after, [this] { show(Cause::change); });
}

void StatusPublisher::show(Cause cause) {
    built_ = monotonic_now();
    timer_.cancel();

    const auto before = thread_cpu_time();
    auto snapshot = show_(cause);
    if (!snapshot) {
        times_.on_shown(monotonic_now());  // the last snapshot is stale at once
        return;
    }

    shown_ = std::move(snapshot);
    took_ = thread_cpu_time() - before;
    times_.on_shown(monotonic_now(), took_);
}

bool StatusPublisher::is_old() const {
    constexpr Duration kStep = std::chrono::seconds(10);
    constexpr int kShare = 1000;  // such snapshots take at most one part in so many of the time
    return monotonic_now() - built_ >= std::max(kStep, kShare * took_);
}

bool StatusPublisher::is_fresh() const {
    return times_.is_fresh(monotonic_now());
}

std::string status_line(const status::Snapshot& snapshot) {
    std::size_t masters = 0, instances = 0, up = 0, total = 0;
    for (const auto& router : snapshot.routers)
        for (const auto& instance : router.instances) {
            ++instances;
            masters += instance.state == status::RouterState::master ? 1 : 0;
        }
    for (const auto& service : snapshot.services) {
        up += service.servers_up;
        total += service.servers_total;
    }

    auto text = fmt::format("Master of {}/{} virtual routers, {}/{} servers up in {} services", masters, instances, up,
                            total, snapshot.services.size());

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
