// SPDX-License-Identifier: GPL-2.0-or-later
//
// Makes full handshakes cheaper when a server sends the same certificates again, byte for byte.
//
// OpenSSL 3.0 needs longer to decode the public key of one certificate than for all the arithmetic of a handshake.
// Decoding cannot be turned off, but OpenSSL accepts a certificate whose key it cannot decode. So lvsd lets it read the
// server's certificates in a library context without algorithms, and TlsChains::verify() replaces them with cached,
// complete copies. OpenSSL then checks the server's signature with the key of the copy, in every handshake. Without the
// copy the handshake fails.
//
// A verified chain stays trusted for the same authorities and name until one of its certificates expires. A chain that
// failed is verified every time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <ctime>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "checkers/tls/tls_context.hpp"

namespace lvs::checkers {

// Connections of this context read certificates without their keys. Its verify callback must call TlsChains::verify().
void skip_certificate_keys(SSL_CTX* context);
// Restores OpenSSL's default library context. Call it after OpenSSL has read input, because a malformed message ends
// the handshake before verify() can do so.
void stop_skipping_keys();
// Call it after a failed handshake. Returns true if OpenSSL failed because a key was skipped; from then on no key is
// skipped. So a release of OpenSSL that ignores the copies makes checks slower, but does not make servers fail.
[[nodiscard]] bool give_up_skipping_keys();

class TlsChains {
public:
    static constexpr std::size_t kMaxMemory = std::size_t{16} << 20U;

    explicit TlsChains(std::size_t max_memory = kMaxMemory) : max_memory_(max_memory) {}
    // Replaces X509_verify_cert(). `demand` is a cache key for the authorities and the name in `verification`.
    // If it is empty, the chain is not verified.
    [[nodiscard]] bool verify(X509_STORE_CTX* verification, std::string_view demand, std::time_t now);
    [[nodiscard]] std::size_t memory() const { return memory_; }  // an estimate, in bytes

private:
    struct Chain {
        std::vector<TlsCertificate> certificates;
        std::size_t memory = 0;
        std::time_t trusted_from = 0;
        std::time_t trusted_until = 0;
    };
    [[nodiscard]] Chain* find_or_decode(const STACK_OF(X509) * sent, std::string_view demand);
    void make_room(std::size_t wanted);

    std::unordered_map<std::string, Chain> chains_;  // by the demand and the bytes of the certificates
    std::size_t max_memory_;
    std::size_t memory_ = 0;
    std::uint64_t dropped_ = 0;
};

[[nodiscard]] std::optional<std::time_t> end_of(const X509* certificate);

}  // namespace lvs::checkers
