// SPDX-License-Identifier: GPL-2.0-or-later
//
// A RouteTable finds the most specific route that matches a request. The order of the routes does not matter.
//
//   host   an exact name wins, then "*.example.org", then "*.org", then a route without a host
//   path   "/login" matches only this path; "/api/" matches every path with this prefix. An exact path wins, then the
//          longest prefix, then a route without a path
//
// If no route of a host matches the path, the next less specific host is tried. Paths are not normalised or decoded.
// In a service that passes TLS through, only the name counts. The cost of a search does not depend on the number of
// routes.
//
// A Pool chooses one of the servers of a route. In any series of choices, each server gets its share by weight.
//
// Pure. Owner: the worker.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::proxy {

struct Match {
    std::string host;  // normalised by normalise_pattern(); empty: any
    std::string path;  // empty: any
    friend bool operator==(const Match&, const Match&) = default;
};

class RouteTable {
public:
    RouteTable() = default;
    explicit RouteTable(const std::vector<Match>& routes);
    // Returns the index of the route, or nullopt if none matches. `host` must be normalised by normalise_host().
    [[nodiscard]] std::optional<std::uint32_t> find(std::string_view host, std::string_view path) const;

private:
    // A trie. Its first level has the hosts, and the others have the segments of paths, each with its final slash.
    struct Hash : std::hash<std::string_view> {
        using is_transparent = void;
    };
    struct Node {
        std::optional<std::uint32_t> route;
        std::unordered_map<std::string, std::uint32_t, Hash, std::equal_to<>> children;  // positions in `nodes_`
    };
    [[nodiscard]] std::uint32_t add_child(std::uint32_t parent, std::string_view name);
    [[nodiscard]] const Node* child(const Node& parent, std::string_view name) const;
    [[nodiscard]] std::optional<std::uint32_t> find_path(std::string_view pattern, std::string_view path) const;
    std::vector<Node> nodes_ = std::vector<Node>(1);  // the root comes first
};

struct Member {
    Endpoint address;
    std::uint32_t weight = 1;   // 0: it drains, and gets only the requests of its sessions
    std::uint32_t limit = 0;    // requests or connections at a time; 0: any number
    std::uint16_t slot = 0;     // in the SharedMemory; 0: nobody counts its requests
    bool follows_port = false;  // gets a TCP connection on the port that the client has connected to
    friend bool operator==(const Member&, const Member&) = default;
};

// A hash that identifies a route or a server in counters and sticky cookies. It is the same on every director.
[[nodiscard]] std::uint64_t stats_key(const Match& route);
[[nodiscard]] std::uint64_t stats_key(const Endpoint& server);

class Pool {
public:
    Pool() = default;
    explicit Pool(std::vector<Member> members);
    // `avoided`: servers that failed for this request. Returns null if no server is left.
    [[nodiscard]] const Member* choose(const std::vector<Endpoint>& avoided = {});
    // Also finds a server that drains. Null: no such server takes requests.
    [[nodiscard]] const Member* find(std::uint64_t part) const;

private:
    std::vector<Member> members_;
    std::vector<std::int64_t> credit_;
};

}  // namespace lvs::proxy
