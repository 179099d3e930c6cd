// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/net/tls/io/connector.hpp"

#include <fmt/core.h>
#include <openssl/x509v3.h>

#include <fstream>
#include <sstream>

#include "lvsd/base/io/authorities.hpp"

namespace lvs::tls {
namespace {

constexpr std::size_t kMaxSessions = 4096;  // in a context; clients can choose the name
constexpr Duration kUnused = std::chrono::hours(2);

Result<TlsContext> context_for(const model::ServerTls& settings) {
    return client_context({settings.ca, settings.certificate, settings.key}, kServerKeys);
}

// The socket does not block, and a wrong certificate ends the handshake.
void prepare_for_sockets(SSL_CTX* context, const model::ServerTls& settings) {
    SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_read_ahead(context, 1);
    if (settings.verify == model::Verify::none) return;

    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
    if (!settings.ca.text) trust_system(context);
}

}  // namespace

// Where the sessions of one connection go. The connection owns it.
struct Connector::Resumption {
    std::shared_ptr<Sessions> sessions;
    std::string server;
};

int Connector::resumption_index() {
    static const int index = SSL_get_ex_new_index(
        0, nullptr, nullptr, nullptr,
        [](void*, void* data, CRYPTO_EX_DATA*, int, long, void*) { delete static_cast<Resumption*>(data); });
    return index;
}

// OpenSSL spoils the session of a connection that ends without close_notify, so the table has copies.
int Connector::on_session(SSL* connection, SSL_SESSION* session) {
    const auto& [sessions, server] = *static_cast<Resumption*>(SSL_get_ex_data(connection, resumption_index()));
    if (sessions->by_server.size() >= kMaxSessions) sessions->by_server.clear();
    sessions->by_server[server].reset(SSL_SESSION_dup(session));
    return 0;
}

void read_system_authorities() {
    std::ostringstream text;
    text << std::ifstream(authorities_file().path).rdbuf();
    set_system_authorities(std::move(text).str());
}

TlsConnection Connector::connect(Time now, int socket, const ConnectRequest& request) {
    const auto& settings = request.settings;
    auto& [context, sessions, used] = contexts_[request.key];
    used = now;
    if (!context) {
        auto made = context_for(settings);
        if (!made) return nullptr;

        context = *std::move(made);
        prepare_for_sockets(context.get(), settings);
        sessions = std::make_shared<Sessions>();
        SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
        SSL_CTX_sess_set_new_cb(context.get(), on_session);
    }

    TlsConnection connection(SSL_new(context.get()));
    if (!connection || SSL_set_fd(connection.get(), socket) != 1 ||
        !set_server_name(connection.get(), request.name, settings.verify == model::Verify::full)) {
        ERR_clear_error();
        return nullptr;
    }

    const std::string_view protocol = request.speaks_http2 ? "\2h2" : "\10http/1.1";
    if (request.speaks_http)
        SSL_set_alpn_protos(connection.get(), reinterpret_cast<const unsigned char*>(protocol.data()),
                            static_cast<unsigned>(protocol.size()));

    const auto server = fmt::format("{} {} {}", to_string(request.server), request.name, protocol);
    if (const auto found = sessions->by_server.find(server); found != sessions->by_server.end() && found->second)
        SSL_set_session(connection.get(), Session(SSL_SESSION_dup(found->second.get())).get());
    SSL_set_ex_data(connection.get(), resumption_index(), new Resumption{sessions, server});
    SSL_set_connect_state(connection.get());
    return connection;
}

void Connector::expire(Time now) {
    std::erase_if(contexts_, [now](const auto& entry) { return now - entry.second.used >= kUnused; });
}

std::string_view handshake_fault(const SSL* connection) {
    const auto error = ERR_peek_last_error();
    ERR_clear_error();
    if (ERR_GET_REASON(error) == SSL_R_CERTIFICATE_VERIFY_FAILED)
        return X509_verify_cert_error_string(SSL_get_verify_result(connection));
    if (ERR_GET_REASON(error) == SSL_R_WRONG_VERSION_NUMBER) return "the server does not speak TLS";
    const char* text = ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_reason_error_string(error) : nullptr;
    return text != nullptr ? text : "the server closed the connection in the TLS handshake";
}

Result<void> validate(const model::ServerTls& settings) {
    if (const auto context = context_for(settings); !context) return std::unexpected(context.error());
    return {};
}

}  // namespace lvs::tls
