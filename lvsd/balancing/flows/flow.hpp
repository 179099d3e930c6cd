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
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "lvsd/base/codec.hpp"

namespace lvs::flows {

inline constexpr std::size_t kMaxTargets = 128;   // in one request
inline constexpr std::size_t kMaxPackets = 2048;  // in one sample
inline constexpr std::uint8_t kMaxSparsity = 14;

// An address of a service.
struct Target {
    Endpoint address{};   // port 0: every port that is no target of its own
    bool is_udp = false;  // otherwise TCP
    friend auto operator<=>(const Target&, const Target&) = default;
};

using ServiceTarget = std::pair<std::string, Target>;  // with the name of its service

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

// How far one direction of a flow has got.
struct Progress {
    std::optional<Size> passed{};   // the largest packet that has evidently arrived
    std::optional<Size> stalled{};  // the packet that does not arrive
};

// How long a request has been without a byte of response.
enum class Silence : std::uint8_t {
    none,
    late,        // only a longer sample can tell more
    unanswered,  // for six seconds, or until the client gave up; with UDP, for as long as an answer takes
};

// A flow of TCP whose request has neither passed nor stalled is a lone SYN: the server has refused it, or it is forged.
struct Flow {
    std::uint16_t target = 0;  // a position in Request::targets
    std::uint16_t port = 0;    // the service's
    Endpoint client{};
    Progress request{};
    Progress response{};
    Silence silence = Silence::none;
    Duration age{};  // at the end of the sample

    [[nodiscard]] bool has_stalled() const { return request.stalled || response.stalled || silence != Silence::none; }
    [[nodiscard]] bool has_failed() const { return !request.passed || has_stalled(); }
};

struct Sample {
    std::vector<Flow> flows{};             // the youngest first
    std::vector<std::uint32_t> packets{};  // parallel to Request::targets
    Duration length{};                     // less than requested if the budget was used up
};

struct Rules {
    using Count = std::uint16_t;
    static bool validate(Silence silence) { return silence <= Silence::unanswered; }
    static bool validate(const Sample& sample) {
        const auto is_valid = [&sample](const Flow& flow) {
            return flow.target < sample.packets.size() && flow.age >= Duration{} && flow.age <= std::chrono::days(1);
        };
        return sample.flows.size() <= kMaxPackets && std::ranges::all_of(sample.flows, is_valid);
    }
};
using Protocol = WorkerProtocol<std::variant<Request>, std::variant<Sample>, Rules>;

}  // namespace lvs::flows
