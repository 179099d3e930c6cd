// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds the word that somebody meant to type.
#pragma once

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <numeric>
#include <string>
#include <string_view>

namespace lvs {

inline constexpr std::size_t kMaxCompared = 64;  // bounds the cost of edit_distance()

// Returns the Damerau-Levenshtein distance: two swapped neighbours count as one typing error. Neither text may be
// longer than kMaxCompared; a longer `b` throws std::out_of_range.
[[nodiscard]] inline std::size_t edit_distance(std::string_view a, std::string_view b) {
    std::array<std::array<std::size_t, kMaxCompared + 1>, 3> rows{};
    std::iota(rows[0].begin(), rows[0].end(), std::size_t{0});
    for (std::size_t i = 1; i <= a.size(); ++i) {
        auto& row = rows.at(i % 3);
        const auto& above = rows.at((i - 1) % 3);
        const auto& before = rows.at((i + 1) % 3);
        row[0] = i;
        for (std::size_t j = 1; j <= b.size(); ++j) {
            const std::size_t change = a[i - 1] == b[j - 1] ? 0 : 1;
            row.at(j) = std::min({above.at(j) + 1, row.at(j - 1) + 1, above.at(j - 1) + change});
            const bool swapped = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
            if (swapped) row.at(j) = std::min(row.at(j), before.at(j - 2) + 1);
        }
    }
    return rows.at(a.size() % 3).at(b.size());
}

// Returns ", did you mean `near`?" for the nearest of `candidates`, a range of strings. It is empty if none is near.
template <class Words>
[[nodiscard]] std::string suggest(std::string_view written, const Words& candidates, char quote = '`') {
    if (written.size() > kMaxCompared) return {};

    std::size_t best = written.size() <= 4 ? 1 : 1 + written.size() / 4;  // farther away is no typo
    std::string_view nearest;
    for (const auto& candidate : candidates) {
        const auto distance = candidate.size() > kMaxCompared ? kMaxCompared : edit_distance(written, candidate);
        if (distance < best || (distance == best && nearest.empty())) {
            best = distance;
            nearest = candidate;
        }
    }
    return nearest.empty() ? "" : fmt::format(", did you mean {}{}{}?", quote, nearest, quote);
}

}  // namespace lvs
