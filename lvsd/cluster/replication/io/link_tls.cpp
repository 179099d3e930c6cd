// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/io/link_tls.hpp"

#include <openssl/sha.h>

#include <algorithm>
#include <array>

namespace lvs::cluster {
namespace {

using PskIdentity = std::array<unsigned char, SHA256_DIGEST_LENGTH>;

PskIdentity identity_of(const std::string& secret) {
    PskIdentity out{};
    SHA256(reinterpret_cast<const unsigned char*>(secret.data()), secret.size(), out.data());
    return out;
}

std::string& secret_in(SSL* connection) {
    return *static_cast<std::string*>(SSL_get_app_data(connection));
}

SSL_SESSION* session_of(SSL* connection) {
    static constexpr std::array<unsigned char, 2> kAes128GcmSha256{0x13, 0x01};
    const auto& secret = secret_in(connection);
    std::unique_ptr<SSL_SESSION, Freer<SSL_SESSION_free>> out(SSL_SESSION_new());
    const bool is_made = out &&
                         SSL_SESSION_set1_master_key(out.get(), reinterpret_cast<const unsigned char*>(secret.data()),
                                                     secret.size()) == 1 &&
                         SSL_SESSION_set_cipher(out.get(), SSL_CIPHER_find(connection, kAes128GcmSha256.data())) == 1 &&
                         SSL_SESSION_set_protocol_version(out.get(), TLS1_3_VERSION) == 1;
    return is_made ? out.release() : nullptr;
}

}  // namespace

LinkTls::LinkTls() {
    // Do not load OpenSSL's configuration file: a process in the sandbox cannot open files.
    LVS_ASSERT(OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr) == 1);
    context_.reset(SSL_CTX_new(TLS_method()));
    auto* context = context_.get();
    LVS_ASSERT(context != nullptr && SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1 &&
               SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256") == 1);

    SSL_CTX_set_app_data(context, this);
    SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF);  // every message has its length
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_psk_find_session_callback(context, find_session);
    SSL_CTX_set_psk_use_session_callback(context, use_session);
}

// OpenSSL checks the binder of the first identity that gets a session, and ends the handshake if it is wrong.
int LinkTls::find_session(SSL* connection, const unsigned char* identity, std::size_t size, SSL_SESSION** session) {
    const auto* self = static_cast<const LinkTls*>(SSL_CTX_get_app_data(SSL_get_SSL_CTX(connection)));
    *session = nullptr;
    for (const auto& secret : self->secrets_)
        if (std::ranges::equal(identity_of(secret), std::span(identity, size))) {
            secret_in(connection) = secret;
            *session = session_of(connection);
            return *session != nullptr ? 1 : 0;
        }
    return 0;
}

int LinkTls::use_session(SSL* connection, const EVP_MD* /*digest*/, const unsigned char** identity, std::size_t* size,
                         SSL_SESSION** session) {
    static PskIdentity own;  // OpenSSL copies it at once
    own = identity_of(secret_in(connection));
    *identity = own.data();
    *size = own.size();
    *session = session_of(connection);
    return *session != nullptr ? 1 : 0;
}

TlsConnection LinkTls::make(int socket, std::string& secret) const {
    TlsConnection out(SSL_new(context_.get()));
    if (!out || SSL_set_fd(out.get(), socket) != 1 || SSL_set_app_data(out.get(), &secret) != 1) return nullptr;
    return out;
}

TlsConnection LinkTls::accept(int socket, std::string& secret) const {
    auto out = make(socket, secret);
    if (out) SSL_set_accept_state(out.get());
    return out;
}

// A server could ignore the key and show a certificate. No certificate verifies, because no authority is loaded.
TlsConnection LinkTls::connect(int socket, std::string& secret) const {
    auto out = make(socket, secret);
    if (out) SSL_set_verify(out.get(), SSL_VERIFY_PEER, nullptr);
    if (out) SSL_set_connect_state(out.get());
    return out;
}

}  // namespace lvs::cluster
