// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-metrics: the HTTP server of the metrics and the page, without privileges. It fetches each document from lvsd as
// a whole (wire.hpp), so no client can make lvsd wait. http.hpp and connection_table.hpp decide.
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
#include <filesystem>
#include <fstream>
#include <sstream>
#include <utility>

#include "lvsd/api/metrics/connection_table.hpp"
#include "lvsd/api/metrics/http.hpp"
#include "lvsd/base/io/clock.hpp"
#include "lvsd/base/io/daemon_link.hpp"
#include "lvsd/base/io/sandbox.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/base/io/socket_options.hpp"
#include "lvsd/base/io/timer.hpp"

namespace lvs::metrics {
namespace {

namespace http = boost::beast::http;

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

class Server {
public:
    Server(std::vector<std::string> names, PageFiles page) : own_names_(std::move(names)), page_(std::move(page)) {}

    // Serves until lvsd ends.
    void run() {
        LVS_ASSERT(link_watch_.borrow(kLinkFd));
        link_.send_hello();
        on_heartbeat();
        on_link();
        loop_.run();
    }

private:
    // ---- lvsd ----

    void on_heartbeat() {
        link_.send_heartbeat();
        for (const auto id : table_.expired(monotonic_now()))
            close(id);
        heartbeat_.start(kHeartbeat, [this] { on_heartbeat(); });
    }

    void on_link() {
        if (auto received = link_.receive()) {
            if (const auto* piece = std::get_if<wire::Piece>(&received->command))
                on_piece(*piece);
            else
                on_settings(std::get<wire::Settings>(received->command), std::move(received->fds));
        }

        if (link_.is_closed())
            loop_.stop();
        else
            link_watch_.await_readable([this] { on_link(); });
    }

    void on_settings(const wire::Settings& settings, std::vector<Fd> fds) {
        settings_ = settings;
        settings_.hosts.insert(settings_.hosts.end(), own_names_.begin(), own_names_.end());

        if (fds.empty()) return;
        LVS_ASSERT(listener_.open(std::move(fds.front())));
        await_client();
    }

    void fetch_next() {
        if (is_fetching_) return;
        const auto next = table_.next_query(query_);
        if (!next) return;

        query_ = *next;
        is_fetching_ = true;
        link_.send_waiting(query_);
    }

    void on_piece(const wire::Piece& piece) {
        document_ += piece.text;
        if (!piece.is_last) {
            link_.send_waiting(wire::More{});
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
        listener_.await_readable([this] {
            if (make_room() && accept())
                await_client();
            else
                accept_pause_.start(kAcceptPause, [this] { await_client(); });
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
        Fd fd(::accept4(listener_.fd(), reinterpret_cast<sockaddr*>(&peer), &size, SOCK_NONBLOCK));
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
        const auto routed = route(request, settings_, page_);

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
    DaemonLink<wire::Protocol> link_;
    FdWatch link_watch_{loop_};
    FdWatch listener_{loop_};
    Timer heartbeat_{loop_};
    Timer accept_pause_{loop_};

    std::vector<std::string> own_names_;
    PageFiles page_;
    wire::Settings settings_;
    ConnectionTable table_;
    std::map<ConnectionId, ConnectionPtr> connections_;

    wire::Query query_;  // the last one that lvsd got
    bool is_fetching_ = false;
    std::string document_;  // the pieces of its answer so far
};

// Empty: the file cannot be read.
std::string text_of(const std::filesystem::path& file) {
    std::ostringstream text;
    text << std::ifstream(file).rdbuf();
    return std::move(text).str();
}

// It asks no name server, which might keep the worker from starting.
std::vector<std::string> read_own_names() {
    std::array<char, 256> host_name{};
    static_cast<void>(::gethostname(host_name.data(), host_name.size() - 1));
    return own_names(host_name.data(), text_of("/etc/hosts"));
}

// The program is in bin of a build folder, or in libexec/lvsd of an installation.
PageFiles read_page() {
    std::error_code ignored;
    const auto own_folder = std::filesystem::read_symlink("/proc/self/exe", ignored).parent_path();

    PageFiles page;
    for (const auto* folder : {"../share/cockpit/lvsd", "../../share/cockpit/lvsd"})
        for (const auto& file : std::filesystem::directory_iterator(own_folder / folder, ignored))
            if (file.is_regular_file(ignored))
                page.try_emplace(file.path().filename(), std::make_shared<const std::string>(text_of(file.path())));
    return page;
}

Result<void> confine_and_serve(const WorkerArguments& arguments) {
    auto page = read_page();  // the worker's own account may not reach a build folder
    if (auto dropped = drop_privileges(arguments.identity, arguments.parent); !dropped) return dropped;

    // Asio makes its descriptors here; the sandbox would forbid that.
    static Server server(read_own_names(), std::move(page));
    if (auto installed = install_seccomp(Sandbox::link); !installed) return installed;
    server.run();
    return {};
}

}  // namespace
}  // namespace lvs::metrics

int main(int argc, char** argv) {
    lvs::worker_main("lvsd-metrics", argc, argv, lvs::metrics::confine_and_serve);
}
