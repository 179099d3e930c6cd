// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds the client of a request that comes through other proxies. Pure.
#pragma once

#include <optional>

#include "lvsd/config/model/networks.hpp"
#include "lvsd/net/http/message.hpp"

namespace lvs::proxy {

// The client of a request, as trusted proxies report it.
struct Relayed {
    IpAddress client;
    std::optional<bool> is_https;  // absent: the proxies do not say
};

// Reads X-Forwarded-For and X-Forwarded-Proto. Absent: `peer` is no trusted proxy.
// The client is the last address in X-Forwarded-For that is not trusted. If the list ends or has an invalid item before
// that, it is the trusted address that the search has reached, which may be `peer`.
[[nodiscard]] std::optional<Relayed> relayed_by(const model::Networks& trusted, const IpAddress& peer,
                                                const http::Fields& fields);

}  // namespace lvs::proxy
