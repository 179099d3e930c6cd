// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/block_table.hpp"

#include <algorithm>

namespace lvs::proxy {

void BlockTable::write(std::span<const Prefix> networks) {
    const std::uint64_t present = generation_;
    if (present == 0 && networks.empty()) return;
    const auto some = networks.first(std::min(networks.size(), kCapacity));
    auto& copy = copies_[(present + 1) % 2];
    std::ranges::copy(some, copy.networks.begin());
    copy.count = some.size();
    generation_ = present + 1;
}

bool BlockTable::search(const IpAddress& client) const {
    for (;;) {
        const std::uint64_t seen = generation_;
        const auto& copy = copies_[seen % 2];
        const auto all = std::span(copy.networks).first(std::min<std::size_t>(copy.count, kCapacity));
        const auto next = std::ranges::upper_bound(all, client, {}, &Prefix::address);
        const bool has_candidate = next != all.begin();
        const auto candidate = has_candidate ? *std::prev(next) : Prefix();
        std::atomic_thread_fence(std::memory_order_acquire);
        if (seen == generation_) return has_candidate && lvs::contains(candidate, client);
    }
}

}  // namespace lvs::proxy
