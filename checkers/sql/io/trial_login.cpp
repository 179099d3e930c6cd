// SPDX-License-Identifier: GPL-2.0-or-later
//
// A login to MariaDB or MySQL that has no password and verifies nothing. The server denies it, but it does not count a
// denied login for `max_connect_errors`. MariaDB Connector/C 3.3 does not show the server's certificate, so this
// file speaks the protocol itself. Source: "Connection Phase" in MySQL's description of its protocol.
#include <openssl/ssl.h>
#include <poll.h>

#include <array>
#include <cerrno>

#include "checkers/sql/io/libraries.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/net/tls/pem.hpp"

namespace lvs::checkers::sql {
namespace {

constexpr std::uint32_t kClientSsl = 0x800;
constexpr std::uint32_t kBasicCapabilities = 0x88201;  // LONG_PASSWORD, PROTOCOL_41, SECURE_CONNECTION, PLUGIN_AUTH

// Denied logins can lock an account, so the trial does not use that of the check.
constexpr const char* kUnknownUser = "lvsd-trial-login";

// The first byte of a server's packet.
constexpr char kOkPacket = '\x00', kGreeting = '\x0a', kAuthSwitch = '\xfe', kErrorPacket = '\xff';

std::string little_endian(std::size_t value, std::size_t size) {
    std::string bytes;
    for (std::size_t i = 0; i < size; ++i)
        bytes += static_cast<char>(value >> (8 * i));
    return bytes;
}

std::uint32_t from_little_endian(std::string_view bytes) {
    std::uint32_t value = 0;
    for (std::size_t i = 0; i < bytes.size(); ++i)
        value |= std::uint32_t{static_cast<std::uint8_t>(bytes[i])} << (8 * i);
    return value;
}

// The version ends with NUL. The connection's id, a part of the scramble and a filler lie before the capabilities.
bool offers_tls(std::string_view greeting) {
    const auto capabilities = std::min(greeting.find('\0'), greeting.size()) + 1 + 4 + 8 + 1;
    return capabilities < greeting.size() && (from_little_endian(greeting.substr(capabilities, 2)) & kClientSsl) != 0;
}

// The request for TLS, and also the beginning of the login: the capabilities, the largest packet, the character set.
std::string login_header(bool uses_tls) {
    constexpr char kUtf8mb4 = 45;
    return little_endian(kBasicCapabilities | (uses_tls ? kClientSsl : 0), 4) + little_endian(Run::kMaxReceived, 4) +
           kUtf8mb4 + std::string(23, '\0');
}

// MariaDB does count a login whose signature has the wrong length. The other methods take an empty password.
std::string wrong_proof(std::string_view method) {
    if (method == "client_ed25519") return std::string(64, '\0');
    if (method == "parsec") return std::string(96, '\0');
    return {};
}

// The packets of one connection, in plain text or in TLS. All calls block.
class PacketStream {
public:
    PacketStream(int socket, const InterruptibleSocket& interruptible)
        : interruptible_(interruptible), stream_(BIO_new_socket(socket, BIO_NOCLOSE)) {
        LVS_ASSERT(stream_);
    }

    // Returns the payload of the next packet. It is empty if the connection has failed.
    std::string receive() {
        const auto header = read(4);
        if (header.empty()) return {};
        sequence_ = static_cast<char>(header[3] + 1);

        const auto size = from_little_endian(header.substr(0, 3));
        return size <= Run::kMaxReceived ? read(size) : "";
    }

    // A failure shows in the next receive().
    void send(const std::string& payload) {
        const auto packet = little_endian(payload.size(), 3) + sequence_ + payload;
        ++sequence_;
        complete([&] { return BIO_write(stream_.get(), packet.data(), static_cast<int>(packet.size())); });
    }

    // Returns the server's certificates, or nothing if the handshake fails.
    std::optional<Fingerprint> start_tls() {
        const TlsContext context(SSL_CTX_new(TLS_client_method()));
        auto* layer = BIO_new_ssl(context.get(), 1);
        LVS_ASSERT(layer != nullptr);
        stream_.reset(BIO_push(layer, stream_.release()));
        if (complete([&] { return static_cast<int>(BIO_do_handshake(layer)); }) <= 0) return std::nullopt;

        SSL* connection = nullptr;
        BIO_get_ssl(layer, &connection);
        const auto* chain = SSL_get_peer_cert_chain(connection);
        Fingerprint certificates;
        for (int i = 0; i < sk_X509_num(chain); ++i) {
            std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
            X509_digest(sk_X509_value(chain, i), EVP_sha256(), hash.data(), nullptr);
            certificates.append(hash.begin(), hash.end());
        }
        return certificates;
    }

private:
    std::string read(std::size_t size) {
        std::string bytes(size, '\0');
        for (std::size_t done = 0; done < size;) {
            const int got =
                complete([&] { return BIO_read(stream_.get(), &bytes[done], static_cast<int>(size - done)); });
            if (got <= 0) return {};
            done += static_cast<std::size_t>(got);
        }
        return bytes;
    }

    // Repeats a call of OpenSSL until it no longer waits for the socket, and returns its result.
    template <class Call>
    int complete(Call call) {
        int result = call();
        while (result <= 0 && BIO_should_retry(stream_.get()) &&
               interruptible_.wait(BIO_should_write(stream_.get()) ? POLLOUT : POLLIN))
            result = call();
        return result;
    }

    const InterruptibleSocket& interruptible_;
    std::unique_ptr<BIO, Freer<BIO_free_all>> stream_;
    char sequence_ = 0;
};

Answer<Fd> connect_to_server(InterruptibleSocket& interruptible) {
    const int family = interruptible.target.address.is_v4() ? AF_INET : AF_INET6;
    Fd socket(::socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!socket) return failure(Failure::Kind::local, "no file descriptor left");

    if (const auto& source = interruptible.binding.source) {
        const auto own = socket_address({*source, 0});
        if (::bind(socket.get(), own.get(), own.size) != 0)
            return failure(Failure::Kind::local, "cannot bind to the source");
    }

    const auto server = socket_address(interruptible.target);
    if (::connect(socket.get(), server.get(), server.size) != 0 && errno != EINPROGRESS)
        return failure(Failure::Kind::unreachable, "cannot connect");
    if (const auto connected = interruptible.connect(socket.get()); !connected)
        return std::unexpected(connected.error());
    return socket;
}

}  // namespace

Answer<Fingerprint> try_mysql_login(const Login& login, InterruptibleSocket& interruptible) {
    const auto socket = connect_to_server(interruptible);
    if (!socket) return std::unexpected(socket.error());
    CloseGuard guard(*interruptible.closer);
    guard.hold(socket->get());

    PacketStream stream(socket->get(), interruptible);
    const auto greeting = stream.receive();
    if (!greeting.starts_with(kGreeting)) return failure(Failure::Kind::lost, "the server does not greet");

    Fingerprint fingerprint;
    const bool uses_tls = login.tls != TlsMode::off && offers_tls(greeting);
    if (uses_tls) {
        stream.send(login_header(uses_tls));
        auto certificates = stream.start_tls();
        if (!certificates) return failure(Failure::Kind::broken_off, "the TLS handshake has failed");
        fingerprint = *std::move(certificates);
    }

    stream.send(login_header(uses_tls) + kUnknownUser + '\0' + little_endian(0, 1) + "mysql_native_password" + '\0');

    // The server pretends that the user exists, and may ask for any login method.
    constexpr int kMostQuestions = 8;
    std::string method;
    for (int question = 0; question < kMostQuestions; ++question) {
        const auto reply = stream.receive();
        if (reply.empty()) break;
        if (reply.starts_with(kErrorPacket) || reply.starts_with(kOkPacket)) return fingerprint;
        if (reply.starts_with(kAuthSwitch)) method = reply.substr(1, reply.find('\0') - 1);
        stream.send(wrong_proof(method));
    }
    return failure(Failure::Kind::broken_off, "the login has not ended");
}

}  // namespace lvs::checkers::sql
