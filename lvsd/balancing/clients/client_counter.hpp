// SPDX-License-Identifier: GPL-2.0-or-later
//
// One count of this director's clients. lvsd-proxy counts all the time. IPVS counts nothing for this: its table of
// connections is read when somebody asks. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ipvs/ipvs.hpp"
#include "ipvs/proc.hpp"
#include "lvsd/proxy/client_table.hpp"

namespace lvs::director {

struct CountClients {                                       // an effect; only one runs at a time
    std::map<ipvs::AddressKey, std::uint64_t> services{};   // the services in IPVS, each with the hash of its name
    std::map<model::VirtualPorts, std::uint64_t> ranges{};  // likewise, for the other ports of their ranges
    std::optional<std::uint64_t> marked{};  // the hash for all other connections, if a service has a firewall mark
    std::uint64_t seed = 0;                 // random
};

struct ClientsCounted {                         // answers CountClients
    std::vector<proxy::ClientCount> clients{};  // one for each key
    std::uint64_t ipvs_entries = 0;             // so many were read
    bool is_complete = true;                    // false: the table of IPVS has more
};

// Counts the connections of IPVS by service and client. It needs 2 MB for any number of connections.
class ClientCounter {
public:
    explicit ClientCounter(CountClients wanted) : wanted_(std::move(wanted)), buckets_(4096) {}

    // Counts one line of /proc/net/ip_vs_conn. It ignores a line that it cannot parse.
    void add(std::string_view line);

    // Returns these counts added to those of lvsd-proxy, sorted by key.
    [[nodiscard]] ClientsCounted sum_with(std::vector<proxy::ClientCount> of_proxy) const;

private:
    [[nodiscard]] std::optional<std::uint64_t> service_of(const ipvs::proc::ClientRow& row) const;

    CountClients wanted_;
    std::vector<proxy::ClientBucket> buckets_;
    std::uint64_t entries_ = 0;
};

}  // namespace lvs::director
