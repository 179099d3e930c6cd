// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/worker.hpp"

#include <openssl/err.h>
#include <sys/epoll.h>

#include <algorithm>
#include <cerrno>

#include "lvsd/proxy/worker_sources.hpp"
#include "lvsd/runtime/clock.hpp"
#include "lvsd/runtime/fd_link.hpp"
#include "lvsd/runtime/socket_address.hpp"

namespace lvs::proxy {
namespace {

using std::chrono::seconds;

constexpr Duration kConnectTime = seconds(3);
constexpr Duration kIdleServer = seconds(4);  // common servers close after 5 s
constexpr std::size_t kMaxTlsWrite = std::size_t{1} << 20U;
constexpr std::size_t kMaxLog = std::size_t{1} << 20U;  // of one turn
constexpr int kAcceptsPerTurn = 64;
constexpr int kRoundsPerTurn = 16;  // of one client, each with at most a buffer of bytes; then it is the others' turn
constexpr std::size_t kMaxStreamsOfAll = 10000;
// Several processes wait for the same socket, and only one must wake for each connection.
constexpr std::uint32_t kAccept = EPOLLIN | EPOLLEXCLUSIVE;

Endpoint endpoint_of(const sockaddr_storage& storage) {
    if (storage.ss_family == AF_INET6) {
        const auto& v6 = reinterpret_cast<const sockaddr_in6&>(storage);
        return {IpAddress::from_bytes({reinterpret_cast<const std::uint8_t*>(&v6.sin6_addr), 16}), ntohs(v6.sin6_port)};
    }
    const auto& v4 = reinterpret_cast<const sockaddr_in&>(storage);
    return {IpAddress::from_bytes({reinterpret_cast<const std::uint8_t*>(&v4.sin_addr), 4}), ntohs(v4.sin_port)};
}

std::string header_for(ProxyProtocol version, int socket, const Endpoint& client) {
    sockaddr_storage to{};
    socklen_t size = sizeof to;
    if (version == ProxyProtocol::off || getsockname(socket, reinterpret_cast<sockaddr*>(&to), &size) != 0) return {};
    return proxy_header(version, client, endpoint_of(to));
}

// The result of SSL_read() and SSL_write() as that of a system call.
ssize_t tls_result(const SSL* connection, int result) {
    switch (SSL_get_error(connection, result)) {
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

std::size_t Worker::EndpointHash::operator()(const Endpoint& endpoint) const {
    const auto bytes = endpoint.address.bytes();
    return std::hash<std::string_view>{}({reinterpret_cast<const char*>(bytes.data()), bytes.size()}) ^ endpoint.port;
}

Worker::Worker(Fd link) : link_(std::move(link)) {}
Worker::~Worker() = default;

// ---- the loop -----------------------------------------------------------------------------------------------

Result<void> Worker::open(std::uint32_t max_files) {
    max_clients_ = max_files > 200 ? (max_files - 100) / 2 : 50;
    epoll_ = Fd(epoll_create1(EPOLL_CLOEXEC));
    if (!epoll_) return fail_errno(errno, "proxy: epoll_create1");
    epoll_event event{.events = EPOLLIN, .data = {.ptr = nullptr}};
    if (epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, link_.get(), &event) != 0) return fail_errno(errno, "proxy: epoll_ctl");
    say(wire::Hello{});
    return {};
}

Result<void> Worker::watch(Source& source, std::uint32_t events) {
    epoll_event event{.events = events, .data = {.ptr = &source}};
    if (epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, source.fd.get(), &event) == 0) return {};
    return fail_errno(errno, "proxy: epoll_ctl");
}

Result<void> Worker::run() {
    next_second_ = monotonic_now() + seconds(1);
    while (!is_over_) {
        poll();
        released_.clear();
    }
    if (error_) return std::unexpected(*error_);
    return {};
}

void Worker::poll() {
    std::array<epoll_event, 256> events;
    const auto unfinished = std::exchange(unfinished_, {});
    const auto until = unfinished.empty() ? next_second_ - monotonic_now() : Duration{};
    const auto wait = std::chrono::ceil<std::chrono::milliseconds>(until).count();
    const int count = epoll_wait(epoll_.get(), events.data(), static_cast<int>(events.size()),
                                 static_cast<int>(std::clamp<std::int64_t>(wait, 0, 1000)));
    now_ = monotonic_now();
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
        if (source.kind == Source::Kind::client && static_cast<Client&>(source).tls)
            source.can_read = source.can_write = true;  // a handshake reads in order to write, and the other way round
        if (source.kind == Source::Kind::listener) {
            accept(static_cast<Listener&>(source));
        } else if (source.kind == Source::Kind::client) {
            work(static_cast<Client&>(source));
        } else {
            auto& server = static_cast<Server&>(source);
            if (!server.is_connected) on_connected(server);
            if (!server.fd) continue;
            if (server.exchange != nullptr)
                work(server.exchange->owner);
            else if (server.can_read)
                close(server);  // nobody asked for anything: it closes, or misbehaves
        }
    }
    for (auto* client : unfinished)
        if (client->fd) work(*client);
    if (now_ >= next_second_) on_second(now_);
    if (!log_.empty()) write_log();
}

void Worker::on_second(Time now) {
    next_second_ = now + seconds(1);
    say(wire::Alive{clients_, requests_});
    for (auto* listener : std::exchange(paused_, {}))
        if (const auto watched = watch(*listener, kAccept); !watched) error_ = watched.error();
    for (std::size_t i = 0; i < sources_.size(); ++i) {
        auto* source = sources_[i].get();
        if (source == nullptr) continue;
        if (source->kind == Source::Kind::client) {
            on_time(static_cast<Client&>(*source));
        } else if (source->kind == Source::Kind::server) {
            auto& server = static_cast<Server&>(*source);
            if (server.exchange == nullptr && now - server.since >= kIdleServer) close(server);
            if (server.exchange != nullptr && !server.is_connected && now - server.since >= kConnectTime) {
                auto& exchange = *server.exchange;
                lose_server(exchange);
                work(exchange.owner);
            }
        }
    }
}

void Worker::on_time(Client& client) {
    bool is_due = false;
    const auto look = [&](auto& machine) {
        is_due |= now_ >= machine.due();
        machine.on_time(now_);
    };
    client.http2 ? look(*client.http2) : look(client.session);
    for (auto& [id, stream] : client.streams)
        look(stream.session);
    if (is_due) work(client);
}

void Worker::release(Source& source) {
    auto& owner = sources_[static_cast<std::size_t>(source.fd.get())];
    source.fd.reset();
    released_.push_back(std::move(owner));
}

// ---- lvsd ---------------------------------------------------------------------------------------------------

void Worker::on_link() {
    static std::array<std::uint8_t, wire::kPiece + 2> piece;
    const auto size = receive_message(link_.get(), piece, sockets_);
    if (size < 0 && would_block()) return;
    is_over_ = size <= 0;
    if (is_over_) return;
    auto order = joiner_.add({piece.data(), static_cast<std::size_t>(size)});
    if (order && *order) return obey(**std::move(order), std::exchange(sockets_, {}));
    if (order) return;
    error_ = order.error();
    is_over_ = true;
}

void Worker::obey(wire::Order order, std::vector<Fd> sockets) {
    const auto stop_listening = [this](Service& service) {
        for (auto* listener : std::exchange(service.listeners, {})) {
            std::erase(paused_, listener);
            // Other processes have the same socket, so close() alone would leave it in the epoll set.
            static_cast<void>(epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, listener->fd.get(), nullptr));
            release(*listener);
        }
    };
    if (const auto* drop = std::get_if<wire::Drop>(&order)) {
        const auto found = services_.find(drop->service);
        if (found == services_.end()) return;
        stop_listening(*found->second);
        services_.erase(found);
        return;
    }
    auto& put = std::get<wire::Put>(order);
    auto& service = services_[put.service];
    if (!service) service = std::make_shared<Service>();
    service->name = std::move(put.name);
    service->header = put.header;
    service->certificates = put.certificates.empty() ? nullptr : std::make_shared<const Certificates>(put.certificates);
    service->site = std::make_shared<Site>(put.mode, std::move(put.routes), put.log);
    if (sockets.empty()) return;
    stop_listening(*service);
    for (auto& socket : sockets) {
        const auto at = static_cast<std::size_t>(socket.get());
        if (at >= sources_.size()) sources_.resize(at + 1);
        auto listener = std::make_unique<Listener>(std::move(socket), service);
        service->listeners.push_back(listener.get());
        if (const auto watched = watch(*listener, kAccept); !watched) error_ = watched.error();
        sources_[at] = std::move(listener);
    }
}

// A report that finds no room is lost; the next one says the same.
void Worker::say(const wire::Report& report) {
    if (send_message(link_.get(), wire::encode(report)) < 0 && !would_block() && errno != ENOBUFS) is_over_ = true;
}

// ---- clients ------------------------------------------------------------------------------------------------

void Worker::accept(Listener& listener) {
    if (clients_ >= max_clients_) return pause(listener);
    for (int i = 0; i < kAcceptsPerTurn && clients_ < max_clients_; ++i) {
        sockaddr_storage from{};
        socklen_t size = sizeof from;
        Fd socket(accept4(listener.fd.get(), reinterpret_cast<sockaddr*>(&from), &size, SOCK_NONBLOCK | SOCK_CLOEXEC));
        if (!socket) {
            if (is_shortage(errno)) pause(listener);
            return;
        }
        send_at_once(socket.get());
        const auto at = static_cast<std::size_t>(socket.get());
        if (at >= sources_.size()) sources_.resize(at + 1);
        const auto address = endpoint_of(from);
        auto header = header_for(listener.service->header, socket.get(), address);
        auto client = std::make_unique<Client>(std::move(socket), listener.service, address, std::move(header), now_);
        auto& added = *client;
        added.certificates = listener.service->certificates;
        sources_[at] = std::move(client);
        ++clients_;
        if (added.certificates) added.tls = added.certificates->accept(added.fd.get());
        if ((added.certificates && !added.tls) || !watch(added, kStream)) close(added);
    }
}

// Clients wait in the socket's queue until there is room.
void Worker::pause(Listener& listener) {
    static_cast<void>(epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, listener.fd.get(), nullptr));
    paused_.push_back(&listener);
}

void Worker::close(Client& client) {
    note(client);
    if (client.tls && !client.is_shut) static_cast<void>(SSL_shutdown(client.tls.get()));
    ERR_clear_error();
    if (client.server != nullptr) close(*client.server);
    for (auto& [id, stream] : client.streams)
        give_back(stream);
    std::erase(unfinished_, &client);
    --clients_;
    streams_ -= client.streams.size();
    release(client);
}

// Moves bytes until nothing more can be done now, or others must have their turn.
void Worker::work(Client& client) {
    int rounds = 0;
    for (bool again = true; again;) {
        if (++rounds > kRoundsPerTurn) {
            if (std::ranges::count(unfinished_, &client) == 0) unfinished_.push_back(&client);
            return;
        }
        again = read_client(client);
        if (!client.fd) return;
        again = (client.http2 ? work_streams(client) : work_session(client)) || again;
        again = write_client(client) || again;
        if (!client.fd) return;
    }
    if (client.http2 ? !client.http2->is_over() : !client.session.is_over()) return;
    if (!client.session.lingers() || client.has_ended) return close(client);
    shut(client);
}

bool Worker::work_session(Client& client) {
    auto& session = client.session;
    while (session.server() != Session::Use::busy) {
        give_back(client);
        client.site = client.service->site;
        session.begin_next(now_, *client.site);
    }
    if (session.needs_server() && client.server == nullptr) connect(client);
    const bool wrote = write_server(client);
    return read_server(client) || wrote;
}

bool Worker::work_streams(Client& client) {
    auto& http2 = *client.http2;
    if (client.service->site->mode == Mode::http) client.site = client.service->site;
    for (const auto id : http2.take_opened()) {
        if (!http2.is_open(id)) continue;
        // Each stream needs a socket to a server. max_clients_ reserves only one such socket for each client.
        if (!client.streams.empty() && streams_ >= std::min(max_clients_ - clients_, kMaxStreamsOfAll)) {
            http2.refuse(id);
            continue;
        }
        client.streams.emplace(id, Exchange{client, client.site, Session(Mode::http, client.address, true, now_)});
        ++streams_;
    }
    bool again = false;
    for (auto next = client.streams.begin(); next != client.streams.end();) {
        const auto each = next++;
        auto& [id, stream] = *each;
        if (http2.is_open(id)) {
            again |= work_stream(http2, id, stream);
            if (!stream.session.is_over()) continue;
            http2.on_answer_end(id);
        }
        give_back(stream);
        client.streams.erase(each);
        --streams_;
    }
    return http2.write(now_) || again;
}

bool Worker::work_stream(Http2& http2, Http2::Id id, Exchange& stream) {
    auto& session = stream.session;
    if (session.wants_client())
        if (const auto bytes = http2.take_request(id); !bytes.empty()) session.on_client(now_, bytes, *stream.site);
    if (session.needs_server() && stream.server == nullptr) connect(stream);
    bool again = write_server(stream);
    if (http2.wants_answer(id)) again |= read_server(stream);
    if (const auto bytes = session.to_client.rest(); !bytes.empty()) {
        http2.on_answer(id, bytes);
        session.on_client_took(now_, bytes.size());
    }
    return again;
}

// As recv(2).
ssize_t Worker::receive(Client& client) {
    if (!client.tls) return ::recv(client.fd.get(), buffer_.data(), buffer_.size(), 0);
    ERR_clear_error();
    const int size = SSL_read(client.tls.get(), buffer_.data(), static_cast<int>(buffer_.size()));
    return size > 0 ? size : tls_result(client.tls.get(), size);
}

// As send(2).
ssize_t Worker::send(Client& client, std::string_view bytes) {
    if (!client.tls) return ::send(client.fd.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
    ERR_clear_error();
    const int size = SSL_write(client.tls.get(), bytes.data(), static_cast<int>(std::min(bytes.size(), kMaxTlsWrite)));
    if (size > 0) return size;
    if (const auto result = tls_result(client.tls.get(), size); result != 0) return result;
    errno = ECONNRESET;  // OpenSSL calls it an orderly end if the client had said goodbye before
    return -1;
}

// Tells the client that no more comes.
void Worker::shut(Client& client) {
    if (std::exchange(client.is_shut, true)) return;
    if (client.tls) static_cast<void>(SSL_shutdown(client.tls.get()));
    ERR_clear_error();
    ::shutdown(client.fd.get(), SHUT_WR);
}

// ---- the log ------------------------------------------------------------------------------------------------

void Worker::note(Exchange& exchange) {
    const auto access = exchange.session.take_access();
    if (!access) return;
    if (exchange.server != nullptr) access->server = to_string(exchange.server->address);
    if (log_.size() < kMaxLog)
        log_ += access_line(exchange.site->log, exchange.owner.service->name, exchange.session.client(), *access, now_);
}

// Standard error is the journal's socket, or a file. A journal that does not keep up loses lines; clients never wait.
void Worker::write_log() {
    auto written = ::send(STDERR_FILENO, log_.data(), log_.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (written < 0 && errno == ENOTSOCK) written = ::write(STDERR_FILENO, log_.data(), log_.size());
    log_.clear();
}

bool Worker::read_client(Client& client) {
    if (!client.can_read || !(client.http2 ? client.http2->wants_client() : client.session.wants_client()))
        return false;
    const auto size = receive(client);
    if (size > 0) {
        if (static_cast<std::size_t>(size) < buffer_.size() && !client.has_ended && !client.tls)
            client.can_read = false;
        const std::string_view bytes(buffer_.data(), static_cast<std::size_t>(size));
        if (client.tls && !client.http2 && speaks_http2(client.tls.get())) client.http2 = std::make_unique<Http2>(now_);
        if (client.http2) {
            client.http2->on_client(now_, bytes);
            return true;
        }
        if (client.session.is_between()) client.site = client.service->site;  // it may have changed since
        client.session.on_client(now_, bytes, *client.site);
        return true;
    }
    client.can_read = false;
    if (size < 0 || client.http2) {
        if (size == 0 || !would_block()) close(client);
        return false;
    }
    client.has_ended = true;
    client.session.on_client_end(now_);
    return true;
}

bool Worker::write_client(Client& client) {
    auto& output = client.http2 ? client.http2->to_client : client.session.to_client;
    if (client.can_write && !output.is_empty()) {
        const auto rest = output.rest();
        const auto asked = rest.size();
        const auto size = send(client, rest);
        if (size >= 0) {
            const auto sent = static_cast<std::size_t>(size);
            client.http2 ? output.on_sent(sent) : client.session.on_client_took(now_, sent);
            if (sent < asked && !client.tls) client.can_write = false;
            return output.is_empty() || client.tls;
        }
        if (would_block()) {
            client.can_write = false;
        } else {
            close(client);
            return false;
        }
    }
    if (output.is_empty() && client.session.ends_client() && !client.session.is_over()) shut(client);
    return false;
}

}  // namespace lvs::proxy
