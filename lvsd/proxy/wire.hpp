// SPDX-License-Identifier: GPL-2.0-or-later
//
// The language between lvsd and its proxy: datagrams on a SOCK_SEQPACKET pair.
//
//   lvsd -> proxy   Orders in pieces: Put (a virtual service: its routes, servers and weights) and Drop (it). The pieces
//                   of the first Put of a service bring its listening sockets.
//                   Share, Logs, Sockets, Files and Questions bring things that a process without privileges cannot make.
//   proxy -> lvsd   Hello (first message), Alive (once a second, with its counts), WantSockets and WantFiles. No byte of
//                   a client is in any of them.
//
// A later Put replaces routes, servers and weights. Connections and requests that are under way are not touched.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/proxy/counts.hpp"
#include "lvsd/proxy/proxy_protocol.hpp"
#include "lvsd/proxy/site.hpp"

namespace lvs::proxy::wire {

inline constexpr std::uint32_t kVersion = 3;
inline constexpr std::size_t kMaxCertificate = 60'000;
inline constexpr std::size_t kPiece = std::size_t{32} * 1024;
inline constexpr std::size_t kMaxOrder = std::size_t{64} << 20U;

using Bytes = std::vector<std::uint8_t>;

struct Put {
    std::uint32_t service = 0;
    std::string name;
    Mode mode = Mode::http;
    model::ProxySettings settings;
    std::vector<std::string> certificates;  // texts of files; not empty: TLS ends here
    std::vector<Route> routes;
    std::vector<Endpoint> late{};  // its addresses, if the worker binds its connections late
    friend bool operator==(const Put&, const Put&) = default;
};
struct Drop {
    std::uint32_t service = 0;
    friend bool operator==(const Drop&, const Drop&) = default;
};
struct Share {  // the first order; it comes with the memory of Limits
    std::uint32_t worker = 0, workers = 0;
    friend bool operator==(const Share&, const Share&) = default;
};
struct Logs {  // all files of access logs; it comes with a descriptor for each
    std::vector<std::string> paths;
    friend bool operator==(const Logs&, const Logs&) = default;
};
struct Sockets {  // it comes with TCP sockets that may bind to any address
    bool is_v6 = false;
    friend bool operator==(const Sockets&, const Sockets&) = default;
};
struct Files {                                               // all files of routes with `folder`
    std::vector<std::pair<std::string, std::string>> texts;  // path and text
    friend bool operator==(const Files&, const Files&) = default;
};
struct Questions {  // it comes with the netlink socket of late binding
    friend bool operator==(const Questions&, const Questions&) = default;
};
using Order = std::variant<Put, Drop, Share, Logs, Sockets, Files, Questions>;

struct Hello {
    std::uint32_t version = kVersion;
    friend bool operator==(const Hello&, const Hello&) = default;
};
struct Counted {  // since the last report of this part
    std::uint32_t service = 0;
    std::uint64_t part = 0;
    Counts counts;
    friend bool operator==(const Counted&, const Counted&) = default;
};
inline constexpr std::size_t kMaxCounted = 256;
struct Alive {  // several follow each other if one has no room for all counts
    std::vector<Counted> counted;
    friend bool operator==(const Alive&, const Alive&) = default;
};
struct WantSockets {  // lvsd answers with Sockets
    bool is_v6 = false;
    friend bool operator==(const WantSockets&, const WantSockets&) = default;
};
struct WantFiles {  // lvsd reads them anew, and answers with Files
    friend bool operator==(const WantFiles&, const WantFiles&) = default;
};
using Report = std::variant<Hello, Alive, WantSockets, WantFiles>;

[[nodiscard]] Bytes encode(const Order& order);
[[nodiscard]] Result<Order> decode_order(std::span<const std::uint8_t> bytes);
[[nodiscard]] Bytes encode(const Report& report);
[[nodiscard]] Result<Report> decode_report(std::span<const std::uint8_t> bytes);

// The datagrams of an encoded order, each at most kPiece + 1 bytes.
[[nodiscard]] std::vector<Bytes> pieces(std::span<const std::uint8_t> order);
// Goes before the others, with sockets for which a datagram has no room.
[[nodiscard]] inline Bytes empty_piece() {
    return {0};
}
class Joiner {
public:
    // The order, once its last piece has come.
    [[nodiscard]] Result<std::optional<Order>> add(std::span<const std::uint8_t> piece);

private:
    Bytes bytes_;
};

}  // namespace lvs::proxy::wire
