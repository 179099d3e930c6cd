// SPDX-License-Identifier: GPL-2.0-or-later
//
// Certificates with their private keys, and TLS termination for clients. Uses OpenSSL.
//
// A file has the certificate, the rest of the chain, and the private key, all as PEM. lvsd reads the files and checks them;
// lvsd-proxy gets the texts.
//
// Owner: the worker; lvsd uses it to validate a file. Only OpenSSL has global state.
#pragma once

#include <openssl/ssl.h>

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/base/pem.hpp"
#include "lvsd/proxy/certificate_info.hpp"

namespace lvs::proxy {

struct Certificate {
    TlsContext context;
    CertificateInfo info;
};
// An error says what is wrong with the file.
[[nodiscard]] Result<Certificate> read_certificate(std::string_view text);

class Certificates {
public:
    // Skips unusable texts; lvsd has already reported them.
    explicit Certificates(const std::vector<std::string>& texts);
    [[nodiscard]] bool empty() const { return all_.empty(); }
    // The caller still owns the socket. This object must live until the handshake is done. Without
    // `offers_http` the handshake chooses no protocol (ALPN), because only the server knows which ones it speaks.
    [[nodiscard]] TlsConnection accept(int socket, bool offers_http = true) const;

private:
    static int choose(SSL* connection, int* alert, void* self);
    std::vector<Certificate> all_;
    std::map<std::string, SSL_CTX*, std::less<>> by_name_;
};

// After the handshake: whether both sides chose HTTP/2 (ALPN).
[[nodiscard]] bool speaks_http2(const SSL* connection);

}  // namespace lvs::proxy
