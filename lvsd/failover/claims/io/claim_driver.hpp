// SPDX-License-Identifier: GPL-2.0-or-later
//
// The driver that runs Desired::claims. Thread: the loop.
#pragma once

#include <functional>
#include <set>
#include "lvsd/base/runner/io/client.hpp"
#include "lvsd/director/driver.hpp"

namespace lvs::director {

class ClaimDriver final : public Driver {
public:
    // `runner` must outlive this object. A program that is killed has no call of `on_end`.
    ClaimDriver(runner::Runner& runner, std::function<void(ClaimEnded)> on_end)
        : runner_(runner), on_end_(std::move(on_end)) {}

    // Starts each new run of Desired::claims, and kills those that have left it. `on_end` gets the result later, also a
    // failure. Does nothing unless the director serves.
    void reconcile(const Desired& desired) override;

    // Kills all running `claim` programs.
    void stop(const Desired&) override { runner_.cancel(runner::Purpose::claim); }

private:
    void run(ClaimId id, runner::Command command);

    runner::Runner& runner_;
    std::function<void(ClaimEnded)> on_end_;
    Applied applied_;
    std::set<ClaimId> begun_;
};

}  // namespace lvs::director
