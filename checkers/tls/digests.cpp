// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/tls/digests.hpp"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "checkers/kind.hpp"

namespace lvs::checkers::digests {
namespace {

// Returns room for a digest of this type. A sandboxed process cannot read OpenSSL's configuration.
std::string prepare_digest(const EVP_MD* type) {
    LVS_ASSERT(OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr) == 1);
    std::string room;
    room.resize(static_cast<std::size_t>(EVP_MD_get_size(type)));
    return room;
}

std::string hmac(const EVP_MD* type, std::string_view key, std::string_view bytes) {
    auto digest = prepare_digest(type);
    LVS_ASSERT(HMAC(type, key.data(), static_cast<int>(key.size()), as_bytes(bytes).data(), bytes.size(),
                    reinterpret_cast<unsigned char*>(digest.data()), nullptr) != nullptr);
    return digest;
}

}  // namespace

std::string hmac_sha256(std::string_view key, std::string_view bytes) {
    return hmac(EVP_sha256(), key, bytes);
}

std::string hmac_md5(std::string_view key, std::string_view bytes) {
    return hmac(EVP_md5(), key, bytes);
}

std::string md5(std::string_view bytes) {
    auto digest = prepare_digest(EVP_md5());
    LVS_ASSERT(EVP_Digest(bytes.data(), bytes.size(), reinterpret_cast<unsigned char*>(digest.data()), nullptr,
                          EVP_md5(), nullptr) == 1);
    return digest;
}

}  // namespace lvs::checkers::digests
