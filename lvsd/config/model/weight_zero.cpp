// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/weight_zero.hpp"

namespace lvs::model {

bool has_fallback_flag(const VirtualService& service) {
    return service.scheduler == "sh" || service.scheduler == "mh";
}

bool assigns_clients(const VirtualService& service) {
    return has_fallback_flag(service) || service.scheduler == "dh";
}

bool refuses_at_zero(const VirtualService& service) {
    return service.fallback && assigns_clients(service) && !has_fallback_flag(service);
}

bool has_flows(const VirtualService& service) {
    return (service.fwmark || service.has(Protocol::udp)) && !service.one_packet;
}

ZeroHarm harm_of_weight0(const VirtualService& service, bool templates_expire) {
    if (service.runs_on(Planes::layer4) && is_persistent(service) && !templates_expire) return ZeroHarm::keeps_sessions;
    if (refuses_at_zero(service)) return ZeroHarm::refuses_clients;
    if (has_flows(service)) return ZeroHarm::keeps_flows;
    return ZeroHarm::none;
}

OnFailure usual_on_failure(const VirtualService& service, bool templates_expire) {
    if (service.select == Select::one) return OnFailure::remove;
    return harm_of_weight0(service, templates_expire) == ZeroHarm::none ? OnFailure::weight0 : OnFailure::remove;
}

}  // namespace lvs::model
