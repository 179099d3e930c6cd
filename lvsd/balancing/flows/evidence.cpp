// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/flows/evidence.hpp"

#include <algorithm>
#include <ranges>

#include "lvsd/config/model/networks.hpp"

namespace lvs::flows {
namespace {

constexpr std::size_t kMaxClients = 16;
constexpr Duration kMemory = std::chrono::minutes(1);
constexpr Duration kLasting = std::chrono::seconds(8);

constexpr std::size_t kPublicNetworks = 16;

IpAddress site_of(const IpAddress& client) {
    return model::network_of(client, client.is_v4() ? 16 : 32);
}

}  // namespace

// A new client inherits the beginning of the one that it displaces, so that many clients do not shorten the failure.
void Failures::add(Time now, const IpAddress& client, Size size) {
    auto since = now;
    if (clients_.size() == kMaxClients && !clients_.contains(client)) {
        const auto oldest = std::ranges::min_element(clients_, {}, [](const auto& entry) { return entry.second.last; });
        since = oldest->second.since;
        clients_.erase(oldest);
    }

    auto& failure = clients_.try_emplace(client, Failure{.since = since, .size = size}).first->second;
    failure.last = now;
    failure.size = std::min(failure.size, size);
}

void Failures::on_passed(Size size) {
    std::erase_if(clients_, [size](const auto& entry) { return entry.second.size <= size; });
}

void Failures::expire(Time now) {
    std::erase_if(clients_, [now](const auto& entry) { return now - entry.second.last >= kMemory; });
}

Size Failures::smallest() const {
    return std::ranges::min(clients_ | std::views::values, {}, &Failure::size).size;
}

bool Failures::has_lasted() const {
    if (clients_.empty()) return false;

    const auto failures = clients_ | std::views::values;
    const auto first = std::ranges::min(failures, {}, &Failure::since).since;
    const auto last = std::ranges::max(failures, {}, &Failure::last).last;
    return last - first >= kLasting;
}

void Audience::add(const IpAddress& client) {
    if (networks_.size() < kPublicNetworks) networks_.insert(site_of(client));
}

bool Audience::includes(const IpAddress& client) const {
    return networks_.size() == kPublicNetworks || networks_.contains(site_of(client));
}

void AnswerRecord::add(Time now, bool is_selective) {
    if (now != last_) ++samples_;
    last_ = now;
    if (!is_selective) return;

    if (now != last_selective_) ++selective_samples_;
    last_selective_ = now;
}

}  // namespace lvs::flows
