// SPDX-License-Identifier: GPL-2.0-or-later
//
// TLS 1.3 with an external pre-shared key and (EC)DHE (RFC 8446, 2.2). There are no certificates and no tickets, so a
// handshake ends well only if both sides have the secret. The identity of a secret is its SHA-256.
//
// Owner: lvsd-link.
#pragma once

#include <string>
#include <vector>

#include "lvsd/net/tls/pem.hpp"

namespace lvs::cluster {

class LinkTls {
public:
    // Asserts that OpenSSL can be set up.
    LinkTls();

    LinkTls(const LinkTls&) = delete;
    LinkTls& operator=(const LinkTls&) = delete;

    // Sets the secrets that accept() takes from a client.
    void set_secrets(std::vector<std::string> secrets) { secrets_ = std::move(secrets); }

    // Each returns a connection before its handshake; null if there is no memory. `secret` must live as long as the
    // result. accept() stores there the one that the client names.
    [[nodiscard]] TlsConnection accept(int socket, std::string& secret) const;
    [[nodiscard]] TlsConnection connect(int socket, std::string& secret) const;

private:
    static int find_session(SSL* connection, const unsigned char* identity, std::size_t size, SSL_SESSION** session);
    static int use_session(SSL* connection, const EVP_MD* digest, const unsigned char** identity, std::size_t* size,
                           SSL_SESSION** session);
    [[nodiscard]] TlsConnection make(int socket, std::string& secret) const;

    TlsContext context_;
    std::vector<std::string> secrets_;
};

}  // namespace lvs::cluster
