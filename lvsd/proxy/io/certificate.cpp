// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/certificate.hpp"

#include <openssl/decoder.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <sstream>
#include <utility>

#include "lvsd/base/hash.hpp"
#include "lvsd/base/host.hpp"
#include "lvsd/proxy/io/tickets.hpp"

namespace lvs::proxy {
namespace {

std::unexpected<Error> wrong(std::string why) {
    ERR_clear_error();
    return fail(std::errc::invalid_argument, std::move(why));
}

int choose_protocol(SSL* connection, const unsigned char** chosen, unsigned char* size, const unsigned char* offered,
                    unsigned offered_size, void* /*data*/) {
    const auto* ours = static_cast<const char*>(SSL_get_app_data(connection));
    if (ours == nullptr) return SSL_TLSEXT_ERR_NOACK;
    const int found =
        SSL_select_next_proto(const_cast<unsigned char**>(chosen), size, reinterpret_cast<const unsigned char*>(ours),
                              static_cast<unsigned>(std::string_view(ours).size()), offered, offered_size);
    return found == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

int acknowledge_name(SSL* /*connection*/, int* /*alert*/, void* /*data*/) {
    return SSL_TLSEXT_ERR_OK;
}

TlsContext new_context() {
    auto context = tls::new_context(TLS_server_method());
    SSL_CTX_set_mode(context.get(),
                     SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    // The chain is that of the file. OpenSSL must not search for one in each handshake, or take it from `client_ca`.
    SSL_CTX_set_mode(context.get(), SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF |
                                           SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);

    SSL_CTX_set_ciphersuites(context.get(),
                             "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256");
    SSL_CTX_set_dh_auto(context.get(), 1);  // `ciphers` may have DHE
    SSL_CTX_set_tlsext_servername_callback(context.get(), acknowledge_name);
    SSL_CTX_set_read_ahead(context.get(), 1);  // one system call for a record, not two
    SSL_CTX_set_alpn_select_cb(context.get(), choose_protocol, nullptr);

    Tickets::prepare(context.get());
    static constexpr unsigned char kSession[] = "lvsd";
    SSL_CTX_set_session_id_context(context.get(), kSession, sizeof kSession);
    return context;
}

bool is_rsa(const Certificate& certificate) {
    return certificate.key_type() == EVP_PKEY_RSA || certificate.key_type() == EVP_PKEY_RSA_PSS;
}

// In TLS 1.2 the cipher names the type of the key.
bool has_cipher_for(const SSL* connection, const Certificate& certificate) {
    const auto* ours = SSL_get_ciphers(connection);
    const auto* offered = SSL_get_client_ciphers(connection);
    for (int i = 0; i < sk_SSL_CIPHER_num(ours); ++i) {
        const auto* cipher = sk_SSL_CIPHER_value(ours, i);
        if (SSL_CIPHER_get_auth_nid(cipher) != (is_rsa(certificate) ? NID_auth_rsa : NID_auth_ecdsa)) continue;
        for (int k = 0; k < sk_SSL_CIPHER_num(offered); ++k)
            if (SSL_CIPHER_get_id(sk_SSL_CIPHER_value(offered, k)) == SSL_CIPHER_get_id(cipher)) return true;
    }
    return false;
}

bool client_can_use(SSL* connection, const Certificate& certificate) {
    const int flags = SSL_check_chain(connection, certificate.first.get(), certificate.key.get(), nullptr);
    if (SSL_version(connection) >= TLS1_3_VERSION) return (flags & CERT_PKEY_EE_SIGNATURE) != 0;
    return (flags & CERT_PKEY_SIGN) != 0 && (flags & CERT_PKEY_EE_PARAM) != 0 &&
           has_cipher_for(connection, certificate);
}

}  // namespace

// OpenSSL ignores a word that it does not know, so each word is tried alone, too.
std::string cipher_fault(const std::string& ciphers) {
    const auto context = new_context();
    const auto selects = [&context](const std::string& list) {
        const bool has_cipher = SSL_CTX_set_cipher_list(context.get(), list.c_str()) == 1;
        ERR_clear_error();
        return has_cipher;
    };

    auto spaced = ciphers;
    std::ranges::replace_if(
        spaced, [](char c) { return c == ':' || c == ',' || c == ';'; }, ' ');
    std::istringstream words(spaced);
    for (std::string word; words >> word;)
        if (!std::string_view("!-+@").contains(word.front()) && !selects(word))
            return "\"" + word + "\" names no cipher of TLS 1.2";
    return selects(ciphers) ? "" : "it leaves no cipher of TLS 1.2";
}

bool speaks_http2(const SSL* connection) {
    const unsigned char* name = nullptr;
    unsigned size = 0;
    SSL_get0_alpn_selected(connection, &name, &size);
    return std::string_view(reinterpret_cast<const char*>(name), size) == "h2";
}

Result<std::optional<std::string>> client_subject(const SSL* connection) {
    const auto* certificate = SSL_get0_peer_certificate(connection);
    if (certificate == nullptr) return std::nullopt;
    if (X509_cmp_current_time(X509_get0_notAfter(certificate)) <= 0) return wrong("the certificate has expired");
    const std::unique_ptr<BIO, Freer<BIO_free_all>> out(BIO_new(BIO_s_mem()));
    if (!out || X509_NAME_print_ex(out.get(), X509_get_subject_name(certificate), 0, XN_FLAG_RFC2253) < 0)
        return wrong("the subject cannot be read");
    char* text = nullptr;
    const auto size = static_cast<std::size_t>(BIO_get_mem_data(out.get(), &text));
    return size == 0 ? std::string() : std::string(text, size);
}

Certificates::Certificates(const model::TlsSettings& settings, std::vector<tls::CertificateText> texts,
                           const Certificates* former)
    : context_(new_context()) {
    if (settings.min_version == model::TlsVersion::v1_3) SSL_CTX_set_min_proto_version(context_.get(), TLS1_3_VERSION);
    SSL_CTX_set_cipher_list(context_.get(), settings.ciphers.c_str());
    SSL_CTX_set_cert_cb(context_.get(), on_client_hello, this);

    if (const auto& authorities = settings.client_ca.text) {
        const bool is_required = settings.client_certificate == model::ClientCertificate::required;
        SSL_CTX_set_verify(context_.get(), SSL_VERIFY_PEER | (is_required ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0),
                           nullptr);
        // Without a valid file no client is trusted.
        static_cast<void>(tls::add_authorities(SSL_CTX_get_cert_store(context_.get()), *authorities));
        for (const auto& each : pem::read_chain(*authorities).certificates)
            SSL_CTX_add_client_CA(context_.get(), each.get());
        policy_ = hash_of(*authorities) + (is_required ? 1 : 0);
    }
    ERR_clear_error();

    std::unordered_map<std::string_view, const Entry*> decoded;
    if (former != nullptr)
        for (const auto& entry : former->all_)
            if (entry.decoded) decoded.emplace(entry.text.pem, &entry);

    all_.reserve(texts.size());
    for (auto& text : texts) {
        const auto& entry = all_.emplace_back(Entry{std::move(text)});
        if (const auto found = decoded.find(entry.text.pem); found != decoded.end())
            entry.decoded = found->second->decoded;

        const auto join = [&entry](Group& group) {
            if (group.size() < tls::kCertificatesPerName) group.push_back(&entry);
        };
        for (const auto& name : entry.text.names)
            join(by_name_[name]);
        if (std::ranges::is_permutation(entry.text.names, all_.front().text.names)) join(defaults_);
    }
}

const Certificates::Group& Certificates::group_of(std::string_view name) const {
    static const Group none;
    const auto found = by_name_.find(name);
    return found == by_name_.end() ? none : found->second;
}

// The best one first. A valid wildcard comes before an invalid certificate with the name itself.
std::vector<const Certificate*> Certificates::candidates(const char* server_name) const {
    const auto name = normalise_host(server_name == nullptr ? "" : server_name).value_or("");
    std::array groups{&group_of(name), &group_of(wildcard_of(name))};
    if (const auto& names = all_.front().text.names; groups[0]->empty() && groups[1]->empty())
        groups = {&defaults_, names.empty() ? &defaults_ : &group_of(names.front())};

    const auto rank = [now = std::time(nullptr)](const Certificate* each) {
        return std::pair(each->info.expires < now || each->info.begins > now, is_rsa(*each));
    };
    std::vector<const Certificate*> ranked;
    for (const auto* group : groups) {
        const auto begin = std::ssize(ranked);
        for (const auto* entry : *group) {
            if (!entry->decoded)
                if (auto read = tls::read_certificate(entry->text.pem))
                    entry->decoded = std::make_shared<const Certificate>(*std::move(read));
            if (entry->decoded) ranked.push_back(entry->decoded.get());
        }
        std::ranges::stable_sort(ranked.begin() + begin, ranked.end(), {}, rank);
    }
    std::ranges::stable_sort(ranked, {}, [&rank](const Certificate* each) { return rank(each).first; });
    return ranked;
}

// If the client can use none, OpenSSL sends it the alert that says why.
int Certificates::on_client_hello(SSL* connection, void* self) {
    const auto all =
        static_cast<const Certificates*>(self)->candidates(SSL_get_servername(connection, TLSEXT_NAMETYPE_host_name));
    if (all.empty()) return 0;
    const auto is_usable = [connection](const Certificate* each) { return client_can_use(connection, *each); };
    const auto* best = *std::find_if(all.begin(), all.end() - 1, is_usable);
    ERR_clear_error();
    return tls::use_certificate(connection, *best) ? 1 : 0;
}

TlsConnection Certificates::accept(int socket, Alpn highest) const {
    TlsConnection out(SSL_new(context_.get()));
    if (!out || SSL_set_fd(out.get(), socket) != 1) return nullptr;
    const char* protocols = highest == Alpn::http2 ? "\2h2\10http/1.1" : "\10http/1.1";
    if (highest != Alpn::none) SSL_set_app_data(out.get(), const_cast<char*>(protocols));  // for choose_protocol()
    SSL_set_accept_state(out.get());
    return out;
}

}  // namespace lvs::proxy
