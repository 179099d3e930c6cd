// SPDX-License-Identifier: GPL-2.0-or-later
//
// The replication link as the pure code sees it: connections that carry whole messages in order. Both ends of a
// connection have proved that they know the same secret. io/link_client.hpp provides them.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/cluster/replication/link_addresses.hpp"

namespace lvs::cluster {

// The dialling side chooses odd numbers; accepted connections get even ones.
using ConnectionId = std::uint64_t;

inline constexpr std::size_t kSecretSize = 32;
inline constexpr std::size_t kMaxMessage = 256U << 20U;  // bytes

struct LinkSettings {
    std::uint16_t port = 0;                            // TCP; 0: accept nothing
    std::vector<std::string> secrets;                  // another director may use any of these
    std::shared_ptr<const ClientAddresses> clients{};  // not null for the driver; shared, because it can be large
    friend bool operator==(const LinkSettings&, const LinkSettings&) = default;
};

struct Dial {  // answered by Opened or Closed
    ConnectionId connection = 0;
    Endpoint to;
    std::string interface;  // for a link-local address
    std::string secret;
};
struct Send {
    ConnectionId connection = 0;
    std::string bytes;
};
struct Close {  // unsent messages are lost, and no Closed follows
    ConnectionId connection = 0;
};
using LinkCommand = std::variant<Dial, Send, Close>;

struct Opened {
    ConnectionId connection = 0;
    IpAddress address;  // the other end's
    std::string secret;
};
struct Received {
    ConnectionId connection = 0;
    std::string bytes;
};
enum class CloseCause : std::uint8_t { other, wrong_secret, same_name, last = same_name };
struct Closed {
    ConnectionId connection = 0;
    std::string why;  // for people: "Connection refused"
    CloseCause cause = CloseCause::other;
};
using LinkEvent = std::variant<Opened, Received, Closed>;

}  // namespace lvs::cluster
