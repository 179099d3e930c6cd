// SPDX-License-Identifier: GPL-2.0-or-later
//
// The facts that the parts of tls.hpp share.
#pragma once

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs::director {

struct TlsFacts {
    std::uint64_t id = 0;  // this director
    std::string name{};
    std::vector<std::uint64_t> connected{};  // the other members
    bool is_settled = true;                  // the members that can be reached have sent their state
    bool is_shared = true;                   // the connected members have all items
    bool is_serving = true;
    bool is_master = true;             // it is master of a virtual router, or there is none
    std::uint64_t key_generation = 0;  // rises when the key of the cluster changes or a member is removed
    std::optional<std::set<std::uint64_t>> members{};  // the others, also those that are away; absent: not known
    std::set<std::uint64_t> removed{};                 // by the operator
    bool is_restored = false;  // this lvsd has started with the files of a backup, perhaps of another member

    // Returns whether that director is among the connected members. It is false for this director itself.
    [[nodiscard]] bool reaches(std::uint64_t director) const { return std::ranges::count(connected, director) != 0; }

    // Returns true if this director is master, or is connected to any member, master or not. The CA asks the master,
    // which does not get the challenges of a director without a link.
    [[nodiscard]] bool reaches_master() const { return is_master || !connected.empty(); }

    friend bool operator==(const TlsFacts&, const TlsFacts&) = default;
};

}  // namespace lvs::director
