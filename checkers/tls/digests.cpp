// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/tls/digests.hpp"

#include <openssl/hmac.h>
#include <openssl/sha.h>

#include "checkers/kind.hpp"

namespace lvs::checkers::digests {

std::string hmac_sha256(std::string_view key, std::string_view bytes) {
    LVS_ASSERT(OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr) == 1);
    std::string out(SHA256_DIGEST_LENGTH, '\0');
    LVS_ASSERT(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), as_bytes(bytes).data(), bytes.size(),
                    reinterpret_cast<unsigned char*>(out.data()), nullptr) != nullptr);
    return out;
}

}  // namespace lvs::checkers::digests
