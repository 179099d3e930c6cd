// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs the director (director.hpp) in lvsd. It decides nothing: loop.hpp has the logic of a turn. This class starts the
// drivers, plans the turns, and collects the facts of the drivers for the director and for the status.
// A driver only reports: it sends an Input, or says that its state has changed. No driver acts on the status.
#pragma once

#include <optional>

#include "lvsd/api/io/operator_driver.hpp"
#include "lvsd/balancing/clients/io/client_driver.hpp"
#include "lvsd/balancing/flows/io/flow_driver.hpp"
#include "lvsd/balancing/health/io/check_driver.hpp"
#include "lvsd/balancing/lists/io/list_driver.hpp"
#include "lvsd/balancing/table/io/table_driver.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/certificates/io/certificate_driver.hpp"
#include "lvsd/cluster/io/cluster_driver.hpp"
#include "lvsd/cluster/replication/io/store_files.hpp"
#include "lvsd/director/director.hpp"
#include "lvsd/director/handoff/io/handoff_driver.hpp"
#include "lvsd/director/io/heap_trimmer.hpp"
#include "lvsd/director/loop.hpp"
#include "lvsd/director/reload/io/config_driver.hpp"
#include "lvsd/failover/announce/io/export_driver.hpp"
#include "lvsd/failover/claims/io/claim_driver.hpp"
#include "lvsd/failover/routers/io/router_driver.hpp"
#include "lvsd/failover/witness/io/witness_driver.hpp"
#include "lvsd/proxy/services/io/proxy_driver.hpp"

namespace lvs::director {

class MainLoop final : private LoopOwner {
public:
    MainLoop(asio::io_context& io, const Options& options);

    // Opens the sockets, recovers the former state, and plans the first turn; the caller then runs `io`. `loaded` must
    // have a configuration. Fails if a folder or a socket cannot be made, the routers cannot start, or `lvsctl restore`
    // runs or was interrupted.
    [[nodiscard]] Result<void> start(config::Loaded loaded);

private:
    [[nodiscard]] Result<void> open_bus(const model::Config& config);
    [[nodiscard]] Start recover_start(config::Loaded loaded);
    void report_restore();
    void make_loop();
    void watch_signals();

    [[nodiscard]] LoopCallbacks callbacks();
    void handle(Input input);
    void on_change();
    void wake();
    void turn();
    [[nodiscard]] Time now() const override { return monotonic_now(); }
    [[nodiscard]] Observed observe() override;
    void on_step(Time begin, const Outbox& out) override;
    void reconcile(const Desired& desired) override;
    void perform(ProcessEffect effect, const Desired& desired) override;
    void stop(const Desired& desired) override;
    void carry_out(const ReadHost& read);
    void carry_out(const ReadPaths& read);
    void end_process();

    [[nodiscard]] std::optional<vrrp::Snapshot> read_routers() const;
    [[nodiscard]] OwnState read_own_state();
    void refresh(const status::Selection& wanted, bool is_screen);
    [[nodiscard]] status::Problems driver_problems() const;
    [[nodiscard]] StatusPublisher::Snapshot publish(const StatusPublisher::Wanted& wanted);
    [[nodiscard]] status::Snapshot read_status(const StatusPublisher::Wanted& wanted);

    [[nodiscard]] Places places() const;
    [[nodiscard]] const Desired& desired() const { return director_->desired(); }

    asio::io_context& io_;
    Options options_;
    std::optional<cluster::StateLockFile> state_lock_;  // `lvsctl restore` needs the state directory for itself
    Timer timer_;
    asio::signal_set signals_;
    HeapTrimmer heap_{io_};
    bool is_awake_ = false;     // a turn is planned
    bool has_changed_ = false;  // the status may be different since the last turn
    HostFacts host_;
    std::optional<Director> director_;

    metrics::Stats stats_;
    Readings readings_;  // the parts that stay between two snapshots
    ServiceParts service_parts_;
    StatusPublisher publisher_;

    runner::Runner runner_;  // its processes start when they are needed
    ConfigDriver config_;
    CertificateDriver certificates_{io_, options_.acme_path, callbacks()};
    ProxyDriver proxy_;
    ClientDriver clients_{io_, proxy_.manager(), callbacks()};
    ListDriver lists_{io_, options_.provider_path, callbacks().handle};
    FlowDriver flows_{io_, options_.sampler_path, callbacks()};
    HandoffDriver handoff_;  // has the shared memory of the routers and the checks
    RouterDriver routers_;
    ClaimDriver claims_{runner_, callbacks().handle};
    ExportDriver routes_{io_, callbacks().emit};
    ClusterDriver cluster_;
    WitnessDriver witness_{io_,
                           options_.witness_path,
                           callbacks(),
                           {.set_grants = std::bind_front(&RouterDriver::set_grants, &routers_),
                            .grant_request = std::bind_front(&RouterDriver::grant_request, &routers_)}};
    std::optional<TableDriver> table_;  // the optional members exist together with the director
    std::optional<CheckDriver> checks_;
    OperatorDriver operators_;
    std::optional<Loop> loop_;
};

}  // namespace lvs::director
