// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds a server of a service in TCP or TLS mode that takes connections and data, and sends no byte, while another
// server answers. The samples of real flows notice only the silence of all servers, because they cannot see to which
// one lvsd-proxy has given a flow. Pure.
#pragma once

#include <map>
#include <optional>

#include "lvsd/config/model/stall.hpp"
#include "lvsd/proxy/services/hung_servers.hpp"

namespace lvs::director {

class SilentServers {
public:
    // Reads the counters. It judges no server while the service uses late binding.
    void update(Time now, const engine::ServiceStatus& status, const HungServers::Totals& total_of);

    // Returns the stall of a server in use that has got five connections since its last byte, and data for eight
    // seconds. It ends with a byte of that server, or after a minute without data.
    [[nodiscard]] const std::optional<model::Stall>& stall() const { return stall_; }

private:
    struct Silence {
        Time first_data{}, last_data{};
        std::uint64_t connections = 0;
    };
    struct Server {
        proxy::Flow seen;  // at the last update
        std::optional<Silence> silence;
    };

    void read_counters(Time now, Server& server, const proxy::Flow& flow);
    [[nodiscard]] bool is_stall(const Silence& silence) const;

    proxy::Flow seen_;                    // the whole service's
    std::map<Endpoint, Server> servers_;  // only servers in use that have had a connection
    Time last_answer_{};                  // when any server last sent a byte
    std::optional<model::Stall> stall_;
};

}  // namespace lvs::director
