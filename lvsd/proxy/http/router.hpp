// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides where a request goes, and rewrites heads by the rules of its route. It sends nothing. Pure.
//
// The steps come in this order: normalise the path, find the route, apply the rules of the service and of the route,
// rewrite the path, and then reply or rewrite the headers.
#pragma once

#include "lvsd/proxy/client_table.hpp"
#include "lvsd/proxy/http/compressor.hpp"
#include "lvsd/proxy/http/request.hpp"
#include "lvsd/proxy/http/response.hpp"

namespace lvs::proxy {

// The checks that a request must pass before its route acts.
struct Login {
    std::vector<std::pair<const Realm*, PasswordCheck>> checks;  // never empty
    std::optional<LocalReply> reply;                             // the client gets it afterwards
};

// The route of a request, and its wishes for a server.
struct Destination {
    ServiceConfig::PreparedRoute* route = nullptr;  // null: none matches
    std::uint64_t sticky = 0;                       // stats_key() of the server in the cookie, or 0
    std::optional<std::uint64_t> hash{};            // by `hash_by`; absent: by the client
    bool logs_in = false;                           // the request authenticates its connection
    std::unique_ptr<Login> login{};                 // null: it needs no password, or has passed
    std::unique_ptr<Compressor> compressor{};       // null: the response stays as it is
    Rejection rejection = Rejection::none;
};

// Finds the request's Destination, counts the request for `rate_limit`, and rewrites it. Returns the reply of
// lvsd-proxy itself, or nullopt if the request needs a login, a server or a file.
[[nodiscard]] std::optional<LocalReply> dispatch(ServiceConfig& config, SharedMemory& memory, Time now,
                                                 Request& request, Destination& out);

// Applies the route's rules for response headers, and adds the sticky cookie for the server with this address.
// `to` must have a route. It adds no cookie if the client has sent the right one, or if `address` is empty.
void rewrite_response(http::Head& head, const Request& request, const Destination& to, const Endpoint& address);

}  // namespace lvs::proxy
