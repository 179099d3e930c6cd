// SPDX-License-Identifier: GPL-2.0-or-later
//
// The protocol between lvsd and lvsd-proxy (lvsd/base/protocol.hpp).
//
//   lvsd -> proxy   Put sets a virtual service with its routes, servers and weights; Drop
//                   removes it. The first Put of a service carries its listening sockets.
//                   Share, Logs, Sockets, Files and BindSocket carry resources that the unprivileged worker
//                   cannot open.
//   proxy -> lvsd   Alive (once a second, with its counts), Shortage, WantSockets and WantFiles. These
//                   messages contain no data from a client.
//
// A later Put replaces routes and pools. A change of health or weight is a SetServers with only the changed servers.
// Connections and requests that are under way are not touched.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "lvsd/base/protocol.hpp"
#include "lvsd/net/tls/certificate_info.hpp"
#include "lvsd/proxy/proxy_protocol.hpp"
#include "lvsd/proxy/service_config.hpp"
#include "lvsd/proxy/stats.hpp"

namespace lvs::proxy::wire {

inline constexpr std::size_t kMaxCertificate = 60'000;

struct Tls {
    model::TlsSettings settings{};
    std::vector<tls::CertificateText> certificates{};  // if there are any, the proxy terminates TLS
    friend bool operator==(const Tls&, const Tls&) = default;
};
struct Put {
    std::uint32_t service = 0;
    std::string name;
    Mode mode = Mode::http;
    model::ProxySettings settings;
    std::optional<Tls> tls{};  // absent: it has not changed. It can have many megabytes
    std::vector<Route> routes;
    std::vector<PoolConfig> pools{};
    std::vector<Endpoint> late{};  // the addresses of the service, if it uses late binding
    Challenges challenges{};
    friend bool operator==(const Put&, const Put&) = default;
};
struct Renew {  // instead of a Put in which only `tls` has changed
    std::uint32_t service = 0;
    Tls tls;
    friend bool operator==(const Renew&, const Renew&) = default;
};
struct SetServers {
    std::uint32_t service = 0;
    std::map<std::uint32_t, ServerChanges> pools{};  // by position in the latest Put
    friend bool operator==(const SetServers&, const SetServers&) = default;
};
struct Drop {
    std::uint32_t service = 0;
    friend bool operator==(const Drop&, const Drop&) = default;
};
struct Share {  // the first command; carries the two files of the SharedMemory
    std::uint32_t row = 0;
    friend bool operator==(const Share&, const Share&) = default;
};
struct Logs {  // all access log files; carries a descriptor for each
    std::vector<std::string> paths;
    bool has_journal = false;  // standard error leads to it
    friend bool operator==(const Logs&, const Logs&) = default;
};
struct Sockets {  // carries TCP sockets that may bind to any address
    bool is_v6 = false;
    friend bool operator==(const Sockets&, const Sockets&) = default;
};
struct Files {                                               // all files of routes with `webroot`
    std::vector<std::pair<std::string, std::string>> texts;  // path and text
    friend bool operator==(const Files&, const Files&) = default;
};
struct BindSocket {  // carries the netlink socket of late binding
    friend bool operator==(const BindSocket&, const BindSocket&) = default;
};
struct TicketSecrets {  // for TLS session tickets; the first one encrypts
    std::vector<std::string> secrets;
    friend bool operator==(const TicketSecrets&, const TicketSecrets&) = default;
};
using Command = std::variant<Put, Drop, Share, Logs, Sockets, Files, BindSocket, TicketSecrets, Renew, SetServers>;

struct Counted {  // since the last report of this part
    std::uint32_t service = 0;
    std::uint64_t part = 0;
    Counts counts;
    friend bool operator==(const Counted&, const Counted&) = default;
};
inline constexpr std::size_t kMaxCounted = 256;
struct Alive {  // the worker sends several if the counts do not fit into one
    std::vector<Counted> counted;
    std::uint64_t dropped_lines = 0;  // in access logs, since the last report
    friend bool operator==(const Alive&, const Alive&) = default;
};
struct WantSockets {  // lvsd answers with Sockets
    bool is_v6 = false;
    friend bool operator==(const WantSockets&, const WantSockets&) = default;
};
struct WantFiles {  // lvsd reads the folders again and answers with Files
    friend bool operator==(const WantFiles&, const WantFiles&) = default;
};
struct Shortage {                             // once a second while it lasts
    std::vector<std::uint32_t> holders{};     // if a service lacks descriptors: those that have the most
    std::vector<std::uint32_t> overloaded{};  // services that lose waiting requests; at most kMaxCounted
    std::vector<std::uint32_t> stalled{};     // overloaded services that have no place within `max_connections`
    friend bool operator==(const Shortage&, const Shortage&) = default;
};
using Report = std::variant<Alive, WantSockets, WantFiles, Shortage>;

struct Rules;
using Protocol = WorkerProtocol<Command, Report, Rules>;

}  // namespace lvs::proxy::wire

extern template struct lvs::WorkerProtocol<lvs::proxy::wire::Command, lvs::proxy::wire::Report,
                                           lvs::proxy::wire::Rules>;
