// SPDX-License-Identifier: GPL-2.0-or-later
//
// One exchange with etcd, as lvsd asks lvsd-witness for it. Each run of lvsd has one key below the prefix. etcd is only
// a register with compare-and-swap: no key has a lease of etcd, and nothing depends on etcd's clock.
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
using Revision = std::int64_t;  // etcd counts all writes; 0: none

struct KeyId {
    DirectorId director = 0;
    std::uint64_t run = 0;  // tells the runs of lvsd apart, and an exact copy of the machine from its original
    friend auto operator<=>(const KeyId&, const KeyId&) = default;
};

// One key with its value. lease.hpp has the rules.
struct Record {
    KeyId id{};
    std::string name{};
    Addresses addresses{};
    Duration ttl{};  // whole seconds
    std::vector<KeyId> challenges{};

    // Two keys are of one cluster if they have one of these numbers in common, or if either has none.
    std::vector<std::uint64_t> cluster{};
    bool is_clone = false;  // a copy of a member's machine, which has not joined

    // Sealed messages of the cluster link, while that fails.
    std::vector<std::string> election_states{};

    Revision revision = 0;  // its last write; in a request, the write that it replaces
    friend bool operator==(const Record&, const Record&) = default;
};

// One linearizable transaction. It writes `put` and deletes the keys `removed`, unless the key of `put` has another
// revision by now, or any key was written after `revision`. Then it reads all keys. Without `put` it only reads.
struct Request {
    std::uint64_t serial = 0;
    KeyId own{};
    std::optional<Record> put{};
    std::vector<KeyId> removed{};
    Revision revision = 0;
};

struct View {
    bool has_put = false;  // false: the write may still take effect, through another member of etcd
    Revision revision = 0;
    std::vector<Record> records{};
    std::string obstacle{};  // why etcd answers reads but refuses writes, for the operator; empty: it takes them
};

// The driver answers each Request once, within kTimeout. A request that has failed may still take effect later.
inline constexpr Duration kTimeout = std::chrono::milliseconds(1500);
struct Answer {
    std::uint64_t serial = 0;
    std::expected<View, std::string> view;  // or "https://192.0.2.9:2379: Connection refused"
};

// The result of a trial of the witness on a new connection.
struct Tried {
    enum class Purpose : std::uint8_t { plan, routine };
    Purpose purpose = Purpose::plan;
    std::string failure{};  // empty: a director could get the lease
};

}  // namespace lvs::witness
