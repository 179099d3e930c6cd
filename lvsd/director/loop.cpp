// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/loop.hpp"

#include <boost/mp11/algorithm.hpp>
#include "lvsd/director/director.hpp"

namespace lvs::director {

namespace {

// Gives `effect` to `driver` if it is one of that driver's effects.
template <class Kind, class Effects>
void offer(Kind& effect, DriverOf<Effects>& driver, const Desired& desired) {
    if constexpr (boost::mp11::mp_contains<Effects, Kind>::value) driver.perform(std::move(effect), desired);
}

}  // namespace

Loop::Loop(Director& director, Drivers drivers)
    : director_(director), desired_(director.desired()), drivers_(drivers) {}

// The table and the listening sockets follow one step after their configuration and its checks. No caller may come
// between these steps, or it would see a service as up that refuses its clients.
std::optional<Time> Loop::turn() {
    const auto generation = [this] { return desired_.config_generation + desired_.checks.generation; };

    std::uint64_t before = 0;
    do {
        before = generation();
        step();
    } while (generation() != before);

    return director_.deadline();
}

void Loop::step() {
    const auto now = drivers_.process.now();
    auto outbox = director_.step(now, drivers_.process.observe());
    drivers_.process.on_step(now, outbox);

    // Once lvsd is ending the effects come first, because they need the drivers that are about to stop.
    if (!desired_.is_running()) {
        perform(std::move(outbox.effects));
        reconcile_resting();
        return;
    }

    if (!outbox.pools.empty()) drivers_.proxy.perform(std::move(outbox.pools), desired_);
    if (outbox.patch) drivers_.table.perform(*std::move(outbox.patch), desired_);
    reconcile_running();
    perform(std::move(outbox.effects));
}

void Loop::reconcile_running() {
    drivers_.operators.reconcile(desired_);  // first, so that the events of the others reach the new notify programs
    drivers_.cluster.reconcile(desired_);    // before the table and the routers, which read its list of peers
    drivers_.witness.reconcile(desired_);
    drivers_.config.reconcile(desired_);
    drivers_.certificates.reconcile(desired_);

    drivers_.lists.reconcile(desired_);
    drivers_.table.reconcile(desired_);
    drivers_.clients.reconcile(desired_);
    drivers_.checks.reconcile(desired_);
    drivers_.proxy.reconcile(desired_);

    // Our warden gets the listening sockets of the proxy, before the routers end the former warden.
    drivers_.handoff.reconcile(desired_);
    drivers_.routers.reconcile(desired_);
    drivers_.claims.reconcile(desired_);
    drivers_.routes.reconcile(desired_);
    drivers_.process.reconcile(desired_);
}

// Before and after the running phases, lvsd only reads its lists, keeps its state, withdraws its routes, and ends.
void Loop::reconcile_resting() {
    drivers_.config.reconcile(desired_);
    drivers_.handoff.reconcile(desired_);

    if (!desired_.is_ending()) drivers_.lists.reconcile(desired_);
    if (desired_.is_ending() && !has_stopped_) stop();

    drivers_.routes.reconcile(desired_);
    drivers_.process.reconcile(desired_);
}

void Loop::stop() {
    has_stopped_ = true;
    drivers_.process.stop(desired_);
    drivers_.claims.stop(desired_);

    // The peer or our warden takes over now. The remaining steps are not urgent.
    drivers_.routers.stop(desired_);
    drivers_.routes.stop(desired_);
    drivers_.handoff.stop(desired_);

    drivers_.cluster.stop(desired_);
    drivers_.witness.stop(desired_);
    drivers_.config.stop(desired_);
    drivers_.certificates.stop(desired_);
    drivers_.operators.stop(desired_);

    drivers_.proxy.stop(desired_);
    drivers_.lists.stop(desired_);
    drivers_.checks.stop(desired_);
    drivers_.table.stop(desired_);
    drivers_.clients.stop(desired_);
    drivers_.flows.stop(desired_);
}

void Loop::perform(std::vector<Effect> effects) {
    const auto to_its_driver = [this](auto& effect) {
        offer(effect, drivers_.process, desired_);
        offer(effect, drivers_.operators, desired_);
        offer(effect, drivers_.config, desired_);
        offer(effect, drivers_.cluster, desired_);
        offer(effect, drivers_.checks, desired_);
        offer(effect, drivers_.table, desired_);
        offer(effect, drivers_.clients, desired_);
        offer(effect, drivers_.flows, desired_);
        offer(effect, drivers_.proxy, desired_);
        offer(effect, drivers_.routers, desired_);
        offer(effect, drivers_.witness, desired_);
    };
    for (auto& effect : effects)
        std::visit(to_its_driver, effect);
}

}  // namespace lvs::director
