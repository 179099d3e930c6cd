// SPDX-License-Identifier: GPL-2.0-or-later
//
// From the configuration's certificates and keys (PEM) to an SSL_CTX. See tls.hpp.
#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <string>
#include <vector>

#include "checkers/kind.hpp"
#include "lvsd/net/tls/pem.hpp"

namespace lvs::checkers {

using TlsSession = std::unique_ptr<SSL_SESSION, Freer<SSL_SESSION_free>>;

// Makes the context from the keys `ca`, `certificate` and `key`. `alpn`: protocols to offer.
[[nodiscard]] Result<TlsContext> make_tls_context(const Params& params, const std::vector<std::string>& alpn);

// Returns the system's authorities. The store is empty unless use_system_authorities() was called.
[[nodiscard]] X509_STORE* system_authorities();

// The text of a file key; tests may give it directly.
[[nodiscard]] std::string file_text(const Params& params, std::string_view key);

}  // namespace lvs::checkers
