// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds in the kernel's counters the connections that failed although the checks of their server pass: the server's
// answers bypass the director, full NAT had no port for them, or an IPsec policy drops their packets. Pure.
#pragma once

#include <map>
#include <optional>

#include "ipvs/ipvs.hpp"

namespace lvs::director {

class FailedClients {
public:
    struct Failures {
        std::uint64_t unanswered = 0;       // TCP and SCTP with NAT: new connections since the server's last packet
        Time last_source_port_exhausted{};  // when ipvs::Dest::no_port last grew; zero: it has not
    };

    // The counters of `scope` were just read.
    void on_read(Time now, const ipvs::Table& table, const ipvs::Scope& scope);
    // The service forwards in another way now, which the kernel's table may not show.
    void forget_unanswered(const ipvs::ServiceKey& service);
    [[nodiscard]] Failures of(const ipvs::ServiceKey& service, const ipvs::DestKey& server) const;
    // Returns a server of the service that has lost most of its latest packets to IPsec, within the last minute.
    [[nodiscard]] std::optional<Endpoint> stopped_by_ipsec(const ipvs::ServiceKey& service) const;

private:
    struct Count {
        std::uint64_t connections = 0, in_packets = 0;
    };
    struct IpsecStreak {
        std::uint64_t drops = 0;  // since most packets last passed
        Time last_drop{};
        void update(Time now, const ipvs::Dest& before, const ipvs::Dest& after);
    };
    struct Entry {
        ipvs::Dest last;
        Count answered;  // the counters when the server's answers, or its settings, last changed
        Failures failures;
        IpsecStreak ipsec;
    };
    void read_service(Time now, const ipvs::ServiceKey& key, const ipvs::Service& service);

    std::map<ipvs::ServiceKey, std::map<ipvs::DestKey, Entry>> entries_;  // only servers that have had clients
    bool has_read_ = false;
};

}  // namespace lvs::director
