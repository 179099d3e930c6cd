// SPDX-License-Identifier: GPL-2.0-or-later
//
// The recent past of the kernel's counters: the rates of the last minute, and the share of packets on the fast path.
// Also the checksums of Maglev tables, which the kernel reports with them. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "ipvs/ipvs.hpp"
#include "lvsd/host/firewall/firewall.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::director {

// lvsd reads the counters every status::kRateStep while lvsctl shows them, and less often otherwise. The steps between
// two readings get the mean rate.
class RecentRates {
public:
    // Sets `recent_rates` of one service, whose counters were read at `counted` from the kernel, and `now` from
    // lvsd-proxy. The rates are connections per second, or requests for HTTP. Without recent traffic it gets none.
    void fill(status::WallTime counted, status::WallTime now, status::Service& service);

private:
    status::WallTime read_{};
    std::uint64_t total_ = 0;
    std::vector<std::uint64_t> rates_;  // empty until the service has had a connection
};

class FastShares {
public:
    // Takes the counts of the fast path. `paths` was read right after `table`.
    void on_read(const ipvs::FastPaths& paths, const ipvs::Table& table);

    // Takes the judgements of the firewall. `paths` was read after the module had got their permits.
    void on_judged(firewall::Judgements judgements, const ipvs::FastPaths& paths);

    // Returns the fast path of a service with these entries in the kernel, or nothing if our module does not serve it.
    [[nodiscard]] std::optional<status::FastPath> of(const std::vector<ipvs::ServiceKey>& keys) const;

private:
    struct Entry {
        ipvs::FastPath path;
        std::uint64_t packets = 0;
        std::uint64_t latest = 0, latest_fast = 0;  // between the last two readings that differed
    };
    std::map<ipvs::ServiceKey, Entry> entries_;
    firewall::Judgements judgements_;
};

class MaglevChecksums {
public:
    // Replaces all checksums with those in `paths`.
    void on_read(const ipvs::FastPaths& paths);

    // Returns the checksum of a service with these entries in the kernel, or nothing if it does not have the scheduler
    // mh of our module.
    // With several entries it is the sum of their checksums.
    [[nodiscard]] std::optional<std::uint32_t> of(const std::vector<ipvs::ServiceKey>& keys) const;

private:
    std::map<ipvs::ServiceKey, std::uint32_t> checksums_;
};

}  // namespace lvs::director
