// SPDX-License-Identifier: GPL-2.0-or-later
//
// Asks every second for the facts that nobody reports: sysctls, the counters of lvsd-proxy, and the connections of
// draining servers. It finds outliers and failed clients in the counters. Pure. Owner: the director.
#pragma once

#include "lvsd/balancing/table/failed_clients.hpp"
#include "lvsd/director/running_config.hpp"
#include "lvsd/proxy/services/outliers.hpp"

namespace lvs::director {

class Poller final : public Part {
public:
    Poller(RunningConfig& config, HostMonitor& host, const Handoff& handoff, Output& out)
        : config_(config), host_(host), handoff_(handoff), out_(out) {}

    // Takes counters that were read from the kernel. It finds failed clients in them, and gives the engine the
    // connections of draining servers.
    void on_kernel(Time now, const KernelRead& read);

    // Does the polls that are due: it reads the host's facts, updates the outliers, and counts the clients of drains.
    void update(Time now, const Observed& observed);

    [[nodiscard]] const Outliers& outliers() const { return outliers_; }

    [[nodiscard]] Deadline deadline() const override { return earliest({next_poll_, next_count_}); }

    // Points `readings` to the outliers and the failed clients of this object.
    void describe(Readings& readings) const override;

    [[nodiscard]] std::uint64_t generation() const override { return outliers_.generation(); }

private:
    void poll(Time now, const Observed& observed);
    void count_drains(Time now, const Observed& observed);

    RunningConfig& config_;
    HostMonitor& host_;
    const Handoff& handoff_;
    Output& out_;
    engine::Engine& engine_ = config_.engine();
    const Desired& desired_ = out_.desired();

    Deadline next_poll_, next_count_;
    Outliers outliers_;
    FailedClients failed_clients_;
    LastSeen reload_;
};

}  // namespace lvs::director
