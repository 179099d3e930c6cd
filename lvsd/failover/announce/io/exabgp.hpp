// SPDX-License-Identifier: GPL-2.0-or-later
//
// The entry point of `lvsd --exabgp`.
#pragma once

#include <cstdint>

namespace lvs::announce {

// Prints ExaBGP's commands for the routes in `table`, until the standard input ends. Then it returns the exit status 0.
// If it cannot read the routes or write a command, it prints the error and returns 1.
[[nodiscard]] int run_exabgp(std::uint32_t table);

}  // namespace lvs::announce
