// SPDX-License-Identifier: GPL-2.0-or-later
#pragma once

#include <string>

#include "lvsd/config/model/server_list.hpp"

namespace lvs::director {

// A server that its list has lost, and that a service still uses (memberships.hpp).
struct DepartedServer {
    std::string service;
    std::string entry;       // RealServer::host of the entry that names the list
    Endpoint entry_address;  // its RealServer::address
    model::ListedServer server;
    Time deadline{};
    friend bool operator==(const DepartedServer&, const DepartedServer&) = default;
};

}  // namespace lvs::director
