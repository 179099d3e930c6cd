// SPDX-License-Identifier: GPL-2.0-or-later
//
// The datagrams between lvsd and lvsd-link. Here Send and Received carry pieces of a connection's byte stream; lvsd
// finds the messages in it.
#pragma once

#include "lvsd/base/codec.hpp"
#include "lvsd/cluster/replication/link.hpp"

namespace lvs::cluster::wire {

inline constexpr std::size_t kMaxPiece = 60'000;

struct Accept {  // closes the listening sockets
    std::vector<std::string> secrets;
};
struct Listen {};  // one more listening socket comes with it
struct Connect {
    ConnectionId connection = 0;
    Endpoint to;
    std::uint32_t interface = 0;  // its index
    std::string secret;
};
using ToLink = std::variant<Accept, Connect, Send, Close, Listen>;

using FromLink = std::variant<Opened, Received, Closed>;

struct Rules {
    using Count = std::uint16_t;
    static bool validate(CloseCause cause) { return cause <= CloseCause::last; }
};
using Protocol = WorkerProtocol<ToLink, FromLink, Rules>;

}  // namespace lvs::cluster::wire
