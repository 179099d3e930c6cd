// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads certificates and private keys from PEM text in memory.
#pragma once

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <memory>
#include <string_view>
#include <vector>

#include "lvsd/base/base.hpp"

namespace lvs {

using TlsContext = std::unique_ptr<SSL_CTX, Freer<SSL_CTX_free>>;
using TlsConnection = std::unique_ptr<SSL, Freer<SSL_free>>;
using TlsCertificate = std::unique_ptr<X509, Freer<X509_free>>;
using TlsKey = std::unique_ptr<EVP_PKEY, Freer<EVP_PKEY_free>>;

namespace pem {

// Keeps OpenSSL from asking for a passphrase on the terminal. Reading an encrypted key then fails.
inline int no_passphrase(char* /*buffer*/, int /*size*/, int /*writing*/, void* /*data*/) {
    return -1;
}

// Returns a BIO that reads `text`. It makes no copy, so the text must outlive it.
// The result is null if OpenSSL has no memory, or if the view has a null pointer.
[[nodiscard]] inline std::unique_ptr<BIO, Freer<BIO_free_all>> memory(std::string_view text) {
    return {BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), Freer<BIO_free_all>()};
}

struct Chain {
    std::vector<TlsCertificate> certificates;
    bool is_damaged = false;  // the certificate after these cannot be read
};

// Returns the certificates of the text in their order, up to the first damaged one.
[[nodiscard]] inline Chain read_chain(std::string_view text) {
    Chain out;
    const auto bio = memory(text);
    while (auto* certificate = PEM_read_bio_X509(bio.get(), nullptr, no_passphrase, nullptr))
        out.certificates.emplace_back(certificate);
    out.is_damaged = ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE;
    ERR_clear_error();
    return out;
}

// Returns the first private key of the text. It is null if there is none, or if the key has a passphrase.
[[nodiscard]] inline TlsKey read_key(std::string_view text) {
    TlsKey key(PEM_read_bio_PrivateKey(memory(text).get(), nullptr, no_passphrase, nullptr));
    ERR_clear_error();
    return key;
}

}  // namespace pem
}  // namespace lvs
