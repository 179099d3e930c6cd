// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/stats.hpp"

namespace lvs::proxy {

void Flow::add(const Flow& more) {
    opened += more.opened;
    closed += more.closed;
    in_bytes += more.in_bytes;
    out_bytes += more.out_bytes;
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
    sum.flow.add(counts.flow);
    sum.duration.add(counts.duration);
    for (std::size_t i = 0; i < sum.responses.size(); ++i)
        sum.responses[i] += counts.responses[i];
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
    Total out{found->second.sum, 0, {}};
    for (const auto& [worker, share] : found->second.workers) {
        out.active += share.active;
        if (now - share.at < kFresh) out.rate.add(share.latest);
    }
    return out;
}

}  // namespace lvs::proxy
