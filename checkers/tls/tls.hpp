// SPDX-License-Identifier: GPL-2.0-or-later
//
// TLS and STARTTLS, as layers below the probe of any kind. OpenSSL works on memory buffers, so a probe still handles
// only bytes. The files of a check mean the same as those of lvsd-proxy (lvsd/net/tls).
//
// Certificates are verified unless `verify = false` is set. The check trusts the configured authorities or else the
// system's, and expects the server's name or else its address. It evaluates the result after the handshake and before
// it sends any data, so that the reason can say what is wrong with the certificate.
#pragma once

#include <span>
#include <string_view>

#include "checkers/kind.hpp"

namespace lvs::checkers {

// These two keys turn a layer on, and tls_keys() are its settings.
extern const KeySpec kTlsKey;
extern const KeySpec kStartTlsKey;

// Returns the keys that configure TLS and STARTTLS, without the two above.
[[nodiscard]] std::span<const KeySpec> tls_keys();

// Returns a plan that runs `inner` after a handshake. If `inner` is null, the handshake is the whole check.
// Fails if a file or a name cannot be used; the error begins with its key.
[[nodiscard]] Result<PlanPtr> with_tls(PlanPtr inner, const Params& params, const TlsUse& use);

// Returns a plan that runs `halves.before` in plain text, and `halves.inside` after a handshake. Fails like with_tls(),
// and if the check also has `tls = true`.
[[nodiscard]] Result<PlanPtr> with_starttls(StartTls halves, const Params& params, const TlsUse& use);

// For a check without TLS: fails if one of its settings is there all the same. The error asks for `wanted`.
[[nodiscard]] Result<void> refuse_tls_keys(const Params& params, std::string_view wanted);

// Returns the file that the key names. It has no text if the key is not set. Tests may give a text in its place.
[[nodiscard]] FileText file_in(const Params& params, std::string_view key);

}  // namespace lvs::checkers
