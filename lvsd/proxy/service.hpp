// SPDX-License-Identifier: GPL-2.0-or-later
//
// A service as the director wants lvsd-proxy to serve it (io/manager.hpp).
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "lvsd/proxy/stats.hpp"
#include "lvsd/proxy/wire.hpp"

namespace lvs::proxy {

struct Service {
    std::string name;
    std::vector<Endpoint> addresses;
    Mode mode = Mode::http;
    model::ProxySettings settings;
    // The keys of its counters: also the stats_key() of each route, pool and server, up or down.
    std::set<std::uint64_t> parts{kWholeService};
    bool is_encrypted = false;  // terminates TLS; lvsd listens only if there is a certificate
    wire::Tls tls;
    std::vector<Route> routes;
    std::vector<PoolConfig> pools;
    bool is_starting = false;  // no server is up, but a first check still runs: new clients wait
    bool binds_late = false;
    // The servers whose connections are counted, by stats_key(), and when their TCP connections end (slot_table.hpp).
    std::map<std::uint64_t, Time> deadlines;
    Duration drain_timeout{};
    bool is_leaving = false;  // a reload has removed it: nobody listens, and its connections drain
    Challenges challenges{};
    bool is_optional = false;  // the director can serve although lvsd cannot listen for this one
};

// These pools of a list of services may have other weights, and their service other `deadlines`. Nothing else is new.
using PoolChanges = std::map<std::size_t, std::set<std::size_t>>;  // the positions of a service and of its pools

}  // namespace lvs::proxy
