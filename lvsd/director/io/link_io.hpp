// SPDX-License-Identifier: GPL-2.0-or-later
//
// The drivers of the cluster link, of the replication link and of the witness.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "lvsd/cluster/replication/io/link_client.hpp"
#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/director/io/drivers/peer_channel.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/director/loop/drivers.hpp"
#include "lvsd/failover/witness/io/client.hpp"

namespace lvs::director {

class LinkIo final : public LinkDrivers {
public:
    LinkIo(asio::io_context& loop, const Options& options, const LoopCallbacks& callbacks,
           std::function<OwnState()> read_own);

    void configure_links(const Desired& desired) override;
    void reconcile_links(const ClusterSettings& settings) override;
    void set_choices(const std::vector<heartbeat::Choice>& choices) override { channel_.set_choices(choices); }
    void set_witness_hosts(const witness::HostAddresses& hosts) override { witness_.set_hosts(hosts); }
    void set_stances(const std::vector<heartbeat::Stance>& stances) override { channel_.set_stances(stances); }
    [[nodiscard]] const std::vector<model::AdvertMember>& advert_members() const override {
        return channel_.advert_members();
    }
    void carry_out(cluster::LinkCommand& command) override { replication_.carry_out(std::move(command)); }
    void carry_out(const heartbeat::Ballot& ballot) override { channel_.send_ballot(ballot); }
    void carry_out(witness::Request& request) override { witness_.send(std::move(request)); }
    void stop_links(bool is_final) override;

    void report_soon();                           // the OwnState may have changed; a burst of calls reads it once
    [[nodiscard]] bool has_other_member() const;  // as in Observed
    void add_problems(status::Problems& out) const;
    [[nodiscard]] PeerChannel& channel() { return channel_; }

private:
    std::function<OwnState()> read_own_;
    PeerChannel channel_;
    cluster::LinkClient replication_;
    cluster::LinkSettings settings_{};  // as `replication_` has them
    witness::Client witness_;
    asio::steady_timer timer_;
    bool is_report_planned_ = false;
};

}  // namespace lvs::director
