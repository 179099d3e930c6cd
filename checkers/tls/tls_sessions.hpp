// SPDX-License-Identifier: GPL-2.0-or-later
//
// Makes later handshakes with a TLS server cheaper. Every few minutes a check does a full handshake with all versions
// and verifies the certificate. In between it resumes a TLS 1.2 session, which needs no public-key cryptography and
// costs a quarter of a resumed TLS 1.3 session. So if the server chose TLS 1.3, the next handshake offers only TLS 1.2.
// If the server refuses that, the check resumes TLS 1.3 sessions instead.
//
// A session holds the certificates of its server. Owner: a TlsPlan. Bounded by kMax.
#pragma once

#include <cstdint>
#include <ctime>
#include <map>
#include <optional>
#include <string>

#include "lvsd/net/tls/pem.hpp"

namespace lvs::checkers {

using TlsSession = std::unique_ptr<SSL_SESSION, Freer<SSL_SESSION_free>>;

class TlsSessions {
public:
    static constexpr std::size_t kMax = 100'000;
    static constexpr std::time_t kShortest = 240;  // seconds after a full handshake
    static constexpr std::time_t kSpread = 120;    // random extra seconds, to spread the expiry times

    // How the next handshake begins.
    struct Start {
        TlsSession session;        // to resume; null: a full handshake
        bool at_most_1_2 = false;  // offer no later version
    };

    // Returns how to begin the next handshake. An unknown server, or one whose time has expired, gets a full handshake
    // with all versions. `now` is in seconds.
    [[nodiscard]] Start next(const Endpoint& server, std::time_t now);

    // Call it after a full handshake with all versions. `session` can be null. `seed` varies the expiry time. It stores
    // the session, and starts a new expiry time. It silently ignores a new server if it has kMax already.
    void put_new(const Endpoint& server, SSL_SESSION* session, std::time_t now, std::uint64_t seed);

    // Call it after any other handshake. It replaces the session but keeps the expiry time. `session` must not be null.
    // It does nothing for an unknown server.
    void renew(const Endpoint& server, SSL_SESSION* session);

    // Notes that the server does not speak TLS 1.2, and calls forget(). It does nothing for an unknown server.
    void refuse_1_2(const Endpoint& server);

    // Drops the server's session, so that the next handshake is a full one with all versions. Its entry stays.
    void forget(const Endpoint& server);

    // Returns the number of servers with an entry, including those without a session.
    [[nodiscard]] std::size_t size() const { return entries_.size(); }

private:
    struct Entry {
        TlsSession session;
        std::time_t until = 0;
        bool only_1_3 = false;
    };
    std::map<Endpoint, Entry> entries_;
};

}  // namespace lvs::checkers
