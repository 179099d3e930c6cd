// SPDX-License-Identifier: GPL-2.0-or-later
//
// Makes the sockets that need privileges: with a mark, bound to a device, or for ICMP. The daemon makes one for each
// run when a worker asks for it. Nothing here blocks. The worker does everything that needs no privilege: it binds to
// the source address, connects, and sets the ICMP filter. Until then an ICMP socket receives nothing.
#pragma once

#include "checkers/checkers.hpp"
#include "lvsd/base/io/fd.hpp"

namespace lvs::checkers {

// The source address that the routing table gives for `target`. For an address of this host, it is `target` itself.
// Absent: there is no route, or no socket can be made.
[[nodiscard]] std::optional<IpAddress> source_towards(const IpAddress& target);

// Returns a non-blocking socket for one run, with the mark and the device of the check. It is not connected yet.
// The error has the errno of the system call that failed.
[[nodiscard]] Result<Fd> make_socket(const CheckSpec& spec, Transport transport);

}  // namespace lvs::checkers
