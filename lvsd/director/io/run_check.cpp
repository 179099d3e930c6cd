// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd --run-check: the command that alerts suggest for a failed check.
#include <fmt/core.h>

#include "lvsd/director/config/host_names.hpp"
#include "lvsd/director/io/drivers/checks.hpp"
#include "lvsd/director/io/run.hpp"

namespace lvs::director {
namespace {

// `config` has at most one service.
std::optional<engine::CheckWanted> find_check(model::Config config, const Endpoint& server, const CheckToRun& which) {
    engine::Engine engine;
    engine::Changes changes;
    engine.configure(Time{}, std::move(config), changes);
    for (const auto* service : engine.service_list())
        for (const auto& each : service->servers) {
            if (each.address != server || which.nth > each.checks.size()) continue;
            auto out = *engine.check(each.checks[which.nth - 1]);
            if (out.via_mark && which.mark != 0) out.via_mark->mark = which.mark;
            return out;
        }
    return std::nullopt;
}

}  // namespace

int run_check(const Options& options, model::Config config, const CheckToRun& which) {
    const auto slash = std::min(which.server.find('/'), which.server.size());
    const auto server =
        parse_endpoint(which.server.substr(std::min(slash + 1, which.server.size()))).value_or(Endpoint{});
    std::erase_if(config.services, [&](const auto& each) { return each.name != which.server.substr(0, slash); });

    asio::io_context loop(1);
    const ipvs::Table table;
    metrics::Stats stats;
    model::HostAddresses addresses;
    std::size_t lookups = 0;
    std::optional<std::pair<bool, std::string>> result;
    const auto handle = [&](Input input) {
        if (const auto* run = std::get_if<TrialRun>(&input)) result.emplace(run->verdict.up, run->verdict.reason);
        const auto* resolved = std::get_if<Resolved>(&input);
        if (resolved == nullptr) return;
        --lookups;
        if (const auto found = records_in(resolved->answer, resolved->key); !found.empty())
            addresses[resolved->key] = found;
    };
    Checks checks(loop, options, table, stats, {[](const events::Event&) {}, handle, [] {}, [] {}});
    const auto run_until = [&loop](const auto& is_done, Duration patience) {
        const auto end = std::chrono::steady_clock::now() + patience + kLookupTimeout;
        while (!is_done() && loop.run_one_until(end) != 0) {
        }
        loop.restart();
    };
    for (const auto& [key, resolve] : host_names_in(config)) {
        ++lookups;
        checks.carry_out(LookUp{key});
    }
    run_until([&lookups] { return lookups == 0; }, kLookupTimeout);

    const auto wanted = find_check(with_addresses(config, addresses), server, which);
    if (wanted) {
        checks.reconcile_trials({*wanted}, config.global);
        run_until([&result] { return result.has_value(); }, wanted->check.timeout);
        const auto [passed, reason] = result.value_or(std::pair(false, "lvsd-checker gave no result"));
        fmt::print("{} check of {} {}: {}\n", wanted->check.kind, to_string(wanted->target),
                   passed ? "passed" : "failed", reason);
    } else {
        fmt::print(stderr, "lvsd: {} has no check {} of {}; expected SERVICE/ADDRESS:PORT as in lvsctl servers\n",
                   options.config_path, which.nth, which.server);
    }
    checks.stop_checks();
    return !wanted ? 2 : result && result->first ? 0 : 1;
}

}  // namespace lvs::director
