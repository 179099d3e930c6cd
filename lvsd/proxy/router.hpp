// SPDX-License-Identifier: GPL-2.0-or-later
//
// Where a request goes: the most specific route that matches it, whatever the order of the routes.
//
//   host   a name counts before "*.example.org", that before "*.org", that before a route without a host
//   path   "/login" is this path alone; "/api/" is every path that begins so. The whole path counts first, then the
//          longest beginning, then a route without a path
//
// If no route of a name has the path, the next less specific host decides. Paths are compared as the client wrote them.
// In a service that passes TLS through, only the name counts.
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
    std::string host;  // as plain_pattern() has it; empty: any
    std::string path;  // empty: any
    friend bool operator==(const Match&, const Match&) = default;
};

class Router {
public:
    Router() = default;
    explicit Router(const std::vector<Match>& routes);
    // The number of the route; nothing: none matches. `host`: as plain_host() has it.
    [[nodiscard]] std::optional<std::uint32_t> find(std::string_view host, std::string_view path) const;

private:
    struct Hash : std::hash<std::string_view> {
        using is_transparent = void;
    };
    struct Entry {
        std::string path;
        std::uint32_t route;
    };
    using Entries = std::vector<Entry>;  // of one host, the most specific first
    [[nodiscard]] std::optional<std::uint32_t> find_path(std::string_view pattern, std::string_view path) const;
    std::unordered_map<std::string, Entries, Hash, std::equal_to<>> hosts_;
};

struct Member {
    Endpoint address;
    std::uint32_t weight = 1;  // 0: no new requests
    std::uint32_t limit = 0;   // requests at a time; 0: any number
    std::uint16_t slot = 0;    // with a limit: its number in Limits
    friend bool operator==(const Member&, const Member&) = default;
};

// Numbers that name a route or a server on every director: in counters and in sticky cookies.
[[nodiscard]] std::uint64_t part_of(const Match& route);
[[nodiscard]] std::uint64_t part_of(const Endpoint& server);

class Pool {
public:
    Pool() = default;
    explicit Pool(std::vector<Member> members);
    // `avoided`: servers that failed for this request. Null: nobody is left.
    [[nodiscard]] const Member* choose(const std::vector<Endpoint>& avoided = {});
    [[nodiscard]] const Member* find(std::uint64_t part) const;  // null: no such server takes requests

private:
    std::vector<Member> members_;  // with a weight
    std::vector<std::int64_t> credit_;
};

}  // namespace lvs::proxy
