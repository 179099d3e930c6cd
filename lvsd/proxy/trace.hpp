// SPDX-License-Identifier: GPL-2.0-or-later
//
// Answers `lvsctl trace URL`. A Balancer of its own gets the request as a worker would, so the verdict is that of the real
// parser and the real router. No server is asked, and no limit of the real workers is used up. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>
#include "lvsd/proxy/service.hpp"
#include "lvsd/proxy/shared_memory.hpp"

namespace lvs::proxy {

struct TracedRequest {
    std::string method;
    std::string authority;  // "example.org:8080"
    std::string target;     // "/path?query"
    std::string fields;     // further header lines, each with its CRLF; the last byte is LF
    std::optional<IpAddress> client;
};

struct Trace {
    std::vector<std::string> steps{};  // sentences, which may quote secrets of the configuration
    std::string route{};               // the name of the route; empty: none matches
    bool asks_pool = false;            // the route's pool gets the request; the steps do not say which server
};

// Returns what a worker with `service` does with `request`. `memory` must be new, apart from its table of blocks.
[[nodiscard]] Trace trace(const Service& service, const TracedRequest& request, SharedMemory& memory);

}  // namespace lvs::proxy
