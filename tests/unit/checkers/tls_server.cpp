// SPDX-License-Identifier: GPL-2.0-or-later
#include "tls_server.hpp"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <array>

#include "lvsd/base/base.hpp"

namespace lvs::checkers {

namespace {

std::string text_of(BIO* bio) {
    char* data = nullptr;
    const auto size = BIO_get_mem_data(bio, &data);
    std::string out(data, static_cast<std::size_t>(size));
    BIO_free(bio);
    return out;
}

X509* read_certificate(const std::string& pem) {
    BIO* bio = BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size()));
    X509* out = PEM_read_bio_X509(bio, nullptr, nullptr, nullptr);
    BIO_free(bio);
    LVS_ASSERT(out);
    return out;
}

EVP_PKEY* read_key(const std::string& pem) {
    BIO* bio = BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size()));
    EVP_PKEY* out = PEM_read_bio_PrivateKey(bio, nullptr, nullptr, nullptr);
    BIO_free(bio);
    LVS_ASSERT(out);
    return out;
}

struct Subject {
    std::string name;
    int extension = NID_subject_alt_name;
    const char* value = "DNS:www.example.org,IP:192.0.2.10";
};

Subject authority(const std::string& name) {
    return {name, NID_basic_constraints, "critical,CA:TRUE"};
}

void sign(X509* certificate, const Pem& issuer) {
    X509* above = read_certificate(issuer.certificate);
    EVP_PKEY* key = read_key(issuer.key);
    X509_set_issuer_name(certificate, X509_get_subject_name(above));
    LVS_ASSERT(X509_sign(certificate, key, EVP_sha256()) > 0);
    X509_free(above);
    EVP_PKEY_free(key);
}

Pem issue(const Subject& subject, int from_days, int to_days, const Pem* issuer) {
    EVP_PKEY* key = EVP_EC_gen("P-256");
    X509* certificate = X509_new();
    X509_set_version(certificate, 2);
    ASN1_INTEGER_set(X509_get_serialNumber(certificate), 1);
    X509_gmtime_adj(X509_getm_notBefore(certificate), from_days * 86400L);
    X509_gmtime_adj(X509_getm_notAfter(certificate), to_days * 86400L + 600);
    X509_set_pubkey(certificate, key);
    auto* name = X509_get_subject_name(certificate);
    const auto* common_name = reinterpret_cast<const unsigned char*>(subject.name.c_str());
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, common_name, -1, -1, 0);
    X509_set_issuer_name(certificate, name);
    X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, nullptr, subject.extension, subject.value);
    X509_add_ext(certificate, extension, -1);
    X509_EXTENSION_free(extension);
    if (issuer)
        sign(certificate, *issuer);
    else
        LVS_ASSERT(X509_sign(certificate, key, EVP_sha256()) > 0);
    BIO* certificate_text = BIO_new(BIO_s_mem());
    BIO* key_text = BIO_new(BIO_s_mem());
    PEM_write_bio_X509(certificate_text, certificate);
    PEM_write_bio_PrivateKey(key_text, key, nullptr, nullptr, 0, nullptr, nullptr);
    X509_free(certificate);
    EVP_PKEY_free(key);
    return {text_of(certificate_text), text_of(key_text)};
}

}  // namespace

Pem make_certificate(int from_days, int to_days) {
    return issue({"test"}, from_days, to_days, nullptr);
}

Pem make_authority(const std::string& name, int to_days) {
    return issue(authority(name), -1, to_days, nullptr);
}

Pem make_chain(const Pem& root, int issuer_days) {
    const auto issuer = issue(authority("issuer"), -1, issuer_days, &root);
    auto out = issue({"test"}, -1, 30, &issuer);
    out.certificate += issuer.certificate;
    return out;
}

std::string make_ed25519_key() {
    EVP_PKEY* key = EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519");
    BIO* text = BIO_new(BIO_s_mem());
    PEM_write_bio_PrivateKey(text, key, nullptr, nullptr, 0, nullptr, nullptr);
    EVP_PKEY_free(key);
    return text_of(text);
}

STACK_OF(X509) * read_chain(const std::string& pem) {
    auto* out = sk_X509_new_null();
    BIO* bio = BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size()));
    while (X509* certificate = PEM_read_bio_X509(bio, nullptr, nullptr, nullptr))
        sk_X509_push(out, certificate);
    BIO_free(bio);
    ERR_clear_error();
    return out;
}

TlsServer::TlsServer(const Pem& own, std::string answer, const std::string& client_ca)
    : context_(SSL_CTX_new(TLS_server_method())), answer_(std::move(answer)) {
    auto* chain = read_chain(own.certificate);
    X509* certificate = sk_X509_shift(chain);
    EVP_PKEY* key = read_key(own.key);
    LVS_ASSERT(SSL_CTX_use_certificate(context_, certificate) == 1 && SSL_CTX_use_PrivateKey(context_, key) == 1);
    SSL_CTX_set0_chain(context_, chain);
    X509_free(certificate);
    EVP_PKEY_free(key);
    if (!client_ca.empty()) {
        X509* authority = read_certificate(client_ca);
        X509_STORE_add_cert(SSL_CTX_get_cert_store(context_), authority);
        X509_free(authority);
        SSL_CTX_set_verify(context_, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
        // The refusal then arrives within the handshake.
        SSL_CTX_set_max_proto_version(context_, TLS1_2_VERSION);
    }
    begin();
}

TlsServer::TlsServer(const TlsServer& first, std::string answer)
    : context_(first.context_), answer_(std::move(answer)) {
    SSL_CTX_up_ref(context_);
    begin();
}

void TlsServer::begin() {
    session_ = SSL_new(context_);
    in_ = BIO_new(BIO_s_mem());
    out_ = BIO_new(BIO_s_mem());
    SSL_set_bio(session_, in_, out_);
    SSL_set_accept_state(session_);
}

void TlsServer::choose_protocol(std::string_view alpn) {
    static std::string chosen;  // OpenSSL keeps the pointer
    chosen = alpn;
    SSL_CTX_set_alpn_select_cb(
        context_,
        [](SSL* /*session*/, const unsigned char** out, unsigned char* size, const unsigned char* offered,
           unsigned offered_size, void* /*data*/) {
            const std::string_view list(reinterpret_cast<const char*>(offered), offered_size);
            if (list.find(chosen) == std::string_view::npos) return SSL_TLSEXT_ERR_NOACK;
            *out = reinterpret_cast<const unsigned char*>(chosen.data());
            *size = static_cast<unsigned char>(chosen.size());
            return SSL_TLSEXT_ERR_OK;
        },
        nullptr);
}

void TlsServer::show_only(const std::string& certificates) {
    auto* chain = read_chain(certificates);
    X509* first = sk_X509_shift(chain);
    EVP_PKEY* key = SSL_get_privatekey(session_);
    // OpenSSL refuses a key that does not fit. So the key gets the public half of the certificate's.
    std::uint8_t* point = nullptr;
    const auto size = EVP_PKEY_get1_encoded_public_key(X509_get0_pubkey(first), &point);
    LVS_ASSERT(EVP_PKEY_set1_encoded_public_key(key, point, size) == 1);
    LVS_ASSERT(SSL_use_cert_and_key(session_, first, key, chain, 1) == 1);
    OPENSSL_free(point);
    X509_free(first);
    sk_X509_pop_free(chain, X509_free);
}

TlsServer::~TlsServer() {
    SSL_free(session_);
    SSL_CTX_free(context_);
}

std::string TlsServer::pending() {
    std::string out(static_cast<std::size_t>(BIO_ctrl_pending(out_)), '\0');
    if (!out.empty()) BIO_read(out_, out.data(), static_cast<int>(out.size()));
    return out;
}

std::string TlsServer::exchange(std::string_view bytes) {
    if (!bytes.empty()) BIO_write(in_, bytes.data(), static_cast<int>(bytes.size()));
    std::array<char, 4096> buffer;
    for (int size = 0; (size = SSL_read(session_, buffer.data(), static_cast<int>(buffer.size()))) > 0;) {
        const std::string_view said(buffer.data(), static_cast<std::size_t>(size));
        const auto words = respond_ ? respond_(said) : plain_.empty() ? answer_ : std::string();
        if (!words.empty()) SSL_write(session_, words.data(), static_cast<int>(words.size()));
        plain_.append(buffer.data(), static_cast<std::size_t>(size));
    }
    return pending();
}

std::string TlsServer::close() {
    SSL_shutdown(session_);
    return pending();
}

std::string TlsServer::server_name() const {
    const auto* name = SSL_get_servername(session_, TLSEXT_NAMETYPE_host_name);
    return name ? name : "";
}

}  // namespace lvs::checkers
