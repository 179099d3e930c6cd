// SPDX-License-Identifier: GPL-2.0-or-later
//
// Mail servers, resolvers and SIP servers commonly trust their own network. With full NAT or the proxy, every client
// seems to come from there.
#pragma once

#include <optional>
#include <string>

#include "lvsd/config/model/model.hpp"

namespace lvs::preflight {

// Returns a warning with its cure if the service hides its clients from such servers, and has no `allow`.
// A port of the service, a port of a server, or the kind of a check shows the protocol. Pure.
[[nodiscard]] std::optional<std::string> hidden_clients_warning(const model::VirtualService& service);

}  // namespace lvs::preflight
