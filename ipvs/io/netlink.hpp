// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_ipvs_io: the IPVS table of the kernel this process runs on (its network namespace), over generic
// netlink.
//
//   Kernel       reads, changes and describes the table. Asynchronous on the daemon's loop, many requests in
//                flight.
//   Reconciler   (reconciler.hpp) keeps the table as desired and remembers what is ours.
//
// Files: encode.cpp, decode.cpp and extension.cpp are the messages (codec.hpp), transport.cpp and watch.cpp the
// sockets, session.cpp the families and the queue of operations, netlink.cpp and apply.cpp the operations. Operations
// run one after the other, so a read never sees half of an apply. reconciler.cpp is the Reconciler, sysctls.cpp the
// sysctls of IPVS, ftp_helper.cpp its FTP helper, sync_commands.cpp and sync_daemons.cpp its synchronisation daemons,
// and sync_peers.cpp their peers. bulk_sync.cpp sends all connections to other directors, modprobe.cpp loads modules,
// heartbeat.cpp gives our module the VRRP adverts, and direct.cpp sends synchronous requests to our module.
// nft_table.cpp keeps the tables in nftables for full NAT, `allow` and `deny`.
//
// Finding IPVS: a request for the netlink family by name makes the kernel load the module. If autoloading is off, lvsd
// runs `modprobe ip_vs` once. A reloaded module gets a new family number, so after ENOENT the next operation resolves
// the name again. It then also checks whether the module is ours. So the operator can exchange our module and the
// kernel's at any time.
//
// Owner: main. Thread: the loop. After close() no handler runs; the destructor closes.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "ipvs/io/codec.hpp"
#include "ipvs/reconcile.hpp"
#include "lvsd/base/io/asio.hpp"

namespace lvs::ipvs {

class Kernel final : public KernelPort {
public:
    struct Options {
        Duration timeout = std::chrono::seconds(5);  // for one request
        std::size_t window = 64;                     // requests in flight
        bool load_module = true;                     // may run modprobe
        std::function<Result<int>()> open = {};      // tests supply their own sockets here
        std::function<Result<int>()> open_watch = {};
        std::size_t batch_bytes = 256 * 1024;  // limits how long one request blocks the loop
    };
    explicit Kernel(asio::io_context& loop) : Kernel(loop, Options{}) {}
    Kernel(asio::io_context& loop, Options options);
    Kernel(const Kernel&) = delete;
    Kernel& operator=(const Kernel&) = delete;
    ~Kernel() override;

    // Reads the whole table. The handler gets it later, or an error: protocol_not_supported if the kernel has no IPVS.
    void read(std::function<void(Result<Table>)> handler);

    // With a scope, reads only the named services. The result omits services that do not exist.
    void read(Scope scope, ReadHandler handler) override;

    // If an entry to add exists already, its settings are changed. If an entry to delete is gone, the deletion counts
    // as done. With our module, whole services are written in atomic batches. A refused entry does not block the
    // others: it is retried alone, so that the error names its key. The handler gets all errors inside its report.
    void apply(Job job, ApplyHandler handler) override;

    // Passes the table's generation to the handler. It is absent with the kernel's own module, and if the request
    // fails. An error means that IPVS cannot be found.
    void generation(GenerationHandler handler) override;

    // Sets the one handler for changes of the table. Only our module reports them. A new module counts as lost changes.
    void watch(ChangesHandler handler) override;

    // Calls the handler when our module reports that clients could not connect to a server.
    void watch_failures(std::function<void(const std::vector<FailureReport>&)> handler);

    // Passes the version of IPVS and the size of its connection table to the handler, or the error of the request.
    void info(std::function<void(Result<codec::Info>)> handler);

    // These pass the statistics of the connection limit, and the fast path of each service, to the handler. The result
    // is absent with the kernel's own module, and if the request fails. An error means that IPVS cannot be found.
    void limits(std::function<void(Result<std::optional<Limits>>)> handler);
    void fast_paths(std::function<void(Result<std::optional<FastPaths>>)> handler);

    // Passes the timeouts of TCP and UDP connections to the handler, or the error of the request.
    void timeouts(std::function<void(Result<codec::Timeouts>)> handler);

    // Passes the running synchronisation daemons of any program to the handler, or the error of the request.
    void sync_daemons(std::function<void(Result<SyncDaemons>)> handler);

    // Starts and stops synchronisation daemons, up to the first step that fails. The handler gets that error.
    void change_sync(std::vector<SyncStep> steps, std::function<void(const Result<void>&)> handler);

    // Passes the module's peers to the handler. The result is absent if the module has no unicast synchronisation, like
    // the kernel's own, and if the request fails. An error means that IPVS cannot be found.
    void sync_peers(std::function<void(Result<std::optional<PeersState>>)> handler);

    // Gives our module its peers. With the kernel's own module it does nothing, and succeeds. The handler gets the
    // kernel's error.
    void set_sync_peers(PeerSettings settings, std::function<void(const Result<void>&)> handler);

    // Closes the sockets, and drops all operations without calling their handlers. Later operations are dropped, too.
    void close();

private:
    std::shared_ptr<class Session> session_;  // handlers in flight hold it weakly
    std::size_t batch_bytes_;
};

}  // namespace lvs::ipvs
