// SPDX-License-Identifier: GPL-2.0-or-later
//
// Finds the servers that serve a pool far worse than its other servers do, although they pass their checks. It reads
// the counters of lvsd-proxy once a second. Pure.
//
// The recent requests of a server are those of the last 10 seconds, or of up to a minute until there are 20. It is
// judged if it and a neighbour have 5, and compared with the lower median of its neighbours. It is an outlier if
//   - at least 5 and at least 20 % of its requests end with 5xx or without a response, and that is 5 times their
//     share, or
//   - most of its responses take more than 250 ms, and more than 4 times as long as most of theirs.
//
// With `passive_check` an outlier is ejected from the pool for 30 seconds, and each further time for 30 more, up to 5
// minutes. The best server of a pool is never an outlier, and an ejection counts only while another server can serve.
//
// It also finds the routes that fail, and the services in TCP or TLS mode. One fails if
//   - at least 10 and at least 40 % of its recent requests end with 5xx, or all of at least 5, or
//   - at least 10 and at least 90 % end with 5xx or because their client gives up.
// It goes on failing until these shares are below 20 % and 80 %. A route also fails if its servers have hung for half
// its `timeout`. The requests of a time without servers do not count any more once a server is back.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <tuple>
#include <vector>

#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/director/versioned.hpp"
#include "lvsd/proxy/services/hung_servers.hpp"
#include "lvsd/proxy/services/silent_servers.hpp"
#include "lvsd/proxy/stats.hpp"
#include "lvsd/status/events.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::director {

// Looks up the counters of a service, or of one of its routes, pools or servers (proxy::stats_key()).
using ProxyTotals = std::function<proxy::StatsTable::Total(const std::string& service, std::uint64_t part)>;

// The counters of a whole service in TCP or TLS mode, with each connection as one request.
// A connection that has reached no server counts as status 5xx.
[[nodiscard]] proxy::Counts connections_as_requests(const proxy::Counts& whole);

class Outliers {
public:
    struct Part {            // a route, a whole service, or one server in a pool
        proxy::Counts seen;  // the totals at the last update
        std::deque<std::pair<Time, proxy::Counts>> recent;
        std::string fault;  // how it is worse than its neighbours; empty: it is not
        Time judged{};
        std::optional<Time> ejected_until;
        unsigned ejections = 0;
        Time last_ejected{};
        bool is_failing = false, hangs = false;  // not for a server
        bool lacks_servers = false;              // likewise
    };

    // Reads the counters, and judges the routes and servers. Appends an event for each server that becomes an outlier,
    // is ejected, or is no outlier any more.
    void update(Time now, const engine::Engine& engine, const ProxyTotals& total_of, std::vector<events::Event>& out);

    // Rises when a failure, a fault, a silence or an ejection begins or ends.
    [[nodiscard]] std::uint64_t generation() const { return outliers_.generation; }

    // Returns the state of a part as of the last update(), or null if it is unknown or has had no request.
    [[nodiscard]] const Part* find(const std::string& service, std::uint64_t part) const;

    // Returns true if the route or the whole service fails by the rules above. It is false for a server or an unknown
    // part.
    [[nodiscard]] bool is_failing(const std::string& service, std::uint64_t part) const;

    // Returns the connections that a silent server in TCP or TLS mode has not answered (see SilentServers); 0 for any other.
    [[nodiscard]] std::uint64_t unanswered(const std::string& service, const Endpoint& server) const;

    // Returns the sum of the part's recent requests. It is zero for an unknown part.
    [[nodiscard]] proxy::Counts recent(const std::string& service, std::uint64_t part) const;

    // Returns true if this server in a pool was ejected at the last update(). It is false for an unknown part.
    [[nodiscard]] bool is_ejected(const std::string& service, std::uint64_t part) const;

    // Returns the totals and the recent requests of a part for the status. With `is_route`, a request without a status
    // is no error, because its client has given it up.
    [[nodiscard]] status::Responses responses(const std::string& service, std::uint64_t part,
                                              const proxy::Counts& total, bool is_route) const;

private:
    struct Step;
    using Outlier = std::tuple<std::string, std::uint64_t, bool>;  // its service, its part, and whether it is ejected
    std::map<std::string, std::map<std::uint64_t, Part>> services_;
    std::map<std::string, HungServers> hung_;
    std::map<std::string, SilentServers> silent_;
    Versioned<std::vector<Outlier>> outliers_;
};

}  // namespace lvs::director
