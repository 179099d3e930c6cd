// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/stats.hpp"

#include "lvsd/base/counter.hpp"

namespace lvs::proxy {

void Flow::add(const Flow& more) {
    opened += more.opened;
    closed += more.closed;
    in_bytes += more.in_bytes;
    out_bytes += more.out_bytes;
}

RequestFailure FailureCounts::most_frequent() const {
    return static_cast<RequestFailure>(std::ranges::max_element(counts) - counts.begin());
}

void Counts::add(const Counts& more) {
    flow.add(more.flow);
    duration.add(more.duration);
    std::ranges::transform(responses, more.responses, responses.begin(), std::plus());
    std::ranges::transform(failures.counts, more.failures.counts, failures.counts.begin(), std::plus());
}

Counts Counts::since(const Counts& earlier) const {
    const auto subtract = [](const auto& before, auto& now) {
        std::ranges::transform(before, now, now.begin(), growth<std::uint64_t>);
    };

    auto grown = *this;
    grown.flow = {};
    subtract(earlier.responses, grown.responses);
    subtract(earlier.failures.counts, grown.failures.counts);
    subtract(earlier.duration.buckets, grown.duration.buckets);
    grown.duration.seconds -= earlier.duration.seconds;
    return grown;
}

void StatsTable::retain(Time now, const std::set<std::uint64_t>& parts) {
    constexpr Duration kReported = std::chrono::seconds(10);  // by then every worker has reported its last request
    for (auto& [part, entry] : entries_)
        entry.removed = parts.contains(part) ? Time::max() : std::min(entry.removed, now);
    std::erase_if(entries_, [&](const auto& entry) {
        return entry.second.removed <= now - kReported && total(now, entry.first).active == 0;
    });
    for (const auto part : parts)
        entries_.try_emplace(part);
}

void StatsTable::add(Time now, unsigned worker, std::uint64_t part, const Counts& counts) {
    const auto found = entries_.find(part);
    if (found == entries_.end()) return;
    auto& [sum, workers, removed] = found->second;
    sum.add(counts);

    const auto open = workers[worker].active + counts.flow.opened;
    workers[worker] = {open - std::min(open, counts.flow.closed), counts.flow, now};
}

void StatsTable::add_active(const StatsTable& other) {
    for (const auto& [part, entry] : other.entries_) {
        auto& own = entries_[part];
        own.removed = Time::max();
        for (const auto& [worker, share] : entry.workers)
            own.workers[worker].active += share.active;
    }
}

void StatsTable::on_lost(unsigned worker) {
    for (auto& [part, entry] : entries_)
        entry.workers.erase(worker);
}

StatsTable::Total StatsTable::total(Time now, std::uint64_t part) const {
    constexpr Duration kFresh = std::chrono::milliseconds(1500);  // a worker without traffic reports nothing
    const auto found = entries_.find(part);
    if (found == entries_.end()) return {};
    Total out{found->second.sum, 0, 0, {}};
    for (const auto& [worker, share] : found->second.workers) {
        out.active += share.active;
        if (now - share.at < kFresh) out.rate.add(share.latest);
    }
    return out;
}

}  // namespace lvs::proxy
