// SPDX-License-Identifier: GPL-2.0-or-later
//
// The messages of grpc.health.v1.Health/Check as bytes: a length-prefixed protocol buffer each way.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "lvsd/base/base.hpp"

namespace lvs::checkers::grpc {

inline constexpr std::uint64_t kServing = 1;

// Returns the body of a request with a HealthCheckRequest for `service`. Asserts that the name has at most 255 bytes.
[[nodiscard]] std::string encode_health_request(std::string_view service);

// Returns the serving status in a HealthCheckResponse, or 0 (UNKNOWN) if it has none. Fails with bad_message unless the
// body is exactly one valid, uncompressed message.
[[nodiscard]] Result<std::uint64_t> parse_health(std::span<const std::uint8_t> body);

// Returns the name of a serving status, such as "NOT_SERVING". An unknown status gives its number.
[[nodiscard]] std::string serving_name(std::uint64_t status);

// Returns the name of a grpc-status: "UNAVAILABLE" for "14". Any other text gives "grpc-status 'TEXT'".
[[nodiscard]] std::string status_name(std::string_view number);

}  // namespace lvs::checkers::grpc
