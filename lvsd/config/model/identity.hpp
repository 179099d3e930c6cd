// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds the services and routers of one configuration in the next one. A service is known by its addresses, and a
// router by its interface and VRID. The name is a label: it decides only if these do not.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/config/model/router.hpp"

namespace lvs::model {

template <class Key>
struct Identity {
    std::string name;
    std::vector<Key> keys;  // no two things of one configuration share a key
    friend bool operator==(const Identity&, const Identity&) = default;
};

struct Election {  // one address family of a virtual router
    std::string interface;
    std::uint8_t vrid = 0;
    Family family = Family::ipv4;
    friend auto operator<=>(const Election&, const Election&) = default;
};
using RouterIdentity = Identity<Election>;

// Returns the identity of each router, in the same order: its name, and one key for each of its elections.
[[nodiscard]] inline std::vector<RouterIdentity> identities_of(const std::vector<VirtualRouter>& routers) {
    std::vector<RouterIdentity> out;
    for (const auto& router : routers) {
        out.push_back({router.name, {}});
        for (const auto family : {Family::ipv4, Family::ipv6})
            if (has_election(router, family))
                out.back().keys.push_back({router.interface, static_cast<std::uint8_t>(router.vrid.value()), family});
    }
    return out;
}

// For each new thing, the position of its predecessor; absent: it has none. No position occurs twice.
using Predecessors = std::vector<std::optional<std::size_t>>;

// Finds in `before` the predecessor of each thing of `after`. The two have a key and the name in common, or else a key,
// or else the name.
template <class Key>
[[nodiscard]] Predecessors predecessors(const std::vector<Identity<Key>>& before,
                                        const std::vector<Identity<Key>>& after) {
    Predecessors positions(after.size());
    std::vector<bool> is_taken(before.size());
    const auto take = [&](std::size_t next, std::size_t former) {
        if (positions[next] || is_taken[former]) return;
        positions[next] = former;
        is_taken[former] = true;
    };

    // A thing that has neither changed nor moved needs no search.
    std::map<Key, std::size_t> by_key;
    std::map<std::string_view, std::size_t> by_name;
    for (std::size_t i = 0; i < before.size(); ++i) {
        if (i < after.size() && before[i] == after[i]) {
            take(i, i);
            continue;
        }
        by_name.emplace(before[i].name, i);
        for (const auto& key : before[i].keys)
            by_key.emplace(key, i);
    }

    for (const bool needs_name : {true, false})
        for (std::size_t i = 0; i < after.size() && !by_key.empty(); ++i)
            for (const auto& key : after[i].keys)
                if (const auto found = by_key.find(key);
                    found != by_key.end() && (!needs_name || before[found->second].name == after[i].name))
                    take(i, found->second);

    for (std::size_t i = 0; i < after.size(); ++i)
        if (const auto found = by_name.find(after[i].name); found != by_name.end()) take(i, found->second);
    return positions;
}

}  // namespace lvs::model
