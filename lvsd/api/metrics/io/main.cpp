// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-metrics: the HTTP server of the metrics and the page, without privileges. It fetches each document from lvsd as a
// whole (wire.hpp), so no client can make lvsd wait. http.hpp and connection_table.hpp decide.
//
//   lvsd-metrics --parent PID --user NAME
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/read_until.hpp>
#include <boost/asio/write.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <cerrno>
#include <cstdio>
#include <fstream>
#include <sstream>
#include <utility>

#include "lvsd/api/metrics/connection_table.hpp"
#include "lvsd/api/metrics/http.hpp"
#include "lvsd/base/io/asio.hpp"
#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/fd_link.hpp"
#include "lvsd/base/io/sandbox.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/base/io/socket_options.hpp"

namespace lvs::metrics {
namespace {

namespace http = boost::beast::http;
using Descriptor = asio::posix::stream_descriptor;

constexpr int kLink = 3;
constexpr std::size_t kMaxRequest = 8192;  // bytes
constexpr int kMaxUnsent = 16'384;         // bytes; the kernel would queue megabytes for a client that does not read
constexpr Duration kHeartbeat = std::chrono::seconds(1);
constexpr Duration kAcceptPause = std::chrono::milliseconds(20);

// Its pending handler shares it, and does nothing once the socket is closed.
struct Connection {
    explicit Connection(asio::io_context& loop) : socket(loop) {}

    ConnectionId id = 0;
    asio::generic::stream_protocol::socket socket;
    std::string input;
    bool is_head = false;
    Response response;
    std::string_view unsent;  // the rest of the response's body
};
using ConnectionPtr = std::shared_ptr<Connection>;

class Worker {
public:
    explicit Worker(std::vector<std::string> names) : own_names_(std::move(names)) {}

    // Serves until lvsd ends.
    void run() {
        on_heartbeat();
        await_message();
        loop_.run();
    }

private:
    // ---- lvsd ----

    // The worker waits for lvsd, which never waits for the worker.
    void send(const wire::FromWorker& message) {
        const auto bytes = wire::MetricsCodec::encode(message);
        error_code ignored;
        while (send_message(kLink, bytes) < 0 && errno == EAGAIN)
            link_.wait(Descriptor::wait_write, ignored);
    }

    void on_heartbeat() {
        send(wire::Alive{});
        for (const auto id : table_.expired(monotonic_now()))
            close(id);

        heartbeat_.expires_after(kHeartbeat);
        heartbeat_.async_wait([this](error_code) { on_heartbeat(); });
    }

    void await_message() {
        link_.async_wait(Descriptor::wait_read, [this](error_code error) {
            if (!error && receive())
                await_message();
            else
                loop_.stop();
        });
    }

    // Returns false if lvsd has ended.
    bool receive() {
        static std::array<std::uint8_t, wire::kMaxDatagram> buffer;
        std::vector<Fd> fds;
        const auto size = receive_message(kLink, buffer, fds);
        if (size <= 0) return size < 0 && errno == EAGAIN;

        const auto message =
            wire::MetricsCodec::decode<wire::ToWorker>({buffer.data(), static_cast<std::size_t>(size)}, "");
        LVS_ASSERT(message.has_value());
        if (const auto* piece = std::get_if<wire::Piece>(&*message))
            on_piece(*piece);
        else
            on_settings(std::get<wire::Settings>(*message), std::move(fds));
        return true;
    }

    void on_settings(const wire::Settings& settings, std::vector<Fd> fds) {
        settings_ = settings;
        settings_.hosts.insert(settings_.hosts.end(), own_names_.begin(), own_names_.end());

        if (fds.empty()) return;
        listener_.assign(fds.front().release());
        await_client();
    }

    void fetch_next() {
        if (is_fetching_) return;
        const auto next = table_.next_query(query_);
        if (!next) return;

        query_ = *next;
        is_fetching_ = true;
        send(query_);
    }

    void on_piece(const wire::Piece& piece) {
        document_ += piece.text;
        if (!piece.is_last) {
            send(wire::More{});
            return;
        }

        for (const auto id : table_.victims_for_memory())
            close(id);

        const auto response = document_response(query_, std::exchange(document_, {}));
        for (const auto id : table_.waiting_for(query_))
            respond(connections_.at(id), response);

        is_fetching_ = false;
        fetch_next();
    }

    // ---- clients ----

    void await_client() {
        listener_.async_wait(Descriptor::wait_read, [this](error_code) {
            if (make_room() && accept()) {
                await_client();
                return;
            }
            accept_pause_.expires_after(kAcceptPause);
            accept_pause_.async_wait([this](error_code) { await_client(); });
        });
    }

    bool make_room() {
        if (!table_.is_full()) return true;
        for (const auto id : table_.victims_for_places(monotonic_now()))
            close(id);
        return !table_.is_full();
    }

    // Returns false if the process lacks descriptors or memory.
    bool accept() {
        sockaddr_storage peer{};
        socklen_t size = sizeof peer;
        Fd fd(::accept4(listener_.native_handle(), reinterpret_cast<sockaddr*>(&peer), &size, SOCK_NONBLOCK));
        if (!fd) return errno == EAGAIN || errno == ECONNABORTED;

        const bool is_tcp = peer.ss_family != AF_UNIX;
        if (is_tcp) set_option(fd.get(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, kMaxUnsent);

        const auto connection = std::make_shared<Connection>(loop_);
        error_code error;
        connection->socket.assign({peer.ss_family, 0}, fd.get(), error);
        if (error) return false;
        static_cast<void>(fd.release());  // the connection owns it now

        connection->id = table_.add(monotonic_now(), is_tcp ? endpoint_of(peer).address : IpAddress());
        connections_.emplace(connection->id, connection);
        read_request(connection);
        return true;
    }

    void read_request(const ConnectionPtr& connection) {
        const auto on_read = [this, connection](error_code error, std::size_t) {
            if (!connection->socket.is_open()) return;
            if (!error)
                on_request(connection);
            else if (connection->input.size() >= kMaxRequest)
                respond(connection, error_response("431 Request Header Fields Too Large"));
            else
                close(connection->id);
        };
        asio::async_read_until(connection->socket, asio::dynamic_buffer(connection->input, kMaxRequest), "\r\n\r\n",
                               on_read);
    }

    void on_request(const ConnectionPtr& connection) {
        http::request_parser<http::empty_body> parser;
        error_code error;
        parser.put(asio::buffer(connection->input), error);
        if (error) {
            respond(connection, error_response("400 Bad Request"));
            return;
        }

        const auto& header = parser.get();
        connection->is_head = header.method() == http::verb::head;
        const Request request{.method = header.method_string(),
                              .target = header.target(),
                              .host = header[http::field::host],
                              .accept = header[http::field::accept],
                              .has_accept_language = header.count(http::field::accept_language) > 0};
        const auto routed = route(request, settings_);

        if (const auto* response = std::get_if<Response>(&routed))
            respond(connection, *response);
        else if (table_.enqueue(connection->id, std::get<wire::Query>(routed)))
            fetch_next();
        else
            respond(connection, error_response("503 Service Unavailable", "Too many requests wait. Try again."));
    }

    void respond(const ConnectionPtr& connection, const Response& response) {
        connection->response = response;
        if (!connection->is_head) connection->unsent = *response.body;
        write(connection, connection->response.head);
    }

    // Writes `head` and the next part of the body, and goes on until the body has ended.
    void write(const ConnectionPtr& connection, std::string_view head = {}) {
        table_.on_progress(monotonic_now(), connection->id, connection->response.body);

        const auto part = connection->unsent.substr(0, ConnectionTable::kProgressBytes);
        connection->unsent.remove_prefix(part.size());
        const std::array<asio::const_buffer, 2> buffers{asio::buffer(head), asio::buffer(part)};
        asio::async_write(connection->socket, buffers, [this, connection](error_code error, std::size_t) {
            if (!connection->socket.is_open()) return;
            if (error || connection->unsent.empty())
                close(connection->id);
            else
                write(connection);
        });
    }

    void close(ConnectionId id) {
        auto& connection = *connections_.at(id);

        // A reset frees the part of an unfinished response that the kernel still has.
        if (!connection.unsent.empty())
            set_option(connection.socket.native_handle(), SOL_SOCKET, SO_LINGER, linger{.l_onoff = 1, .l_linger = 0});
        error_code ignored;
        connection.socket.close(ignored);

        connections_.erase(id);
        table_.remove(id);
    }

    asio::io_context loop_{1};
    Descriptor link_{loop_, kLink};
    Descriptor listener_{loop_};
    asio::steady_timer heartbeat_{loop_};
    asio::steady_timer accept_pause_{loop_};

    std::vector<std::string> own_names_;
    wire::Settings settings_;
    ConnectionTable table_;
    std::map<ConnectionId, ConnectionPtr> connections_;

    wire::Query query_;  // the last one that lvsd got
    bool is_fetching_ = false;
    std::string document_;  // the pieces of its answer so far
};

// It asks no name server, which might keep the worker from starting.
std::vector<std::string> read_own_names() {
    std::array<char, 256> host_name{};
    static_cast<void>(::gethostname(host_name.data(), host_name.size() - 1));

    std::ostringstream hosts_file;
    hosts_file << std::ifstream("/etc/hosts").rdbuf();
    return own_names(host_name.data(), hosts_file.str());
}

Result<void> confine_and_serve(const WorkerArguments& arguments) {
    if (auto dropped = drop_privileges(arguments.identity, arguments.parent); !dropped) return dropped;
    static Worker worker(read_own_names());  // Asio makes its descriptors here; the sandbox would forbid that
    if (auto installed = install_seccomp(Sandbox::link); !installed) return installed;
    worker.run();
    return {};
}

}  // namespace
}  // namespace lvs::metrics

int main(int argc, char** argv) {
    const auto arguments = lvs::parse_worker_arguments(argc, argv);
    if (!arguments) {
        std::fprintf(stderr, "lvsd-metrics is started by lvsd, see lvsd(8)\n");
        return 2;
    }

    const auto served = lvs::metrics::confine_and_serve(*arguments);
    if (!served) std::fprintf(stderr, "lvsd-metrics: %s\n", lvs::to_string(served.error()).c_str());
    _exit(served ? 0 : 1);  // the destructors of static objects might make system calls that the sandbox forbids
}
