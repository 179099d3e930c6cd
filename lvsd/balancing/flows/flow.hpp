// SPDX-License-Identifier: GPL-2.0-or-later
//
// A sample of the flows of real clients, and the messages between lvsd and lvsd-sampler:
//
//   Request, with a packet socket -->    <-- Sample, when the time or the budget is used up
//
// A flow is the packets between one port of a client and one address of a service. Anybody can forge them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "lvsd/base/codec.hpp"

namespace lvs::flows {

inline constexpr std::size_t kMaxTargets = 128;   // in one request
inline constexpr std::size_t kMaxPackets = 2048;  // in one sample
inline constexpr std::uint8_t kMaxSparsity = 14;

// An address of a service.
struct Target {
    Endpoint address{};
    bool is_udp = false;  // otherwise TCP
    friend auto operator<=>(const Target&, const Target&) = default;
};

struct Request {
    struct Entry {
        Target target{};
        std::uint8_t sparsity = 0;  // the sample has one of 2^sparsity ports of the clients; up to kMaxSparsity
    };
    std::vector<Entry> targets{};
    std::uint16_t salt = 0;  // chooses those ports
    Duration length{};
};

// The size of a packet, in classes: kOpening, kSmall, and from kLarge on the bytes of data, rounded down. If a packet
// gets through, a smaller one would, too.
using Size = std::uint16_t;
inline constexpr Size kOpening = 0;  // a SYN, or the first datagram of a flow
inline constexpr Size kSmall = 1;    // data that fits every path
inline constexpr Size kLarge = 1216;

// A flow that has neither `passed` nor `stalled` is a lone SYN: the server has refused it, or somebody has forged it.
struct Flow {
    std::uint16_t target = 0;  // a position in Request::targets
    Endpoint client{};
    std::optional<Size> passed{};   // the largest packet that has evidently reached the server
    std::optional<Size> stalled{};  // the packet that the client repeats in vain; with UDP, that has got no answer
};

struct Sample {
    std::vector<Flow> flows{};
    std::vector<std::uint32_t> packets{};  // parallel to Request::targets
    Duration length{};                     // less than requested if the budget was used up
};

struct Rules {
    using Count = std::uint16_t;
    static bool validate(const Sample& sample) {
        const auto has_target = [&sample](const Flow& flow) { return flow.target < sample.packets.size(); };
        return sample.flows.size() <= kMaxPackets && std::ranges::all_of(sample.flows, has_target);
    }
};
using Protocol = WorkerProtocol<std::variant<Request>, std::variant<Sample>, Rules>;

}  // namespace lvs::flows
