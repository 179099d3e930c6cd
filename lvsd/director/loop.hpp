// SPDX-License-Identifier: GPL-2.0-or-later
//
// The logic of the main loop, without I/O: it steps the director, lets each driver reconcile its subject, and has the
// effects performed. The order of the subjects is written only here. lvsd and tests/sim/cluster both run it.
#pragma once

#include "lvsd/director/driver.hpp"

namespace lvs::director {

class Director;

class Loop {
public:
    // The director and the drivers must outlive this object.
    Loop(Director& director, Drivers drivers);

    // Steps the director. Call it when that is due, and when a driver has changed.
    //
    // Returns the time of the next turn, which may have passed already; absent if none is planned. Between two turns
    // the drivers have the whole configuration that the status shows.
    [[nodiscard]] std::optional<Time> turn();

private:
    void step();
    void reconcile_running();
    void reconcile_resting();
    void stop();
    void perform(std::vector<Effect> effects);

    Director& director_;
    const Desired& desired_;
    Drivers drivers_;
    bool has_stopped_ = false;
};

}  // namespace lvs::director
