// SPDX-License-Identifier: GPL-2.0-or-later
//
// This director's end of the cluster link: its own report, and the reports of the others.
// Thread: the loop.
#pragma once

#include <functional>
#include <string>

#include "ipvs/sync.hpp"
#include "lvsd/config/config.hpp"
#include "lvsd/director/choices.hpp"
#include "lvsd/director/status/cluster_status.hpp"
#include "lvsd/peers/bulk_sync.hpp"
#include "lvsd/peers/io/driver.hpp"

namespace lvs::director {

// The secret of `key_file`; empty without one. An error says what to do.
[[nodiscard]] Result<std::string> read_key(const model::Cluster& cluster);

class PeerChannel {
public:
    struct Callbacks {
        std::function<void(events::Event)> emit;
        std::function<void()> on_change;  // there is something new to show
    };
    // `place`: the directory of lvsd's state. Two directors on one machine have different ones.
    PeerChannel(asio::io_context& loop, std::string place, std::string hostname, Callbacks callbacks);

    // `changed_ns`: when the files of the configuration were changed, by the wall clock.
    void configure(const model::Config& config, std::int64_t changed_ns, Result<std::string> key);
    void show(const state::Snapshot& snapshot, std::int64_t wall_offset_ns);  // to the others
    [[nodiscard]] state::Cluster status(std::int64_t wall_offset_ns) const;
    // Gives `bulk_sync` the reports of the other directors, and sends them its request or answer.
    [[nodiscard]] peers::BulkSync::Job update_bulk_sync(peers::BulkSync& bulk_sync, bool is_on);
    // others(): how the other directors want to receive synchronised connections. set_unicast_address(): how this director does.
    [[nodiscard]] ipvs::RemoteDirectors others() const;
    void set_unicast_address(const std::optional<IpAddress>& unicast, bool is_on);
    [[nodiscard]] std::vector<peers::Member> members() const;  // none while the channel is off
    [[nodiscard]] bool has_connections() const { return report_.has_connections(); }
    void set_spot_check(const peers::SpotCheck& spot_check);  // sends it to the others
    void set_choices(std::vector<peers::Choice> choices) { driver_.set_choices(std::move(choices)); }  // likewise
    [[nodiscard]] HeardChoices choices() const;
    // More addresses to send hellos to. They stay across configure(), and none is reported as unreachable.
    void set_members(std::vector<IpAddress> members);
    void set_routers(std::vector<peers::OwnRouter> routers) { driver_.set_routers(std::move(routers)); }
    [[nodiscard]] const std::vector<model::AdvertMember>& advert_members() const {
        return driver_.channel().advert_members();
    }
    void stop() { driver_.stop(); }

private:
    void send_report();
    void on_notice(const peers::Notice& notice);
    [[nodiscard]] ClusterView view(std::int64_t wall_offset_ns) const;

    std::string place_, hostname_;
    Callbacks callbacks_;
    model::Cluster config_;
    std::string trouble_;  // why the key is unusable
    std::string sync_key_;
    Time started_{}, config_since_{};
    Duration restart_lease_{};
    peers::Report report_;
    std::vector<state::Router> routers_;  // as last shown
    std::vector<IpAddress> heard_;        // by VRRP, as last shown
    std::vector<IpAddress> members_;      // from set_members()
    peers::Driver driver_;
    bool is_authenticated_ = false;
};

}  // namespace lvs::director
