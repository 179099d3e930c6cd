// SPDX-License-Identifier: GPL-2.0-or-later
//
// Lists of servers, and the providers that give them. The configuration names a list. Its content is a fact, like
// health, and changes without a reload.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/schema.hpp"
#include "lvsd/config/model/networks.hpp"
#include "lvsd/config/model/words.hpp"

namespace lvs::model {

// A [provider.NAME]: a source of lists. DNS needs none.
struct Provider {
    std::string name;
    ProviderKind kind = ProviderKind::file;
    std::string path;                              // with `file`: an absolute path
    std::string url;                               // with the other kinds: it begins with "http://" or "https://"
    FileText token_file;                           // a bearer token for `url`; no path: none
    FileText ca_file;                              // in PEM; no path: the authorities of the system
    Duration interval = std::chrono::seconds(10);  // with `http`: the pause between two requests
    Networks networks;                             // lvsd uses no server outside them
    friend bool operator==(const Provider&, const Provider&) = default;
};

// The identity of a list. All services that name it share it.
struct ListId {
    std::string name;  // a host name, the name of SRV records, or a name that the provider understands
    Family family = Family::ipv4;
    bool is_srv = false;
    std::string name_servers{};  // "192.0.2.1:53,[::1]:8600"; empty: those of /etc/resolv.conf
    std::string provider{};      // empty: DNS
    friend auto operator<=>(const ListId&, const ListId&) = default;
};

struct ListedServer {
    Endpoint address;                       // port 0, only for a host name: the port of the configuration
    std::uint16_t priority = 0;             // lower ones serve first, as in RFC 2782; they need not be consecutive
    std::optional<std::uint16_t> weight{};  // absent: the weight of the configuration
    std::string host{};                     // the target of an SRV record, or the name of a pod; it may be empty
    bool is_terminating = false;            // it still serves, but should get clients only while no other one can
    friend auto operator<=>(const ListedServer&, const ListedServer&) = default;
};

// The content of a list. It is sorted, has each address and port once, and only addresses of the list's family.
using ListedServers = std::vector<ListedServer>;

inline constexpr std::size_t kMaxListedServers = 50'000;  // in one list

// A list that lvsd wants to know.
struct ListRequest {
    ListId id;
    bool follows = true;      // false: the provider stops reading it after the first answer that has servers
    std::uint32_t round = 0;  // a new value asks for a new answer, even if nothing has changed
    friend auto operator<=>(const ListRequest&, const ListRequest&) = default;
};

// The answer to a ListRequest. It comes once for each round, and again whenever it changes.
struct ListAnswer {
    ListId id;
    std::uint32_t round = 0;

    // Absent: the source gave no answer, or a bad one. Empty: the source says that there is no server.
    std::optional<ListedServers> servers{};

    // The reason why `servers` is absent, such as "no name server gave a response". Beside servers it is a fault that
    // the operator should know, such as "the name does not exist". Empty: there is none. It has no secret.
    std::string problem{};

    // The targets of SRV records that could not be looked up. `servers` lacks them, and lvsd retains what it had for them.
    std::vector<std::string> unresolved_hosts{};
    friend bool operator==(const ListAnswer&, const ListAnswer&) = default;
};

}  // namespace lvs::model
