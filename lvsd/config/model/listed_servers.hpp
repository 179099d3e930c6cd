// SPDX-License-Identifier: GPL-2.0-or-later
//
// The entries of a service that stand for lists (server_list.hpp), and their replacement by the servers of these lists.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/config/model/model.hpp"

namespace lvs::model {

using ListContents = std::map<ListId, ListedServers>;

// Returns whether this item of a written configuration stands for a list.
[[nodiscard]] inline bool names_list(const RealServer& entry) {
    return !entry.host.empty();
}

// Returns whether a server or the sorry server of a written service stands for a list.
[[nodiscard]] bool has_lists(const VirtualService& service);

// Returns whether the list of this entry also gives the ports of its servers.
[[nodiscard]] bool takes_listed_ports(const RealServer& entry);

// Returns RealServer::host of the entry for the servers that commands give to this route. No file can have that name.
[[nodiscard]] inline std::string own_list_name(std::string_view route) {
    return '+' + std::string(route);
}

// Returns the list of an entry with a host name, `srv` or `from`.
[[nodiscard]] ListId list_of(const RealServer& entry);

// Returns the name of the list as the file has it: "db.example.org", or "cluster/shop/web:https" with a provider.
[[nodiscard]] std::string to_string(const ListId& list);

// Returns the lists that the servers and sorry servers name. Each has Resolve::follow if any of its entries has.
[[nodiscard]] std::map<ListId, Resolve> lists_in(const VirtualService& service);
[[nodiscard]] std::map<ListId, Resolve> lists_in(const Config& config);

// Returns the provider with this name, or null.
[[nodiscard]] const Provider* find_provider(const std::vector<Provider>& providers, std::string_view name);

// Returns the address and the port that a server of this entry's list has in the service.
[[nodiscard]] Endpoint address_of(const RealServer& entry, const ListedServer& listed);

// Returns whether `networks` lets a server from this source have this address. `written` is the service as the file has
// it. The networks of a provider apply, too.
[[nodiscard]] bool may_use(const VirtualService& written, ServerSource source, const IpAddress& address);

// The servers that with_servers() could not use as their lists have them. Each text is a sentence.
struct ListFaults {
    std::vector<std::string> refused{};    // one for each entry that has lost servers
    std::vector<std::string> conflicts{};  // a route wants a server with another weight or tier
    [[nodiscard]] bool empty() const { return refused.empty() && conflicts.empty(); }
    friend bool operator==(const ListFaults&, const ListFaults&) = default;
};

// Returns the servers for an entry, in any order.
using ServersOf = std::function<ListedServers(const RealServer& entry)>;

// Returns the service with the servers of its lists in place of the entries. It calls `servers_of` once for each entry.
//
// It leaves out the servers that `networks` forbids, and those beyond kMaxServers. If two items give the same address
// and port, a server of the file counts, or else the first. A sorry server takes the first server of its list, and is
// dropped if there is none or the service has it already.
[[nodiscard]] VirtualService with_servers(VirtualService service, const std::vector<Provider>& providers,
                                          const ServersOf& servers_of, ListFaults& faults);

// Does so for all services, and ignores the faults. A list that `lists` lacks has no servers.
[[nodiscard]] Config with_servers(Config config, const ListContents& lists);

// Parses an IP address with an optional port, which is 53 by default. Returns nothing for any other text, for port 0,
// and for an unspecified or multicast address.
[[nodiscard]] std::optional<Endpoint> parse_name_server(std::string_view text);

}  // namespace lvs::model
