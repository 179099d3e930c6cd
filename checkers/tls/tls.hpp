// SPDX-License-Identifier: GPL-2.0-or-later
//
// Wraps another probe in TLS. OpenSSL works on memory buffers, so the probe still handles only bytes.
//
//   tls_context   makes the SSL_CTX that all runs of a check share from keys and certificates
//   tls_sessions  keeps sessions, so that later handshakes with the same server are cheaper
//   tls           the plan and its probe: handshake, verification, then the inner probe's bytes
//
// Certificates are verified unless `verify = false` is set. The check trusts the configured authorities or else the
// system's, and expects the server's name or else its address. It evaluates the result after the handshake and before
// it sends any data, so that the reason can say what is wrong with the certificate.
//
// All plans of a process share the system's authorities. A sandboxed worker cannot open
// files, so its main says beforehand how to read the authorities. They are read when the first plan needs them.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "checkers/kind.hpp"

namespace lvs::checkers {

// `read` gives the authorities in PEM. To be called once, before any plan is started.
void use_system_authorities(std::function<std::string()> read);

// The keys that every kind over TLS has.
[[nodiscard]] std::span<const KeySpec> tls_keys();
// For kinds that exchange more than a handshake.
extern const KeySpec kResumeKey;

struct TlsUse {
    std::string default_name;       // expected in the certificate when `server_name` is not given
    std::vector<std::string> alpn;  // the protocols offered
    bool alpn_required = false;     // the server must choose one of them
    bool resume = false;            // resume sessions with a server whose certificate was accepted before
};

// `inner` runs inside the TLS connection. If it is null, the check consists of the handshake.
[[nodiscard]] Result<PlanPtr> wrap_in_tls(PlanPtr inner, const Params& params, const TlsUse& use);

// For kinds with optional TLS, when it is off: fails if a TLS key is set. The error names `wanted` ("tls = true").
[[nodiscard]] Result<void> refuse_tls_keys(const Params& params, std::string_view wanted);

// The name a certificate is for, from a Host header's value: without port, and "" for an address.
[[nodiscard]] std::string name_of_host(const std::string& host);

}  // namespace lvs::checkers
