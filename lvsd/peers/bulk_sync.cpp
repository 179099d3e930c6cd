// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/peers/bulk_sync.hpp"

namespace lvs::peers {

bool CatchUp::begin(Time now) {
    if (begun_) return false;
    begun_ = now;
    return true;
}

void CatchUp::end() {
    has_ended_ = true;
    said_.wants = 0;
}

CatchUp::Job CatchUp::look(Time now, bool is_on, bool is_master, const std::vector<Member>& others) {
    said_.is_on = is_on;
    for (const auto& other : others)
        if (has_ended_ && other.said.sharing.told == said_.wants) said_.wants = 0;
    if (job_ != Job::none) return Job::none;
    if (begun_ && !has_ended_) job_ = join(now, others);
    if (has_ended_ && is_on && is_master) job_ = serve(others);
    return job_;
}

CatchUp::Job CatchUp::join(Time now, const std::vector<Member>& others) {
    for (const auto& other : others) {
        const auto& theirs = other.said.sharing;
        if (other.state != PeerState::present || !other.said.has_connections() || !theirs.is_on) continue;
        if (!outcome_) outcome_ = {other.said.name, {}};
        said_.wants = said_.is_on ? number_ + tries_ : 0;
        if (theirs.told != number_ + tries_) return Job::none;
        if (theirs.count != kFailed) outcome_->there = theirs.count;
        return Job::count;
    }
    if (now - *begun_ >= kListen) end();
    return Job::none;
}

// The master serves the next joiner only after the previous joiner has seen its answer.
CatchUp::Job CatchUp::serve(const std::vector<Member>& others) {
    serving_ = 0;
    for (const auto& other : others) {
        const auto wants = other.said.sharing.wants;
        if (other.state != PeerState::present || wants == 0) continue;
        if (wants == said_.told) return Job::none;
        serving_ = wants;
    }
    return serving_ == 0 ? Job::none : Job::tell;
}

void CatchUp::on_done(std::uint32_t connections) {
    if (std::exchange(job_, Job::none) == Job::tell) {
        said_.told = serving_;
        said_.count = connections;
        return;
    }
    outcome_->here = connections;
    if (outcome_->is_whole() || ++tries_ == kTries) end();
}

void CatchUp::on_whole(std::uint32_t there, std::uint32_t here) {
    job_ = Job::none;
    outcome_->there = there;
    outcome_->here = here;
    end();
}

SpotCheckResult result_of(const SpotCheck& own, const std::vector<Member>& others) {
    using enum SpotCheckResult::Kind;
    SpotCheckResult out{unsynchronised};
    for (const auto& other : others) {
        const auto& said = other.said;
        if (other.state != PeerState::present || said.routers == 0 || !said.obstacle.empty()) continue;
        if (!said.sharing.is_on) return {unsynchronised, said.name};
        out.kind = complete;
        if (!said.spot_check) continue;
        if (said.spot_check->answers != own.asks) return {waiting, said.name};
        for (std::size_t i = 0; i < own.samples.size(); ++i)
            if ((said.spot_check->missing >> i & 1) != 0) out.missing.push_back(own.samples[i]);
        if (!out.missing.empty()) return {missing, said.name, out.missing};
    }
    return out;
}

const SpotCheck* next_question(const SpotCheck& own, const std::vector<Member>& others) {
    const SpotCheck* out = nullptr;
    for (const auto& other : others) {
        const auto& theirs = other.said.spot_check;
        if (other.state != PeerState::present || !theirs || theirs->asks == 0) continue;
        if (theirs->asks == own.answers) return nullptr;
        out = &*theirs;
    }
    return out;
}

}  // namespace lvs::peers
