// SPDX-License-Identifier: GPL-2.0-or-later
//
// The datagrams between lvsd and lvsd-witness. An attacker may control lvsd-witness, so the decoder checks every value.
#pragma once

#include <algorithm>
#include <memory>
#include <variant>

#include "lvsd/base/codec.hpp"
#include "lvsd/base/printable.hpp"
#include "lvsd/config/model/witness.hpp"
#include "lvsd/failover/witness/exchange.hpp"

namespace lvs::witness::wire {

inline constexpr std::size_t kMaxText = 500;  // bytes of a name or a reason
inline constexpr std::size_t kMaxStates =
    2048;  // bytes of one entry of Record::election_states; a valid one is shorter
inline constexpr std::chrono::seconds kLongestTtl{3600};  // in a record; a director writes at most two minutes

// Returns the first kMaxText bytes of `text`, with '?' for each byte that is not printable ASCII.
[[nodiscard]] inline std::string printable(std::string_view text) {
    return lvs::printable(text, kMaxText);
}

struct Host {  // the result of a lookup
    std::string name;
    Addresses addresses;
};
struct Leave {  // deletes the key; nothing answers
    KeyId own;
};
using Command = std::variant<model::Witness, Host, Request, Leave>;  // the settings come first, and only once

struct Done {
    std::uint64_t serial = 0;
    View view;
};
struct Failed {
    std::uint64_t serial = 0;
    std::string reason;
};
using Report = std::variant<Done, Failed>;

struct Rules {
    using Count = std::uint32_t;

    // Returns whether the reason is printable ASCII of at most kMaxText bytes.
    static bool validate(const Failed& failed) { return failed.reason == printable(failed.reason); }

    // Returns whether the obstacle and each record's name are printable ASCII of at most kMaxText bytes, and each ttl
    // is at most kLongestTtl.
    static bool validate(const View& view) {
        const auto is_valid = [](const Record& each) {
            return each.name == printable(each.name) && each.ttl >= Duration::zero() && each.ttl <= kLongestTtl;
        };
        return view.obstacle == printable(view.obstacle) && std::ranges::all_of(view.records, is_valid);
    }

    static void write(WireWriter& out, const Addresses& addresses) {
        out.number(static_cast<Count>(addresses.size()));
        for (const auto& each : addresses)
            out.address(each);
    }

    // Adds the addresses that write() has encoded. It stops when `in` fails, which the caller must check.
    static void read(WireReader& in, Addresses& addresses) {
        for (auto left = in.number<Count>(); left > 0 && in.ok(); --left)
            addresses.insert(in.address());
    }
};
using Protocol = WorkerProtocol<Command, Report, Rules>;

}  // namespace lvs::witness::wire
