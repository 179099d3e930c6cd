// SPDX-License-Identifier: GPL-2.0-or-later
//
// TLS termination for clients. Uses OpenSSL.
//
// lvsd reads and checks the files on a thread of its own. lvsd-proxy gets each text with its names, and decodes a text
// in the first handshake that needs it. That costs less than the handshake, so no number of certificates stops the
// loop.
//
// A client gets the first certificate that it can use: of those with its server name, then of those with the wildcard
// of that name. Within each group, valid ones come before expired ones, and then ECDSA comes before RSA. If no
// certificate has the name, the groups are the certificates with the same names as the first one, and those with its
// first name.
//
// Owner: the worker. Only OpenSSL has global state.
#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "lvsd/base/base.hpp"
#include "lvsd/config/model/proxy.hpp"
#include "lvsd/net/tls/credentials.hpp"

namespace lvs::proxy {

using tls::Certificate;

// The error in this value of `ciphers`; empty: it is valid.
[[nodiscard]] std::string cipher_fault(const std::string& ciphers);

class Certificates {
public:
    // `texts` must not be empty. The texts that `former` has decoded are not decoded again.
    Certificates(const model::TlsSettings& settings, std::vector<tls::CertificateText> texts,
                 const Certificates* former);
    Certificates(const Certificates&) = delete;
    Certificates& operator=(const Certificates&) = delete;

    // With Alpn::none the handshake chooses no protocol, because only the server knows which ones it speaks.
    enum class Alpn : std::uint8_t { none, http1, http2 };

    // Prepares the handshake with a client. Returns null if OpenSSL fails. The caller still owns the socket. This
    // object must live until the handshake is done.
    [[nodiscard]] TlsConnection accept(int socket, Alpn highest = Alpn::http2) const;

    // Returns a number that changes with `client_ca` and `client_certificate`; it is 0 without `client_ca`. A session
    // from before such a change must not be resumed.
    [[nodiscard]] std::uint64_t policy() const { return policy_; }

private:
    struct Entry {
        tls::CertificateText text;
        mutable std::shared_ptr<const Certificate> decoded{};
    };
    using Group = std::vector<const Entry*>;
    static int on_client_hello(SSL* connection, void* self);
    [[nodiscard]] const Group& group_of(std::string_view name) const;
    [[nodiscard]] std::vector<const Certificate*> candidates(const char* server_name) const;

    TlsContext context_;
    std::vector<Entry> all_;
    std::unordered_map<std::string_view, Group> by_name_;  // points into `all_`
    Group defaults_;
    std::uint64_t policy_ = 0;
};

// After the handshake: whether both sides chose HTTP/2 (ALPN).
[[nodiscard]] bool speaks_http2(const SSL* connection);

// After the handshake: the subject of the client's certificate; absent: it has none. Fails if the certificate has
// expired, as that of a resumed session can.
[[nodiscard]] Result<std::optional<std::string>> client_subject(const SSL* connection);

}  // namespace lvs::proxy
