// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd's side of the SharedMemory. It gives each counted server a slot, and each worker a row. Pure.
//
// A slot is to lvsd-proxy what a server's entry is to IPVS: the TCP connections of the slot end at its deadline.
//   - A server that its service lists has the listed deadline.
//   - Any other server gets the `drain_timeout` of its service, also if the whole service is gone.
//   - A deadline that has passed is final. If the server returns, it gets another slot.
// Slots follow a service that gets another name or address (lvsd/config/model/identity.hpp), also across a restart.
//
// A counted server of a [server_group] has a second slot, which all services share. It ends no connection.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <span>

#include "lvsd/config/model/identity.hpp"
#include "lvsd/proxy/service.hpp"
#include "lvsd/proxy/shared_memory.hpp"

namespace lvs::proxy {

class SlotTable {
public:
    // Continues with the slots that a former lvsd has left in `memory`, which must outlive this object.
    SlotTable(SharedMemory& memory, Time now);

    // Takes the complete list of services, and sets the slots of each Member. Returns false if some server got none.
    bool update(Time now, std::vector<Service>& services);

    // Does so for one service of the latest list that has other servers, and no pool with a group.
    bool replace_servers(Time now, Service& service);

    // Takes the new `deadlines` and weights of a service of the latest list. Returns false if some server got no slot.
    // It throws std::out_of_range for another service, unless that has routes and is starting.
    bool update_deadlines(Time now, const Service& service);

    // Sets the slots of each Member in a pool of a service of the latest list.
    // It leaves a server alone that is not in the service's `deadlines`.
    void assign(const Service& service, PoolConfig& pool) const;

    // The connections or requests of a server (its stats_key()) in all processes. Absent: it has no slot.
    [[nodiscard]] std::optional<std::uint64_t> count(const std::string& service, std::uint64_t server) const;

    // Counts the sessions of all servers anew, if a service has persistence. Call it every second.
    void count_sessions(Time now);

    // The persistent clients of a server (its stats_key()), with those that other services of its groups have brought.
    [[nodiscard]] std::uint32_t sessions(const std::string& service, std::uint64_t server) const;

    // Returns a row for this process. If none is free, processes share the last one.
    [[nodiscard]] std::uint32_t take_row(std::uint32_t pid);

    // Clears and frees the rows of all processes but these.
    void retain_rows(std::span<const std::uint32_t> pids);

    // Returns true if this process takes no clients any more, and each of its connections has a slot.
    [[nodiscard]] bool counts_all_of(std::uint32_t pid) const;

private:
    struct Held {
        std::uint16_t slot;
        Time deadline;
    };
    struct Owner {  // the slots of one service, or of one server group
        model::Identity<std::uint64_t> identity{};
        Duration drain_timeout{};
        std::multimap<std::uint64_t, Held> servers{};  // a server has several after two services have become one
        std::set<std::string> session_owners{};        // the persistent clients of a service name slots of these
    };
    using Deadlines = std::map<std::uint64_t, Time>;
    void follow(const std::vector<Service>& services, const std::map<std::string, Deadlines>& groups);
    bool update_owner(Time now, const std::string& name, const Deadlines& listed);
    [[nodiscard]] std::uint16_t slot_of(const std::string& owner, std::uint64_t server) const;
    void set_deadlines(Time now, Owner& owner, const Deadlines& listed);
    void set_uses(const Owner& owner, const std::vector<PoolConfig>& pools);
    [[nodiscard]] std::uint16_t take_slot(Time now);

    SharedMemory& memory_;
    std::vector<Owner> owners_;  // the services, then the groups, then the removed ones
    std::map<std::string, std::size_t> by_name_;
    std::deque<Held> ended_;  // each with the time when it ended, the oldest first
    std::uint16_t last_slot_;
};

}  // namespace lvs::proxy
