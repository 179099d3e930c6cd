// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/servers/choices.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/balancing/engine/convert.hpp"
#include "lvsd/base/hash.hpp"
#include "lvsd/failover/routers/router_groups.hpp"

namespace lvs::director {
namespace {

// A lost ARP request costs a handshake a second.
constexpr Duration kListenForChoices = std::chrono::seconds(1), kListenInHandshake = std::chrono::seconds(3);

std::uint64_t link_id(const Endpoint& server) {
    return hash_of(to_string(server));
}

const heartbeat::RemoteChoice* find_choice(const RemoteChoices& remote, std::uint64_t service) {
    const auto found = std::ranges::lower_bound(remote.choices, service, {}, &heartbeat::Choice::service);
    const bool counts =
        found != remote.choices.end() && found->service == service && found->rank != heartbeat::Rank::backup;
    return counts ? &*found : nullptr;
}

// Absent: the other director has a server that this one lacks.
std::optional<Endpoint> server_with_id(const model::VirtualService& service, std::uint64_t id) {
    const auto found = std::ranges::find(service.servers, id, [](const auto& each) { return link_id(each.address); });
    return found == service.servers.end() ? std::nullopt : std::optional(found->address);
}

const engine::ServerStatus* chosen_server(const engine::ServiceStatus& status) {
    if (!status.choice) return nullptr;
    const auto found = std::ranges::find(status.servers, status.choice->server, &engine::ServerStatus::address);
    return found == status.servers.end() ? nullptr : &*found;
}

bool takes_out(const engine::Overrides& overrides) {
    return overrides.admin || overrides.returned || (overrides.weight && overrides.weight->weight.value() == 0);
}

}  // namespace

void Choices::configure(const model::Config& config) {
    auto before = std::exchange(services_, {});
    keys_.clear();

    const ServiceRouters routers(config);
    for (const auto& service : config.services) {
        if (service.select != model::Select::one) continue;
        const auto keys = engine::service_keys(service);
        keys_.insert(keys.begin(), keys.end());
        const auto id = hash_of(ipvs::to_string(std::ranges::min(keys)));

        auto& entry = services_[id];
        entry = before[id];
        entry.name = service.name;
        entry.routers = routers.of(service);
    }
}

void Choices::wake_at(Time now, Time time) {
    if (time > now) deadline_ = std::min(time, deadline_.value_or(time));
}

bool Choices::update_intruder(Time now, Service& service, bool holds, const heartbeat::Choice* other) {
    const auto other_rank = other != nullptr ? other->rank : heartbeat::Rank::backup;
    if (service.second_since && now >= *service.second_since + kSettleTime)
        service.intruder_until = now + kIntruderTime;
    if (!holds || other_rank == heartbeat::Rank::former_master) service.intruder_until = {};

    const bool is_second =
        holds && !service.is_settled && !service.routers.empty() && other_rank == heartbeat::Rank::master;
    if (is_second) {
        if (!service.second_since) service.second_since = now;
        wake_at(now, *service.second_since + kSettleTime);
    } else {
        service.second_since.reset();
        wake_at(now, service.intruder_until);
    }
    return now < service.intruder_until;
}

heartbeat::Rank Choices::update_rank(Time now, Service& service, const engine::ServiceStatus& status, bool holds,
                                     const heartbeat::Choice* other) {
    using enum heartbeat::Rank;
    const auto* server = chosen_server(status);
    const auto choice = server != nullptr ? link_id(server->address) : 0;
    const bool works = server != nullptr && (server->state == engine::ServerState::up || server->is_last_resort) &&
                       status.state < engine::ServiceState::sorry;

    // A new master does not trust its failed checks yet. But its overrides apply at once.
    if (holds && (works || (server != nullptr && takes_out(server->overrides)))) {
        const bool is_confirmed = other != nullptr && other->rank >= former_master && other->server == choice;
        if (!service.serving_since) service.serving_since = now;
        if (!service.second_since) service.is_settled |= is_confirmed || now >= *service.serving_since + kSettleTime;
        if (service.is_settled) {
            service.served = choice;
            return master;
        }
        wake_at(now, *service.serving_since + kSettleTime);
    } else {
        service.serving_since.reset();
        if (service.is_settled && !holds) service.former_until = now + kFormerTime;
        service.is_settled = false;
    }

    wake_at(now, service.former_until);
    if (works && now < service.former_until && choice == service.served) return former_master;
    return holds ? new_master : backup;
}

bool Choices::should_follow(Time now, Service& service, heartbeat::Rank rank, const heartbeat::RemoteChoice* other) {
    const bool loses_tie = other != nullptr && other->rank == rank && other->wins_ties;
    if (!loses_tie || rank != heartbeat::Rank::master || service.routers.empty()) {
        service.tied_since.reset();
        return loses_tie || (other != nullptr && other->rank > rank);
    }
    if (!service.tied_since) service.tied_since = now;
    wake_at(now, *service.tied_since + kSettleTime);
    return now >= *service.tied_since + kSettleTime;
}

void Choices::update(Time now, engine::Engine& engine, const RemoteChoices& remote, bool serves, engine::Changes& out) {
    deadline_.reset();
    own_.clear();
    authorities_.clear();

    bool has_all = true;
    for (auto& [id, service] : services_) {
        const auto& status = *engine.service(service.name);
        const auto is_master = [&engine](const std::string& router) { return engine.is_master(router); };
        const bool holds = service.routers.empty() ? serves : std::ranges::any_of(service.routers, is_master);
        const auto* other = find_choice(remote, id);
        const bool is_intruder = update_intruder(now, service, holds, other);
        const auto rank = update_rank(now, service, status, holds && !is_intruder && !status.is_in_doubt, other);

        std::optional<Endpoint> followed;
        if (should_follow(now, service, rank, other))
            followed = server_with_id(*status.config, other->server);
        else if (is_intruder && status.choice)
            followed = status.choice->server;
        const auto generation = engine.generation();
        engine.follow(now, service.name, followed, !holds, out);
        if (engine.generation() != generation) deadline_ = now;  // the rank may be another one now

        if (status.choice) own_.push_back({id, link_id(status.choice->server), rank});
        const bool follows_master = followed && other != nullptr && other->rank == heartbeat::Rank::master;
        if (holds || followed) authorities_.push_back({service.name, followed.has_value(), follows_master});
        has_all &= other != nullptr;
    }

    if (!begun_) begun_ = now;
    const auto end = *begun_ + (remote.has_handshake ? kListenInHandshake : kListenForChoices);
    has_listened_ = serves || has_all || !remote.is_on || now >= end;
    if (!has_listened_) wake_at(now, end);
}

std::vector<engine::KnownChoice> Choices::known(const engine::Engine& engine) const {
    std::vector<engine::KnownChoice> out;
    for (const auto& [id, service] : services_) {
        const auto& status = *engine.service(service.name);
        if (!status.choice) continue;
        const auto* server = chosen_server(status);
        const bool is_healthy = server != nullptr && server->is_healthy;
        out.push_back(
            {service.name, status.key, *status.choice, is_healthy, status.primary, status.is_in_doubt, status.holder});
    }
    return out;
}

}  // namespace lvs::director
