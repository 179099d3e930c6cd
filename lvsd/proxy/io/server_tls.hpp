// SPDX-License-Identifier: GPL-2.0-or-later
//
// TLS from lvsd-proxy to servers. Uses OpenSSL. A context is made when a connection first needs it. The latest session
// of each server and name is kept, so that further connections resume it.
//
// Owner: the worker; lvsd uses tls_fault() to validate a configuration.
#pragma once

#include <map>
#include <string>

#include "lvsd/proxy/io/certificate.hpp"

namespace lvs::proxy {

// The TLS settings of a connection to a server.
struct ServerTlsRequest {
    const model::ServerTls& settings;
    std::uint64_t key;  // equal settings have the same one
    Endpoint server;
    const std::string& name;  // a host name or an address
    bool speaks_http = false, speaks_http2 = false;
};

class ServerTlsContexts {
public:
    // The text of the system's authorities. Call it before the sandbox closes; the first use decodes it.
    void read_system_authorities();
    // The caller still owns the socket. Null: the settings cannot be used.
    [[nodiscard]] TlsConnection connect(Time now, int socket, const ServerTlsRequest& request);
    void expire(Time now);  // forgets the contexts that no connection has needed for long

private:
    using Session = std::unique_ptr<SSL_SESSION, Freer<SSL_SESSION_free>>;
    struct Sessions {
        std::map<std::string, Session> by_server;
    };
    struct Context {
        TlsContext context;
        std::shared_ptr<Sessions> sessions;  // owners: this context and its connections
        Time used;
    };
    struct Resumption;
    static int on_session(SSL* connection, SSL_SESSION* session);
    static int resumption_index();

    std::map<std::uint64_t, Context> contexts_;
    std::string system_text_;
    TrustStore system_;
};

// After a failed handshake: a static text that says why. It clears OpenSSL's errors.
[[nodiscard]] std::string_view handshake_fault(const SSL* connection);

// The error in the files of these settings, as a sentence that names the key; empty: they are valid.
[[nodiscard]] std::string tls_fault(const model::ServerTls& settings);

}  // namespace lvs::proxy
