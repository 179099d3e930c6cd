// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/health/path_checks.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "checkers/checkers.hpp"

namespace lvs::director {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kMaxNewProbes = 256;  // in one update
constexpr Duration kUpdateInterval = 1s;
constexpr Duration kTcpTimeout = 3s;
constexpr Duration kSlowestRefusal = 500ms;
constexpr Duration kShortestUdpInterval = 5s;
constexpr Duration kLongestSilence = 1min;  // then a check without a response is given up

bool is_permanent(const model::VirtualService& service) {
    return !service.ports.empty() && service.ports.front().protocol == model::Protocol::udp;
}

bool has_own_check_via_service(const model::RealServer& server) {
    return std::ranges::count(server.checks, model::Via::service, &model::Check::via) != 0;
}

bool speaks_udp_to_server(const model::Check& check) {
    const auto kinds = checkers::kinds();
    const auto kind = std::ranges::find(kinds, std::string_view(check.kind), &KindSpec::kind);
    const bool speaks_udp = kind != kinds.end() && kind->speaks != nullptr && kind->speaks(check.params) == "udp";
    return speaks_udp && !check.address && !check.port && !check.fwmark && check.interface.empty();
}

// Only the server's own check knows what to ask by UDP. It must be one that the server has to pass anyway.
std::optional<model::Check> udp_check_of(const model::RealServer& server) {
    const auto own = std::ranges::find_if(server.checks, speaks_udp_to_server);
    const bool is_required = server.require == model::Require::all || server.checks.size() == 1;
    if (own == server.checks.end() || !is_required) return std::nullopt;

    auto check = *own;
    check.via = model::Via::service;
    check.start = model::Health::unknown;
    check.interval = std::max(check.interval, kShortestUdpInterval);
    return check;
}

// Returns nothing if the server cannot have a path check. With full NAT its own checks take the way of the clients.
std::optional<model::Check> path_check_of(const model::VirtualService& service, const model::RealServer& server) {
    if (!service.check_paths) return std::nullopt;

    const auto* ports = service.first_ports(server.address.address.family());
    if (ports == nullptr || ports->first.port == 0 || !service.runs_on(model::Planes::ipvs)) return std::nullopt;
    if (server.forward == model::Forward::fullnat) return std::nullopt;

    if (ports->protocol == model::Protocol::udp) return udp_check_of(server);
    if (ports->protocol != model::Protocol::tcp) return std::nullopt;
    return model::Check{.kind = "tcp", .interval = 1s, .timeout = kTcpTimeout, .via = model::Via::service};
}

std::string reason_for(const model::Check& check, model::Forward forward, const std::string& result) {
    const auto* mistake =
        model::is_nat(forward) ? "have another gateway" : "lack the virtual address, or not listen on it";
    return fmt::format("{} through the service ({}): {}; by this path check it may {}", check.kind,
                       model::to_string(forward), result, mistake);
}

// `is_out`: its path check has taken it out, which does not count here.
bool could_serve(const engine::ServerStatus& server, bool is_out) {
    const auto weight = server.overrides.weight ? server.overrides.weight->weight.value() : server.weight;
    return (server.is_healthy || is_out) && weight != 0 && !server.overrides.admin;
}

}  // namespace

// ---- inputs -----------------------------------------------------------------------------------------------

// Returns null for an unknown server.
PathChecks::Comparison* PathChecks::comparison_of(const engine::ServerId& server) {
    const auto* service = engine_.service(server.first);
    if (service == nullptr) return nullptr;

    const auto& servers = service->config->servers;
    const auto found = std::ranges::find(servers, server.second, &model::RealServer::address);
    return found != servers.end() ? &comparisons_[{server.first, found->forward}] : nullptr;
}

void PathChecks::suspect(const engine::ServerId& server) {
    if (auto* comparison = comparison_of(server)) comparison->waiting.insert(server.second);
    is_settled_ = false;
}

void PathChecks::on_served(const std::string& service) {
    if (!failures_.value.contains(service)) return;

    std::erase_if(comparisons_, [&service](const auto& entry) {
        const auto& [key, comparison] = entry;
        return key.first == service && comparison.all_fail_since;
    });
    is_settled_ = false;
}

void PathChecks::on_served(const engine::ServerId& server) {
    auto* comparison = published_.contains(server) ? comparison_of(server) : nullptr;
    if (comparison == nullptr) return;

    std::erase_if(comparison->probes,
                  [&](const auto& entry) { return entry.first == server.second && !entry.second.passes(); });
    is_settled_ = false;
}

bool PathChecks::is_checking(const std::string& service) const {
    const auto first = published_.lower_bound({service, Endpoint{}});
    return first != published_.end() && first->first.first == service;
}

// A result that the checker has saved for the next lvsd has no duration.
bool PathChecks::on_result(const CheckResult& result) {
    if (result.id < model::CheckId{kFirstId}) return false;

    for (auto& [key, comparison] : comparisons_)
        for (auto& [server, probe] : comparison.probes) {
            if (probe.id != result.id) continue;

            probe.health = result.verdict.up ? model::Health::up : model::Health::down;
            probe.reason = result.verdict.reason;
            probe.is_refused = probe.fails() && result.took > 0s && result.took < kSlowestRefusal;
            comparison.has_passed |= probe.passes();
            is_settled_ = false;
            return true;
        }
    return false;
}

// At a start no server is new. The samples find those that have broken meanwhile.
void PathChecks::follow_service(const model::VirtualService& service, const std::set<DirectPath>& known) {
    const bool is_start = !resolution_.has_seen_any();
    for (const auto& server : service.servers) {
        if (model::is_nat(server.forward) || has_own_check_via_service(server)) continue;
        if (!path_check_of(service, server)) continue;

        const DirectPath path{server.address, service.first_ports(server.address.address.family())->first,
                              server.forward};
        direct_paths_[service.name].insert(path);
        if (is_permanent(service) || (!is_start && !known.contains(path)))
            comparisons_[{service.name, server.forward}].waiting.insert(server.address);
    }
}

// Returns true if a service that has path checks, or needs some, has other servers.
bool PathChecks::follow_config(Time now) {
    const auto updated = config_.take_updated_services(servers_);
    if (resolution_.is_behind(config_.resolutions())) {
        if (!resolution_.has_seen_any()) restore(now);
        auto known = std::exchange(direct_paths_, {});
        for (const auto& service : engine_.config().services)
            follow_service(service, known[service.name]);

        resolution_.catch_up(config_.resolutions());
        return true;
    }

    bool is_concerned = false;
    for (const auto* service : updated) {
        const auto& name = service->config->name;
        follow_service(*service->config, std::exchange(direct_paths_[name], {}));

        const auto next = comparisons_.lower_bound({name, model::Forward{}});
        is_concerned |= next != comparisons_.end() && next->first.first == name;
    }
    return is_concerned;
}

void PathChecks::restore(Time now) {
    for (const auto& server : handoff_->failed_paths) {
        auto* comparison = comparison_of(server);
        if (comparison == nullptr) continue;

        auto& probe = add_probe(now, *comparison, server.second);
        probe.health = model::Health::down;
        probe.reason = "it has failed before lvsd started";
        comparison->has_control = true;
    }
}

// ---- one comparison ---------------------------------------------------------------------------------------

PathChecks::Candidates PathChecks::candidates_of(const Key& key) const {
    const auto* service = engine_.service(key.first);
    if (service == nullptr) return {};

    Candidates candidates;
    const auto& servers = service->config->servers;
    for (std::size_t index = 0; index < servers.size(); ++index) {
        const auto& server = servers[index];
        const auto& address = server.address.address;
        const bool is_local = address.is_loopback() || cluster::has_address(own_addresses_, address);
        const auto check = path_check_of(*service->config, server);
        if (server.forward != key.second || is_local || !check) continue;

        const auto& status = service->servers[index];
        candidates[server.address] = {
            .check = *check,
            .could_serve = could_serve(status, handoff_->failed_paths.contains({key.first, server.address})),
            .is_starting = status.state == engine::ServerState::starting};
    }
    return candidates;
}

PathChecks::Probe& PathChecks::add_probe(Time now, Comparison& comparison, const Endpoint& server) {
    const auto [entry, is_new] = comparison.probes.try_emplace(server);
    if (is_new) entry->second = {.id = model::CheckId{next_id_++}, .begun = now};
    return entry->second;
}

// Drops the probes that cannot run, and begins those of waiting servers. Each new one takes one of the `places`.
void PathChecks::admit(Time now, Comparison& comparison, const Candidates& candidates, std::size_t& places) {
    std::erase_if(comparison.probes, [&](const auto& entry) {
        const auto& [server, probe] = entry;
        return !candidates.contains(server) || (probe.is_pending() && now - probe.begun >= kLongestSilence);
    });

    for (const auto& server : std::exchange(comparison.waiting, {})) {
        if (!candidates.contains(server) || comparison.probes.contains(server)) continue;
        if (places == 0 || !candidates.at(server).could_serve) {
            comparison.waiting.insert(server);
            continue;
        }
        add_probe(now, comparison, server);
        --places;
    }
}

// The former result holds until a control passes, or until every server that could be one has failed.
void PathChecks::compare(Time now, Comparison& comparison, const Candidates& candidates) {
    auto& probes = comparison.probes;
    if (control_of(comparison, candidates)) {
        comparison.has_control = true;
        comparison.all_fail_since.reset();
        return;
    }

    const auto all = probes | std::views::values;
    if (std::ranges::any_of(all, &Probe::is_pending) || std::ranges::none_of(all, &Probe::fails)) return;

    // Each round tries as many further servers as have failed.
    const auto failed = probes.size();
    for (const auto& [server, candidate] : candidates)
        if (candidate.could_serve && probes.size() < 2 * failed) add_probe(now, comparison, server);

    const bool awaits_checks = std::ranges::any_of(candidates | std::views::values, &Candidate::is_starting);
    if (probes.size() != failed || awaits_checks) return;
    comparison.has_control = false;
    comparison.all_fail_since = comparison.all_fail_since.value_or(now);
}

std::optional<Endpoint> PathChecks::control_of(const Comparison& comparison, const Candidates& candidates) {
    for (const auto& [server, probe] : comparison.probes)
        if (probe.passes() && candidates.at(server).could_serve) return server;
    return std::nullopt;
}

// The servers that fail their own checks have an alert already. A refusal shows that responses reach the check.
std::optional<PathChecks::Failure> PathChecks::failure_of(const Comparison& comparison, const Candidates& candidates) {
    if (!comparison.all_fail_since) return std::nullopt;

    for (const auto& [server, probe] : comparison.probes)
        if (probe.fails() && candidates.at(server).could_serve)
            return Failure{fmt::format("{}: {}", to_string(server), probe.reason), probe.is_refused};
    return std::nullopt;
}

// The control stays for as long as another server fails.
void PathChecks::end_passed_probes(Comparison& comparison, const Candidates& candidates) {
    const bool has_failure = std::ranges::any_of(comparison.probes | std::views::values, &Probe::fails);
    const auto control = has_failure ? control_of(comparison, candidates) : std::nullopt;
    std::erase_if(comparison.probes,
                  [&control](const auto& entry) { return entry.second.passes() && entry.first != control; });

    if (!has_failure) {
        comparison.has_control = false;
        comparison.all_fail_since.reset();
    }
}

void PathChecks::advance(Time now, const Key& key, Comparison& comparison, Round& round) {
    const auto& [service, forward] = key;
    const auto candidates = candidates_of(key);
    admit(now, comparison, candidates, round.places);
    compare(now, comparison, candidates);
    if (comparison.probes.empty()) return;

    auto failure = failure_of(comparison, candidates);
    if (is_permanent(*engine_.service(service)->config)) {
        if (failure) failure->is_certain |= comparison.has_passed;
    } else if (failure && !failure->is_certain && now - *comparison.all_fail_since >= kLongestSilence) {
        comparison = {};
        return;
    } else {
        end_passed_probes(comparison, candidates);
    }
    if (failure) round.failures.emplace(service, *failure);

    for (const auto& [server, probe] : comparison.probes) {
        auto& path = round.checks[{service, server}];
        path = {probe.id, candidates.at(server).check};
        if (probe.fails() && comparison.has_control) path.failure = reason_for(path.check, forward, probe.reason);
    }
}

// ---- all comparisons --------------------------------------------------------------------------------------

void PathChecks::update(Time now) {
    const bool has_new_config = follow_config(now);
    if (!has_new_config && !has_come(deadline(), now)) return;

    Round round{.places = kMaxNewProbes};
    for (auto& [key, comparison] : comparisons_)
        advance(now, key, comparison, round);
    std::erase_if(comparisons_,
                  [](const auto& entry) { return entry.second.probes.empty() && entry.second.waiting.empty(); });

    is_settled_ = std::ranges::all_of(comparisons_ | std::views::values, &Comparison::is_settled);
    next_update_ = now + kUpdateInterval;
    publish(now, std::move(round), has_new_config);
}

bool PathChecks::Comparison::is_settled() const {
    return waiting.empty() && std::ranges::all_of(probes | std::views::values, &Probe::passes);
}

Deadline PathChecks::deadline() const {
    return is_settled_ ? std::nullopt : Deadline(next_update_);
}

void PathChecks::publish(Time now, Round round, bool has_new_config) {
    std::set<engine::ServerId> taken_out;
    for (const auto& [server, check] : round.checks)
        if (!check.failure.empty()) taken_out.insert(server);
    handoff_.set(&Handoff::failed_paths, taken_out);

    if (round.checks != published_ || (has_new_config && !round.checks.empty()))
        checks_.replace(engine_.set_path_checks(now, round.checks, out_.changes()));
    published_ = std::move(round.checks);
    failures_.set(std::move(round.failures));
}

// One firewall causes the same note for all services, so only the first gets it.
void PathChecks::describe(Readings& readings) const {
    bool has_note = false;
    for (const auto& [service, failure] : failures_.value) {
        if (failure.is_certain) readings.problems.push_back({status::Cause::path_checks, failure.detail, service});
        if (failure.is_certain || has_note) continue;

        has_note = true;
        readings.daemon.notes.push_back(fmt::format(
            "no server of {} responds to a check through the service ({}); they may lack the virtual address, or a "
            "firewall stops only this path check",
            service, failure.detail));
    }
}

}  // namespace lvs::director
