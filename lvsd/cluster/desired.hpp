// SPDX-License-Identifier: GPL-2.0-or-later
//
// The links and the store that ClusterAgent derives, and the effects that ClusterDriver performs.
#pragma once

#include <variant>
#include "lvsd/cluster/replication/store.hpp"
#include "lvsd/director/input.hpp"
#include "lvsd/director/versioned.hpp"

namespace lvs::director {

struct ClusterSettings {
    std::string key;  // it can be ahead of Files::key
    cluster::LinkSettings link;
    std::set<cluster::DirectorId> removed;
    std::vector<IpAddress> members{};
    bool is_applying = false;  // the configuration may differ from that of the others, and from the disk, for a moment
    std::set<cluster::DirectorId> member_ids{};  // the others, also absent ones
    bool shares_ports = false;                   // a service has `shares_sources`
    friend bool operator==(const ClusterSettings&, const ClusterSettings&) = default;
};

struct DesiredCluster {
    Versioned<ClusterSettings> cluster;
    Versioned<cluster::Store> store;  // for the state directory
    std::uint64_t files_written = 0;  // rises when lvsd has written the files of the configuration
};

using ClusterEffect = std::variant<cluster::LinkCommand, heartbeat::Ballot>;

}  // namespace lvs::director
