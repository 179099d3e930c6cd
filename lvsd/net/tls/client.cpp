// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/net/tls/client.hpp"

#include <fmt/format.h>
#include <openssl/x509v3.h>

#include <utility>

namespace lvs::tls {
namespace {

std::string system_text;

std::unexpected<Error> wrong_file(std::string_view key, const FileText& file, const Error& error) {
    return fail(std::errc::invalid_argument, fmt::format("`{}` is \"{}\", but {}", key, file.path, error.context));
}

}  // namespace

Result<TlsContext> client_context(const ClientFiles& files, FileKeys keys) {
    auto context = new_context(TLS_client_method());
    SSL_CTX_set_mode(context.get(), SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION);

    if (files.ca.text) {
        const auto trusted = add_authorities(SSL_CTX_get_cert_store(context.get()), *files.ca.text);
        if (!trusted) return wrong_file(keys.ca, files.ca, trusted.error());
    }
    if (!files.certificate.text) return context;

    const auto own = read_certificate(*files.certificate.text + '\n' + (files.key.text ? *files.key.text : ""));
    if (!own) return wrong_file(keys.certificate, files.certificate, own.error());

    SSL_CTX_use_certificate(context.get(), own->first.get());
    for (const auto& each : own->chain)
        SSL_CTX_add1_chain_cert(context.get(), each.get());
    SSL_CTX_use_PrivateKey(context.get(), own->key.get());
    ERR_clear_error();
    return context;
}

void set_system_authorities(std::string text) {
    system_text = std::move(text);
}

void trust_system(SSL_CTX* context) {
    static const TrustStore authorities = [] {
        TrustStore store(X509_STORE_new());
        // Without any authority, nobody is trusted.
        static_cast<void>(add_authorities(store.get(), std::exchange(system_text, {})));
        return store;
    }();
    SSL_CTX_set1_cert_store(context, authorities.get());
}

bool set_server_name(SSL* connection, const std::string& name, bool is_verified) {
    const auto bare = name.starts_with('[') ? name.substr(1, name.size() - 2) : name;
    if (IpAddress::parse(bare))
        return !is_verified || X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(connection), bare.c_str()) == 1;

    if (SSL_set_tlsext_host_name(connection, name.c_str()) != 1) return false;
    SSL_set_hostflags(connection, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return !is_verified || SSL_set1_host(connection, name.c_str()) == 1;
}

}  // namespace lvs::tls
