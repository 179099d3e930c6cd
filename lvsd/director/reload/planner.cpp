// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/planner.hpp"

#include <fmt/core.h>
#include <algorithm>
#include <utility>

#include "checkers/checkers.hpp"
#include "lvsd/director/reload/dry_run_policy.hpp"

namespace lvs::director {
namespace {

constexpr std::size_t kMaxTrials = 1000;
constexpr Duration kTrialsLast = std::chrono::minutes(1);
constexpr Duration kKnownListWait = std::chrono::seconds(1);
constexpr Duration kTrialStart = std::chrono::seconds(3);     // for the checker to start on a busy machine
constexpr Duration kLongestTrial = std::chrono::seconds(10);  // with the lookups, less than callers of D-Bus wait
static_assert(kLongestTrial == std::chrono::seconds(10), "NewTrackers::faults() names this limit");

// A path that is broken already has its alert, and must not stop other changes.
void add_path_faults(std::vector<engine::PlanFault>& faults, const ConfigLoaded& candidate,
                     const model::Config& before) {
    if (candidate.path_faults.empty()) return;

    const auto in_use = preflight::configured_paths(before);
    for (const auto& fault : candidate.path_faults) {
        const auto is_same = [&fault](const auto& path) { return path.is_same_use(fault.path); };
        if (std::ranges::none_of(in_use, is_same)) faults.push_back({fault.sentence});
    }
}

// Leaves out the checks that a dry run may not try. The plan already names their services; this adds the reason.
void restrict_new_checks(engine::Plan& plan, const DryRunPolicy& policy) {
    const auto is_forbidden = [&policy](const engine::CheckWanted& wanted) { return !policy.allows(wanted); };
    const auto count = std::erase_if(plan.new_checks, is_forbidden);
    if (count == 0) return;

    const auto sentence =
        fmt::format("{} {} not tried: {}", count, count == 1 ? "check was" : "checks were", DryRunPolicy::kReason);
    plan.faults.push_back({.sentence = sentence, .needs_force = false});
}

}  // namespace

CertificateFiles Planner::certificates_after(const Reload& reload) const {
    return tls_.preview(reload.candidate->files.certificates, reload.missing_files());
}

std::vector<config::Diagnostic> Planner::errors_of(const Reload& reload) const {
    const auto& errors = reload.candidate->loaded.diagnostics;
    if (!errors.empty() || reload.command.force || !reload.knows_certificates()) return errors;
    return lost_certificates(engine_.config(), tls_.state().files(), reload.next(config_), certificates_after(reload),
                             reload.command.path);
}

// The running configuration has the present servers of a list that it follows at the same source.
bool Planner::needs_trial(const Reload& reload, const model::ListId& list, model::Resolve resolve) const {
    if (!config_.lists().follows(list) || resolve == model::Resolve::start) return true;
    if (list.provider.empty()) return false;
    return *find_provider(reload.next(config_).providers, list.provider) !=
           *find_provider(config_.written().providers, list.provider);
}

// A user who may not apply must not make lvsd send requests, and a dry run sends no new credentials.
std::set<std::string> Planner::forbidden_providers(const Reload& reload) const {
    std::set<std::string> names;
    for (const auto& provider : reload.next(config_).providers) {
        const bool may_try = reload.applies() || DryRunPolicy::allows(provider, config_.written());
        if (!may_try || reload.reader != Audience::admins) names.insert(provider.name);
    }
    return names;
}

void Planner::begin(Time now, Reload& reload) {
    const auto& next = reload.next(config_);
    const auto forbidden = forbidden_providers(reload);
    reload.list_trials = {next.global.checker_user, next.providers};
    ++round_;
    for (const auto& [list, resolve] : lists_in(next))
        if (needs_trial(reload, list, resolve) && !forbidden.contains(list.provider))
            reload.list_trials.requests.push_back({list, false, round_});

    reload.needs_table = !desired_.kernel.value.is_used && reload.candidate->has_ipvs && config_.would_use_ipvs(next);
    if (reload.needs_table) out_.add(ReadTable{});
    reload.deadline = now + kKnownListWait;
}

bool Planner::advance(Time now, Reload& reload, const Observed& observed) {
    using enum Reload::Stage;
    const auto has_result = [](const auto& trial) { return trial.second.has_value(); };

    if (reload.stage == resolving && has_lists(now, reload) && (reload.table || !reload.needs_table)) {
        const bool may_try = reload.reader == Audience::admins;
        if (may_try && reload.role != Reload::Role::follower) reload.trackers = {engine_, reload.next(config_)};
        if (may_try && !reload.applies()) reload.trackers.restrict_to(DryRunPolicy(engine_));
        reload.tries_witness = may_try && must_try_witness(reload);
        const bool must_wait = !reload.trackers.has_all_results() || reload.tries_witness;

        make_plan(now, reload, observed, {});
        if (!may_try || (reload.plan.new_checks.empty() && !must_wait)) return true;

        // Only the plan without trials can show whether it depends on them.
        if (reload.applies() && !reload.plan.depends_on_trials && !must_wait) {
            // This reload does not wait for checks, but it repeats what its plan has reported.
            if (!planned_trials_.empty() && now - planned_ < kTrialsLast)
                make_plan(now, reload, observed, std::exchange(planned_trials_, {}));
            return true;
        }

        auto& checks = reload.plan.new_checks;
        checks.resize(std::min(checks.size(), kMaxTrials));
        auto longest = must_wait ? kLongestTrial : Duration{};
        for (const auto& wanted : checks) {
            reload.trials[wanted.id];
            longest = std::max(longest, wanted.check->timeout);
        }
        reload.stage = trying;
        reload.deadline = now + std::min(longest + kTrialStart, kLongestTrial);
    }

    const bool is_tried =
        std::ranges::all_of(reload.trials, has_result) && reload.trackers.has_all_results() && !reload.awaits_witness();
    if (reload.stage == trying && (reload.deadline <= now || is_tried)) {
        planned_ = now;
        planned_trials_.clear();
        for (const auto& wanted : reload.plan.new_checks) {
            if (const auto& trial = reload.trials.at(wanted.id))
                planned_trials_.push_back(*trial);
            else if (wanted.check->timeout + kTrialStart > kLongestTrial)  // any other one has not begun yet
                planned_trials_.push_back({wanted, false, "no result within " + lvs::to_string(kLongestTrial)});
        }
        make_plan(now, reload, observed, planned_trials_);
        return true;
    }
    return false;
}

// A source that is down delays a reload only briefly if all its lists are known already.
bool Planner::has_lists(Time now, Reload& reload) const {
    const auto is_open = [&reload](const model::ListRequest& each) { return !reload.answers.contains(each.id); };
    const auto is_unknown = [&](const model::ListRequest& each) {
        return is_open(each) && config_.lists().find(each.id) == nullptr;
    };

    const auto& requests = reload.list_trials.requests;
    if (std::ranges::any_of(requests, is_open) && reload.deadline > now) return false;
    reload.deadline.reset();  // the driver answers every request within 10 s
    return std::ranges::none_of(requests, is_unknown);
}

// A source that fails has its alert, and must not stop a change. The guard counts the servers that would be lost.
void Planner::add_list_faults(engine::PlanFacts& facts, const Reload& reload) const {
    const auto forbidden = forbidden_providers(reload);
    std::map<std::string, std::string> failures;  // the first of each provider
    for (const auto& [list, resolve] : lists_in(reload.next(config_))) {
        const auto answer = reload.answers.find(list);
        const bool is_tried = answer != reload.answers.end();
        const auto* servers =
            is_tried && answer->second.servers ? &*answer->second.servers : config_.lists().find(list);

        if (forbidden.contains(list.provider) && needs_trial(reload, list, resolve))
            failures.emplace(list.provider, fmt::format("was not tried: {}", DryRunPolicy::kReason));
        else if (is_tried && !list.provider.empty() && !answer->second.problem.empty())
            failures.emplace(list.provider, fmt::format("fails for {}: {}", list.name, answer->second.problem));
        else if (servers == nullptr || (is_tried && servers->empty()))
            facts.unresolved.push_back(to_string(list));
    }

    for (const auto& [provider, failure] : failures)
        facts.faults.push_back({.sentence = fmt::format("[provider.{}] {}", provider, failure), .needs_force = false});
}

std::vector<std::string> Planner::port_faults(const Reload& reload, const model::Config& next) const {
    std::set<Endpoint> own;
    for (const auto& service : desired_.proxy.value)
        if (!service.is_leaving) own.insert(service.addresses.begin(), service.addresses.end());
    return unusable_ports(next, own, reload.candidate->port_probe);
}

// Why the self-check would fail with the new configuration. Empty: it would pass, or it fails already.
std::string Planner::self_check_error_after(Time now, const Reload& reload, const model::Config& next,
                                            const Observed& observed, bool guesses) const {
    if (!self_check_.why().empty()) return {};
    SelfCheck::Inputs inputs{observed.ipvs_error, true, host_.facts().forwards4, host_.facts().forwards6};
    if (guesses && !config_.resolution().needs_ipvs && !reload.candidate->has_ipvs)
        inputs.ipvs_error = "its module may be missing";
    if (const auto ports = port_faults(reload, next); !ports.empty()) inputs.proxy_error = ports.front();

    SelfCheck check;
    check.configure(next, host_.facts().full_nat.is_stock());
    (void)check.update(now, inputs);
    return check.why();
}

void Planner::add_address_faults(std::vector<engine::PlanFault>& faults, const model::Config& next,
                                 const AddressProbe& probe, const Observed& observed) const {
    std::map<IpAddress, std::string> directors;
    for (const auto& member : replica_.members())
        directors.emplace(member.address, member.name);
    for (const auto& neighbor : observed.neighbors)
        directors.emplace(neighbor.member.address, neighbor.member.name);

    for (auto& sentence : foreign_addresses(engine_.config(), next, directors, probe))
        faults.push_back({std::move(sentence)});
    if (probe.unasked != 0)
        faults.push_back(
            {.sentence = fmt::format("there was no time to probe {} of the new virtual addresses", probe.unasked),
             .needs_force = false});
}

bool Planner::changes_witness(const Reload& reload) const {
    return reload.next(config_).cluster.witness != config_.written().cluster.witness;
}

// An apply does not wait for a witness that it leaves as it is.
bool Planner::must_try_witness(const Reload& reload) const {
    const auto& next = reload.next(config_).cluster.witness;
    if (!next || reload.role == Reload::Role::follower) return false;
    return reload.applies() ? changes_witness(reload) : DryRunPolicy(engine_).allows(*next);
}

// A witness that does not answer has its alert, and must not stop a change.
void Planner::add_witness_fault(std::vector<engine::PlanFault>& faults, const Reload& reload) const {
    const bool is_left_out = !reload.tries_witness && !reload.applies() && reload.reader == Audience::admins;
    if (is_left_out && reload.next(config_).cluster.witness)
        faults.push_back({fmt::format("the witness was not tried: {}", DryRunPolicy::kReason), false});

    const auto failure = reload.witness_failure.value_or("no result in time");
    if (!reload.tries_witness || failure.empty()) return;
    faults.push_back(
        {.sentence = "the witness would fail, so a director could not serve without the others: " + failure,
         .needs_force = changes_witness(reload) && !witness_.is_unreachable()});
}

void Planner::make_plan(Time now, Reload& reload, const Observed& observed, std::vector<engine::Trial> trials) const {
    engine::PlanFacts facts{.kernel = reload.table ? *reload.table : observed.table,
                            .owned = observed.owned,
                            .interfaces = reload.candidate->interfaces,
                            .trials = std::move(trials),
                            .uncertified = tls_.state().files().names_without(certificates_after(reload)),
                            .kinds = checkers::kinds(),
                            .is_stock = host_.facts().full_nat.is_stock(),
                            .reader = reload.reader,
                            .is_rollback = reload.purpose == Reload::Purpose::rollback,
                            .faults = reload.trackers.faults()};
    if (reload.reader == Audience::admins) add_path_faults(facts.faults, *reload.candidate, engine_.config());
    if (!reload.knows_certificates()) facts.uncertified.clear();

    add_list_faults(facts, reload);
    const auto resolved = config_.preview(now, reload.next(config_), reload.answers);
    const auto& next = resolved ? *resolved : reload.next(config_);

    add_witness_fault(facts.faults, reload);
    add_address_faults(facts.faults, next, reload.candidate->address_probe, observed);
    for (auto& sentence : unreachable_services(engine_.config(), next, reload.candidate->local))
        facts.faults.push_back({std::move(sentence)});
    for (auto& sentence : port_faults(reload, next))
        facts.faults.push_back({std::move(sentence)});

    facts.self_check_error = self_check_error_after(now, reload, next, observed, true);
    reload.self_check_error =
        facts.self_check_error.empty() ? "" : self_check_error_after(now, reload, next, observed, false);

    reload.plan = engine::make_plan(now, engine_, next, facts);
    if (reload.reader == Audience::admins && !reload.applies()) restrict_new_checks(reload.plan, DryRunPolicy(engine_));
}

}  // namespace lvs::director
