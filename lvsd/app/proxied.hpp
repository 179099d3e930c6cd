// SPDX-License-Identifier: GPL-2.0-or-later
//
// The services with routes, as lvsd-proxy must know them now: the engine says which servers are used. Private to lvs_app.
#pragma once

#include <vector>

#include "lvsd/app/certificates.hpp"
#include "lvsd/engine/engine.hpp"
#include "lvsd/proxy/proxy.hpp"

namespace lvs::app {

[[nodiscard]] std::vector<proxy::Service> proxied_services(const engine::Engine& engine,
                                                           const CertificateFiles& certificates);

// Fills in the routes and the traffic of such a service.
void show_routes(const model::VirtualService& config, const proxy::Proxy& proxy, state::Service& out);

}  // namespace lvs::app
