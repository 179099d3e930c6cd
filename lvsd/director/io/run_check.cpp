// SPDX-License-Identifier: GPL-2.0-or-later
//
// The work of `lvsctl run-check`, the command that alerts suggest for a failed check.
#include <fmt/core.h>

#include "lvsd/api/commands/replies.hpp"
#include "lvsd/balancing/health/io/check_driver.hpp"
#include "lvsd/config/model/listed_servers.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/providers/io/client.hpp"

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

// Runs the loop until `is_done`, but not much longer than `patience`.
void run_until(asio::io_context& loop, const std::function<bool()>& is_done, Duration patience) {
    constexpr Duration kWorkerStart = std::chrono::seconds(10);
    const auto end = std::chrono::steady_clock::now() + patience + kWorkerStart;
    while (!is_done() && loop.run_one_until(end) != 0) {
    }
    loop.restart();
}

model::ListContents read_lists(asio::io_context& loop, const Options& options, const model::Config& config) {
    constexpr Duration kLongestAnswer = std::chrono::seconds(10);
    std::vector<model::ListRequest> requests;
    for (const auto& [list, resolve] : lists_in(config))
        requests.push_back({list, false});

    model::ListContents lists;
    providers::Client client(loop, options.provider_path, [&lists](const model::ListAnswer& answer) {
        lists[answer.id] = answer.servers.value_or(model::ListedServers());
    });
    client.configure(config.global.checker_user, config.providers, requests);
    run_until(
        loop, [&] { return lists.size() == requests.size(); }, kLongestAnswer);
    client.stop();
    return lists;
}

}  // namespace

int run_check(const Options& options, model::Config config, const CheckToRun& which) {
    // If the service is named, the lists of the others are not needed.
    const auto is_other = [&which](const auto& service) { return !which.server.starts_with(service.name + '/'); };
    if (!std::ranges::all_of(config.services, is_other)) std::erase_if(config.services, is_other);

    asio::io_context loop(1);
    const ipvs::Table table;
    metrics::Stats stats;
    std::optional<std::pair<bool, std::string>> result;
    const auto handle = [&](Input input) {
        if (const auto* run = std::get_if<TrialRun>(&input)) result.emplace(run->verdict.up, run->verdict.reason);
    };

    runner::Runner runner(loop, {.program = options.runner_path});
    CheckDriver checks(loop, options, runner, table, stats, {[](const events::Event&) {}, handle, [] {}, [] {}});

    const auto wanted = find_check(with_servers(config, read_lists(loop, options, config)), which);
    if (wanted) {
        checks.reconcile_trials({*wanted}, config.global);
        run_until(
            loop, [&result] { return result.has_value(); }, wanted->check->timeout);
        const auto [passed, reason] = result.value_or(std::pair(false, "lvsd-checker gave no result"));
        fmt::print("{} check of {} {}: {}\n", wanted->check->kind, to_string(wanted->target),
                   passed ? "passed" : "failed", reason);
    } else {
        fmt::print(stderr, "{}: {}\n", options.config_path, wanted.error());
    }

    checks.stop(Desired{});

    if (!wanted) return 2;
    return result && result->first ? 0 : 1;
}

}  // namespace lvs::director
