// SPDX-License-Identifier: GPL-2.0-or-later
//
// The driver of IPVS: its table and settings, the synchronisation of connections, and the reset of sessions.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <functional>
#include <utility>

#include "lvsd/balancing/table/io/conn_sync.hpp"
#include "lvsd/balancing/table/io/kernel.hpp"
#include "lvsd/balancing/table/io/sessions.hpp"
#include "lvsd/director/driver.hpp"
#include "lvsd/director/io/callbacks.hpp"

namespace lvs::director {

class TableDriver final : public DriverOf<TableEffect> {
public:
    // It calls `on_module` when the IPVS module has told its version. The module may be a new one then.
    TableDriver(asio::io_context& loop, const Desired& desired, PeerChannel& channel, metrics::Stats& stats,
                const LoopCallbacks& callbacks, std::function<void()> on_module);

    void reconcile(const Desired& desired) override;
    void perform(TableEffect effect, const Desired& desired) override;

    // Stops the synchronisation daemons unless the table stays, and then does KernelDriver::stop().
    void stop(const Desired& desired) override;

    // Returns true while the kernel has neither taken nor refused the first table of this lvsd.
    // It is true only in the phase `preparing`, and only if lvsd uses IPVS.
    [[nodiscard]] bool awaits_first_table();

    // Appends the problems of KernelDriver, of the synchronisation, of loading the module, and of resetting sessions.
    void add_problems(status::Problems& out) const;

    // Sets the status of IPVS in `out`, with the interface of the synchronisation. It also points `out` to the kernel's
    // table, the shares of the fast path and the Maglev checksums.
    void add_readings(Readings& out) const;

    [[nodiscard]] KernelDriver& kernel() { return kernel_; }
    [[nodiscard]] ConnSync& conn_sync() { return conn_sync_; }

private:
    void on_available();
    void send(const SendConnections& request);

    const Desired& desired_;
    const PeerChannel& channel_;
    LoopCallbacks callbacks_;
    KernelDriver kernel_;
    SessionResetter sessions_;
    ConnSync conn_sync_;
    Applied applied_;
    Phase phase_ = Phase::reading;  // as `conn_sync_` knows it
};

}  // namespace lvs::director
