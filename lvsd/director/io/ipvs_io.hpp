// SPDX-License-Identifier: GPL-2.0-or-later
//
// The drivers of IPVS: its table and settings, the synchronisation of connections, and the reset of sessions.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <functional>
#include <utility>

#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/director/io/drivers/conn_sync.hpp"
#include "lvsd/director/io/drivers/kernel.hpp"
#include "lvsd/director/io/drivers/sessions.hpp"
#include "lvsd/director/loop/drivers.hpp"

namespace lvs::director {

class IpvsIo final : public IpvsDrivers {
public:
    // `on_module`: as in KernelDriver::Callbacks.
    IpvsIo(asio::io_context& loop, const Desired& desired, PeerChannel& channel, metrics::Stats& stats,
           const LoopCallbacks& callbacks, std::function<void()> on_module);

    void configure_ipvs() override;
    void change_table(engine::Patch patch) override { kernel_.reconciler().change_desired(std::move(patch)); }
    void reconcile_sync_daemons() override;
    void reconcile_kernel_settings() override { kernel_.on_settings(); }
    void on_phase() override { conn_sync_.on_phase(); }
    void carry_out(const ReadTable&) override { kernel_.read_table(); }
    void carry_out(ReadServices& read) override { kernel_.reconciler().reconcile_services(std::move(read.keys)); }
    void carry_out(ListSessions& list) override;
    void carry_out(const ResetSessions&) override { sessions_.reset(); }
    void carry_out(const SendConnections& send) override;
    void stop_sync_daemons() override { conn_sync_.stop_daemons(); }
    void stop_table() override { kernel_.stop(); }

    [[nodiscard]] bool awaits_first_table();
    void add_problems(status::Problems& out) const;
    void add_readings(Readings& out) const;
    [[nodiscard]] KernelDriver& kernel() { return kernel_; }
    [[nodiscard]] ConnSync& conn_sync() { return conn_sync_; }

private:
    void on_available();

    const Desired& desired_;
    const PeerChannel& channel_;
    LoopCallbacks callbacks_;
    KernelDriver kernel_;
    SessionResetter sessions_;
    ConnSync conn_sync_;
};

}  // namespace lvs::director
