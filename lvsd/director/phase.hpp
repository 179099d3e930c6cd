// SPDX-License-Identifier: GPL-2.0-or-later
//
// The phases of a director from its start to its end. Lifecycle (lifecycle.hpp) says when each one ends.
#pragma once

#include <cstdint>

namespace lvs::director {

//   reading ─► preparing ─► catching_up ─► taking_over ─► serving ─► leaving ─► stopping ─► finishing ─► exited
//
// Phases only go forward. catching_up and leaving are skipped if there is nothing to wait for, and a stop can come in
// any phase.
enum class Phase : std::uint8_t {
    reading,      // the first read of the kernel's table; commands are refused
    preparing,    // servers are checked and IPVS is filled; the virtual routers are held back
    catching_up,  // the master sends its connections
    taking_over,  // our warden gets the handoff, before the former warden ends
    serving,      // this director may be master
    leaving,      // the traffic of announced addresses goes to other directors; then lvsd-proxy drains
    stopping,     // the virtual routers have stopped; the IPVS entries are removed
    finishing,    // lvsd waits for the notify programs and the state directory
    exited,
};

// The things that an ending director leaves behind.
struct Ending {
    bool detaches = false;     // the warden keeps the addresses and the sockets for the next lvsd
    bool is_restart = false;   // former proxy processes go on
    bool keeps_table = false;  // the IPVS entries, sync daemons and sysctls stay
    bool stops_table = false;  // lvsd has a table; the driver reports Observed::is_table_stopped

    // Returns true if no lvsd follows, so the connections of clients end.
    [[nodiscard]] bool is_final() const { return !is_restart && !detaches; }
};

struct DesiredPhase {
    Phase phase = Phase::reading;
    Ending ending;  // valid from `stopping` on

    // Returns true from `preparing` to `leaving`.
    [[nodiscard]] bool is_running() const { return phase > Phase::reading && !is_ending(); }

    // Returns true in `serving` and in `leaving`.
    [[nodiscard]] bool is_serving() const { return phase >= Phase::serving && !is_ending(); }

    // Returns true from `stopping` on, so not yet in `leaving`.
    [[nodiscard]] bool is_ending() const { return phase >= Phase::stopping; }
};

}  // namespace lvs::director
