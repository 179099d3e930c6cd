// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/io/sync_daemons.hpp"

#include <fmt/core.h>

#include <utility>

#include "lvsd/base/io/interface.hpp"
#include "lvsd/base/io/runtime.hpp"

namespace lvs::ipvs {
namespace {

bool is_orphaned(const SyncDaemons& actual) {
    const auto backup = actual.find(SyncRole::backup);
    if (backup == actual.end()) return false;
    const auto igmp = read_file("/proc/thread-self/net/igmp");
    return igmp && has_lost_interface(backup->second, interface_index(backup->second.interface), *igmp);
}

}  // namespace

void SyncDaemonReconciler::reconcile(SyncDaemons desired) {
    const bool is_new = desired != desired_;
    desired_ = std::move(desired);
    if (is_busy_) {
        again_ |= is_new;
        return;
    }

    if (desired_.empty() && ours_.empty()) {
        finish({});  // the kernel may lack IPVS, so do not ask it
        return;
    }

    is_busy_ = true;
    read_kernel(true);
}

void SyncDaemonReconciler::read_kernel(bool may_change) {
    kernel_.sync_daemons([self = std::weak_ptr(self_), may_change](const Result<SyncDaemons>& actual) {
        if (const auto alive = self.lock()) (*alive)->on_read(actual, may_change);
    });
}

void SyncDaemonReconciler::on_read(const Result<SyncDaemons>& actual, bool may_change) {
    if (!actual) {
        finish(fmt::format("the synchronisation daemons cannot be read: {}", to_string(actual.error())));
        return;
    }

    const bool is_stale = may_change && (is_stale_ || (*actual == desired_ && is_orphaned(*actual)));
    if (may_change) is_stale_ = false;

    const auto before = std::exchange(running_, {});
    for (const auto& [role, daemon] : *actual)
        if (const auto at = desired_.find(role); at != desired_.end() && at->second == daemon && !is_stale)
            running_.emplace(role, daemon);
    if (running_ != before && on_change_) on_change_();

    auto plan = plan_sync(desired_, *actual, ours_, is_stale);
    if (may_change && !plan.steps.empty()) {
        refusal_.clear();
        // Record the daemons as ours first, because they may start even if the answer is lost.
        for (const auto& step : plan.steps)
            if (step.start) ours_.insert_or_assign(step.role, *step.start);
        kernel_.change_sync(std::move(plan.steps), [self = std::weak_ptr(self_)](const Result<void>& done) {
            const auto alive = self.lock();
            if (!alive) return;
            if (!done) (*alive)->refusal_ = to_string(done.error());
            (*alive)->read_kernel(false);
        });
        return;
    }

    ours_ = running_;
    if (plan.foreign)
        finish(fmt::format(
            "a synchronisation daemon that lvsd did not start runs on {} with id {}, and is left alone. Stop it "
            "with `ipvsadm --stop-daemon master` and `backup`, or set `connections = false` in [sync]",
            plan.foreign->interface, plan.foreign->id));
    else if (plan.steps.empty())
        finish({});
    else
        finish(fmt::format("connections are not sent to the other director: {}",
                           refusal_.empty() ? "another program changes the synchronisation daemons" : refusal_));
}

void SyncDaemonReconciler::finish(std::string failure) {
    is_busy_ = false;
    if (failure != failure_) {
        failure_ = std::move(failure);
        report_(failure_);
    }

    if (again_) {
        again_ = false;
        reconcile(SyncDaemons(desired_));
    }
}

}  // namespace lvs::ipvs
