// SPDX-License-Identifier: GPL-2.0-or-later
//
// With weight 0, a server gets no new connections from IPVS but keeps the existing ones. Some services must not use
// weight 0, because it harms their clients. These rules decide the default of `on_failure`, the warnings of `lvsd
// --check`, and when the engine removes a server from the kernel's table. All functions are pure.
//
//   scheduler         a client whose server has weight 0
//   dh                is refused
//   sh mh             is refused; goes to another server if the service has the flag for it (VirtualService::fallback)
//   all others        goes to another server
#pragma once

#include "lvsd/config/model/model.hpp"

namespace lvs::model {

enum class ZeroHarm : std::uint8_t {
    none,
    refuses_clients,        // `dh` refuses the clients that it assigns to the server
    keeps_flows,            // a client without a connection stays with the server as long as it sends packets
    keeps_persistent_ones,  // a client of a persistent service stays as long as it opens connections
};

// Returns how weight 0 would harm the clients of the service. `templates_expire` is Global::expire_quiescent_template.
[[nodiscard]] ZeroHarm harm_of_weight0(const VirtualService& service, bool templates_expire);

// The default of `on_failure` for this service.
[[nodiscard]] OnFailure usual_on_failure(const VirtualService& service, bool templates_expire);

// Whether the scheduler assigns each client or address to one server, so that a server without new connections matters.
[[nodiscard]] bool assigns_clients(const VirtualService& service);

// Whether the kernel has a flag for this scheduler that makes it pass over servers with weight 0.
[[nodiscard]] bool has_fallback_flag(const VirtualService& service);

// Whether a server without new connections must leave the table, because the scheduler would refuse its clients.
[[nodiscard]] bool refuses_at_zero(const VirtualService& service);

// Whether the service can get packets of a protocol without connections. IPVS then sends all packets from one port of a
// client to the same server.
[[nodiscard]] bool has_flows(const VirtualService& service);

}  // namespace lvs::model
