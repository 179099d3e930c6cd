// SPDX-License-Identifier: GPL-2.0-or-later
//
// Shares a bounded resource among the local users, so that none of them can lock out the operators.
// Private to lvs_dbus.
#pragma once

#include <sys/types.h>
#include <unistd.h>

#include <algorithm>
#include <memory>
#include <vector>

#include "lvsd/base/io/capabilities.hpp"

namespace lvs::dbus {

inline constexpr auto kNoUser = static_cast<uid_t>(-1);

struct Credentials {    // a client as it was when it connected
    pid_t process = 0;  // only on the private socket
    uid_t user = 0;
    std::vector<gid_t> groups{};
    bool is_in_group = false;  // kGroup

    // Root may do everything. So may the user who has started lvsd, unless lvsd has more rights than that user. A low
    // port does not count.
    [[nodiscard]] bool owns_daemon() const {
        if (user == 0) return true;
        if (user != ::geteuid()) return false;

        auto rights = effective_capabilities();
        return rights && rights->reset(CAP_NET_BIND_SERVICE).none();
    }

    // Returns whether the client owns the daemon or is a member of kGroup.
    [[nodiscard]] bool is_admin() const { return owns_daemon() || is_in_group; }
};

using Place = std::shared_ptr<const uid_t>;  // it is free again when its last copy is gone

class Places {
public:
    struct Limits {
        std::size_t all = 0;
        std::size_t reserved = 0;  // the last ones are for admins, because one person can have many user ids
        std::size_t per_user = 0;  // root may have all
    };
    explicit Places(Limits limits) : limits_(limits) {}

    // Takes a place for the client. Returns null if the limits leave it none.
    [[nodiscard]] Place take(const Credentials& client) {
        std::erase_if(taken_, is_free);
        if (taken_.size() >= limits_.all - (client.is_admin() ? 0 : limits_.reserved)) return nullptr;
        const auto own = static_cast<std::size_t>(std::ranges::count(taken_, client.user, &Taken::user));
        if (client.user != 0 && own >= limits_.per_user) return nullptr;
        auto place = std::make_shared<const uid_t>(client.user);
        taken_.push_back({client.user, place});
        return place;
    }

private:
    struct Taken {
        uid_t user = 0;
        Place::weak_type place;
    };
    static bool is_free(const Taken& each) { return each.place.expired(); }

    Limits limits_;
    std::vector<Taken> taken_;
};

}  // namespace lvs::dbus
