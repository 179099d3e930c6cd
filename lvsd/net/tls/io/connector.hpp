// SPDX-License-Identifier: GPL-2.0-or-later
//
// TLS on a socket, from lvsd-proxy to servers and from the witness to etcd. A context is made when a connection first
// needs it. The latest session of each server and name is kept, so that further connections resume it.
//
// One thread uses an object.
#pragma once

#include <map>
#include <string>

#include "lvsd/config/model/proxy.hpp"
#include "lvsd/net/tls/client.hpp"

namespace lvs::tls {

// The TLS settings of a connection to a server.
struct ConnectRequest {
    const model::ServerTls& settings;
    std::uint64_t key;  // equal settings have the same one
    Endpoint server;
    const std::string& name;  // a host name or an address
    bool speaks_http = false, speaks_http2 = false;
};

class Connector {
public:
    // Returns a connection on `socket` that is ready for its handshake, or null if the settings cannot be used. The
    // caller still owns the socket.
    [[nodiscard]] TlsConnection connect(Time now, int socket, const ConnectRequest& request);

    // Forgets the contexts that connect() has not used for two hours, with their sessions. Open connections go on.
    void expire(Time now);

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
};

// After a failed handshake: a static text that says why. It clears OpenSSL's errors.
[[nodiscard]] std::string_view handshake_fault(const SSL* connection);

// Reads the system's authorities for trust_system(). Call it before the sandbox closes.
// A missing or unreadable file is no error, but trust_system() then trusts nobody.
void read_system_authorities();

// Fails with a sentence that names the key if a file of these settings cannot be used.
[[nodiscard]] Result<void> validate(const model::ServerTls& settings);

}  // namespace lvs::tls
