// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/heartbeat/bulk_sync.hpp"

#include <algorithm>

namespace lvs::heartbeat {
namespace {

// A deaf member is present, but gets no request.
bool is_reachable(const Member& member) {
    const auto is_lost = [&member](const Path& path) { return member.lost.contains(path.interface); };
    const bool is_deaf = !member.lost.empty() && std::ranges::all_of(member.paths, is_lost);
    return member.state == PeerState::present && !is_deaf;
}

}  // namespace

bool BulkSync::begin(Time now) {
    if (begun_) return false;
    begun_ = now;
    return true;
}

void BulkSync::end() {
    has_ended_ = true;
    sync_state_.wants = 0;
}

void BulkSync::skip() {
    if (!begun_) end();
}

BulkSync::Job BulkSync::update(Time now, bool is_on, bool is_master, const std::vector<Member>& others) {
    sync_state_.is_on = is_on;
    for (const auto& other : others)
        if (has_ended_ && other.last_report.conn_sync.served == sync_state_.wants) sync_state_.wants = 0;

    if (is_joining() && is_master) end();
    if (job_ != Job::none) return Job::none;
    if (is_joining()) job_ = join(now, others);
    if (has_ended_ && is_on && is_master) job_ = serve(others);
    return job_;
}

BulkSync::Job BulkSync::join(Time now, const std::vector<Member>& others) {
    for (const auto& other : others) {
        const auto& theirs = other.last_report.conn_sync;
        if (!is_reachable(other) || !other.last_report.has_connections() || !theirs.is_on) continue;

        if (!outcome_) outcome_ = {other.last_report.name, {}};
        if (!next_try_) next_try_ = now + pause_;

        const auto request = number_ + tries_;
        const bool is_served = theirs.served == request;
        sync_state_.wants = sync_state_.is_on && now >= *next_try_ && !is_served ? request : 0;
        if (!is_served) return Job::none;

        if (theirs.count != kFailed) outcome_->there = theirs.count;
        return Job::count;
    }

    if (now - *begun_ >= listen_) end();
    return Job::none;
}

// The master serves the next joiner only after the previous joiner has seen its answer.
BulkSync::Job BulkSync::serve(const std::vector<Member>& others) {
    serving_ = 0;
    for (const auto& other : others) {
        const auto wants = other.last_report.conn_sync.wants;
        if (other.state != PeerState::present || wants == 0) continue;
        if (wants == sync_state_.served) return Job::none;
        serving_ = wants;
    }
    return serving_ == 0 ? Job::none : Job::send;
}

void BulkSync::on_done(std::uint32_t connections) {
    const auto done = std::exchange(job_, Job::none);
    if (done == Job::send) {
        sync_state_.served = serving_;
        sync_state_.count = connections;
        return;
    }

    outcome_->here = connections;
    if (outcome_->is_whole()) {
        end();
        return;
    }

    ++tries_;
    pause_ = std::clamp(2 * pause_, kFirstPause, kLongestPause);
    next_try_.reset();
}

void BulkSync::on_synced(std::uint32_t there, std::uint32_t here) {
    job_ = Job::none;
    outcome_->there = there;
    outcome_->here = here;
    end();
}

SpotCheckResult result_of(const SpotCheck& own, const std::vector<Member>& others) {
    using enum SpotCheckResult::Kind;
    SpotCheckResult result{unsynchronised};
    for (const auto& other : others) {
        const auto& said = other.last_report;
        if (other.state != PeerState::present || said.routers == 0 || !said.not_ready_reason.empty()) continue;
        if (!said.conn_sync.is_on) return {unsynchronised, said.name};

        result.kind = complete;
        if (said.spot_check.answers != own.asks) return {waiting, said.name};
        for (std::size_t i = 0; i < own.samples.size(); ++i)
            if ((said.spot_check.missing >> i & 1) != 0) result.missing.push_back(own.samples[i]);
        if (!result.missing.empty()) return {missing, said.name, result.missing};
    }
    return result;
}

const SpotCheck* next_question(const SpotCheck& own, const std::vector<Member>& others) {
    const SpotCheck* out = nullptr;
    for (const auto& other : others) {
        const auto& theirs = other.last_report.spot_check;
        if (other.state != PeerState::present || theirs.asks == 0) continue;
        if (theirs.asks == own.answers) return nullptr;
        out = &theirs;
    }
    return out;
}

}  // namespace lvs::heartbeat
