// SPDX-License-Identifier: GPL-2.0-or-later
//
// Whether this machine lets a valid configuration work: its interfaces, its sysctls, its firewall. `lvsd --check` and
// `lvsctl doctor` report the faults. obstacles.hpp has those that keep all clients from a service.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/config/config.hpp"
#include "lvsd/host/firewall/ruleset.hpp"

namespace lvs::preflight {

struct HostFacts {
    firewall::Ruleset ruleset;  // empty: none, or not known
    bool conntrack = false;     // net.ipv4.vs.conntrack
    // By interface: whether it accepts a packet only if the route to its source uses the same interface (rp_filter 1).
    std::map<std::string, bool> interfaces{};  // empty: not known
    std::set<std::string> default_routes{};    // interfaces with an IPv4 default route
    std::uint64_t filtered = 0;                // packets that rp_filter has dropped
    std::set<IpAddress> local{};               // interface addresses, and service addresses with a local route
    bool picks_up = true;                      // net.netfilter.nf_conntrack_tcp_loose
    bool forwards4 = true, forwards6 = true;
    bool has_our_module = false;                     // lvsd's IPVS module is loaded
    std::map<std::string, std::uint64_t> mtus{};     // by interface
    std::map<std::string, std::uint32_t> indexes{};  // by interface
    std::map<IpAddress, std::string> tunnels{};      // by server behind a tunnel: the interface that leads there
    std::uint64_t buckets = 0, connections = 0;      // in the kernel's own IPVS module; 0: it is not loaded
};

// Maps each address of a virtual router, also an excluded one, to the name of its interface.
[[nodiscard]] std::map<IpAddress, std::string> holders_of(const model::Config& config);

// kube-proxy makes this device in IPVS mode. In that mode it deletes all IPVS services that it does not know.
inline constexpr const char* kKubeProxyDevice = "kube-ipvs0";

// The flag that makes kube-proxy spare our IPVS services: "--ipvs-exclude-cidrs=192.0.2.10/32". After 8 addresses the
// list ends with "...". Empty: no service uses IPVS.
[[nodiscard]] std::string kube_proxy_flag(const model::Config& config);

// Returns a warning, with `path` as its file, for each fault that this machine has with this configuration. Pure.
[[nodiscard]] std::vector<config::Diagnostic> host_warnings(const model::Config& config, const HostFacts& host_facts,
                                                            const std::string& path);

// Sentences about things that may be fine, so that they are no warnings. Pure.
[[nodiscard]] std::vector<std::string> hints(const model::Config& config, const HostFacts& host_facts);

// Finds, while lvsd runs, the services with an address that no virtual router and no interface has. Pure.
class UnassignedAddresses {
public:
    // Takes the addresses that poll() checks from now on. Earlier results stay for the addresses that remain.
    void configure(const model::Config& config);

    // Checks the next batch of addresses, so the cost per call is bounded. Returns true if the result has changed.
    bool poll(bool (*is_local)(const IpAddress&));

    // Returns the first address of the service that poll() has found unassigned, if there is one.
    [[nodiscard]] std::optional<IpAddress> of(const model::VirtualService& service) const;

private:
    std::vector<IpAddress> candidates_;  // no virtual router has them; sorted
    std::size_t next_ = 0;
    std::set<IpAddress> unassigned_;
};

}  // namespace lvs::preflight
