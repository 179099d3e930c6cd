// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/running_config.hpp"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "lvsd/status/snapshot/event_of.hpp"

namespace lvs::director {
namespace {

model::ListContents contents_of(const ListAnswers& answers) {
    model::ListContents contents;
    for (const auto& [list, answer] : answers)
        if (answer.servers) contents.emplace(list, *answer.servers);
    return contents;
}

// All that the rest of the director derives from the servers of a service, beside their addresses and weights.
auto kinds_of_servers(const model::VirtualService& service) {
    std::set<std::tuple<model::Forward, Family, bool, bool, bool, bool>> kinds;
    for (const auto& server : service.servers) {
        const auto& address = server.address.address;
        kinds.emplace(server.forward, address.family(), address.is_loopback(), server.checks.empty(),
                      server.upper_threshold != 0, server.follows_port);
    }
    return kinds;
}

bool has_port_mark(const model::VirtualService& service) {
    return service.port_set.mark.has_value();
}

bool has_same_shape(const model::VirtualService& a, const model::VirtualService& b) {
    return a.plane == b.plane && a.shares_sources == b.shares_sources && a.port_set == b.port_set &&
           a.sorry_server.has_value() == b.sorry_server.has_value() && kinds_of_servers(a) == kinds_of_servers(b);
}

}  // namespace

RunningConfig::RunningConfig(Time now, const Start& start, engine::Engine& engine, Files& files, HostMonitor& host,
                             ServerLists& lists, ClusterAgent& cluster, HandoffWriter& handoff, Output& out,
                             DesiredConfig& own)
    : engine_(engine),
      files_(files),
      host_(host),
      lists_(lists),
      cluster_(cluster),
      handoff_(handoff),
      out_(out),
      own_(own),
      path_(start.config_path),
      memberships_(lists, engine, start.has_warden ? handoff->departed : std::vector<DepartedServer>()) {
    own_.written = &engine_.config();
    own_.config = &engine_.config();
    own_.files = &files_;
    own_.warden.set(warden::warden_config_of(*start.config.loaded.config));
    lists_.configure(now, *start.config.loaded.config);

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

void RunningConfig::commit(Time now, ConfigLoaded& candidate, const ListAnswers& answers) {
    const bool is_first = reloads() == 0;
    const auto& config = candidate.is_same ? written() : *candidate.loaded.config;
    files_ = std::move(candidate.files);
    cluster_.configure(now);

    if (!is_first) lists_.configure(now, config);  // the first requests are under way
    for (const auto& [list, answer] : answers)
        lists_.on_answer(now, answer);

    if (candidate.is_same) {
        update(now);
    } else {
        const auto before = is_first ? handoff_->services : engine_.known_services();
        for (const auto& service : config.services)
            removed_services_.erase(service.name);
        end_own_lists(now);

        cluster_.set_addresses(config);
        written_ = needs_resolution(config) ? candidate.loaded.config : std::nullopt;
        resolve(now, std::move(*candidate.loaded.config), true);
        removed_services_ = follow_services(cluster_.replica().overrides(), engine_, before);
        read_added_servers();
    }

    loaded_.replace(now);
    if (is_first)
        engine_.resume(now, handoff_->timers, out_.changes());
    else
        handoff_.forget_damage();
}

// ---- resolution -------------------------------------------------------------------------------------------

bool RunningConfig::needs_resolution(const model::Config& config) const {
    return !added_.empty() || std::ranges::any_of(config.services, depends_on_module) ||
           std::ranges::any_of(config.services, model::has_lists);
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

std::optional<model::Config> RunningConfig::preview(Time now, const model::Config& config,
                                                    const ListAnswers& answers) const {
    if (!needs_resolution(config)) return std::nullopt;

    auto resolved = config;
    memberships_.preview(now, resolved, added_lists(config, added_), contents_of(answers));
    (void)resolve_full_nat(resolved, host_.facts().full_nat, host_.paths(), proxied());
    return resolved;
}

void RunningConfig::resolve(Time now, model::Config config, bool is_reload) {
    (void)lists_.take_changed();
    (void)host_.take_rerouted();
    outdated_.clear();

    Resolution next;
    memberships_.configure(now, config, added_lists(config, added_));
    next.full_nat = resolve_full_nat(config, host_.facts().full_nat, host_.paths(), proxied());
    cluster_.set_shares_ports(std::ranges::any_of(config.services, &model::VirtualService::shares_sources));

    if (!engine_.overrides().empty())
        orders_.before_configure(reloads() == 0 ? handoff_->services : engine_.known_services());
    engine_.configure(now, std::move(config), out_.changes());
    out_.transitions().configure(engine_.config());
    follow_servers_with_orders(now);
    primaries_.after_configure(now, is_reload);
    served_.after_configure();
    choices_.configure(engine_.config());

    // The table waits a step, and by then servers with a new address have their paths.
    host_.read_missing_paths(full_nat_servers(engine_.config()));

    next.needs_ipvs = engine_.config().uses(model::Planes::ipvs);
    next.needs_proxy = engine_.config().uses(model::Planes::proxy);
    next.has_port_marks = std::ranges::any_of(engine_.config().services, has_port_mark);
    resolution_.replace(std::move(next));
    resolved_.catch_up(host_generation());
    own_.resolutions = resolutions();
    own_.servers.reset(engine_.config().services.size());
}

// Returns false, and leaves the engine as it is, if the change shows outside of the service.
bool RunningConfig::resolve_service(Time now, const std::string& name) {
    const auto position = engine_.service_position(name);
    const auto& running = engine_.config().services[position];

    auto service = written().services[position];
    memberships_.update(now, service, written().providers);
    const auto full_nat = resolve_full_nat(service, engine_.config(), host_.facts().full_nat, host_.paths(), proxied());

    // With the kernel's module, nftables has one set of rules for all services.
    if (!has_share(resolution().full_nat, full_nat, service) || !has_same_shape(running, service)) return false;
    if (service == running) return true;

    if (!engine_.overrides().empty()) orders_.before_configure({{{name, engine_.service(name)->keys}}});
    engine_.set_servers(now, std::move(service), out_.changes());
    out_.transitions().configure(running);
    follow_servers_with_orders(now);
    if (running.select == model::Select::one) primaries_.after_configure(now, false);

    host_.read_missing_paths(full_nat_servers(running));
    forget_timers(*engine_.service(name));
    own_.servers.note_change(position);
    return true;
}

void RunningConfig::follow_servers_with_orders(Time now) {
    const auto listed = [this](const std::string& service) {
        return lists_.last_change(written().services[engine_.service_position(service)]);
    };
    out_.emit(now, orders_.end_orders_for_former_servers(listed));
    orders_.after_configure();
}

void RunningConfig::find_outdated(Time now) {
    outdated_.merge(memberships_.take_unsettled(now));
    for (const auto& list : lists_.take_changed())
        outdated_.merge(memberships_.users_of(list));

    const auto rerouted = host_.take_rerouted();
    if (rerouted.empty()) return;

    const auto is_rerouted = [&rerouted](const model::RealServer& each) {
        return rerouted.contains(each.address.address);
    };
    for (const auto& service : engine_.config().services)
        if (std::ranges::any_of(service.servers, is_rerouted) ||
            (service.sorry_server && is_rerouted(*service.sorry_server)))
            outdated_.insert(service.name);
}

bool RunningConfig::is_outdated() const {
    return !outdated_.empty() || resolved_.is_behind(host_generation());
}

void RunningConfig::update(Time now) {
    if (!removed_services_.empty() && is_firm()) end_own_lists(now);
    find_outdated(now);
    if (host_.is_probing()) return;

    bool needs_whole = resolved_.is_behind(host_generation());
    for (const auto& name : std::exchange(outdated_, {}))
        needs_whole = needs_whole || !resolve_service(now, name);
    if (needs_whole) resolve(now, written());

    if (out_.desired().phase != Phase::preparing && cluster_.has_caught_up(now)) memberships_.set_up_to_date();
}

std::vector<const engine::ServiceStatus*> RunningConfig::take_updated_services(LastSeen& reader) const {
    std::vector<const engine::ServiceStatus*> services;
    for (const auto position : own_.servers.take_changed(reader))
        services.push_back(engine_.service(engine_.config().services[position].name));
    return services;
}

// ---- the state that the directors share -------------------------------------------------------------------

void RunningConfig::read_added_servers() {
    const auto& set = cluster_.replica().overrides();
    if (!added_read_.catch_up(set.generation<AddedServer>())) return;

    added_ = set.all<AddedServer>();
    if (reloads() == 0) return;

    if (!added_.empty() && !written_) written_ = engine_.config();
    outdated_.merge(memberships_.set_added(added_lists(written(), added_)));
}

// Returns false while a lapse or a failed rollout can bring the former configuration back.
bool RunningConfig::is_firm() const {
    const auto* head = cluster_.history().firm_head();
    return head == nullptr || head->files->hash == files_.bundle->hash;
}

void RunningConfig::end_own_lists(Time now) {
    if (removed_services_.empty()) return;

    for (const auto& server : erase_own_lists(cluster_.replica().overrides(), std::exchange(removed_services_, {})))
        out_.emit(now, override_event(server, "remove", "its service is gone"));
    read_added_servers();
}

// An order may be for a server that the engine is about to get.
void RunningConfig::update_orders(Time now) {
    if (!is_outdated()) out_.emit(now, orders_.update(now));
}

// The servers of a list that is still unknown are missing from the configuration, and one could be the first.
void RunningConfig::update_choices(Time now, const Observed& observed) {
    const auto& desired = out_.desired();
    primaries_.lift(now, choices_.authorities());
    engine_.defer_choices(now, desired.phase == Phase::preparing && lists_.is_waiting(), out_.changes());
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
    handoff_.set(&Handoff::rivals, primaries_.rivals());
    if (reloads() == 0) return;

    const bool has_other_servers = recorded_resolution_.catch_up(resolutions());
    const bool has_other_states = recorded_.catch_up(generation() + engine_.generation());
    const bool stops = out_.desired().phase == Phase::stopping;
    if (has_other_states || stops || handoff_.is_modified()) {
        handoff_.set(&Handoff::overrides, engine_.overrides());
        handoff_.set(&Handoff::choices, choices_.known(engine_));
        const bool needs_services =
            !handoff_->overrides.empty() || !handoff_->owned.empty() || resolution().needs_ipvs || !added_.empty();
        if (has_other_servers || needs_services == handoff_->services.empty())
            handoff_.set(&Handoff::services,
                         needs_services ? engine_.known_services() : std::vector<engine::KnownService>());
    }

    if (has_other_servers) handoff_.set(&Handoff::proxied, resolution().full_nat.proxied);
    if (recorded_departures_.catch_up(memberships_.departures()))
        handoff_.set(&Handoff::departed, memberships_.departed());

    // Not at every start of a slow start: that would cost a verdict the whole text of the handoff.
    if (has_other_servers || stops) handoff_.set(&Handoff::timers, engine_.timers());
}

// The recorded timers of the service may belong to drains that are over. After a crash its drains begin anew.
void RunningConfig::forget_timers(const engine::ServiceStatus& service) {
    const auto is_its = [&service](const engine::ServerTimer& timer) {
        return std::ranges::count(service.keys, timer.service) != 0;
    };
    if (std::ranges::none_of(handoff_->timers, is_its)) return;

    auto timers = handoff_->timers;
    std::erase_if(timers, is_its);
    handoff_.set(&Handoff::timers, timers);
}

Deadline RunningConfig::deadline() const {
    const auto lists_due = is_outdated() ? kAtOnce : memberships_.deadline();
    return earliest({host_.is_probing() ? std::nullopt : lists_due, choices_.deadline(),
                     if_after(out_.last_step().time, orders_.deadline())});
}

void RunningConfig::describe(Readings& readings) const {
    auto& daemon = readings.daemon;
    readings.resolutions = resolutions();
    readings.served = &served_;
    daemon.config.path = path_;
    daemon.config.generation = reloads();
    daemon.config.loaded = Wall{readings.wall_offset_ns}(loaded_.value);

    memberships_.describe(readings);
    std::ranges::copy(resolution().full_nat.notes, std::back_inserter(daemon.notes));
    readings.full_nat = &resolution().full_nat.shown;
}

}  // namespace lvs::director
