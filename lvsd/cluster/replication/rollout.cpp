// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/rollout.hpp"

#include <fmt/core.h>
#include <algorithm>

namespace lvs::cluster {
namespace {

using Outcome = Rollout::Director::Result;
constexpr Duration kWriteTimeout = std::chrono::seconds(10);

}  // namespace

Rollout::Rollout(Time now, Replica& replica, Prepare prepare, const std::vector<MemberStatus>& members, Quorum quorum)
    : prepare_(std::move(prepare)), quorum_(quorum), deadline_(now + (is_dry_run() ? kDryRunTimeout : kPlanTimeout)) {
    for (const auto& member : members) {
        directors_.push_back(
            {member.id, member.name, replica.epoch(member.id), member.is_connected ? Outcome::asked : Outcome::absent});
        replica.send(member.id, prepare_);
    }
    directors_.push_back({replica.id(), replica.name(), replica.epoch(replica.id()), Outcome::asked});
}

void Rollout::on_vote(DirectorId from, Vote vote) {
    const auto director = std::ranges::find(directors_, from, &Director::id);
    if (vote.revision != revision().id || director == directors_.end() || stage_ > Stage::switching) return;
    if (director->result == Outcome::absent) return;

    if (is_dry_run()) {
        director->result = vote.refusal.empty() ? Outcome::accepted : Outcome::refused;
        director->plan = std::move(vote);
    } else if (!vote.refusal.empty()) {
        if (failure_.empty()) failure_ = fmt::format("{} refuses: {}", director->name, vote.refusal);
    } else if (director->result == Outcome::asked) {
        director->result = Outcome::accepted;
        director->plan = std::move(vote);
    } else if (from == switching_) {
        director->result = Outcome::switched;
    }
}

void Rollout::update(Time now, Replica& replica) {
    if (stage_ == Stage::planning && quorum_ == Quorum::partial) skip_lost_members(now, replica);
    if (is_dry_run()) {
        collect_votes(now, replica);
        return;
    }

    if (stage_ <= Stage::switching) check_directors(now, replica);
    if (stage_ <= Stage::switching && !failure_.empty()) {
        finish(replica);
        stage_ = Stage::ended;
    }

    if (stage_ == Stage::planning && std::ranges::count(directors_, Outcome::asked, &Director::result) == 0) {
        std::ranges::stable_sort(directors_, {}, [](const Director& each) { return each.plan.masters; });
        stage_ = Stage::switching;
    }
    if (stage_ == Stage::switching) switch_next(now, replica);
    if (stage_ == Stage::writing) check_written(now, replica);
}

// The lvsd-link of a frozen lvsd holds its connections, so only the timeout shows that loss.
void Rollout::skip_lost_members(Time now, const Replica& replica) {
    for (auto& each : directors_) {
        if (each.id == replica.id() || each.result != Outcome::asked) continue;
        if (now >= deadline_ || replica.epoch(each.id) != each.epoch) each.result = Outcome::absent;
    }
}

void Rollout::collect_votes(Time now, Replica& replica) {
    for (auto& each : directors_) {
        if (each.result != Outcome::asked || each.id == replica.id()) continue;
        if (now >= deadline_ || replica.epoch(each.id) != each.epoch)
            on_vote(each.id, {revision().id, "it does not answer"});
    }

    if (has_ended() || std::ranges::count(directors_, Outcome::asked, &Director::result) != 0) return;
    finish(replica);  // a director that knows no dry run waits for this
    stage_ = Stage::ended;
}

void Rollout::check_directors(Time now, const Replica& replica) {
    for (const auto& each : directors_) {
        if (!failure_.empty() || each.result == Outcome::absent) continue;
        const bool is_awaited =
            each.result == Outcome::asked || (each.result == Outcome::accepted && each.id == switching_);
        if (replica.epoch(each.id) != each.epoch)
            failure_ = fmt::format("the connection to {} was lost", each.name);
        else if (is_awaited && now >= deadline_)
            failure_ = fmt::format("{} does not answer", each.name);
    }
}

void Rollout::switch_next(Time now, Replica& replica) {
    const auto next = std::ranges::find(directors_, Outcome::accepted, &Director::result);
    if (next != directors_.end()) {
        if (switching_ == next->id) return;
        switching_ = next->id;
        replica.send(next->id, Switch{revision().id});
        deadline_ = now + kSwitchTimeout;
        return;
    }

    // All have switched. The revision follows the heads of all directors.
    std::vector<DirectorId> ids;
    auto& number = prepare_.revision.number;
    auto& lineage = prepare_.revision.lineage;
    for (const auto& each : directors_) {
        ids.push_back(each.id);
        number = std::max(number, each.plan.last_number + 1);
        lineage = merged(lineage, each.plan.lineage);
    }
    lineage = child_of(lineage, prepare_.files->hash, !revision().is_local);

    is_committed_ = !std::ranges::all_of(directors_, [](const Director& each) { return each.plan.has_it; });
    if (is_committed_) commit(now, replica.shared(), revision(), prepare_.files, ids);
    finish(replica);
    stage_ = Stage::writing;
    deadline_ = now + kWriteTimeout;
}

void Rollout::check_written(Time now, const Replica& replica) {
    const auto dues = replica.shared().all<DueRevision>();
    bool waits = false;
    for (auto& each : directors_) {
        const auto is_due = [&](const auto& due) {
            return due.value.director == each.id && due.value.revision == revision().id;
        };
        // A director that has started again may have another disk.
        if (each.result != Outcome::switched || replica.epoch(each.id) != each.epoch) continue;

        if (std::ranges::none_of(dues, is_due))
            each.result = Outcome::written;
        else
            waits |= !each.plan.cannot_write;
    }
    if (!waits || now >= deadline_) stage_ = Stage::ended;
}

// A skipped member has got the files, too, and would wait for its turn.
void Rollout::finish(Replica& replica) const {
    for (const auto& each : directors_)
        replica.send(each.id, Finish{revision().id});
}

}  // namespace lvs::cluster
