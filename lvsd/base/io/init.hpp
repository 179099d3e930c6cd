// SPDX-License-Identifier: GPL-2.0-or-later
//
// The parent of lvsd where there is no service manager, as in a container. There the kernel kills all processes when
// the first one ends, the warden included. So the first process must not be the one that can crash.
//
//   the daemon                          its parent, "lvsd-init"
//   crashes, or ends for a restart      starts it again at once
//   sends no sign of life               kills it, and starts it again
//   fails to start, or crashes often    cleans up, and ends with 1
//   stops                               ends with 0
//
// The parent passes signals on, and reaps orphans. Its times are those of systemd/lvsd.service.
#pragma once

#include <functional>

namespace lvs {

struct Supervised {
    std::function<int()> run;              // the daemon, in a child; returns its exit status
    std::function<bool()> awaits_restart;  // whether a daemon that ended with 0 has left its work to the next one
    std::function<void()> clean_up;        // after the last daemon, unless that has stopped in order
};

// Runs the daemon in a child, and supervises it. Call it before any thread starts. In a child it returns the result of
// `daemon.run`. In the parent it returns 0 after an orderly stop, and otherwise 1.
[[nodiscard]] int run_init(const Supervised& daemon);

// Returns true if run_init() is the parent of this process.
[[nodiscard]] bool has_init();

// Shows that parent that the daemon works. Call it at least every 10 s. Without such a parent it does nothing.
void send_sign_of_life();

}  // namespace lvs
