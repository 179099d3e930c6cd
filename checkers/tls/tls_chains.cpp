// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/tls/tls_chains.hpp"

#include <openssl/err.h>
#include <openssl/provider.h>

#include <algorithm>
#include <atomic>
#include <iterator>
#include <limits>

#include "checkers/hash.hpp"

namespace lvs::checkers {

namespace {

constexpr std::size_t kMemoryPerCertificate = 4096;
constexpr std::size_t kMemoryPerByte = 4;

OSSL_LIB_CTX* library_without_algorithms() {
    static OSSL_LIB_CTX* const library = [] {
        auto* made = OSSL_LIB_CTX_new();
        LVS_ASSERT(made && OSSL_PROVIDER_load(made, "null"));
        return made;
    }();
    return library;
}

std::atomic<bool> may_skip_keys = true;

// OpenSSL calls this when it has a whole message, before it parses it.
void on_tls_message(int is_sent, int /*version*/, int type, const void* bytes, std::size_t size, SSL* /*connection*/,
                    void* /*data*/) {
    if (!may_skip_keys || is_sent != 0 || type != SSL3_RT_HANDSHAKE || size == 0) return;
    if (*static_cast<const std::uint8_t*>(bytes) == SSL3_MT_CERTIFICATE)
        OSSL_LIB_CTX_set0_default(library_without_algorithms());
}

std::string der_of(const X509* certificate) {
    std::uint8_t* bytes = nullptr;
    const int size = i2d_X509(certificate, &bytes);
    std::string out(as_text({bytes, static_cast<std::size_t>(std::max(size, 0))}));
    OPENSSL_free(bytes);
    return out;
}

TlsCertificate complete_copy(const X509* certificate) {
    const auto der = der_of(certificate);
    const auto* begin = as_bytes(der).data();
    return TlsCertificate(d2i_X509(nullptr, &begin, static_cast<long>(der.size())));
}

void replace_certificates(X509_STORE_CTX* verification, const std::vector<TlsCertificate>& copies) {
    auto* sent = X509_STORE_CTX_get0_untrusted(verification);  // the list of the connection itself
    for (int i = 0; const auto& copy : copies) {
        X509_free(sk_X509_value(sent, i));
        X509_up_ref(copy.get());
        sk_X509_set(sent, i++, copy.get());
    }
    X509_STORE_CTX_set_cert(verification, copies.front().get());
}

std::time_t first_end_in(const STACK_OF(X509) * chain) {
    auto first = std::numeric_limits<std::time_t>::max();
    for (int i = 0; i < sk_X509_num(chain); ++i)
        first = std::min(first, end_of(sk_X509_value(chain, i)).value_or(0));
    return first;
}

}  // namespace

void skip_certificate_keys(SSL_CTX* context) {
    SSL_CTX_set_msg_callback(context, on_tls_message);
}

void stop_skipping_keys() {
    OSSL_LIB_CTX_set0_default(OSSL_LIB_CTX_get0_global_default());
}

bool give_up_skipping_keys() {
    const bool has_no_key = ERR_GET_REASON(ERR_peek_last_error()) == SSL_R_UNABLE_TO_FIND_PUBLIC_KEY_PARAMETERS;
    return has_no_key && may_skip_keys.exchange(false);
}

std::optional<std::time_t> end_of(const X509* certificate) {
    std::tm parts{};
    if (!certificate || ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &parts) != 1) return std::nullopt;
    return timegm(&parts);
}

bool TlsChains::verify(X509_STORE_CTX* verification, std::string_view demand, std::time_t now) {
    stop_skipping_keys();
    auto* chain = find_or_decode(X509_STORE_CTX_get0_untrusted(verification), demand);
    if (!chain) {
        X509_STORE_CTX_set_error(verification, X509_V_ERR_UNSPECIFIED);
        return false;
    }
    replace_certificates(verification, chain->certificates);
    if (demand.empty() || (chain->trusted_from <= now && now < chain->trusted_until)) return true;
    X509_STORE_CTX_set_time(verification, 0, now);
    if (X509_verify_cert(verification) != 1) return false;
    chain->trusted_from = now;
    chain->trusted_until = first_end_in(X509_STORE_CTX_get0_chain(verification));
    return true;
}

TlsChains::Chain* TlsChains::find_or_decode(const STACK_OF(X509) * sent, std::string_view demand) {
    const int count = sk_X509_num(sent);
    if (count <= 0) return nullptr;
    auto key = std::string(demand) + '\n';
    for (int i = 0; i < count; ++i)
        key += der_of(sk_X509_value(sent, i));
    if (const auto known = chains_.find(key); known != chains_.end()) return &known->second;
    Chain chain;
    for (int i = 0; i < count; ++i)
        if (!chain.certificates.emplace_back(complete_copy(sk_X509_value(sent, i)))) return nullptr;
    chain.memory = kMemoryPerByte * key.size() + kMemoryPerCertificate * chain.certificates.size();
    make_room(chain.memory);
    memory_ += chain.memory;
    return &chains_.emplace(std::move(key), std::move(chain)).first->second;
}

// Drops chains at random. Checks run in turn, so dropping the oldest chain would drop the one that is needed next.
void TlsChains::make_room(std::size_t wanted) {
    while (!chains_.empty() && memory_ + wanted > max_memory_) {
        const auto victim = std::next(chains_.begin(), static_cast<std::ptrdiff_t>(mix(++dropped_) % chains_.size()));
        memory_ -= victim->second.memory;
        chains_.erase(victim);
    }
}

}  // namespace lvs::checkers
