// SPDX-License-Identifier: GPL-2.0-or-later
//
// The kernel's IPVS. This driver gives the table to the reconciler, keeps the sysctls, the FTP helper and the table in
// nftables as desired, and queries the version, the limits, the fast paths and the Maglev checksums.
// It also owns the permits of the fast path.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <functional>
#include <optional>

#include "ipvs/io/ftp_helper.hpp"
#include "ipvs/io/netlink.hpp"
#include "ipvs/io/nft_table.hpp"
#include "ipvs/io/reconciler.hpp"
#include "ipvs/io/sysctls.hpp"
#include "lvsd/balancing/table/kernel_status.hpp"
#include "lvsd/director/desired.hpp"
#include "lvsd/host/firewall/io/permits.hpp"
#include "lvsd/status/alerts.hpp"
#include "lvsd/status/snapshot/snapshot.hpp"

namespace lvs::director {

class KernelDriver {
public:
    struct Callbacks {
        std::function<void(events::Event)> emit;
        std::function<void(Input)> handle;
        std::function<void()> on_change;     // the status has changed
        std::function<void()> on_available;  // IPVS has answered; this repeats in every interval
        std::function<void()> on_module;     // the module has told its version; it may be a new one
    };

    // `desired` outlives this object. Its handoff says what the former lvsd has left.
    KernelDriver(asio::io_context& loop, const Desired& desired, metrics::Stats& stats, Callbacks callbacks);

    // Takes the new `reconcile_interval`, and loads the module if late binding needs it. It warns if the kernel's own
    // module cannot serve `passive_check`.
    void on_reload();

    // Begins to update the tables in nftables and the sysctls. Call it when Desired::kernel has changed.
    void on_settings();

    // Carries out Desired::ending. Unless the table stays, it restores the sysctls and removes lvsd's tables in
    // nftables. With `stops_table` it stops the reconciler, and is_stopped() becomes true when that is done.
    void stop();

    // Reads the kernel's whole table, and answers later with TableFound. After an error that has an empty table.
    void read_table();

    // Calls ipvs::Sysctls::synchronise_by_time() if the kernel's own module is loaded, and a service needs that.
    void tune_stock_sync();

    // lvsctl gets the last counters and their age at once. This starts a new read for its next request.
    // It does nothing if IPVS is unused or fails, or if the last such read was too recent.
    void count_for_screen();

    // Sets the status of IPVS in `out`, and points it to the kernel's table as last read, the shares of the fast path
    // and the Maglev checksums.
    void add_readings(Readings& out) const;

    // Appends the failures of sysctls and of the FTP helper, and repeated drift. error() is not among them.
    void add_problems(status::Problems& out) const;

    // Returns whether stop() has finished with the table. It stays false without `stops_table` in Desired::ending.
    [[nodiscard]] bool is_stopped() const { return is_stopped_; }

    // Returns the first command of the last repair while another program keeps changing our entries. Empty: none does.
    [[nodiscard]] std::string repeated_drift() const { return drift_.last_repair(monotonic_now()); }

    [[nodiscard]] const status::IpvsStatus& status() const { return status_.status(); }

    // Returns whether the IPVS table and the tables in nftables are all as desired.
    [[nodiscard]] bool is_settled() const {
        return reconciler_.is_settled() && source_nat_.is_settled() && client_filter_.is_settled() &&
               port_marks_.is_settled();
    }

    // Returns whether IPVS has no error and its table is as desired. nftables does not count.
    [[nodiscard]] bool is_available() const { return !status_.has_failed() && reconciler_.is_settled(); }

    // Returns the error of IPVS, or else that of nftables. It is empty if there is none, even while a change is under
    // way.
    [[nodiscard]] const std::string& error() const {
        if (status_.has_failed()) return status().last_error;
        if (!source_nat_.error().empty()) return source_nat_.error();
        return client_filter_.error().empty() ? port_marks_.error() : client_filter_.error();
    }

    // Returns why a sysctl could not be set. It is empty if none has failed, or if lvsd does not use IPVS.
    [[nodiscard]] std::string sysctl_failure() const {
        return desired_.kernel.value.is_used ? settings_.failure() : "";
    }

    // Returns why the FTP helper is not as desired. It is empty if nothing has failed, or if no service needs the
    // helper.
    [[nodiscard]] std::string helper_failure() const {
        return desired_.kernel.value.helper_ports ? helper_.failure() : "";
    }
    [[nodiscard]] ipvs::Sysctls& sysctls() { return settings_; }
    [[nodiscard]] ipvs::Kernel& kernel() { return kernel_; }
    [[nodiscard]] ipvs::Reconciler& reconciler() { return reconciler_; }

private:
    void on_event(const ipvs::ReconcileEvent& event);
    void on_nft_table(const ipvs::NftTable& table, ipvs::NftTable::News news);
    void reconcile_settings();
    void read_version();
    void warn_of_passive();
    void read_limits();
    void read_fast_paths();
    void read_maglev();
    void on_judged(firewall::Judgements judgements);

    const Desired& desired_;
    metrics::Stats& stats_;
    Callbacks callbacks_;
    ipvs::Kernel kernel_;
    ipvs::Reconciler reconciler_;
    ipvs::Sysctls settings_;
    ipvs::DesiredSysctls last_sysctls_;
    ipvs::FtpHelper helper_;
    firewall::Permits permits_;
    ipvs::NftTable source_nat_, client_filter_, port_marks_;
    KernelStatus status_;
    RepeatedDrift drift_;
    FastShares fast_shares_;
    MaglevChecksums maglev_;
    std::string kube_proxy_;        // if kube-proxy runs in IPVS mode: the flag that stops it
    unsigned maglev_requests_ = 0;  // calls of read_maglev() since the pending query began
    bool is_stopped_ = false;
};

}  // namespace lvs::director
