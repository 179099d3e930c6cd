// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/move.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/base/hash.hpp"
#include "lvsd/proxy/shared_memory.hpp"

namespace lvs::proxy {
namespace {

// One word, so a worker never reads half of an entry.
std::uint64_t move_entry(const IpAddress& address, Move::Action action) {
    const auto bytes = address.bytes();
    return hash_of({reinterpret_cast<const char*>(bytes.data()), bytes.size()}) + static_cast<std::uint64_t>(action);
}

}  // namespace

void write_moves(SharedMemory& memory, const Moves& moves) {
    std::size_t count = 0;
    for (const auto& [address, move] : moves)
        if (count < SharedMemory::kMoves) memory.moves.entries[count++] = move_entry(address, move.action);
    memory.moves.count = count;
    ++memory.moves.generation;
}

bool MoveReader::read(const SharedMemory& memory) {
    const std::uint64_t generation = memory.moves.generation;
    if (generation_ == generation) return false;
    generation_ = generation;

    entries_.clear();
    const auto count = std::min<std::size_t>(memory.moves.count, SharedMemory::kMoves);
    for (std::size_t i = 0; i < count; ++i)
        entries_.insert(memory.moves.entries[i]);
    return true;
}

std::optional<Move::Action> MoveReader::action_for(const IpAddress& address) const {
    using enum Move::Action;
    for (const auto action : {reset, drain, drain_tunnels, keep})
        if (entries_.contains(move_entry(address, action))) return action;
    return std::nullopt;
}

}  // namespace lvs::proxy
