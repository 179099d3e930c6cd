// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/worker.hpp"

#include <openssl/err.h>
#include <sys/epoll.h>

#include <algorithm>
#include <cerrno>

#include "lvsd/proxy/io/worker_sources.hpp"
#include "lvsd/runtime/clock.hpp"
#include "lvsd/runtime/socket_address.hpp"

namespace lvs::proxy {
namespace {

using std::chrono::seconds;

constexpr Duration kIdleServer = seconds(4);  // common servers close after 5 s
constexpr std::size_t kMaxTlsWrite = std::size_t{1} << 20U;
constexpr int kAcceptsPerTurn = 64;
constexpr int kRoundsPerTurn = 16;  // per client, for fairness; a round moves at most one buffer
constexpr std::size_t kMaxStreamsOfAll = 10000;
constexpr std::int64_t kDeadlinePollMs = 100;  // nothing wakes a worker when lvsd changes a deadline

// Converts the result of SSL_read() or SSL_write() to that of a system call. SSL_get_error() needs an empty error
// queue, so the worker clears the queue after every OpenSSL call that can fail.
ssize_t tls_result(const SSL* connection, int result) {
    const int error = SSL_get_error(connection, result);
    ERR_clear_error();
    switch (error) {
        case SSL_ERROR_ZERO_RETURN:
            return 0;
        case SSL_ERROR_WANT_READ:
        case SSL_ERROR_WANT_WRITE:
            errno = EAGAIN;
            return -1;
        default:
            errno = ECONNRESET;
            return -1;
    }
}

}  // namespace

Worker::Worker(Fd link, LogWriter& log) : link_(std::move(link)), log_(log) {}
Worker::~Worker() = default;

// ---- the loop -----------------------------------------------------------------------------------------------

Result<void> Worker::open(std::uint32_t max_files) {
    // Most clients are idle and need no server connection, so clients may use two thirds of the descriptors.
    max_clients_ = max_files > 400 ? (max_files - 300) / 3 * 2 : 50;
    epoll_ = Fd(epoll_create1(EPOLL_CLOEXEC));
    if (!epoll_) return fail_errno(errno, "proxy: epoll_create1");
    epoll_event event{.events = EPOLLIN, .data = {.ptr = nullptr}};
    if (epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, link_.get(), &event) != 0) return fail_errno(errno, "proxy: epoll_ctl");
    send_report(wire::Hello{});
    return {};
}

Result<void> Worker::watch(Source& source, std::uint32_t events) {
    epoll_event event{.events = events, .data = {.ptr = &source}};
    if (epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, source.fd.get(), &event) == 0) return {};
    return fail_errno(errno, "proxy: epoll_ctl");
}

Result<void> Worker::run() {
    next_second_ = monotonic_now() + seconds(1);
    while (!is_over_ && (!end_ || clients_ != 0)) {
        poll();
        released_.clear();
    }
    if (error_) return std::unexpected(*error_);
    return {};
}

void Worker::poll() {
    std::array<epoll_event, 256> events;
    const auto unfinished = std::exchange(unfinished_, {});
    const auto until = unfinished.empty() ? next_second_ - now_ : Duration{};
    const auto wait = std::chrono::ceil<std::chrono::milliseconds>(until).count();
    const std::int64_t longest = !queue_.empty() ? 1 : tcp_clients_ != 0 ? kDeadlinePollMs : 1000;
    const int count = epoll_wait(epoll_.get(), events.data(), static_cast<int>(events.size()),
                                 static_cast<int>(std::clamp<std::int64_t>(wait, 0, longest)));
    now_ = monotonic_now();
    apply_deadlines();
    for (const auto& event : std::span(events).first(static_cast<std::size_t>(std::max(count, 0)))) {
        if (event.data.ptr == nullptr) {
            on_link();
            continue;
        }
        auto& source = *static_cast<Source*>(event.data.ptr);
        if (!source.fd) continue;  // closed in this turn
        if ((event.events & (EPOLLIN | EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0) source.can_read = true;
        if ((event.events & (EPOLLOUT | EPOLLHUP | EPOLLERR)) != 0) source.can_write = true;
        if ((event.events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0) source.has_ended = true;
        if ((event.events & EPOLLERR) != 0) source.has_failed = true;
        if ((event.events & EPOLLPRI) != 0) source.has_urgent = true;
        if (source.kind == Source::Kind::client && static_cast<Client&>(source).tls)
            source.can_read = source.can_write = true;  // in TLS, a read may need a write and vice versa
        if (source.kind == Source::Kind::listener) {
            accept(static_cast<Listener&>(source));
        } else if (source.kind == Source::Kind::client) {
            work(static_cast<Client&>(source));
        } else if (source.kind == Source::Kind::bind_socket) {
            handle_bind_requests();
        } else {
            auto& server = static_cast<Server&>(source);
            if (!server.is_connected) on_connected(server);
            if (!server.fd) continue;
            if (server.exchange != nullptr)
                work(server.exchange->owner);
            else
                on_idle(server);
        }
    }
    for (auto* client : unfinished)
        if (client->fd) work(*client);
    if (now_ >= next_second_) on_second(now_);
    work_queue();
}

void Worker::on_second(Time now) {
    next_second_ = now + seconds(1);
    pipes_ -= std::exchange(spare_pipes_, {}).size();
    lacks_pipes_ = false;
    if (end_ && memory_ && clients_ == tcp_clients_) memory_->rows[row_].counts_all = 1;
    for (auto& pool : socket_pools_)
        pool.is_requested = false;  // ask again if lvsd could not create sockets
    for (auto* listener : std::exchange(paused_, {}))
        if (const auto watched = watch(*listener, kAccept); !watched) error_ = watched.error();
    for (std::size_t i = 0; i < sources_.size(); ++i) {
        auto* source = sources_[i].get();
        if (source == nullptr) continue;
        if (source->kind == Source::Kind::client) {
            count(static_cast<Client&>(*source));
            on_time(static_cast<Client&>(*source));
        } else if (source->kind == Source::Kind::server) {
            auto& server = static_cast<Server&>(*source);
            if (server.exchange != nullptr) count(server);
            if (server.exchange == nullptr && !server.has_login() && now - server.since >= kIdleServer) close(server);
            if (server.exchange != nullptr && !server.is_connected &&
                now - server.since >= server.exchange->config->settings.connect_timeout) {
                auto& exchange = *server.exchange;
                lose_server(exchange);
                work(exchange.owner);
            }
        }
    }
    report();
}

void Worker::on_time(Client& client) {
    if (end_ && now_ >= *end_ && (!client.is_tcp() || now_ - kDrainTimeout >= memory_->renewed.load()))
        return on_failed(client);
    if (client.is_tcp()) on_tunnel_second(client);
    bool is_due = false;
    const auto run_timer = [&](auto& machine) {
        is_due |= now_ >= machine.due();
        machine.on_time(now_);
    };
    if (client.streams.empty()) client.http2 ? run_timer(*client.http2) : run_timer(client.stream);
    for (auto& [id, exchange] : client.streams)
        run_timer(exchange.stream);
    const bool must_end = end_ || client.is_outdated();
    if (must_end) client.http2 ? client.http2->drain() : client.stream.drain();
    if (is_due || (must_end && client.http2)) work(client);
}

void Worker::release(Source& source) {
    auto& owner = sources_[static_cast<std::size_t>(source.fd.get())];
    source.fd.reset();
    if (source.pipe.in) --pipes_;
    released_.push_back(std::move(owner));
}

// ---- clients ------------------------------------------------------------------------------------------------

void Worker::accept(Listener& listener) {
    // Every TCP client has a server, so such clients may use only half of the descriptors.
    const auto has_room = [this] { return clients_ + tcp_clients_ / 3 < max_clients_; };
    if (!has_room()) return pause(listener);
    for (int i = 0; i < kAcceptsPerTurn && has_room(); ++i) {
        sockaddr_storage from{};
        socklen_t size = sizeof from;
        Fd socket(accept4(listener.fd.get(), reinterpret_cast<sockaddr*>(&from), &size, SOCK_NONBLOCK | SOCK_CLOEXEC));
        if (!socket) {
            if (is_shortage(errno)) pause(listener);
            return;
        }
        send_at_once(socket.get());
        auto& added =
            add_source(std::make_unique<Client>(std::move(socket), listener.service, endpoint_of(from), now_));
        added.certificates = listener.service->certificates;
        added.flow.opened = 1;
        for (const auto& network : added.config->settings.proxy_protocol_from)
            added.owes_header |= contains(network, added.from.address);
        ++clients_;
        if (added.is_tcp()) ++tcp_clients_;
        if (added.certificates) added.tls = added.certificates->accept(added.fd.get(), !added.is_tcp());
        if (added.tls) tickets_.attach(added.tls.get(), listener.service->name);
        if (added.is_tcp() && listener.service->has_wildcard &&
            is_server_of(*added.config, local_end_of(added.fd.get())))
            reset(added);  // the service has connected to itself, and would do so for ever
        else if ((added.certificates && !added.tls) || !watch(added, kStream))
            close(added);
    }
}

// New clients wait in the accept queue. on_second() resumes the listener.
void Worker::pause(Listener& listener) {
    static_cast<void>(epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, listener.fd.get(), nullptr));
    paused_.push_back(&listener);
}

void Worker::close(Client& client) {
    give_back(client);
    if (client.tls && !client.is_shut) static_cast<void>(SSL_shutdown(client.tls.get()));
    ERR_clear_error();
    for (auto& [id, exchange] : client.streams)
        give_back(exchange);
    while (!client.idle.empty())
        close(*client.idle.back());
    client.flow.closed = 1;
    count(client);
    std::erase(unfinished_, &client);
    --clients_;
    if (client.is_tcp()) --tcp_clients_;
    streams_ -= client.streams.size();
    release(client);
}

void Worker::on_failed(Client& client) {
    client.is_tcp() ? reset(client) : close(client);
}

void Worker::work_later(Client& client) {
    if (std::ranges::count(unfinished_, &client) == 0) unfinished_.push_back(&client);
}

// Moves bytes until no progress is possible, or for at most kRoundsPerTurn rounds.
void Worker::work(Client& client) {
    int rounds = 0;
    for (bool again = true; again;) {
        if (++rounds > kRoundsPerTurn) return work_later(client);
        again = read_client(client);
        if (!client.fd) return;
        again = (client.http2 ? work_streams(client) : work_session(client)) || again;
        again = write_client(client) || again;
        if (!client.fd) return;
    }
    if (client.has_failed && client.is_tcp()) return reset(client);
    if (client.http2 ? !client.http2->is_over() : !client.stream.is_over()) return;
    if (client.stream.is_aborted()) return pass_reset_on(client);
    const bool lingers = client.http2 ? client.http2->lingers() : client.stream.lingers();
    if (!lingers || client.has_ended) return close(client);
    shut(client);
}

bool Worker::work_session(Client& client) {
    auto& stream = client.stream;
    const bool reads_next = stream.server() != Stream::Use::busy && client.can_read;
    while (stream.server() != Stream::Use::busy) {
        give_back(client);
        client.renew_config();
        stream.begin_next(now_, *client.config);
    }
    if (client.is_tcp() && stream.is_between() && !client.owes_header &&
        (!client.tls || SSL_is_init_finished(client.tls.get()) == 1)) {
        client.renew_config();
        stream.on_open(now_);
    }
    if (stream.needs_server() && client.server == nullptr) connect(client);
    const bool wrote = write_server(client);
    return read_server(client) || wrote || reads_next;
}

bool Worker::work_streams(Client& client) {
    auto& http2 = *client.http2;
    client.renew_config();
    for (const auto id : http2.take_opened()) {
        if (!http2.is_open(id)) continue;
        // Each stream needs a socket to a server. max_clients_ reserves only one such socket for two clients.
        if (!client.streams.empty() && streams_ >= std::min(max_clients_ - clients_, kMaxStreamsOfAll)) {
            http2.refuse(id);
            continue;
        }
        client.streams.emplace(id, Exchange{client, client.config,
                                            Stream(*client.config, client.from.address, client.tls != nullptr, now_)});
        ++streams_;
    }
    bool again = false;
    for (auto next = client.streams.begin(); next != client.streams.end();) {
        const auto each = next++;
        auto& [id, exchange] = *each;
        if (http2.is_open(id)) {
            again |= work_stream(http2, id, exchange);
            if (!exchange.stream.is_over()) continue;
            http2.on_response_end(id, exchange.stream.is_truncated());
        }
        give_back(exchange);
        client.streams.erase(each);
        --streams_;
    }
    return http2.write(now_) || again;
}

bool Worker::work_stream(H2ServerCodec& http2, H2ServerCodec::Id id, Exchange& exchange) {
    auto& stream = exchange.stream;
    if (stream.wants_client())
        if (const auto bytes = http2.take_request(id); !bytes.empty()) stream.on_client(now_, bytes, *exchange.config);
    if (stream.needs_server() && exchange.server == nullptr) connect(exchange);
    bool again = write_server(exchange);
    if (http2.wants_response(id)) again |= read_server(exchange);
    if (const auto bytes = stream.to_client.rest(); !bytes.empty()) {
        http2.on_response(id, bytes);
        stream.on_client_took(now_, bytes.size());
    }
    return again;
}

// As recv(2).
ssize_t Worker::receive(Client& client) {
    // After a short read the socket is empty, and epoll tells when it has more.
    if (!client.tls) {
        const auto size = ::recv(client.fd.get(), buffer_.data(), buffer_.size(), 0);
        client.can_read = size == std::ssize(buffer_) || client.has_ended || client.has_urgent;
        client.on_read(size);
        return size;
    }
    constexpr std::int64_t kShort = 4096;  // OpenSSL asks the socket for 16 KiB
    auto* socket = SSL_get_rbio(client.tls.get());
    const auto before = BIO_number_read(socket);
    const int size = SSL_read(client.tls.get(), buffer_.data(), static_cast<int>(buffer_.size()));
    const auto taken = static_cast<std::int64_t>(BIO_number_read(socket) - before);
    client.can_read = taken <= size || taken > kShort || SSL_has_pending(client.tls.get()) == 1 || client.has_ended;
    return size > 0 ? size : tls_result(client.tls.get(), size);
}

// As send(2).
ssize_t Worker::send(Client& client, std::string_view bytes) {
    if (!client.tls) return ::send(client.fd.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
    const int size = SSL_write(client.tls.get(), bytes.data(), static_cast<int>(std::min(bytes.size(), kMaxTlsWrite)));
    if (size > 0) return size;
    if (const auto result = tls_result(client.tls.get(), size); result != 0) return result;
    errno = ECONNRESET;  // OpenSSL reports a clean shutdown if the client had sent close_notify
    return -1;
}

// Half-closes the connection to the client.
void Worker::shut(Client& client) {
    if (std::exchange(client.is_shut, true)) return;
    if (client.tls) static_cast<void>(SSL_shutdown(client.tls.get()));
    ERR_clear_error();
    ::shutdown(client.fd.get(), SHUT_WR);
}

// Consumes only the PROXY protocol header, because OpenSSL reads the rest from the socket itself.
bool Worker::read_header(Client& client) {
    const auto size = ::recv(client.fd.get(), buffer_.data(), kMaxProxyHeader, MSG_PEEK);
    const auto header = read_proxy_header({buffer_.data(), static_cast<std::size_t>(std::max<ssize_t>(size, 0))});
    if (header.state != ProxyHeader::State::done) {
        client.can_read = false;
        if (header.state == ProxyHeader::State::refused || client.has_ended) close(client);
        return false;
    }
    static_cast<void>(::recv(client.fd.get(), buffer_.data(), header.size, 0));
    client.owes_header = false;
    if (header.ends) std::tie(client.from, client.to) = *header.ends;
    client.stream = Stream(*client.config, client.from.address, client.tls != nullptr, now_);
    return true;
}

bool Worker::read_client(Client& client) {
    if (!client.can_read || !(client.http2 ? client.http2->wants_client() : client.stream.wants_client())) return false;
    if (client.owes_header) return read_header(client);
    if (client.server != nullptr) {
        const auto spliced = splice_in(client, client, *client.server, client.stream.to_server);
        if (spliced != Outcome::failed) return spliced == Outcome::done;
    }
    const auto size = receive(client);
    if (size > 0) {
        const std::string_view bytes(buffer_.data(), static_cast<std::size_t>(size));
        client.flow.in_bytes += bytes.size();
        if (!std::exchange(client.has_spoken, true) && client.config->mode == Mode::http) {
            if (client.tls) ERR_clear_error();  // a handshake can succeed and leave errors
            if (client.tls ? speaks_http2(client.tls.get()) : bytes.starts_with("PRI * HTTP/2.0"))
                client.http2 = std::make_unique<H2ServerCodec>(now_, client.config->settings.idle_timeout);
        }
        if (client.http2) {
            client.http2->on_client(now_, bytes);
            return true;
        }
        if (client.stream.is_between()) client.renew_config();  // it may have changed since
        client.stream.on_client(now_, bytes, *client.config);
        return true;
    }
    client.can_read = false;
    if (size < 0 || client.http2) {
        if (size == 0 || !would_block()) on_failed(client);
        return false;
    }
    if (client.has_failed && client.is_tcp()) return false;  // work() passes the reset on
    client.has_ended = true;
    client.stream.on_client_end(now_);
    return true;
}

bool Worker::write_client(Client& client) {
    auto& output = client.http2 ? client.http2->to_client : client.stream.to_client;
    if (client.can_write && !output.is_empty()) {
        const auto rest = output.rest();
        const auto asked = rest.size() + output.piped;
        const auto size = output.piped != 0 ? splice_out(client, output) : send(client, rest);
        if (size >= 0) {
            const auto sent = static_cast<std::size_t>(size);
            client.flow.out_bytes += sent;
            client.http2 ? output.on_sent(sent) : client.stream.on_client_took(now_, sent);
            if (sent < asked && !client.tls) client.can_write = false;
            return output.is_empty() || client.tls;
        }
        if (would_block()) {
            client.can_write = false;
        } else {
            on_failed(client);
            return false;
        }
    }
    if (output.is_empty() && client.stream.ends_client() && !client.stream.is_over()) shut(client);
    return false;
}

}  // namespace lvs::proxy
