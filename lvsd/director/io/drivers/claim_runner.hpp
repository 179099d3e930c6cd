// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs Desired::claims. Thread: the loop.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <utility>

#include "lvsd/base/runner/io/client.hpp"
#include "lvsd/director/desired.hpp"

namespace lvs::director {

class ClaimRunner {
public:
    ClaimRunner(runner::Runner& runner, std::function<void(ClaimEnded)> on_end)
        : runner_(runner), on_end_(std::move(on_end)) {}
    void reconcile(const ClaimRuns& runs);
    void stop() { runner_.cancel(runner::Purpose::claim); }

private:
    runner::Runner& runner_;
    std::function<void(ClaimEnded)> on_end_;
    std::set<ClaimId> begun_;
};

}  // namespace lvs::director
