// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/tls/tls_sessions.hpp"

#include <openssl/err.h>

#include "checkers/der.hpp"
#include "checkers/hash.hpp"

namespace lvs::checkers {

namespace {

constexpr std::uint8_t kSequence = 0x30;
constexpr std::uint8_t kPeerTag = 0xa3;  // [3] of OpenSSL's session: the server's certificate

void append(std::string& out, std::span<const std::uint8_t> bytes) {
    out.append(as_text(bytes));
}

// The session without the certificate, or "" when it does not look as expected.
std::string without_peer(std::span<const std::uint8_t> session) {
    const auto whole = read_element(session);
    if (!whole || whole->tag != kSequence) return {};
    auto rest = session.subspan(whole->header, whole->content);
    std::string content;
    while (!rest.empty()) {
        const auto element = read_element(rest);
        if (!element) return {};
        if (element->tag != kPeerTag) append(content, rest.first(element->size()));
        rest = rest.subspan(element->size());
    }
    if (content.size() > 0xffff) return {};
    std::string out{static_cast<char>(kSequence), static_cast<char>(0x82), static_cast<char>(content.size() >> 8U),
                    static_cast<char>(content.size() & 0xffU)};
    return out + content;
}

// A copy without the certificate, which takes most of the memory. Null if OpenSSL writes sessions in another way.
TlsSession small_copy(SSL_SESSION* session) {
    const int size = i2d_SSL_SESSION(session, nullptr);
    if (size <= 0) return nullptr;
    std::vector<std::uint8_t> bytes(static_cast<std::size_t>(size));
    auto* end = bytes.data();
    i2d_SSL_SESSION(session, &end);
    const auto small = without_peer(bytes);
    const auto* begin = as_bytes(small).data();
    TlsSession out(d2i_SSL_SESSION(nullptr, &begin, static_cast<long>(small.size())));
    ERR_clear_error();
    return out;
}

bool is_1_2(const SSL_SESSION* session) {
    return SSL_SESSION_get_protocol_version(session) <= TLS1_2_VERSION;
}

}  // namespace

std::size_t TlsSessions::Hash::operator()(const Endpoint& server) const {
    return mix(hash_bytes(server.address.bytes()) + server.port);
}

TlsSessions::Start TlsSessions::next(const Endpoint& server, std::time_t now) {
    const auto found = entries_.find(server);
    if (found == entries_.end()) return {};
    const auto& entry = found->second;
    // A clock that was set back must not prolong this time.
    if (now >= entry.until || entry.until - now > kShortest + kSpread) return {};
    if (!entry.session) return {.session = {}, .at_most_1_2 = !entry.only_1_3};
    SSL_SESSION_up_ref(entry.session.get());
    return {TlsSession(entry.session.get()), entry.not_after, is_1_2(entry.session.get())};
}

void TlsSessions::put_new(const Endpoint& server, SSL_SESSION* session, std::time_t not_after, std::time_t now,
                          std::uint64_t seed) {
    if (entries_.size() >= kMax && !entries_.contains(server)) return;
    auto& entry = entries_[server];
    // If the new session is not usable, keep the earlier session of TLS 1.2.
    if (session != nullptr && (entry.only_1_3 || is_1_2(session))) entry.session = small_copy(session);
    entry.until = now + kShortest + static_cast<std::time_t>(seed % kSpread);
    entry.not_after = not_after;
}

void TlsSessions::renew(const Endpoint& server, SSL_SESSION* session, std::time_t not_after) {
    const auto found = entries_.find(server);
    if (found == entries_.end()) return;
    if (auto copy = small_copy(session)) found->second.session = std::move(copy);
    found->second.not_after = not_after;
}

void TlsSessions::refuse_1_2(const Endpoint& server) {
    forget(server);
    if (const auto found = entries_.find(server); found != entries_.end()) found->second.only_1_3 = true;
}

void TlsSessions::forget(const Endpoint& server) {
    const auto found = entries_.find(server);
    if (found == entries_.end()) return;
    found->second.session.reset();
    found->second.until = 0;
}

}  // namespace lvs::checkers
