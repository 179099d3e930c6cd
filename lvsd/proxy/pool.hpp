// SPDX-License-Identifier: GPL-2.0-or-later
//
// The servers of a route. A Pool takes them in turn: in any series of choices, each server gets its share by weight.
//
// Pure. Owner: the worker.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/hash.hpp"

namespace lvs::proxy {

struct Member {
    Endpoint address;
    std::uint32_t weight = 1;              // 0: it drains, and gets only the requests of its sessions
    std::uint32_t limit = 0;               // requests or connections at a time; 0: any number
    std::uint16_t slot = 0;                // in the SharedMemory; 0: nobody counts its requests
    bool follows_port = false;             // gets a TCP connection on the port that the client has connected to
    std::string name{}, host{}, cookie{};  // as in model::RealServer
    friend bool operator==(const Member&, const Member&) = default;
};

// Hashes that identify a part of a service in counters and sticky cookies. They are the same on every director.
[[nodiscard]] std::uint64_t stats_key(const Endpoint& server);
[[nodiscard]] inline std::uint64_t stats_key(std::string_view route) {  // its name
    return hash_of(route);
}
[[nodiscard]] inline std::uint64_t stats_key(std::uint64_t route, std::uint64_t server) {  // one server in one route
    return mixed(route + server);
}

class Pool {
public:
    Pool() = default;
    explicit Pool(std::vector<Member> members, bool has_weights = true);
    // `avoided`: servers that failed for this request. Returns null if no server is left.
    [[nodiscard]] const Member* choose(const std::vector<Endpoint>& avoided = {});
    // Also finds a server that drains. Null: no such server takes requests.
    [[nodiscard]] const Member* find(std::uint64_t part) const;
    // The stats_key() of the server that the value of a sticky cookie names; 0: it names none.
    [[nodiscard]] std::uint64_t server_of(std::string_view cookie) const;

private:
    std::vector<Member> members_;
    std::vector<std::uint64_t> keys_;
    std::vector<std::int64_t> credit_;
};

}  // namespace lvs::proxy
