// SPDX-License-Identifier: GPL-2.0-or-later
//
// Adds the name of a server to its events. The parts that make them know only its address. Pure.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "lvsd/config/model/model.hpp"
#include "lvsd/status/events.hpp"

namespace lvs::director {

class ServerNames {
public:
    // Learns the name, or else the host name, of each server. The names of removed servers stay until the next call.
    void configure(const model::Config& config);

    // If the details `service` and `server` are those of a server with a name: adds the detail `server_name`, and puts
    // the name before the address in the message.
    void add_to(events::Event& event) const;

private:
    using Names = std::map<std::pair<std::string, std::string>, std::string>;  // by service and address
    Names names_;
    Names removed_;  // by the last configuration; they may still drain
};

}  // namespace lvs::director
