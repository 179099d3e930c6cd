// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/pool.hpp"

#include <algorithm>
#include <charconv>
#include <optional>

namespace lvs::proxy {

std::uint64_t stats_key(const Endpoint& server) {
    const auto bytes = server.address.bytes();
    return mixed(hash_of({reinterpret_cast<const char*>(bytes.data()), bytes.size()}) + server.port);
}

Pool::Pool(std::vector<Member> members, bool has_weights) : members_(std::move(members)), credit_(members_.size()) {
    for (auto& member : members_) {
        keys_.push_back(stats_key(member.address));
        if (!has_weights) member.weight = std::min(member.weight, 1U);
    }
}

const Member* Pool::find(std::uint64_t part) const {
    const auto found = std::ranges::find(keys_, part);
    return found == keys_.end() ? nullptr : &members_[static_cast<std::size_t>(found - keys_.begin())];
}

std::uint64_t Pool::server_of(std::string_view cookie) const {
    std::uint64_t out = 0;
    for (std::size_t i = 0; i < members_.size() && !cookie.empty(); ++i)
        if (members_[i].cookie == cookie) return keys_[i];
    std::from_chars(cookie.begin(), cookie.end(), out, 16);
    return out;
}

// Smooth weighted round robin. Each server gains its weight as credit. The server with the most credit is chosen and
// loses the sum of the weights.
const Member* Pool::choose(const std::vector<Endpoint>& avoided) {
    std::optional<std::size_t> best;
    std::int64_t total = 0;
    for (std::size_t i = 0; i < members_.size(); ++i) {
        if (members_[i].weight == 0) continue;
        if (!avoided.empty() && std::ranges::find(avoided, members_[i].address) != avoided.end()) continue;
        total += members_[i].weight;
        credit_[i] += members_[i].weight;
        if (!best || credit_[i] > credit_[*best]) best = i;
    }
    if (!best) return nullptr;
    credit_[*best] -= total;
    return &members_[*best];
}

}  // namespace lvs::proxy
