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
    const bool is_idle = std::exchange(flow_, whole) == whole;
    if (is_idle && silent_.empty()) return;

    auto former = std::exchange(servers_, {});
    silent_.clear();
    if (status.late != engine::Late::no) return;

    for (const auto& each : status.servers) {
        const auto counts = total_of(proxy::stats_key(each.address));
        if (each.effective_weight == 0 || counts.flow.opened == 0) continue;

        // A server that comes into use can have the counts of an earlier time.
        servers_.insert(former.extract(each.address));
        auto& server = servers_.try_emplace(each.address, counts.flow, counts.duration.count()).first->second;
        read_counters(now, server, counts);
    }

    for (const auto& [address, server] : servers_)
        if (server.silence && suggests_hang(*server.silence)) silent_[address] = server.silence->connections;
}

void SilentServers::read_counters(Time now, Server& server, const proxy::Counts& counts) {
    const auto before = std::exchange(server.flow, counts.flow);
    const auto answered_before = std::exchange(server.answered, counts.duration.count());
    if (server.answered > answered_before) {
        answers_ += server.answered - answered_before;
        last_answer_ = now;
    }

    auto& silence = server.silence;
    if (silence && now - silence->last_data >= kSilenceIsForgotten) silence.reset();

    if (server.flow.out_bytes != before.out_bytes) {
        silence.reset();
    } else if (server.flow.in_bytes > before.in_bytes) {
        if (!silence) silence = {.first_data = now, .answers_before = answers_};
        silence->last_data = now;
        silence->connections += server.flow.opened - before.opened;
    }
}

// With syslog or long polling, no server answers new connections soon. So a silence counts only if the others do.
bool SilentServers::suggests_hang(const Silence& silence) const {
    const bool has_lasted = silence.last_data - silence.first_data >= kLastingSilence;
    const bool others_answer =
        answers_ - silence.answers_before >= kEnoughConnections && last_answer_ - silence.first_data >= kLastingSilence;
    return has_lasted && others_answer && silence.connections >= kEnoughConnections;
}

}  // namespace lvs::director
