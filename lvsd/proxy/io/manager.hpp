// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd-proxy serves the virtual services that have routes or `forward = "proxy"`. With routes it reads HTTP or the
// first message of TLS, and chooses a server by host, path or server name. Without routes it passes TCP on.
//
//   lvsd (this class)      opens the listening sockets, and sends the servers and their weights to the workers
//         │  wire.hpp
//   lvsd-proxy × CPUs      worker.cpp: sockets. balancer.cpp: connections. stream.cpp: one request.
//                          codec.hpp, client_hello.cpp: untrusted input. router.cpp: which route.
//                          late_binding.cpp: the choice for late binding
//                          pool.hpp, scheduler.cpp: which server. shared_memory.hpp: the state of all workers
//
// Rules
//   - A change of routes, servers or weights is a message. It restarts no process and touches no connection.
//     Only the deadline of a server ends its TCP connections (slot_table.hpp), or the move of their address (move.hpp).
//   - lvsd keeps the listening sockets. If a process dies, its connections are lost; new ones wait for the next
//     process.
//   - If lvsd ends without stop(), the processes finish their connections. The next lvsd gets the listening sockets.
//   - The sockets are bound before the host has the address (IP_FREEBIND), so a backup is ready when it becomes master.
//   - The processes have no privileges and cannot open files (lvsd/base/io/sandbox.hpp). lvsd does that for them
//     (files.hpp).
//
// Owner: main. Thread: the loop's.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "lvsd/base/io/blocking_worker.hpp"
#include "lvsd/base/io/fd.hpp"
#include "lvsd/base/io/worker.hpp"
#include "lvsd/proxy/io/files.hpp"
#include "lvsd/proxy/io/memory_files.hpp"
#include "lvsd/proxy/io/move_sockets.hpp"
#include "lvsd/proxy/service_updates.hpp"
#include "lvsd/proxy/slot_table.hpp"
#include "lvsd/proxy/wire.hpp"

namespace lvs::proxy {

// Binds a socket as for a service, and closes it again. It fails if a program, perhaps this one, listens on the TCP
// address, or if the port needs a privilege. Any thread may call it.
[[nodiscard]] Result<void> try_bind(const Endpoint& endpoint);

using ProxyWorker = Worker<wire::Protocol>;

class ProxyManager {
public:
    struct Options {
        std::string program = "/usr/libexec/lvsd/lvsd-proxy";
        std::string user = "lvsd-proxy";  // falls back to the user "nobody" if this user does not exist
        std::string log_dir{};            // for the access logs without `access_log_file`; empty: standard error
        bool has_journal = false;         // standard error leads to it
    };
    struct Callbacks {
        std::function<void(bool up, const std::string& reason)> on_worker;
        // lvsd cannot listen on an address of the service. Called again only if the error changes.
        std::function<void(const std::string& service, const Error& why)> on_refused;
        std::function<Fd()> join_late_binding{};  // a socket for one worker, or none
        std::function<void()> on_counted{};       // open_connections() may have changed
    };

    ProxyManager(asio::io_context& io, Options options, Callbacks callbacks);
    ~ProxyManager();
    ProxyManager(const ProxyManager&) = delete;
    ProxyManager& operator=(const ProxyManager&) = delete;

    // Sets the number of workers. 0 means one for each processor that this process may use, up to 16. Call it before
    // the first configure().
    void set_workers(unsigned count);

    // Takes the complete list of services and sends the changes to the workers. The first service starts the workers.
    // It returns no error. An address that it cannot listen on goes to on_refused, and a failed start to on_worker.
    void configure(std::vector<Service> services);

    // `services` is the list of the latest configure() with these changes. Sends only the servers that differ.
    void update_pools(const std::vector<Service>& services, const PoolChanges& changes);

    // Takes a service of the latest configure() that has other servers, and no pool with a group.
    void replace_servers(Service service);

    // Sends the secrets for TLS session tickets to all workers, also to later ones. The first secret encrypts.
    void set_ticket_secrets(std::vector<std::string> secrets);

    // Replaces the addresses that move. The listening sockets ignore their SYNs, the workers drain or reset their
    // connections, and open_connections() begins anew. An empty map ends all moves.
    void set_moves(Moves moves);

    // Replaces the blocked networks. They must be sorted, and none may contain another.
    void set_blocked(std::vector<Prefix> networks);

    // Returns the heaviest clients, unsorted. A client can have a count from each worker.
    [[nodiscard]] std::vector<ClientCount> read_clients() const;

    // Returns the latest count of connections for each moving address. An address is absent until it has been counted.
    [[nodiscard]] const OpenConnections& open_connections() const { return counter_.open(); }

    // Gives each worker a new socket for late binding. Call it when the kernel module has been loaded.
    void join_late_binding() const;

    // Returns the error of the first address in refused(), or nullopt if there is none. configure() tries again.
    [[nodiscard]] std::optional<Error> refusal() const;

    // Why clients get no answer: an address cannot be listened on, or all workers keep failing. Empty: neither.
    // The address of an optional service does not count.
    [[nodiscard]] std::string error() const;

    // Opens the access logs anew, because one may have been rotated. Call it every second.
    // It returns at once, and another thread opens the files. A failure shows in resource_error().
    void reopen_logs();

    // Shows the workers that an lvsd runs, and frees the rows of processes that have ended. Call it every second.
    // `former`: the processes of former lvsd that still run.
    void renew(std::vector<std::uint32_t> former);

    // Whether total() includes all connections of these processes.
    [[nodiscard]] bool counts_all_of(const std::vector<std::uint32_t>& former) const;

    // Returns true if this process has a row in the SharedMemory. Only then can its sessions be ended.
    [[nodiscard]] bool shares_memory_with(std::uint32_t pid) const;

    // The error of a log, a folder or a socket that the workers need, or empty.
    [[nodiscard]] std::string resource_error() const;

    // If a worker has lacked descriptors in the last minute: the names of the services that had the most.
    [[nodiscard]] std::vector<std::string> descriptor_holders() const { return recent(holders_); }

    // The names of the services that have lost waiting requests in the last minute.
    [[nodiscard]] std::vector<std::string> overloaded_services() const { return recent(overloaded_); }

    // The names of the services whose `max_connections` has left no place for `queue_timeout` in the last minute.
    [[nodiscard]] std::vector<std::string> stalled_services() const { return recent(stalled_); }

    // Returns the counters of one part of a service. The active requests of a server include those that came through a
    // removed service.
    // They are zero for an unknown service or part, except for `active` of a server that still has connections.
    [[nodiscard]] StatsTable::Total total(const std::string& service, std::uint64_t part) const;

    // Returns the listening sockets by their address.
    [[nodiscard]] const std::map<Endpoint, Fd>& listeners() const { return listeners_; }

    [[nodiscard]] std::uint64_t listener_generation() const { return listener_generation_; }  // rises when they change

    // Returns new descriptors for the two files of the SharedMemory, or none without a listener or without that memory.
    [[nodiscard]] std::vector<Fd> memory_for_handoff() const;

    // Returns the pids of this lvsd's workers that have a process now. The list has none of a former lvsd.
    [[nodiscard]] std::vector<pid_t> pids() const;

    // Takes over the listening sockets with their accept queues, and memory_for_handoff() in its order, from the
    // previous lvsd. Call it before the first configure().
    // If the memory is missing or has another format, it silently makes a new one when the workers start.
    void adopt(std::vector<Fd> descriptors);

    // Lets the processes go on alone. They take no more clients, and end when their connections have ended.
    void detach();

    // Stops the workers, which ends their connections, and closes the listening sockets.
    void stop();

    // Returns the addresses that lvsd cannot listen on, each with its latest error.
    [[nodiscard]] const std::map<Endpoint, Error>& refused() const { return refused_; }

private:
    using Reported = std::map<std::uint32_t, Time>;  // when a wire::Shortage last had the service with this id
    void note(const std::vector<std::uint32_t>& services, Reported& out) const;
    [[nodiscard]] std::vector<std::string> recent(const Reported& reported) const;
    void open_memory();
    void use_memory(MemoryFiles files);
    void retain_rows();
    [[nodiscard]] Result<Fd> listen_beside_own(const Endpoint& address) const;
    void start();
    void set_listener_options() const;
    void listen(const Service& service, std::set<Endpoint>& out);
    void send(const SentServices::Messages& messages, std::span<const std::unique_ptr<ProxyWorker>> workers) const;
    void send_all(unsigned number);
    void send_bind_socket(ProxyWorker& worker) const;
    void send_logs(ProxyWorker& worker) const;
    void note_needs(const std::vector<Service>& services);
    [[nodiscard]] Result<void> on_report(unsigned worker, const wire::Report& report);
    void on_lost(unsigned worker);
    void give_sockets(ProxyWorker& worker, bool is_v6);
    void give_files(unsigned worker);

    asio::io_context& io_;
    Options options_;
    Callbacks callbacks_;
    unsigned worker_count_ = 1;
    std::vector<std::unique_ptr<ProxyWorker>> workers_;
    SentServices sent_;
    std::map<Endpoint, Fd> listeners_;
    std::map<Endpoint, Error> refused_;  // addresses that lvsd cannot listen on, each with its error
    std::set<Endpoint> optional_;        // the addresses of optional services
    std::set<Endpoint> late_;            // the addresses with late binding
    std::uint64_t listener_generation_ = 0;
    Moves moves_;
    std::vector<Prefix> blocked_;
    ConnectionCounter counter_{io_, callbacks_.on_counted};
    wire::TicketSecrets tickets_;
    std::map<std::uint32_t, StatsTable> stats_;  // by id
    StatsTable dropped_;                         // the requests of all removed services
    std::optional<MemoryFiles> memory_files_;
    SharedMemory* memory_ = nullptr;  // that of `memory_files_`
    std::optional<SlotTable> slots_;  // exists together with `memory_`
    std::vector<std::uint32_t> former_;
    std::set<std::string> folders_, log_paths_;
    std::map<std::string, LogFile> logs_;
    std::set<unsigned> reading_;  // workers that wait for files
    bool is_transparent_ = false, opens_logs_ = false, lacks_slots_ = false;
    std::uint64_t dropped_lines_ = 0;  // in access logs
    Time last_drop_{};
    Reported holders_, overloaded_, stalled_;
    std::string log_error_, folder_error_, socket_error_;
    BlockingWorker blocking_worker_{io_};
};

}  // namespace lvs::proxy
