// SPDX-License-Identifier: GPL-2.0-or-later
//
// The choice of a service with `select = "one"`. The first rule that applies decides:
//
//   1. The choice of another director counts (Engine::follow).
//   2. The chosen server stays while it can serve or has no verdict yet. With `failback`, an earlier server that has
//      passed its checks replaces it, unless the chosen one says that it is the primary.
//   3. The first server that can serve is chosen, by tier and then in the order of the file. The choice waits for the
//      first verdicts of earlier servers. A chosen server that still lives does not yield to one
//      that is about to fail, too.
//   4. The last choice stays, and nothing serves. So a drain of the only primary lets its sessions finish.
//
// A director that was away, or has no choice yet, may have missed a change of the primary. It is in doubt: it keeps its
// choice, and nothing serves. The doubt ends for good when it follows another director, when a cluster manager names a
// server, or when all servers have a verdict and only one says that it is the primary. Servers that are wrong,
// taken out, or deposed and no heir do not count, and several ports of one database count once.
#include <algorithm>
#include <numeric>
#include <tuple>
#include <utility>

#include "lvsd/balancing/engine/impl.hpp"
#include "lvsd/config/model/wanted_role.hpp"

namespace lvs::engine {
namespace {

std::vector<std::size_t> in_order_of_choice(const Service& service) {
    std::vector<std::size_t> out(service.configured);
    std::iota(out.begin(), out.end(), std::size_t{0});
    std::ranges::sort(out, {}, [&service](std::size_t i) { return std::pair(service.status.servers[i].tier, i); });
    return out;
}

Choice choice_of(const Service& service, std::size_t index) {
    const auto& server = service.status.config->servers[index];
    return {server.address, server.own_host()};
}

bool can_be_chosen(const Service& service, std::size_t index) {
    const auto& status = service.status.servers[index];
    return service.servers[index].eligibility == Eligibility::ready && wanted_weight(status) > 0 &&
           status.asked_percent != 0;
}

bool awaits_verdict(const Service& service, std::size_t index) {
    const auto& server = service.servers[index];
    return wanted_weight(service.status.servers[index]) > 0 && !service.status.servers[index].deposed_by &&
           (server.eligibility == Eligibility::unknown ||
            (server.eligibility == Eligibility::down && server.is_assumed));
}

bool has_passed(const Server& server) {
    return server.health == Health::up && !server.is_assumed;
}

bool has_primary_check(const model::RealServer& server) {
    return std::ranges::any_of(server.checks, model::asks_for_primary);
}

// The server of `choice` in a new configuration: that of its host name, or else that of its address.
Choice in_configuration(const Service& service, const Choice& choice) {
    for (const auto& server : service.status.config->servers)
        if (!choice.host.empty() && server.own_host() == choice.host && server.address.port == choice.server.port)
            return {server.address, server.own_host()};
    const auto same = position_of(service, choice.server);
    return same ? choice_of(service, *same) : choice;
}

}  // namespace

bool selects_one(const Service& service) {
    return service.status.config->select == model::Select::one && !service.status.is_leaving;
}

std::optional<std::size_t> position_of(const Service& service, const Endpoint& server) {
    const auto found = service.index.find(server);
    if (found == service.index.end() || found->second >= service.configured) return std::nullopt;
    return found->second;
}

std::size_t count_databases(const ServiceStatus& service, const std::function<bool(const ServerStatus&)>& counts) {
    std::set<std::uint64_t> processes;
    for (const auto& server : service.servers)
        if (!server.is_sorry && !server.is_leaving && counts(server)) processes.insert(server.process);
    return processes.size();
}

bool has_one_named_primary(const ServiceStatus& service) {
    return count_databases(service, [](const auto& server) { return server.evidence == PrimaryEvidence::named; }) == 1;
}

bool is_choice(const Service& service, std::size_t index) {
    const auto& [choice, server] = std::tie(service.status.choice, service.status.servers[index]);
    return choice && choice->server == server.address && !server.is_sorry;
}

bool stays_in_doubt(const Service& service) {
    if (!selects_one(service)) return false;
    const auto& servers = service.status.config->servers;
    if (!servers.empty() && std::ranges::none_of(servers, has_primary_check)) return false;
    if (service.followed && position_of(service, *service.followed)) return false;
    if (service.sums.named == 1 || (service.sums.named != 0 && has_one_named_primary(service.status))) return false;

    std::set<std::uint64_t> primaries;
    for (std::size_t i = 0; i < service.configured; ++i) {
        const auto& status = service.status.servers[i];
        const bool may_be_heir = status.lineage == model::Lineage::heir ||
                                 (service.status.holder && status.evidence == PrimaryEvidence::none);
        const bool is_former = status.deposed_by && !may_be_heir;
        const bool is_out = is_former || status.overrides.admin || is_wrong(status.lineage);
        if (is_out || !has_primary_check(servers[i])) continue;
        if (status.evidence == PrimaryEvidence::none) return true;

        // The first verdict after a reload can be that of a trial, which names no role.
        const bool passes = status.evidence != PrimaryEvidence::denied && has_passed(service.servers[i]);
        if (passes || status.evidence >= PrimaryEvidence::own || status.role == Role::primary)
            primaries.insert(status.process);
    }
    return primaries.size() > 1 || service.sums.ready == 0 || service.is_deferred;
}

std::optional<Choice> next_choice(const Service& service) {
    if (!selects_one(service)) return std::nullopt;
    if (const auto followed = service.followed ? position_of(service, *service.followed) : std::nullopt)
        return choice_of(service, *followed);

    const auto& last = service.status.choice;
    const auto chosen = last ? position_of(service, last->server) : std::nullopt;
    if (service.is_deferred || service.status.is_in_doubt || (chosen && awaits_verdict(service, *chosen))) return last;

    const bool can_stay = chosen && can_be_chosen(service, *chosen);
    if (can_stay && (!service.status.config->failback || !has_passed(service.servers[*chosen]) ||
                     service.status.servers[*chosen].evidence != PrimaryEvidence::none))
        return last;

    const bool lives = chosen && may_be_spared(service.servers[*chosen]);
    for (const auto index : in_order_of_choice(service)) {
        if (service.status.servers[index].evidence == PrimaryEvidence::denied) continue;
        if (lives && service.servers[index].is_wavering) continue;
        if (can_be_chosen(service, index) && (!can_stay || has_passed(service.servers[index])))
            return choice_of(service, index);
        if (!can_stay && awaits_verdict(service, index)) break;
    }
    return last;
}

// The table counts more than the stored choice: the sessions are where it has sent them.
void Engine::Impl::inherit_choice(Service& service, const Service* before) const {
    if (!selects_one(service)) return;

    auto& choice = service.status.choice;
    service.is_deferred = defers_choices;
    service.status.is_in_doubt = before == nullptr || before->status.is_in_doubt;
    if (before != nullptr) {
        service.followed = before->followed;
        service.awaits_healthy_choice = before->awaits_healthy_choice && defers_choices;
        service.follows_as_backup = before->follows_as_backup;
        choice = before->status.choice;
        service.status.primary = before->status.primary;
        service.status.holder = before->status.holder;
        service.status.data_loss = before->status.data_loss;
    }

    const KnownChoice* stored = nullptr;
    for (const auto& known : former_choices)
        if (std::ranges::count(service.status.keys, known.key) != 0 ||
            (stored == nullptr && known.service == service.status.config->name))
            stored = &known;
    if (stored != nullptr) {
        choice = stored->choice;
        service.status.primary = stored->primary;
        service.status.holder = stored->holder;
        service.status.is_in_doubt = stored->is_in_doubt;
        service.awaits_healthy_choice = stored->is_healthy;
    }
    if (choice) choice = in_configuration(service, *choice);

    const auto is_used = [&](std::size_t index) {
        return service.servers[index].serves || was_in_use(service.status, service.status.servers[index]);
    };
    const auto chosen = choice ? position_of(service, choice->server) : std::nullopt;
    if (chosen && service.awaits_healthy_choice) {
        service.awaits_healthy_choice = false;
        service.servers[*chosen].was_healthy = true;
    }

    const bool stays = choice && (before != nullptr || (chosen && is_used(*chosen)));
    const auto order = in_order_of_choice(service);
    const auto used = std::ranges::find_if(order, is_used);
    if (used == order.end()) return;
    service.status.is_in_doubt = false;
    if (!stays) choice = choice_of(service, *used);
}

void Engine::restore_choices(std::vector<KnownChoice> choices) {
    impl_->former_choices = std::move(choices);
}

void Engine::follow(Time now, std::string_view service, std::optional<Endpoint> server, bool is_backup, Changes& out) {
    const auto found = impl_->by_name.find(service);
    if (found == impl_->by_name.end()) return;

    auto& follower = *found->second;
    const bool as_backup = server && is_backup;
    if (follower.followed == server && follower.follows_as_backup == as_backup) return;

    follower.followed = server;
    follower.follows_as_backup = as_backup;
    impl_->reselect(now, follower, out);
}

void Engine::confirm_primary(std::string_view service) {
    const auto found = impl_->by_name.find(service);
    if (found == impl_->by_name.end()) return;
    found->second->status.primary = found->second->status.choice;
    ++impl_->generation;
}

void Engine::defer_choices(Time now, bool defers, Changes& out) {
    if (impl_->defers_choices == defers) return;
    impl_->defers_choices = defers;

    for (auto& service : impl_->services) {
        service->is_deferred = defers;
        if (selects_one(*service)) impl_->reselect(now, *service, out);
    }
}

}  // namespace lvs::engine
