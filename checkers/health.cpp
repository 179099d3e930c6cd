// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/checkers.hpp"

namespace lvs::checkers {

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

}  // namespace lvs::checkers
