// SPDX-License-Identifier: GPL-2.0-or-later
//
// Turns PEM text into the credentials of TLS: a certificate with its key, and trusted authorities. The checks,
// lvsd-proxy, the witness and ACME all read their files here, so a file means the same to each of them.
//
// It opens no file. An error's context says what is wrong with the text, in words that can follow "but".
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/net/tls/certificate_info.hpp"
#include "lvsd/net/tls/pem.hpp"

namespace lvs::tls {

struct Certificate {
    TlsCertificate first;
    std::vector<TlsCertificate> chain;  // the other certificates
    TlsKey key;
    CertificateInfo info;

    // Returns OpenSSL's number for the type of the key, such as EVP_PKEY_RSA or EVP_PKEY_EC.
    [[nodiscard]] int key_type() const { return EVP_PKEY_get_base_id(key.get()); }
};

// Returns a time of a certificate in seconds since 1970. Absent: it is malformed.
[[nodiscard]] std::optional<std::int64_t> time_of(const ASN1_TIME* time);

// Returns a context for TLS 1.2 and later. It ignores OpenSSL's configuration file, which no sandbox could open.
// The result is never null: it asserts that OpenSSL succeeds.
[[nodiscard]] TlsContext new_context(const SSL_METHOD* method);

// Returns the first certificate of the text, with the others as its chain, and with its private key. Fails if one of
// them is missing or damaged, if the key has a passphrase or belongs to another certificate, or if OpenSSL finds one
// too weak.
[[nodiscard]] Result<Certificate> read_certificate(std::string_view text);

// Returns the facts of each certificate in the text, up to the first damaged one. The text needs no key.
[[nodiscard]] std::vector<CertificateInfo> describe_certificates(std::string_view text);

// Makes the connection present this certificate. Fails if OpenSSL refuses a part of it.
[[nodiscard]] Result<void> use_certificate(SSL* connection, const Certificate& certificate);

using TrustStore = std::unique_ptr<X509_STORE, Freer<X509_STORE_free>>;

// Trusts the certificates in the text, and obeys its revocation lists. An intermediate authority needs no root.
// Fails if the text has no certificate, or a damaged entry.
[[nodiscard]] Result<void> add_authorities(X509_STORE* store, std::string_view text);

// Returns the error that add_authorities() would return.
[[nodiscard]] Result<void> validate_authorities(std::string_view text);

}  // namespace lvs::tls
