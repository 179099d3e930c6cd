// SPDX-License-Identifier: GPL-2.0-or-later
//
// The connections and streams of a Balancer. The driver reads them; only the Balancer changes them.
#pragma once

#include <map>
#include <memory>
#include <unordered_map>
#include <vector>

#include "lvsd/proxy/client_limits.hpp"
#include "lvsd/proxy/http/stream.hpp"
#include "lvsd/proxy/proxy_protocol.hpp"
#include "lvsd/proxy/shared_memory.hpp"
#include "lvsd/proxy/stats.hpp"

namespace lvs::proxy {

// A virtual service in one worker. Owners: the driver and the connections of its clients.
struct ServiceState {
    std::string name;
    std::shared_ptr<ServiceConfig> config;             // for new streams
    std::vector<Endpoint> addresses;                   // it listens on them, sorted; empty: a reload has removed it
    std::unordered_map<std::uint64_t, Counts> counts;  // by part; not yet reported
    std::uint64_t tls_policy = 0;                      // it changes with `client_ca`
    std::size_t clients = 0, servers = 0;  // its connections; one to a server counts for the service that opened it
    std::optional<Time> full;              // when it last lacked descriptors
    std::optional<Time> overloaded;        // when a queue last rejected a request, or lost one in an Overload
    std::optional<Time> stalled;           // when `max_connections` had last left no place for `queue_timeout`
    CountedClients counted;                // only with `max_connections`
};

struct ClientConnection;
struct ServerConnection;
using ServerList = std::vector<ServerConnection*>;  // the latest last

// The place of a request in the queue of a pool.
struct Waiting {
    Time since;
    Pool* pool;
    Pool::Queue::iterator place;
};

// A Stream, and its place in the Balancer.
struct Exchange {
    enum class Delay : std::uint8_t {
        none,     // or only a moment, for a file or for the settings of an HTTP/2 server
        outage,   // it has found no server, which is no sign of an overload
        limited,  // it has met the limit of a server or of the descriptors
        counted,  // and the Overload of its pool knows the outcome
    };
    enum class Hold : std::uint8_t { none, login, retry };  // why it waits outside a queue
    template <class... Arguments>
    explicit Exchange(ClientConnection& of, Arguments&&... arguments)
        : stream(std::forward<Arguments>(arguments)...), client(of) {}
    Stream stream;
    ClientConnection& client;
    ServerConnection* server = nullptr;
    http::StreamId server_stream = 0;
    Slots slots;  // they count the request
    std::optional<Waiting> queued;
    std::optional<Time> next_round;                     // in an outage, it tries the failed servers again then
    std::optional<Time> asked;                          // since then its server owes the head of a response
    bool is_uploading = false;                          // as counted for its server
    bool awaits_client = false, awaits_server = false;  // it is in `blocked` of that connection
    Delay delay = Delay::none;
    Hold hold = Hold::none;
    Flow flow;  // not yet in the counts of the server
};

struct Connection {
    // The driver's next step with the socket.
    enum class Ending : std::uint8_t { none, shut_down, close, reset };

    Connection(bool of_client, std::unique_ptr<http::Codec> with) : codec(std::move(with)), is_client(of_client) {}
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;
    virtual ~Connection() = default;
    [[nodiscard]] http::Output& output() const { return codec->output; }

    std::unique_ptr<http::Codec> codec;
    std::string unread;              // received, but the codec has not taken it yet
    std::vector<Exchange*> blocked;  // they wait until the codec has room or has sent everything; the oldest first
    Time opened;
    Time since;  // the latest event that counts for its timeout
    std::uint64_t seen_progress = 0;
    std::size_t index = 0;  // in the list of all
    int socket = -1;        // for the driver
    bool is_client;
    bool is_ready = false;          // it is in the list for next_ready()
    bool is_open = false;           // a client's handshakes are done, or a server has accepted the connection
    bool feeds_compressor = false;  // in this read
    bool has_input_ended = false;
    bool has_hung_up = false;      // a client has closed its side, but bytes before that may be unread
    Ending forced = Ending::none;  // close or reset at once, whatever the output holds
};

struct ClientConnection : Connection {
    using Connection::Connection;
    [[nodiscard]] bool is_tcp() const { return config->mode == Mode::tcp; }

    std::shared_ptr<ServiceState> service;
    std::shared_ptr<ServiceConfig> config;  // the latest one with the mode that the connection began with
    Endpoint local, listener;               // they differ if the service listens on all addresses
    Origin origin;                          // with the PROXY protocol, its addresses are those of the header
    std::map<http::StreamId, Exchange> streams;
    http::StreamId last_stream = 0;
    ServerList servers;  // only this client may use them
    Flow flow;           // not yet in the counts of the service
    ClientLoad load;     // not yet in the ClientTable
    CountedConnection counted;
    std::uint64_t tls_policy = 0;  // that of its handshake
    std::optional<Time> warned;    // when it got Codec::announce_drain()
    bool has_spoken = false, was_in_head = false;
    bool is_relay = false;  // a trusted proxy; its requests count for their own clients
};

// How the driver begins TLS with a server.
struct TlsToServer {
    model::ServerTls settings;
    std::uint64_t key = 0;  // ServiceConfig::PreparedRoute::tls_key
    std::string name;
    std::string proxy_header;  // it comes before the handshake
};

struct ServerConnection : Connection {
    using Connection::Connection;

    std::shared_ptr<ServiceState> opener;
    Endpoint address;                        // as configured
    std::uint64_t key = 0;                   // its stats_key()
    Endpoint to;                             // the driver connects to it
    std::optional<IpAddress> from;           // with `transparent`: the driver binds to it
    std::unique_ptr<const TlsToServer> tls;  // null: none
    std::map<http::StreamId, Exchange*> streams;
    ServerList* home = nullptr;                 // holds the connection while it can take a stream; null for a tunnel
    std::uint64_t sent_before = 0;              // Output::total_sent() when it was last idle
    std::optional<Time> silent_since;           // it got a request then, and has received nothing since
    ProxyProtocol header = ProxyProtocol::off;  // it has begun with this one
    bool is_listed = false;
    bool is_private = false;  // `home` belongs to a client
    bool has_login = false;   // the server knows its user
    bool was_idle = false;    // it is reused, and has received nothing since
    bool was_shared = false;  // since it was idle; then unread bytes may belong to another stream
};

}  // namespace lvs::proxy
