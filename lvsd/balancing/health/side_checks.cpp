// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/health/side_checks.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace lvs::director {
namespace {

// The same account, without a question. The connection is short, because IPVS does not know that its port is in use.
engine::CheckWanted login_from(const IpAddress& source, engine::CheckWanted wanted) {
    auto& check = wanted.check.edit();
    check.source = source;
    for (const auto* key : {"role", "galera", "group_replication", "max_lag", "require_replication", "query", "expect"})
        check.params.erase(key);
    check.params.insert_or_assign("keep_connection", false);
    return wanted;
}

const engine::CheckWanted* mysql_check_of(const engine::Engine& engine, const engine::ServerStatus& server) {
    for (const auto id : server.checks) {
        const auto* wanted = engine.check(id);
        if (wanted->check->kind == "mysql" && wanted->target == server.address) return wanted;
    }
    return nullptr;
}

}  // namespace

bool SideChecks::apply_to(const engine::Engine& engine, const engine::ServiceStatus& service) {
    const auto is_of_database = [&engine](model::CheckId id) {
        const auto& kind = engine.check(id)->check->kind;
        return kind == "mysql" || kind == "redis";
    };
    return std::ranges::any_of(service.servers,
                               [&](const auto& server) { return std::ranges::any_of(server.checks, is_of_database); });
}

void SideChecks::add_logins(const engine::Engine& engine, const engine::ServiceStatus& service,
                            const ipvs::SourceNat& stock, Wanted& out) {
    const auto& servers = service.config->servers;
    for (std::size_t index = 0; index < servers.size(); ++index) {
        const auto* check = mysql_check_of(engine, service.servers.at(index));
        if (check == nullptr) continue;

        const auto by_nftables = stock.sources.find({service.key, check->target.address});
        for (const auto& source : by_nftables != stock.sources.end() ? by_nftables->second : servers[index].sources) {
            if (source.family() != check->target.address.family()) continue;
            const auto detail =
                fmt::format("{} has blocked {} (error 1129)", to_string(check->target), to_string(source));
            out.try_emplace({check->target, model::ServerCondition::blocked, status::Cause::source_blocked, detail},
                            login_from(source, *check));
        }
    }
}

// Only the check of the primary waits for the Sentinel, and any server can become the primary.
void SideChecks::add_sentinels(const engine::CheckWanted& of_server, Wanted& out) {
    const auto& params = of_server.check->params;
    if (!params.contains("sentinels")) return;
    const auto& name = std::get<std::string>(params.at("master_name"));
    for (const auto& sentinel : std::get<std::vector<std::string>>(params.at("sentinels"))) {
        auto alone = of_server;
        alone.check.edit().params.insert_or_assign("sentinels", std::vector{sentinel});
        const auto detail = fmt::format("{} names no primary of {}", sentinel, name);
        out.try_emplace({alone.target, model::ServerCondition::no_majority, status::Cause::sentinel, detail}, alone);
    }
}

std::vector<engine::CheckWanted> SideChecks::configure(const engine::Engine& engine, const ipvs::SourceNat& stock) {
    Wanted all;
    for (const auto* service : engine.service_list()) {
        if (!apply_to(engine, *service)) continue;

        add_logins(engine, *service, stock, all);
        for (const auto& server : service->servers)
            for (const auto id : server.checks)
                add_sentinels(*engine.check(id), all);
    }

    std::vector<engine::CheckWanted> checks;
    const auto before = std::exchange(ids_, {});
    std::map<model::CheckId, model::ServerCondition> found;
    for (auto& [purpose, wanted] : all) {
        const bool is_new = !before.contains(purpose);
        wanted.id = is_new ? model::CheckId{next_id_--} : before.at(purpose);
        ids_[purpose] = wanted.id;
        found[wanted.id] = is_new ? model::ServerCondition::fine : found_.value.at(wanted.id);

        auto& check = wanted.check.edit();
        check.interval = std::max<Duration>(check.interval, std::chrono::seconds(5));
        check.fast_interval = {};
        checks.push_back(std::move(wanted));
    }
    found_.set(std::move(found));
    return checks;
}

bool SideChecks::on_run(model::CheckId id, model::ServerCondition found) {
    if (id <= model::CheckId{next_id_}) return false;
    if (found_.value.contains(id) && found_.value.at(id) != found) found_.edit()[id] = found;
    return true;
}

void SideChecks::add_problems(status::Problems& out) const {
    for (const auto& [purpose, id] : ids_) {
        if (found_.value.at(id) != purpose.fault) continue;
        const status::Problem problem{purpose.cause, purpose.detail};
        if (std::ranges::count(out, problem) == 0) out.push_back(problem);
    }
}

}  // namespace lvs::director
