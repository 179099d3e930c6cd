// SPDX-License-Identifier: GPL-2.0-or-later
//
// The worker process. It drives each Stream with sockets and epoll, and never blocks. The Stream decides.
//
//   Client     a connection of a client
//   Exchange   a Stream and its server: one for each connection, or with HTTP/2 one for each request
//   Server     a connection to a server: of one exchange, or idle and waiting for the next one
//
// Clients share the idle connections to servers, except for those that carry something of one client (Stream::Reuse).
// Such a connection waits in the list of its Client, and closes with it.
//
// Every socket is registered once, edge-triggered. A flag remembers whether it may have more to read or room to write, so a
// small request costs two reads, two writes and two waits.
//
// A request waits in one queue if its servers are at their limit, or if it needs a socket or a file from lvsd. While any waits,
// the worker retries the queue every millisecond, because other workers do not signal when a server has capacity again.
//
// Plain TCP and passed TLS move bulk data through a pipe, with splice(2). A tunnel has a pipe only while bytes wait in it.
//
// A Put from lvsd replaces the ServiceConfig of a service. Running requests keep the old ServiceConfig. If the service is
// dropped or changes its mode, each of its connections keeps the old ServiceConfig and closes after its next response.
//
// When lvsd has ended, the process accepts no more clients and closes each connection after its next response, or
// after kDrainTimeout. Connections with `forward = "proxy"` go on as long as a later lvsd has the SharedMemory, through
// which it counts and ends them. The process exits when the last connection has ended.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

#include "lvsd/proxy/http/h2_server_codec.hpp"
#include "lvsd/proxy/io/log_writer.hpp"
#include "lvsd/proxy/io/mapping.hpp"
#include "lvsd/proxy/io/tickets.hpp"
#include "lvsd/proxy/late_binding.hpp"
#include "lvsd/proxy/limits.hpp"
#include "lvsd/proxy/wire.hpp"
#include "lvsd/runtime/fd.hpp"

namespace lvs::proxy {

class Worker {
public:
    static constexpr Duration kDrainTimeout = std::chrono::hours(1);

    Worker(Fd link, LogWriter& log);
    ~Worker();
    Worker(const Worker&) = delete;
    Worker& operator=(const Worker&) = delete;
    // Call it before install_seccomp(). `max_files`: how many descriptors this process may have.
    [[nodiscard]] Result<void> open(std::uint32_t max_files);
    // Runs until lvsd and the last client are gone, and then returns success.
    [[nodiscard]] Result<void> run();

private:
    struct Service;
    struct Source;
    struct Listener;
    struct Exchange;
    struct Client;
    struct Server;
    using Idle = std::vector<Server*>;
    struct SocketPool {  // spare sockets for `transparent`
        std::vector<Fd> sockets;
        bool is_requested = false;
    };
    struct Pipe {
        Fd out, in;
    };
    enum class Outcome : std::uint8_t { done, failed, waits };

    [[nodiscard]] Result<void> watch(Source& source, std::uint32_t events);
    void poll();
    void on_second(Time now);
    template <class T>
    T& add_source(std::unique_ptr<T> source);
    void release(Source& source);  // closes the descriptor now, and frees the memory at the end of this turn

    void on_link();
    void begin_drain();
    void handle(wire::Put& command);
    void handle(wire::Renew& command);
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
    bool send_report(const wire::Report& report);  // false: the link has no room
    void report();
    static void count(Client& client);
    static void count(Server& server);

    void accept(Listener& listener);
    void pause(Listener& listener);
    void work(Client& client);
    [[nodiscard]] bool work_session(Client& client);
    [[nodiscard]] bool work_streams(Client& client);
    [[nodiscard]] bool work_stream(H2ServerCodec& http2, H2ServerCodec::Id id, Exchange& exchange);
    void on_time(Client& client);
    [[nodiscard]] bool read_client(Client& client);
    [[nodiscard]] bool read_server(Exchange& exchange);
    [[nodiscard]] bool write_client(Client& client);
    [[nodiscard]] bool write_server(Exchange& exchange);
    [[nodiscard]] bool read_header(Client& client);
    [[nodiscard]] bool flush(Server& server, Output& output);
    void work_later(Client& client);
    void connect(Exchange& exchange);
    void work_queue();
    [[nodiscard]] bool serve(Exchange& exchange);
    [[nodiscard]] const Member* pinned_server(const Exchange& exchange, Scheduler::Avoided avoided) const;
    [[nodiscard]] bool take_place(const Exchange& exchange, const Member& server);
    [[nodiscard]] Outcome attach(Exchange& exchange, const Member& member);
    [[nodiscard]] Outcome dial(Exchange& exchange, const Member& member);
    void detach(Server& server);
    void on_idle(Server& server);
    void on_connected(Server& server);
    void lose_server(Exchange& exchange);
    void give_back(Exchange& exchange);
    void close(Client& client);
    void on_failed(Client& client);
    [[nodiscard]] ssize_t receive(Client& client);
    [[nodiscard]] static ssize_t send(Client& client, std::string_view bytes);
    void shut(Client& client);
    void note(Exchange& exchange);
    void log(const Service& service, const ServiceConfig& config, std::string_view client, const Access& access);
    void close(Server& server);

    // worker_tunnel.cpp
    [[nodiscard]] Pipe take_pipe();  // without descriptors if none is left
    [[nodiscard]] Outcome splice_in(Client& client, Source& from, Source& to, Output& output);
    [[nodiscard]] ssize_t splice_out(Source& to, const Output& output);
    void reset(Client& client);
    void pass_reset_on(Client& client);
    void on_tunnel_second(Client& client);
    void apply_deadlines();

    Fd link_;
    LogWriter& log_;
    Fd epoll_;
    Time now_{};
    Time next_second_{};
    std::size_t max_clients_ = 0;
    std::size_t clients_ = 0;
    std::size_t streams_ = 0;      // HTTP/2 streams of all clients
    std::size_t tcp_clients_ = 0;  // the part of `clients_` with Mode::tcp
    bool is_over_ = false;
    std::optional<Time> end_;  // kDrainTimeout after lvsd has gone
    std::optional<Error> error_;
    wire::Reassembler reassembler_;
    Tickets tickets_;
    std::vector<Fd> sockets_;                                     // descriptors received with the current command
    std::map<std::uint32_t, std::shared_ptr<Service>> services_;  // owners: this map and the connections
    std::vector<std::unique_ptr<Source>> sources_;                // by descriptor
    std::vector<std::unique_ptr<Source>> released_;
    std::vector<Listener*> paused_;                 // until the next second
    std::vector<Client*> unfinished_;               // clients to continue in the next turn
    std::unordered_map<std::uint64_t, Idle> idle_;  // by stats_key() of the server
    std::vector<Exchange*> queue_;                  // the oldest first
    std::vector<wire::Counted> unreported_;
    Source* bind_socket_ = nullptr;  // the netlink socket of late binding
    std::map<Endpoint, Service*> late_;
    LateBinder binder_;
    Mapping memory_;
    std::size_t row_ = 0;
    Limits limits_;
    std::uint64_t seen_cuts_ = 0;
    Time next_deadline_ = Time::max();  // the earliest one of the slots in use
    std::vector<Pipe> spare_pipes_;
    std::size_t pipes_ = 0;                   // spare or in use
    bool lacks_pipes_ = false;                // the kernel has refused one in this second
    std::array<SocketPool, 2> socket_pools_;  // IPv4 and IPv6
    std::map<std::string, std::string> files_;
    Time files_time_{}, files_requested_{};        // the request times of `files_` and of the next Files
    std::map<std::string, LogWriter::File> logs_;  // by path
    std::uint64_t reported_drops_ = 0;             // lines of `log_`
    std::array<char, 65536> buffer_;
};

}  // namespace lvs::proxy
