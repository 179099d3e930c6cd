// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/tls/digests.hpp"

#include <fmt/core.h>
#include <openssl/hmac.h>
#include <openssl/rsa.h>

#include "lvsd/base/pem.hpp"

namespace lvs::checkers::digests {
namespace {

const unsigned char* input(std::string_view bytes) {
    return reinterpret_cast<const unsigned char*>(bytes.data());
}

// `write` fills a buffer of `room` bytes, and returns the size of the result or 0.
template <class Write>
std::string result_of(std::size_t room, Write write) {
    // The sandbox forbids OpenSSL to open its configuration file.
    static const bool is_ready = OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr) == 1;
    std::string out(room, '\0');
    out.resize(is_ready ? write(reinterpret_cast<unsigned char*>(out.data())) : 0);
    ERR_clear_error();
    return out;
}

std::string digest(const char* name, std::string_view bytes) {
    return result_of(EVP_MAX_MD_SIZE, [&](unsigned char* out) {
        std::size_t size = 0;
        return EVP_Q_digest(nullptr, name, nullptr, bytes.data(), bytes.size(), out, &size) == 1 ? size : 0;
    });
}

}  // namespace

std::string md5(std::string_view bytes) {
    return digest("MD5", bytes);
}

std::string sha1(std::string_view bytes) {
    return digest("SHA1", bytes);
}

std::string sha256(std::string_view bytes) {
    return digest("SHA256", bytes);
}

std::string hmac_sha256(std::string_view key, std::string_view bytes) {
    return result_of(EVP_MAX_MD_SIZE, [&](unsigned char* out) {
        unsigned size = 0;
        HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), input(bytes), bytes.size(), out, &size);
        return std::size_t{size};
    });
}

std::string pbkdf2_sha256(std::string_view password, std::string_view salt, std::uint32_t iterations) {
    constexpr std::size_t kSize = 32;
    return result_of(kSize, [&](unsigned char* out) {
        const int done =
            PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()), input(salt),
                              static_cast<int>(salt.size()), static_cast<int>(iterations), EVP_sha256(), kSize, out);
        return done == 1 ? kSize : 0;
    });
}

std::string encrypt(std::string_view public_key, std::string_view bytes) {
    constexpr int kLargest = 4096 / 8;
    return result_of(kLargest, [&](unsigned char* out) -> std::size_t {
        const TlsKey key(PEM_read_bio_PUBKEY(pem::memory(public_key).get(), nullptr, pem::no_passphrase, nullptr));
        if (!key || EVP_PKEY_is_a(key.get(), "RSA") != 1 || EVP_PKEY_get_size(key.get()) > kLargest) return 0;
        const std::unique_ptr<EVP_PKEY_CTX, Freer<EVP_PKEY_CTX_free>> context(EVP_PKEY_CTX_new(key.get(), nullptr));
        std::size_t size = kLargest;
        const bool is_done = context && EVP_PKEY_encrypt_init(context.get()) == 1 &&
                             EVP_PKEY_CTX_set_rsa_padding(context.get(), RSA_PKCS1_OAEP_PADDING) == 1 &&
                             EVP_PKEY_encrypt(context.get(), out, &size, input(bytes), bytes.size()) == 1;
        return is_done ? size : 0;
    });
}

std::string to_base64(std::string_view bytes) {
    return result_of(bytes.size() / 3 * 4 + 5, [&](unsigned char* out) {
        return static_cast<std::size_t>(EVP_EncodeBlock(out, input(bytes), static_cast<int>(bytes.size())));
    });
}

std::string from_base64(std::string_view text) {
    return result_of(text.size() + 1, [&](unsigned char* out) {
        const int padding = text.ends_with("==") ? 2 : text.ends_with('=') ? 1 : 0;
        const int size = EVP_DecodeBlock(out, input(text), static_cast<int>(text.size())) - padding;
        return static_cast<std::size_t>(std::max(size, 0));
    });
}

std::string masked(std::string bytes, std::string_view mask) {
    if (mask.empty()) return {};
    for (std::size_t i = 0; i < bytes.size(); ++i)
        bytes[i] = static_cast<char>(bytes[i] ^ mask[i % mask.size()]);
    return bytes;
}

}  // namespace lvs::checkers::digests
