// SPDX-License-Identifier: GPL-2.0-or-later
//
// The driver of lvsd-proxy: its workers, and the workers that former lvsd have left.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "lvsd/director/driver.hpp"
#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/proxy/io/manager.hpp"
#include "lvsd/proxy/services/io/proxy_processes.hpp"
#include "lvsd/status/problems.hpp"

namespace lvs::director {

class ProxyDriver final : public DriverOf<ProxyEffect> {
public:
    // `late` outlives this object.
    ProxyDriver(asio::io_context& loop, const Options& options, const LateBinding& late,
                const LoopCallbacks& callbacks);

    // Takes over the descriptors and the processes of the handoff.
    void adopt(std::vector<Fd> listeners, std::vector<Process> former);

    // Gives the manager the ticket secrets, the services and the moves, each only if it has changed.
    void reconcile(const Desired& desired) override;

    // Sends changed pools to the workers, kills orphaned processes, or answers a trace through the callbacks.
    void perform(ProxyEffect effect, const Desired& desired) override;

    // Stops the workers, or lets them finish their connections if the ending detaches them. Except in a restart, it
    // also kills the processes of former lvsd.
    void stop(const Desired& desired) override;

    // Does the work that nothing announces, such as listening on a port that has become free. Call it every second.
    void poll(const Desired& desired);

    // Appends a problem for the first address that lvsd cannot listen on, for a resource that the workers lack, and for
    // each service that holds scarce descriptors, is overloaded, or is stalled at `max_connections`.
    void add_problems(status::Problems& out) const;

    // Returns the lvsd-proxy processes of former lvsd that still run, and then those of this one.
    [[nodiscard]] const std::vector<Process>& read_processes() { return processes_.update(manager_.pids()); }

    // Returns true if a process of a former lvsd may have connections that totals() does not include.
    [[nodiscard]] bool has_uncounted_former() const { return !manager_.counts_all_of(processes_.former()); }

    [[nodiscard]] const ProxyTotals& totals() const { return totals_; }
    [[nodiscard]] proxy::ProxyManager& manager() { return manager_; }

private:
    void configure(const std::vector<proxy::Service>& services);
    void on_worker(bool up, const std::string& reason) const;
    void on_refused(const std::string& service, const Error& why) const;

    LoopCallbacks callbacks_;
    bool is_stopped_ = false;
    Applied applied_;
    proxy::ProxyManager manager_;
    ProxyTotals totals_;
    ProxyProcesses processes_;
};

}  // namespace lvs::director
