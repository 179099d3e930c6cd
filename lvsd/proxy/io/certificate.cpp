// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/certificate.hpp"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <array>

#include "lvsd/base/host.hpp"
#include "lvsd/proxy/io/tickets.hpp"

namespace lvs::proxy {
namespace {

using NamesPtr = std::unique_ptr<GENERAL_NAMES, Freer<GENERAL_NAMES_free>>;

std::unexpected<Error> wrong(std::string why) {
    ERR_clear_error();
    return fail(std::errc::invalid_argument, std::move(why));
}

int choose_protocol(SSL* connection, const unsigned char** chosen, unsigned char* size, const unsigned char* offered,
                    unsigned offered_size, void* /*data*/) {
    static constexpr unsigned char kOurs[] = "\2h2\10http/1.1";
    if (SSL_get_app_data(connection) == nullptr) return SSL_TLSEXT_ERR_NOACK;
    const int found = SSL_select_next_proto(const_cast<unsigned char**>(chosen), size, kOurs, sizeof kOurs - 1, offered,
                                            offered_size);
    return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

TlsContext new_context() {
    // Do not load OpenSSL's configuration file: a process in the sandbox cannot open files.
    static const bool is_ready = OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr) == 1;
    TlsContext context(is_ready ? SSL_CTX_new(TLS_server_method()) : nullptr);
    LVS_ASSERT(context);
    SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
    SSL_CTX_set_mode(context.get(),
                     SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_read_ahead(context.get(), 1);  // one system call for a record, not two
    SSL_CTX_set_alpn_select_cb(context.get(), choose_protocol, nullptr);
    Tickets::prepare(context.get());
    static constexpr unsigned char kSession[] = "lvsd";
    SSL_CTX_set_session_id_context(context.get(), kSession, sizeof kSession);
    return context;
}

std::vector<std::string> names_of(X509* certificate) {
    std::vector<std::string> out;
    const NamesPtr names(
        static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
    for (int i = 0; names && i < sk_GENERAL_NAME_num(names.get()); ++i) {
        const auto* name = sk_GENERAL_NAME_value(names.get(), i);
        if (name->type != GEN_DNS) continue;
        const auto* text = reinterpret_cast<const char*>(ASN1_STRING_get0_data(name->d.dNSName));
        if (auto plain = normalise_pattern({text, static_cast<std::size_t>(ASN1_STRING_length(name->d.dNSName))}))
            out.push_back(*std::move(plain));
    }
    return out;
}

// The organisation and the common name: "Let's Encrypt R11".
std::string issuer_of(X509* certificate) {
    std::string out;
    for (const int part : {NID_organizationName, NID_commonName}) {
        std::array<char, 65> text{};
        if (X509_NAME_get_text_by_NID(X509_get_issuer_name(certificate), part, text.data(), text.size()) > 0)
            out.append(out.empty() ? "" : " ").append(text.data());
    }
    return out;
}

std::int64_t seconds_of(const ASN1_TIME* time) {
    int days = 0, seconds = 0;
    const std::unique_ptr<ASN1_TIME, Freer<ASN1_TIME_free>> start(ASN1_TIME_set(nullptr, 0));
    if (ASN1_TIME_diff(&days, &seconds, start.get(), time) != 1) return 0;
    return std::int64_t{days} * 86400 + seconds;
}

}  // namespace

Result<Certificate> read_certificate(std::string_view text) {
    Certificate out{new_context(), {}};
    auto* context = out.context.get();
    const auto [chain, is_damaged] = pem::read_chain(text);
    if (chain.empty()) return wrong("no certificate in PEM format is in the file");
    const auto& first = chain.front();
    if (SSL_CTX_use_certificate(context, first.get()) != 1) return wrong("the certificate cannot be used");
    for (std::size_t i = 1; i < chain.size(); ++i)
        if (SSL_CTX_add1_chain_cert(context, chain[i].get()) != 1) return wrong("the chain cannot be used");
    if (is_damaged) return wrong("a certificate of the chain is damaged");
    const auto key = pem::read_key(text);
    if (!key) return wrong("no private key in PEM format is in the file, or it has a passphrase");
    if (!pem::use_key(context, first, key)) return wrong("the private key does not belong to the first certificate");
    ERR_clear_error();
    out.info = {names_of(first.get()), issuer_of(first.get()), seconds_of(X509_get0_notBefore(first.get())),
                seconds_of(X509_get0_notAfter(first.get()))};
    return out;
}

bool speaks_http2(const SSL* connection) {
    const unsigned char* name = nullptr;
    unsigned size = 0;
    SSL_get0_alpn_selected(connection, &name, &size);
    return std::string_view(reinterpret_cast<const char*>(name), size) == "h2";
}

Certificates::Certificates(const std::vector<std::string>& texts) {
    for (const auto& text : texts) {
        auto certificate = read_certificate(text);
        if (!certificate) continue;
        for (const auto& name : certificate->info.names)
            by_name_.try_emplace(name, certificate->context.get());
        all_.push_back(*std::move(certificate));
    }
}

int Certificates::choose(SSL* connection, int* /*alert*/, void* self) {
    const auto& names = static_cast<const Certificates*>(self)->by_name_;
    const char* text = SSL_get_servername(connection, TLSEXT_NAMETYPE_host_name);
    const auto name = normalise_host(text == nullptr ? "" : text);
    if (!name || name->empty()) return SSL_TLSEXT_ERR_OK;
    auto found = names.find(*name);
    if (found == names.end()) found = names.find(wildcard_of(*name));
    if (found != names.end()) SSL_set_SSL_CTX(connection, found->second);
    return SSL_TLSEXT_ERR_OK;
}

TlsConnection Certificates::accept(int socket, bool offers_http) const {
    if (all_.empty()) return nullptr;
    auto* context = all_.front().context.get();
    SSL_CTX_set_tlsext_servername_callback(context, &Certificates::choose);
    SSL_CTX_set_tlsext_servername_arg(context, const_cast<Certificates*>(this));
    TlsConnection out(SSL_new(context));
    if (!out || SSL_set_fd(out.get(), socket) != 1) return nullptr;
    if (offers_http) SSL_set_app_data(out.get(), out.get());  // any pointer will do for choose_protocol()
    SSL_set_accept_state(out.get());
    return out;
}

}  // namespace lvs::proxy
