// SPDX-License-Identifier: GPL-2.0-or-later
//
// Decides which doubtful servers get clients. engine.hpp has the rule, under "Fitness".
#include <algorithm>
#include <numeric>
#include <tuple>

#include "lvsd/balancing/engine/impl.hpp"
#include "lvsd/config/model/wanted_role.hpp"

namespace lvs::engine {
namespace {

using Indices = std::vector<std::size_t>;

// Only the choice has shown that it is the primary. Any other server that does not answer may be a former one.
bool may_have_role(const Service& service, std::size_t index) {
    if (service.servers[index].had_other_role) return false;

    const auto& checks = service.status.config->servers[index].checks;
    return std::ranges::none_of(checks, model::asks_for_primary) || is_choice(service, index);
}

bool is_candidate(const Service& service, std::size_t index, Fitness worst) {
    const auto& status = service.status.servers[index];
    const auto& server = service.servers[index];
    if (server.fitness == Fitness::good || server.fitness > worst) return false;
    if (status.overrides.admin || status.deposed_by || server.unconfirmed) return false;
    if (wanted_weight(status) == 0 || status.asked_percent == 0) return false;

    // A server that has failed since an operator enabled it has probably got a broken deploy.
    return may_have_role(service, index) && (!status.overrides.returned || service.sums.usable == 0);
}

// Returns the doubtful servers of `group` that may serve, up to the fitness `worst`.
Indices candidates_in(const Service& service, Indices group, Fitness worst) {
    std::erase_if(group, [&](std::size_t index) { return !is_candidate(service, index, worst); });
    return group;
}

Indices all_servers(const Service& service) {
    Indices all(service.configured);
    std::iota(all.begin(), all.end(), std::size_t{0});
    return all;
}

Indices best_rank(const Service& service) {
    const auto fitness_of = [&service](std::size_t index) { return service.servers[index].fitness; };
    const auto candidates = candidates_in(service, all_servers(service), Fitness::silent);
    if (candidates.empty()) return {};
    return candidates_in(service, candidates, fitness_of(std::ranges::min(candidates, {}, fitness_of)));
}

// Returns as many doubtful servers as `group` lacks good ones for the panic threshold. This is the rule of PyBal.
Indices fill_to_threshold(const Service& service, const Indices& group) {
    std::size_t wanted = 0;
    std::size_t good = 0;
    for (const auto index : group) {
        const auto& server = service.servers[index];
        if (server.eligibility == Eligibility::out || service.status.servers[index].role == Role::other) continue;
        ++wanted;
        if (is_good(server)) ++good;
    }

    const auto needed = (wanted * service.status.config->panic_threshold + 99) / 100;
    auto candidates = candidates_in(service, group, Fitness::gone);
    const auto lacking = std::min(needed - std::min(needed, good), candidates.size());

    // Among equals, a server that has clients comes first, so that none of them moves without need.
    const auto order = [&service](std::size_t index) {
        const auto& server = service.servers[index];
        return std::tuple(server.fitness, !server.serves, service.status.servers[index].tier, index);
    };
    std::ranges::nth_element(candidates, candidates.begin() + static_cast<std::ptrdiff_t>(lacking), {}, order);
    candidates.resize(lacking);
    return candidates;
}

}  // namespace

bool is_good(const Server& server) {
    return server.eligibility == Eligibility::ready && server.health != Health::down;
}

bool is_below_threshold(const Service& service) {
    const auto& sums = service.sums;
    const auto wanted = sums.total - sums.other_role;
    const bool awaits_verdicts = sums.unknown != 0 && !service.mode.panic;
    return !awaits_verdicts && sums.good * 100 < service.status.config->panic_threshold * wanted;
}

std::set<std::size_t> find_stopgaps(const Service& service) {
    const auto& status = service.status;
    if (status.is_leaving) return {};

    std::set<std::size_t> stopgaps;
    const auto add = [&stopgaps](const Indices& servers) { stopgaps.insert(servers.begin(), servers.end()); };

    if (is_below_threshold(service)) {
        if (status.pool_servers.empty()) add(fill_to_threshold(service, all_servers(service)));
        for (const auto& pool : status.pool_servers)
            add(fill_to_threshold(service, pool));
        return stopgaps;
    }

    const bool awaits_verdicts = service.sums.unknown != 0 && service.stopgaps.empty();
    const bool has_better = service.sums.usable != 0 || awaits_verdicts || is_sorry_ready(service);
    if (!has_better && status.config->runs_on(model::Planes::layer4)) add(best_rank(service));
    return stopgaps;
}

}  // namespace lvs::engine
