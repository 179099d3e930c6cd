// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds the heaviest clients in fixed memory, for `lvsctl clients`. Pure.
//
// Each bucket runs Space-Saving (Metwally et al., "Efficient computation of frequent and top-k elements in data
// streams", 2005): a new client replaces the one with the lowest rank, and inherits that rank. So a client with more
// than a quarter of its bucket's load stays, whatever other addresses come. It inherits no counts, so no count is ever
// too high.
#pragma once

#include <array>
#include <cstdint>
#include <cstring>
#include <span>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/hash.hpp"

namespace lvs::proxy {

// An IPv4 address or the /64 of an IPv6 address, at one service.
struct ClientKey {
    std::uint64_t service = 0;  // service_of() its name, plus 1 for IPv6
    std::uint64_t network = 0;  // the first bytes of the address

    // Returns the hash without its lowest bit, which `service` needs for the family.
    [[nodiscard]] static std::uint64_t service_of(std::uint64_t name_hash) { return name_hash & ~std::uint64_t{1}; }

    [[nodiscard]] static ClientKey of(std::uint64_t name_hash, const IpAddress& client) {
        ClientKey out{service_of(name_hash) + (client.is_v6() ? 1U : 0U)};
        if (client.is_v6())
            std::memcpy(&out.network, client.bytes().data(), 8);
        else
            std::memcpy(&out.network, client.bytes().data(), 4);
        return out;
    }

    // Returns the client as a /32 of IPv4 or a /64 of IPv6.
    [[nodiscard]] Prefix prefix() const;

    friend auto operator<=>(const ClientKey&, const ClientKey&) = default;
};

enum class Rejection : std::uint8_t { none, limited, denied };

struct ClientLoad {
    std::uint64_t connections = 0;  // new ones
    std::uint64_t requests = 0;
    std::uint64_t bytes = 0;    // in both directions
    std::uint64_t limited = 0;  // by `rate_limit` or `max_client_connections`
    std::uint64_t denied = 0;   // by `allow`, `deny` or a block

    void add(const ClientLoad& other) {
        connections += other.connections;
        requests += other.requests;
        bytes += other.bytes;
        limited += other.limited;
        denied += other.denied;
    }

    // Adds 1 to `limited` or to `denied`. Rejection::none changes nothing.
    void add(Rejection rejection) {
        if (rejection != Rejection::none) ++(rejection == Rejection::limited ? limited : denied);
    }

    // Returns the score that ranks a client. A limited client must not be lost among busy ones, and neither must one
    // with few large transfers.
    [[nodiscard]] std::uint64_t weight() const { return connections + requests + 16 * limited + bytes / 65536; }
};

struct ClientEntry {
    ClientKey key{};
    std::uint64_t rank = 0;  // 0: the entry is free
    ClientLoad current{}, previous{};
    std::uint32_t open = 0, next_open = 0;  // connections: at the last count, and so far in the running one
};
using ClientBucket = std::array<ClientEntry, 4>;

// Adds `load` to the entry of this client, and returns that entry. A new client replaces the one with the lowest rank
// in its bucket. `seed` is a secret random number. `buckets` must not be empty.
inline ClientEntry& count_client(std::span<ClientBucket> buckets, std::uint64_t seed, const ClientKey& key,
                                 const ClientLoad& load) {
    auto& bucket = buckets[mixed((key.network ^ seed) + key.service) % buckets.size()];
    auto* found = bucket.data();
    for (auto& entry : bucket) {
        if (entry.key == key) {
            entry.rank += load.weight() + 1;
            entry.current.add(load);
            return entry;
        }
        if (entry.rank < found->rank) found = &entry;
    }

    *found = {key, found->rank + load.weight() + 1, load};
    return *found;
}

struct ClientCount {
    ClientKey key{};
    ClientLoad load{};
    std::uint64_t open = 0;
};

// The clients of one worker in this minute of the monotonic clock and in the one before. Only that worker writes it.
// lvsd reads it without a lock, so it may miss the latest counts.
struct ClientTable {
    static constexpr Duration kPeriod = std::chrono::minutes(1);

    // Returns the length of the time that read() covers.
    [[nodiscard]] static Duration span(Time now) { return kPeriod + now.time_since_epoch() % kPeriod; }

    // Takes over the open connections, and begins a new period if one is due. Call it after `next_open` has got all
    // open connections.
    void on_second(Time now);

    // Appends the counts of each client in both periods. `is_running`: the worker lives, so its connections are open.
    void read(Time now, bool is_running, std::vector<ClientCount>& out) const;

    std::uint64_t period;   // the number of the one in ClientEntry::current
    std::uint64_t is_used;  // 0: nobody needs to read the buckets
    std::array<ClientBucket, 1024> buckets;
};

}  // namespace lvs::proxy
