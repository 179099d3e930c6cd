// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/services/hung_servers.hpp"

#include <algorithm>
#include <numeric>
#include <utility>

#include "lvsd/proxy/member.hpp"

namespace lvs::director {

// A stream with a long body is active, too, but it has had the head of its response.
void HungServers::update(Time now, const engine::ServiceStatus& status, const Totals& total_of) {
    const auto former = std::exchange(servers_, {});
    if (status.late != engine::Late::no || total_of(proxy::kWholeService).active == 0) return;

    for (const auto& server : status.servers)
        if (const auto total = total_of(proxy::stats_key(server.address)); total.active != 0)
            servers_[server.address] = {.opened = total.flow.opened, .waiting = total.active};

    for (std::size_t pool = 0; pool < status.pools.size(); ++pool)
        for (const auto position : status.pool_servers[pool]) {
            const auto found = servers_.find(status.servers[position].address);
            if (found == servers_.end()) continue;
            const auto key = proxy::pool_key(status.config->pools[pool].name);
            const auto total = total_of(proxy::stats_key(key, proxy::stats_key(found->first)));
            found->second.answered += std::reduce(total.responses.begin() + 1, total.responses.end());
            found->second.ended += total.duration.count();
            found->second.opened -= std::min(found->second.opened, total.active);  // uploads that wait for their client
        }

    for (auto& [address, server] : servers_) {
        const auto before = former.find(address);
        const bool is_silent = before != former.end() && before->second.answered == server.answered;
        const auto open = server.opened - std::min(server.opened, server.ended);
        server.earlier = is_silent ? std::min(before->second.earlier, open) : open;
        server.waiting = std::min(server.waiting, open - server.earlier);
        server.since = is_silent && before->second.waiting != 0 ? before->second.since : now;
    }
}

bool HungServers::has_hung_since(Time time, const engine::ServiceStatus& status, std::size_t pool) const {
    constexpr std::uint64_t kEnough = 10;
    std::uint64_t waiting = 0;
    for (const auto position : status.pool_servers[pool]) {
        const auto& server = status.servers[position];
        if (server.effective_weight == 0 || !status.uses(pool, server)) continue;
        const auto found = servers_.find(server.address);
        if (found == servers_.end() || found->second.since > time) return false;
        waiting += found->second.waiting;
    }
    return waiting >= kEnough;
}

}  // namespace lvs::director
