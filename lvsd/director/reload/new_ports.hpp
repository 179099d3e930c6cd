// SPDX-License-Identifier: GPL-2.0-or-later
//
// The guard against a port on which lvsd-proxy cannot listen. A service that moved there would close its former port,
// and serve nobody. Pure; io/port_probe.hpp asks the kernel.
#pragma once

#include <map>
#include <set>
#include <string>
#include <system_error>
#include <vector>

#include "lvsd/config/model/model.hpp"

namespace lvs::director {

// The result of trying the ports of a configuration. The socket that is in the way may be lvsd's own.
struct PortProbe {
    std::map<Endpoint, std::error_code> errors{};  // the addresses for which bind(2) has failed
    std::set<Endpoint> listeners{};  // the listening TCP sockets of all programs; only if there are errors
};

// Returns a sentence for each address of `next` that lvsd-proxy needs and would not get.
//
// `next`: has the data planes of this host.
// `own`: the addresses that lvsd-proxy serves now. They do not count, because either lvsd has that port, or an alert
// already says that it has not.
[[nodiscard]] std::vector<std::string> unusable_ports(const model::Config& next, const std::set<Endpoint>& own,
                                                      const PortProbe& probe);

}  // namespace lvs::director
