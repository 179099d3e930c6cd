// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/protocol.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/base/wire_bytes.hpp"

namespace lvs::framing {
namespace {

constexpr std::uint8_t kMoreFollows = 0;
constexpr std::uint8_t kLastPiece = 1;
constexpr std::uint8_t kHeartbeat = 0xff;  // a report begins with the index of its alternative

}  // namespace

Datagram hello(std::uint64_t version) {
    Datagram datagram;
    WireWriter(datagram).number(version);
    return datagram;
}

Datagram heartbeat() {
    return {kHeartbeat};
}

std::vector<Datagram> pieces(std::span<const std::uint8_t> command, std::size_t at_least) {
    std::vector<Datagram> datagrams;
    while (!command.empty() || datagrams.size() < at_least) {
        const auto piece = command.first(std::min(command.size(), kMaxPiece));
        command = command.subspan(piece.size());

        auto& datagram = datagrams.emplace_back(1, kMoreFollows);
        datagram.insert(datagram.end(), piece.begin(), piece.end());
    }

    datagrams.back().front() = kLastPiece;
    return datagrams;
}

std::optional<Datagram> Reassembler::add(std::span<const std::uint8_t> datagram) {
    command_.insert(command_.end(), datagram.begin() + 1, datagram.end());
    if (datagram.front() != kLastPiece) return std::nullopt;
    return std::exchange(command_, {});
}

}  // namespace lvs::framing
