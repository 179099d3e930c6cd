// SPDX-License-Identifier: GPL-2.0-or-later
//
// The messages with which directors that have a witness decide who holds an address. lvsd/failover/witness/promises.hpp
// has the rules.
#pragma once

#include <cstdint>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::heartbeat {

// If two directors want an address, the one with the lower standing gives way.
enum class Standing : std::uint8_t { candidate, leased, forced, serving };

struct Vote {
    enum class Kind : std::uint8_t {
        request,  // asks for a promise
        promise,  // answers it
        release,  // the sender has stopped and holds no address; this is its final bye
        waiver,   // the sender does not hold the addresses, and forgets the promises for its requests up to `stamp`
    };
    Kind kind = Kind::request;
    Duration stamp{};  // when the request for the promise was sent, by the clock of its sender
    Standing standing = Standing::candidate;
    std::vector<IpAddress> addresses{};
    std::vector<std::uint64_t> directors{};  // the others that its sender knows
    bool reaches_witness = false;            // in a request: etcd answers its sender
    friend bool operator==(const Vote&, const Vote&) = default;
};

struct Ballot {
    std::uint64_t director = 0;  // Report::id of the sender; on the way out, that of the receiver, or 0 for all
    Vote vote{};
};

}  // namespace lvs::heartbeat
