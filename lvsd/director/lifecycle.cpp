// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/lifecycle.hpp"

namespace lvs::director {
namespace {

bool follows(Phase next, Phase now) {
    switch (next) {
        case Phase::reading:
            return false;
        case Phase::preparing:
            return now == Phase::reading;
        case Phase::serving:
            return now == Phase::preparing;
        case Phase::stopping:
            return now == Phase::reading || now == Phase::preparing || now == Phase::serving;
        case Phase::finishing:
            return now == Phase::stopping;
    }
    return false;
}

}  // namespace

bool Lifecycle::enter(Phase next) {
    if (!follows(next, phase_)) return false;
    phase_ = next;
    has_served_ = has_served_ || next == Phase::serving;
    return true;
}

}  // namespace lvs::director
