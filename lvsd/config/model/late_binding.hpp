// SPDX-License-Identifier: GPL-2.0-or-later
//
// Late binding: our kernel module answers the client, lvsd-proxy chooses a server by the first bytes, and the module
// forwards the rest of the connection with NAT or full NAT. These functions say which services with routes allow that.
#pragma once

#include <string>

#include "lvsd/config/model/model.hpp"

namespace lvs::model {

// Whether the service has routes and `late_binding` on, so that the first bytes of a connection choose its server. It
// ignores late_binding_blocker().
[[nodiscard]] bool decides_once(const VirtualService& service);

// The setting that keeps every connection in lvsd-proxy, such as "`proxy_protocol`". Empty: there is none.
[[nodiscard]] std::string late_binding_blocker(const VirtualService& service);

// Whether the service asks for late binding, and no setting blocks it.
[[nodiscard]] bool may_bind_late(const VirtualService& service);

// Whether any service has `late_binding` on, even if a setting blocks it. A service with routes makes lvsd load the
// IPVS module only if this is true.
[[nodiscard]] inline bool asks_for_late_binding(const Config& config) {
    return std::ranges::count(config.services, LateBindingMode::on, &VirtualService::late_binding) != 0;
}

}  // namespace lvs::model
