// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/routers/io/router_driver.hpp"

#include <fmt/format.h>
#include <algorithm>
#include "lvsd/base/io/init.hpp"
#include "lvsd/base/io/route.hpp"
#include "lvsd/base/overloaded.hpp"
#include "lvsd/failover/trackers/self_check.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"
#include "lvsd/status/snapshot/event_of.hpp"

namespace lvs::director {

namespace {

// Answers a trial. The VRRP thread watches the interfaces of the trackers that are in force.
model::TrackerResult try_interface(const model::Tracker& tracker) {
    const auto& name = tracker.target;
    const auto link = preflight::read_link_state(name);
    if (link.index == 0) return {false, fmt::format("interface {} does not exist", name)};
    if (!link.has_carrier) return {false, fmt::format("interface {} is down", name)};
    if (!tracker.address) return {true};

    // A tracker without a name stands for a router, which needs an address to send from.
    const auto& wanted = *tracker.address;
    const bool takes_any = tracker.name.empty() && wanted.is_unspecified();
    const auto fits = [&](const IpAddress& own) {
        if (!takes_any) return own == wanted;
        return own.family() == wanted.family() && (own.family() == Family::ipv4 || own.is_link_local());
    };
    for (const auto& [prefix, interface] : preflight::read_addresses())
        if (interface == name && fits(prefix.address)) return {true};

    if (takes_any)
        return {false, fmt::format("interface {} has no {} address to send from", name, to_string(wanted.family()))};
    return {false, fmt::format("interface {} does not have {}", name, to_string(wanted))};
}

}  // namespace

RouterDriver::RouterDriver(asio::io_context& loop, warden::HandoffStore& store, ReadMembers read_members,
                           const LoopCallbacks& callbacks)
    : store_(store),
      read_members_(std::move(read_members)),
      callbacks_(callbacks),
      events_(loop),
      neighbors_(loop),
      conflicts_(loop, callbacks.emit, [this](const std::string& router) { send_garp(router); }),
      prober_(loop, callbacks.handle) {}

Result<void> RouterDriver::start(const model::Config& config) {
    if (store_.is_pending()) return {};
    if (!config.routers.empty()) return start_thread();

    (void)vrrp::clear_leftovers();  // from an earlier lvsd; does nothing while another lvsd runs
    return {};
}

Result<void> RouterDriver::start_thread() {
    vrrp_.emplace(
        vrrp::VrrpServiceOptions{.roles = &store_.roles(), .heartbeat = &heartbeat_, .is_supervised = has_init()});
    if (auto started = vrrp_->start(); !started) {
        vrrp_.reset();
        return fail_in("start the virtual routers", started.error());
    }
    set_grantee(&*vrrp_);

    if (auto watched = events_.borrow(vrrp_->event_fd()); !watched) return watched;
    watch_events();
    return {};
}

void RouterDriver::stop(const Desired& desired) {
    if (!desired.ending.detaches) store_.end_lease();

    set_grantee(nullptr);
    if (vrrp_) {
        if (desired.ending.detaches)
            vrrp_->detach();  // the addresses stay for the warden
        else
            vrrp_->stop();

        for (const auto& event : vrrp_->drain())
            callbacks_.handle(event);
    }

    events_.close();
    prober_.reconcile({});
}

// ---- desired values ---------------------------------------------------------------------------------------

void RouterDriver::reconcile(const Desired& desired) {
    if (applied_.is_due(desired.grants)) set_wardens_grants(desired.grants.value);
    if (applied_.is_due(desired.config_generation)) configure(*desired.config);
    if (applied_.is_due(desired.masters)) conflicts_.set_masters(desired.masters.value);

    if (applied_.is_due(desired.interface_trials)) {
        for (const auto& [id, tracker] : desired.interface_trials.value) {
            const auto result = try_interface(tracker);
            callbacks_.handle(TrialRun{id, {result.good, result.why}});
        }
    }

    if (desired.is_serving()) reconcile_serving(desired);
}

void RouterDriver::reconcile_serving(const Desired& desired) {
    const bool has_new_results = applied_.is_due(desired.trackers);
    if (applied_.is_due(desired.routers))
        reconcile_routers(desired.routers.value, desired.trackers.value);
    else if (has_new_results)
        set_tracker_results(desired.routers.value, desired.trackers.value);

    if (applied_.is_due(desired.probes)) prober_.reconcile(desired.probes.value);
    if (applied_.is_due(desired.vetoes)) set_vetoes(desired.vetoes.value);
    set_members(read_members_());
}

void RouterDriver::configure(const model::Config& config) {
    unassigned_.configure(config);
    conflicts_.configure(config);

    has_witness_ = config.cluster.witness.has_value();
    if (!has_witness_) store_.set_grants(std::nullopt);
    read_grant_request();
}

void RouterDriver::reconcile_routers(const RouterSettings& settings, const TrackerResults& results) {
    // Both calls end the former warden, if there is one. Only after take_over() can its routers resume their roles.
    const bool has_former_warden = store_.is_pending();
    if (settings.config.routers.empty())
        store_.end_lease();
    else
        store_.take_over();

    last_apply_ = apply(settings, results);
    if (!last_apply_) callbacks_.emit(router_problem(last_apply_.error()));

    reads_situations_ = false;
    read_grant_request();
    if (has_former_warden) read_roles();
}

Result<void> RouterDriver::apply(const RouterSettings& settings, const TrackerResults& results) {
    const auto& config = settings.config;
    if (!vrrp_ && config.routers.empty()) return {};
    if (!vrrp_)
        if (auto started = start_thread(); !started) return started;

    neighbors_.configure(config.routers);
    detect_module(config.global.restart_lease);
    vrrp_->set_garp_rate(config.global.garp_rate, config.global.garp_burst);
    if (auto applied = vrrp_->apply(config, settings.held, {{kBalancing, results.at(kBalancing).good}}); !applied)
        return applied;

    has_applied_ = true;
    members_.clear();  // a new router has none
    set_tracker_results(settings, results);
    return {};
}

void RouterDriver::set_tracker_results(const RouterSettings& settings, const TrackerResults& results) {
    if (!vrrp_) return;

    for (const auto& tracker : settings.config.trackers) {
        const auto found = results.find(tracker.name);
        if (found == results.end()) continue;

        const auto& result = found->second;
        vrrp_->set_tracker(tracker.name, result.good);
        if (tracker.name == kBalancing) continue;

        // A tracker that starts as up has no event.
        auto& was_good = was_good_.try_emplace(tracker.name, !tracker.invert).first->second;
        if (was_good != result.good) callbacks_.emit(event_of(tracker, result));
        was_good = result.good;
    }
}

void RouterDriver::set_grants(const std::optional<model::Grants>& grants) {
    const std::lock_guard lock(grants_mutex_);
    grants_ = grants;
    if (grantee_ != nullptr) grantee_->set_grants(grants);
}

std::optional<model::GrantRequest> RouterDriver::grant_request() {
    const std::lock_guard lock(grants_mutex_);
    if (grantee_ == nullptr || !has_applied_) return std::nullopt;
    return grantee_->grant_request();
}

void RouterDriver::set_grantee(vrrp::VrrpService* service) {
    const std::lock_guard lock(grants_mutex_);
    grantee_ = service;
    if (grantee_ != nullptr && grants_) grantee_->set_grants(grants_);
}

void RouterDriver::set_wardens_grants(const std::optional<model::Grants>& grants) {
    store_.set_grants(grants);
    if (store_.is_pending()) read_grant_request();  // the warden reports no change
}

void RouterDriver::set_vetoes(const std::map<std::string, vrrp::Veto>& vetoes) {
    if (vrrp_) vrrp_->set_vetoes(vetoes);
    if (reads_situations_) return;

    reads_situations_ = true;
    read_situations();
}

void RouterDriver::set_members(const std::vector<model::AdvertMember>& members) {
    if (!vrrp_ || members == members_) return;

    members_ = members;
    vrrp_->set_members(members);
    read_situations();
}

// ---- effects ----------------------------------------------------------------------------------------------

void RouterDriver::perform(RouterEffect effect, const Desired&) {
    std::visit(Overloaded{[this](const RouterCommand& each) { command(each); },
                          [this](const SendGarp& garp) { send_garp(garp.router); }},
               effect);
}

void RouterDriver::command(const RouterCommand& command) {
    using enum RouterCommand::Action;
    if (!vrrp_) return;

    if (command.action == hold) vrrp_->hold(command.router);
    if (command.action == release) vrrp_->release(command.router);
    if (command.action == failover) vrrp_->failover(command.router);
    if (command.action == yield) vrrp_->yield(command.router);
    if (command.action == take_over) vrrp_->take_over(command.router);
}

void RouterDriver::send_garp(const std::string& router) {
    if (vrrp_) vrrp_->send_garp(router);
}

// ---- reports ----------------------------------------------------------------------------------------------

// The thread also wakes us without an event, whenever its snapshot may have changed.
void RouterDriver::watch_events() {
    events_.await_readable([this] {
        for (const auto& event : vrrp_->drain()) {
            neighbors_.on_event(event);
            callbacks_.handle(event);
        }

        read_situations();
        read_grant_request();
        callbacks_.on_change();

        check_for_lost_events();
        watch_events();
    });
}

void RouterDriver::check_for_lost_events() {
    const auto lost = vrrp_->events_lost() - events_lost_;
    if (lost == 0) return;

    events_lost_ += lost;
    callbacks_.emit(router_problem({std::make_error_code(std::errc::no_buffer_space),
                                    fmt::format("{} events were lost, reading who is master", lost)}));
    read_roles();
}

std::optional<vrrp::Snapshot> RouterDriver::read_routers() const {
    if (!vrrp_) return std::nullopt;
    return vrrp_->snapshot();
}

void RouterDriver::read_roles() {
    if (!vrrp_) return;

    const auto snapshot = vrrp_->snapshot();
    for (const auto& router : snapshot.routers)
        callbacks_.handle(RoleRead{router.name, router.family, router.state == vrrp::State::master});
}

void RouterDriver::read_situations() {
    if (!reads_situations_ || !vrrp_) return;

    const auto snapshot = vrrp_->snapshot();
    RoutersRead read;
    for (const auto& router : snapshot.routers) {
        const bool is_one_way = router.multicast == model::Multicast::dropped && !router.sends_copies;
        read.routers[{router.name, router.family}] = {router.situation, is_one_way};
    }
    callbacks_.handle(std::move(read));
}

// Tells the witness which addresses the routers hold or want.
void RouterDriver::read_grant_request() {
    if (!has_witness_) return;

    if (store_.is_pending())
        callbacks_.handle(store_.grant_request());
    else
        callbacks_.handle(vrrp_ ? vrrp_->grant_request() : model::GrantRequest());
}

void RouterDriver::poll() {
    if (unassigned_.poll(is_local_address)) callbacks_.on_change();
}

void RouterDriver::add_problems(status::Problems& problems) const {
    if (!last_apply_) problems.push_back({status::Cause::routers_not_running, to_string(last_apply_.error())});
    add_error(problems, status::Cause::address_conflict, conflicts_.failure());
}

}  // namespace lvs::director
