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
    refuses_clients,  // `dh` refuses the clients that it assigns to the server
    keeps_flows,      // a client without a connection stays with the server as long as it sends packets
    keeps_sessions,   // a client of a persistent service stays as long as it opens connections
};

// Returns how weight 0 would harm the clients of the service. `templates_expire` is Global::expire_quiescent_template.
[[nodiscard]] ZeroHarm harm_of_weight0(const VirtualService& service, bool templates_expire);

// Returns the default of `on_failure`: `remove` with Select::one or if weight 0 would harm clients, and else `weight0`.
// `templates_expire` is Global::expire_quiescent_template.
[[nodiscard]] OnFailure usual_on_failure(const VirtualService& service, bool templates_expire);

// Whether the scheduler assigns each client or address to one server: sh, mh or dh.
[[nodiscard]] bool assigns_clients(const VirtualService& service);

// Whether the scheduler is sh or mh, for which the kernel has a flag to pass over servers with weight 0. It does not
// say whether the service sets that flag.
[[nodiscard]] bool has_fallback_flag(const VirtualService& service);

// Whether a server without new connections must leave the table, because the scheduler would refuse its clients.
// That holds only for dh with VirtualService::fallback.
[[nodiscard]] bool refuses_at_zero(const VirtualService& service);

// Whether IPVS sends all packets from one port of a client to the same server, although they have no connection. That
// holds for a service with UDP or a firewall mark, unless it has `one_packet`.
[[nodiscard]] bool has_flows(const VirtualService& service);

}  // namespace lvs::model
