// SPDX-License-Identifier: GPL-2.0-or-later
//
// The work of `lvsctl run-check`, the command that alerts suggest for a failed check.
#include <fmt/core.h>

#include "lvsd/api/commands/replies.hpp"
#include "lvsd/balancing/health/io/check_driver.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/net/names/host_names.hpp"

namespace lvs::director {
namespace {

// Returns the check, or a sentence that says why there is none.
std::expected<engine::CheckWanted, std::string> find_check(model::Config config, const CheckToRun& which) {
    engine::Engine engine;
    engine::Changes changes;
    engine.configure(Time{}, std::move(config), changes);

    const auto named = servers_named(engine, which.server);
    if (named.empty()) return std::unexpected(no_such_server_text(engine.config(), which.server));

    const auto& [service, address] = named.front();
    if (named.size() > 1)
        return std::unexpected(fmt::format("{} means {} servers; name one, such as {}/{}", which.server, named.size(),
                                           service, to_string(address)));

    for (const auto& server : engine.service(service)->servers) {
        if (server.address != address || which.nth > server.checks.size()) continue;
        auto check = *engine.check(server.checks[which.nth - 1]);
        if (check.via_mark && which.mark != 0) check.via_mark->mark = which.mark;
        return check;
    }
    return std::unexpected(fmt::format("{} has no check {}", which.server, which.nth));
}

}  // namespace

int run_check(const Options& options, model::Config config, const CheckToRun& which) {
    // If the service is named, the host names of the others need no lookup.
    const auto is_other = [&which](const auto& service) { return !which.server.starts_with(service.name + '/'); };
    if (!std::ranges::all_of(config.services, is_other)) std::erase_if(config.services, is_other);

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

    runner::Runner runner(loop, {.program = options.runner_path});
    CheckDriver checks(loop, options, runner, table, stats, {[](const events::Event&) {}, handle, [] {}, [] {}});
    const auto run_until = [&loop](const auto& is_done, Duration patience) {
        const auto end = std::chrono::steady_clock::now() + patience + kLookupTimeout;
        while (!is_done() && loop.run_one_until(end) != 0) {
        }
        loop.restart();
    };

    for (const auto& [key, resolve] : host_names_in(config)) {
        ++lookups;
        checks.resolve(key);
    }
    run_until([&lookups] { return lookups == 0; }, kLookupTimeout);

    const auto wanted = find_check(with_addresses(config, addresses), which);
    if (wanted) {
        checks.reconcile_trials({*wanted}, config.global);
        run_until([&result] { return result.has_value(); }, wanted->check.timeout);
        const auto [passed, reason] = result.value_or(std::pair(false, "lvsd-checker gave no result"));
        fmt::print("{} check of {} {}: {}\n", wanted->check.kind, to_string(wanted->target),
                   passed ? "passed" : "failed", reason);
    } else {
        fmt::print(stderr, "{}: {}\n", options.config_path, wanted.error());
    }
    checks.stop({});

    if (!wanted) return 2;
    return result && result->first ? 0 : 1;
}

}  // namespace lvs::director
