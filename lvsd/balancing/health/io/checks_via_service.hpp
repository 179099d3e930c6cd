// SPDX-License-Identifier: GPL-2.0-or-later
//
// Checks with `via = "service"`: before a socket is made for one, its IPVS entry must be there and the kernel must
// accept the server's replies.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "checkers/checkers.hpp"
#include "ipvs/ipvs.hpp"
#include "lvsd/balancing/engine/engine.hpp"
#include "lvsd/status/events.hpp"

namespace lvs::director {

class ViaSockets {
public:
    using Emit = std::function<void(events::Event)>;
    explicit ViaSockets(Emit emit) : emit_(std::move(emit)) {}

    // Returns 0 if the check may have a socket. Otherwise EAGAIN (the kernel's table has no entry for the check yet),
    // ENETUNREACH (no route) or kAnswersAreRefused.
    // A check without `via` always gets 0. For IPv4 without NAT, this may set the sysctl `accept_local` and emit an
    // event.
    [[nodiscard]] int refuse(Time now, const checkers::CheckSpec& spec, const ipvs::Table& table, bool is_nat);

private:
    [[nodiscard]] std::optional<Duration> let_answers_in(const checkers::CheckSpec& spec);

    Emit emit_;
    std::map<std::pair<IpAddress, IpAddress>, Time> ready_;  // by service and server: verified until then
};

}  // namespace lvs::director
