// SPDX-License-Identifier: GPL-2.0-or-later
//
// One HTTP/1.1 connection to etcd, with or without TLS. Every call blocks, at most until its deadline.
//
// Owner: a Member. Thread: that of the member.
#pragma once

#include <span>
#include <string>

#include "lvsd/base/io/fd.hpp"
#include "lvsd/config/model/witness.hpp"
#include "lvsd/failover/witness/io/gateway.hpp"
#include "lvsd/net/tls/io/connector.hpp"

namespace lvs::witness {

class Connection {
public:
    struct Response {
        unsigned status = 0;
        std::string body{};  // at most 1 MiB
    };

    Connection(const model::Witness& settings, model::EtcdUrl url);

    // Sends the call, and returns the response with any HTTP status. Connects to `address` unless the connection is
    // open. `token` may be empty. Fails for an error of TCP or TLS, at the deadline, and for a response that is too
    // large or not HTTP. After a failure, call close().
    [[nodiscard]] OrReason<Response> post(const IpAddress& address, const Call& call, const std::string& token,
                                          Time deadline);

    void close();

private:
    enum class Direction : std::uint8_t { in, out };
    [[nodiscard]] OrReason<void> open(const IpAddress& address);
    [[nodiscard]] OrReason<void> wait(Direction direction) const;
    [[nodiscard]] OrReason<std::size_t> transfer(Direction direction, std::span<char> bytes);  // at least one byte
    [[nodiscard]] OrReason<Response> receive();

    model::EtcdUrl url_;
    model::ServerTls tls_settings_;
    tls::Connector contexts_;
    Fd socket_;
    TlsConnection tls_;
    Time deadline_{};
};

}  // namespace lvs::witness
