// SPDX-License-Identifier: GPL-2.0-or-later
//
// Follows the flows of one sample. With direct routing no response passes the director, so TCP is judged by the client's
// packets alone: a client repeats what has not arrived, and reports the holes in a response.
// Pure. Only lvsd-sampler links it.
#pragma once

#include <map>

#include "lvsd/balancing/flows/flow.hpp"
#include "lvsd/balancing/flows/packet.hpp"

namespace lvs::flows {

class FlowTable {
public:
    FlowTable(Time begin, const Request& request);

    // Takes a packet that has come for this host. It ignores one for no target, and a TCP flow whose SYN it has not seen.
    void on_received(Time now, const Packet& packet);

    // Takes a packet that this host has sent. Only the answers of UDP count.
    void on_sent(const Packet& packet);

    // Takes a packet that parse_packet() has refused. It only uses up the budget.
    void on_other() { ++packets_; }

    // Returns true once it has taken kMaxPackets.
    [[nodiscard]] bool is_full() const { return packets_ >= kMaxPackets; }

    // Returns the flows that are old enough to be judged at `now`.
    [[nodiscard]] Sample sample(Time now) const;

private:
    struct Repeated {  // a packet that the client has sent more than once
        std::uint32_t sequence = 0;
        Size size = kOpening;
        int times = 0;
        Time last{};
    };
    struct Hole {  // a part of the response that the client lacks
        Size size = kSmall;
        Time since{};
    };
    struct State {
        Time begin{};
        std::uint32_t next_sequence = 0;
        std::uint32_t first_acknowledgment = 0, acknowledgment = 0;
        std::uint16_t mss = UINT16_MAX;
        bool is_open = false;  // the handshake is complete, or a datagram has got an answer
        bool is_aborted = false;
        bool has_repeated =
            false;  // then nothing shows that its data has arrived: the server may answer with a timeout
        std::optional<Time> requested{}, ended{};  // when the client has sent its first data, and its FIN or reset
        Size largest = kOpening;
        Time largest_since{};
        Repeated repeated{};
        std::optional<Hole> hole{};
    };
    struct Key {  // as in Flow
        std::uint16_t target = 0, port = 0;
        Endpoint client{};
        friend auto operator<=>(const Key&, const Key&) = default;
    };

    [[nodiscard]] std::optional<std::uint16_t> count(const Target& target);
    static void on_segment(Time now, const Packet& packet, State& state);
    static void follow_response(Time now, const Packet& packet, State& state);
    static void judge_response(Time now, const State& state, Flow& flow);
    [[nodiscard]] std::optional<Flow> judge(Time now, const Key& key, const State& state) const;

    Time begin_;
    std::vector<Request::Entry> targets_;
    std::map<Target, std::uint16_t> positions_;
    std::vector<std::uint32_t> counts_;
    std::size_t packets_ = 0;
    std::map<Key, State> flows_;
};

}  // namespace lvs::flows
