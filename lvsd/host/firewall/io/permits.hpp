// SPDX-License-Identifier: GPL-2.0-or-later
//
// Judges the firewall for each of our services, and gives our module the permits for the fast path
// (ipvs/kmod/uapi/lvsd_ipvs.h). The module voids them by itself when the firewall changes, and reports that. So a late
// or missing judgement only makes packets slower.
//
// Each round runs on a thread of its own. A pause of nine times its duration follows, and of at least 100 ms.
//
// Owner: the driver of IPVS. Thread: the loop.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/host/firewall/firewall.hpp"

namespace lvs::firewall {

class Permits {
public:
    struct Callbacks {
        std::function<std::vector<Path>()> paths;   // the paths in the kernel's table now
        std::function<void(Judgements)> on_judged;  // after each change; empty: there is no firewall
    };
    Permits(asio::io_context& loop, Callbacks callbacks);

    // Schedules a round, because the module may be a new one. Call this and on_table() only while our module is loaded.
    // If a round cannot read the rules or give the permits, on_judged gets that error as the blocker of each service.
    void on_module();

    // Schedules a round after the kernel's table was compared with the desired one. `has_changed`: it may have new
    // servers, which need permits. Such a change needs no round while the host is known to have no firewall.
    void on_table(bool has_changed);

private:
    class Rounds;
    struct Round;
    void schedule();
    void start();
    void finish(Round round);
    void await_change();

    Callbacks callbacks_;
    std::shared_ptr<Rounds> rounds_;  // belongs to the worker while a round runs
    BlockingWorker worker_;
    Timer pause_;
    FdWatch socket_;  // a duplicate of the socket of `rounds_`
    bool is_due_ = false, is_running_ = false;
    bool has_new_servers_ = false;
    bool has_no_firewall_ = false;  // and the module will report the first one
};

}  // namespace lvs::firewall
