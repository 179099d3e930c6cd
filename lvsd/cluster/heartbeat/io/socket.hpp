// SPDX-License-Identifier: GPL-2.0-or-later
//
// A UDP socket of one family that knows on which interface a datagram came in. Private to lvs_heartbeat_io.
#pragma once

#include <array>
#include <set>
#include <span>

#include "lvsd/base/io/fd.hpp"
#include "lvsd/cluster/heartbeat/heartbeat.hpp"
#include "lvsd/cluster/heartbeat/message.hpp"

namespace lvs::heartbeat {

class Socket {
public:
    // Opens a non-blocking socket on this port of all addresses. All its packets have the hop limit 255. Fails with the
    // errno, for example if the port is in use or the machine lacks the family.
    [[nodiscard]] static Result<Socket> open(Family family, std::uint16_t port);

    // Joins the multicast group_of() the family on these interfaces, and leaves it on all others. Ignores errors.
    void join(const std::set<unsigned>& interfaces);
    // `interface` 0: by the routing table. A datagram that cannot be sent is lost: the next report follows soon.
    void send(const IpAddress& to, unsigned interface, std::span<const std::uint8_t> bytes);

    struct Received {
        IpAddress source;
        unsigned interface = 0;
        std::uint8_t hops = 0;
        std::span<const std::uint8_t> bytes;  // valid until the next call; truncated to kMaxMessage + 1
        bool is_multicast = false;
    };
    [[nodiscard]] std::optional<Received> receive();  // nullopt: no datagram is waiting

    [[nodiscard]] int fd() const { return fd_.get(); }

private:
    void set_membership(unsigned interface, bool is_member);

    Fd fd_;
    Family family_ = Family::ipv4;
    std::uint16_t port_ = 0;
    std::set<unsigned> joined_;
    std::array<std::uint8_t, kMaxMessage + 1> buffer_{};
};

}  // namespace lvs::heartbeat
