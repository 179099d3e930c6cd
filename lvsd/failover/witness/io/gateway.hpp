// SPDX-License-Identifier: GPL-2.0-or-later
//
// The requests and responses of etcd's JSON gateway (etcd 3.4 and later, api/etcdserverpb/rpc.proto). The gateway
// writes bytes in base64 and numbers of 64 bits as strings, and leaves out a member that is 0, false or empty.
//
//   key     /lvsd/directors/00c0ffee00c0ffee-000000174876e800
//   value   {"name":"lb-a","addresses":["192.0.2.10"],"ttl":4,"cluster":["5eed5eed5eed5eed"]}
//
// While the directors cannot talk, a value also has "challenges", the names of other keys, and "election_states" in base64.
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

// Builds the request for a token, which comes in Reply::token. None of these functions sends anything.
[[nodiscard]] Call login_call(const std::string& user, const std::string& password);

// Builds the request for a member's status, whose reply sets Reply::is_full.
[[nodiscard]] Call status_call();

// Builds the request that deletes one key.
[[nodiscard]] Call delete_call(const std::string& prefix, const KeyId& id);

// Builds the transaction of the Request. Without `put` it only reads, and etcd writes nothing to its log.
[[nodiscard]] Call transaction_call(const std::string& prefix, const Request& request);

// The response to any of these calls. It has the members that belong to its call.
struct Reply {
    std::uint64_t cluster = 0;  // the ID of the etcd cluster
    std::string token{};
    bool is_full = false;  // etcd has the alarm NOSPACE
    bool has_records = false;
    View view{};
};

// Parses a response with status 200, and skips keys that are not those of directors. Fails for a damaged
// response, and for a damaged value of a director's key.
[[nodiscard]] OrReason<Reply> parse_reply(std::string_view body, const std::string& prefix);

// A response with another status than 200.
struct Refusal {
    static constexpr std::int64_t kPermissionDenied = 7;
    static constexpr std::int64_t kResourceExhausted = 8;
    static constexpr std::int64_t kFailedPrecondition = 9;  // to a login: authentication is not enabled
    std::int64_t code = 0;                                  // the gRPC status
    std::string message{};
};

// Reads the code and the message from the first line of `body`. If that is no error of etcd, the code is 0 and the
// message is the line itself. The message is cut and made printable.
[[nodiscard]] Refusal parse_refusal(std::string_view body);

}  // namespace lvs::witness
