// SPDX-License-Identifier: GPL-2.0-or-later
//
// The check of a proxied server connects as its traffic does. Otherwise it could take down a server that lvsd-proxy
// would serve, or keep one up that the proxy refuses.
#pragma once

#include <map>
#include <string_view>

#include "lvsd/config/model/model.hpp"

namespace lvs::model {

// Entries of Check::params that no file can have.
inline constexpr std::string_view kIsProxied = "is proxied";  // judge certificates and responses as lvsd-proxy does
inline constexpr std::string_view kAnyName = "any name";      // verify only the chain of the certificate

// How lvsd-proxy connects to the servers of one service.
class ProxiedConnections {
public:
    explicit ProxiedConnections(const VirtualService& service);  // the service outlives this object

    // Returns `check` with the TLS and the HTTP version of the first route that leads to the server, as far as the
    // check has no such keys of its own. A check of another address or port stays as it is, as in HAProxy, and so does
    // a check of a server whose traffic lvsd-proxy neither reads nor encrypts.
    [[nodiscard]] Check adapt(Check check, const RealServer& server) const;

private:
    const VirtualService& service_;
    std::map<Endpoint, const RouteSettings*> by_server_;
};

}  // namespace lvs::model
