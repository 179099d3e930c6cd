// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs the director (director.hpp) in lvsd. It decides nothing. In each turn it gives the director what the drivers
// observe, passes the changed fields of Desired to their drivers, and carries out the effects. A driver only reports: it
// sends an Input, or says that its state has changed.
//
// main_loop.cpp has the start, the turn and the status; reconcile.cpp passes Desired and the effects to the drivers.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "lvsd/cluster/io/link_client.hpp"
#include "lvsd/dbus/io/dbus.hpp"
#include "lvsd/director/director.hpp"
#include "lvsd/director/io/change_backlog.hpp"
#include "lvsd/director/io/config_loader.hpp"
#include "lvsd/director/io/drivers/certificates.hpp"
#include "lvsd/director/io/drivers/checks.hpp"
#include "lvsd/director/io/drivers/config_file_watch.hpp"
#include "lvsd/director/io/drivers/conflict_detector.hpp"
#include "lvsd/director/io/drivers/conn_sync.hpp"
#include "lvsd/director/io/drivers/exports.hpp"
#include "lvsd/director/io/drivers/host.hpp"
#include "lvsd/director/io/drivers/kernel.hpp"
#include "lvsd/director/io/drivers/notifier.hpp"
#include "lvsd/director/io/drivers/peer_channel.hpp"
#include "lvsd/director/io/drivers/routers.hpp"
#include "lvsd/director/io/drivers/sessions.hpp"
#include "lvsd/director/io/drivers/state_file.hpp"
#include "lvsd/director/io/drivers/warden_client.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/director/io/status_publisher.hpp"
#include "lvsd/director/io/watchdog.hpp"
#include "lvsd/director/tls/io/acme_client.hpp"
#include "lvsd/metrics/io/server.hpp"
#include "lvsd/proxy/io/manager.hpp"
#include "lvsd/runtime/runtime.hpp"
#include "lvsd/state/alerts.hpp"
#include "lvsd/warden/io/handoff.hpp"

namespace lvs::director {

class MainLoop {
public:
    MainLoop(asio::io_context& loop, const Options& options);

    [[nodiscard]] Result<void> start(config::Loaded loaded);

private:
    struct Applied {  // the generations of Desired that the drivers have
        Phase phase = Phase::reading;
        std::uint64_t config = 0, kernel = 0, checks = 0, trials = 0, proxy = 0, routers = 0, trackers = 0, masters = 0,
                      exports = 0, handoff = 0, reload_signals = 0, choices = 0, cluster = 0, store = 0,
                      files_written = 0;
        std::uint64_t ticket_secrets = 0;
        cluster::LinkSettings link{};
        bool is_ready = false;
    };

    // main_loop.cpp
    [[nodiscard]] Result<void> open_bus(const model::Config& config);
    [[nodiscard]] Start recover_start(config::Loaded loaded);
    void make_drivers();
    void watch_signals();
    void handle(Input input);
    void on_change();  // a driver has changed; the director and the status must see that
    void wake();
    void turn();
    [[nodiscard]] Observed observe();
    void emit(events::Event event, Time when);  // every event passes through here
    void refresh();                             // a caller asks: publish the status now
    [[nodiscard]] state::Problems driver_problems() const;
    [[nodiscard]] StatusPublisher::Snapshot publish();

    // reconcile.cpp
    void reconcile(std::optional<engine::Patch> patch);
    void reconcile_config();
    void reconcile_cluster();
    void reconcile_sync();
    void reconcile_handoff();
    void reconcile_routers();
    void reconcile_readiness();
    void read_roles();
    void stop_drivers();
    void end_loop();
    void carry_out(Effect& effect);
    void read_host(const ReadHost& effect);

    [[nodiscard]] Places places() const { return {options_.config_path, options_.state_dir}; }
    [[nodiscard]] const Desired& desired() const { return director_->desired(); }
    [[nodiscard]] std::function<void(events::Event)> emitter() {
        return [this](events::Event event) { emit(std::move(event), monotonic_now()); };
    }
    [[nodiscard]] std::function<void(Input)> handler() {
        return [this](Input input) { handle(std::move(input)); };
    }
    [[nodiscard]] std::function<void()> observer() {
        return [this] { on_change(); };
    }

    asio::io_context& loop_;
    Options options_;
    warden::HandoffStore former_;  // outlives the routers and the checks
    std::optional<Director> director_;
    Applied applied_;
    bool is_awake_ = false;      // a turn is planned
    bool has_changed_ = false;   // a driver has called on_change()
    bool is_warden_due_ = true;  // its descriptors are out of date
    bool is_stopped_ = false;
    std::string handoff_text_;
    std::string handoff_failure_;  // why the warden has no handoff
    std::string metrics_failure_, routers_failure_;
    asio::steady_timer timer_;
    asio::signal_set signals_;
    std::map<RequestId, dbus::Reply> callers_;
    std::uint64_t requests_ = 0;
    metrics::Stats stats_;
    ServiceManager manager_;
    Watchdog watchdog_;

    StateFile state_file_;
    ConfigReader config_reader_;
    ClusterFiles cluster_files_;
    CertificateReader certificate_reader_;
    AcmeClient acme_{loop_, options_.acme_path, handler()};
    HostFacts host_;
    preflight::UnassignedAddresses unassigned_;
    proxy::ProxyManager proxy_;
    ProxyTotals proxy_totals_;
    ProxyProcesses proxy_processes_;
    std::optional<KernelDriver> kernel_;  // the optional drivers exist together with the director
    std::optional<Checks> checks_;
    Routers routers_;
    ConflictDetector conflicts_;
    SessionResetter sessions_;
    ExportDriver exports_;
    Warden warden_;
    PeerChannel peer_channel_;
    cluster::LinkClient link_;
    std::optional<ConnSync> conn_sync_;
    ConfigFileWatch config_file_watch_;

    events::Stream stream_;
    ChangeBacklog backlog_;
    std::optional<dbus::BusServer> bus_;
    Notifier notifier_;
    metrics::Server metrics_;
    StatusPublisher publisher_;
    Readings readings_;  // the parts that stay between two snapshots
    RecentRates recent_rates_;
    std::string status_line_;  // as last sent to systemd
};

}  // namespace lvs::director
