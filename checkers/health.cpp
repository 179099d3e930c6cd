// SPDX-License-Identifier: GPL-2.0-or-later
#include <tuple>
#include <utility>

#include "checkers/checkers.hpp"

namespace lvs::checkers {
namespace {

// A replica is a standby at once. A bare denial is an ordinary failure until it has come `fall` times in a row, also if
// the check is down already: a Patroni that restarts beside a working primary first refuses, and then says 503 once.
void count_standby(Verdict& verdict, bool is_first, HealthCounter& standby) {
    if (verdict.outcome == Outcome::ok && standby.state() == Health::up) return;

    const bool has_other_role = verdict.advice == Advice::standby;
    if (has_other_role && (is_first || verdict.finding.role != ReportedRole::not_primary)) standby.reset(Health::up);
    standby.on_result(has_other_role);

    if (!has_other_role || standby.state() == Health::up) return;
    verdict.advice = Advice::none;
    verdict.finding.condition = ServerCondition::unfit;
}

// MySQL can restart within `fall` runs, and then takes writes outside its replication group.
bool has_left_group(const Finding& finding) {
    return finding.role == ReportedRole::not_primary &&
           (finding.condition == ServerCondition::outside_group || finding.condition == ServerCondition::gone);
}

}  // namespace

HealthCounter::HealthCounter(std::uint32_t rise, std::uint32_t fall, Health initial)
    : rise_(rise), fall_(fall), state_(initial) {
    LVS_ASSERT(rise > 0 && fall > 0);
}

bool HealthCounter::on_result(bool ok) {
    const Health points_to = ok ? Health::up : Health::down;
    if (points_to == state_) {
        against_ = 0;
        return false;
    }

    ++against_;
    if (state_ != Health::unknown && against_ < (ok ? rise_ : fall_)) return false;

    state_ = points_to;
    against_ = 0;
    return true;
}

Advice settled_advice(const Verdict& verdict, const HealthCounter& health, HealthCounter& standby) {
    const bool passed = verdict.outcome == Outcome::ok;
    if (health.state() == Health::down && standby.state() == Health::up) return Advice::standby;
    if (health.state() == Health::up && passed) standby.reset(Health::down);
    return verdict.advice == Advice::primary && (!passed || health.state() != Health::up) ? Advice::none
                                                                                          : verdict.advice;
}

Assessment::Assessment(const CheckSpec& spec, Transport transport)
    : health_(transport == Transport::local ? 1 : spec.rise, transport == Transport::local ? 1 : spec.fall, spec.start),
      standby_(spec.fall, spec.fall, spec.initial_advice == Advice::standby ? Health::up : Health::down),
      present_(1, spec.fall, spec.start == Health::unknown ? Health::unknown : Health::up),
      answer_(spec.initial_finding) {
    last_.weight_percent = spec.initial_weight_percent;
    last_.advice = spec.initial_advice;
    last_.finding = spec.initial_finding;
    if (last_.finding.condition == ServerCondition::gone) present_.reset(Health::down);
}

bool Assessment::on_verdict(Verdict verdict) {
    const auto result = [this] {
        return std::tuple(health_.state(), last_.weight_percent, last_.advice, last_.finding);
    };
    const auto before = result();

    if (verdict.outcome == Outcome::unchecked) {
        if (verdict.counts_as_up) health_.reset(Health::up);
        verdict.weight_percent = last_.weight_percent;
        verdict.advice = last_.advice;
        verdict.finding = last_.finding;
        verdict.position = last_.position;
    } else {
        present_.on_result(verdict.finding.condition != ServerCondition::gone);
        if (verdict.outcome == Outcome::failed && is_obstacle(verdict.finding.condition))
            hold(verdict);
        else
            count(verdict);
    }

    last_ = std::move(verdict);
    return result() != before;
}

void Assessment::count(Verdict& verdict) {
    const bool passed = verdict.outcome == Outcome::ok;
    count_standby(verdict, health_.state() == Health::unknown, standby_);
    health_.on_result(passed);
    if (has_left_group(verdict.finding)) health_.reset(Health::down);

    // The weight that the server asked for stays until the server asks for another or is down.
    if (!passed && health_.state() != Health::down) {
        verdict.weight_percent = last_.weight_percent;
        verdict.advice = last_.advice;
    }
    verdict.advice = settled_advice(verdict, health_, standby_);
    verdict.finding.condition = settled_condition(verdict);

    const bool has_failed = health_.state() == Health::down && verdict.advice != Advice::standby;
    if (passed || has_failed || verdict.finding.role != ReportedRole::unknown) {
        answer_ = verdict.finding;
        was_denied_ = !passed;
    } else {
        verdict.position = last_.position;
    }
}

// The last answer stands. So an obstacle does not save a server that has just denied its role.
void Assessment::hold(Verdict& verdict) {
    health_.on_result(health_.state() == Health::up && !was_denied_);
    verdict.weight_percent = last_.weight_percent;
    verdict.advice = last_.advice;
    verdict.finding.role = answer_.role;
    verdict.finding.source = answer_.source;
    verdict.position = last_.position;
}

ServerCondition Assessment::settled_condition(const Verdict& verdict) const {
    const auto found = verdict.finding.condition;
    if (is_obstacle(found)) return found;
    if (health_.state() == Health::up) return ServerCondition::fine;

    // A standby gets `fall` runs, too. But a new primary that fails, for example its `query`, must not seem ready.
    if (verdict.advice == Advice::standby && verdict.finding.role != ReportedRole::primary)
        return ServerCondition::fine;

    // Until `rise`, a success is news only if it names a role.
    if (verdict.outcome == Outcome::ok && verdict.finding.role == ReportedRole::unknown) return last_.finding.condition;
    if (found == ServerCondition::gone && present_.state() == Health::up) return ServerCondition::silent;
    return found;
}

}  // namespace lvs::checkers
