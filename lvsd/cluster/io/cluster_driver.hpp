// SPDX-License-Identifier: GPL-2.0-or-later
//
// The driver of both links between the directors: the cluster link, and the replication link.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "lvsd/base/io/timer.hpp"
#include "lvsd/cluster/heartbeat/io/peer_channel.hpp"
#include "lvsd/cluster/replication/io/link_client.hpp"
#include "lvsd/director/driver.hpp"
#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/director/io/run.hpp"

namespace lvs::director {

class ClusterDriver final : public DriverOf<ClusterEffect> {
public:
    ClusterDriver(asio::io_context& loop, const Options& options, const LoopCallbacks& callbacks,
                  std::function<OwnState()> read_own);

    void reconcile(const Desired& desired) override;

    // Gives a LinkCommand to the replication link, and sends a Ballot on the cluster link.
    void perform(ClusterEffect effect, const Desired& desired) override;

    // Sends a bye on the cluster link, and closes both links.
    void stop(const Desired& desired) override;

    // Reports the OwnState to the peers soon, because it may have changed. A burst of calls reads it once.
    // It does nothing while the cluster link is off.
    void report_soon();

    // Returns true if a present director has joined and announces addresses, or if the cluster link is off, so that
    // lvsd cannot know.
    [[nodiscard]] bool has_other_member() const;

    // Appends PeerChannel::problems(), and the reason why the replication link accepts no connections, if there is one.
    void add_problems(status::Problems& out) const;

    [[nodiscard]] PeerChannel& channel() { return channel_; }

private:
    std::function<OwnState()> read_own_;
    PeerChannel channel_;
    cluster::LinkClient replication_;
    cluster::LinkSettings settings_{};  // as `replication_` has them
    Timer report_timer_;
    Applied applied_;
};

}  // namespace lvs::director
