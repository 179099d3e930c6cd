// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/servers/check_waits.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "lvsd/api/commands/replies.hpp"

namespace lvs::director {
namespace {

// A run that changes no health causes no step, so the waits poll the engine.
constexpr Duration kCheckPoll = std::chrono::milliseconds(100);
// A member reports a failure only at its timeout, and that message needs some time to arrive.
constexpr Duration kFailureTransit = std::chrono::seconds(2);

}  // namespace

void CheckWaits::begin(Time now, RequestId id, const dbus::OverrideServer& command,
                       std::vector<engine::ServerId> servers) {
    const auto timeout = command.timeout == Duration{} ? kDefaultTimeout : std::min(command.timeout, kLongestTimeout);
    Wait wait{.outcome = {id, std::move(servers), command.is_local},
              .target = command.target,
              .since = now,
              .until = now + timeout};

    if (!command.is_local) {
        const cluster::AwaitChecks question{std::to_underlying(id), command.target, timeout};
        wait.failures = {replica_, question, wait.until + kFailureTransit};
    }
    waits_.push_back(std::move(wait));
}

void CheckWaits::on_message(Time now, const cluster::Envelope& envelope) {
    if (const auto* asked = std::get_if<cluster::AwaitChecks>(&envelope.message)) {
        waits_.push_back({.outcome = {.id = RequestId{asked->question}},
                          .target = asked->target,
                          .since = now,
                          .until = now + std::clamp(asked->timeout, Duration{}, kLongestTimeout),
                          .asker = envelope.peer});
    }

    if (const auto* ended = std::get_if<cluster::ChecksEnded>(&envelope.message)) {
        for (auto& wait : waits_) {
            if (wait.asker || wait.outcome.id != RequestId{ended->question}) continue;
            wait.failures.on_answer(envelope.peer, ended->failure);
        }
    }
}

// Hurries the checks of the servers that are not fit yet, and describes the first of them. Empty: all are fit.
std::string CheckWaits::recheck(Time now, const Wait& wait) {
    // A reload may have changed the meaning of the target. A member may lack the server from the start.
    const auto servers = servers_named(engine_, wait.target);
    if (servers.empty() && !wait.asker) return wait.target + " is no longer in the configuration";

    std::string failure;
    for (const auto& server : servers) {
        const auto why = engine_.why_unfit(server, wait.since);
        if (why.empty()) continue;

        engine_.hurry(now, server);
        if (failure.empty())
            failure =
                fmt::format("{}/{} has not passed its checks on {} within {}: {}", server.first,
                            to_string(server.second), replica_.name(), lvs::to_string(wait.until - wait.since), why);
    }
    return failure;
}

// Returns true if the wait has ended.
bool CheckWaits::advance(Time now, Wait& wait) {
    if (auto failure = recheck(now, wait); !failure.empty()) {
        if (now < wait.until) return false;
        wait.outcome.failure = std::move(failure);
        return true;
    }

    if (!wait.failures.is_over(now, replica_)) return false;

    for (const auto& [member, failure] : wait.failures.answers())
        if (wait.outcome.failure.empty()) wait.outcome.failure = failure;
    return true;
}

std::vector<CheckWaits::Outcome> CheckWaits::update(Time now) {
    std::vector<Outcome> ended;
    if (now < next_update_ || waits_.empty()) return ended;
    next_update_ = now + kCheckPoll;

    for (auto& wait : std::exchange(waits_, {})) {
        if (!advance(now, wait))
            waits_.push_back(std::move(wait));
        else if (wait.asker)
            replica_.send(*wait.asker,
                          cluster::ChecksEnded{static_cast<std::uint64_t>(wait.outcome.id), wait.outcome.failure});
        else
            ended.push_back(std::move(wait.outcome));
    }
    return ended;
}

std::vector<RequestId> CheckWaits::cancel_all() {
    std::vector<RequestId> commands;
    for (const auto& wait : std::exchange(waits_, {}))
        if (!wait.asker) commands.push_back(wait.outcome.id);
    return commands;
}

}  // namespace lvs::director
