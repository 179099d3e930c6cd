// SPDX-License-Identifier: GPL-2.0-or-later
//
// The services that ProxyWriter wants lvsd-proxy to serve, and the effects that ProxyDriver performs.
#pragma once

#include <variant>
#include "lvsd/director/input.hpp"
#include "lvsd/director/versioned.hpp"

namespace lvs::director {

struct DesiredProxy {
    Versioned<std::vector<proxy::Service>>
        proxy;  // Outbox::pools and ReplaceServers have its changes within a generation
};

// The service at this position of Desired::proxy has other servers. None of its pools has a group.
struct ReplaceServers {
    std::size_t position = 0;
};

// Kills the lvsd-proxy processes of a former lvsd that share no memory with this one.
struct KillOrphanedProxies {};

// Tries a request on a copy of one service of Desired::proxy. RequestTraced answers.
struct TraceProxy {
    RequestId id{};
    dbus::TraceRequest request;
};

using ProxyEffect = std::variant<proxy::PoolChanges, ReplaceServers, KillOrphanedProxies, TraceProxy>;

}  // namespace lvs::director
