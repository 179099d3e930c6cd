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

    // Reconcile (reconcile.hpp) describes these six inputs.
    void set_desired(Table desired);
    void set_interval(Duration interval);
    void change_desired(std::map<ServiceKey, std::optional<Service>> changes);
    void reconcile_now();
    void want_counters() { machine_.want_counters(monotonic_now()); }
    void reconcile_services(std::set<ServiceKey> keys);

    // Called whenever (part of) the kernel's table was read; the counters of table() are current only in that scope.
    // A kernel without IPVS counts as an empty table, so that drains end.
    void on_table(std::function<void(const Scope&)> handler) { on_table_ = std::move(handler); }

    // Calls `done` after the attempt to remove our services, or at once if they are kept.
    void stop(OnStop what, std::function<void()> done);

    [[nodiscard]] const Table& table() const { return machine_.table(); }  // the kernel's, as last read
    [[nodiscard]] const Table& desired() const { return machine_.desired(); }
    [[nodiscard]] const Owned& owned() const { return machine_.owned(); }
    [[nodiscard]] bool is_settled() const { return machine_.is_settled(); }
    [[nodiscard]] const std::set<ServiceKey>& refused() const { return machine_.refused(); }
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
