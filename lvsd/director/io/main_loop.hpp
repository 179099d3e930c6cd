// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs the director (director.hpp) in lvsd. It decides nothing: loop/loop.hpp has the logic of a turn. This class starts the
// parts that own the drivers, plans the turns, and collects the facts of the parts for the director and for the status.
// A driver only reports: it sends an Input, or says that its state has changed. No driver acts on the status.
#pragma once

#include <optional>

#include "lvsd/cluster/replication/io/store_files.hpp"
#include "lvsd/director/director.hpp"
#include "lvsd/director/io/address_io.hpp"
#include "lvsd/director/io/client_io.hpp"
#include "lvsd/director/io/drivers/checks.hpp"
#include "lvsd/director/io/drivers/obstacle_watch.hpp"
#include "lvsd/director/io/file_io.hpp"
#include "lvsd/director/io/handoff_io.hpp"
#include "lvsd/director/io/ipvs_io.hpp"
#include "lvsd/director/io/link_io.hpp"
#include "lvsd/director/io/operator_io.hpp"
#include "lvsd/director/io/proxy_io.hpp"
#include "lvsd/director/loop/loop.hpp"
#include "lvsd/director/status/failing_services.hpp"

namespace lvs::director {

class MainLoop final : private LoopOwner {
public:
    MainLoop(asio::io_context& io, const Options& options);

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
    void carry_out(const ReadHost& read) override;
    void end_process() override;

    [[nodiscard]] std::optional<vrrp::Snapshot> read_routers() const;
    [[nodiscard]] OwnState read_own_state();
    void refresh(bool is_screen);  // a caller asks: publish the status now
    [[nodiscard]] status::Problems driver_problems() const;
    [[nodiscard]] StatusPublisher::Snapshot publish(StatusPublisher::Cause cause);
    [[nodiscard]] status::Snapshot read_status(Extent extent);

    [[nodiscard]] Places places() const { return {options_.config_path, options_.state_dir}; }
    [[nodiscard]] const Desired& desired() const { return director_->desired(); }

    asio::io_context& io_;
    Options options_;
    std::optional<cluster::StateLockFile> state_lock_;  // `lvsctl restore` needs the state directory for itself
    asio::steady_timer timer_;
    asio::signal_set signals_;
    bool is_awake_ = false;     // a turn is planned
    bool has_changed_ = false;  // the status may be different since the last turn
    HostFacts host_;
    ObstacleWatch obstacles_{io_};
    std::optional<Director> director_;

    metrics::Stats stats_;
    Readings readings_;  // the parts that stay between two snapshots
    RecentRates recent_rates_;
    LastSeen named_;  // Desired::checks, which is new with every list of servers
    FailingSince failing_since_;
    StatusPublisher publisher_;

    runner::Runner runner_;  // its processes start when they are needed
    FileIo files_;
    ProxyIo proxy_;
    ClientIo clients_{io_, proxy_.manager(), callbacks()};
    HandoffIo handoff_;  // has the shared memory of the routers and the checks
    AddressIo addresses_;
    LinkIo links_;
    std::optional<IpvsIo> ipvs_;  // the optional members exist together with the director
    std::optional<Checks> checks_;
    OperatorIo operators_;
    std::optional<Loop> loop_;
};

}  // namespace lvs::director
