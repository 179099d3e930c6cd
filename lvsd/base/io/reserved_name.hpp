// SPDX-License-Identifier: GPL-2.0-or-later
//
// Names that one process of lvsd holds in a network namespace, and that no other user can take away (library
// lvs_netlink).
//
// An abstract socket of unix(7) has the right scope: containers with the host's network share it, although they share
// no file, and it vanishes with its process. But anybody can bind any name. So only the sockets of root and of our own
// user count, and if another user has bound NAME, lvsd listens on NAME/RANDOM.
// sock_diag(7) lists the sockets with their owners.
//
// A kernel without unix_diag has no such list. There lvsd uses only NAME itself.
#pragma once

#include <optional>
#include <string>

#include "lvsd/base/base.hpp"
#include "lvsd/base/io/fd.hpp"
#include "lvsd/base/io/socket_address.hpp"

namespace lvs {

// Returns a non-blocking, listening SOCK_SEQPACKET socket. It holds `name` (at most 80 bytes) until its last copy is
// closed. Fails with address_in_use if the name has a holder.
// Two simultaneous callers can both fail, but not both succeed.
[[nodiscard]] Result<Fd> reserve_name(const std::string& name);

// Returns the address of the socket that holds `name`, if there is one. Another user can have that address a moment
// later, so check a connection to it with is_own_or_root().
[[nodiscard]] std::optional<SocketAddress> find_holder(const std::string& name);

}  // namespace lvs
