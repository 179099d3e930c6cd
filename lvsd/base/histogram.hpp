// SPDX-License-Identifier: GPL-2.0-or-later
//
// Durations, counted in fixed buckets.
#pragma once

#include <algorithm>
#include <array>
#include <numeric>

#include "lvsd/base/base.hpp"

namespace lvs {

struct Histogram {
    // Upper bounds of the buckets in seconds. One more bucket has everything above them.
    static constexpr std::array<double, 15> kBounds{0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025,
                                                    0.05,   0.1,     0.25,   0.5,   1,      2.5,   10};
    std::array<std::uint64_t, kBounds.size() + 1> buckets{};
    double seconds = 0;  // the sum

    // Counts the duration in the first bucket whose bound is not below it, and adds it to the sum. A negative one
    // counts as 0.
    void observe(Duration value) {
        const double time = std::max(std::chrono::duration<double>(value).count(), 0.0);
        ++buckets[static_cast<std::size_t>(std::lower_bound(kBounds.begin(), kBounds.end(), time) - kBounds.begin())];
        seconds += time;
    }
    void add(const Histogram& more) {
        for (std::size_t i = 0; i < buckets.size(); ++i)
            buckets[i] += more.buckets[i];
        seconds += more.seconds;
    }

    // Returns the number of durations that were at most kBounds[i]. `i` is not checked; kBounds.size() gives all of
    // them.
    [[nodiscard]] std::uint64_t at_most(std::size_t i) const {
        return std::accumulate(buckets.begin(), buckets.begin() + i + 1, std::uint64_t{0});
    }
    [[nodiscard]] std::uint64_t count() const { return at_most(kBounds.size()); }
    friend bool operator==(const Histogram&, const Histogram&) = default;
};

}  // namespace lvs
