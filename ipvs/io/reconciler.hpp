// SPDX-License-Identifier: GPL-2.0-or-later
//
// Drives Reconcile (reconcile.hpp) on the daemon's loop: carries out its effects, arms its timer, and reports events to
// main. Part of lvs_ipvs_io.
//
// Owner: main, which also owns the port; it outlives this object. Thread: the loop. The event handler is called from
// the loop or from inside the calls below. It may call this object but must not destroy it.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <variant>

#include "ipvs/event.hpp"
#include "ipvs/reconcile.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/io/timer.hpp"

namespace lvs::ipvs {

class Reconciler {
public:
    using Events = std::function<void(const ReconcileEvent&)>;

    // `owned`: the services that the former lvsd has left in the kernel.
    Reconciler(asio::io_context& loop, KernelPort& kernel, Owned owned, ReconcileOptions options, Events events);
    Reconciler(const Reconciler&) = delete;
    Reconciler& operator=(const Reconciler&) = delete;

    // Replaces the desired table, and applies the difference in the background. A failure comes later as the event
    // Failed, and is tried again. It does nothing after stop().
    void set_desired(Table desired);

    // Sets the time between two checks of the whole table.
    void set_interval(Duration interval);

    // Like set_desired(), but changes only the named services. An empty value removes the service.
    void change_desired(std::map<ServiceKey, std::optional<Service>> changes);

    // Reads and repairs the whole table as soon as possible, in the background.
    void reconcile_now();

    // For the next minute, every periodic check reads the table, so that the counters are current. It starts no read.
    void want_counters() { machine_.want_counters(monotonic_now()); }

    // Reads and repairs these services in the background. It does nothing while a cycle runs, or without a desired
    // table.
    void reconcile_services(std::set<ServiceKey> keys);

    // Called whenever (part of) the kernel's table was read; the counters of table() are current only in that scope.
    // A kernel without IPVS counts as an empty table, so that drains end.
    void on_table(std::function<void(const Scope&)> handler) { on_table_ = std::move(handler); }

    // Calls `done` after the attempt to remove our services, or at once if they are kept. A running cycle ends first.
    // Call it only once.
    void stop(OnStop what, std::function<void()> done);

    // Returns the kernel's table as last read, with foreign services. It is empty before the first read and after a
    // failed one.
    [[nodiscard]] const Table& table() const { return machine_.table(); }

    [[nodiscard]] const Table& desired() const { return machine_.desired(); }

    // Returns the services that are ours: the desired ones, and former ones that may still be in the kernel.
    [[nodiscard]] const Owned& owned() const { return machine_.owned(); }

    // Returns true if the kernel's table matched the desired one at the last check, and no change waits.
    [[nodiscard]] bool is_settled() const { return machine_.is_settled(); }

    // Returns the services for which the kernel has refused a command. They are tried again later.
    [[nodiscard]] const std::set<ServiceKey>& refused() const { return machine_.refused(); }

    // Returns the generation of table(). Absent: the module has none, or it is unknown until the next whole read.
    [[nodiscard]] std::optional<Generation> generation() const { return machine_.generation(); }

private:
    void perform(Effects effects);
    void carry_out();
    void carry_out(Effect& effect);
    void read(const StartRead& effect);
    void apply(StartApply& effect);
    void read_generation();
    void arm();

    KernelPort& kernel_;
    Events events_;
    Reconcile machine_;
    Timer timer_;
    std::function<void()> stopped_;
    std::function<void(const Scope&)> on_table_;
    std::deque<Effect> effects_;  // to be carried out, in order
    bool is_carrying_out_ = false;
    std::shared_ptr<Reconciler*> self_;  // handlers in flight hold it weakly; dies with this object
};

}  // namespace lvs::ipvs
