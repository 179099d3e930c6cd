// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/tls/tls_sessions.hpp"

namespace lvs::checkers {

namespace {

TlsSession share(SSL_SESSION* session) {
    SSL_SESSION_up_ref(session);
    return TlsSession(session);
}

bool is_1_2(const SSL_SESSION* session) {
    return SSL_SESSION_get_protocol_version(session) <= TLS1_2_VERSION;
}

}  // namespace

TlsSessions::Start TlsSessions::next(const Endpoint& server, std::time_t now) {
    const auto found = entries_.find(server);
    if (found == entries_.end()) return {};
    const auto& entry = found->second;
    // A clock that was set back must not prolong this time.
    if (now >= entry.until || entry.until - now > kShortest + kSpread) return {};
    if (!entry.session) return {.session = {}, .at_most_1_2 = !entry.only_1_3};
    return {share(entry.session.get()), is_1_2(entry.session.get())};
}

void TlsSessions::put_new(const Endpoint& server, SSL_SESSION* session, std::time_t now, std::uint64_t seed) {
    if (entries_.size() >= kMax && !entries_.contains(server)) return;
    auto& entry = entries_[server];
    // If the new session is not usable, keep the earlier session of TLS 1.2.
    if (session != nullptr && (entry.only_1_3 || is_1_2(session))) entry.session = share(session);
    entry.until = now + kShortest + static_cast<std::time_t>(seed % kSpread);
}

void TlsSessions::renew(const Endpoint& server, SSL_SESSION* session) {
    const auto found = entries_.find(server);
    if (found != entries_.end()) found->second.session = share(session);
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
