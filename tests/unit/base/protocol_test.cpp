// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/protocol.hpp"

#include <gtest/gtest.h>

#include <numeric>

namespace lvs::framing {
namespace {

TEST(Framing, ACommandOfAnySizeArrivesWithItsLastPiece) {
    Reassembler reassembler;
    for (const std::size_t size : {std::size_t{1}, kMaxPiece, kMaxPiece + 1, 5 * kMaxPiece - 1}) {
        for (const std::size_t at_least : {1U, 3U}) {
            Datagram command(size);
            std::iota(command.begin(), command.end(), std::uint8_t{0});
            const auto datagrams = pieces(command, at_least);
            EXPECT_GE(datagrams.size(), at_least);

            for (const auto& datagram : datagrams) {
                EXPECT_LE(datagram.size(), kMaxPiece + 1);
                const bool is_last = &datagram == &datagrams.back();
                EXPECT_EQ(reassembler.add(datagram), is_last ? std::optional(command) : std::nullopt);
            }
        }
    }
}

}  // namespace
}  // namespace lvs::framing
