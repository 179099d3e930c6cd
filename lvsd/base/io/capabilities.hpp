// SPDX-License-Identifier: GPL-2.0-or-later
//
// The capabilities of this process (capabilities(7)).
#pragma once

#include <linux/capability.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <bitset>
#include <cstdint>
#include <optional>

namespace lvs {

// The index of a capability is its number, such as CAP_NET_ADMIN.
using Capabilities = std::bitset<64>;

// Returns the effective set, or nothing if a filter forbids capget(2).
[[nodiscard]] inline std::optional<Capabilities> effective_capabilities() {
    __user_cap_header_struct header{.version = _LINUX_CAPABILITY_VERSION_3, .pid = 0};
    std::array<__user_cap_data_struct, 2> sets{};
    if (::syscall(SYS_capget, &header, sets.data()) != 0) return std::nullopt;

    return Capabilities(std::uint64_t{sets[1].effective} << 32U | sets[0].effective);
}

}  // namespace lvs
