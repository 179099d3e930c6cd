// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/slot_table.hpp"

#include "lvsd/base/hash.hpp"

namespace lvs::proxy {
namespace {

constexpr Duration kSlotRest = std::chrono::seconds(10);  // by then no worker uses a slot that has ended
constexpr Duration kGroupRest = std::chrono::minutes(1);  // a server that returns by then has its clients again
constexpr Duration kLongestDrain = std::chrono::days(31);

model::Identity<std::uint64_t> hashed_identity(const Service& service) {
    model::Identity<std::uint64_t> out{std::to_string(hash_of(service.name)), {}};
    for (const auto& address : service.addresses)
        out.keys.push_back(stats_key(address));
    return out;
}

// No service has such a name.
std::string owner_name(const std::string& group) {
    return "[" + group + "]";
}

std::set<std::string> session_owners_of(const Service& service) {
    std::set<std::string> owners;
    for (const auto& pool : service.pools)
        if (pool.scheduling.persistence != Duration{})
            owners.insert(pool.group.empty() ? service.name : owner_name(pool.group));
    return owners;
}

}  // namespace

SlotTable::SlotTable(SharedMemory& memory, Time now)
    : memory_(memory), last_slot_(static_cast<std::uint16_t>(memory.last_slot)) {
    memory_.slots[SharedMemory::kNoSlot].deadline = Time::max();

    std::map<std::pair<std::uint64_t, std::uint64_t>, Owner> found;
    for (std::size_t i = 1; i <= last_slot_; ++i) {
        const auto& slot = memory_.slots[i];
        const Held held{static_cast<std::uint16_t>(i), slot.deadline};
        if (held.deadline <= now) {
            ended_.push_back({held.slot, now});
            continue;
        }
        auto& owner = found[{slot.name, slot.address}];
        owner.identity = {std::to_string(slot.name), {slot.address}};
        owner.drain_timeout = std::clamp(Duration(slot.drain_timeout), Duration{}, kLongestDrain);
        owner.servers.emplace(slot.server, held);
    }

    for (auto& [key, owner] : found)
        owners_.push_back(std::move(owner));
}

// Makes `owners_` parallel to the services and the groups.
void SlotTable::follow(const std::vector<Service>& services, const std::map<std::string, Deadlines>& groups) {
    std::vector<model::Identity<std::uint64_t>> before, after;
    std::map<std::uint64_t, std::size_t> by_address;
    auto former = std::exchange(owners_, {});
    by_name_.clear();
    for (const auto& owner : former)
        before.push_back(owner.identity);

    for (const auto& service : services) {
        by_name_.emplace(service.name, owners_.size());
        after.push_back(hashed_identity(service));
        for (const auto key : after.back().keys)
            by_address.emplace(key, owners_.size());
        owners_.push_back({after.back(), service.drain_timeout, {}, session_owners_of(service)});
    }
    for (const auto& [name, servers] : groups) {
        by_name_.emplace(name, owners_.size());
        after.push_back({std::to_string(hash_of(name)), {hash_of(name)}});
        owners_.push_back({after.back(), kGroupRest});
    }

    const auto predecessors = model::predecessors(before, after);
    for (std::size_t i = 0; i < after.size(); ++i)
        if (predecessors[i]) owners_[i].servers.swap(former[*predecessors[i]].servers);

    for (auto& owner : former) {
        const auto& keys = owner.identity.keys;
        const auto taken = std::ranges::find_if(keys, [&](std::uint64_t key) { return by_address.contains(key); });
        if (taken != keys.end())
            owners_[by_address.at(*taken)].servers.merge(owner.servers);
        else if (!owner.servers.empty())
            owners_.push_back(std::move(owner));
    }
}

void SlotTable::set_deadlines(Time now, Owner& owner, const Deadlines& listed) {
    for (auto next = owner.servers.begin(); next != owner.servers.end();) {
        const auto each = next++;
        auto& [server, held] = *each;
        const auto before = held.deadline;
        if (const auto found = listed.find(server); before > now)
            held.deadline = found != listed.end() ? found->second : std::min(before, now + owner.drain_timeout);
        memory_.slots[held.slot].deadline = held.deadline;
        if (held.deadline < before) ++memory_.cuts;

        if (held.deadline > now) continue;
        ended_.push_back({held.slot, now});
        owner.servers.erase(each);
    }
}

void SlotTable::set_uses(const Owner& owner, const std::vector<PoolConfig>& pools) {
    using Use = SharedMemory::Use;
    if (owner.servers.empty()) return;

    std::map<std::uint64_t, Use> uses;
    for (const auto& pool : pools)
        for (const auto& member : pool.servers) {
            if (member.weight != 0) uses[stats_key(member.address)] = Use::all;
            if (member.has_sessions) uses.try_emplace(stats_key(member.address), Use::sessions);
        }

    for (const auto& [server, held] : owner.servers) {
        const auto found = uses.find(server);
        memory_.uses[held.slot] = found != uses.end() ? found->second : Use::none;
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

bool SlotTable::update_owner(Time now, const std::string& name, const Deadlines& listed) {
    auto& owner = owners_[by_name_.at(name)];
    set_deadlines(now, owner, listed);

    bool has_room = true;
    for (const auto& [server, deadline] : listed) {
        if (deadline <= now || owner.servers.contains(server)) continue;
        const auto slot = take_slot(now);
        has_room = has_room && slot != SharedMemory::kNoSlot;
        if (slot == SharedMemory::kNoSlot) continue;
        memory_.slots[slot].deadline = deadline;
        owner.servers.emplace(server, Held{slot, deadline});
    }

    for (const auto& [server, held] : owner.servers) {
        auto& slot = memory_.slots[held.slot];
        slot.name = hash_of(name);
        slot.address = owner.identity.keys.at(0);
        slot.server = server;
        slot.drain_timeout = owner.drain_timeout;
    }
    return has_room;
}

bool SlotTable::update(Time now, std::vector<Service>& services) {
    std::map<std::string, Deadlines> groups;
    for (const auto& service : services)
        for (const auto& pool : service.pools)
            for (const auto& member : pool.servers)
                if (!pool.group.empty() && service.deadlines.contains(stats_key(member.address)))
                    groups[owner_name(pool.group)].emplace(stats_key(member.address), Time::max());

    follow(services, groups);
    for (auto i = services.size() + groups.size(); i < owners_.size(); ++i) {
        set_uses(owners_[i], {});
        set_deadlines(now, owners_[i], {});
    }

    bool has_room = true;
    for (const auto& service : services) {
        has_room &= update_owner(now, service.name, service.deadlines);
        if (!service.is_starting) set_uses(owners_[by_name_.at(service.name)], service.pools);
    }
    for (const auto& [name, servers] : groups)
        has_room &= update_owner(now, name, servers);

    for (auto& service : services)
        for (auto& pool : service.pools)
            assign(service, pool);
    return has_room;
}

bool SlotTable::replace_servers(Time now, Service& service) {
    const bool has_room = update_owner(now, service.name, service.deadlines);
    if (!service.is_starting) set_uses(owners_[by_name_.at(service.name)], service.pools);
    for (auto& pool : service.pools)
        assign(service, pool);
    return has_room;
}

// With routes, only other servers change the deadlines.
bool SlotTable::update_deadlines(Time now, const Service& service) {
    const bool has_room = service.mode != Mode::tcp || update_owner(now, service.name, service.deadlines);
    if (!service.is_starting) set_uses(owners_[by_name_.at(service.name)], service.pools);
    return has_room;
}

std::uint16_t SlotTable::slot_of(const std::string& owner, std::uint64_t server) const {
    const auto [first, end] = owners_[by_name_.at(owner)].servers.equal_range(server);
    return first != end ? first->second.slot : SharedMemory::kNoSlot;
}

void SlotTable::assign(const Service& service, PoolConfig& pool) const {
    for (auto& member : pool.servers) {
        const auto key = stats_key(member.address);
        if (!service.deadlines.contains(key)) continue;
        member.slots.own = slot_of(service.name, key);
        if (!pool.group.empty()) member.slots.group = slot_of(owner_name(pool.group), key);
    }
}

std::optional<std::uint64_t> SlotTable::count(const std::string& service, std::uint64_t server) const {
    const auto found = by_name_.find(service);
    if (found == by_name_.end()) return std::nullopt;
    std::optional<std::uint64_t> out;
    for (auto [each, end] = owners_[found->second].servers.equal_range(server); each != end; ++each)
        out = out.value_or(0) + memory_.count(each->second.slot);
    return out;
}

void SlotTable::count_sessions(Time now) {
    const auto has_sessions = [](const Owner& owner) { return !owner.session_owners.empty(); };
    if (std::ranges::any_of(owners_, has_sessions)) proxy::count_sessions(memory_, now);
}

std::uint32_t SlotTable::sessions(const std::string& service, std::uint64_t server) const {
    const auto found = by_name_.find(service);
    if (found == by_name_.end()) return 0;

    std::uint32_t sum = 0;
    for (const auto& owner : owners_[found->second].session_owners) {
        const auto slot = by_name_.contains(owner) ? slot_of(owner, server) : SharedMemory::kNoSlot;
        if (slot != SharedMemory::kNoSlot) sum += memory_.sessions[slot];
    }
    return sum;
}

// ---- rows ---------------------------------------------------------------------------------------------------

std::uint32_t SlotTable::take_row(std::uint32_t pid) {
    std::uint32_t row = 0;
    while (row + 1 < SharedMemory::kRows && memory_.pids[row] != 0)
        ++row;
    memory_.pids[row] = pid;
    memory_.counts_all[row] = 0;
    if (row >= memory_.used_rows) memory_.used_rows = row + 1;
    return row;
}

void SlotTable::retain_rows(std::span<const std::uint32_t> pids) {
    std::uint32_t used = 0;
    for (std::uint32_t row = 0; row < SharedMemory::kRows; ++row) {
        const std::uint32_t pid = memory_.pids[row];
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
        memory_.loads[row].accepts = 0;
        memory_.pids[row] = 0;
    }
    memory_.used_rows = used;
}

bool SlotTable::counts_all_of(std::uint32_t pid) const {
    for (std::size_t row = 0; row < SharedMemory::kRows; ++row)
        if (memory_.pids[row] == pid && memory_.counts_all[row] != 0) return true;
    return false;
}

}  // namespace lvs::proxy
