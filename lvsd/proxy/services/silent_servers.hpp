// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds the servers of a service in TCP or TLS mode that answer no client, while other servers do. The samples of real
// flows notice only the silence of all servers, because they cannot see to which one lvsd-proxy has given a flow. Pure.
//
// A server is silent if, since its last byte, it has got five connections and data for eight seconds, and the other
// servers have answered five new connections meanwhile. That ends with a byte from it, or after a minute without data.
#pragma once

#include <map>
#include <optional>

#include "lvsd/proxy/services/hung_servers.hpp"

namespace lvs::director {

class SilentServers {
public:
    // Reads the counters. It judges no server while the service uses late binding.
    void update(Time now, const engine::ServiceStatus& status, const HungServers::Totals& total_of);

    // Returns the silent servers in use, each with the number of connections that it has not answered.
    [[nodiscard]] const std::map<Endpoint, std::uint64_t>& silent() const { return silent_; }

private:
    struct Silence {
        Time first_data{}, last_data{};
        std::uint64_t connections = 0;
        std::uint64_t answers_before = 0;  // `answers_` at its beginning
    };
    struct Server {
        proxy::Flow flow;            // as of the last update
        std::uint64_t answered = 0;  // likewise: the connections on which it has sent a byte
        std::optional<Silence> silence{};
    };

    void read_counters(Time now, Server& server, const proxy::Counts& counts);
    [[nodiscard]] bool suggests_hang(const Silence& silence) const;

    proxy::Flow flow_;                    // the whole service's, as of the last update
    std::map<Endpoint, Server> servers_;  // only servers in use that have had a connection
    std::uint64_t answers_ = 0;           // the connections that any server has answered
    Time last_answer_{};
    std::map<Endpoint, std::uint64_t> silent_;
};

}  // namespace lvs::director
