// SPDX-License-Identifier: GPL-2.0-or-later
//
// Describes the services that lvsd-proxy serves, with the servers that the engine currently uses.
#pragma once

#include <array>
#include <vector>

#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/certificates/certificates.hpp"
#include "lvsd/proxy/service.hpp"
#include "lvsd/proxy/services/outliers.hpp"

namespace lvs::director {

// Returns the services that lvsd-proxy must serve, in the order of the engine's list. Removed TCP services that still
// drain are among them.
[[nodiscard]] std::vector<proxy::Service> proxied_services(const engine::Engine& engine,
                                                           const CertificateFiles& certificates,
                                                           const Outliers& outliers = {});

// Gives the `updated` services their new servers in `services`, a result of proxied_services() for the same
// configuration, and returns their positions. It skips those in IPVS. Returns nullopt if one of them has a pool with a
// group, because other services share the counts of its servers; then make the list anew.
[[nodiscard]] std::optional<std::vector<std::size_t>> replace_servers(
    std::vector<proxy::Service>& services, const std::vector<const engine::ServiceStatus*>& updated,
    const Outliers& outliers = {});

// Updates the changed pools in `services`, a result of proxied_services() for the same configuration, and returns their
// positions. The work does not depend on the number of other pools. Returns nullopt if more than servers has changed;
// then make the list anew.
[[nodiscard]] std::optional<proxy::PoolChanges> update_pools(std::vector<proxy::Service>& services,
                                                             const std::vector<engine::ChangedPools>& changed,
                                                             const Outliers& outliers = {});

// Adds the traffic, the queues and the routes of a service of lvsd-proxy to `out`, which must have its servers already.
void show_routes(const engine::ServiceStatus& status, const ProxyTotals& total_of, status::Service& out,
                 const Outliers& outliers = {});

// Whether the kernel can bind connections late.
struct LateBinding {
    std::uint16_t extension = 0;          // the netlink family of our module
    bool is_known = false;                // the module supports late binding
    std::array<bool, 2> is_forwarding{};  // IPv4 and IPv6
    bool has_early_demux = false;         // net.ipv4.tcp_early_demux must be 0, and lvsd cannot set it

    // Returns `none` if the module lacks late binding. Returns `existing_only` if the host does not forward this
    // family, or with `has_early_demux`. Otherwise it returns `all`.
    [[nodiscard]] engine::LateBindingSupport support(Family family) const;

    // Returns whether the service uses late binding, and if not, why. Returns nullopt if it cannot apply, because the
    // first bytes of a connection do not choose the server for all of it.
    [[nodiscard]] std::optional<status::LateBindingStatus> shown(const engine::ServiceStatus& status) const;

    friend bool operator==(const LateBinding&, const LateBinding&) = default;
};

}  // namespace lvs::director
