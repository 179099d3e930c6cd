// SPDX-License-Identifier: GPL-2.0-or-later
//
// The clients of `lvsctl block`, as the workers see them. The table is in the SharedMemory, so the workers from before
// a restart obey, too. lvsd writes the copy that is not in use and then switches, so a reader never waits for it. Pure.
#pragma once

#include <array>
#include <atomic>
#include <span>

#include "lvsd/base/base.hpp"

namespace lvs::proxy {

class BlockTable {
public:
    static constexpr std::size_t kCapacity = 32768;

    // Replaces the blocked networks. They must be sorted, and none may contain another. Networks beyond kCapacity are
    // left out.
    void write(std::span<const Prefix> networks);

    // Returns true if the address is in a blocked network.
    [[nodiscard]] bool contains(const IpAddress& client) const { return generation_ != 0 && search(client); }

    [[nodiscard]] std::uint64_t generation() const { return generation_; }  // rises with every change

private:
    struct Copy {
        std::atomic<std::uint64_t> count;
        std::array<Prefix, kCapacity> networks;
    };
    [[nodiscard]] bool search(const IpAddress& client) const;

    std::atomic<std::uint64_t> generation_;  // its last bit chooses the copy
    std::array<Copy, 2> copies_;
};
static_assert(sizeof(Prefix) == 18, "another layout needs another SharedMemory::kFormat");

}  // namespace lvs::proxy
