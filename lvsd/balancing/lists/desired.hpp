// SPDX-License-Identifier: GPL-2.0-or-later
//
// The lists that lvsd wants to have read, and the answers of ListDriver.
#pragma once

#include <string>
#include <vector>

#include "lvsd/config/model/server_list.hpp"
#include "lvsd/director/versioned.hpp"

namespace lvs::director {

// The desired state of one lvsd-provider. It runs while it has a request.
struct ListsWanted {
    std::string user{};
    std::vector<model::Provider> providers{};
    std::vector<model::ListRequest> requests{};
    friend bool operator==(const ListsWanted&, const ListsWanted&) = default;
};

struct DesiredLists {
    Versioned<ListsWanted> lists;  // the lists of the running configuration
};

// Answers a request, and comes again whenever the answer changes.
struct ListRead {
    enum class Purpose : std::uint8_t {
        servers,  // Desired::lists
        plan,     // Desired::list_trials
        witness,  // Desired::witness_lists
    };
    Purpose purpose = Purpose::servers;
    model::ListAnswer answer;
};

}  // namespace lvs::director
