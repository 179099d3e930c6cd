// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds in the kernel's counters the connections that failed although the checks of their server pass: full NAT had no
// port for them, or an IPsec policy drops their packets. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "ipvs/ipvs.hpp"
#include "lvsd/balancing/table/full_nat.hpp"
#include "lvsd/host/preflight/ipsec_drops.hpp"

namespace lvs::director {

// The module counts the packets that a policy refuses. But it sees neither what an xfrm interface drops, nor a response
// that the kernel cannot decrypt. The counters of the host have those, and name no server.
struct HostIpsec {
    preflight::IpsecDrops drops{};
    const std::map<IpAddress, Path>* paths = nullptr;  // to the servers of full NAT; may be null
};

class FailedClients {
public:
    // Takes the counters of the services in `scope`, which were just read. An absent `scope` means all services.
    void on_read(Time now, const ipvs::Table& table, const ipvs::Scope& scope, const HostIpsec& host = {});

    // Returns when ipvs::Dest::source_port_exhausted of the server last grew. It is zero if that has not happened.
    [[nodiscard]] Time last_source_port_exhausted(const ipvs::ServiceKey& service, const ipvs::DestKey& server) const;

    // Returns a server of the service that has lost most of its latest packets to IPsec, within the last minute.
    // Returns nothing if there is none. Fewer than three drops do not count.
    [[nodiscard]] std::optional<Endpoint> stopped_by_ipsec(const ipvs::ServiceKey& service) const;

    // Rises whenever last_source_port_exhausted() changes for any server.
    [[nodiscard]] std::uint64_t exhaustions() const { return exhaustions_; }

private:
    struct PathDrops {  // the counters of HostIpsec that may have the packets of one server
        std::string interface;
        std::uint64_t inbound = 0, outbound = 0;
    };
    struct IpsecStreak {
        std::uint64_t drops = 0;  // since most packets last passed
        Time last_drop{};
        std::optional<PathDrops> last_of_path;
        void update(Time now, const ipvs::Dest& before, const ipvs::Dest& after, std::optional<PathDrops> of_path);
    };
    // Returns nothing unless IPsec protects the packets to `server`.
    [[nodiscard]] static std::optional<PathDrops> drops_on_path(const HostIpsec& host, const IpAddress& server);
    struct Entry {
        ipvs::Dest last;
        Time last_source_port_exhausted{};
        IpsecStreak ipsec;
    };
    void read_service(Time now, const ipvs::ServiceKey& key, const ipvs::Service& service, const HostIpsec& host);

    std::map<ipvs::ServiceKey, std::map<ipvs::DestKey, Entry>> entries_;  // only servers that have had clients
    std::uint64_t exhaustions_ = 0;
    bool has_read_ = false;
};

}  // namespace lvs::director
