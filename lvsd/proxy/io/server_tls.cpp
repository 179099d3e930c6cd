// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/server_tls.hpp"

#include <fmt/core.h>
#include <openssl/x509v3.h>

#include <fstream>
#include <sstream>

#include "lvsd/base/io/authorities.hpp"

namespace lvs::proxy {
namespace {

constexpr std::size_t kMaxSessions = 4096;  // in a context; clients can choose the name
constexpr Duration kUnused = std::chrono::hours(2);

// The context of an error is as in tls_fault(). Without `ca`, the caller adds the authorities.
Result<TlsContext> client_context(const model::ServerTls& settings) {
    const auto refuse = [](std::string_view key, const FileText& file, std::string_view why) {
        return fail(std::errc::invalid_argument, fmt::format("`{}` is \"{}\", but {}", key, file.path, why));
    };
    LVS_ASSERT(OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr) == 1);  // the sandbox cannot open that file
    TlsContext out(SSL_CTX_new(TLS_client_method()));
    LVS_ASSERT(out);
    SSL_CTX_set_min_proto_version(out.get(), TLS1_2_VERSION);
    SSL_CTX_set_mode(out.get(),
                     SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_options(out.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_read_ahead(out.get(), 1);
    SSL_CTX_set_verify(out.get(), settings.verify == model::Verify::none ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, nullptr);
    if (settings.ca.text)
        if (const auto done = add_authorities(SSL_CTX_get_cert_store(out.get()), *settings.ca.text); !done)
            return refuse("server_ca", settings.ca, done.error().context);
    if (!settings.certificate.text) return out;
    const auto own =
        read_certificate(*settings.certificate.text + '\n' + (settings.key.text ? *settings.key.text : ""));
    if (!own) return refuse("server_client_certificate", settings.certificate, own.error().context);
    SSL_CTX_use_certificate(out.get(), own->first.get());
    for (const auto& each : own->chain)
        SSL_CTX_add1_chain_cert(out.get(), each.get());
    SSL_CTX_use_PrivateKey(out.get(), own->key.get());
    ERR_clear_error();
    return out;
}

bool set_name(SSL* connection, const std::string& name, bool verifies) {
    const auto bare = name.starts_with('[') ? name.substr(1, name.size() - 2) : name;
    if (IpAddress::parse(bare))  // RFC 6066 3: an address is no server name
        return !verifies || X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(connection), bare.c_str()) == 1;
    SSL_set_hostflags(connection, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return SSL_set_tlsext_host_name(connection, name.c_str()) == 1 &&
           (!verifies || SSL_set1_host(connection, name.c_str()) == 1);
}

}  // namespace

// Where the sessions of one connection go. The connection owns it.
struct ServerTlsContexts::Resumption {
    std::shared_ptr<Sessions> sessions;
    std::string server;
};

int ServerTlsContexts::resumption_index() {
    static const int index = SSL_get_ex_new_index(
        0, nullptr, nullptr, nullptr,
        [](void*, void* data, CRYPTO_EX_DATA*, int, long, void*) { delete static_cast<Resumption*>(data); });
    return index;
}

// OpenSSL spoils the session of a connection that ends without close_notify, so the table has copies.
int ServerTlsContexts::on_session(SSL* connection, SSL_SESSION* session) {
    const auto& [sessions, server] = *static_cast<Resumption*>(SSL_get_ex_data(connection, resumption_index()));
    if (sessions->by_server.size() >= kMaxSessions) sessions->by_server.clear();
    sessions->by_server[server].reset(SSL_SESSION_dup(session));
    return 0;
}

void ServerTlsContexts::read_system_authorities() {
    std::ostringstream text;
    text << std::ifstream(authorities_file().path).rdbuf();
    system_text_ = std::move(text).str();
}

TlsConnection ServerTlsContexts::connect(Time now, int socket, const ServerTlsRequest& request) {
    const auto& settings = request.settings;
    auto& [context, sessions, used] = contexts_[request.key];
    used = now;
    if (!context) {
        auto made = client_context(settings);
        if (!made) return nullptr;
        context = *std::move(made);
        sessions = std::make_shared<Sessions>();
        SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
        SSL_CTX_sess_set_new_cb(context.get(), on_session);
        const bool needs_system = !settings.ca.text && settings.verify != model::Verify::none;
        if (needs_system && !system_) {
            system_.reset(X509_STORE_new());
            static_cast<void>(add_authorities(system_.get(), system_text_));  // without any, no server is trusted
        }
        if (needs_system) SSL_CTX_set1_cert_store(context.get(), system_.get());
    }
    TlsConnection out(SSL_new(context.get()));
    if (!out || SSL_set_fd(out.get(), socket) != 1 ||
        !set_name(out.get(), request.name, settings.verify == model::Verify::full)) {
        ERR_clear_error();
        return nullptr;
    }
    const std::string_view protocol = request.speaks_http2 ? "\2h2" : "\10http/1.1";
    if (request.speaks_http)
        SSL_set_alpn_protos(out.get(), reinterpret_cast<const unsigned char*>(protocol.data()),
                            static_cast<unsigned>(protocol.size()));
    const auto server = fmt::format("{} {} {}", to_string(request.server), request.name, protocol);
    if (const auto found = sessions->by_server.find(server); found != sessions->by_server.end() && found->second)
        SSL_set_session(out.get(), Session(SSL_SESSION_dup(found->second.get())).get());
    SSL_set_ex_data(out.get(), resumption_index(), new Resumption{sessions, server});
    SSL_set_connect_state(out.get());
    return out;
}

void ServerTlsContexts::expire(Time now) {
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

std::string tls_fault(const model::ServerTls& settings) {
    const auto context = client_context(settings);
    return context ? "" : context.error().context;
}

}  // namespace lvs::proxy
