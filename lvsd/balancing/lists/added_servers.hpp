// SPDX-License-Identifier: GPL-2.0-or-later
//
// The own lists of services: the servers that `lvsctl server add` and `lvsctl server set` have given to a service, or to
// one of its routes. They end with their service. Pure. Owner: RunningConfig.
//
// No source could give such a list again. So each server is an item of its own in the replicated set of overrides, and
// two directors that edit one list at the same time lose no edit.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/balancing/servers/server_orders.hpp"
#include "lvsd/config/model/listed_servers.hpp"

namespace lvs::director {

struct AddedServer {  // a server has one for each route
    static constexpr cluster::Kind kKind = cluster::Kind::added_server;
    ServerRef target;
    std::optional<std::uint32_t> weight;
    std::string route;  // empty: all routes
    cluster::UnknownFields unknown{};
};

using OwnLists = std::map<std::string, model::ListedServers>;  // the lists of one service, by route

struct AddedLists {
    std::map<std::string, OwnLists> by_service{};
    std::vector<std::string> notes{};  // sentences about the servers whose service is not configured
};

struct ListChange {  // the change of one server
    std::optional<model::ListedServer> before{}, after{};

    // Returns '+' for a new server, '-' for a removed one, and '~' for another weight.
    [[nodiscard]] char sign() const {
        if (!before) return '+';
        return after ? '~' : '-';
    }
};
using ListChanges = std::map<engine::ServerId, ListChange>;

// Returns the servers in which two lists of this service differ.
[[nodiscard]] ListChanges changes_between(const std::string& service, const model::ListedServers& before,
                                          const model::ListedServers& after);

// Parses one server on each line: "ADDRESS:PORT" or "ADDRESS:PORT WEIGHT". A "#" begins a comment. The result is
// sorted. It fails at the first line that is invalid or repeats a server, and the context of the error has its number.
[[nodiscard]] Result<model::ListedServers> parse_own_list(std::string_view text);

// Fails, with a sentence for the operator, unless these servers can join a route. `written` is the service as the file
// has it, and `own` has its present lists.
[[nodiscard]] Result<void> validate_additions(const model::VirtualService& written, const OwnLists& own,
                                              const std::string& route, const model::ListedServers& servers);

// Returns whether the engine has this server only because a command has added it.
[[nodiscard]] bool is_added(const engine::Engine& engine, const engine::ServerId& server);

// Sorts the items by the services of `config` that they mean.
[[nodiscard]] AddedLists added_lists(const model::Config& config, const std::vector<cluster::Item<AddedServer>>& items);

// Call it when the engine has got a new configuration; `before` are the services that it had. It writes the items of a
// renamed or readdressed service again. Returns the names of the removed services that have items.
[[nodiscard]] std::set<std::string> follow_services(cluster::ReplicatedSet& set, const engine::Engine& engine,
                                                    const std::vector<engine::KnownService>& before);

// Erases the items of these services, and returns their servers.
std::vector<engine::ServerId> erase_own_lists(cluster::ReplicatedSet& set, const std::set<std::string>& services);

}  // namespace lvs::director
