// SPDX-License-Identifier: GPL-2.0-or-later
//
// The cryptography of logins to databases, on bytes in memory. A function returns an empty string if OpenSSL fails, for
// example because it lacks MD5. The login then fails.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace lvs::checkers::digests {

[[nodiscard]] std::string md5(std::string_view bytes);
[[nodiscard]] std::string sha1(std::string_view bytes);
[[nodiscard]] std::string sha256(std::string_view bytes);
[[nodiscard]] std::string hmac_sha256(std::string_view key, std::string_view bytes);
// Costs about a microsecond for each iteration.
[[nodiscard]] std::string pbkdf2_sha256(std::string_view password, std::string_view salt, std::uint32_t iterations);
// RSA with OAEP. `public_key`: in PEM, with at most 4096 bits.
[[nodiscard]] std::string encrypt(std::string_view public_key, std::string_view bytes);

[[nodiscard]] std::string to_base64(std::string_view bytes);
[[nodiscard]] std::string from_base64(std::string_view text);
[[nodiscard]] std::string masked(std::string bytes, std::string_view mask);  // XOR; the mask repeats

}  // namespace lvs::checkers::digests
