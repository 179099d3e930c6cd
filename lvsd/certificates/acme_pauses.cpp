// SPDX-License-Identifier: GPL-2.0-or-later
//
// The pause after a failed order.
#include <algorithm>
#include <array>

#include "lvsd/certificates/acme_orders.hpp"

namespace lvs::director {

Duration pause_after(const AcmeAttempt& attempt, const PauseFacts& facts) {
    using namespace std::chrono_literals;
    // Let's Encrypt allows five failed validations of a host in an hour. These pauses give four, or five if the first
    // attempt is interrupted. That still holds if they end after kWithinLimits.
    constexpr std::array<Duration, 7> kAfterRefusal{2s, 1min, 4min, 16min, 64min, 3h, 6h};
    constexpr Duration kWithinLimits = 40min;
    constexpr std::array<Duration, 8> kAfterTransient{5s, 5s, 10s, 30s, 1min, 2min, 5min, 10min};
    constexpr Duration kShortest = kAfterTransient.front();
    const auto nth = [](const auto& pauses, std::size_t n) { return pauses.at(std::min(n, pauses.size() - 1)); };

    const bool is_transient = !attempt.is_running && attempt.failure.is_transient;
    const auto refusals = attempt.number - attempt.transient - (attempt.is_running ? 1U : 0U);
    auto pause = is_transient ? nth(kAfterTransient, attempt.transient) : nth(kAfterRefusal, refusals);
    if (facts.has_reloaded) pause = std::min(pause, is_transient ? kShortest : kWithinLimits);
    const auto demanded = attempt.is_running ? Duration::zero() : attempt.failure.retry_after;
    if (facts.life == Duration::zero()) return std::max(pause, demanded);

    // The attempts are densest around the expiry. No certificate of Let's Encrypt is so short that this breaks its
    // limit.
    const auto least = std::clamp<Duration>(facts.life / 200, kShortest, is_transient ? 1min : kWithinLimits);
    const auto longest = std::max(std::chrono::abs(facts.left) / 4, least);
    const bool would_expire = facts.left > Duration::zero() && demanded >= facts.left;
    return std::max(std::min(pause, longest), would_expire ? std::min(demanded, longest) : demanded);
}

}  // namespace lvs::director
