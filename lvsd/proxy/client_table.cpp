// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/client_table.hpp"

#include <utility>

namespace lvs::proxy {
namespace {

std::uint64_t period_at(Time time) {
    return static_cast<std::uint64_t>(time.time_since_epoch() / ClientTable::kPeriod);
}

void grow_older(ClientEntry& entry, std::uint64_t periods) {
    if (periods == 0) return;
    entry.previous = periods == 1 ? entry.current : ClientLoad();
    entry.current = {};
    const bool is_idle = entry.previous.weight() == 0 && entry.open == 0;
    entry.rank = is_idle ? 0 : entry.rank / 4 + 1;
}

}  // namespace

Prefix ClientKey::prefix() const {
    std::array<std::uint8_t, 16> bytes{};
    std::memcpy(bytes.data(), &network, sizeof network);
    if (service != service_of(service)) return {IpAddress::from_bytes(bytes), 64};
    return {IpAddress::from_bytes(std::span(bytes).first(4)), 32};
}

void ClientTable::on_second(Time now) {
    const auto periods = period_at(now) - period;
    period += periods;
    if (is_used == 0) return;

    std::uint64_t used = 0;
    for (auto& bucket : buckets)
        for (auto& entry : bucket) {
            if (entry.rank == 0) continue;
            used = 1;
            entry.open = std::exchange(entry.next_open, 0);
            grow_older(entry, periods);
        }
    is_used = used;
}

void ClientTable::read(Time now, bool is_running, std::vector<ClientCount>& out) const {
    if (is_used == 0) return;
    const auto written = period;
    const auto periods = period_at(now) > written ? period_at(now) - written : 0;
    for (const auto& bucket : buckets)
        for (auto entry : bucket) {
            if (!is_running) entry.open = 0;
            grow_older(entry, periods);
            entry.current.add(entry.previous);
            if (entry.rank != 0) out.push_back({entry.key, entry.current, entry.open});
        }
}

}  // namespace lvs::proxy
