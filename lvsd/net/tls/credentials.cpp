// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/net/tls/credentials.hpp"

#include <openssl/decoder.h>
#include <openssl/x509v3.h>

#include <array>
#include <string>
#include <utility>

#include "lvsd/base/host.hpp"

namespace lvs::tls {
namespace {

using NamesPtr = std::unique_ptr<GENERAL_NAMES, Freer<GENERAL_NAMES_free>>;

std::unexpected<Error> wrong(std::string why) {
    ERR_clear_error();
    return fail(std::errc::invalid_argument, std::move(why));
}

std::string text_of(const X509_NAME* name, int part) {
    std::array<char, kMaxHost + 1> text{};
    return X509_NAME_get_text_by_NID(name, part, text.data(), text.size()) > 0 ? text.data() : "";
}

// The DNS names, or the common name if there is none (RFC 6125 6.4.4).
std::vector<std::string> names_of(X509* certificate) {
    std::vector<std::string> hosts;
    const NamesPtr names(
        static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
    for (int i = 0; names && i < sk_GENERAL_NAME_num(names.get()); ++i) {
        const auto* name = sk_GENERAL_NAME_value(names.get(), i);
        if (name->type != GEN_DNS) continue;
        const auto* text = reinterpret_cast<const char*>(ASN1_STRING_get0_data(name->d.dNSName));
        if (auto plain = normalise_pattern({text, static_cast<std::size_t>(ASN1_STRING_length(name->d.dNSName))}))
            hosts.push_back(*std::move(plain));
    }
    if (!hosts.empty()) return hosts;

    auto common = normalise_pattern(text_of(X509_get_subject_name(certificate), NID_commonName));
    if (common && !common->empty()) hosts.push_back(*std::move(common));
    return hosts;
}

// The organisation and the common name: "Let's Encrypt R11".
std::string issuer_of(X509* certificate) {
    std::string out;
    for (const int part : {NID_organizationName, NID_commonName})
        if (const auto text = text_of(X509_get_issuer_name(certificate), part); !text.empty())
            out.append(out.empty() ? "" : " ").append(text, 0, 64);
    return out;
}

CertificateInfo info_of(X509* certificate) {
    return {.names = names_of(certificate),
            .issuer = issuer_of(certificate),
            .begins = time_of(X509_get0_notBefore(certificate)).value_or(0),
            .expires = time_of(X509_get0_notAfter(certificate)).value_or(0)};
}

// OpenSSL 3.0 needs fifteen times as long to set up a decoder as to decode a key, so each thread keeps one.
TlsKey key_for(const X509* certificate, std::string_view text) {
    thread_local EVP_PKEY* decoded = nullptr;
    thread_local const std::unique_ptr<OSSL_DECODER_CTX, Freer<OSSL_DECODER_CTX_free>> decoder(
        OSSL_DECODER_CTX_new_for_pkey(&decoded, "DER", nullptr, nullptr, EVP_PKEY_KEYPAIR, nullptr, nullptr));

    unsigned char* der = nullptr;
    long size = 0;
    if (decoder && PEM_bytes_read_bio(&der, &size, nullptr, PEM_STRING_EVP_PKEY, pem::memory(text).get(),
                                      pem::no_passphrase, nullptr) == 1) {
        const unsigned char* next = der;
        auto left = static_cast<std::size_t>(size);
        OSSL_DECODER_from_data(decoder.get(), &next, &left);
        OPENSSL_clear_free(der, static_cast<std::size_t>(size));
    }

    TlsKey key(std::exchange(decoded, nullptr));
    // This decoder does not see the PEM label, so it may have guessed the wrong type.
    return key && X509_check_private_key(certificate, key.get()) == 1 ? std::move(key) : pem::read_key(text);
}

}  // namespace

std::optional<std::int64_t> time_of(const ASN1_TIME* time) {
    std::tm parts{};
    if (ASN1_TIME_to_tm(time, &parts) != 1) return std::nullopt;
    return timegm(&parts);
}

TlsContext new_context(const SSL_METHOD* method) {
    LVS_ASSERT(OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr) == 1);

    TlsContext context(SSL_CTX_new(method));
    LVS_ASSERT(context);
    SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
    return context;
}

Result<Certificate> read_certificate(std::string_view text) {
    static SSL_CTX* const context = new_context(TLS_method()).release();  // a thread may use it while lvsd exits

    auto [chain, is_damaged] = pem::read_chain(text);
    if (chain.empty()) return wrong("no certificate in PEM format is in the file");
    if (is_damaged) return wrong("a certificate of the chain is damaged");

    auto* first = chain.front().get();
    Certificate certificate{.first = std::move(chain.front()),
                            .chain = {std::make_move_iterator(chain.begin() + 1), std::make_move_iterator(chain.end())},
                            .key = key_for(first, text),
                            .info = info_of(first)};
    if (!certificate.key) return wrong("no private key in PEM format is in the file, or it has a passphrase");
    if (X509_check_private_key(first, certificate.key.get()) != 1)
        return wrong("the private key does not belong to the first certificate");

    // Only a connection judges the strength of keys and signatures.
    const TlsConnection trial(SSL_new(context));
    if (!trial) return wrong("there is no memory");
    if (auto used = use_certificate(trial.get(), certificate); !used) return std::unexpected(used.error());

    ERR_clear_error();
    return certificate;
}

std::vector<CertificateInfo> describe_certificates(std::string_view text) {
    const auto chain = pem::read_chain(text);

    std::vector<CertificateInfo> infos;
    infos.reserve(chain.certificates.size());
    for (const auto& each : chain.certificates)
        infos.push_back(info_of(each.get()));
    return infos;
}

Result<void> use_certificate(SSL* connection, const Certificate& certificate) {
    if (SSL_use_certificate(connection, certificate.first.get()) != 1) return wrong("the certificate cannot be used");

    SSL_clear_chain_certs(connection);  // a handshake can have two ClientHellos
    for (const auto& each : certificate.chain)
        if (SSL_add1_chain_cert(connection, each.get()) != 1) return wrong("the chain cannot be used");

    if (SSL_use_PrivateKey(connection, certificate.key.get()) != 1) return wrong("the private key cannot be used");
    return {};
}

Result<void> add_authorities(X509_STORE* store, std::string_view text) {
    const auto [certificates, is_damaged] = pem::read_chain(text);
    if (certificates.empty()) return wrong("no certificate in PEM format is in the file");
    for (const auto& each : certificates)
        X509_STORE_add_cert(store, each.get());
    X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);

    const auto lists = pem::memory(text);
    while (auto* list = PEM_read_bio_X509_CRL(lists.get(), nullptr, pem::no_passphrase, nullptr)) {
        X509_STORE_add_crl(store, list);
        X509_CRL_free(list);
        X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK);
    }

    if (is_damaged || ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
        return wrong("a certificate or a revocation list in the file is damaged");
    ERR_clear_error();
    return {};
}

Result<void> validate_authorities(std::string_view text) {
    return add_authorities(TrustStore(X509_STORE_new()).get(), text);
}

}  // namespace lvs::tls
