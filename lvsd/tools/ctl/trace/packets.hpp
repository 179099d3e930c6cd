// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl trace --watch: counts the packets of one client where they enter and leave the director, and says where
// they end. Private to lvs_ctl.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <span>

#include "lvsd/tools/ctl/trace/trace.hpp"

namespace lvs::ctl {

struct CapturedPacket {
    bool is_leaving = false;
    std::string interface;
    std::span<const std::uint8_t> bytes;  // from the IP header on; can be cut anywhere
};

// Counts the packets between one client and one service, and says in verdict() where they end. Pure.
class PacketTrace {
public:
    PacketTrace(Client client, status::Service service) : client_(client), service_(std::move(service)) {}

    // Counts a packet between the client and the service or its servers, also in a tunnel. It ignores any other packet.
    void add(const CapturedPacket& captured);

    // Returns sentences that say where the packets end, and what to check. It is never empty, even without packets.
    [[nodiscard]] std::string verdict() const;

    // Returns one line for each count, followed by verdict().
    [[nodiscard]] std::string text(const View& view) const;

    // Returns one line of JSON with the members `seen` (the counts) and `verdict`.
    [[nodiscard]] std::string json() const;

private:
    enum class Leg : std::uint8_t { from_client, to_server, from_server, to_client };
    [[nodiscard]] bool has(Leg leg) const;
    [[nodiscard]] bool is_client(const Endpoint& end) const;
    [[nodiscard]] bool is_service(const Endpoint& end) const;
    [[nodiscard]] bool is_server(const Endpoint& end) const;

    Client client_;
    status::Service service_;
    std::map<std::pair<Leg, std::string>, std::uint64_t> counts_;  // by leg and description
    bool has_opened_ = false, has_gone_on_ = false;                // TCP: the client sent a SYN, and something else
    std::set<std::uint16_t> balanced_;                             // ports of the client that were seen leaving
    bool was_reset_ = false, is_nat_ = false;
};

// For the duration `time`, calls `each` with the headers of every packet that contains `address`. Needs CAP_NET_RAW to
// start, and drops root permanently before it reads a packet. In capture.cpp. It blocks, and fails with the errno only
// if it cannot start.
[[nodiscard]] Result<void> capture(const IpAddress& address, Duration time,
                                   const std::function<void(const CapturedPacket&)>& each);

}  // namespace lvs::ctl
