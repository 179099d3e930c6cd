// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/slot_table.hpp"

#include "lvsd/base/hash.hpp"

namespace lvs::proxy {
namespace {

constexpr Duration kSlotRest = std::chrono::seconds(10);  // by then no worker uses a slot that has ended
constexpr Duration kLongestDrain = std::chrono::days(31);

model::Identity<std::uint64_t> hashed_identity(const Service& service) {
    model::Identity<std::uint64_t> out{std::to_string(hash_of(service.name)), {}};
    for (const auto& address : service.addresses)
        out.keys.push_back(stats_key(address));
    return out;
}

}  // namespace

SlotTable::SlotTable(SharedMemory& memory, Time now)
    : memory_(memory), last_slot_(static_cast<std::uint16_t>(memory.last_slot)) {
    memory_.slots[SharedMemory::kNoSlot].deadline = Time::max();
    std::map<std::pair<std::uint64_t, std::uint64_t>, Group> found;
    for (std::size_t i = 1; i <= last_slot_; ++i) {
        const auto& slot = memory_.slots[i];
        const Held held{static_cast<std::uint16_t>(i), slot.deadline};
        if (held.deadline <= now) {
            ended_.push_back({held.slot, now});
            continue;
        }
        auto& group = found[{slot.name, slot.address}];
        group.identity = {std::to_string(slot.name), {slot.address}};
        group.drain_timeout = std::clamp(Duration(slot.drain_timeout), Duration{}, kLongestDrain);
        group.servers.emplace(slot.server, held);
    }
    for (auto& [key, group] : found)
        groups_.push_back(std::move(group));
}

// Makes `groups_` parallel to the services.
void SlotTable::follow(const std::vector<Service>& services) {
    std::vector<model::Identity<std::uint64_t>> before, after;
    std::map<std::uint64_t, std::size_t> by_address;
    auto former = std::exchange(groups_, {});
    by_name_.clear();
    for (const auto& group : former)
        before.push_back(group.identity);
    for (const auto& service : services) {
        by_name_.emplace(service.name, groups_.size());
        after.push_back(hashed_identity(service));
        for (const auto key : after.back().keys)
            by_address.emplace(key, groups_.size());
        groups_.push_back({after.back(), service.drain_timeout});
    }
    const auto predecessors = model::predecessors(before, after);
    for (std::size_t i = 0; i < after.size(); ++i)
        if (predecessors[i]) groups_[i].servers.swap(former[*predecessors[i]].servers);
    for (auto& group : former) {
        const auto& keys = group.identity.keys;
        const auto taken = std::ranges::find_if(keys, [&](std::uint64_t key) { return by_address.contains(key); });
        if (taken != keys.end())
            groups_[by_address.at(*taken)].servers.merge(group.servers);
        else if (!group.servers.empty())
            groups_.push_back(std::move(group));
    }
}

void SlotTable::set_deadlines(Time now, Group& group, const std::map<std::uint64_t, Time>& listed) {
    for (auto next = group.servers.begin(); next != group.servers.end();) {
        const auto each = next++;
        auto& [server, held] = *each;
        const auto before = held.deadline;
        if (const auto found = listed.find(server); before > now)
            held.deadline = found != listed.end() ? found->second : std::min(before, now + group.drain_timeout);
        memory_.slots[held.slot].deadline = held.deadline;
        if (held.deadline < before) ++memory_.cuts;
        if (held.deadline > now) continue;
        ended_.push_back({held.slot, now});
        group.servers.erase(each);
    }
}

std::uint16_t SlotTable::take_slot(Time now) {
    if (!ended_.empty() && now - ended_.front().deadline >= kSlotRest) {
        const auto slot = ended_.front().slot;
        ended_.pop_front();
        if (memory_.count(slot) == 0) return slot;
        ended_.push_back({slot, now});  // a deadline ends no request of HTTP
    }
    if (last_slot_ == SharedMemory::kSlots - 1) return SharedMemory::kNoSlot;
    memory_.last_slot = ++last_slot_;
    return last_slot_;
}

bool SlotTable::update(Time now, std::vector<Service>& services) {
    follow(services);
    for (std::size_t i = services.size(); i < groups_.size(); ++i)
        set_deadlines(now, groups_[i], {});
    bool has_room = true;
    for (std::size_t i = 0; i < services.size(); ++i) {
        auto& service = services[i];
        auto& group = groups_[i];
        set_deadlines(now, group, service.deadlines);
        for (const auto& [server, deadline] : service.deadlines) {
            if (deadline <= now || group.servers.contains(server)) continue;
            const auto slot = take_slot(now);
            has_room = has_room && slot != SharedMemory::kNoSlot;
            if (slot == SharedMemory::kNoSlot) continue;
            memory_.slots[slot].deadline = deadline;
            group.servers.emplace(server, Held{slot, deadline});
        }
        const auto name = hash_of(service.name);
        for (const auto& [server, held] : group.servers) {
            auto& slot = memory_.slots[held.slot];
            std::tie(slot.name, slot.address, slot.server) = std::tuple(name, group.identity.keys.at(0), server);
            slot.drain_timeout = group.drain_timeout;
        }
        for (auto& route : service.routes)
            for (auto& member : route.servers) {
                const auto [first, end] = group.servers.equal_range(stats_key(member.address));
                if (first != end && service.deadlines.contains(first->first)) member.slot = first->second.slot;
            }
    }
    return has_room;
}

std::optional<std::uint64_t> SlotTable::count(const std::string& service, std::uint64_t server) const {
    const auto found = by_name_.find(service);
    if (found == by_name_.end()) return std::nullopt;
    std::optional<std::uint64_t> out;
    for (auto [each, end] = groups_[found->second].servers.equal_range(server); each != end; ++each)
        out = out.value_or(0) + memory_.count(each->second.slot);
    return out;
}

// ---- rows ---------------------------------------------------------------------------------------------------

std::uint32_t SlotTable::take_row(std::uint32_t pid) {
    std::uint32_t row = 0;
    while (row + 1 < SharedMemory::kRows && memory_.rows[row].pid != 0)
        ++row;
    memory_.rows[row].pid = pid;
    memory_.rows[row].counts_all = 0;
    if (row >= memory_.used_rows) memory_.used_rows = row + 1;
    return row;
}

void SlotTable::retain_rows(std::span<const std::uint32_t> pids) {
    std::uint32_t used = 0;
    for (std::uint32_t row = 0; row < SharedMemory::kRows; ++row) {
        const std::uint32_t pid = memory_.rows[row].pid;
        if (pid == 0) continue;
        if (std::ranges::count(pids, pid) != 0) {
            used = row + 1;
            continue;
        }
        for (auto& cell : std::span(memory_.cells[row]).first(std::size_t{last_slot_} + 1)) {
            cell.requests = 0;
            cell.waiting = Time{};
        }
        if (memory_.connections[row].is_used.exchange(0) != 0)
            for (auto& bucket : memory_.connections[row].buckets)
                std::ranges::fill(bucket, 0);
        memory_.rows[row].pid = 0;
    }
    memory_.used_rows = used;
}

bool SlotTable::counts_all_of(std::uint32_t pid) const {
    return std::ranges::any_of(memory_.rows, [pid](const auto& row) { return row.pid == pid && row.counts_all != 0; });
}

}  // namespace lvs::proxy
