// SPDX-License-Identifier: GPL-2.0-or-later
//
// Derives Desired from the facts. A large field is computed again only if one of its sources has changed.
#include <algorithm>
#include <utility>

#include "lvsd/base/messages.hpp"
#include "lvsd/director/director.hpp"
#include "lvsd/director/status/event_of.hpp"
#include "lvsd/model/late_binding.hpp"

namespace lvs::director {
namespace {

model::Config routers_of(const model::Config& config) {
    auto out = with_balancing(config, config.global.track_self_check && !config.services.empty());
    out.global = config.global;
    return out;
}

std::optional<std::vector<std::uint16_t>> helper_ports(const model::Config& config) {
    std::optional<std::vector<std::uint16_t>> out;
    for (const auto& service : config.services) {
        if (service.helper.empty()) continue;
        if (!out) out.emplace();
        for (const auto& address : addresses_of(service))
            out->push_back(address.port);
    }
    return out;
}

void list_special_entries(const engine::Engine& engine, Desired& out) {
    out.vias.clear();
    out.unsynchronised.clear();
    for (auto entry = engine.desired().begin(); out.vias.size() < engine.vias() && entry != engine.desired().end();
         ++entry)
        if (const auto* label = engine.via(entry->first)) {
            out.vias.emplace(entry->first, *label);
            out.unsynchronised.insert(entry->first);
        }
    for (const auto* service : engine.service_list())
        if (service->config->active == model::Active::master)
            out.unsynchronised.insert(service->keys.begin(), service->keys.end());
}

std::vector<ipvs::ClientFilter> client_filters(const engine::Engine& engine) {
    const auto all = engine.service_list();
    const auto filters = [](const engine::ServiceStatus* each) {
        return !each->config->is_proxied() && each->config->proxy.rules.filters_clients();
    };
    std::set<IpAddress> with_all_ports;
    for (const auto* service : all)
        for (const auto& each : filters(service) ? addresses_of(*service->config) : std::vector<Endpoint>())
            if (each.port == 0) with_all_ports.insert(each.address);
    const auto is_beside = [&with_all_ports](const Endpoint& each) { return with_all_ports.contains(each.address); };
    std::vector<ipvs::ClientFilter> out;
    for (const auto* service : all) {
        const auto& config = *service->config;
        if (filters(service) && !service->keys.empty())
            out.push_back({service->keys, config.proxy.rules.allow, config.proxy.rules.deny});
        else if (!with_all_ports.empty() && !config.is_proxied() &&
                 std::ranges::any_of(addresses_of(config), is_beside))
            out.push_back({service->keys});
    }
    return out;
}

// The bytes that clients have sent to announced services. Adds their IPVS entries to `keys`.
std::uint64_t announced_bytes(const engine::Engine& engine, const Observed& observed,
                              std::set<ipvs::ServiceKey>& keys) {
    std::uint64_t bytes = 0;
    for (const auto* service : engine.service_list()) {
        const auto& config = *service->config;
        if (config.announce == model::Announce::never) continue;
        if (config.is_proxied()) bytes += observed.proxy_totals(config.name, proxy::kWholeService).flow.in_bytes;
        if (service->uses_ipvs()) keys.insert(service->keys.begin(), service->keys.end());
    }
    for (const auto& key : keys)
        if (const auto found = observed.table.find(key); found != observed.table.end())
            bytes += found->second.counters.in_bytes;
    return bytes;
}

}  // namespace

void Director::derive(Time now, const Observed& observed) {
    sources_.engine = engine_.generation();
    out_.has_changed |= sources_ != derived_;
    if (desired_.is_running()) derive_from_config();
    desired_.is_reloading = std::ranges::any_of(reloads_, &Reload::is_signal);
    const bool tries = !reloads_.empty() && reloads_.front().stage == Reload::Stage::trying;
    if (tries == desired_.trials.value.empty())
        desired_.trials.replace(tries ? reloads_.front().plan.new_checks : std::vector<engine::CheckWanted>());
    if (desired_.is_serving()) {
        derive_trackers(now, observed);
        derive_exports(now, observed);
        if (sources_.reloads != derived_.reloads || desired_.routers.generation == 0)
            desired_.routers.replace({routers_of(engine_.config()), handoff_->held});
    }
    if (desired_.is_ending() && !desired_.ending.detaches)  // this also withdraws the routes of a former lvsd
        desired_.exports.set({.table = desired_.warden.value.value_or(warden::WardenConfig{}).table});
    if (desired_.phase != Phase::reading) derive_handoff(now, observed);
    derived_ = sources_;
}

void Director::derive_from_config() {
    const auto& config = engine_.config();
    const bool is_reloaded = sources_.reloads != derived_.reloads, has_servers = sources_.servers != derived_.servers;
    if (is_reloaded) {
        desired_.config_generation = sources_.reloads;
        desired_.written = &written();
        desired_.needs_module = has_served_ && asks_for_late_binding(config) && !host_.late.is_known;
    }
    if (is_reloaded || has_servers) {  // only the engine's copy shows a service that full NAT leaves to lvsd-proxy
        const auto warden = warden::warden_config_of(written());
        desired_.warden.set(warden ? warden : warden::warden_config_of(config));
    }
    if (has_servers) {
        desired_.checks.replace(engine_.checks());
        self_check_.configure(config, host_.full_nat.is_stock());
        skipped_.forget_removed(engine_);
        needs_ipvs_ = config.needs_ipvs();
        has_routes_ = std::ranges::any_of(config.services, &model::VirtualService::is_proxied);
        list_special_entries(engine_, desired_);
    }
    if (has_servers || (has_routes_ && sources_.engine != derived_.engine)) {
        const bool binds_late = has_routes_ || !needs_ipvs_ ? engine_.binds_late() : false;
        // Open connections need the table of nftables even after a reload has removed their rules.
        const bool has_table = !full_nat_.source_nat.sources.empty() ||
                               (host_.full_nat.is_stock() && handoff_->sysctls.contains(ipvs::kConntrack));
        desired_.kernel.set(
            {.is_used = needs_ipvs_ || binds_late,
             .sysctls = {.expire_nodest_conn = config.global.expire_nodest_conn,
                         .expire_quiescent_template = config.global.expire_quiescent_template,
                         .sloppy_tcp = announce::adopts_connections(config),
                         .conntrack = has_table},
             .sync_daemons = ipvs::desired_sync(config, binds_late),
             .helper_ports = helper_ports(config),
             .has_persistence =
                 std::ranges::any_of(config.services, [](const auto& each) { return each.persistence.has_value(); }),
             .source_nat = has_table ? std::optional(full_nat_.source_nat) : std::nullopt,
             .client_filters = has_servers ? client_filters(engine_) : desired_.kernel.value.client_filters});
    }
    if (is_reloaded || has_servers || sources_.certificates != derived_.certificates)
        certificate_error_ = tls_.files().error(config);
    if (is_reloaded || sources_.roles != derived_.roles) {
        std::set<std::string> masters;
        for (const auto& router : config.routers)
            if (engine_.is_master(router.name, Family::ipv4)) masters.insert(router.name);
        desired_.masters.set(std::move(masters));
    }
}

// A server whose name has no address yet is missing from the configuration, and could be the first one.
void Director::derive_choices(Time now, const Observed& observed) {
    engine_.defer_choices(now, desired_.phase == Phase::preparing && names_.is_waiting_for_address(), changes_);
    choices_.update(now, engine_, observed.choices, desired_.is_serving(), changes_);
    desired_.choices.set(choices_.own());
}

void Director::derive_closing(Time now, const Observed& observed) {
    const bool is_settled = !out_.patch && observed.is_table_settled;
    if (closing_.take_reset(now, is_settled)) add(ResetSessions{});
    if (auto departures = closing_.take_listing(now, is_settled)) add(ListSessions{*std::move(departures)});
    is_due_ |= out_.patch && closing_.deadline();  // the patch may leave the kernel as it is
}

void Director::derive_proxy(bool has_new_weights) {
    const auto sources = sources_.reloads + sources_.servers + sources_.certificates;
    const bool is_new = proxied_sources_ != sources || has_new_ejections_;
    proxied_sources_ = sources;
    has_new_ejections_ = false;
    // The first value counts even if it is empty: the former lvsd may have left listening sockets.
    const bool has_proxy = has_routes_ || !desired_.proxy.value.empty() || desired_.proxy.generation == 0;
    if (!has_proxy || (!is_new && !has_new_weights)) return;
    const auto changed = engine_.take_changed_pools();
    if (auto pools = is_new ? std::nullopt : update_pools(desired_.proxy.value, changed, outliers_))
        out_.pools = *std::move(pools);
    else
        desired_.proxy.replace(tls_.complete(proxied_services(engine_, tls_.files(), outliers_), engine_.config()));
}

// The servers for IPVS and for lvsd-proxy. After a new configuration they wait for one step. By then the checker has
// reported the health that it knows already, and the sync daemons that would refuse a server have been told to stop.
void Director::derive_table(Time now, const Observed& observed) {
    if (sources_.servers != derived_.servers) {
        is_due_ = true;
        return;
    }
    const bool has_changed = std::exchange(patched_, engine_.generation()) != engine_.generation();
    derive_proxy(has_changed);
    const auto& table = engine_.desired();
    auto keys = engine_.take_dirty();
    keys.merge(closing_.released());
    keys.merge(handoff_.take_released(now));
    engine::Patch patch;
    for (const auto& key : keys) {
        const auto entry = table.find(key);
        if (entry != table.end())
            handoff_.own(now, key);
        else
            handoff_.retire(key);
        if (!handoff_.held_back().contains(key))
            patch.emplace_hint(patch.end(), key, entry == table.end() ? std::nullopt : std::optional(entry->second));
    }
    if (observed.sent != nullptr)
        closing_.hold_back(now, patch, *observed.sent, choices_.keys(), engine_.config().global.check_mark);
    if (handoff_->owned.empty() && !desired_.kernel.value.is_used) return;
    if (!has_changed && patch.empty()) return;
    out_.patch = std::move(patch);
    is_due_ |= desired_.phase == Phase::preparing;
}

// Only the quorum counts: a sorry server is no reason to keep an address. While a service without quorum waits for
// lookups or first checks, its tracker keeps its last result.
void Director::derive_trackers(Time now, const Observed& observed) {
    const auto& proxy = observed.proxy_error.empty() ? certificate_error_ : observed.proxy_error;
    const bool checks_run = !observed.lacks_checker && !skipped_.leave_service_unserved(engine_);
    if (self_check_.update(now, {observed.ipvs_error, checks_run, host_.forwards4, host_.forwards6, proxy})) {
        emit(now, self_check_event(self_check_.why()));
        ++sources_.commands;
    }
    const auto& before = desired_.trackers.value;
    std::map<std::string, model::TrackerResult> results;
    results[kBalancing] = {.good = self_check_.why().empty(), .why = self_check_.why()};
    for (const auto& tracker : engine_.config().trackers) {
        const auto* service = tracker.kind == model::Tracker::Kind::service ? engine_.service(tracker.target) : nullptr;
        if (service == nullptr) continue;
        const auto is_starting = [](const auto& server) { return server.state == engine::ServerState::starting; };
        if (service->has_quorum || !(names_.is_waiting() || std::ranges::any_of(service->servers, is_starting)))
            results[tracker.name] = {.good = service->has_quorum,
                                     .why = service->has_quorum ? "" : "the service has no quorum"};
        else if (const auto last = before.find(tracker.name); last != before.end())
            results.insert(*last);
    }
    desired_.trackers.set(std::move(results));
}

// Routers send traffic as soon as an address is announced. So this begins only when the director serves.
void Director::derive_exports(Time now, const Observed& observed) {
    const bool is_due = announcer_.deadline().value_or(Time::max()) <= now;
    if (sources_ == derived_ && !is_due && desired_.routers.generation != 0) return;
    std::vector<events::Event> events;
    if (announcer_.count_due().value_or(Time::max()) <= now) {
        ReadServices again;  // for the next count
        announcer_.on_traffic(now, announced_bytes(engine_, observed, again.keys), events);
        if (!again.keys.empty()) add(std::move(again));
        is_due_ |= announcer_.membership() != peers::Membership::leaving;
    }
    announcer_.update(now, engine_, self_check_.why().empty(), events);
    emit(now, std::move(events));
    out_.has_changed |= is_due;
    desired_.exports.set(announcer_.exports());
}

// ---- the handoff ------------------------------------------------------------------------------------------

void Director::derive_handoff(Time now, const Observed& observed) {
    if (desired_.is_ending() && observed.is_table_stopped) {
        handoff_.set(&Handoff::owned, observed.owned);
    } else if (!out_.patch && patched_ != 0 && !closing_.is_busy()) {
        handoff_.forget_retired(engine_.desired(),
                                observed.owned);  // the driver knows which ones are no longer desired
    }
    handoff_.set(&Handoff::passed_over, orders_.passed_over());
    if (sources_.reloads != 0 && (sources_ != derived_ || handoff_.is_modified())) {
        handoff_.set(&Handoff::overrides, engine_.overrides());
        handoff_.set(&Handoff::choices, choices_.known(engine_));
        const bool needs_services = !handoff_->overrides.empty() || !handoff_->owned.empty() || needs_ipvs_;
        if (sources_.servers != derived_.servers || needs_services == handoff_->services.empty())
            handoff_.set(&Handoff::services,
                         needs_services ? engine_.known_services() : std::vector<engine::KnownService>());
        if (sources_.reloads != derived_.reloads || handoff_->held.empty() != handoff_->routers.empty())
            handoff_.set(&Handoff::routers, handoff_->held.empty() ? std::vector<model::RouterIdentity>()
                                                                   : identities_of(engine_.config().routers));
        if (sources_.servers != derived_.servers) handoff_.set(&Handoff::hosts, names_.known());
    }
    // Not at every start of a slow start: that would cost a verdict the whole text of the handoff.
    if (sources_.servers != derived_.servers || (desired_.phase == Phase::stopping && sources_.reloads != 0))
        handoff_.set(&Handoff::timers, engine_.timers());
    if (sources_.reloads != 0) handoff_.set(&Handoff::filters_clients, !desired_.kernel.value.client_filters.empty());
    handoff_.set(&Handoff::sync_daemons, observed.sync_daemons);
    handoff_.set(&Handoff::sysctls, observed.sysctls);
    handoff_.set(&Handoff::proxies, observed.proxies);
    handoff_.update(now, effects());
}

}  // namespace lvs::director
