// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides which addresses of virtual services a routing daemon should announce. Pure.
// export_routes.hpp writes the routes.
//
// Each address has one of three levels. An address with several services has the highest level if they all have it, and
// the lowest only if none of them works. So one failed service does not withdraw the address of the others.
//
// An address has no level until the checks of its services have results. The first results count at once. Later a level
// drops at once, but rises only after the address has qualified for the whole hold-down time.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::announce {

enum class Preference : std::uint8_t {
    withdrawn,       // no route
    low_preference,  // a route with a worse metric: routers use it while no other director has a better one
    full,
};

// Returns "withdrawn", "low preference", or "announced" for `full`.
[[nodiscard]] std::string_view word_of(Preference preference);

struct Offer {  // the state of one service
    std::string service;
    std::vector<IpAddress> addresses;
    bool has_results = false;  // every server has a check result
    Preference preference = Preference::withdrawn;
};

struct Announced {  // a change
    IpAddress address;
    Preference from = Preference::withdrawn;
    Preference to = Preference::withdrawn;
};

class Announcements {
public:
    // Sets the level of each address, and returns the changes.
    // `limit` and `cap` both bound the level of every address. The hold-down applies when `limit` rises, but not when
    // `cap` rises.
    [[nodiscard]] std::vector<Announced> update(Time now, Duration hold_down, const std::vector<Offer>& offers,
                                                Preference limit = Preference::full, Preference cap = Preference::full);

    // Returns when the next hold-down ends, so that update() must run again. Absent: no level waits to rise.
    [[nodiscard]] std::optional<Time> deadline() const;

    // Returns the levels of the last update(), also `withdrawn`. An address that has no level yet is missing.
    [[nodiscard]] const std::map<IpAddress, Preference>& levels() const { return levels_; }

private:
    struct Past {
        Preference wanted = Preference::withdrawn;
        // When the address last qualified for less than `low_preference`, and less than `full`. Absent: never.
        std::array<std::optional<Time>, 2> below;
    };
    using Wanted = std::map<IpAddress, Preference>;

    [[nodiscard]] Wanted wanted(const std::vector<Offer>& offers, Preference limit);
    [[nodiscard]] Preference level_of(Time now, Past& past, Preference wanted) const;

    Duration hold_down_{};
    Preference cap_ = Preference::full;
    std::set<std::string> known_;  // services whose checks have had results
    std::map<IpAddress, Past> past_;
    std::map<IpAddress, Preference> levels_;
};

}  // namespace lvs::announce
