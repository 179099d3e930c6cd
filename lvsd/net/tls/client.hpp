// SPDX-License-Identifier: GPL-2.0-or-later
//
// The client's side of TLS, for the checks, lvsd-proxy and the witness: whom it trusts, which certificate it presents,
// and which name it expects. It has no socket; io/connector.hpp adds one.
#pragma once

#include <string>

#include "lvsd/base/schema.hpp"
#include "lvsd/net/tls/credentials.hpp"

namespace lvs::tls {

// The files of a client. Each one is unused if it has no text.
struct ClientFiles {
    FileText ca{};           // the trusted authorities, in place of the system's
    FileText certificate{};  // with its chain, and perhaps with its key
    FileText key{};
};

// The keys of the configuration that name these files, for errors.
struct FileKeys {
    std::string_view ca = "ca";
    std::string_view certificate = "certificate";
};
inline constexpr FileKeys kServerKeys{.ca = "server_ca", .certificate = "server_client_certificate"};

// Returns a context that trusts `files.ca` and presents `files.certificate`. Without `ca` it trusts nobody until
// trust_system() is called. The context of an error is a sentence: "`ca` is "/etc/ca.pem", but ...".
// It fails with invalid_argument if the text of a file cannot be used.
[[nodiscard]] Result<TlsContext> client_context(const ClientFiles& files, FileKeys keys = {});

// Sets the PEM text of the system's authorities. Call it before the first trust_system() of this process.
void set_system_authorities(std::string text);

// Makes the context trust the system's authorities. All contexts share them, and the first call decodes them.
// They replace its former ones. If set_system_authorities() has given none, the context trusts nobody.
void trust_system(SSL_CTX* context);

// Sends `name` in the handshake unless it is an address (RFC 6066 3). With `is_verified`, the server's certificate must
// be issued for it. An IPv6 address may have brackets. Returns false if OpenSSL refuses the name.
[[nodiscard]] bool set_server_name(SSL* connection, const std::string& name, bool is_verified);

}  // namespace lvs::tls
