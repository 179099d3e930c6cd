// SPDX-License-Identifier: GPL-2.0-or-later
//
// The rule for when the expiry of a certificate needs an alert.
#pragma once

#include <algorithm>
#include <cstdint>

namespace lvs::tls {

// Returns true if the certificate has expired, or has less than a sixth of its life and less than 14 days left.
//
// The times are in seconds since 1970. A renewal is commonly due after two thirds of the life, so it is overdue by then.
[[nodiscard]] constexpr bool expires_soon(std::int64_t not_before, std::int64_t not_after, std::int64_t now) {
    constexpr std::int64_t kLongestNotice = std::int64_t{14} * 86400;
    const auto notice = std::clamp<std::int64_t>((not_after - not_before) / 6, 0, kLongestNotice);
    return not_after - now < notice;
}

}  // namespace lvs::tls
