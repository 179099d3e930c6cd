// SPDX-License-Identifier: GPL-2.0-or-later
//
// Sets of client addresses, as in `allow` and `deny`.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::model {

struct Networks {
    std::vector<std::string> written;  // networks, and the absolute paths of files with more of them
    std::vector<Prefix> sorted;        // all of them, without host bits; none contains another

    // Whether the configuration lists anything. The set can still be empty, because a listed file can be.
    [[nodiscard]] bool is_given() const { return !written.empty(); }

    [[nodiscard]] bool contains(const IpAddress& address) const {
        const auto next = std::ranges::upper_bound(sorted, address, {}, &Prefix::address);
        return next != sorted.begin() && lvs::contains(*std::prev(next), address);
    }

    // Whether each network of `other` lies within one of these. True if `other` is empty.
    [[nodiscard]] bool contains(const Networks& other) const;

    // Adds networks to `sorted`, but not to `written`. It clears host bits, and drops each network that another
    // contains.
    void add(std::vector<Prefix> more);

    friend bool operator==(const Networks&, const Networks&) = default;
};

// Parses the text of a file with one address or network on each line; "#" begins a comment. Fails at the first invalid
// line, and the context of the error has its number.
[[nodiscard]] Result<std::vector<Prefix>> parse_networks(std::string_view text);

// `address` without its bits from `length` on.
[[nodiscard]] IpAddress network_of(const IpAddress& address, std::size_t length);

}  // namespace lvs::model
