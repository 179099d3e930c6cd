// SPDX-License-Identifier: GPL-2.0-or-later
//
// Adds the name of a server to its events. The parts that make them know only its address. Pure.
#pragma once

#include <map>
#include <string>

#include "lvsd/config/model/model.hpp"
#include "lvsd/status/events.hpp"

namespace lvs::director {

class ServerNames {
public:
    // Learns the name, or else the host name, of each server. A removed server keeps its name until its service
    // changes again.
    void configure(const model::Config& config);
    void configure(const model::VirtualService& service);

    // If the details `service` and `server` are those of a server with a name: adds the detail `server_name`, and puts
    // the name before the address in the message.
    void add_to(events::Event& event) const;

private:
    struct Names {  // by address
        std::map<Endpoint, std::string> present{};
        std::map<Endpoint, std::string> removed{};  // by the last change; they may still drain
    };
    std::map<std::string, Names> services_;
};

}  // namespace lvs::director
