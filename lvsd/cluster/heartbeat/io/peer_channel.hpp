// SPDX-License-Identifier: GPL-2.0-or-later
//
// This director's end of the cluster link: its own report, and the reports of the others.
// Thread: the loop.
#pragma once

#include <functional>
#include <string>

#include "ipvs/sync.hpp"
#include "lvsd/cluster/cluster_status.hpp"
#include "lvsd/cluster/heartbeat/bulk_sync.hpp"
#include "lvsd/cluster/heartbeat/io/driver.hpp"
#include "lvsd/config/config.hpp"
#include "lvsd/director/desired.hpp"

namespace lvs::director {

class PeerChannel {
public:
    struct Callbacks {
        std::function<void(events::Event)> emit;
        std::function<void()> on_change;  // there is something new to show
        std::function<void(Input)> handle;
    };
    // `place`: the directory of lvsd's state. Two directors on one machine have different ones.
    PeerChannel(asio::io_context& loop, std::string place, std::string hostname, Callbacks callbacks);

    // Starts, changes or stops the channel for this configuration.
    // The channel is off with `channel = false`, and if there is neither a virtual router nor a way to find the other
    // announcing directors. An unusable key stops it, too, and problems() reports that.
    void configure(const model::Config& config, const Files& files, const ClusterSettings& cluster);

    // Applies a new key or new members to a running channel. A key also starts a channel that has lacked one.
    void follow(const ClusterSettings& cluster);

    // Returns this director's Report::id: a hash of the machine ID, the state directory and the host name.
    [[nodiscard]] std::uint64_t id() const { return hash_of(place_ + hostname_); }

    // Returns one entry for each path to each known director; none without a key, or while the channel is off.
    [[nodiscard]] std::vector<cluster::Neighbor> neighbors() const;

    [[nodiscard]] bool is_running() const { return driver_.is_running(); }

    // Reports the state to the other directors. Call it only while the channel runs.
    void set_own_state(OwnState own);

    // Reports the facts that the other directors only show on their screens.
    // It does nothing while the channel is off.
    void show(const status::Snapshot& snapshot, std::int64_t wall_offset_ns);

    // Returns the other directors and the counts of ignored datagrams; only our name while the channel is off.
    // `wall_offset_ns`: the wall clock minus the monotonic clock.
    [[nodiscard]] status::Cluster status(std::int64_t wall_offset_ns) const;

    // Returns the problems of the link and of the other directors, such as a wrong key, a silent peer or two masters.
    // While the channel is off, only an unusable key is one.
    [[nodiscard]] status::Problems problems() const;

    // Gives `bulk_sync` the reports of the other directors, and sends them its request or answer.
    // Returns the job to start now. While the channel is off, it ends `bulk_sync`, and returns `none`.
    [[nodiscard]] heartbeat::BulkSync::Job update_bulk_sync(heartbeat::BulkSync& bulk_sync, bool is_on);

    // Returns how the other directors want to receive synchronised connections.
    // While the channel is off, the result says only that, or `broken` if the key is unusable.
    [[nodiscard]] ipvs::RemoteDirectors others() const;

    // Reports where this director wants to receive them; absent: by multicast. `is_on`: its sync daemons run.
    void set_unicast_address(const std::optional<IpAddress>& unicast, bool is_on);

    // Returns the other directors, also those that are gone or stopped; none while the channel is off.
    [[nodiscard]] std::vector<heartbeat::Member> members() const;

    // Returns true if this director, by its last report, holds connections that a starting director must get.
    [[nodiscard]] bool has_connections() const { return report_.has_connections(); }

    // These four send their argument to the other directors. While the channel is off, the first three only record it.
    // A ballot is silently dropped then; election states and ballots also need a key.
    void set_spot_check(const heartbeat::SpotCheck& spot_check);
    void set_choices(std::vector<heartbeat::Choice> choices) { driver_.set_choices(std::move(choices)); }
    void set_election_states(std::vector<heartbeat::ElectionState> states) {
        driver_.set_election_states(std::move(states));
    }
    void send_ballot(const heartbeat::Ballot& ballot) { driver_.send_ballot(ballot); }

    // Returns the best choice of the present directors for each service; an empty result while the channel is off.
    [[nodiscard]] RemoteChoices choices() const;

    // Returns the present directors of each virtual router, and whether they need adverts by unicast. After a stop the
    // last list stays.
    [[nodiscard]] const std::vector<model::AdvertMember>& advert_members() const {
        return driver_.channel().advert_members();
    }

    // Sends a bye, and closes the sockets, if the channel runs. `is_final`: this is no restart.
    void stop(bool is_final) { driver_.stop(is_final); }

private:
    void start(const ClusterSettings& cluster);
    void send_report();
    void report_peers();
    [[nodiscard]] std::vector<heartbeat::Network> read_networks();
    void on_notice(const heartbeat::Notice& notice);
    [[nodiscard]] ClusterView view(std::int64_t wall_offset_ns) const;

    std::string place_, hostname_;
    Callbacks callbacks_;
    model::Cluster config_;
    std::string failure_;  // why the key is unusable
    std::string sync_key_;
    Time started_{}, config_since_{};
    Duration restart_lease_{};
    heartbeat::Report report_;
    std::vector<status::Router> routers_;    // as last reported
    std::vector<IpAddress> advert_senders_;  // by VRRP, as last reported
    heartbeat::Settings settings_;
    std::shared_ptr<const cluster::ClientAddresses> clients_;
    Time networks_read_{};
    std::uint64_t digest_ = 0;
    heartbeat::Driver driver_;
    bool is_authenticated_ = false;
    bool shares_ports_ = false;
    std::set<cluster::DirectorId> member_ids_;
};

}  // namespace lvs::director
