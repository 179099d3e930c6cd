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

    [[nodiscard]] bool is_given() const { return !written.empty(); }  // an empty file gives an empty set
    [[nodiscard]] bool contains(const IpAddress& address) const {
        const auto next = std::ranges::upper_bound(sorted, address, {}, &Prefix::address);
        return next != sorted.begin() && lvs::contains(*std::prev(next), address);
    }
    [[nodiscard]] bool contains(const Networks& other) const;  // each network of `other` is in one of these
    void add(std::vector<Prefix> more);                        // to `sorted`
    friend bool operator==(const Networks&, const Networks&) = default;
};

// A file has one network on each line; "#" begins a comment. The context of an error names the line.
[[nodiscard]] Result<std::vector<Prefix>> parse_networks(std::string_view text);

// `address` without its bits from `length` on.
[[nodiscard]] IpAddress network_of(const IpAddress& address, std::size_t length);

}  // namespace lvs::model
