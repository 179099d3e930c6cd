// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/http/patroni.hpp"

#include <boost/json/parse.hpp>

namespace lvs::checkers {

std::optional<PatroniStatus> read_patroni(std::string_view body) {
    boost::system::error_code error;
    const auto json = boost::json::parse(body, error);
    const auto find = [&](std::string_view path) { return json.find_pointer(path, error); };
    const auto has = [&](std::string_view path, const boost::json::value& value) {
        const auto* found = find(path);
        return found != nullptr && *found == value;
    };

    if (find("/patroni") == nullptr || find("/state") == nullptr) return std::nullopt;

    // "unknown" means that Patroni's own query has failed, which also happens while PostgreSQL is only busy.
    return PatroniStatus{.is_stopped = !has("/state", "running") && !has("/state", "unknown"),
                         .is_replica = has("/state", "running") && has("/role", "replica"),
                         .is_excluded = has("/tags/noloadbalance", true)};
}

}  // namespace lvs::checkers
