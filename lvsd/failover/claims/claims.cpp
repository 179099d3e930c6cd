// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/claims/claims.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "lvsd/base/messages.hpp"

namespace lvs::director {
namespace {

constexpr Duration kMinClaimPause = std::chrono::seconds(1), kMaxClaimPause = std::chrono::seconds(4);
constexpr Duration kLatestConfirmation = std::chrono::minutes(1);

std::string claim_word(ClaimReason reason) {
    return std::array{"master", "other-master", "confirm", "refresh"}.at(static_cast<std::size_t>(reason));
}

Family claiming_family(const model::VirtualRouter& router) {
    return has_election(router, Family::ipv4) ? Family::ipv4 : Family::ipv6;
}

runner::Command claim_command(const model::VirtualRouter& router, const model::Config& config) {
    std::vector<std::string> addresses;
    for (const auto& each : router.addresses)
        addresses.push_back(to_string(each.address));

    runner::Command command;
    command.argv = router.claim;
    command.environment = {"LVSD_ROUTER=" + router.name, "LVSD_INTERFACE=" + router.interface,
                           fmt::format("LVSD_ADDRESSES={}", fmt::join(addresses, " "))};
    command.user = config.notify.user;
    command.timeout = config.notify.timeout;
    command.is_sandboxed = config.global.script_sandbox;
    return command;
}

// The program's output may quote a token, so only the log gets it.
events::Event claim_event(const std::string& router, ClaimReason reason, const runner::CommandEnd& end) {
    const auto text = end.is_success() ? "has succeeded" : to_string(end);
    auto event = events::daemon_event(ev::claim, end.is_success() ? Level::notice : Level::error,
                                      fmt::format("the claim of {} {}", router, text), {{"router", router}});
    event.subject = events::Subject::router;
    event.object = router;
    event.to = end.is_success() ? "claimed" : "failed";
    event.reason = claim_word(reason);
    if (!end.is_success() && !end.errors.empty()) event.log_message = event.message + ": " + end.errors;
    return event;
}

}  // namespace

void Claims::Claim::on_contest() {
    needed = ClaimReason::other_master;
    confirmations = kConfirmations;
}

Deadline Claims::Claim::next_run() const {
    if (run) return std::nullopt;
    if (needed) return ended + pause;
    if (confirmations == kConfirmations) return ended + kMinClaimPause;
    if (confirmations != 0) return ended + std::min(command.timeout, kLatestConfirmation);
    if (refresh == Duration{}) return std::nullopt;
    return ended + std::max(refresh, kMinClaimPause);
}

ClaimResult Claims::Claim::result() const {
    if (!error.empty()) return has_had_rival ? ClaimResult::lost : ClaimResult::failed;

    const bool is_taking = run && (run->reason == ClaimReason::master || run->reason == ClaimReason::other_master);
    return needed || is_taking ? ClaimResult::pending : ClaimResult::succeeded;
}

void Claims::on_event(const vrrp::Event& event) {
    const auto& routers = engine_.config().routers;
    const auto router = std::ranges::find(routers, event.router, &model::VirtualRouter::name);
    if (router == routers.end() || router->claim.empty() || event.is_of_removed) return;
    if (event.family != claiming_family(*router)) return;

    if (event.kind == vrrp::Event::Kind::contest) {
        claims_[event.router].on_contest();
        claims_[event.router].has_had_rival = true;
    }
    if (event.kind != vrrp::Event::Kind::state || event.reason == vrrp::Reason::resumed) return;

    auto& claim = claims_[event.router];
    claim = Claim();
    if (event.reason == vrrp::Reason::master_down) claim.confirmations = 0;  // the former master has long been silent
}

// A director that appears may have been master meanwhile, even if it is none now.
void Claims::on_peers(const heartbeat::Peers& peers) {
    const auto before = std::exchange(reachable_, {});
    for (const auto& peer : peers.list)
        if (peer.state != model::PeerState::gone && !peer.is_deaf()) reachable_.insert(peer.name);

    const bool has_appeared = !std::ranges::includes(before, reachable_);
    const auto answered = std::exchange(answering_, std::ranges::count_if(peers.list, &heartbeat::Peer::answers));

    // A contest ends when the two can talk, so its last claim must not wait.
    for (auto& [router, claim] : claims_) {
        if (has_appeared) claim.on_contest();
        if (answering_ > answered) claim.pause = {};
    }
}

void Claims::on_end(Time now, const ClaimEnded& ended) {
    const auto found = std::ranges::find_if(
        claims_, [&ended](const auto& entry) { return entry.second.run && entry.second.run->id == ended.id; });
    if (found == claims_.end()) return;

    auto& [router, claim] = *found;
    const auto reason = claim.run->reason;
    const bool has_failed = !ended.end.is_success();
    const bool had_failed = !claim.error.empty();
    if (has_failed != had_failed || (!has_failed && reason != ClaimReason::refresh))
        out_.emit(now, claim_event(router, reason, ended.end));

    claim.run.reset();
    claim.ended = now;
    claim.error = has_failed ? "the program " + to_string(ended.end) : "";
    if (has_failed && !claim.needed) claim.needed = reason;
    if (!claim.needed) claim.has_had_rival = false;
    const bool has_settled = !claim.needed && claim.confirmations == 0;
    claim.pause = has_settled ? Duration{} : std::clamp(2 * claim.pause, kMinClaimPause, kMaxClaimPause);
}

void Claims::begin(Claim& claim) {
    const bool confirms = !claim.needed && claim.confirmations != 0;
    const auto reason = claim.needed.value_or(confirms ? ClaimReason::confirm : ClaimReason::refresh);
    if (confirms) --claim.confirmations;
    claim.needed.reset();
    claim.run = Run{ClaimId{++runs_}, reason, claim.command};
    claim.run->command.environment.push_back("LVSD_REASON=" + claim_word(reason));
}

void Claims::derive(Time now) {
    auto before = std::exchange(claims_, {});
    if (out_.desired().routers.generation == 0) return;  // the roles may be those of the warden, and out of date

    ClaimRuns runs;
    std::map<std::string, ClaimResult> results;
    std::uint32_t claimed = 0;
    for (const auto& router : engine_.config().routers) {
        if (router.claim.empty() || !engine_.is_master(router.name, claiming_family(router))) continue;

        claims_.insert(before.extract(router.name));
        auto& claim = claims_[router.name];
        auto command = claim_command(router, engine_.config());
        if (command != claim.command && !claim.needed) claim.needed = ClaimReason::master;
        claim.command = std::move(command);
        claim.refresh = router.claim_refresh;

        if (has_come(claim.next_run(), now)) begin(claim);
        if (claim.run) runs.emplace(claim.run->id, claim.run->command);
        if (claim.ended != Time{} && claim.error.empty()) ++claimed;
        results[router.name] = claim.result();
    }

    own_.claims.set(std::move(runs));
    results_.set(std::move(results));
    own_.claimed.set(claimed);
}

ClaimResult Claims::result_of(const std::string& router) const {
    const auto found = results_.value.find(router);
    return found == results_.value.end() ? ClaimResult::none : found->second;
}

Deadline Claims::deadline() const {
    Deadline due;
    for (const auto& [router, claim] : claims_)
        due = earliest({due, claim.next_run()});
    return due;
}

void Claims::describe(Readings& readings) const {
    for (const auto& [router, claim] : claims_)
        if (!claim.error.empty()) readings.problems.push_back({status::Cause::claim, claim.error, router});
}

}  // namespace lvs::director
