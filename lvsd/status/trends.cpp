// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/trends.hpp"

#include <algorithm>
#include <cmath>
#include <ranges>
#include <utility>

#include "lvsd/base/counter.hpp"

namespace lvs::status {
namespace {

using Seconds = std::chrono::duration<double>;

constexpr std::size_t kBuckets = Histogram::kBounds.size() + 1;

TrendPoint totals_of(const Service& service) {
    TrendPoint totals;
    totals.active_connections = service.active_connections;
    totals.connection_rate = service.traffic.connection_rate;
    totals.byte_rate = service.traffic.in_byte_rate + service.traffic.out_byte_rate;
    if (service.mode != ServiceMode::http) return totals;  // its `responses` count connections

    totals.requests = service.responses.requests;
    totals.errors = std::min(totals.requests, service.responses.errors);
    totals.seconds = Seconds(service.responses.time).count();

    Histogram durations;
    for (const auto& route : service.routes)
        durations.add(route.duration);
    if (durations.count() != 0) totals.durations.assign_range(durations.buckets);
    return totals;
}

// Totals fall when a route is removed.
TrendPoint since(const TrendPoint& before, TrendPoint now) {
    now.requests = growth(before.requests, now.requests);
    now.errors = std::min(growth(before.errors, now.errors), now.requests);
    now.seconds = growth(before.seconds, now.seconds);

    for (auto [earlier, later] : std::views::zip(before.durations, now.durations))
        later = growth(earlier, later);
    if (now.requests == 0) now.durations = {};
    return now;
}

std::uint64_t part_of(std::uint64_t count, double from, double to) {
    const auto up_to = [count](double share) { return std::llround(static_cast<double>(count) * share); };
    return static_cast<std::uint64_t>(up_to(to) - up_to(from));
}

// Adds the requests of a part of `more`. `from` and `to` are shares of its time, so the parts lose nothing by rounding.
void add_requests(TrendPoint& sum, const TrendPoint& more, double from = 0, double to = 1) {
    sum.requests += part_of(more.requests, from, to);
    sum.errors = std::min(sum.errors + part_of(more.errors, from, to), sum.requests);
    sum.seconds += more.seconds * (to - from);

    if (!more.durations.empty()) sum.durations.resize(kBuckets);
    for (auto [own, other] : std::views::zip(sum.durations, more.durations))
        own += part_of(other, from, to);
}

void add_connections(TrendPoint& sum, const TrendPoint& more) {
    sum.active_connections += more.active_connections;
    sum.connection_rate += more.connection_rate;
    sum.byte_rate += more.byte_rate;
}

}  // namespace

void add_trend(Trend& sum, const Trend& more) {
    for (const auto& other : more) {
        const auto share_at = [&other](WallTime time) {
            return std::clamp(Seconds(time - other.from) / Seconds(other.to - other.from), 0.0, 1.0);
        };

        auto point = std::ranges::upper_bound(sum, other.from, {}, &TrendPoint::to);
        for (; point != sum.end() && point->from < other.to; ++point) {
            add_requests(*point, other, share_at(point->from), share_at(point->to));
            if (point->to <= other.to) add_connections(*point, other);
        }
    }
}

void Trends::record(const Snapshot& snapshot) {
    const auto now = snapshot.taken;
    if (now < recorded_) *this = {};
    if (now - recorded_ < kStep) return;

    auto before = std::exchange(totals_, {});
    std::map<std::string, TrendPoint> points;
    for (const auto& service : snapshot.services) {
        const auto totals = totals_of(service);
        if (totals.requests != 0) totals_[service.name] = totals;

        auto point = since(before[service.name], totals);
        if (service.served_by.empty() && service.mode == ServiceMode::ipvs) point.active_connections = 0;  // copies
        add_requests(points[""], point);
        add_connections(points[""], point);
        if (!point.is_quiet() || trends_.contains(service.name)) points[service.name] = std::move(point);
    }

    points.try_emplace("");
    for (auto& [name, point] : points) {
        point.from = recorded_;
        point.to = now;
    }
    if (recorded_ != WallTime{}) append(points);
    recorded_ = now;
}

void Trends::append(const std::map<std::string, TrendPoint>& points) {
    const auto sum = points.find("");
    if (sum == points.end()) return;

    // The times of a member are corrected by whole seconds, so the same point can come with another time.
    const auto now = sum->second.to;
    if (std::chrono::abs(now - end()) < kStep / 2) return;
    if (now < end()) trends_.clear();

    for (const auto& [name, point] : points) {
        const bool has_place = trends_.contains(name) || trends_.size() <= kServicesMax;
        if (has_place && point.from < point.to) trends_[name].push_back(point);
    }

    for (auto& [name, trend] : trends_)
        std::erase_if(trend, [now](const TrendPoint& point) { return now - point.to > kSpan; });
    std::erase_if(trends_, [&points](const auto& entry) {
        const auto& [name, trend] = entry;
        return !name.empty() && (!points.contains(name) || std::ranges::all_of(trend, &TrendPoint::is_quiet));
    });
}

std::map<std::string, TrendPoint> Trends::last_points() const {
    std::map<std::string, TrendPoint> points;
    for (const auto& [name, trend] : trends_)
        if (!trend.empty()) points.emplace(name, trend.back());
    return points;
}

Trend Trends::of(const std::string& service) const {
    const auto found = trends_.find(service);
    return found == trends_.end() ? Trend() : found->second;
}

Trend Trends::quiet_points() const {
    Trend points;
    for (const auto& point : of(""))
        points.push_back({.from = point.from, .to = point.to});
    return points;
}

WallTime Trends::end() const {
    const auto sum = trends_.find("");
    return sum == trends_.end() || sum->second.empty() ? WallTime{} : sum->second.back().to;
}

// ---- one point --------------------------------------------------------------------------------------------

bool TrendPoint::is_quiet() const {
    return requests == 0 && active_connections == 0 && connection_rate == 0 && byte_rate == 0;
}

Duration TrendPoint::mean_time() const {
    if (requests == 0 || !(seconds > 0)) return {};
    const Seconds mean(seconds / static_cast<double>(requests));
    return std::chrono::duration_cast<Duration>(std::min<Seconds>(mean, std::chrono::days(1)));
}

// It assumes that the requests of a bucket are spread evenly, as histogram_quantile() of Prometheus does.
Duration TrendPoint::percentile(double share) const {
    const auto all = std::ranges::fold_left(durations, 0.0, std::plus());
    if (all == 0) return {};

    auto rest = share * all;
    auto time = 0.0;
    for (const auto [count, bound] : std::views::zip(durations, Histogram::kBounds)) {
        const auto in_bucket = static_cast<double>(count);
        if (in_bucket > 0 && rest <= in_bucket) {
            time += (bound - time) * rest / in_bucket;
            break;
        }
        rest -= in_bucket;
        time = bound;
    }
    return std::chrono::round<Duration>(Seconds(time));
}

}  // namespace lvs::status
