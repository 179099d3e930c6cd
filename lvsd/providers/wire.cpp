// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/wire.hpp"

template struct lvs::WorkerProtocol<lvs::providers::wire::Command, lvs::providers::wire::Report,
                                    lvs::providers::wire::Rules>;

namespace lvs::providers::wire {

std::vector<Piece> pieces_of(const Watch& watch, const Listing& listing) {
    model::ListAnswer answer{.id = watch.id, .round = watch.round, .problem = printable(listing.problem, kMaxProblem)};
    if (!listing.servers) return {Piece{answer}};

    answer.unresolved_hosts = listing.unresolved_hosts;
    std::vector<Piece> pieces;
    std::span rest = *listing.servers;
    do {
        const auto part = rest.first(std::min(rest.size(), kServersPerPiece));
        rest = rest.subspan(part.size());
        answer.servers.emplace(part.begin(), part.end());
        pieces.push_back({.answer = answer, .is_last = rest.empty()});
    } while (!rest.empty());
    return pieces;
}

}  // namespace lvs::providers::wire
