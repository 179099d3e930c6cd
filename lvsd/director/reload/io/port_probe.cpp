// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/io/port_probe.hpp"

#include "lvsd/host/preflight/io/ports.hpp"
#include "lvsd/proxy/io/manager.hpp"

namespace lvs::director {

PortProbe probe_ports(const model::Config& config) {
    PortProbe probe;
    for (const auto& service : config.services) {
        if (!service.runs_on(model::Planes::proxy) && !is_ipvs_optional(service.plane)) continue;

        for (const auto& address : addresses_of(service))
            if (const auto tried = proxy::try_bind(address); !tried) probe.errors.emplace(address, tried.error().code);
    }

    if (!probe.errors.empty()) probe.listeners = preflight::read_listeners();
    return probe;
}

}  // namespace lvs::director
