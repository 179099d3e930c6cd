// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/table/table_writer.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "lvsd/balancing/engine/convert.hpp"
#include "lvsd/balancing/table/port_sets.hpp"
#include "lvsd/config/model/late_binding.hpp"

namespace lvs::director {
namespace {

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

void list_special_entries(const engine::Engine& engine, DesiredTable& out) {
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
        return each->config->runs_on(model::Planes::ipvs) && each->config->proxy.rules.filters_clients();
    };

    std::set<IpAddress> with_all_ports;
    for (const auto* service : all)
        for (const auto& each : filters(service) ? addresses_of(*service->config) : std::vector<Endpoint>())
            if (each.port == 0) with_all_ports.insert(each.address);

    const auto is_beside = [&with_all_ports](const Endpoint& each) { return with_all_ports.contains(each.address); };

    std::vector<ipvs::ClientFilter> result;
    for (const auto* service : all) {
        const auto& config = *service->config;
        const auto keys = service->configured_keys();
        if (filters(service))
            result.push_back(
                {engine::service_matches(config, keys), config.proxy.rules.allow, config.proxy.rules.deny});
        else if (!with_all_ports.empty() && config.runs_on(model::Planes::ipvs) &&
                 std::ranges::any_of(addresses_of(config), is_beside))
            result.push_back({engine::service_matches(config, keys)});
    }
    return result;
}

PortsByService scattered_ports(const engine::Engine& engine) {
    PortsByService ports;
    for (const auto* service : engine.service_list())
        if (!service->scattered_ports.empty()) ports.emplace(service->config->name, service->scattered_ports);
    return ports;
}

}  // namespace

TableWriter::TableWriter(RunningConfig& config, const HostMonitor& host, const Lifecycle& lifecycle,
                         HandoffWriter& handoff, Output& out, DesiredTable& own)
    : config_(config), host_(host), lifecycle_(lifecycle), handoff_(handoff), out_(out), own_(own) {
    own_.table = &engine_.desired();
}

// ---- patches ----------------------------------------------------------------------------------------------

void TableWriter::update(Time now, const Observed& observed, const std::set<IpAddress>& expiring) {
    const bool has_other_states = patched_.catch_up(engine_.generation());
    const auto keys = take_changed_keys(now, expiring);
    update_ownership(now, keys);
    auto patch = patch_of(keys);
    if (observed.sent != nullptr)
        closing_.hold_back(now, patch, *observed.sent, config_.choices().keys(), engine_.config().global.check_mark);
    if (has_table() && (has_other_states || !patch.empty())) out_.set_patch(std::move(patch));

    // A starting director fetches all connections anyway, once it has its table.
    const bool has_reentry = reentries_.catch_up(engine_.reentries());
    if (has_reentry && desired_.phase >= Phase::catching_up) out_.add(FetchConnections{});
}

std::set<ipvs::ServiceKey> TableWriter::take_changed_keys(Time now, const std::set<IpAddress>& expiring) {
    auto keys = engine_.take_dirty();

    auto fenced = expiring.empty() ? std::set<ipvs::ServiceKey>() : config_.choices().keys();
    std::erase_if(fenced, [&expiring](const ipvs::ServiceKey& key) {  // a firewall mark can stand for any address
        const auto* service = std::get_if<ipvs::AddressKey>(&key);
        return service != nullptr && !expiring.contains(service->address.address);
    });
    std::ranges::set_symmetric_difference(fenced, fenced_, std::inserter(keys, keys.end()));
    fenced_ = std::move(fenced);

    keys.merge(closing_.released());
    keys.merge(handoff_.take_released(now));
    return keys;
}

void TableWriter::update_ownership(Time now, const std::set<ipvs::ServiceKey>& keys) {
    for (const auto& key : keys) {
        if (engine_.desired().contains(key))
            handoff_.own(now, key);
        else
            handoff_.retire(key);
    }
}

engine::Patch TableWriter::patch_of(const std::set<ipvs::ServiceKey>& keys) const {
    const auto& table = engine_.desired();
    engine::Patch patch;
    for (const auto& key : keys) {
        const auto entry = table.find(key);
        if (!handoff_.held_back().contains(key))
            patch.emplace_hint(patch.end(), key, entry == table.end() ? std::nullopt : std::optional(entry->second));
    }

    for (const auto& key : fenced_)
        if (const auto entry = patch.find(key); entry != patch.end() && entry->second) entry->second->dests.clear();
    return patch;
}

void TableWriter::close_sessions(Time now, const Observed& observed) {
    const bool is_settled = !out_.has_patch() && observed.is_table_settled;
    if (closing_.take_reset(now, is_settled)) out_.add(ResetSessions{});
    if (auto departures = closing_.take_listing(now, is_settled)) out_.add(ListSessions{*std::move(departures)});
}

bool TableWriter::is_written(const Observed& observed) const {
    if (patched_.is_behind(engine_.generation())) return false;
    if (!has_table() || !observed.ipvs_error.empty()) return true;
    return !out_.has_patch() && handoff_.held_back().empty() && observed.is_table_settled;
}

// A patch may leave the kernel as it is, and then no driver reports that the table has settled.
Deadline TableWriter::deadline() const {
    const bool awaits_kernel = desired_.phase == Phase::preparing || closing_.deadline();
    if (awaits_kernel && out_.last_step().had_patch) return kAtOnce;
    return closing_.deadline();
}

// ---- settings ---------------------------------------------------------------------------------------------

void TableWriter::derive() {
    if (reload_.catch_up(config_.reloads()))
        own_.needs_module =
            lifecycle_.has_served() && asks_for_late_binding(engine_.config()) && !host_.facts().late.is_known;

    const bool has_other_servers = resolution_.catch_up(config_.resolutions());
    const bool has_other_states = derived_.catch_up(engine_.generation());
    if (special_entries_.catch_up(config_.resolutions() + engine_.via_generation()))
        list_special_entries(engine_, own_);
    if (has_other_servers) client_filters_ = client_filters(engine_);

    const bool follows_states = config_.resolution().needs_proxy || config_.resolution().has_port_marks;
    if (has_other_servers || (has_other_states && follows_states)) derive_settings();
}

void TableWriter::derive_settings() {
    const auto& config = engine_.config();
    const auto& resolution = config_.resolution();
    const auto& source_nat = resolution.full_nat.source_nat;
    const bool binds_late = (resolution.needs_proxy || !resolution.needs_ipvs) && engine_.binds_late();
    // Open connections need the table of nftables even after a reload has removed their rules.
    const bool uses_nftables = !source_nat.sources.empty() ||
                               (host_.facts().full_nat.is_stock() && handoff_->sysctls.contains(ipvs::kConntrack));

    const auto scattered = resolution.has_port_marks ? scattered_ports(engine_) : PortsByService();

    const std::tuple sources{config_.resolutions(), binds_late, uses_nftables, scattered};
    if (sources == settings_sources_) return;
    settings_sources_ = sources;

    const auto is_persistent = [](const auto& each) { return each.persistence.has_value(); };
    own_.kernel.set({.is_used = resolution.needs_ipvs || binds_late,
                     .sysctls = {.expire_nodest_conn = config.global.expire_nodest_conn,
                                 .expire_quiescent_template = config.global.expire_quiescent_template,
                                 .sloppy_tcp = announce::adopts_connections(config),
                                 .conntrack = uses_nftables},
                     .sync_daemons = ipvs::desired_sync(config, binds_late),
                     .helper_ports = helper_ports(config),
                     .has_persistence = std::ranges::any_of(config.services, is_persistent),
                     .has_lasting_flows = std::ranges::any_of(config.services, model::has_lasting_flows),
                     .source_nat = uses_nftables ? std::optional(source_nat) : std::nullopt,
                     .client_filters = client_filters_,
                     .port_marks = port_marks_of(config, scattered)});
}

// ---- handoff and status -----------------------------------------------------------------------------------

void TableWriter::record(const Observed& observed) {
    const bool has_driver_all_patches = patched_.has_seen_any() && !out_.has_patch() && !closing_.is_busy();
    if (desired_.is_ending() && observed.is_table_stopped)
        handoff_.set(&Handoff::owned, observed.owned);
    else if (has_driver_all_patches)
        handoff_.forget_retired(engine_.desired(), observed.owned);
    if (config_.reloads() != 0) handoff_.set(&Handoff::filters_clients, !client_filters_.empty());
    if (config_.reloads() != 0) handoff_.set(&Handoff::marks_ports, !own_.kernel.value.port_marks.sets.empty());
    handoff_.set(&Handoff::sync_daemons, observed.sync_daemons);
    handoff_.set(&Handoff::sysctls, observed.sysctls);
}

void TableWriter::describe(Readings& readings) const {
    if (own_.kernel.value.is_used) return;
    auto& shown = readings.daemon.ipvs;
    if (readings.lacks_ipvs) shown.last_error.clear();  // then the former services are gone, too
    shown.available = !engine_.config().services.empty();
    if (shown.available) shown.counted = readings.taken;  // the counts of lvsd-proxy are always fresh
}

}  // namespace lvs::director
