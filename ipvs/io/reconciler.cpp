// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/io/reconciler.hpp"

#include <utility>

#include "lvsd/base/io/runtime.hpp"

namespace lvs::ipvs {

Reconciler::Reconciler(asio::io_context& loop, KernelPort& kernel, Owned owned, ReconcileOptions options, Events events)
    : kernel_(kernel),
      events_(std::move(events)),
      machine_(options, std::move(owned)),
      timer_(loop),
      self_(std::make_shared<Reconciler*>(this)) {
    kernel_.watch([weak = std::weak_ptr(self_)](const Changes& changes) {
        const auto self = weak.lock();
        if (!self) return;
        Effects effects;
        (*self)->machine_.on_changes(monotonic_now(), changes, effects);
        (*self)->perform(std::move(effects));
    });
}

void Reconciler::set_desired(Table desired) {
    Effects effects;
    machine_.set_desired(monotonic_now(), std::move(desired), effects);
    perform(std::move(effects));
}

void Reconciler::set_interval(Duration interval) {
    machine_.set_interval(monotonic_now(), interval);
    arm();
}

void Reconciler::change_desired(std::map<ServiceKey, std::optional<Service>> changes) {
    Effects effects;
    machine_.change_desired(monotonic_now(), std::move(changes), effects);
    perform(std::move(effects));
}

void Reconciler::reconcile_services(std::set<ServiceKey> keys) {
    Effects effects;
    machine_.reconcile_services(monotonic_now(), std::move(keys), effects);
    perform(std::move(effects));
}

void Reconciler::reconcile_now() {
    Effects effects;
    machine_.reconcile_now(monotonic_now(), effects);
    perform(std::move(effects));
}

void Reconciler::stop(OnStop what, std::function<void()> done) {
    stopped_ = std::move(done);
    Effects effects;
    machine_.stop(monotonic_now(), what, effects);
    perform(std::move(effects));
}

// This never runs inside a call to the machine, so event handlers may give the machine new inputs. Their effects are
// appended to the queue.
void Reconciler::perform(Effects effects) {
    for (auto& effect : effects)
        effects_.push_back(std::move(effect));
    carry_out();
    arm();
}

void Reconciler::carry_out() {
    if (is_carrying_out_) return;

    is_carrying_out_ = true;
    while (!effects_.empty()) {
        auto effect = std::move(effects_.front());
        effects_.pop_front();
        carry_out(effect);
    }
    is_carrying_out_ = false;
}

void Reconciler::carry_out(Effect& effect) {
    if (const auto* r = std::get_if<StartRead>(&effect)) read(*r);
    if (auto* a = std::get_if<StartApply>(&effect)) apply(*a);
    if (std::holds_alternative<ReadGeneration>(effect)) read_generation();
    if (const auto* applied = std::get_if<Applied>(&effect)) events_(*applied);
    if (const auto* drifted = std::get_if<Drifted>(&effect)) events_(*drifted);
    if (const auto* failed = std::get_if<Failed>(&effect)) events_(*failed);
    if (const auto* recovered = std::get_if<Recovered>(&effect)) events_(*recovered);
    if (const auto* taken = std::get_if<Adopted>(&effect)) events_(*taken);
    if (std::holds_alternative<Stopped>(effect) && stopped_) std::exchange(stopped_, {})();
}

void Reconciler::read(const StartRead& effect) {
    kernel_.read(effect.scope, [weak = std::weak_ptr(self_), begun = monotonic_now(), scope = effect.scope](
                                   Result<Table> table, std::optional<Generation> generation) {
        const auto self = weak.lock();
        if (!self) return;
        if (table) (*self)->events_(TableRead{monotonic_now() - begun, !scope});

        Effects effects;
        // A kernel without IPVS has an empty table. After any other error the table is unknown.
        const bool is_missing = !table && table.error().code == std::errc::protocol_not_supported;
        const bool is_known = table.has_value() || is_missing;
        (*self)->machine_.on_read(monotonic_now(), std::move(table), generation, effects);
        (*self)->perform(std::move(effects));
        if (is_known && (*self)->on_table_) (*self)->on_table_(is_missing ? Scope() : scope);
    });
}

void Reconciler::apply(StartApply& effect) {
    kernel_.apply(std::move(effect.job), [weak = std::weak_ptr(self_)](ApplyReport report) {
        const auto self = weak.lock();
        if (!self) return;
        Effects effects;
        (*self)->machine_.on_applied(monotonic_now(), std::move(report), effects);
        (*self)->perform(std::move(effects));
    });
}

void Reconciler::read_generation() {
    kernel_.generation([weak = std::weak_ptr(self_)](const Result<std::optional<Generation>>& generation) {
        const auto self = weak.lock();
        if (!self) return;
        if (generation) (*self)->events_(GenerationRead{});
        Effects effects;
        (*self)->machine_.on_generation(monotonic_now(), generation, effects);
        (*self)->perform(std::move(effects));
    });
}

void Reconciler::arm() {
    const auto due = machine_.deadline();
    if (!due) {
        timer_.cancel();
        return;
    }

    timer_.start(*due - monotonic_now(), [this] {
        Effects effects;
        machine_.advance(monotonic_now(), effects);
        perform(std::move(effects));
    });
}

}  // namespace lvs::ipvs
