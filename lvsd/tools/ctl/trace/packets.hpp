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
    void add(const CapturedPacket& captured);
    [[nodiscard]] std::string verdict() const;
    [[nodiscard]] std::string text(const View& view) const;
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
// start, and drops root permanently before it reads a packet. In capture.cpp.
[[nodiscard]] Result<void> capture(const IpAddress& address, Duration time,
                                   const std::function<void(const CapturedPacket&)>& each);

}  // namespace lvs::ctl
