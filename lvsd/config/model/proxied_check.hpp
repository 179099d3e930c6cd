// SPDX-License-Identifier: GPL-2.0-or-later
//
// The check of a proxied server connects as its traffic does. Otherwise it could take down a server that lvsd-proxy
// would serve, or keep one up that the proxy refuses.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "lvsd/config/model/model.hpp"

namespace lvs::model {

// Entries of Check::params that no file can have.
inline constexpr std::string_view kIsProxied = "is proxied";  // judge certificates and responses as lvsd-proxy does
inline constexpr std::string_view kAnyName = "any name";      // verify only the chain of the certificate

// How lvsd-proxy connects to the servers of one service.
class ProxiedConnections {
public:
    explicit ProxiedConnections(const VirtualService& service);  // the service outlives this object

    // Returns `check` with the TLS and the HTTP version of the connections to `server`, as far as the check has no
    // such keys of its own. `pool` is a position in VirtualService::pools, whose first route counts; absent: the
    // settings of the service count. A check of another address or port stays as it is, as in HAProxy, and so does a
    // check of a server whose traffic lvsd-proxy neither reads nor encrypts.
    [[nodiscard]] Check adapt(Check check, const RealServer& server, std::optional<std::size_t> pool) const;

private:
    const VirtualService& service_;
    std::vector<const HttpRoute*> first_routes_;  // by pool
};

}  // namespace lvs::model
