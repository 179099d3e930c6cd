// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/running_config.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace lvs::director {

RunningConfig::RunningConfig(Time now, const Start& start, engine::Engine& engine, Files& files,
                             const HostMonitor& host, ClusterAgent& cluster, HandoffWriter& handoff, Output& out,
                             DesiredConfig& own)
    : engine_(engine),
      files_(files),
      host_(host),
      cluster_(cluster),
      handoff_(handoff),
      out_(out),
      own_(own),
      path_(start.config_path) {
    own_.written = &engine_.config();
    own_.config = &engine_.config();
    own_.files = &files_;
    own_.warden.set(warden::warden_config_of(*start.config.loaded.config));
    names_.configure(host_names_in(*start.config.loaded.config));

    auto overrides = handoff_->overrides;
    orders_.restore(overrides, handoff_->passed_over);
    read_added_servers();
    engine_.restore(handoff_->services, std::move(overrides), handoff_->owned);
    if (start.has_warden) out_.transitions().restore(handoff_->notified);

    auto choices = handoff_->choices;
    for (auto& known : choices)
        known.is_in_doubt |= !start.has_warden;  // the disk can have any age
    engine_.restore_choices(std::move(choices));
    engine_.defer_choices(now, true, out_.changes());
}

void RunningConfig::commit(Time now, ConfigLoaded& candidate, const LookupAnswers& answers) {
    const bool is_first = reloads() == 0;
    const auto& config = candidate.is_same ? written() : *candidate.loaded.config;
    files_ = std::move(candidate.files);
    cluster_.configure(now);

    if (!is_first) names_.configure(host_names_in(config));  // the first lookups have begun already
    for (const auto& [key, answer] : answers)
        if (answer) on_resolved(now, key, *answer);

    if (candidate.is_same) {
        resolve_if_outdated(now);
    } else {
        cluster_.set_addresses(config);
        written_ = needs_resolution(config) ? candidate.loaded.config : std::nullopt;
        resolve(now, std::move(*candidate.loaded.config), true);
    }

    loaded_.replace(now);
    if (is_first) {
        engine_.resume(now, handoff_->timers, out_.changes());
    } else {
        follow_added_servers();
        handoff_.forget_damage();
    }
}

// ---- resolution -------------------------------------------------------------------------------------------

bool RunningConfig::needs_resolution(const model::Config& config) const {
    return !added_.empty() || std::ranges::any_of(config.services, depends_on_module) || !host_names_in(config).empty();
}

bool RunningConfig::would_use_ipvs(const model::Config& config) const {
    const auto& facts = host_.facts().full_nat;
    return std::ranges::any_of(config.services, [&facts](const model::VirtualService& service) {
        return kind_of(plane_on_host(service, facts.module, facts.abilities)) == model::Planes::ipvs;
    });
}

const std::set<Endpoint>& RunningConfig::proxied() const {
    return reloads() == 0 ? handoff_->proxied : resolution().full_nat.proxied;
}

std::uint64_t RunningConfig::sources() const {
    return names_.generation() + added_values_.generation + (written_ ? host_.network_generation() : 0);
}

std::optional<model::Config> RunningConfig::preview(Time now, const model::Config& config,
                                                    const model::HostAddresses& addresses) const {
    if (!needs_resolution(config)) return std::nullopt;
    auto out = config;
    (void)add_servers(out, added_);
    auto former = former_addresses_;
    former.add_to(out, addresses, now, engine_, true);
    out = with_addresses(std::move(out), addresses);
    (void)resolve_full_nat(out, host_.facts().full_nat, proxied());
    return out;
}

void RunningConfig::resolve(Time now, model::Config config, bool is_reload) {
    Resolution next;
    next.additions = add_servers(config, added_);
    former_addresses_.add_to(config, names_.known(), now, engine_, is_reload);
    config = with_addresses(std::move(config), names_.known(), &next.name_conflicts);
    next.full_nat = resolve_full_nat(config, host_.facts().full_nat, proxied());
    cluster_.set_shares_ports(std::ranges::any_of(config.services, &model::VirtualService::shares_sources));

    if (!engine_.overrides().empty())
        orders_.before_configure(reloads() == 0 ? handoff_->services : engine_.known_services());
    engine_.configure(now, std::move(config), out_.changes());
    out_.transitions().configure(engine_.config());
    orders_.after_configure();
    primaries_.after_configure(now, is_reload);
    choices_.configure(engine_.config());

    // The table waits a step, and by then servers with a new address have their paths.
    if (!next.full_nat.shown.empty()) out_.add(ReadHost{&engine_.config(), engine_.binds_late()});

    next.needs_ipvs = engine_.config().uses(model::Planes::ipvs);
    next.needs_proxy = engine_.config().uses(model::Planes::proxy);
    resolution_.replace(std::move(next));
    resolved_.catch_up(sources());
}

void RunningConfig::resolve_if_outdated(Time now) {
    if (is_outdated()) resolve(now, written());
}

void RunningConfig::update(Time now) {
    if (host_.is_probing()) return;
    if (is_outdated() || former_addresses_.has_needless(now, engine_)) resolve(now, written());
}

void RunningConfig::begin_lookups(Time now) {
    for (auto& key : names_.take_due(now))
        out_.add(LookUp{key});
}

void RunningConfig::on_resolved(Time now, const model::HostKey& key, const runner::CommandEnd& answer) {
    std::vector<events::Event> events;
    names_.on_answer(now, key, answer, events);
    out_.emit(now, std::move(events));
}

// ---- the state that the directors share -------------------------------------------------------------------

void RunningConfig::read_added_servers() {
    const auto& set = cluster_.replica().overrides();
    if (!added_read_.catch_up(set.generation<AddedServer>())) return;

    added_ = set.all<AddedServer>();
    std::vector<AddedServer> values;
    for (const auto& item : added_)
        values.push_back(item.value);
    added_values_.set(std::move(values));
    if (!added_.empty() && !written_) written_ = engine_.config();
}

// A service that has a new name or a new address keeps its added servers, also when the other one changes later.
void RunningConfig::follow_added_servers() {
    for (const auto& [id, added, server, blob] : added_) {
        const auto* service = service_of(engine_.config(), server.target);
        if (service == nullptr) continue;
        auto next = server;
        next.target = ref_of(engine_, {service->name, server.target.server});
        if (next.target.service == server.target.service && next.target.address == server.target.address) continue;
        cluster_.replica().overrides().erase(id);
        cluster_.replica().overrides().add(added, next);
    }
}

// An order may be for a server that the engine is about to get.
void RunningConfig::update_orders(Time now) {
    if (!is_outdated()) out_.emit(now, orders_.update(now));
}

// A server whose name has no address yet is missing from the configuration, and could be the first one.
void RunningConfig::update_choices(Time now, const Observed& observed) {
    const auto& desired = out_.desired();
    primaries_.lift(now, choices_.authorities());
    engine_.defer_choices(now, desired.phase == Phase::preparing && names_.is_waiting_for_address(), out_.changes());
    choices_.update(now, engine_, observed.choices, desired.is_serving(), out_.changes());
    primaries_.depose(now, choices_.authorities());
    out_.emit(now, primaries_.take_events());
    own_.choices.set(choices_.own());
}

// ---- output -----------------------------------------------------------------------------------------------

void RunningConfig::derive() {
    own_.config_generation = reloads();
    own_.written = &written();
    if (!derived_.catch_up(generation())) return;
    // Only the engine's copy shows a service that full NAT leaves to lvsd-proxy.
    const auto warden = warden::warden_config_of(written());
    own_.warden.set(warden ? warden : warden::warden_config_of(engine_.config()));
}

void RunningConfig::record() {
    handoff_.set(&Handoff::passed_over, orders_.passed_over());
    if (reloads() == 0) return;

    const bool has_other_servers = recorded_resolution_.catch_up(resolutions());
    const bool has_other_states = recorded_.catch_up(generation() + engine_.generation());
    const bool stops = out_.desired().phase == Phase::stopping;
    if (has_other_states || stops || handoff_.is_modified()) {
        handoff_.set(&Handoff::overrides, engine_.overrides());
        handoff_.set(&Handoff::choices, choices_.known(engine_));
        const bool needs_services = !handoff_->overrides.empty() || !handoff_->owned.empty() || resolution().needs_ipvs;
        if (has_other_servers || needs_services == handoff_->services.empty())
            handoff_.set(&Handoff::services,
                         needs_services ? engine_.known_services() : std::vector<engine::KnownService>());
    }

    if (has_other_servers) {
        handoff_.set(&Handoff::proxied, resolution().full_nat.proxied);
        handoff_.set(&Handoff::hosts, names_.known());
        handoff_.set(&Handoff::former_addresses, former_addresses_.all());
    }

    // Not at every start of a slow start: that would cost a verdict the whole text of the handoff.
    if (has_other_servers || stops) handoff_.set(&Handoff::timers, engine_.timers());
}

Deadline RunningConfig::deadline() const {
    return earliest({names_.deadline(), choices_.deadline(), if_after(out_.last_step().time, orders_.deadline())});
}

void RunningConfig::describe(Readings& readings) const {
    auto& daemon = readings.daemon;
    readings.resolutions = resolutions();
    daemon.config.path = path_;
    daemon.config.generation = reloads();
    daemon.config.loaded = wall_time_in(readings, loaded_.value);

    for (const auto& failure : names_.failures())
        readings.problems.push_back({status::Cause::lookup, failure});
    for (const auto& conflict : resolution().name_conflicts)
        readings.problems.push_back({status::Cause::name_conflict, conflict});

    std::ranges::copy(resolution().full_nat.notes, std::back_inserter(daemon.notes));
    std::ranges::copy(resolution().additions.notes, std::back_inserter(daemon.notes));
    readings.full_nat = &resolution().full_nat.shown;
    readings.added = &resolution().additions.servers;
}

}  // namespace lvs::director
