// SPDX-License-Identifier: GPL-2.0-or-later
//
// Looks after the kernel's IPVS apart from its table. It keeps the sysctls and the FTP helper as configured, and queries
// the version, the limits, the fast paths and the Maglev checksums.
//
// Owner: the daemon. Thread: the loop.
#pragma once

#include <functional>
#include <optional>

#include "ipvs/io/ftp_helper.hpp"
#include "ipvs/io/netlink.hpp"
#include "ipvs/io/sysctls.hpp"
#include "lvsd/director/io/snapshot.hpp"
#include "lvsd/director/lifecycle.hpp"
#include "lvsd/director/status/kernel_status.hpp"

namespace lvs::director {

[[nodiscard]] ipvs::DesiredSysctls settings_of(const model::Config& config);

class KernelWatch {
public:
    struct Callbacks {
        std::function<void(events::Event)> emit;
        std::function<void()> on_change;  // the status has changed
        std::function<void()> on_module;  // the module has answered; it may be a new one
    };
    // Writes `fast_shares`, `maglev` and `troubles.kube_proxy` of `observed`. `reconciler` is made after this object,
    // because its constructor can already report an event.
    KernelWatch(asio::io_context& loop, ipvs::Kernel& kernel, const std::optional<ipvs::Reconciler>& reconciler,
                const engine::Engine& engine, const Lifecycle& lifecycle, Observed& observed, Callbacks callbacks);

    // Sets the sysctls and loads the helper. Call it only while IPVS is loaded.
    void reconcile_sysctls();
    // Call it while a synchronisation daemon runs. See ipvs::Sysctls::set_sync_refresh_period().
    void set_sync_refresh_period();
    void restore_sysctls() { settings_.restore(); }

    // Updates the status, emits the events, and starts the queries that are due.
    void on_event(const ipvs::ReconcileEvent& event, metrics::Stats& stats);
    // Finds out whether lvsd's module or the stock module is loaded, and its version.
    void read_version();
    void warn_of_passive();

    [[nodiscard]] bool begin_counting() { return status_.begin_counting(monotonic_now()); }
    // See RepeatedDrift::last_repair().
    [[nodiscard]] std::string repeated_drift() const { return drift_.last_repair(monotonic_now()); }
    [[nodiscard]] bool has_failed() const { return status_.has_failed(); }
    [[nodiscard]] const state::IpvsStatus& status() const { return status_.status(); }

private:
    void reconcile_helper();
    void read_limits();
    void read_fast_paths();
    void read_maglev();

    ipvs::Kernel& kernel_;
    const std::optional<ipvs::Reconciler>& reconciler_;
    const engine::Engine& engine_;
    const Lifecycle& lifecycle_;
    Observed& observed_;
    Callbacks callbacks_;
    ipvs::Sysctls settings_;
    ipvs::FtpHelper helper_;
    KernelStatus status_;
    RepeatedDrift drift_;
    unsigned maglev_requests_ = 0;  // calls of read_maglev() since the pending query began
};

}  // namespace lvs::director
