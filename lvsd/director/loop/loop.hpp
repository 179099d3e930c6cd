// SPDX-License-Identifier: GPL-2.0-or-later
//
// The logic of the main loop, without I/O: it steps the director, passes each changed field of Desired to its driver, and
// carries out the effects. The order of these calls is written only here. lvsd and tests/sim/cluster both run it.
#pragma once

#include <cstdint>
#include <optional>

#include "lvsd/director/loop/drivers.hpp"

namespace lvs::director {

class Director;

class Loop {
public:
    Loop(Director& director, Drivers drivers);  // all of them outlive this object

    // Call it when the director is due, and when a driver has changed. Returns the time of the next turn, which may have
    // passed already; absent: none. Between two turns the drivers have the whole configuration that the status shows.
    [[nodiscard]] std::optional<Time> turn();

private:
    struct Generations {  // as in Desired
        Phase phase = Phase::reading;
        std::uint64_t config = 0, files_written = 0, reload_signals = 0;
        std::uint64_t kernel = 0, blocked = 0, checks = 0, trials = 0, proxy = 0, moves = 0, ticket_secrets = 0;
        std::uint64_t routers = 0, trackers = 0, masters = 0, exports = 0;
        std::uint64_t stances = 0, vetoes = 0, probes = 0, grants = 0, claims = 0;
        std::uint64_t cluster = 0, choices = 0, store = 0, handoff = 0;
    };
    [[nodiscard]] static Generations generations_of(const Desired& desired);

    void step();
    void reconcile();
    void reconcile_running(const Generations& next);
    void configure();
    void reconcile_proxy();
    void reconcile_handoff(const Generations& next);
    void reconcile_routers();
    void reconcile_readiness(const Generations& next);
    void stop_drivers();
    void carry_out(Effect& effect);
    void read_host(ReadHost& read);
    [[nodiscard]] bool has_stopped() const { return applied_.phase >= Phase::stopping; }

    Director& director_;
    const Desired& desired_;
    Drivers drivers_;
    Generations applied_;        // the drivers have these
    bool is_warden_due_ = true;  // its handoff is out of date
    bool is_ready_ = false;      // as the service manager knows it
};

}  // namespace lvs::director
