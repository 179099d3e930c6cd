// SPDX-License-Identifier: GPL-2.0-or-later
//
// The running daemon: it owns the parts and passes messages between them; see run.hpp.
//
// Its functions are in director.cpp (start, reload, stop, reports of the parts), control.cpp (carries out the engine's decisions),
// commands.cpp (commands of callers), publish.cpp (the state), restart.cpp (from one lvsd to the next), membership.cpp
// (one of several active directors).
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "ipvs/io/netlink.hpp"
#include "ipvs/io/reconciler.hpp"
#include "lvsd/announce/io/announcer.hpp"
#include "lvsd/dbus/io/dbus.hpp"
#include "lvsd/director/io/change_backlog.hpp"
#include "lvsd/director/io/config_loader.hpp"
#include "lvsd/director/io/drivers/address_conflicts.hpp"
#include "lvsd/director/io/drivers/certificates.hpp"
#include "lvsd/director/io/drivers/checks.hpp"
#include "lvsd/director/io/drivers/config_file_watch.hpp"
#include "lvsd/director/io/drivers/conn_sync.hpp"
#include "lvsd/director/io/drivers/kernel_watch.hpp"
#include "lvsd/director/io/drivers/notifier.hpp"
#include "lvsd/director/io/drivers/peer_channel.hpp"
#include "lvsd/director/io/drivers/resolver.hpp"
#include "lvsd/director/io/drivers/routers.hpp"
#include "lvsd/director/io/drivers/warden_client.hpp"
#include "lvsd/director/io/override_store.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/director/io/snapshot.hpp"
#include "lvsd/director/io/status_publisher.hpp"
#include "lvsd/director/io/watchdog.hpp"
#include "lvsd/director/lifecycle.hpp"
#include "lvsd/director/self_check.hpp"
#include "lvsd/engine/engine.hpp"
#include "lvsd/metrics/io/server.hpp"
#include "lvsd/proxy/io/manager.hpp"
#include "lvsd/runtime/asio.hpp"
#include "lvsd/runtime/runtime.hpp"
#include "lvsd/state/events.hpp"
#include "lvsd/warden/io/handoff.hpp"

namespace lvs::director {

class Director {
public:
    Director(asio::io_context& loop, const Options& options);

    [[nodiscard]] Result<void> start(config::Loaded loaded);

private:
    // Start.
    [[nodiscard]] Result<void> open_bus();
    void watch_signals();
    void start_machines(config::Loaded loaded);
    void make_checks(const model::Global& global);
    void limit_hold();
    void start_routers_if_ready();
    void start_routers();
    [[nodiscard]] bool waits_for_kernel() const;
    [[nodiscard]] bool waits_for_connections();

    // Reload.
    void reload();
    void commit_config(LoadedConfig candidate);
    void apply_routers();

    // Reports of the parts.
    void on_ipvs(const ipvs::ReconcileEvent& event);
    void on_router_event(const vrrp::Event& event);
    void on_router_events_lost(std::uint64_t count);
    void read_roles();

    // Every event passes through here. It gets a sequence number and goes to the log, D-Bus and the notifier.
    void emit(events::Event event) { emit(std::move(event), monotonic_now()); }
    void emit(events::Event event, Time when);

    // The state snapshot: publish.cpp.
    void schedule_publish();  // something changed: show it soon
    void refresh();           // a caller asks: show it now
    void count_for_screen();
    [[nodiscard]] StatusPublisher::Snapshot show();

    // From one lvsd to the next: restart.cpp.
    void restore(const model::Config& config);
    void take_over_routers();
    void update_handoff();
    [[nodiscard]] bool can_detach() const;
    void detach();

    // One of several active directors: membership.cpp.
    void announce();
    [[nodiscard]] bool leaves_before_stop(bool restarts);  // true: stop() is called again when the traffic has left
    void command_member(const dbus::Command& command, const dbus::Reply& reply);

    // Stop.
    void stop(bool restarts = false);
    void finish();
    void end_loop();

    // The engine: control.cpp.
    void apply_engine_changes(const engine::Changes& changes);
    void push_desired();
    void apply_resolved_names();
    void reconcile_sync();
    void configure_proxy();
    void update_late_binding(const model::Config& config, engine::Changes& changes);
    [[nodiscard]] bool uses_ipvs() const { return engine_.config().needs_ipvs() || engine_.binds_late(); }
    void arm_engine();
    void watch_drains();
    void on_certificates(const CertificateFiles::News& news);
    void on_table(const ipvs::Scope& scope);
    void on_role(const std::string& router, Family family, bool is_master);
    void update_self_check();
    void arm_self_check();

    // Commands of callers: commands.cpp.
    void on_command(const dbus::Command& command, dbus::Reply reply);
    [[nodiscard]] dbus::Answer plan_or_apply(const dbus::Command& command, const std::string& path,
                                             LoadedConfig candidate);
    void note_refusal(const std::vector<config::Diagnostic>& why);
    void commit_reload(LoadedConfig candidate);
    void override_servers(const dbus::Command& command, const dbus::Reply& reply);
    void command_router(const dbus::Command& command, const dbus::Reply& reply);
    void store_overrides(std::function<void(bool is_stored)> done = {});

    asio::io_context& loop_;
    Options options_;
    warden::HandoffStore handoff_store_;  // outlives the routers and the checks
    Lifecycle lifecycle_;
    Observed observed_;
    metrics::Stats stats_;
    ServiceManager manager_;
    asio::signal_set signals_;
    Watchdog watchdog_;
    asio::steady_timer hold_timer_;  // the routers wait no longer than this
    asio::steady_timer stop_timer_;

    // The configuration as it was read, with host names. The engine's copy has addresses instead.
    [[nodiscard]] const model::Config& written() const { return written_ ? *written_ : engine_.config(); }

    Files files_;
    ConfigReader reader_{loop_, files_};
    std::optional<model::Config> written_;  // only with host names
    Resolver resolver_;
    engine::Engine engine_;
    asio::steady_timer engine_timer_;
    asio::steady_timer drain_timer_;
    bool drain_armed_ = false;
    bool push_scheduled_ = false;
    OverrideStore override_store_;

    std::optional<Checks> checks_;  // exists together with reconciler_

    CertificateWatch certificate_watch_;
    proxy::ProxyManager proxy_;

    std::optional<ipvs::Kernel> kernel_;
    std::unique_ptr<ipvs::FileStore> store_;
    std::optional<ipvs::Reconciler> reconciler_;
    std::optional<KernelWatch> kernel_watch_;  // exists together with kernel_

    Routers routers_;
    AddressConflictDetector conflicts_;
    SelfCheck self_check_;
    asio::steady_timer self_check_timer_;
    announce::Announcer announcer_;
    Warden warden_{loop_,
                   {.emit = [this](events::Event event) { emit(std::move(event)); },
                    .on_lapse = [this] { announce(); },
                    .on_ready = [this] { start_routers_if_ready(); }}};
    std::function<void()> stop_after_leaving_;  // set by the first stop() of a director that announces addresses
    PeerChannel peer_channel_;
    std::optional<ConnSync> conn_sync_;  // exists together with kernel_
    ConfigFileWatch config_file_watch_;

    events::Stream stream_;
    ChangeBacklog backlog_;
    std::optional<dbus::BusServer> bus_;
    Notifier notifier_;
    metrics::Server metrics_;
    StatusPublisher publisher_;
    RecentRates recent_rates_;
    std::string last_status_;  // the status line last sent to systemd; empty: send it again
};

}  // namespace lvs::director
