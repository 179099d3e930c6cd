// SPDX-License-Identifier: GPL-2.0-or-later
//
// The requests and responses of etcd's JSON gateway (etcd 3.4 and later, api/etcdserverpb/rpc.proto). The gateway
// writes bytes in base64 and numbers of 64 bits as strings, and leaves out a member that is 0, false or empty.
//
//   key     /lvsd/directors/00c0ffee00c0ffee
//   value   {"name":"lb-a","addresses":["192.0.2.10"]}
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>

#include "lvsd/failover/witness/exchange.hpp"

namespace lvs::witness {

template <class T>
using OrReason = std::expected<T, std::string>;  // the reason is for the operator

struct Call {
    std::string_view path;
    std::string body;
};
[[nodiscard]] Call login_call(const std::string& user, const std::string& password);
[[nodiscard]] Call grant_call(Duration ttl);
[[nodiscard]] Call renew_call(LeaseId lease);
[[nodiscard]] Call revoke_call(LeaseId lease);
[[nodiscard]] Call status_call();
// Deletes a key that no director has. That needs the permission to write, and makes no new revision.
[[nodiscard]] Call empty_write_call(const std::string& prefix);
// Step 2 of the request. Without `put` it only reads, and etcd writes nothing to its log.
[[nodiscard]] Call transaction_call(const std::string& prefix, const Request& request, LeaseId lease);

// The response to any of these calls. It has the members that belong to its call.
struct Reply {
    std::uint64_t cluster = 0;  // the ID of the etcd cluster
    std::uint64_t term = 0;     // the Raft term
    std::string token{};
    bool has_records = false;
    View view{};  // `ttl` is 0 if the lease has expired
};
// Fails for a damaged response, and for a damaged value of a director's key. It skips other keys.
[[nodiscard]] OrReason<Reply> parse_reply(std::string_view body, const std::string& prefix);

// A response with another status than 200.
struct Refusal {
    static constexpr std::int64_t kPermissionDenied = 7;
    static constexpr std::int64_t kFailedPrecondition = 9;  // to a login: authentication is not enabled
    std::int64_t code = 0;                                  // the gRPC status
    std::string message{};
};
[[nodiscard]] Refusal parse_refusal(std::string_view body);

}  // namespace lvs::witness
