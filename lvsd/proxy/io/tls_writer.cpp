// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/tls_writer.hpp"

#include <linux/sock_diag.h>
#include <openssl/err.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include "lvsd/base/base.hpp"

namespace lvs::proxy {
namespace {

constexpr std::size_t kRecordText = 16384;   // bytes (RFC 8446 5.1)
constexpr std::size_t kRecordOverhead = 32;  // bytes, with the usual ciphers
constexpr std::size_t kRecordsAtOnce = 10;

// How many records fill the send buffer of the socket; at least one.
std::size_t records_to_fill(int socket) {
    std::array<std::uint32_t, SK_MEMINFO_VARS> memory{};
    socklen_t size = sizeof memory;
    if (::getsockopt(socket, SOL_SOCKET, SO_MEMINFO, memory.data(), &size) != 0) return 1;
    const auto limit = memory[SK_MEMINFO_SNDBUF];
    const auto used = std::min(memory[SK_MEMINFO_WMEM_QUEUED], limit);
    return (limit - used) / kRecordText + 1;
}

}  // namespace

void TlsWriter::attach(SSL* connection, int socket) {
    static const BIO_METHOD* const method = [] {
        auto* created = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "TlsWriter");
        LVS_ASSERT(created != nullptr);
        BIO_meth_set_write(created, on_record);
        BIO_meth_set_ctrl(created, [](BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1L : 0L; });
        return created;
    }();

    auto* bio = BIO_new(method);
    LVS_ASSERT(bio != nullptr);
    BIO_set_data(bio, this);
    BIO_set_init(bio, 1);
    SSL_set0_wbio(connection, bio);
    SSL_clear_mode(connection, SSL_MODE_ENABLE_PARTIAL_WRITE);  // else it stops after each record

    connection_ = connection;
    socket_ = socket;
}

int TlsWriter::on_record(BIO* bio, const char* bytes, int size) {
    auto& self = *static_cast<TlsWriter*>(BIO_get_data(bio));
    const std::string_view record(bytes, static_cast<std::size_t>(size));
    self.has_overflowed_ |= self.unsent() + record.size() > kMaxUnsent;
    if (self.has_overflowed_) return -1;
    self.records_.append(record);
    return size;
}

// Encrypts the beginning of the text.
bool TlsWriter::encrypt(std::string_view text) {
    if (text.size() > kRecordText) {
        const auto count = std::min(records_to_fill(socket_), kRecordsAtOnce);
        text = text.substr(0, count * kRecordText);
        records_.reserve(records_.size() + text.size() + count * kRecordOverhead);
    }

    if (SSL_write_ex(connection_, text.data(), text.size(), &uncounted_) == 1) return true;
    ERR_clear_error();
    uncounted_ = 0;
    errno = has_overflowed_ ? ENOBUFS : ECONNRESET;
    return false;
}

std::size_t TlsWriter::send(std::string_view text) {
    LVS_ASSERT(text.size() >= uncounted_);
    std::size_t counted = 0;
    while (counted < text.size()) {
        if (uncounted_ == 0 && !encrypt(text.substr(counted))) break;
        const auto before = unsent();
        if (!flush()) {
            const auto part = std::min(before - unsent(), uncounted_ - 1);  // a record is longer than its text
            uncounted_ -= part;
            return counted + part;
        }
        counted += std::exchange(uncounted_, 0);
    }
    return counted;
}

bool TlsWriter::flush() {
    if (has_overflowed_) {
        errno = ENOBUFS;
        return false;
    }
    if (records_.empty()) return true;

    const auto size = ::send(socket_, records_.data(), records_.size(), MSG_NOSIGNAL);
    if (size < 0) return false;
    total_sent_ += static_cast<std::size_t>(size);
    records_.erase(0, static_cast<std::size_t>(size));
    records_.shrink_to_fit();
    errno = EAGAIN;
    return records_.empty();
}

}  // namespace lvs::proxy
