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
    void configure(const model::Config& config, const Files& files, const ClusterSettings& cluster);

    // Applies a new key or new members to a running channel. A key also starts a channel that has lacked one.
    void follow(const ClusterSettings& cluster);

    [[nodiscard]] std::uint64_t id() const { return hash_of(place_ + hostname_); }
    [[nodiscard]] std::vector<cluster::Neighbor> neighbors() const;
    [[nodiscard]] bool is_running() const { return driver_.is_running(); }

    // Reports the state to the other directors. Call it only while the channel runs.
    void set_own_state(OwnState own);

    // Reports the facts that the other directors only show on their screens.
    void show(const status::Snapshot& snapshot, std::int64_t wall_offset_ns);

    [[nodiscard]] status::Cluster status(std::int64_t wall_offset_ns) const;
    [[nodiscard]] status::Problems problems() const;
    // Gives `bulk_sync` the reports of the other directors, and sends them its request or answer.
    [[nodiscard]] heartbeat::BulkSync::Job update_bulk_sync(heartbeat::BulkSync& bulk_sync, bool is_on);

    // Returns how the other directors want to receive synchronised connections.
    [[nodiscard]] ipvs::RemoteDirectors others() const;

    // Reports where this director wants to receive them; absent: by multicast. `is_on`: its sync daemons run.
    void set_unicast_address(const std::optional<IpAddress>& unicast, bool is_on);

    [[nodiscard]] std::vector<heartbeat::Member> members() const;  // none while the channel is off
    [[nodiscard]] bool has_connections() const { return report_.has_connections(); }

    // These four send their argument to the other directors.
    void set_spot_check(const heartbeat::SpotCheck& spot_check);
    void set_choices(std::vector<heartbeat::Choice> choices) { driver_.set_choices(std::move(choices)); }
    void set_stances(std::vector<heartbeat::Stance> stances) { driver_.set_stances(std::move(stances)); }
    void send_ballot(const heartbeat::Ballot& ballot) { driver_.send_ballot(ballot); }

    [[nodiscard]] RemoteChoices choices() const;
    [[nodiscard]] const std::vector<model::AdvertMember>& advert_members() const {
        return driver_.channel().advert_members();
    }
    void stop(bool is_final) { driver_.stop(is_final); }

private:
    void start(const ClusterSettings& cluster);
    void send_report();
    void report_partners();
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
