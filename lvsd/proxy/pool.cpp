// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/pool.hpp"

#include <algorithm>
#include <charconv>

#include "lvsd/proxy/shared_memory.hpp"

namespace lvs::proxy {

ServerChanges changes_between(const std::vector<Member>& before, const std::vector<Member>& after) {
    LVS_ASSERT(before.size() == after.size());
    ServerChanges out;
    for (std::uint32_t i = 0; i < after.size(); ++i)
        if (before[i] != after[i]) out.emplace_back(i, after[i]);
    return out;
}

void Pool::configure(PoolConfig config) {
    if (config == config_) return;
    config_ = std::move(config);
    index();
}

void Pool::change(const ServerChanges& changes) {
    for (const auto& [position, server] : changes)
        config_.servers.at(position) = server;
    index();
}

// Responses that are under way still need the names and cookies of the servers.
void Pool::on_removed() {
    state_ = State::removed;
    for (auto& server : config_.servers) {
        server.weight = 0;
        server.has_sessions = false;
    }
    index();
}

Time Pool::begin_outage(Time now) {
    if (!outage_) outage_ = now;
    return *outage_;
}

Overload& Pool::overload(SharedMemory& memory) {
    return first_slot_ == SharedMemory::kNoSlot ? own_overload_ : memory.overloads[first_slot_];
}

void Pool::index() {
    keys_.clear();
    closed_.clear();
    servers_up_ = 0;
    first_slot_ = SharedMemory::kNoSlot;
    for (const auto& server : config_.servers) {
        keys_.push_back(stats_key(server.address));
        for (const auto port : server.closed_ports)
            closed_[port].push_back(server.address);
        if (server.weight != 0 && !server.is_last_resort) ++servers_up_;
        if (first_slot_ == SharedMemory::kNoSlot) first_slot_ = server.slots.widest();
    }
    scheduler_.configure(config_.scheduling, config_.servers);

    // The loss of the last server begins a new outage, because a database's switch may begin only with that verdict.
    const bool had_server = has_server_;
    has_server_ = std::ranges::any_of(config_.servers, [](const Member& each) { return each.weight != 0; });
    if (had_server || has_server_) outage_.reset();
}

std::span<const Endpoint> Pool::closed_on(std::uint16_t port) const {
    const auto found = closed_.find(port);
    return found == closed_.end() ? std::span<const Endpoint>() : found->second;
}

const Member* Pool::find(std::uint64_t server) const {
    const auto found = std::ranges::find(keys_, server);
    return found == keys_.end() ? nullptr : &config_.servers[static_cast<std::size_t>(found - keys_.begin())];
}

const Member* Pool::find_in_use(std::uint64_t server) const {
    const auto* found = find(server);
    return found != nullptr && found->is_in_use() ? found : nullptr;
}

// A backup may have the cookie of the server that it stands in for.
std::uint64_t Pool::server_of(std::string_view cookie) const {
    std::uint64_t out = 0;
    for (std::size_t i = 0; i < keys_.size() && !cookie.empty(); ++i)
        if (config_.servers[i].cookie == cookie && config_.servers[i].is_in_use()) return keys_[i];
    std::from_chars(cookie.begin(), cookie.end(), out, 16);
    return out;
}

}  // namespace lvs::proxy
