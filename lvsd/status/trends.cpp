// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/trends.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/base/counter.hpp"

namespace lvs::status {
namespace {

TrendPoint totals_of(const Service& service) {
    TrendPoint out;
    out.active_connections = service.active_connections;
    out.connection_rate = service.traffic.connection_rate;
    out.byte_rate = service.traffic.in_byte_rate + service.traffic.out_byte_rate;
    if (service.mode != ServiceMode::http) return out;  // its `responses` count connections
    out.requests = service.responses.requests;
    out.errors = std::min(out.requests, service.responses.errors);
    out.seconds = std::chrono::duration<double>(service.responses.time).count();
    return out;
}

// Totals fall when a route is removed.
TrendPoint since(const TrendPoint& before, TrendPoint now) {
    now.requests = growth(before.requests, now.requests);
    now.errors = growth(before.errors, now.errors);
    now.errors = std::min(now.errors, now.requests);
    now.seconds = growth(before.seconds, now.seconds);
    return now;
}

void add(TrendPoint& sum, const TrendPoint& more) {
    sum.requests += more.requests;
    sum.errors += more.errors;
    sum.seconds += more.seconds;
    sum.active_connections += more.active_connections;
    sum.connection_rate += more.connection_rate;
    sum.byte_rate += more.byte_rate;
}

bool is_quiet(const TrendPoint& point) {
    return point.requests == 0 && point.active_connections == 0 && point.connection_rate == 0 && point.byte_rate == 0;
}

}  // namespace

void Trends::record(const Snapshot& snapshot) {
    const auto now = snapshot.taken;
    if (now < recorded_) *this = {};
    if (now - recorded_ < kStep) return;

    const auto from = std::exchange(recorded_, now);
    const auto append = [from, now](Trend& trend, TrendPoint point) {
        point.from = from;
        point.to = now;
        if (from != WallTime{}) trend.push_back(point);
        std::erase_if(trend, [now](const TrendPoint& each) { return now - each.to > kSpan; });
    };

    auto before = std::exchange(totals_, {});
    TrendPoint sum;
    for (const auto& service : snapshot.services) {
        const auto totals = totals_of(service);
        if (totals.requests != 0) totals_[service.name] = totals;
        const auto point = totals.requests == 0 ? totals : since(before[service.name], totals);
        add(sum, point);
        const bool gets_a_place = !is_quiet(point) && services_.size() < kServicesMax;
        if (gets_a_place || services_.contains(service.name)) append(services_[service.name], point);
    }
    append(sum_, sum);

    std::erase_if(services_, [now](const auto& each) {
        return std::ranges::all_of(each.second, is_quiet) || each.second.back().to != now;
    });
}

Trend Trends::of(const std::string& service) const {
    if (service.empty()) return sum_;
    const auto found = services_.find(service);
    return found == services_.end() ? Trend() : found->second;
}

Duration TrendPoint::mean_time() const {
    using Seconds = std::chrono::duration<double>;
    if (requests == 0 || !(seconds > 0)) return {};
    const Seconds mean(seconds / static_cast<double>(requests));
    return std::chrono::duration_cast<Duration>(std::min<Seconds>(mean, std::chrono::days(1)));
}

}  // namespace lvs::status
