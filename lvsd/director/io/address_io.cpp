// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/address_io.hpp"

#include <fmt/core.h>

#include <utility>

#include "lvsd/base/io/route.hpp"
#include "lvsd/director/status/event_of.hpp"

namespace lvs::director {

AddressIo::AddressIo(asio::io_context& loop, runner::Runner& runner, warden::HandoffStore& store,
                     const LoopCallbacks& callbacks)
    : store_(store),
      callbacks_(callbacks),
      routers_(loop, {.on_event = callbacks.handle,
                      .on_events_lost = [this](std::uint64_t count) { on_events_lost(count); },
                      .on_tracker = [this](const auto& tracker,
                                           const auto& result) { callbacks_.emit(event_of(tracker, result)); },
                      .on_change = [this] { on_routers_changed(); },
                      .on_trial = callbacks.handle}),
      conflicts_(loop, callbacks.emit, [this](const std::string& router) { routers_.send_garp(router); }),
      exports_(loop, callbacks.emit),
      prober_(loop, callbacks.handle),
      claims_(runner, callbacks.handle) {}

Result<void> AddressIo::start(const model::Config& config) {
    if (store_.is_pending()) return {};
    if (!config.routers.empty()) return routers_.start(store_.roles());
    (void)vrrp::clear_leftovers();  // from an earlier lvsd; does nothing while another lvsd runs
    return {};
}

void AddressIo::configure_addresses(const model::Config& config) {
    unassigned_.configure(config);
    conflicts_.configure(config);
    has_witness_ = config.cluster.witness.has_value();
    if (!has_witness_) store_.set_grants(std::nullopt);
    read_demand();
}

void AddressIo::set_grants(const std::optional<model::Grants>& grants) {
    routers_.set_grants(grants);
    store_.set_grants(grants);
    if (store_.is_pending()) read_demand();  // the warden reports no change
}

void AddressIo::read_demand() {
    if (!has_witness_) return;
    if (store_.is_pending()) return callbacks_.handle(store_.demand());
    callbacks_.handle(routers_run() ? routers_.service()->demand() : model::Demand());
}

void AddressIo::reconcile_routers(const DesiredRouters& desired, const TrackerResults& results) {
    const bool needs_start = !desired.config.routers.empty() && !routers_run();
    applied_ = needs_start ? routers_.start(store_.roles()) : Result<void>();
    if (applied_) applied_ = routers_.reconcile(desired, results);
    if (!applied_) callbacks_.emit(router_problem(applied_.error()));
    reads_situations_ = false;
    read_demand();
}

void AddressIo::set_vetoes(const std::map<std::string, vrrp::Veto>& vetoes) {
    routers_.set_vetoes(vetoes);
    if (!std::exchange(reads_situations_, true)) read_situations();
}

void AddressIo::set_advert_members(const std::vector<model::AdvertMember>& members) {
    if (routers_.set_members(members)) read_situations();
}

void AddressIo::on_routers_changed() {
    read_situations();
    read_demand();
    callbacks_.on_change();
}

void AddressIo::read_situations() {
    if (!reads_situations_ || !routers_run()) return;
    const auto found = routers_.service()->snapshot();
    RoutersRead read;
    for (const auto& router : found.routers) {
        const bool is_one_way = router.multicast == model::Multicast::dropped && !router.sends_copies;
        read.routers[{router.name, router.family}] = {router.situation, is_one_way};
    }
    callbacks_.handle(std::move(read));
}

void AddressIo::stop_routers() {
    routers_.stop();
    claims_.stop();
    prober_.reconcile({});
}

std::optional<vrrp::Snapshot> AddressIo::read_routers() const {
    if (!routers_run()) return std::nullopt;
    return routers_.service()->snapshot();
}

void AddressIo::read_roles() {
    const auto found = read_routers();
    if (!found) return;
    for (const auto& router : found->routers)
        callbacks_.handle(RoleRead{router.name, router.family, router.state == vrrp::State::master});
}

void AddressIo::on_events_lost(std::uint64_t count) {
    callbacks_.emit(router_problem({std::make_error_code(std::errc::no_buffer_space),
                                    fmt::format("{} events were lost, reading who is master", count)}));
    read_roles();
}

void AddressIo::detach_addresses() {
    routers_.detach();
    exports_.stop();
}

void AddressIo::poll() {
    if (unassigned_.poll(is_local_address)) callbacks_.on_change();
}

void AddressIo::add_problems(status::Problems& out) const {
    using status::Cause;
    if (!applied_) out.push_back({Cause::routers_not_running, to_string(applied_.error())});
    add_error(out, Cause::address_conflict, conflicts_.failure());
    add_error(out, Cause::announce, exports_.failure());
}

void AddressIo::add_readings(Readings& out) const {
    out.export_failure = exports_.failure();
    out.unassigned_address = &unassigned_;
}

}  // namespace lvs::director
