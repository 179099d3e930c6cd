// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/health/source_checks.hpp"

#include <fmt/core.h>

#include <algorithm>

namespace lvs::director {
namespace {

// The same account, without a question. The connection is short, because IPVS does not know that its port is in use.
engine::CheckWanted login_from(const IpAddress& source, engine::CheckWanted wanted, model::CheckId id) {
    wanted.id = id;
    auto& check = wanted.check;
    check.source = source;
    check.interval = std::max<Duration>(check.interval, std::chrono::seconds(5));
    check.fast_interval = {};
    for (const auto* key : {"role", "galera", "group_replication", "max_lag", "require_replication", "query", "expect"})
        check.params.erase(key);
    check.params.insert_or_assign("keep_connection", false);
    return wanted;
}

const engine::CheckWanted* mysql_check_of(const engine::Engine& engine, const engine::ServerStatus& server) {
    for (const auto id : server.checks) {
        const auto* wanted = engine.check(id);
        if (wanted->check.kind == "mysql" && wanted->target == server.address) return wanted;
    }
    return nullptr;
}

}  // namespace

std::vector<engine::CheckWanted> SourceChecks::configure(const engine::Engine& engine, const ipvs::SourceNat& stock) {
    auto checks = engine.checks();
    const auto before = std::exchange(ids_, {});
    std::set<model::CheckId> still_blocked;
    for (const auto* service : engine.service_list()) {
        if (service->is_leaving) continue;
        const auto& servers = service->config->servers;
        for (std::size_t index = 0; index < servers.size(); ++index) {
            const auto* check = mysql_check_of(engine, service->servers.at(index));
            if (check == nullptr) continue;
            const auto by_nftables = stock.sources.find({service->key, check->target.address});
            for (const auto& source :
                 by_nftables != stock.sources.end() ? by_nftables->second : servers[index].sources) {
                const Path path{source, check->target};
                if (ids_.contains(path) || source.family() != check->target.address.family()) continue;
                const auto id = before.contains(path) ? before.at(path) : model::CheckId{next_id_--};
                ids_[path] = id;
                checks.push_back(login_from(source, *check, id));
                if (blocked_.value.contains(id)) still_blocked.insert(id);
            }
        }
    }
    blocked_.set(std::move(still_blocked));
    return checks;
}

bool SourceChecks::on_run(model::CheckId id, bool is_blocked) {
    if (id <= model::CheckId{next_id_}) return false;
    if (is_blocked && !blocked_.value.contains(id)) blocked_.edit().insert(id);
    if (!is_blocked && blocked_.value.contains(id)) blocked_.edit().erase(id);
    return true;
}

void SourceChecks::add_problems(state::Problems& out) const {
    for (const auto& [path, id] : ids_)
        if (blocked_.value.contains(id))
            out.push_back({state::Cause::source_blocked, fmt::format("{} has blocked {} (error 1129)",
                                                                     to_string(path.second), to_string(path.first))});
}

}  // namespace lvs::director
