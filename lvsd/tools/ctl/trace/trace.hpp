// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl trace: which server a client gets, and why. Reads the lines of the kernel's /proc/net/ip_vs and
// /proc/net/ip_vs_conn, which both IPVS modules write. Pure; trace_command.cpp reads the files. Private to lvs_ctl.
//
// The kernel decides in this order: an existing connection with the client's port, persistence, the scheduler.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ipvs/proc.hpp"
#include "lvsd/tools/ctl/ctl.hpp"

namespace lvs::ctl {

using ipvs::proc::ConnectionRow;
using ipvs::proc::parse_connection;

struct Entry {  // a service in the kernel's table
    struct Server {
        Endpoint address;
        std::uint64_t weight = 0, active = 0, inactive = 0;
    };
    std::string scheduler;
    std::optional<std::uint8_t> persistence;  // prefix length; clients in one such network share a server
    std::vector<Server> servers;              // with equal load, the first server gets the connection
};

// Finds the service in the text of /proc/net/ip_vs. Absent: the service is not in the table.
[[nodiscard]] std::optional<Entry> parse_entry(std::string_view table, const status::Service& service);

struct Tables {
    std::optional<Entry> entry;
    std::vector<ConnectionRow> connections;   // may include other clients and services
    bool expires_quiescent_template = false;  // the sysctl: persistence ends at a server with weight 0
};

struct Client {
    IpAddress address;
    std::optional<std::uint16_t> port;
};

// Parses an address with an optional port: "192.0.2.7", "192.0.2.7:40000". Returns nothing for any other text.
[[nodiscard]] std::optional<Client> parse_client(std::string_view text);

struct Traced {
    std::vector<ConnectionRow> open{};  // connections of this client to the service
    bool is_open = false;               // the client's port has a connection; the members below describe it
    std::optional<Endpoint> server{};   // absent: none, or the kernel decides when the connection comes
    std::string why{};
    std::vector<std::pair<Endpoint, std::string>> others{};  // servers that were not chosen, and why
};

// Returns the text of a file with networks. Absent: it cannot be read.
using ReadText = std::function<std::optional<std::string>(const std::string& path)>;

// Returns the networks of `allow` or `deny`, whose items are networks or absolute paths of files with networks.
// `unread` gets the files whose networks are missing from the result.
[[nodiscard]] model::Networks read_networks(const std::vector<std::string>& written, const ReadText& read,
                                            std::vector<std::string>& unread);

// Returns the server that the client's connection has or would get, and why. It never fails: if the client is refused
// or the choice cannot be predicted, `server` is absent and `why` explains that. `read` reads the files of `allow` and
// `deny`.
[[nodiscard]] Traced trace(const Client& client, const status::Service& service, const Tables& tables,
                           const ReadText& read = {});

// Returns the lines for people: at most ten open connections, the chosen server with its reason, and the other servers.
[[nodiscard]] std::string trace_text(const Client& client, const status::Service& service, const Traced& traced);

// Returns one line of JSON with the members `server` (null if absent), `why`, `connections` and `others`.
[[nodiscard]] std::string trace_json(const Traced& traced);

// Says why a server gets no new connections: its state and reason, or "weight 0" if it is up.
[[nodiscard]] std::string why_not(const status::Server& server);

// ---- requests to services with routes

struct Url {
    std::string host, target;
    std::uint16_t port = 0;
    std::string authority{};
};

// Parses a URL such as "https://www.example.org/api/x?y". The default port is 80 or 443, and the default target "/".
// Returns nothing for a scheme other than http and https, and for an invalid host or port.
[[nodiscard]] std::optional<Url> parse_url(std::string_view text);

// Reads lvsd's answer to TraceRequest(). `others` gets all servers of the route, each with its share or with the reason
// why it has none. Throws if the answer is not the expected JSON.
[[nodiscard]] Traced trace_of_answer(std::string_view json, const status::Service& service);

// Returns the lines for people: the request and its service, the steps in `traced.why`, and one line for each server.
[[nodiscard]] std::string trace_text(const Url& url, const status::Service& service, const Traced& traced);

}  // namespace lvs::ctl
