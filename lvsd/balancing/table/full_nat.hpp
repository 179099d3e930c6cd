// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides how this machine carries out full NAT: with which source address, and by which means.
//
//   our IPVS module        the servers get their `sources`, and the module does everything
//   the kernel's module    IPVS does NAT, and nftables replaces the source (ipvs/source_nat.hpp)
//   neither can            lvsd-proxy serves it; model/data_plane.hpp decides that
//
// It also gives `idle_timeout` to the servers of every method, if the module knows that setting.
//
// A connection survives a failover only if its source address moves together with the service's address. So the source
// is the first of these that exists:
//   1. `source_addresses`;
//   2. such a virtual address on the network that leads to the server, if possible the service's own;
//   3. the service's virtual address, if a router leads to the server. A server on a link of the director would answer
//      that address through its own gateway, and may have none;
//   4. the fixed address from which the director reaches the server.
// 2 and 3 skip an address that IPsec does not protect, if it protects the fixed one.
// The kernel's module skips 2 and 3. Its directors do not know each other's ports, so they must not share an address.
// With our module, directors that are all active share `source_addresses`, and announce them like the service.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "ipvs/source_nat.hpp"
#include "lvsd/config/model/model.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::director {

struct Path {  // how the director reaches a server
    std::string interface;
    std::optional<IpAddress> gateway;      // absent: the server is on the link, or on this host
    IpAddress source;                      // the address that the kernel would send from
    std::uint8_t link_length = 0;          // the prefix length of the network that has the gateway, or else the server
    std::set<Prefix> protected_sources{};  // IPsec protects the packets from these networks to the server
    friend bool operator==(const Path&, const Path&) = default;
};

using Paths = std::map<IpAddress, Path>;  // by server

struct FullNatFacts {
    using Module = model::IpvsModule;  // an old module of ours counts as stock
    Module module = Module::unknown;   // the last one that was loaded
    bool has_idle_timeout = false;     // that module takes a timeout for each server
    bool has_port_sets = false;        // it takes ranges of ports, and shares sessions among services
    model::HostAbilities abilities{};
    [[nodiscard]] bool is_stock() const { return module == Module::stock; }
    friend bool operator==(const FullNatFacts&, const FullNatFacts&) = default;
};

struct FullNat {
    ipvs::SourceNat source_nat{};                          // has sources only with the kernel's module
    std::map<std::string, status::FullNatStatus> shown{};  // by service, for status::Service::full_nat
    std::vector<std::string> notes{};                      // for status::Daemon::notes
    std::set<Endpoint> proxied{};  // the addresses of the services that could use IPVS on another host, but not here
};

// Whether resolve_full_nat() may change the service.
[[nodiscard]] bool depends_on_module(const model::VirtualService& service);

// Returns the servers whose paths resolve_full_nat() needs. It leaves out the entries for lists.
[[nodiscard]] std::set<IpAddress> full_nat_servers(const model::VirtualService& service);
[[nodiscard]] std::set<IpAddress> full_nat_servers(const model::Config& config);

// Changes `config`, which has servers in place of lists, into what this machine can do.
//
// `proxied`: FullNat::proxied of the previous call. A service without `forward` that has one of these addresses stays
// in lvsd-proxy even if the kernel could serve it by now, because a move would cut its connections.
FullNat resolve_full_nat(model::Config& config, const FullNatFacts& facts, const Paths& paths,
                         const std::set<Endpoint>& proxied);

// Does so for one service, and returns only its share. `config` has the rest of its configuration.
FullNat resolve_full_nat(model::VirtualService& service, const model::Config& config, const FullNatFacts& facts,
                         const Paths& paths, const std::set<Endpoint>& proxied);

// Returns whether `whole` has exactly `share` for this service. `share` is a result of the function above.
[[nodiscard]] bool has_share(const FullNat& whole, const FullNat& share, const model::VirtualService& service);

}  // namespace lvs::director
