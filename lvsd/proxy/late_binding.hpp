// SPDX-License-Identifier: GPL-2.0-or-later
//
// The worker's part of late binding. Our kernel module sends the first bytes of a connection (a bind request), and the
// worker replies with a server (a verdict). The connection then never reaches lvsd-proxy. ipvs/kmod/uapi/lvsd_ipvs.h
// describes the messages.
//
// The verdict "mine" gives the connection to the listening socket. lvsd-proxy uses it when choosing a server is not
// enough: for an unknown name, a malformed request, a redirect, a route that changes headers, or a route without a
// server that answers.
//
// The failures of one connection never affect the choice for another, because a server may have banned only that
// client.
//
// Pure. Owner: the worker.
#pragma once

#include <optional>
#include <span>

#include "lvsd/proxy/service_config.hpp"

namespace lvs::proxy {

struct BindRequest {
    std::uint16_t family = 0;  // the number of the netlink family
    std::uint32_t serial = 0;
    Endpoint client, service;
    std::vector<Endpoint> failed;  // the servers that refused this connection or did not answer
    std::string_view bytes;        // points into the message
};

// Returns nullopt if the message is not a valid bind request.
[[nodiscard]] std::optional<BindRequest> read_bind_request(std::string_view message);

// Returns the netlink message that answers the bind request. Without a server, the verdict is "mine".
[[nodiscard]] std::string verdict_message(const BindRequest& bind_request, const std::optional<Endpoint>& server);

class LateBinder {
public:
    struct Verdict {
        std::optional<Endpoint> server{};  // absent: "mine"
        Access access{};
        bool is_repeated = false;  // the kernel asked again before it got the verdict; `access` is empty
    };

    // Finds the route for the first bytes of a connection, and chooses a server. Returns nullopt if the decision needs
    // more bytes.
    // It never fails: invalid bytes, or a route that needs the proxy or has no server, give the verdict "mine".
    [[nodiscard]] std::optional<Verdict> decide(SharedMemory& memory, Time now, ServiceConfig& config,
                                                const BindRequest& bind_request);

private:
    struct Given {
        std::uint32_t serial = 0;
        Endpoint client{};
        std::optional<Endpoint> server{};
    };

    std::vector<Given> given_ = std::vector<Given>(1024);  // by serial
};

}  // namespace lvs::proxy
