// SPDX-License-Identifier: GPL-2.0-or-later
//
// Encrypts and decrypts session tickets (RFC 5077, RFC 8446 4.6.1) with keys that all workers of all directors have.
//
// Owner: the worker. It outlives the connections.
#pragma once

#include <openssl/ssl.h>

#include <array>
#include <string>
#include <vector>

namespace lvs::proxy {

class Tickets {
public:
    // Makes the connections of this context take the keys of their tickets from the object that attach() gives them.
    static void prepare(SSL_CTX* context);

    // The first secret encrypts, and all decrypt. An empty list changes nothing: a handshake may be under way.
    void set_secrets(const std::vector<std::string>& secrets);

    // Lets the connection use these keys; without a secret it gets no tickets. Call it before the handshake. A session
    // resumes only with the same `service` and the same `policy` (Certificates::policy()).
    void attach(SSL* connection, const std::string& service, std::uint64_t policy = 0) const;

private:
    using Digest = std::array<unsigned char, 32>;
    struct Key {
        Digest name, cipher, mac;
    };
    static int on_ticket(SSL* connection, unsigned char* name, unsigned char* iv, EVP_CIPHER_CTX* cipher,
                         EVP_MAC_CTX* mac, int encrypts);

    std::vector<Key> keys_;
};

}  // namespace lvs::proxy
