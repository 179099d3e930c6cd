// SPDX-License-Identifier: GPL-2.0-or-later
//
// The effect that FlowDriver performs, and its answer.
#pragma once

#include <map>
#include <utility>
#include <variant>

#include "lvsd/balancing/flows/flow.hpp"

namespace lvs::director {

// Samples the flows to those targets whose address this host has. FlowsSampled answers; only one runs at a time.
struct SampleFlows {
    flows::Request request;
    bool needs_servers = false;  // find the servers of the flows even if all of them have passed
};

using FlowEffect = std::variant<SampleFlows>;

// The server of each flow that IPVS knows, by key_of().
using FlowServers = std::map<std::pair<flows::Target, Endpoint>, Endpoint>;

// Returns the service's end of a flow, with its real port, and the client's end.
[[nodiscard]] inline FlowServers::key_type key_of(const flows::Request& request, const flows::Flow& flow) {
    auto target = request.targets.at(flow.target).target;
    target.address.port = flow.port;
    return {target, flow.client};
}

struct FlowsSampled {
    flows::Request request{};  // with the targets that were sampled
    flows::Sample sample{};
    FlowServers servers{};
    bool has_failed = false;             // the rest is empty
    std::uint64_t received_packets = 0;  // by all interfaces of this host, while the sample ran
};

}  // namespace lvs::director
