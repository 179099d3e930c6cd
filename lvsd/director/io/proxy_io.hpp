// SPDX-License-Identifier: GPL-2.0-or-later
//
// The drivers of lvsd-proxy: its workers, the workers that former lvsd have left, and the orders of certificates.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/director/io/drivers/host.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/director/loop/drivers.hpp"
#include "lvsd/director/tls/io/acme_client.hpp"
#include "lvsd/proxy/io/manager.hpp"
#include "lvsd/status/problems.hpp"

namespace lvs::director {

class ProxyIo final : public ProxyDrivers {
public:
    // `late` outlives this object.
    ProxyIo(asio::io_context& loop, const Options& options, const LateBinding& late, const LoopCallbacks& callbacks);
    void adopt(std::vector<Fd> listeners, std::vector<Process> former);  // from the handoff

    [[nodiscard]] bool reconcile_proxy(const std::vector<proxy::Service>& services) override;
    [[nodiscard]] bool lacks_listener() const override { return manager_.refusal().has_value(); }
    void update_pools(const std::vector<proxy::Service>& services, const proxy::PoolChanges& changes) override {
        manager_.update_pools(services, changes);
    }
    void set_moves(const proxy::Moves& moves) override { manager_.set_moves(moves); }
    void set_ticket_secrets(const std::vector<std::string>& secrets) override { manager_.set_ticket_secrets(secrets); }
    void reconcile_acme(const std::vector<AcmeJob>& jobs) override { acme_.reconcile(jobs); }
    void carry_out(const KillOrphanedProxies& orphans) override;
    void detach_proxy() override;
    void stop_proxy() override;
    void kill_former_proxies() override;

    void poll();  // call it every second
    void add_problems(status::Problems& out) const;
    [[nodiscard]] const std::vector<Process>& read_processes() { return processes_.update(manager_.pids()); }
    [[nodiscard]] bool has_uncounted_former() const { return !manager_.counts_all_of(processes_.former()); }
    [[nodiscard]] const ProxyTotals& totals() const { return totals_; }
    [[nodiscard]] proxy::ProxyManager& manager() { return manager_; }

private:
    void on_worker(bool up, const std::string& reason) const;
    void on_refused(const std::string& service, const Error& why) const;

    LoopCallbacks callbacks_;
    bool is_stopped_ = false;
    AcmeClient acme_;
    proxy::ProxyManager manager_;
    ProxyTotals totals_;
    ProxyProcesses processes_;
};

}  // namespace lvs::director
