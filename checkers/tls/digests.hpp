// SPDX-License-Identifier: GPL-2.0-or-later
#pragma once

#include <string>
#include <string_view>

namespace lvs::checkers::digests {

// Returns the 32 bytes of the HMAC (RFC 2104) with SHA-256. Asserts that OpenSSL succeeds.
[[nodiscard]] std::string hmac_sha256(std::string_view key, std::string_view bytes);

// These return 16 bytes: the HMAC with MD5, and MD5 itself. RADIUS needs them. They assert that OpenSSL succeeds.
[[nodiscard]] std::string hmac_md5(std::string_view key, std::string_view bytes);
[[nodiscard]] std::string md5(std::string_view bytes);

}  // namespace lvs::checkers::digests
