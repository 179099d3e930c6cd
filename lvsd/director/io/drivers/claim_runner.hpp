// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs Desired::claims. It has a runner of its own, so no other script delays a claim. Thread: the loop.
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
    ClaimRunner(asio::io_context& loop, std::string runner_path, std::function<void(ClaimEnded)> on_end)
        : on_end_(std::move(on_end)), runner_(loop, {.program = std::move(runner_path)}) {}
    void reconcile(const ClaimRuns& runs);
    void stop() { runner_.stop(); }

private:
    std::function<void(ClaimEnded)> on_end_;
    runner::Runner runner_;  // its process starts with the first claim
    std::set<ClaimId> begun_;
};

}  // namespace lvs::director
