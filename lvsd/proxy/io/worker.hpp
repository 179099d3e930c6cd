// SPDX-License-Identifier: GPL-2.0-or-later
//
// The worker process. It drives a Balancer with sockets and epoll, and never blocks. The Balancer decides.
//
// Every socket is registered once, edge-triggered. A flag remembers whether it may have more to read or room to write,
// so a small request costs two reads, two writes and two waits. A turn serves the connections in the order in which
// they became ready. So it reads all servers of an HTTP/2 client before it writes to that client once.
//
// Without TLS, large bodies and tunnels move through a pipe, with splice(2). A socket has a pipe only while bytes wait
// in it.
//
// When lvsd has ended, the process accepts no more clients and closes each connection after its next response, or
// after kDrainTimeout. Connections with `forward = "proxy"` go on as long as a later lvsd has the SharedMemory, through
// which it counts and ends them. The process exits when the last connection has ended.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "lvsd/base/io/daemon_link.hpp"
#include "lvsd/base/io/fd.hpp"
#include "lvsd/net/tls/io/connector.hpp"
#include "lvsd/proxy/balancer.hpp"
#include "lvsd/proxy/client_share.hpp"
#include "lvsd/proxy/io/address_watch.hpp"
#include "lvsd/proxy/io/log_writer.hpp"
#include "lvsd/proxy/io/mapping.hpp"
#include "lvsd/proxy/io/password_thread.hpp"
#include "lvsd/proxy/io/tickets.hpp"
#include "lvsd/proxy/late_binding.hpp"
#include "lvsd/proxy/wire.hpp"

namespace lvs::proxy {

class Proxy {
public:
    static constexpr Duration kDrainTimeout = std::chrono::hours(1);

    explicit Proxy(LogWriter& log);
    ~Proxy();
    Proxy(const Proxy&) = delete;
    Proxy& operator=(const Proxy&) = delete;

    // Sets up epoll, reads the system's certificate authorities, and greets lvsd. It fails only if epoll does. Call it
    // before install_seccomp(). `max_files`: how many descriptors this process may have.
    [[nodiscard]] Result<void> open(std::uint32_t max_files);

    // Runs until lvsd and the last client are gone. Only then does it return the error, if it has failed to add a
    // listening socket to epoll.
    [[nodiscard]] Result<void> run();

private:
    struct Service;
    struct Source;
    struct Listener;
    struct Socket;
    struct SocketPool {  // spare sockets for `transparent`
        std::vector<Fd> sockets;
        bool is_requested = false;
    };
    struct Pipe {
        Fd out, in;
    };

    [[nodiscard]] Result<void> watch(Source& source, std::uint32_t events);
    void unwatch(Source& source);
    void poll();
    void check_passwords();
    void on_second(Time now);
    template <class T>
    T& add_source(std::unique_ptr<T> source);
    void release(Source& source);  // closes the descriptor now, and frees the memory at the end of this turn

    void on_link();
    void begin_drain();
    void handle(wire::Put& command);
    void handle(wire::Renew& command);
    void handle(wire::SetServers& command);
    void handle(wire::Drop& command);
    void handle(wire::Share& command);
    void handle(wire::Logs& command);
    void handle(wire::Sockets& command);
    void handle(wire::Files& command);
    void handle(wire::BindSocket& command);
    void handle(wire::TicketSecrets& command) { tickets_.set_secrets(command.secrets); }
    void handle_bind_requests();
    void close_bind_socket();
    void stop_listening(Service& service);
    void report_shortage();
    void report();
    void log_records();
    void log(const ServiceState& service, const ServiceConfig& config, std::string_view client, const Access& access);

    // worker_sockets.cpp
    void accept(Listener& listener);
    void add_client(Listener& listener, Fd fd, const Endpoint& from);
    void publish_load();
    void resume_yielding();
    void wait_for_place(Listener& listener);
    void resume_limited();
    void pause(Listener& listener);
    void dial(ServerConnection& server);
    [[nodiscard]] Fd take_transparent_socket(bool is_v6);  // without a descriptor if lvsd must send more first
    void serve(Connection& connection);
    void finish_connect(Socket& socket);
    void shake_hands(Socket& socket);
    [[nodiscard]] std::size_t unacknowledged(const Socket& socket) const;
    void read(Socket& socket);
    void read_proxy_header(Socket& socket);
    [[nodiscard]] ssize_t receive_tls(Socket& socket);
    [[nodiscard]] bool splice_in(Socket& from);
    void write(Socket& socket);
    [[nodiscard]] ssize_t send(Socket& socket);
    void flush_tls(Socket& socket);
    void end(Socket& socket);
    [[nodiscard]] Pipe take_pipe();  // without descriptors if none is left
    [[nodiscard]] Socket& socket_of(const Connection& connection) const;
    void find_unacknowledged();
    void start_keepalives();
    void find_lost_addresses();

    DaemonLink<wire::Protocol> link_;
    LogWriter& log_;
    Timestamps timestamps_;
    Fd epoll_;
    Time now_{};
    Time next_second_{};
    std::size_t max_clients_ = 0;
    bool is_draining_ = false;  // lvsd has gone
    std::optional<Error> error_;
    PasswordThread passwords_;
    Tickets tickets_;
    tls::Connector server_tls_;
    std::vector<Fd> sockets_;                                     // descriptors received with the current command
    std::map<std::uint32_t, std::shared_ptr<Service>> services_;  // owners: this map and the connections
    std::vector<std::unique_ptr<Source>> sources_;                // by descriptor
    std::vector<std::unique_ptr<Source>> released_;
    std::vector<Listener*> paused_;       // until the next second
    std::vector<Listener*> yielding_;     // left to the other workers for a moment
    std::vector<Listener*> limited_;      // their services are at `max_connections`
    std::vector<Connection*> undialled_;  // servers that wait for a socket
    std::vector<wire::Counted> unreported_;
    Source* bind_socket_ = nullptr;  // the netlink socket of late binding
    std::map<Endpoint, Service*> late_;
    LateBinder binder_;
    AddressWatch addresses_;
    Mapping memory_;
    std::size_t row_ = 0;
    ClientShare share_;
    std::optional<Balancer> balancer_;  // exists after the first command
    std::vector<Pipe> spare_pipes_;
    std::size_t pipes_ = 0;                        // spare or in use
    bool lacks_pipes_ = false;                     // the kernel has refused one in this second
    std::array<SocketPool, 2> socket_pools_;       // IPv4 and IPv6
    std::size_t errors_ = 0;                       // in this second, of services without an access log
    std::map<std::string, LogWriter::File> logs_;  // by path
    std::uint64_t reported_drops_ = 0;             // lines of `log_`
    std::array<char, 65536> buffer_;
};

}  // namespace lvs::proxy
