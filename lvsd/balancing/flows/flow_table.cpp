// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/flows/flow_table.hpp"

#include <algorithm>

namespace lvs::flows {
namespace {

using namespace std::chrono_literals;

// No TCP repeats a packet sooner. A closer copy is the same packet on a second interface, such as a VLAN, or comes from
// a scanner.
constexpr Duration kSoonestSyn = 500ms, kSoonestSegment = 90ms;

// After this time a client has repeated a lost segment, and a query has got its answer.
constexpr Duration kPatience = 1500ms;
constexpr Duration kLongestHandshake = 500ms;
constexpr Duration kSlowestResponse = 6s;

// One repetition of a segment is usual: it probes for a loss at the tail (RFC 8985).
constexpr int kStallingRepeats = 2;

Size size_of(std::uint32_t length, std::uint16_t mss) {
    constexpr std::uint32_t kStep = 32;  // so that TCP options make no difference
    const auto bytes = std::min<std::uint32_t>(length, mss);
    return bytes < kLarge ? kSmall : static_cast<Size>(bytes / kStep * kStep);
}

}  // namespace

FlowTable::FlowTable(Time begin, const Request& request)
    : begin_(begin), targets_(request.targets), counts_(targets_.size()) {
    for (const auto& entry : targets_)
        positions_.emplace(entry.target, static_cast<std::uint16_t>(positions_.size()));
}

// Counts a packet. Returns the position of its target, if it has one.
std::optional<std::uint16_t> FlowTable::count(const Target& target) {
    ++packets_;
    auto found = positions_.find(target);
    if (found == positions_.end()) found = positions_.find({{target.address.address, 0}, target.is_udp});
    if (found == positions_.end()) return std::nullopt;

    ++counts_[found->second];
    return found->second;
}

void FlowTable::on_received(Time now, const Packet& packet) {
    const auto target = count({packet.destination, packet.is_udp});
    if (!target) return;

    const Key key{*target, packet.destination.port, packet.source};
    const auto found = flows_.find(key);
    if (found != flows_.end()) {
        if (!packet.is_udp) on_segment(now, packet, found->second);
    } else if (packet.is_udp || (packet.is_syn && !packet.is_ack)) {
        flows_[key] = {.begin = now,
                       .next_sequence = packet.sequence + 1,
                       .mss = packet.mss.value_or(UINT16_MAX),
                       .repeated = {.sequence = packet.sequence, .last = now}};
    }
}

void FlowTable::on_sent(const Packet& packet) {
    const auto target = count({packet.source, packet.is_udp});
    const auto found = target ? flows_.find({*target, packet.source.port, packet.destination}) : flows_.end();
    if (found != flows_.end() && packet.is_udp) found->second.is_open = true;
}

void FlowTable::on_segment(Time now, const Packet& packet, State& state) {
    auto& repeated = state.repeated;
    if ((packet.is_fin || packet.is_reset) && !state.ended) state.ended = now;
    if (packet.is_reset) {
        state.is_aborted = true;
        return;
    }
    if (packet.is_syn) {
        // Every TCP names its MSS, and the fast scanners do not.
        const bool is_again = packet.sequence == repeated.sequence && now - repeated.last >= kSoonestSyn;
        if (is_again && packet.mss && !state.is_open) repeated.times = kStallingRepeats;
        return;
    }

    // A client that waits for a lost packet neither sends new data nor gets any. A keepalive can have one old byte.
    const bool has_data = packet.length > 1;
    const bool has_new_data = has_data && !is_before(packet.sequence, state.next_sequence);
    if (!state.is_open || has_new_data || packet.acknowledgment != state.acknowledgment) repeated = {};
    follow_response(now, packet, state);
    state.is_open = true;
    if (!has_data) return;

    const auto size = size_of(packet.length, state.mss);
    if (!state.requested) state.requested = now;
    if (has_new_data) {
        state.next_sequence = packet.sequence + packet.length;
        repeated = {.sequence = packet.sequence, .size = size, .last = now};
        if (size > state.largest) state.largest_since = now;
        state.largest = std::max(state.largest, size);
    } else if (now - repeated.last >= kSoonestSegment) {
        const int times = packet.sequence == repeated.sequence ? repeated.times + 1 : 1;
        repeated = {.sequence = packet.sequence, .size = size, .times = times, .last = now};
        state.has_repeated = true;
    }
}

// The client acknowledges the response. If it has got a later part of it, a SACK block shows the hole before that part.
void FlowTable::follow_response(Time now, const Packet& packet, State& state) {
    // A server that only closes after the client has given up has not responded.
    const bool acknowledges_fin = packet.acknowledgment == state.first_acknowledgment + 1;
    if (state.ended && !packet.is_fin && acknowledges_fin) return;

    if (!state.is_open) state.first_acknowledgment = packet.acknowledgment;
    if (packet.acknowledgment != state.acknowledgment) state.hole.reset();
    state.acknowledgment = packet.acknowledgment;

    if (!packet.sacked || !is_before(packet.acknowledgment, *packet.sacked)) return;
    const auto since = state.hole ? state.hole->since : now;
    state.hole = {size_of(*packet.sacked - packet.acknowledgment, state.mss), since};
}

void FlowTable::judge_response(Time now, const State& state, Flow& flow) {
    if (state.hole) {
        if (now - state.hole->since >= kPatience) flow.response.stalled = state.hole->size;
        return;
    }

    // A single byte may be the server's FIN.
    const auto bytes = state.acknowledgment - state.first_acknowledgment;
    if (bytes > 1) flow.response.passed = size_of(bytes, state.mss);
    if (bytes != 0 || !state.requested || state.has_repeated) return;

    const auto waited = state.ended.value_or(now) - *state.requested;
    if (waited < kPatience) return;
    flow.silence = state.ended || waited >= kSlowestResponse ? Silence::unanswered : Silence::late;
}

std::optional<Flow> FlowTable::judge(Time now, const Key& key, const State& state) const {
    Flow flow{.target = key.target, .port = key.port, .client = key.client, .age = now - state.begin};

    if (targets_[flow.target].target.is_udp) {
        if (state.is_open) {
            flow.request.passed = kOpening;
            flow.response.passed = kOpening;
            return flow;
        }
        flow.silence = Silence::unanswered;
        return flow.age >= kPatience ? std::optional(flow) : std::nullopt;
    }

    if (state.repeated.times >= kStallingRepeats) flow.request.stalled = state.repeated.size;
    if (state.is_open) {
        const bool has_arrived = !state.has_repeated && now - state.largest_since >= kPatience;
        flow.request.passed = has_arrived ? state.largest : kOpening;
        judge_response(now, state, flow);
        return flow;
    }

    // A scanner answers the server's SYN with a reset. So the server has answered, but no client was served.
    if (state.is_aborted || flow.age < kLongestHandshake) return std::nullopt;
    return flow;
}

Sample FlowTable::sample(Time now) const {
    Sample sample{.packets = counts_, .length = now - begin_};
    for (const auto& [key, state] : flows_)
        if (const auto flow = judge(now, key, state)) sample.flows.push_back(*flow);

    std::ranges::sort(sample.flows, {}, &Flow::age);
    return sample;
}

}  // namespace lvs::flows
