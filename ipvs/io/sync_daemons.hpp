// SPDX-License-Identifier: GPL-2.0-or-later
//
// Keeps the synchronisation daemons of IPVS as desired (sync.hpp): reads which ones run, starts or stops daemons, and
// reads again. Part of lvs_ipvs_io.
//
// Owner: main, which also owns the Kernel. The Kernel outlives this object. Thread: the loop.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "ipvs/io/netlink.hpp"
#include "ipvs/sync.hpp"

namespace lvs::ipvs {

class SyncDaemonReconciler {
public:
    // `report` gets each error once, and an empty text on recovery.
    SyncDaemonReconciler(Kernel& kernel, std::function<void(const std::string&)> report)
        : kernel_(kernel), report_(std::move(report)), self_(std::make_shared<SyncDaemonReconciler*>(this)) {}
    SyncDaemonReconciler(const SyncDaemonReconciler&) = delete;
    SyncDaemonReconciler& operator=(const SyncDaemonReconciler&) = delete;

    // Takes over the daemons of the former lvsd. Call it before the first reconcile().
    void restore(SyncDaemons daemons) { ours_ = std::move(daemons); }

    // Starts and stops daemons until these run. Call it after a change of the configuration, and from time to time. It
    // works in the background, and passes errors to `report`. It never stops a daemon of another program.
    void reconcile(SyncDaemons desired);

    // The next reconcile() restarts the daemons. It does that by itself if their interface was deleted.
    void mark_stale() {
        is_stale_ = true;
        again_ = true;
    }

    // Sets the handler that is called when running() has changed.
    void on_change(std::function<void()> handler) { on_change_ = std::move(handler); }

    // Stops the daemons that lvsd has started. It does not wait for that; errors go to `report`.
    void stop() { reconcile({}); }

    // The daemons that this lvsd or a former one has started, and that may still run.
    [[nodiscard]] const SyncDaemons& ours() const { return ours_; }

    // The daemons that run as desired.
    [[nodiscard]] const SyncDaemons& running() const { return running_; }

private:
    void read_kernel(bool may_change);
    void on_read(const Result<SyncDaemons>& actual, bool may_change);
    void finish(std::string failure);

    Kernel& kernel_;
    std::function<void(const std::string&)> report_;
    std::function<void()> on_change_;
    SyncDaemons desired_, ours_, running_;
    std::string refusal_;  // the error of the last failed step
    std::string failure_;  // the last text passed to report_
    bool is_busy_ = false, again_ = false, is_stale_ = false;
    std::shared_ptr<SyncDaemonReconciler*> self_;  // handlers in flight hold it weakly
};

}  // namespace lvs::ipvs
