// SPDX-License-Identifier: GPL-2.0-or-later
//
// A site with its lasting faults, and which director could serve in it. It knows nothing of lvsd.
//
//     clients ── gateway ── core ── etcd, unless a management network leads to it
//                      uplink ╱ ╲ uplink
//                      rack 1     rack 2          each server is in a rack, at the core, or on the second network
//                        │          │
//                       d0 ─ ─ ─ ─ d1             a third director is in either rack
//                      a second network, or none
#pragma once

#include <array>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/random.hpp"

namespace lvs::sim {

struct Fault {
    enum class Kind : std::uint8_t {
        uplink,         // it joins the director's rack to the core
        dead_port,      // on the clients' network; the carrier stays
        deaf_port,      // it only sends
        mute_port,      // it only receives
        second_port,    // on the second network
        to_director,    // on the clients' network, between it and the next director
        to_director_2,  // the same on both networks
        to_clients,     // between it and the gateway or the clients
        default_route,  // it has lost that, although the gateway would answer
        to_servers,     // between it and all servers
        to_small_pool,  // between it and the only server of the small service
        dead_server,    // the one that has the director's number
        to_etcd,
        dead_etcd,
        light_tracker,  // its weight is less than the difference of the priorities
        heavy_tracker,  // its weight is more
        vital_tracker,  // it has no weight, so the director must not be master
        expired_token,  // the cloud refuses its claims
        power_off,
        stopped,
        drained,
        count
    };
    Kind kind = Kind::uplink;
    std::size_t director = 0;
    friend auto operator<=>(const Fault&, const Fault&) = default;
};

// Returns words such as "uplink of d0".
[[nodiscard]] std::string name_of(const Fault& fault);

class Site {
public:
    static constexpr std::size_t kServers = 3;  // the first two are the large service, and the last is the small one
    enum class Network : std::uint8_t { clients, second };

    Site(Random& random, std::size_t directors, bool has_witness);

    [[nodiscard]] std::string describe() const;
    [[nodiscard]] bool has(Fault::Kind kind, std::size_t director) const { return faults.contains({kind, director}); }

    // Returns whether the fault means anything in this site.
    [[nodiscard]] bool allows(Fault::Kind kind) const;

    // Returns whether a packet of one director arrives at the other.
    [[nodiscard]] bool passes(std::size_t from, std::size_t to, Network network) const;

    // These need both directions.
    [[nodiscard]] bool reaches_clients(std::size_t director) const;  // at least those on the link
    [[nodiscard]] bool reaches_server(std::size_t director, std::size_t server) const;
    [[nodiscard]] bool reaches_etcd(std::size_t director) const;

    // Returns whether both run, and a network joins them in both directions.
    [[nodiscard]] bool are_linked(std::size_t one, std::size_t other) const;

    // Returns whether each of the two gets the other's words: directly, through a third one, or through etcd.
    [[nodiscard]] bool can_talk(std::size_t one, std::size_t other) const;

    // Returns whether it can talk with no other director.
    [[nodiscard]] bool is_alone(std::size_t director) const;

    // Returns whether it can know that it serves nobody: no packet of another director arrives, and the gateway is silent.
    [[nodiscard]] bool is_isolated(std::size_t director) const;

    // Returns whether its adverts arrive at the other one, or its election states do through the third one.
    [[nodiscard]] bool is_known_to(std::size_t director, std::size_t other) const;

    // Returns whether a network joins it with each other director, and they all run.
    [[nodiscard]] bool is_linked_to_all(std::size_t director) const;

    // Returns whether lvsd runs there, and neither the operator nor the witness forbids it to hold the address.
    [[nodiscard]] bool may_hold(std::size_t director) const;

    // Returns for how many of the two services the director reaches both the clients and a server.
    [[nodiscard]] int services_of(std::size_t director) const;

    [[nodiscard]] bool is_on_second_network(std::size_t server) const { return server_racks_.at(server) == kSecond; }

    const std::size_t directors;
    const bool has_witness, has_second_network, has_gateway, is_etcd_routed, is_cloud, preempts;
    const bool has_clients_on_link;  // always without a gateway; otherwise most clients are still behind that
    std::set<Fault> faults;

private:
    static constexpr std::size_t kCore = 0, kSecond = 3;  // the racks are 1 and 2

    [[nodiscard]] bool runs(std::size_t director) const;
    [[nodiscard]] bool sends(std::size_t director) const;
    [[nodiscard]] bool receives(std::size_t director) const;
    [[nodiscard]] bool has_uplink(std::size_t rack) const;
    [[nodiscard]] bool are_joined(std::size_t rack, std::size_t other) const;
    [[nodiscard]] bool reaches_rack(std::size_t director, std::size_t rack) const;
    [[nodiscard]] bool has_between(Fault::Kind kind, std::size_t one, std::size_t other) const;

    std::vector<std::size_t> racks_;  // by director
    std::array<std::size_t, kServers> server_racks_{};
};

}  // namespace lvs::sim
