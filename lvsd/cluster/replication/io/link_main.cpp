// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-link: the TCP and TLS of the replication link, without privileges. lvsd learns of a connection only after its
// other end has proved a secret. lvsd starts it, with the link to lvsd as file descriptor 3.
//
//   lvsd-link --parent PID --user NAME
#include <netinet/tcp.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <ctime>
#include <list>
#include <map>
#include <set>
#include <utility>

#include "lvsd/base/io/daemon_link.hpp"
#include "lvsd/base/io/sandbox.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/base/io/socket_options.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/base/overloaded.hpp"
#include "lvsd/cluster/replication/io/link_tls.hpp"
#include "lvsd/cluster/replication/io/link_wire.hpp"

namespace {

using namespace lvs;
using namespace lvs::cluster;
using namespace std::chrono_literals;

constexpr std::size_t kMaxStrangers = 64;  // accepted connections in their handshake
constexpr auto kConnectTimeout = 1s, kHandshakeTimeout = 10s, kHeartbeat = 1s;
constexpr int kSilenceMs = 4000;  // then a connection without acknowledgments ends

class LinkProcess {
public:
    void run() {  // until lvsd ends
        LVS_ASSERT(link_watch_.borrow(kLinkFd));
        link_.send_hello();
        send_heartbeat();
        on_link();
        loop_.run();
    }

private:
    enum class Stage : std::uint8_t { connecting, handshake, open };
    struct Connection {
        explicit Connection(asio::io_context& loop) : socket(loop), timer(loop) {}
        FdWatch socket;
        Timer timer;  // limits the stages before `open`
        IpAddress address;
        Stage stage = Stage::connecting;
        std::string secret;
        TlsConnection tls;
        std::string output;
        std::size_t sent = 0;  // bytes of `output`
    };

    void send_heartbeat() {
        link_.send_heartbeat();
        heartbeat_.start(kHeartbeat, [this] { send_heartbeat(); });
    }

    void on_link() {
        if (auto received = link_.receive()) carry_out(received->command, received->fds);

        if (link_.is_closed())
            loop_.stop();
        else
            link_watch_.await_readable([this] { on_link(); });
    }

    void carry_out(const wire::ToLink& command, std::vector<Fd>& fds) {
        const Overloaded handlers{
            [this](const wire::Accept& wanted) {
                tls_.set_secrets(wanted.secrets);
                listeners_.clear();
            },
            [this, &fds](const wire::Listen&) {
                for (auto& fd : fds) {
                    auto& listener = listeners_.emplace_back(loop_);
                    if (listener.open(std::move(fd))) await_client(listener);
                }
            },
            [this](const wire::Connect& wanted) { connect(wanted); },
            [this](const Send& piece) { send(piece); },
            [this](const Close& close) { connections_.erase(close.connection); },
        };
        std::visit(handlers, command);
    }

    void send(const Send& piece) {
        if (!connections_.contains(piece.connection)) return;
        auto& output = connections_.at(piece.connection).output;
        output += piece.bytes;
        if (output.size() > 2 * kMaxMessage)
            end(piece.connection, "it does not read");
        else
            serve(piece.connection);
    }

    void await_client(FdWatch& listener) {
        listener.await_readable([this, &listener] {
            accept(listener.fd());
            await_client(listener);
        });
    }

    void begin_stage(ConnectionId id, Stage stage, Duration timeout) {
        auto& connection = connections_.at(id);
        connection.stage = stage;
        connection.timer.start(timeout, [this, id] { end(id, "no answer"); });
    }

    void add(ConnectionId id, Fd socket, const IpAddress& address, const std::string& secret) {
        for (const auto option : {TCP_NODELAY, TCP_KEEPIDLE, TCP_KEEPINTVL})
            set_option(socket.get(), IPPROTO_TCP, option, 1);
        set_option(socket.get(), SOL_SOCKET, SO_KEEPALIVE, 1);
        set_option(socket.get(), IPPROTO_TCP, TCP_USER_TIMEOUT, kSilenceMs);

        auto& connection = connections_.try_emplace(id, loop_).first->second;
        if (const auto watched = connection.socket.open(std::move(socket)); !watched) {
            end(id, watched.error().code.message());
            return;
        }

        connection.address = address;
        connection.secret = secret;
        begin_stage(id, Stage::connecting, kConnectTimeout);
        connection.socket.await_writable([this, id] { serve(id); });
    }

    void connect(const wire::Connect& wanted) {
        const auto address = socket_address(wanted.to, wanted.interface);
        Fd socket(::socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
        if (!socket || (::connect(socket.get(), address.get(), address.size) != 0 && errno != EINPROGRESS))
            link_.send_waiting(Closed{wanted.connection, std::generic_category().message(errno)});
        else
            add(wanted.connection, std::move(socket), wanted.to.address, wanted.secret);
    }

    void accept(int listener) {
        SocketAddress from{.size = sizeof(sockaddr_storage)};
        Fd socket(
            ::accept4(listener, reinterpret_cast<sockaddr*>(&from.storage), &from.size, SOCK_NONBLOCK | SOCK_CLOEXEC));
        if (!socket) return;
        make_room();
        last_accepted_ += 2;
        add(last_accepted_, std::move(socket), endpoint_of(from.storage).address, "");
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

    void end(ConnectionId id, std::string why, CloseCause cause = CloseCause::other) {
        if (const auto ended = connections_.extract(id); id % 2 != 0 || ended.mapped().stage == Stage::open)
            link_.send_waiting(Closed{id, std::move(why), cause});
    }

    void serve(ConnectionId id) {
        auto& connection = connections_.at(id);
        if (connection.stage == Stage::connecting) {
            const int fd = connection.socket.fd();
            int error = 0;
            socklen_t size = sizeof error;
            (void)::getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size);
            connection.tls = id % 2 == 0 ? tls_.accept(fd, connection.secret) : tls_.connect(fd, connection.secret);
            if (error != 0 || !connection.tls) {
                end(id, std::generic_category().message(error != 0 ? error : ENOMEM));
                return;
            }
            begin_stage(id, Stage::handshake, kHandshakeTimeout);
        }

        ERR_clear_error();
        errno = 0;
        const int error = SSL_get_error(connection.tls.get(), transfer(id, connection));
        const int system_error = errno;

        if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) {
            const auto go_on = [this, id] { serve(id); };
            if (error == SSL_ERROR_WANT_WRITE || !connection.output.empty()) connection.socket.await_writable(go_on);
            connection.socket.await_readable(go_on);
        } else if (error == SSL_ERROR_SYSCALL && system_error != 0) {
            end(id, std::generic_category().message(system_error));
        } else if (connection.stage == Stage::open) {
            end(id, "it has closed the connection");
        } else {
            end(id, "it has another key", CloseCause::wrong_secret);
        }
    }

    // Goes on until a call of OpenSSL fails or would block, and returns its result.
    int transfer(ConnectionId id, Connection& connection) {
        auto* tls = connection.tls.get();
        if (connection.stage == Stage::handshake) {
            if (const int result = SSL_do_handshake(tls); result != 1) return result;
            LVS_ASSERT(SSL_session_reused(tls) == 1);
            connection.stage = Stage::open;
            connection.timer.cancel();
            link_.send_waiting(Opened{id, connection.address, connection.secret});
        }

        for (auto& output = connection.output; !output.empty();) {
            const auto size = std::min(output.size() - connection.sent, wire::kMaxPiece);
            const int result = SSL_write(tls, output.data() + connection.sent, static_cast<int>(size));
            if (result <= 0 && SSL_get_error(tls, result) != SSL_ERROR_WANT_WRITE) return result;
            if (result <= 0) break;  // both sides may have much to write, so it must read, too

            connection.sent += static_cast<std::size_t>(result);
            if (connection.sent == output.size()) {
                output.clear();
                output.shrink_to_fit();
                connection.sent = 0;
            }
        }

        static std::array<char, wire::kMaxPiece> buffer;
        for (;;) {
            const int result = SSL_read(tls, buffer.data(), static_cast<int>(buffer.size()));
            if (result <= 0) return result;
            link_.send_waiting(Received{id, {buffer.data(), static_cast<std::size_t>(result)}});
        }
    }

    asio::io_context loop_{1};
    DaemonLink<wire::Protocol> link_;
    FdWatch link_watch_{loop_};
    Timer heartbeat_{loop_};
    std::list<FdWatch> listeners_;
    LinkTls tls_;
    std::map<ConnectionId, Connection> connections_;
    ConnectionId last_accepted_ = 0;
};

Result<void> serve(const WorkerArguments& arguments) {
    if (auto dropped = drop_privileges(arguments.identity, arguments.parent); !dropped) return dropped;
    static LinkProcess process;  // Asio makes its descriptors here; the sandbox would forbid that
    if (auto installed = install_seccomp(Sandbox::link); !installed) return installed;
    process.run();
    return {};
}

}  // namespace

int main(int argc, char** argv) {
    worker_main("lvsd-link", argc, argv, serve);
}
