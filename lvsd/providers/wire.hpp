// SPDX-License-Identifier: GPL-2.0-or-later
//
// The messages between lvsd and lvsd-provider. An attacker may control lvsd-provider, so the decoder checks every value,
// and Requests (requests.hpp) checks every answer.
#pragma once

#include <variant>
#include <vector>

#include "lvsd/base/codec.hpp"
#include "lvsd/base/printable.hpp"
#include "lvsd/providers/listing.hpp"

namespace lvs::providers::wire {

inline constexpr std::size_t kMaxProblem = 500;       // bytes
inline constexpr std::size_t kServersPerPiece = 256;  // they fit into a report also with the longest host names

struct Providers {  // replaces all providers; one that is unchanged is not disturbed
    std::vector<model::Provider> all;
};
struct Watch {  // asks for an answer of this round, and for another one after each change
    model::ListId id;
    std::uint32_t round = 0;
};
struct Forget {
    model::ListId id;
};
using Command = std::variant<Providers, Watch, Forget>;

// An answer with the next of its servers. The pieces of one answer follow each other directly.
struct Piece {
    model::ListAnswer answer;
    bool is_last = true;
};
using Report = std::variant<Piece>;

// Cuts the answer into at least one piece, and makes its problem printable.
[[nodiscard]] std::vector<Piece> pieces_of(const Watch& watch, const Listing& listing);

struct Rules {
    using Count = std::uint32_t;

    static bool validate(Family family) { return family == Family::ipv4 || family == Family::ipv6; }
    static bool validate(model::ProviderKind kind) { return kind <= model::ProviderKind::kubernetes; }

    // Returns whether the problem is printable ASCII of at most kMaxProblem bytes, and explains what is missing. The
    // unresolved hosts must be few, and those of SRV records.
    static bool validate(const model::ListAnswer& answer) {
        if (answer.unresolved_hosts.size() > (answer.id.is_srv ? kMaxUnresolvedHosts : 0)) return false;

        const bool is_complete = answer.servers && answer.unresolved_hosts.empty();
        return answer.problem == printable(answer.problem, kMaxProblem) && (is_complete || !answer.problem.empty());
    }
};
using Protocol = WorkerProtocol<Command, Report, Rules>;

}  // namespace lvs::providers::wire

extern template struct lvs::WorkerProtocol<lvs::providers::wire::Command, lvs::providers::wire::Report,
                                           lvs::providers::wire::Rules>;
