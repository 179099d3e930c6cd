// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/services/silent_servers.hpp"

#include <utility>

#include "lvsd/proxy/member.hpp"

namespace lvs::director {
namespace {

constexpr std::uint64_t kEnoughConnections = 5;
constexpr Duration kLastingSilence = std::chrono::seconds(8);
constexpr Duration kSilenceIsForgotten = std::chrono::minutes(1);

}  // namespace

void SilentServers::update(Time now, const engine::ServiceStatus& status, const HungServers::Totals& total_of) {
    const auto whole = total_of(proxy::kWholeService).flow;
    const bool is_idle = std::exchange(seen_, whole) == whole;
    if (is_idle && !stall_) return;

    auto former = std::exchange(servers_, {});
    stall_.reset();
    if (status.late != engine::Late::no) return;

    for (const auto& each : status.servers) {
        const auto flow = total_of(proxy::stats_key(each.address)).flow;
        if (each.effective_weight == 0 || flow.opened == 0) continue;

        // A server that comes into use can have the counts of an earlier time.
        const auto known = former.find(each.address);
        auto& server = servers_[each.address] = known != former.end() ? known->second : Server{flow, std::nullopt};
        read_counters(now, server, flow);
    }

    for (const auto& [address, server] : servers_) {
        if (!server.silence || !is_stall(*server.silence)) continue;

        stall_ = {.packet = model::Stall::Packet::response, .clients = server.silence->connections, .server = address};
        return;
    }
}

void SilentServers::read_counters(Time now, Server& server, const proxy::Flow& flow) {
    const auto before = std::exchange(server.seen, flow);
    auto& silence = server.silence;
    if (silence && now - silence->last_data >= kSilenceIsForgotten) silence.reset();

    if (flow.out_bytes != before.out_bytes) {
        last_answer_ = now;
        silence.reset();
    } else if (flow.in_bytes > before.in_bytes) {
        if (!silence) silence = {.first_data = now};
        silence->last_data = now;
        silence->connections += flow.opened - before.opened;
    }
}

// Servers that answer nobody may be meant to, like those of syslog.
bool SilentServers::is_stall(const Silence& silence) const {
    const bool has_lasted = silence.last_data - silence.first_data >= kLastingSilence;
    const bool others_answer = last_answer_ - silence.first_data >= kLastingSilence;
    return has_lasted && others_answer && silence.connections >= kEnoughConnections;
}

}  // namespace lvs::director
