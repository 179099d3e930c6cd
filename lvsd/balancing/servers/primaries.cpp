// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/servers/primaries.hpp"

#include <algorithm>
#include <utility>

#include "lvsd/config/model/wanted_role.hpp"
#include "lvsd/status/snapshot/event_of.hpp"

namespace lvs::director {
namespace {

// The address counts before the host name, because two servers may swap their names with their roles.
std::optional<Endpoint> configured_as(const model::VirtualService& service, const engine::Choice& server) {
    if (std::ranges::count(service.servers, server.server, &model::RealServer::address) != 0) return server.server;
    for (const auto& each : service.servers)
        if (!server.host.empty() && each.own_host() == server.host && each.address.port == server.server.port)
            return each.address;
    return std::nullopt;
}

const engine::ServerStatus* status_at(const engine::ServiceStatus& service, const std::optional<Endpoint>& address) {
    for (const auto& each : service.servers)
        if (address && each.address == *address && !each.is_sorry && !each.is_leaving) return &each;
    return nullptr;
}

bool has_lost_its_choice(const engine::ServiceStatus& service) {
    const auto* chosen = service.choice ? status_at(service, service.choice->server) : nullptr;
    if (chosen == nullptr || chosen->state == engine::ServerState::starting) return false;

    const bool has_no_weight = chosen->effective_weight == 0 && service.is_active && !service.is_in_doubt;
    return !chosen->is_healthy || chosen->overrides.admin || has_no_weight;
}

// Returns the value of DeposedServer::is_distinguishable for a server that loses to the present choice.
bool is_distinguishable(const engine::ServiceStatus& service, const Endpoint& server) {
    if (!service.holder || service.holder->server != service.choice->server) return false;

    const auto* status = status_at(service, server);
    return service.holder->distinct_predecessor == server ||
           (status != nullptr && status->lineage >= model::Lineage::forked);
}

}  // namespace

// `chooses`: this director decides, and the clients need another server. Only then is the holder's position its last.
bool Primaries::may_return(const engine::ServiceStatus& service, const engine::ServerStatus& server, const Mark& mark,
                           bool chooses) {
    if (server.seen_as_replica && *server.seen_as_replica > mark.since) return !server.is_stray_replica;
    if (server.named_by_manager && *server.named_by_manager > mark.since) return has_one_named_primary(service);

    if (server.lineage == model::Lineage::same_server) return true;
    if (server.lineage == model::Lineage::same_folder) return chooses && mark.is_distinguishable;
    return chooses && server.lineage == model::Lineage::heir;
}

void Primaries::read_items(Time now) {
    auto& items = replica_.overrides();
    if (read_ == items.generation<DeposedServer>()) return;

    const bool is_news = read_.has_value();
    const auto before = std::exchange(marks_, {});
    std::multimap<Time, cluster::ItemId> absent;
    for (const auto& item : items.all<DeposedServer>()) {
        const auto& target = item.value.target;
        const auto* service = service_of(engine_.config(), target);
        const bool applies = service != nullptr && service->select == model::Select::one;
        const auto server = applies ? configured_as(*service, {target.server, target.host}) : std::nullopt;
        if (!server) {
            absent.emplace(item.added, item.id);
            continue;
        }
        auto& mark = marks_[{service->name, *server}];
        mark.items.push_back(item.id);
        mark.since = std::max(mark.since, item.added);
        mark.successor = item.value.successor;
        mark.is_distinguishable &= item.value.is_distinguishable;
    }

    while (absent.size() > kMaxAbsentDeposed) {
        items.erase(absent.begin()->second);
        absent.erase(absent.begin());
    }
    read_ = items.generation<DeposedServer>();

    std::map<std::string, std::map<Endpoint, Endpoint>> by_service;
    for (const auto& [server, mark] : marks_) {
        by_service[server.first].emplace(server.second, mark.successor);
        if (is_news && !before.contains(server))
            events_.push_back(override_event(server, "depose", to_string(mark.successor) + " is the primary now"));
    }
    for (const auto& [server, mark] : before)
        if (is_news && !marks_.contains(server)) events_.push_back(override_event(server, "reinstate", ""));

    for (const auto& service : engine_.config().services)
        if (service.select == model::Select::one)
            engine_.set_deposed(now, service.name, by_service[service.name], changes_);
}

// A new service would begin with the first server that says that it is the primary. It belongs to the cluster of an
// older service if it has both a deposed server of that one and its primary. It gets items of its own, which its own
// checks lift.
void Primaries::inherit_marks(Time now, const engine::ServiceStatus& service) {
    const auto& name = service.config->name;
    if (service.primary) return;

    const auto wants_primary = [this](model::CheckId id) { return model::asks_for_primary(*engine_.check(id)->check); };
    for (const auto& [deposed, mark] : marks_) {
        const auto& primary = engine_.service(deposed.first)->primary;
        const auto* server = status_at(service, deposed.second);
        if (!primary || status_at(service, primary->server) == nullptr || server == nullptr) continue;
        if (server->deposed_by || std::ranges::none_of(server->checks, wants_primary)) continue;
        replica_.overrides().add(now, DeposedServer{ref_of(engine_, {name, server->address}), mark.successor});
    }
}

void Primaries::after_configure(Time now, bool is_reload) {
    auto& items = replica_.overrides();
    for (auto& item : items.all<DeposedServer>()) {
        auto& target = item.value.target;
        const auto* service = service_of(engine_.config(), target);
        if (!is_reload || service == nullptr) continue;
        const auto next = ref_of(engine_, {service->name, target.server}, target.host);
        if (next.service == target.service && next.address == target.address) continue;
        target = next;
        items.erase(item.id);
        items.add(item.added, item.value);
    }

    std::erase_if(rivals_, [this](const engine::ServerId& rival) { return engine_.service(rival.first) == nullptr; });

    read_.reset();
    read_items(now);
    for (const auto& service : engine_.config().services)
        if (service.select == model::Select::one) inherit_marks(now, *engine_.service(service.name));
    read_items(now);
}

void Primaries::lift(Time now, const std::vector<Authority>& authorities) {
    read_items(now);
    for (const auto& [server, mark] : marks_) {
        const auto& service = *engine_.service(server.first);
        const auto authority = std::ranges::find(authorities, server.first, &Authority::service);
        const bool chooses = authority != authorities.end() && !authority->follows && has_lost_its_choice(service);
        if (!may_return(service, *status_at(service, server.second), mark, chooses)) continue;
        for (const auto id : mark.items)
            replica_.overrides().erase(id);
    }
    read_items(now);
}

void Primaries::reinstate(Time now, const engine::ServerId& server) {
    engine_.reinstate(now, server, changes_);
    read_items(now);
    const auto found = marks_.find(server);
    if (found == marks_.end()) return;
    for (const auto id : found->second.items)
        replica_.overrides().erase(id);
    read_items(now);
}

// The choice cannot move to a successor that is drained. But a replica that was promoted beside a
// working primary is no successor: operators do that to try an upgrade.
void Primaries::depose_for_unused(Time now, const engine::ServiceStatus& service,
                                  const std::set<engine::ServerId>& were_replicas) {
    const auto* primary = service.primary == service.choice ? status_at(service, service.choice->server) : nullptr;
    if (primary == nullptr || primary->deposed_by || primary->seen_as_replica) return;

    const auto& name = service.config->name;
    const bool answers = primary->evidence >= engine::PrimaryEvidence::own || !primary->obstacle.empty();
    const bool has_failed = !primary->is_healthy && primary->evidence != engine::PrimaryEvidence::none;
    for (const auto& other : service.servers) {
        if (&other == primary || other.is_sorry || other.is_leaving) continue;
        const engine::ServerId id{name, other.address};
        if (!other.seen_as_replica && !were_replicas.contains(id)) continue;

        const bool is_promoted = other.evidence >= engine::PrimaryEvidence::own && !is_wrong(other.lineage);
        if (is_promoted && answers) continue;
        if (is_promoted && has_failed) {
            const auto target = ref_of(engine_, {name, primary->address}, service.choice->host);
            replica_.overrides().add(now, DeposedServer{target, other.address});
            return;
        }
        replicas_.insert(id);
    }
}

// The servers that reported the role during a doubt lack the writes of the one that got the clients after it.
void Primaries::depose_rivals(Time now, const engine::ServiceStatus& service) {
    const auto& name = service.config->name;
    for (const auto& server : service.servers) {
        const engine::ServerId id{name, server.address};
        if (rivals_.erase(id) == 0 || server.address == service.choice->server) continue;
        if (server.deposed_by || server.seen_as_replica) continue;
        replica_.overrides().add(now, DeposedServer{ref_of(engine_, id), service.choice->server,
                                                    is_distinguishable(service, server.address)});
    }
    read_items(now);
}

// The engine refuses these servers by itself. The mark tells the other members, and is what an operator can lift on all.
void Primaries::depose_wrong(Time now, const engine::ServiceStatus& service) {
    for (const auto& server : service.servers) {
        if (!is_wrong(server.lineage) || server.role != engine::Role::primary || server.deposed_by) continue;
        const auto target = ref_of(engine_, {service.config->name, server.address});
        replica_.overrides().add(
            now, DeposedServer{target, service.holder->server, is_distinguishable(service, server.address)});
    }
}

void Primaries::depose(Time now, const std::vector<Authority>& authorities) {
    const auto were_replicas = std::exchange(replicas_, {});
    for (const auto& [name, follows, follows_master] : authorities) {
        const auto& service = *engine_.service(name);
        for (const auto& server : service.servers)
            if (service.is_in_doubt && server.evidence >= engine::PrimaryEvidence::own)
                rivals_.emplace(name, server.address);

        if (!service.choice) continue;
        if (!follows_master) depose_for_unused(now, service, were_replicas);
        if (service.is_in_doubt) continue;
        if (!follows && has_lost_its_choice(service)) depose_wrong(now, service);
        if (follows_master && replica_.key().empty()) reinstate(now, {name, service.choice->server});

        const auto* chosen = status_at(service, service.choice->server);
        if (chosen == nullptr || chosen->deposed_by || chosen->role != engine::Role::primary) continue;
        if (chosen->evidence == engine::PrimaryEvidence::denied) continue;
        depose_rivals(now, service);

        if (service.primary == service.choice) continue;
        const auto former = service.primary;
        engine_.confirm_primary(name);
        if (!former) continue;

        const auto* replaced = status_at(service, configured_as(*service.config, *former));
        if (replaced == chosen || (replaced != nullptr && (replaced->seen_as_replica || replaced->deposed_by)))
            continue;
        const auto address = replaced != nullptr ? replaced->address : former->server;
        // A name that has moved to the new primary must not take the mark there.
        auto target = ref_of(engine_, {name, address}, former->host);
        if (target.host == service.choice->host) target.host.clear();
        replica_.overrides().add(now, DeposedServer{target, chosen->address, is_distinguishable(service, address)});
    }
    read_items(now);
}

std::vector<events::Event> Primaries::take_events() {
    return std::exchange(events_, {});
}

}  // namespace lvs::director
