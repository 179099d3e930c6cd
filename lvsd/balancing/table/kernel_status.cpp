// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/table/kernel_status.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace lvs::director {
namespace {

void measure(const ipvs::ReconcileEvent& event, metrics::Stats& stats) {
    if (const auto* applied = std::get_if<ipvs::Applied>(&event)) {
        stats.apply_duration.observe(applied->took);
        stats.commands += applied->commands;
    }
    if (const auto* read = std::get_if<ipvs::TableRead>(&event))
        (read->whole ? stats.read_duration : stats.read_part_duration).observe(read->took);
    if (std::holds_alternative<ipvs::Failed>(event)) ++stats.apply_failures;
}

}  // namespace

bool shows_ipvs(const ipvs::ReconcileEvent& event) {
    const auto* read = std::get_if<ipvs::TableRead>(&event);
    return (read != nullptr && read->whole) || std::holds_alternative<ipvs::GenerationRead>(event) ||
           std::holds_alternative<ipvs::Applied>(event) || std::holds_alternative<ipvs::Recovered>(event);
}

bool is_read_only(const ipvs::ReconcileEvent& event) {
    return std::holds_alternative<ipvs::TableRead>(event) || std::holds_alternative<ipvs::GenerationRead>(event);
}

void RepeatedDrift::on_drift(const ipvs::Drifted& drifted, Time now, Duration interval) {
    constexpr Duration kWindow = std::chrono::minutes(10), kQuiet = std::chrono::minutes(2);
    if (drifted.repairs.empty()) return;
    if (last_ && now - *last_ <= std::max(kWindow, 2 * interval)) ends_ = now + std::max(kQuiet, 2 * interval);
    last_ = now;
    repair_ = ipvs::to_string(drifted.repairs.front());
}

std::vector<events::Event> KernelStatus::on_event(const ipvs::ReconcileEvent& event, status::WallTime now,
                                                  const ViaLabel& via_of, metrics::Stats& stats) {
    measure(event, stats);
    if (const auto* read = std::get_if<ipvs::TableRead>(&event); read != nullptr && read->whole) {
        status_.counted = now;
        reading_takes_ = read->took;
    }

    if (const auto* applied = std::get_if<ipvs::Applied>(&event)) {
        status_.last_applied = now;
        return {event_of(*applied)};
    }
    if (const auto* drifted = std::get_if<ipvs::Drifted>(&event)) {
        status_.repairs += drifted->repairs.size();
        return events_of(*drifted, via_of);
    }
    if (const auto* failed = std::get_if<ipvs::Failed>(&event)) {
        status_.last_error = describe(*failed);
        lacks_ipvs_ = failed->error && failed->error->code == std::errc::protocol_not_supported;
        return unreported(events_of(*failed));
    }
    if (const auto* recovered = std::get_if<ipvs::Recovered>(&event)) {
        status_.last_error.clear();
        reported_errors_.clear();
        status_.module.clear();  // another module may be loaded now
        return {event_of(*recovered)};
    }
    if (const auto* taken = std::get_if<ipvs::Adopted>(&event)) return events_of(*taken);
    return {};
}

// The reconciler repeats an error with every attempt. Log the error only once.
std::vector<events::Event> KernelStatus::unreported(std::vector<events::Event> problems) {
    const auto before = std::exchange(reported_errors_, {});
    std::erase_if(problems, [&](const events::Event& each) {
        return before.contains(*reported_errors_.insert(sentence(each.message, events::log_fields(each))).first);
    });
    return problems;
}

bool KernelStatus::begin_counting(Time now) {
    constexpr int kShare = 20;  // spend at most 1/20 of the time on reading counters
    if (has_failed() || now - counting_at_ < std::max(status::kRateStep, kShare * reading_takes_)) return false;
    counting_at_ = now;
    return true;
}

bool KernelStatus::wants_version(const ipvs::ReconcileEvent& event) const {
    // After a restart the kernel's table can be right already. Then there is a read, but nothing to apply.
    const bool answered = is_read_only(event) || std::holds_alternative<ipvs::Applied>(event) ||
                          std::holds_alternative<ipvs::Recovered>(event);
    return answered && status_.module.empty();
}

void KernelStatus::on_version(bool is_ours, std::uint32_t version) {
    status_.module = is_ours ? "lvsd" : "stock";
    status_.version = fmt::format("{}.{}.{}", version >> 16U, version >> 8U & 0xffU, version & 0xffU);
}

std::optional<events::Event> KernelStatus::on_limits(const ipvs::Limits& limits, Time now, status::WallTime wall) {
    constexpr auto kPause = std::chrono::minutes(10);
    auto& limit = status_.limit;
    if (reported_refused_ && limits.refused != limit.refused && limits.refused != 0) limit.last_refused = wall;
    limit.connections = limits.connections;
    limit.max = limits.max;
    limit.refused = limits.refused;
    limit.displaced = limits.displaced;
    limit.delayed = limits.delayed;

    if (!reported_refused_) reported_refused_ = limits.refused;      // ignore refusals before the first read
    if (limits.refused < *reported_refused_) reported_refused_ = 0;  // the module was loaded anew
    if (limits.refused == *reported_refused_ || (reported_at_ && now - *reported_at_ < kPause)) return std::nullopt;

    const auto newly_refused = limits.refused - *reported_refused_;
    reported_refused_ = limits.refused;
    reported_at_ = now;
    return refused_connections(newly_refused, limits);
}

}  // namespace lvs::director
