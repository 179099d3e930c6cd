// SPDX-License-Identifier: GPL-2.0-or-later
//
// A health check of a server or a tracker. Part of model.hpp.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>

#include "lvsd/base/base.hpp"
#include "lvsd/base/schema.hpp"
#include "lvsd/base/shared.hpp"
#include "lvsd/config/model/proxy.hpp"
#include "lvsd/config/model/words.hpp"

namespace lvs::model {

enum class CheckId : std::uint32_t {};  // chosen by the code that requests the check

struct Check {
    std::string kind{};  // "tcp", "http"; one of the KindSpecs the checkers publish
    Duration interval = std::chrono::seconds(2);
    Duration timeout = std::chrono::seconds(1);  // one absolute deadline for the whole check
    std::uint32_t rise = 2;                      // successes in a row before a server counts as up
    std::uint32_t fall = 3;                      // failures in a row before it counts as down
    std::optional<IpAddress> address{};          // check another address than the server's
    std::optional<std::uint16_t> port{};         // check another port than the server's
    Duration fast_interval{};                    // while results contradict the state; 0 = interval
    Duration jitter{};                           // each run starts up to this much later
    Health start = Health::unknown;              // until there are results; unknown: the first one decides
    std::optional<IpAddress> source{};           // source address of the check's packets
    std::string interface {};                    // the check uses only this interface; empty = any
    std::optional<Fwmark> fwmark{};              // firewall mark of the check's packets
    Via via = Via::server;
    std::optional<ProxyProtocol> proxy_protocol{};  // the header that its connections begin with; absent: the service's
    Params params{};                                // the kind's own keys
    friend std::strong_ordering operator<=>(const Check&, const Check&) = default;
};

// Returns the address and the port to which this check of `server` connects, unless it goes through the service.
[[nodiscard]] inline Endpoint target_of(const Check& check, const Endpoint& server) {
    return {check.address.value_or(server.address), check.port.value_or(server.port)};
}

// The servers of a service usually have the same checks, and a check can hold the text of a file.
using Checks = SharedList<Check>;

}  // namespace lvs::model
