// SPDX-License-Identifier: GPL-2.0-or-later
//
// Keeps the peers of the synchronisation daemons as desired (sync.hpp): reads them, sets them if they differ, and reads
// again. It checks once a second, because the desired settings change when a peer stops answering. With the kernel's
// own module it does nothing. Part of lvs_ipvs_io.
//
// Owner: main, which also owns the Kernel. The Kernel outlives this object. Thread: the loop.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "ipvs/io/netlink.hpp"
#include "ipvs/sync.hpp"
#include "lvsd/base/io/timer.hpp"

namespace lvs::ipvs {

class SyncPeerReconciler {
public:
    struct Callbacks {
        std::function<RemoteDirectors()> others;
        std::function<std::optional<IpAddress>(const std::string& interface)> find_address;  // this director's address
        std::function<void(const std::string&)> on_failure;    // gets each error once, then "" on recovery
        std::function<void(const std::string&)> on_transport;  // describe() has changed
        std::function<void()> on_change;                       // is_ready(), address() or auth_warning() has changed
    };
    SyncPeerReconciler(asio::io_context& loop, Kernel& kernel, Callbacks callbacks)
        : kernel_(kernel),
          callbacks_(std::move(callbacks)),
          timer_(loop),
          self_(std::make_shared<SyncPeerReconciler*>(this)) {}
    SyncPeerReconciler(const SyncPeerReconciler&) = delete;
    SyncPeerReconciler& operator=(const SyncPeerReconciler&) = delete;

    // Sets the kernel's peers in the background if `interface` or the RemoteDirectors have changed. Errors go to
    // on_failure. Both daemons run on `interface`; it is empty if they do not run.
    void reconcile(std::string interface);

    // Calls the handler once, when all present peers have sent all their connections. The argument is the peer with the
    // most connections. An empty handler cancels a waiting one. Returns true if a handler was waiting.
    bool when_synced(std::function<void(const PeerState&)> handler);

    // Returns true if the daemons run, and address() is known.
    [[nodiscard]] bool is_ready() const { return is_ready_; }

    // The address on which this director receives unicast, if it does.
    [[nodiscard]] const std::optional<IpAddress>& address() const { return address_; }

    // Returns why the kernel accepts records without authentication. It is empty if the kernel does not, and while the
    // daemons do not run.
    [[nodiscard]] const std::string& auth_warning() const { return auth_warning_; }

    // True if the module itself sends all connections to every director that is present.
    [[nodiscard]] bool reaches_all() const { return address_ && others_.all_reachable_from(*address_); }

private:
    void read_kernel(bool may_change);
    void on_read(const Result<std::optional<PeersState>>& actual, bool may_change);
    void on_settled(const PeersState& actual);
    void set_auth_warning(std::string auth_warning);
    void finish(std::optional<IpAddress> address, std::string failure);

    Kernel& kernel_;
    Callbacks callbacks_;
    Timer timer_;
    std::string interface_;
    RemoteDirectors others_;
    std::optional<IpAddress> found_, address_;
    std::optional<PeerSettings> set_;  // the last settings sent; the kernel does not return the key
    std::function<void(const PeerState&)> when_synced_;
    std::string refusal_, failure_, transport_, auth_warning_;
    std::optional<Time> silent_since_;  // since when a present peer has had no session
    bool is_busy_ = false, again_ = false, is_ready_ = false;
    std::shared_ptr<SyncPeerReconciler*> self_;  // handlers in flight hold it weakly
};

}  // namespace lvs::ipvs
