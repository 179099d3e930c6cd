// SPDX-License-Identifier: GPL-2.0-or-later
//
// The unicast copies of the adverts of a router without `peers` (lvsd/config/model/unicast_adverts.hpp). Pure.
//
// A master always sends to the multicast group, too, so a wrong decision costs only packets. Only set_member() changes
// the destinations; no advert does. They stay when the cluster link is lost, and across a restart: the class has no
// pointers, so it is a part of SavedRole.
#pragma once

#include <array>
#include <optional>
#include <span>

#include "lvsd/config/model/unicast_adverts.hpp"
#include "vrrp/vrrp.hpp"

namespace lvs::vrrp {

class Unicast {
public:
    static constexpr std::size_t kMaxMembers = 8;

    // After a loss, multicast counts as working again when this many adverts have arrived.
    static constexpr std::uint8_t kProof = 20;

    struct Destination {
        IpAddress address;
        bool needs_copies = false;
    };

    // Adds or updates a member, and returns true if it begins to get copies. Without `needs_copies` a known member
    // stays as it is, and a new one gets none. If the list is full, a new member replaces the oldest one without
    // copies, or else the oldest.
    bool set_member(const IpAddress& address, std::optional<bool> needs_copies);
    [[nodiscard]] std::span<const Destination> members() const { return {members_.data(), count_}; }

    // Returns whether a unicast advert from `source` counts. That of a member always does. After a boot a backup knows
    // no member yet, and must not become a second master. So it accepts any host on the link, as it does by multicast,
    // until a multicast advert arrives.
    [[nodiscard]] bool accepts(const IpAddress& source, State state) const;

    // Returns whether the last advert had the same source and priority, came less than half an interval ago, and came
    // the other way: one by multicast and one by unicast.
    [[nodiscard]] bool is_repeat(Time now, const IpHeader& ip_header, const Advert& advert) const;

    // Call it for each accepted or repeated advert, after the machine has handled it.
    void note_advert(Time now, const IpHeader& ip_header, const Advert& advert);

    // Forgets that a multicast advert has arrived. Call it whenever the machine changes its state.
    void note_state_change() { has_multicast_ = false; }

    // Returns `dropped` from a copy without its multicast advert until kProof multicast adverts have arrived. Otherwise
    // it returns `arrives` for a backup that has received one in this state, and else `unknown`.
    [[nodiscard]] model::Multicast multicast(State state) const;

private:
    struct Last {
        Time time{};
        IpAddress source;
        std::uint8_t priority = 0;
        bool is_multicast = false;
    };
    std::array<Destination, kMaxMembers> members_{};
    std::size_t count_ = 0;
    std::optional<Last> last_, last_multicast_;
    std::uint8_t owed_ = 0;       // multicast adverts that must arrive before multicast counts as working
    bool has_multicast_ = false;  // one has arrived in the present state
};

}  // namespace lvs::vrrp
