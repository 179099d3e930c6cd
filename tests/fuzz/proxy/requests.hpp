// SPDX-License-Identifier: GPL-2.0-or-later
#pragma once

#include "lvsd/net/http/http1_parser.hpp"
#include "tests/unit/proxy/rig.hpp"

namespace lvs::proxy {

// Each server has got only requests that the proxy itself would accept, and that the proxy has written. Then every
// connection ends by a timeout.
inline void check_requests(Rig& rig) {
    for (const auto* server : rig.servers) {
        http::Http1Parser parser(http::Http1Parser::Reads::requests, {1U << 20U, 1000});
        for (std::string_view bytes = server->received; const auto message = parser.next(bytes);) {
            LVS_ASSERT(!std::holds_alternative<http::Reset>(*message));
            const auto* head = http::head_of(*message);
            if (head == nullptr) continue;
            LVS_ASSERT(head->fields.size() != 0 && head->fields.all().back().name == "X-Forwarded-Proto");
            if (!head->upgrade.empty()) break;
        }
    }
    for (int i = 0; i < 1000 && rig.balancer.clients() != 0; ++i)
        rig.pass(std::chrono::hours(2));
    LVS_ASSERT(rig.balancer.clients() == 0);
}

}  // namespace lvs::proxy
