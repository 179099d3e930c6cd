// SPDX-License-Identifier: GPL-2.0-or-later
#include <algorithm>

#include "checkers/sql/sql.hpp"

namespace lvs::checkers::sql {
namespace {

template <class T>
bool is_broken_off(const Answer<T>& login) {
    return !login && login.error().kind == Failure::Kind::broken_off;
}

}  // namespace

Verdict Session::run(Time now) {
    memory_.now = now;
    const bool was_connected = connection_ != nullptr;
    // A server may end an idle connection. Only a new login shows whether that is a fault.
    if (connection_ && now - last_login_ < kLoginInterval)
        if (auto verdict = examine(); connection_) return verdict;

    if (now - last_login_ >= pause_ || find_new_certificate()) log_in(now, was_connected);
    if (!connection_) return refusal_.value();

    auto verdict = examine();
    if (!connection_ && refusal_) return *refusal_;
    if (!plan_.stays_connected) connection_.reset();
    return verdict;
}

void Session::log_in(Time now, bool was_connected) {
    auto fresh = log_in_();
    update_pause(now, fresh);
    last_login_ = now;

    if (fresh) {
        connection_ = *std::move(fresh);
        refusal_.reset();
        memory_.is_position_refused = false;
        return;
    }

    refusal_ = plan_.verdict_of(fresh.error());
    // A member that stops has left its group. While its process ends, its port can still accept a connection.
    const auto kind = fresh.error().kind;
    const bool has_stopped = kind == Failure::Kind::unreachable || (kind == Failure::Kind::lost && was_connected);
    if (is_member_ && has_stopped) refusal_->finding = {ServerCondition::gone, ReportedRole::not_primary};
    if (!is_obstacle(refusal_->finding.condition)) connection_.reset();
}

void Session::update_pause(Time now, const Answer<ConnectionPtr>& login) {
    if (login) trial_errors_ = 0;

    if (!is_broken_off(login)) {
        pause_ = {};
        fingerprint_.reset();
    } else if (now - last_login_ < pause_) {
        ++trial_errors_;  // the new certificate was no repair
    } else {
        pause_ = std::clamp<Duration>(2 * pause_, std::chrono::seconds(1), kLongestPause);
    }
}

// Makes a trial login, and returns true if its result is new. The first result is new, because the repair may have come
// before it. So is the one after a failed trial, because a restart can repair things that no trial shows.
bool Session::find_new_certificate() {
    if (trial_errors_ >= kMostTrialErrors) return false;

    const auto fingerprint = try_login_();
    if (!fingerprint) {
        if (is_broken_off(fingerprint)) ++trial_errors_;
        fingerprint_.reset();
        return false;
    }

    const bool is_new = fingerprint_ != *fingerprint;
    fingerprint_ = *fingerprint;
    return is_new;
}

Verdict Session::examine() {
    auto verdict = plan_.examine(*connection_, timeout_, memory_);
    if (!verdict) {
        if (verdict.error().kind != Failure::Kind::error) connection_.reset();
        auto failed = plan_.verdict_of(verdict.error());
        // A connection keeps the rights that it had at its login, so the refusal of a new one is the later news.
        return refusal_ && is_obstacle(failed.finding.condition) ? *refusal_ : failed;
    }

    is_member_ = plan_.demands_group || verdict->finding.source == RoleSource::manager;
    if (!refusal_ || verdict->outcome != Outcome::ok) return *std::move(verdict);
    return passed_despite(*std::move(verdict),
                          Verdict::bad("a new login got " + refusal_->reason, refusal_->finding.condition));
}

}  // namespace lvs::checkers::sql
