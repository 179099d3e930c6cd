// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-link: the TCP and TLS of the replication link, without privileges. lvsd learns of a connection only after its
// other end has proved a secret. lvsd starts it, with the link to lvsd as file descriptor 3.
//
//   lvsd-link --parent PID --user NAME
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <ctime>
#include <map>
#include <utility>

#include "lvsd/cluster/io/link_tls.hpp"
#include "lvsd/cluster/io/link_wire.hpp"
#include "lvsd/runtime/fd_link.hpp"
#include "lvsd/runtime/sandbox.hpp"
#include "lvsd/runtime/socket_address.hpp"
#include "lvsd/runtime/socket_options.hpp"

namespace {

using namespace lvs;
using namespace lvs::cluster;
using namespace std::chrono_literals;
using Instant = std::chrono::steady_clock::time_point;

constexpr int kLink = 3;
constexpr std::uint64_t kLinkTag = 0, kListenerTag = 1;  // in epoll; connections have higher numbers
constexpr std::size_t kMaxStrangers = 64;                // accepted connections in their handshake
constexpr auto kConnectTimeout = 1s, kHandshakeTimeout = 10s, kHeartbeat = 1s;
constexpr int kSilenceMs = 4000;  // then a connection without acknowledgments ends

class LinkProcess {
public:
    Result<void> run() {
        watch(EPOLL_CTL_ADD, kLink, kLinkTag, EPOLLIN);
        for (auto next_beat = now_;; now_ = std::chrono::steady_clock::now()) {
            if (now_ >= next_beat) {
                report(wire::Alive{});
                next_beat = now_ + kHeartbeat;
            }
            const auto due = std::min(next_beat, end_overdue());
            epoll_event event{};  // one at a time: an event may end the connection of the next one
            const int count = ::epoll_wait(epoll_.get(), &event, 1, milliseconds_of(due - now_));
            if (count < 0 && errno != EINTR) return fail_errno(errno, "epoll_wait");
            now_ = std::chrono::steady_clock::now();
            if (count != 1) continue;
            const auto tag = event.data.u64;
            if (tag == kLinkTag && !receive()) return {};
            if (tag == kListenerTag)
                for (const auto& listener : listeners_)
                    accept(listener);
            if (connections_.contains(tag)) serve(tag);
        }
    }

private:
    enum class Stage : std::uint8_t { connecting, handshake, open };
    struct Connection {
        Fd socket;
        IpAddress address;
        Stage stage = Stage::connecting;
        Instant deadline;  // for this stage, unless it is open
        std::string secret{};
        TlsConnection tls{};
        std::string output{};
        std::size_t sent = 0;  // bytes of `output`
    };

    void watch(int operation, int fd, std::uint64_t tag, std::uint32_t events) const {
        epoll_event event{.events = events, .data = {.u64 = tag}};
        (void)::epoll_ctl(epoll_.get(), operation, fd, &event);
    }

    // It waits for lvsd, which never waits for it.
    static void report(const wire::FromLink& message) {
        const auto bytes = wire::LinkCodec::encode(message);
        (void)TEMP_FAILURE_RETRY(::send(kLink, bytes.data(), bytes.size(), MSG_NOSIGNAL));
    }

    // False: lvsd has ended.
    bool receive() {
        static std::array<std::uint8_t, wire::kMaxDatagram> buffer;
        std::vector<Fd> fds;
        const auto size = receive_message(kLink, buffer, fds);
        if (size <= 0) return size < 0 && (errno == EAGAIN || errno == EINTR);
        auto message =
            wire::LinkCodec::decode<wire::ToLink>({buffer.data(), static_cast<std::size_t>(size)}, "invalid message");
        if (!message) return false;
        if (auto* accept = std::get_if<wire::Accept>(&*message)) {
            tls_.set_secrets(std::move(accept->secrets));
            for (const auto& listener : std::exchange(listeners_, {}))
                watch(EPOLL_CTL_DEL, listener.get(), kListenerTag, 0);  // lvsd may have a copy
        }
        if (std::holds_alternative<wire::Listen>(*message) && !fds.empty())
            watch(EPOLL_CTL_ADD, listeners_.emplace_back(std::move(fds.front())).get(), kListenerTag, EPOLLIN);
        if (const auto* wanted = std::get_if<wire::Connect>(&*message)) connect(*wanted);
        if (const auto* close = std::get_if<Close>(&*message)) connections_.erase(close->connection);
        if (const auto* send = std::get_if<Send>(&*message);
            send != nullptr && connections_.contains(send->connection)) {
            auto& output = connections_.at(send->connection).output;
            output += send->bytes;
            output.size() > 2 * kMaxMessage ? end(send->connection, "it does not read") : serve(send->connection);
        }
        return true;
    }

    void add(ConnectionId id, Connection connection) {
        const int fd = connection.socket.get();
        for (const auto option : {TCP_NODELAY, TCP_KEEPIDLE, TCP_KEEPINTVL})
            set_option(fd, IPPROTO_TCP, option, 1);
        set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
        set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, kSilenceMs);
        watch(EPOLL_CTL_ADD, fd, id, EPOLLOUT);
        connections_.insert_or_assign(id, std::move(connection));
    }

    void connect(const wire::Connect& wanted) {
        const auto address = socket_address(wanted.to, wanted.interface);
        Fd socket(::socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
        if (!socket || (::connect(socket.get(), address.get(), address.size) != 0 && errno != EINPROGRESS))
            return report(Closed{wanted.connection, std::generic_category().message(errno)});
        add(wanted.connection,
            {std::move(socket), wanted.to.address, Stage::connecting, now_ + kConnectTimeout, wanted.secret});
    }

    void accept(const Fd& listener) {
        SocketAddress from{.size = sizeof(sockaddr_storage)};
        Fd socket(::accept4(listener.get(), reinterpret_cast<sockaddr*>(&from.storage), &from.size,
                            SOCK_NONBLOCK | SOCK_CLOEXEC));
        if (!socket) return;
        make_room();
        last_accepted_ += 2;
        add(last_accepted_,
            {std::move(socket), endpoint_of(from.storage).address, Stage::connecting, now_ + kHandshakeTimeout});
    }

    // The address with the most handshakes loses its oldest one, so that one host cannot keep the members out.
    void make_room() {
        std::map<IpAddress, std::vector<ConnectionId>> strangers;
        std::size_t count = 0;
        for (const auto& [id, connection] : connections_)
            if (id % 2 == 0 && connection.stage != Stage::open) {
                strangers[connection.address].push_back(id);
                ++count;
            }
        if (count < kMaxStrangers) return;
        const auto is_less = [](const auto& a, const auto& b) {
            return std::pair(a.second.size(), b.second.front()) < std::pair(b.second.size(), a.second.front());
        };
        connections_.erase(std::ranges::max_element(strangers, is_less)->second.front());
    }

    // Returns the next deadline.
    Instant end_overdue() {
        auto due = Instant::max();
        std::vector<ConnectionId> overdue;
        for (const auto& [id, connection] : connections_)
            if (connection.stage != Stage::open)
                connection.deadline <= now_ ? overdue.push_back(id) : void(due = std::min(due, connection.deadline));
        for (const auto id : overdue)
            end(id, "no answer");
        return due;
    }

    void end(ConnectionId id, std::string why, CloseCause cause = CloseCause::other) {
        if (const auto ended = connections_.extract(id); id % 2 != 0 || ended.mapped().stage == Stage::open)
            report(Closed{id, std::move(why), cause});
    }

    void serve(ConnectionId id) {
        auto& connection = connections_.at(id);
        if (connection.stage == Stage::connecting) {
            const int fd = connection.socket.get();
            int error = 0;
            socklen_t size = sizeof error;
            (void)::getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size);
            connection.tls = id % 2 == 0 ? tls_.accept(fd, connection.secret) : tls_.connect(fd, connection.secret);
            if (error != 0 || !connection.tls)
                return end(id, std::generic_category().message(error != 0 ? error : ENOMEM));
            connection.stage = Stage::handshake;
            connection.deadline = now_ + kHandshakeTimeout;
        }
        ERR_clear_error();
        errno = 0;
        const int error = SSL_get_error(connection.tls.get(), transfer(id, connection));
        const int system_error = errno;
        if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) {
            const bool writes = error == SSL_ERROR_WANT_WRITE || !connection.output.empty();
            return watch(EPOLL_CTL_MOD, connection.socket.get(), id, writes ? EPOLLIN | EPOLLOUT : EPOLLIN);
        }
        if (error == SSL_ERROR_SYSCALL && system_error != 0)
            return end(id, std::generic_category().message(system_error));
        if (connection.stage == Stage::open) return end(id, "it has closed the connection");
        end(id, "it has another key", CloseCause::wrong_secret);
    }

    // Goes on until a call of OpenSSL fails or would block, and returns its result.
    static int transfer(ConnectionId id, Connection& connection) {
        auto* tls = connection.tls.get();
        if (connection.stage == Stage::handshake) {
            if (const int result = SSL_do_handshake(tls); result != 1) return result;
            LVS_ASSERT(SSL_session_reused(tls) == 1);
            connection.stage = Stage::open;
            report(Opened{id, connection.address, connection.secret});
        }
        for (auto& output = connection.output; !output.empty();) {
            const auto size = std::min(output.size() - connection.sent, wire::kMaxPiece);
            const int result = SSL_write(tls, output.data() + connection.sent, static_cast<int>(size));
            if (result <= 0 && SSL_get_error(tls, result) != SSL_ERROR_WANT_WRITE) return result;
            if (result <= 0) break;  // both sides may have much to write, so it must read, too
            connection.sent += static_cast<std::size_t>(result);
            if (connection.sent == output.size()) output.erase(0, std::exchange(connection.sent, 0)).shrink_to_fit();
        }
        static std::array<char, wire::kMaxPiece> buffer;
        for (;;) {
            const int result = SSL_read(tls, buffer.data(), static_cast<int>(buffer.size()));
            if (result <= 0) return result;
            report(Received{id, {buffer.data(), static_cast<std::size_t>(result)}});
        }
    }

    Fd epoll_{::epoll_create1(EPOLL_CLOEXEC)};
    std::vector<Fd> listeners_;
    LinkTls tls_;
    std::map<ConnectionId, Connection> connections_;
    ConnectionId last_accepted_ = 0;
    Instant now_ = std::chrono::steady_clock::now();
};

Result<void> serve(const WorkerArguments& arguments) {
    static_cast<void>(close_range(kLink + 1, ~0U, 0));
    if (auto dropped = drop_privileges(arguments.identity, arguments.parent); !dropped) return dropped;
    std::signal(SIGPIPE, SIG_IGN);  // OpenSSL writes to sockets without MSG_NOSIGNAL
    // The C library would open the time zone's file when a stranger shows a certificate.
    setenv("TZ", "UTC0", 1);
    tzset();
    static LinkProcess process;
    if (auto installed = install_seccomp(true); !installed) return installed;
    return process.run();
}

}  // namespace

int main(int argc, char** argv) {
    const auto arguments = parse_worker_arguments(argc, argv);
    if (!arguments) {
        std::fprintf(stderr, "lvsd-link is started by lvsd, see lvsd(8)\n");
        return 2;
    }
    const auto served = serve(*arguments);
    if (!served) std::fprintf(stderr, "lvsd-link: %s\n", lvs::to_string(served.error()).c_str());
    std::fflush(stderr);
    _exit(served ? 0 : 1);  // the destructors of static objects might make system calls that the sandbox forbids
}
