// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds the services whose clients fail because of this director. lvsd/status/alerts.hpp finds those that fail because
// of their servers. The state `failing` is only shown: it moves no address and withdraws no route. Pure.
#pragma once

#include <optional>
#include <string>

#include "lvsd/status/snapshot/snapshot.hpp"

namespace lvs::director {

// Returns the first reason why the clients of the service fail because of this director, or nothing. It also adds a
// problem if the service lacks a valid certificate, or if IPsec drops its packets.
[[nodiscard]] std::optional<std::string> find_failure(const engine::ServiceStatus& service, const Readings& readings,
                                                      status::Problems& problems);

// The engine does not know the state `failing`, so it cannot say since when a service has had it.
class FailingSince {
public:
    // Sets `since` of a failing service to the first `now` at which it has failed. After a recovery, `since` is at least
    // the time of that. Call it for each new status of one service.
    void fill(status::WallTime now, status::Service& service);

private:
    bool is_failing_ = false;
    status::WallTime changed_{};
};

}  // namespace lvs::director
