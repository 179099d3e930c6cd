// SPDX-License-Identifier: GPL-2.0-or-later
//
// A server of a pool in lvsd-proxy.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "lvsd/base/base.hpp"
#include "lvsd/base/hash.hpp"

namespace lvs::proxy {

// The places in the SharedMemory that count the requests of a server. 0: nobody counts them.
struct Slots {
    std::uint16_t own = 0;    // for its service; it also has the deadline of TCP connections
    std::uint16_t group = 0;  // for all services with its [server_group]

    // Returns the slot of the group, or else that of the service. Schedulers and persistence know the server by it.
    [[nodiscard]] std::uint16_t widest() const { return group != 0 ? group : own; }

    friend bool operator==(const Slots&, const Slots&) = default;
};

struct Member {
    Endpoint address;
    std::uint32_t weight = 1;  // 0: no scheduler chooses it
    std::uint32_t limit = 0;   // requests or connections at a time, in each of its slots; 0: any number
    Slots slots{};
    bool has_sessions = false;                  // it drains, and still gets the requests of its sessions
    bool follows_port = false;                  // gets a TCP connection on the port that the client has connected to
    std::string name{}, host{}, cookie{};       // copied from its model::RealServer
    bool has_own_count = false;                 // `limit` holds only for the slot of its group
    bool is_last_resort = false;                // it is the sorry server, or serves although it has failed
    std::vector<std::uint16_t> closed_ports{};  // it is down on these ports of the service, and another server is not

    // Returns the limit for the slot of its service. It is 0, which means no limit, with `has_own_count`.
    [[nodiscard]] std::uint32_t limit_in_service() const { return has_own_count ? 0 : limit; }

    // Returns true if it gets new requests, or still those of its sessions.
    [[nodiscard]] bool is_in_use() const { return weight != 0 || has_sessions; }

    friend bool operator==(const Member&, const Member&) = default;
};

// Hashes that identify a part of a service in counters and sticky cookies. They are the same on every director.
[[nodiscard]] inline std::uint64_t stats_key(const Endpoint& server) {
    const auto bytes = server.address.bytes();
    return mixed(hash_of({reinterpret_cast<const char*>(bytes.data()), bytes.size()}) + server.port);
}
[[nodiscard]] inline std::uint64_t stats_key(std::string_view route) {  // its name
    return hash_of(route);
}
[[nodiscard]] inline std::uint64_t pool_key(std::string_view pool) {  // its name; empty in a service without routes
    return ~hash_of(pool);
}
[[nodiscard]] inline std::uint64_t stats_key(std::uint64_t pool, std::uint64_t server) {  // one server in one pool
    return mixed(pool + server);
}

}  // namespace lvs::proxy
