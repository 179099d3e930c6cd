// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/flows/evidence.hpp"

#include <algorithm>
#include <ranges>

#include "lvsd/config/model/networks.hpp"

namespace lvs::flows {
namespace {

constexpr std::size_t kMaxClients = 16;
constexpr Duration kMemory = std::chrono::minutes(2);
constexpr Duration kLasting = std::chrono::seconds(8);

constexpr std::size_t kPublicNetworks = 16;

IpAddress site_of(const IpAddress& client) {
    return model::network_of(client, client.is_v4() ? 16 : 32);
}

}  // namespace

void Failures::add(Time now, const IpAddress& client, Size size) {
    last_ = now;
    if (clients_.size() == kMaxClients) return;

    auto& failure = clients_.try_emplace(client, Failure{now, size}).first->second;
    failure.size = std::min(failure.size, size);
}

void Failures::on_passed(Size size) {
    std::erase_if(clients_, [size](const auto& entry) { return entry.second.size <= size; });
}

void Failures::expire(Time now) {
    if (now - last_ >= kMemory) clients_.clear();
}

Size Failures::smallest() const {
    return std::ranges::min(clients_ | std::views::values, {}, &Failure::size).size;
}

bool Failures::has_lasted() const {
    return std::ranges::any_of(clients_, [this](const auto& entry) { return last_ - entry.second.since >= kLasting; });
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
