// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/tls_writer.hpp"

#include <gtest/gtest.h>
#include <openssl/err.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "lvsd/proxy/io/certificate.hpp"
#include "tests/unit/checkers/tls_server.hpp"

namespace lvs::proxy {
namespace {

// The server writes through a socket that has room for less than a record.
class TlsWriting : public testing::Test {
protected:
    static std::vector<tls::CertificateText> texts() {
        const auto made = checkers::make_certificate(-1, 30);
        std::vector<tls::CertificateText> out(1);
        out[0].pem = made.certificate + made.key;
        return out;
    }
    void SetUp() override {
        ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends_.data()), 0);
        set_buffer(3000);
        server_ = certificates_.accept(ends_[0]);
        writer_.attach(server_.get(), ends_[0]);
        SSL_set_fd(client_.get(), ends_[1]);
        for (int flight = 0; flight < 2; ++flight) {
            SSL_connect(client_.get());
            SSL_accept(server_.get());
            ASSERT_TRUE(writer_.flush());
        }
        ASSERT_EQ(SSL_is_init_finished(server_.get()), 1);
    }
    void TearDown() override {
        ERR_clear_error();
        for (const int end : ends_)
            ::close(end);
    }
    void set_buffer(int bytes) { ASSERT_EQ(::setsockopt(ends_[0], SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes), 0); }
    std::string read_all() {
        std::string out;
        std::array<char, 16384> some{};
        for (std::size_t size = 0; SSL_read_ex(client_.get(), some.data(), some.size(), &size) == 1;)
            out.append(some.data(), size);
        return out;
    }

    Certificates certificates_{{}, texts(), nullptr};
    TlsContext context_{SSL_CTX_new(TLS_client_method())};
    TlsWriter writer_;
    TlsConnection server_, client_{SSL_new(context_.get())};
    std::array<int, 2> ends_{};
};

TEST_F(TlsWriting, PartialWritesLoseNothingAndCountAllThatThePeerCanRead) {
    std::string text;
    for (int number = 0; text.size() < 500'000; ++number)
        text += std::to_string(number);
    for (const int buffer : {3000, 8200, 20'000, 100'000}) {
        set_buffer(buffer);
        std::string received;
        // The text grows and moves between the calls, as an output does.
        for (std::size_t counted = 0, end = 1; counted < text.size(); end = std::min(3 * end, text.size())) {
            counted += writer_.send(text.substr(counted, end - counted));
            ASSERT_TRUE(counted == end || errno == EAGAIN);
            ASSERT_EQ(counted == end, writer_.unsent() == 0);
            received += read_all();
            ASSERT_LE(received.size(), counted);
        }
        EXPECT_TRUE(received == text) << buffer;
    }
}

TEST_F(TlsWriting, OneRecordWaitsForAPeerThatDoesNotRead) {
    const std::string text(1'000'000, 'x');
    const auto rest = std::string_view(text).substr(writer_.send(text));
    for (int i = 0; i < 100; ++i)
        ASSERT_EQ(writer_.send(rest), 0U);
    EXPECT_LT(writer_.unsent(), 16'500U);
}

TEST_F(TlsWriting, TheLastByteCountsWhenItsRecordIsWhole) {
    for (std::size_t size = 5800; size < 6000; ++size) {  // the socket takes about so much
        read_all();
        const std::string text(size, 'x');
        const auto counted = writer_.send(text);
        ASSERT_EQ(counted == size, read_all() == text) << size;
        ASSERT_EQ(writer_.send(text.substr(counted)), size - counted);
    }
}

TEST_F(TlsWriting, CloseNotifyWaitsBehindTheData) {
    const std::string text(16'000, 'x');
    ASSERT_LT(writer_.send(text), text.size());
    SSL_shutdown(server_.get());
    std::string received;
    while (!writer_.flush())
        received += read_all();
    EXPECT_EQ(received + read_all(), text);
    EXPECT_EQ(SSL_get_shutdown(client_.get()), SSL_RECEIVED_SHUTDOWN);
}

TEST_F(TlsWriting, RecordsWithoutTextAreBoundedToo) {
    while (SSL_key_update(server_.get(), SSL_KEY_UPDATE_NOT_REQUESTED) == 1 && SSL_do_handshake(server_.get()) == 1)
        ASSERT_LE(writer_.unsent(), TlsWriter::kMaxUnsent);
    EXPECT_FALSE(writer_.flush());
    EXPECT_EQ(errno, ENOBUFS);
    EXPECT_EQ(writer_.send("x"), 0U);
}

TEST_F(TlsWriting, NothingCountsIfThePeerHasGone) {
    ::shutdown(ends_[1], SHUT_RDWR);
    EXPECT_EQ(writer_.send("request"), 0U);
    EXPECT_EQ(errno, EPIPE);
}

}  // namespace
}  // namespace lvs::proxy
