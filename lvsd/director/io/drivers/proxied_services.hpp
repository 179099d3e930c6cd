// SPDX-License-Identifier: GPL-2.0-or-later
//
// Describes the services with routes for lvsd-proxy, with the servers that the engine currently uses.
#pragma once

#include <array>
#include <vector>

#include "lvsd/director/io/drivers/certificates.hpp"
#include "lvsd/engine/engine.hpp"
#include "lvsd/proxy/io/manager.hpp"

namespace lvs::director {

[[nodiscard]] std::vector<proxy::Service> proxied_services(const engine::Engine& engine,
                                                           const CertificateFiles& certificates);

// Fills in the routes and the traffic of such a service.
void show_routes(const model::VirtualService& config, const proxy::ProxyManager& proxy, state::Service& out);

// Finds out whether the kernel can bind connections late.
class LateBinding {
public:
    // Never loads the module, but keeps net.ipv4.tcp_early_demux at 0 if a service may use late binding. `has_entries`:
    // the engine uses late binding now. Returns true if the proxy's workers need new sockets.
    bool detect(const model::Config& config, bool has_entries);
    [[nodiscard]] engine::LateBindingSupport support(Family family) const;
    [[nodiscard]] const std::vector<Prefix>& own_addresses() const { return own_addresses_; }
    [[nodiscard]] bool is_there() const { return is_known_; }
    [[nodiscard]] Fd join() const;
    [[nodiscard]] std::string shown(const engine::ServiceStatus& status) const;  // for state::Service
    friend bool operator==(const LateBinding&, const LateBinding&) = default;

private:
    std::uint16_t extension_ = 0;        // the netlink family of our module
    bool is_known_ = false;              // the module supports late binding
    std::array<bool, 2> forwards_{};     // IPv4 and IPv6
    bool is_tracked_ = false;            // connection tracking has had an entry
    bool has_early_demux_ = false;       // net.ipv4.tcp_early_demux must be 0, and lvsd cannot set it
    std::vector<Prefix> own_addresses_;  // read only for a director without virtual routers
};

}  // namespace lvs::director
