// SPDX-License-Identifier: GPL-2.0-or-later
//
// The calls with which a part of the main loop reports. None of them runs a turn at once.
#pragma once

#include <functional>

#include "lvsd/director/input.hpp"
#include "lvsd/status/events.hpp"

namespace lvs::director {

struct LoopCallbacks {
    std::function<void(events::Event)> emit;
    std::function<void(Input)> handle;
    std::function<void()> on_change;  // the director and the status must see a change
    std::function<void()> wake;       // only the director must see it
};

}  // namespace lvs::director
