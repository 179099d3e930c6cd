// SPDX-License-Identifier: GPL-2.0-or-later
//
// The deciding part of a worker: it joins the connections of clients and servers. Bytes and time go in, and bytes come
// out; it has no socket and no clock. The driver (io/worker.hpp) serves the connections that next_ready() returns.
//
//   client ── Codec ──┬─ Stream ─┬── Codec ── server        a codec for each connection (http/codec.hpp),
//                     └─ Stream ─┘                          a Stream for each request (http/stream.hpp)
//
// Servers. Clients share the connections to servers, except for those that carry something of one client: a login, a
// PROXY protocol header, its address, or leftovers. An idle connection closes by age only, so a burst finds its
// connections again. An HTTP/2 server gets as many streams on one connection as it allows.
//
// Overload. A request waits in the queue of its pool if the servers are at their limit, if an outage has just begun
// (pool.hpp), or if it needs a file from lvsd. It is dropped if its client closes meanwhile. The oldest request is
// served first, and in an overload the newest (overload.hpp).
// A service gets a new descriptor only while it has less than a multiple of the free ones (Choudhury
// and Hahne, "Dynamic queue length thresholds"), so some are always left for the others.
// Several full services would leave almost none, so each service also has a reserved minimum.
//
// Flow control. A side is read only while the other side has room. Streams that wait for room get it in turn.
//
// Reloads. A stream keeps the ServiceConfig that it began with. If its service changes the mode, a connection keeps the
// old ServiceConfig and closes after its next response. If its address is removed, it also closes when it is idle.
#pragma once

#include <deque>
#include <utility>

#include "lvsd/proxy/connection.hpp"
#include "lvsd/proxy/limits.hpp"
#include "lvsd/proxy/move.hpp"

namespace lvs::proxy {

class Balancer {
public:
    using Ending = Connection::Ending;

    // An ended stream that belongs into a log.
    struct Record {
        std::shared_ptr<ServiceState> service;
        std::shared_ptr<ServiceConfig> config;
        std::string client;
        Access access;
    };

    // `row` is this worker's row in `memory`. `max_clients` limits the clients and the further streams of HTTP/2,
    // because both need descriptors for servers. `random` makes the ids of requests differ from those of other workers.
    Balancer(SharedMemory& memory, std::size_t row, std::size_t max_clients, std::uint64_t random = 0);

    // Sets the time for the following calls.
    void set_time(Time now) { now_ = now; }

    // Reserves a minimum of descriptors for each of so many services. A single service needs none.
    void set_service_count(std::size_t count);

    // ---- connections; each one exists until remove()

    // Returns true if the service's share of the descriptors allows one more client.
    [[nodiscard]] bool has_room_for_client(const ServiceState& service) const;

    // Counts one more client for `max_connections` in the SharedMemory. Returns false if the client must wait.
    [[nodiscard]] bool reserve_client(ServiceState& service);

    // Writes the service's true number of clients to the SharedMemory. Call it if a reserved client does not come, and
    // after a new configuration.
    void publish_clients(ServiceState& service);

    // Closes idle servers and the service's oldest idle clients, at most once a second. Call it if the service lacks
    // descriptors.
    void make_room(ServiceState& service);

    // Adds a client. It has connected to `local`, which differs from `listener` if the service listens on all
    // addresses.
    ClientConnection& accept(std::shared_ptr<ServiceState> service, const Endpoint& from, const Endpoint& local,
                             const Endpoint& listener, bool is_encrypted);

    // Replaces the addresses of the client's Origin by those of its PROXY protocol header.
    static void on_proxy_header(ClientConnection& client, const Endpoint& from, const Endpoint& to);

    // Checks the blocks and limits for a new client. Returns false if the connection ends. Call it when the client's
    // address is known, before TLS begins.
    [[nodiscard]] bool admit(ClientConnection& client);

    // The PROXY header and the TLS handshake are done. `subject` is that of the client's certificate, if it has one.
    void on_open(ClientConnection& client, bool speaks_http2, std::optional<std::string> subject = {});

    // Opens the connection for its streams. Call it when the server has accepted it, and after the TLS handshake.
    void on_connected(ServerConnection& server);

    // Decodes the bytes, passes the messages on, and wakes the connection. It stores the bytes that the codec cannot
    // take yet. Invalid input ends the stream or the connection; see ending().
    void on_received(Connection& connection, std::string_view bytes);

    // The peer has closed its side. It had not acknowledged the last `unacknowledged` bytes by then; 0 if unknown.
    void on_input_end(Connection& connection, std::size_t unacknowledged);

    // Notes that a client has closed its side. The driver knows that even while it does not read.
    static void on_hangup(Connection& client) { client.has_hung_up = true; }

    // Ends a connection that has failed, and its streams. The request of a failed server may get another attempt.
    // `reason` is static text.
    // `is_reset`: the peer sent a TCP reset, as a server does that closes with unread bytes.
    void on_failed(Connection& connection, std::string_view reason, bool is_reset);

    // Ends a connection that the service has made to itself. It counts as a client that has reached no server.
    void on_loop(ClientConnection& client);

    // The server has acknowledged nothing for `silence`, although TCP has sent bytes again. It may have lost power.
    // Resets the connection if that has lasted `connect_timeout` and all its requests may be repeated.
    void on_unacknowledged(ServerConnection& server, Duration silence);

    // Takes `size` bytes that the driver has written off the output. If that makes room, it calls advance().
    void on_sent(Connection& connection, std::size_t size);

    // Destroys the connection. Call it after Ending::close or Ending::reset. It asserts that no stream is left.
    void remove(Connection& connection);

    // ---- what to do

    // Returns the next connection that may have something to read, to write or to end, or null. A server without a
    // socket needs one.
    [[nodiscard]] Connection* next_ready();

    [[nodiscard]] std::size_t ready_count() const { return ready_.size(); }

    // Adds the connection to the list for next_ready(), unless it is there already.
    void wake(Connection& connection);

    // Decodes the input that has waited, and updates the streams. Call it before wants_input(), ending() and
    // splice_target(), and before writing the output.
    void advance(Connection& connection);

    // Returns true if the driver should read from the connection now. If only the room on the other side is missing,
    // the connection is woken when there is some.
    [[nodiscard]] bool wants_input(Connection& connection);

    // Returns what the driver must do with the socket now. Unless the end is forced, that is `none` while output waits.
    [[nodiscard]] static Ending ending(const Connection& connection);

    // Returns the connection that takes the next input bytes of `from` unchanged, or null. Sets `size` to their number.
    [[nodiscard]] static Connection* splice_target(const Connection& from, std::uint64_t& size);

    // Wakes `from` when its splice_target() has sent some of its output. `from` must have such a target.
    static void await_target(Connection& from);

    // The driver has moved `size` bytes of `from` into a pipe. They are now Output::piped of the target.
    void on_spliced(Connection& from, std::size_t size);

    // Returns the records since the last call. Without `access_log`, only the proxy's own 502, 503 and 504 make one.
    [[nodiscard]] std::vector<Record> take_records() { return std::exchange(records_, {}); }

    // ---- time

    // Applies the timeouts, updates the counters, and applies reloads to open connections.
    void on_second();

    // Ends the TCP connections whose server has reached its deadline. Call it before the events of each turn, so no
    // byte reaches a server after its deadline.
    void apply_deadlines();

    // Ends the connections and streams of newly blocked clients. Call it before the events of each turn.
    void apply_blocks() {
        if (seen_blocks_ != memory_->blocks.generation()) cut_blocked_clients();
    }

    // Gives servers to waiting requests. Call it every millisecond while has_queue(), because other workers do not
    // signal that a server has room again.
    void serve_queue();

    // Returns true if a request may wait: in the queue of a pool, for its next attempt, or for a password check.
    [[nodiscard]] bool has_queue() const { return !waiting_.empty() || !retries_.empty() || has_logins(); }

    // Each connection closes after its next response. At `end`, the rest is cut; Mode::tcp only if no lvsd follows.
    void drain(Time end) { end_ = end; }

    // Gives Ending::close to the shared connections to servers that have no stream. Private connections stay.
    void close_idle_servers();

    // ---- addresses that move (move.hpp)
    static constexpr auto kMoveInterval = std::chrono::milliseconds(20);

    // Drains or resets the connections of moving addresses. Call it after the events of each turn, so a connection with
    // a new request is not idle. With has_moves(), a turn is due after kMoveInterval.
    void apply_moves();

    [[nodiscard]] bool has_moves() const { return !moves_.empty(); }

    // Resets both sides of the connections to this local address.
    void on_address_lost(const IpAddress& address);

    // ---- `basic_auth`: the driver computes one hash at a time
    // Returns true if a request waits for the check of its password.
    [[nodiscard]] bool has_logins() const { return !logins_.empty(); }

    // Returns the next check to compute. Returns null if none waits, or if the previous one has no result yet.
    [[nodiscard]] const PasswordCheck* next_password();

    // Takes the result of the check that next_password() has returned, and resumes the requests that it answers.
    // `has_hash`: the password is the one of the hash. It throws if no check runs.
    void on_password(bool has_hash);

    // ---- the files of routes with `webroot`

    // Returns true if the driver should now ask lvsd for the files, and then call on_files_requested().
    [[nodiscard]] bool wants_files() const;

    void on_files_requested() { files_requested_ = now_; }

    // Replaces all files by lvsd's answer, which maps each path to its text. serve_queue() then answers the requests.
    void on_files(std::map<std::string, std::string> files);

    // Returns the number of client connections. tcp_clients() counts those among them with Mode::tcp.
    [[nodiscard]] std::size_t clients() const { return clients_; }
    [[nodiscard]] std::size_t tcp_clients() const { return tcp_clients_; }

    // Returns the connections of both clients and servers, in no fixed order.
    [[nodiscard]] const std::vector<std::unique_ptr<Connection>>& connections() const { return all_; }

private:
    static constexpr Duration kRetryPause = std::chrono::seconds(1);  // before a request tries a failed server again
    static constexpr std::size_t kMaxStreamsOfAll = 10000;

    template <class T>
    T& add(std::unique_ptr<T> connection);
    void decode(Connection& connection, std::string_view& bytes);
    void decode_unread(Connection& connection);
    void on_event(ClientConnection& client, http::Event&& event);
    void on_event(ServerConnection& server, http::Event&& event);
    void update(Connection& connection);
    void update(Exchange& exchange);
    void finish(Exchange& exchange);
    void record(const Exchange& exchange);
    static void block(Exchange& exchange, Connection& on);
    void unblock(Connection& connection);
    void lose(Connection& connection, const Loss& loss);
    void force(Connection& connection, Ending ending);
    static void renew_config(ClientConnection& client);
    void on_second(ClientConnection& client);
    void on_progress(Connection& connection);

    // balancer_holds.cpp
    void release(Exchange& exchange);
    void hold_for_retry(Exchange& exchange);
    void resume_retries();
    [[nodiscard]] bool log_in(Exchange& exchange);

    // balancer_clients.cpp
    ClientEntry& count_load(const ServiceConfig& config, const IpAddress& address, const ClientLoad& load);
    void count_request(const Exchange& exchange) {
        if (exchange.stream.request().sender().is_relayed()) {
            count_relayed(exchange);
            return;
        }
        ++exchange.client.load.requests;
        exchange.client.load.add(exchange.stream.destination().rejection);
    }
    void count_relayed(const Exchange& exchange);
    void count_connection(ClientConnection& client);
    void cut_blocked_clients();

    // balancer_moves.cpp
    void drain_for_move(ClientConnection& client);
    void cut(ClientConnection& client);

    // balancer_overload.cpp
    [[nodiscard]] std::size_t max_queue(const ClientConnection& client) const;
    void enqueue(Exchange& exchange, Time since);
    void requeue(Pool& removed);
    static void dequeue(Exchange& exchange);
    static Counts& queue_counts(const Exchange& exchange);
    void reject(Exchange& exchange, std::string_view reason);
    void expire(Pool& pool);
    [[nodiscard]] bool wait_out_outage(Exchange& exchange);
    void count_loss(Exchange& exchange);
    void on_abandoned(Exchange& exchange);
    [[nodiscard]] std::size_t max_connections() const { return max_clients_ + max_clients_ / 2; }
    [[nodiscard]] bool has_descriptor(const ServiceState& service, std::size_t factor) const;
    [[nodiscard]] bool may_connect(Exchange& exchange);

    // balancer_servers.cpp
    [[nodiscard]] bool serve(Exchange& exchange, Time rank);  // the lowest rank gets a free place first
    [[nodiscard]] bool serve_without_server(Exchange& exchange);
    [[nodiscard]] const Member* pinned_server(const Exchange& exchange, Scheduler::Avoided avoided) const;
    [[nodiscard]] bool needs_certain_servers(const Exchange& exchange) const;
    [[nodiscard]] bool take_place(const Exchange& exchange, const Member& server, Time rank);
    [[nodiscard]] ServerConnection* connection_for(Exchange& exchange, const Member& member);
    [[nodiscard]] ServerConnection* connect(Exchange& exchange, const Member& member, ServerList* home);
    void attach(Exchange& exchange, ServerConnection& server);
    void detach(Exchange& exchange);
    void relist(ServerConnection& server);
    static void unlist(ServerConnection& server);
    static void count(Exchange& exchange);
    void count_upload(Exchange& exchange, bool is_uploading);
    void end_silence(ServerConnection& server);
    void count_response(Exchange& exchange, std::optional<int> status);
    void on_second(ServerConnection& server);

    SharedMemory* memory_;
    std::size_t row_;
    std::uint64_t last_request_;
    Limits limits_;
    Time now_{};
    std::optional<Time> end_;
    std::size_t max_clients_, clients_ = 0;
    std::size_t minimum_ = 0;      // each service can have so many clients, and as many servers
    std::size_t reserved_ = 0;     // the sum for all services
    std::size_t tcp_clients_ = 0;  // the part of `clients_` with Mode::tcp
    std::size_t streams_ = 0;      // the streams of all multiplexed clients
    std::vector<std::unique_ptr<Connection>> all_;
    std::deque<Connection*> ready_;
    std::unordered_map<std::uint64_t, ServerList> shared_;  // by stats_key() of the server, its protocol and its TLS
    std::map<Endpoint, std::uint32_t> stream_limits_;       // the latest one of each HTTP/2 server
    std::vector<std::shared_ptr<Pool>> waiting_;            // the pools that may have a queue
    std::deque<std::pair<Time, Exchange*>> retries_;        // by the time of their next attempt
    std::multimap<std::uint64_t, Exchange*> logins_;        // by client
    std::uint64_t last_login_ = 0;                          // the client of the latest check
    std::optional<PasswordCheck> running_check_;
    KnownPasswords known_passwords_;
    std::vector<Record> records_;
    MoveReader moves_;
    Time next_move_check_{};
    std::uint64_t seen_cuts_ = 0, seen_blocks_ = 0;
    Time next_deadline_ = Time::max();  // the earliest one of the slots in use
    std::map<std::string, std::string> files_;
    Time files_time_{}, files_requested_{};  // the request times of `files_` and of the next ones
    bool needs_files_ = false;
};

template <class T>
T& Balancer::add(std::unique_ptr<T> connection) {
    connection->index = all_.size();
    connection->opened = now_;
    connection->since = now_;
    return static_cast<T&>(*all_.emplace_back(std::move(connection)));
}

}  // namespace lvs::proxy
