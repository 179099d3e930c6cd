// SPDX-License-Identifier: GPL-2.0-or-later
//
// The daemon's phases, from its start to its end. Pure.
//
//   reading ──► preparing ──► serving ──► stopping ──► finishing
//      └────────────┴─────────────────────────▲
#pragma once

#include <cstdint>

namespace lvs::director {

enum class Phase : std::uint8_t {
    reading,    // first read of the kernel's IPVS table; commands are refused
    preparing,  // servers are checked and IPVS is filled; the virtual routers are held back
    serving,    // this director may be master
    stopping,   // the virtual routers have stopped; the IPVS entries are removed
    finishing,  // lvsd waits for the notify programs
};

class Lifecycle {
public:
    // The only way to another phase. False: `next` does not follow the present one, and nothing changes.
    [[nodiscard]] bool enter(Phase next);

    [[nodiscard]] Phase phase() const { return phase_; }
    [[nodiscard]] bool is_running() const { return phase_ == Phase::preparing || phase_ == Phase::serving; }
    [[nodiscard]] bool is_ending() const { return phase_ == Phase::stopping || phase_ == Phase::finishing; }
    [[nodiscard]] bool has_served() const { return has_served_; }  // the virtual routers were started

private:
    Phase phase_ = Phase::reading;
    bool has_served_ = false;
};

}  // namespace lvs::director
