// SPDX-License-Identifier: GPL-2.0-or-later
//
// The sending half of a TLS connection. OpenSSL would make a system call for each record. Here its records gather, and
// leave together. That includes handshakes, tickets and alerts, so send() or flush() must follow every call of OpenSSL.
//
// It encrypts only what the socket has room for, so about one record waits for a slow reader. An idle connection has
// no buffer.
//
// Owner: the socket of a worker. OpenSSL must not write after this object has ended.
#pragma once

#include <openssl/ssl.h>
#include <sys/types.h>

#include <cstdint>
#include <string>
#include <string_view>

namespace lvs::proxy {

class TlsWriter {
public:
    // Bytes. A peer that provokes more records and reads none gets no more: send() and flush() fail with ENOBUFS.
    static constexpr std::size_t kMaxUnsent = 256 * 1024;

    TlsWriter() = default;
    TlsWriter(const TlsWriter&) = delete;
    TlsWriter& operator=(const TlsWriter&) = delete;

    // Takes over the output of the connection. Call it before the handshake. `socket` must not block.
    void attach(SSL* connection, int socket);

    // Returns how many bytes of `text` count as sent; the next call must begin with the others. If that is not all,
    // errno says why. The peer can read no more than was counted, and the last byte counts only when the socket has it.
    [[nodiscard]] std::size_t send(std::string_view text);

    // Sends the waiting records. False: some are left, and errno says why.
    [[nodiscard]] bool flush();

    // Returns the encrypted bytes that wait for the socket.
    [[nodiscard]] std::size_t unsent() const { return records_.size(); }

    // Returns the encrypted bytes that the socket has taken since attach().
    [[nodiscard]] std::uint64_t total_sent() const { return total_sent_; }

private:
    static int on_record(BIO* bio, const char* bytes, int size);
    [[nodiscard]] bool encrypt(std::string_view text);

    SSL* connection_ = nullptr;
    std::string records_;
    std::size_t uncounted_ = 0;  // bytes of text that are encrypted, but do not count as sent yet
    std::uint64_t total_sent_ = 0;
    int socket_ = -1;
    bool has_overflowed_ = false;
};

}  // namespace lvs::proxy
