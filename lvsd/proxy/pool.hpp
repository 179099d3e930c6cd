// SPDX-License-Identifier: GPL-2.0-or-later
//
// A pool in one worker: its servers as they are now, its scheduler, and its waiting requests. It outlives changes of
// the routes, so a request that waits or is repeated sees the present servers.
//
// An outage begins when the pool loses its last server, or when a request has tried its servers in vain. It ends when a
// server answers, or when lvsd changes the servers and one is in use. Requests wait during its first `queue_timeout`.
//
// Each service has pools of its own. The pools of one [server_group] share limits and persistence in the SharedMemory.
//
// Pure. Owners: each ServiceConfig that has it, and the Balancer while requests wait.
#pragma once

#include <list>
#include <map>
#include <optional>
#include <vector>

#include "lvsd/proxy/overload.hpp"
#include "lvsd/proxy/scheduler.hpp"

namespace lvs::proxy {

struct PoolConfig {
    std::uint64_t id = 0;               // a pool continues the one with this id in the former routes of its service
    std::uint64_t part = pool_key("");  // its key in the counters
    std::string group{};                // empty: none. A pool with counts of its own is a group, too
    Scheduling scheduling{};
    Duration queue_timeout = std::chrono::seconds(5);
    std::vector<Member> servers{};  // also those that are not in use; the sorry server is the last
    friend bool operator==(const PoolConfig&, const PoolConfig&) = default;
};

using ServerChanges = std::vector<std::pair<std::uint32_t, Member>>;  // by position in PoolConfig::servers

// Returns the servers of `after` that differ from those of `before`. It asserts that both lists have the same size.
[[nodiscard]] ServerChanges changes_between(const std::vector<Member>& before, const std::vector<Member>& after);

struct Exchange;

class Pool {
public:
    using Queue = std::list<Exchange*>;  // the oldest first

    enum class State : std::uint8_t {
        current,
        removed,   // by a reload. No server is in use; see ServiceConfig::successor()
        orphaned,  // its service is gone, and nobody checks the servers. The last requests get them, but wait for none
    };

    // Replaces the settings and the servers. The queue and the round of the scheduler go on.
    void configure(PoolConfig config);

    // Replaces the servers at these positions. It throws std::out_of_range for a position that the pool does not have.
    void change(const ServerChanges& changes);

    // Sets State::removed, and takes all servers out of use. find() still finds them.
    void on_removed();

    void on_orphaned() { state_ = State::orphaned; }

    [[nodiscard]] State state() const { return state_; }

    // Returns true if the scheduler has a server to choose, even if that is a last resort.
    [[nodiscard]] bool has_server() const { return has_server_; }

    // Begins an outage, unless one has begun before. Returns the time at which it began.
    Time begin_outage(Time now);

    // Ends the outage, because a server has answered. A server that is no longer in use ends none.
    void on_answer() {
        if (has_server_) outage_.reset();
    }

    // Returns the pool's Overload. All workers share it, and so do pools with the same first server. A pool without
    // slots has its own.
    [[nodiscard]] Overload& overload(SharedMemory& memory);

    [[nodiscard]] const PoolConfig& config() const { return config_; }
    [[nodiscard]] Scheduler& scheduler() { return scheduler_; }
    [[nodiscard]] std::size_t servers_up() const { return servers_up_; }  // healthy, and in use for new requests

    // Returns the servers that must get no connection to this port of the service.
    [[nodiscard]] std::span<const Endpoint> closed_on(std::uint16_t port) const;

    // Returns the server with this stats_key(), in use or not, or null if the pool does not have it.
    [[nodiscard]] const Member* find(std::uint64_t server) const;

    // Returns the server with this stats_key(), or null if the pool lacks it or Member::is_in_use() is false.
    [[nodiscard]] const Member* find_in_use(std::uint64_t server) const;

    // Returns the stats_key() of the server in use whose `cookie` is this value. It reads any other value as a
    // hexadecimal key, which need not be that of a server, and returns 0 if that fails.
    [[nodiscard]] std::uint64_t server_of(std::string_view cookie) const;

    // Only the Balancer changes these.
    Queue queue;
    Time last_turn{};  // the queue began then, or got a server

private:
    void index();

    PoolConfig config_;
    std::vector<std::uint64_t> keys_;                        // stats_key() of each server
    std::map<std::uint16_t, std::vector<Endpoint>> closed_;  // the servers by their Member::closed_ports
    Scheduler scheduler_;
    std::size_t servers_up_ = 0;
    bool has_server_ = false;
    std::optional<Time> outage_ = Time::min();  // when it began; a pool that never had a server lets nobody wait
    std::uint16_t first_slot_ = 0;
    Overload own_overload_{};
    State state_ = State::current;
};

}  // namespace lvs::proxy
