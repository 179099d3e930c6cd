// SPDX-License-Identifier: GPL-2.0-or-later
//
// One exchange with etcd, as lvsd asks lvsd-witness for it. Each director has one key below the cluster's prefix. The
// key is attached to an etcd lease, and its value names the virtual addresses that the director has locked.
#pragma once

#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::witness {

using Addresses = std::set<IpAddress>;
using HostAddresses = std::map<std::string, Addresses>;  // by host name
using DirectorId = std::uint64_t;
using LeaseId = std::int64_t;  // chosen by etcd; 0: none

struct Record {  // the key of one director
    DirectorId director = 0;
    std::string name{};
    Addresses addresses{};
    LeaseId lease = 0;
    std::vector<std::string>
        stances{};  // sealed messages of the cluster link, while that fails; etcd only passes them on
    friend bool operator==(const Record&, const Record&) = default;
};

// Two steps, in this order:
//   1. Keep `lease` alive. If it is 0 or has expired, have a new one granted with `ttl`.
//   2. In one linearizable transaction: write `put` with that lease, unless a key below the prefix was written after
//      `revision`; then read all keys below the prefix.
struct Request {
    std::uint64_t serial = 0;
    LeaseId lease = 0;
    Duration ttl{};  // whole seconds
    std::optional<Record> put{};
    std::int64_t revision = 0;
};

struct View {
    LeaseId lease = 0;
    Duration ttl{};  // as etcd has granted it
    bool has_put = false;
    std::int64_t revision = 0;
    std::vector<Record> records{};
    bool is_full = false;       // etcd renews leases and answers reads, but would refuse a write
    bool is_read_only = false;  // the same, because the user lacks the permission
};

// The driver answers each Request once, within kTimeout. A request that has failed may still take effect later.
inline constexpr Duration kTimeout = std::chrono::milliseconds(1500);
struct Answer {
    std::uint64_t serial = 0;
    std::expected<View, std::string> view;  // or "https://192.0.2.9:2379: Connection refused"
};

}  // namespace lvs::witness
