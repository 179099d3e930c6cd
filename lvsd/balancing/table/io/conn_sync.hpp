// SPDX-License-Identifier: GPL-2.0-or-later
//
// Shares the connections with the other directors. It runs the kernel's synchronisation daemons, tells our module its
// peers, and does the jobs of heartbeat::BulkSync while a director joins. It watches the daemons' interface, and all
// connections are sent again after an interruption.
//
// Owner: the main loop. Thread: the loop; the table of connections is read in another thread.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "ipvs/io/sync_daemons.hpp"
#include "ipvs/io/sync_peers.hpp"
#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/cluster/heartbeat/io/peer_channel.hpp"
#include "lvsd/director/desired.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"
#include "lvsd/host/preflight/preflight.hpp"
#include "lvsd/status/events.hpp"

namespace lvs::director {

class ConnSync {
public:
    struct Callbacks {
        std::function<void(events::Event)> emit;
        std::function<void()> on_change;  // the status has changed
    };
    ConnSync(asio::io_context& loop, ipvs::Kernel& kernel, const Desired& desired, PeerChannel& peer_channel,
             Callbacks callbacks);

    // Starts and stops the daemons as the configuration asks. Call it only while IPVS is loaded: it would load IPVS.
    void reconcile_daemons();

    // Stops the kernel's synchronisation daemons that lvsd has started.
    void stop_daemons() { daemon_reconciler_.stop(); }

    // Returns the daemons that lvsd has started, also in a former process, for the handoff.
    [[nodiscard]] const ipvs::SyncDaemons& own_daemons() const { return daemon_reconciler_.ours(); }

    [[nodiscard]] bool runs_a_daemon() const { return !daemon_reconciler_.running().empty(); }

    // Returns the interface of the daemons. It is empty unless the daemons of both roles run.
    [[nodiscard]] std::string interface() const;

    // Returns why synchronisation fails: a fault of the interface, or else of the daemons, or else of the peers.
    // Empty: it does not fail.
    [[nodiscard]] const std::string& failure() const;

    // Why synchronisation is not authenticated on the network of the clients: "eth0: there is no ...". Empty if it is
    // authenticated, on another network, or off.
    [[nodiscard]] std::string exposure() const;

    // Updates the module's peers, and starts the next job for a director that joins, this one or another. A burst of
    // calls does that once.
    void reconcile_soon();

    // Call it when the phase has changed. In `catching_up` this director begins to get the master's connections.
    // When that ends, possibly in a later phase, it emits how many it has got.
    void on_phase();

    // Returns whether the wait for the master's connections has ended, and its event is emitted. Some may be missing.
    [[nodiscard]] bool has_caught_up() const { return bulk_sync_.has_ended() && !bulk_sync_timer_.is_pending(); }

    // Sends all connections before a planned failover. The kernel's own module may have left out young and idle ones.
    // It calls `done` once, also after a failure, which causes only an event. It sends nothing and calls `done` at once
    // unless both daemons run, or if our module reaches all peers by itself.
    void send_all(std::function<void()> done);

    // Lets a backup ask the master for all connections again. Nothing waits for them.
    void fetch_all();

    // Does send_all(), and then asks the other directors for a sample of the connections. The argument of `done` says
    // why a failover would break connections; it is empty if they have arrived.
    using Verified = std::function<void(const std::string& error)>;

    // It calls `done` once. It does so at once with an error if another verification runs, and at once without an error
    // if no synchronisation is configured.
    void send_and_verify(Verified done);

private:
    struct Verification {
        Verified done;
        unsigned rounds = 0;
        heartbeat::SpotCheckResult last{};
        Time deadline{};  // for the answers of this round
    };

    void reconcile();
    void await_bulk_sync();
    void on_bulk_sync_ended();
    void reconcile_peers();
    void watch_link();
    void update_link();
    void on_failure(std::string& of, const std::string& failure);
    void resend_after_gap();
    void answer_spot_check();
    void sample();
    void on_samples(const Result<std::vector<std::uint32_t>>& samples);
    void await_answers();
    void end_verification(const std::string& error);
    [[nodiscard]] ipvs::Table shared_table() const;

    asio::io_context& loop_;
    ipvs::Kernel& kernel_;
    const Desired& desired_;
    PeerChannel& peer_channel_;
    Callbacks callbacks_;
    std::string daemon_failure_, link_failure_, peer_failure_;
    std::string wanted_on_;  // the interface of the desired daemons; empty: none
    preflight::LinkState link_;
    std::uint32_t source_ = 0;  // the last IPv4 address of that interface
    bool faces_clients_ = false;
    bool has_gap_ = false;  // records may have been lost
    heartbeat::SpotCheck spot_check_;
    bool is_answering_ = false;
    std::optional<Verification> verification_;
    ipvs::SyncDaemonReconciler daemon_reconciler_;
    std::optional<ipvs::SyncPeerReconciler> peer_reconciler_;
    heartbeat::BulkSync bulk_sync_;
    Timer bulk_sync_timer_{loop_}, soon_timer_{loop_}, link_timer_{loop_}, verification_timer_{loop_};
    Timer fetch_timer_{loop_};
    Time next_fetch_{};
    BlockingWorker blocking_worker_{loop_};
};

}  // namespace lvs::director
