// SPDX-License-Identifier: GPL-2.0-or-later
//
// The consequences of the positions of database servers (lvsd/config/model/position.hpp).
//
// A service with `select = "one"` remembers the newest position of its holder, the server that has had the clients last.
//
//   1. The holder is never refused for its position. If its data changes or goes back, the service reports a DataLoss.
//   2. Another primary that is stale, forked or foreign gets no clients, unless an operator or a cluster manager says so.
//   3. A server that was last seen as a replica of the holder is an heir, even if it is behind. So is a primary that the
//      holder now copies.
//
// A replica with `max_lag` is late if it lacks a position that the primary of its service had that long ago.
#include <algorithm>
#include <utility>

#include "lvsd/balancing/engine/impl.hpp"

namespace lvs::engine {
namespace {

using model::Lineage;
using model::ReportedRole;

// The next lvsd gets a position that is at most so old, also after a loss of power.
constexpr Duration kRecordInterval = std::chrono::seconds(10);

// Returns the first check of the server that knows its position, or null.
const CheckSlot* positioned_check(const Slots& slots, const ServerStatus& server) {
    for (const auto id : server.checks)
        if (const auto slot = slots.find(id); slot != slots.end() && slot->second.position) return &slot->second;
    return nullptr;
}

bool is_galera(const model::Position& position) {
    return std::holds_alternative<model::GaleraPosition>(position);
}

// Galera has no roles. All its nodes take writes.
bool takes_writes(const CheckSlot* check) {
    return check != nullptr && (check->position_role == ReportedRole::primary || is_galera(*check->position));
}

bool is_replica(const CheckSlot* check) {
    return check != nullptr && check->position_role == ReportedRole::replica;
}

void forget_former_data(Server& server) {
    server.is_reinstated = false;
    server.has_left_holder = false;
    server.foreign_process.reset();
}

// ---- the holder -------------------------------------------------------------------------------------------

// Makes `position` the newest one of the service, which has a holder already. `chosen` is that one, or its successor.
void continue_history(Time now, Service& service, std::size_t chosen, const model::Position& position) {
    auto& holder = *service.status.holder;
    const auto& address = service.status.servers[chosen].address;
    const auto lineage = lineage_of(position, holder.position);

    if (lineage >= Lineage::behind && !service.servers[chosen].is_reinstated) {
        const auto gap = lineage == Lineage::behind ? gap_of(position, holder.position) : model::Gap{};
        service.status.data_loss = {address, now, lineage, gap};
    }

    holder.has_only_inherited = holder.server != address || (holder.has_only_inherited && holder.position == position);
    holder.position = position;
    if (holder.server == address) return;

    // A standby that merely loses its standby.signal stays on the timeline. Its predecessor still has that one, too.
    const bool has_moved_folder = lineage == Lineage::same_folder && !service.servers[chosen].was_replica;
    const bool is_distinct = has_moved_folder || (lineage != Lineage::same_folder && lineage != Lineage::stale);
    holder.distinct_predecessor = is_distinct ? std::optional(holder.server) : std::nullopt;
    holder.server = address;
    for (auto& server : service.servers) {
        server.was_replica = false;
        forget_former_data(server);
    }
}

// A server that takes writes beside the working holder leaves its history. But in a switchover the two may overlap.
void note_promoted_replicas(const Slots& slots, Service& service, Time holder_seen) {
    constexpr Duration kLongestOverlap = std::chrono::seconds(5);
    for (std::size_t i = 0; i < service.configured; ++i) {
        const auto* check = positioned_check(slots, service.status.servers[i]);
        if (!takes_writes(check)) continue;

        auto& server = service.servers[i];
        if (check->position_role_since < holder_seen) server.was_replica = false;
        if (check->position_role_since + kLongestOverlap < holder_seen) server.has_left_holder = true;
    }
}

// Makes the chosen server the holder, with its present position. Returns whether the next lvsd should get that now.
bool update_holder(Time now, const Slots& slots, Service& service) {
    auto& status = service.status;
    const auto chosen = status.choice ? position_of(service, status.choice->server) : std::nullopt;
    if (!chosen || status.is_in_doubt || status.servers[*chosen].deposed_by) return false;

    const auto* check = positioned_check(slots, status.servers[*chosen]);
    if (!takes_writes(check)) return false;

    if (status.holder)
        continue_history(now, service, *chosen, *check->position);
    else
        status.holder = {status.choice->server, *check->position};
    note_promoted_replicas(slots, service, check->position_read);

    const bool is_new = !service.recorded || service.recorded->server != status.holder->server;
    const bool is_due = is_new || (service.recorded != status.holder && now >= service.next_record);
    if (is_due) {
        service.recorded = status.holder;
        service.next_record = now + kRecordInterval;
    }
    return is_due;
}

// ---- the other servers ------------------------------------------------------------------------------------

// Returns null if positions cannot decide. That is so if the holder has left the file, or if the clients have moved on to
// a server whose position is unknown. And a Galera cluster without a primary component may get a new UUID at its bootstrap.
const Holder* binding_holder(const Slots& slots, const Service& service) {
    const auto& holder = service.status.holder;
    const auto index = holder ? position_of(service, holder->server) : std::nullopt;
    if (!index || !is_choice(service, *index)) return nullptr;

    const auto is_in_its_cluster = [&](const ServerStatus& server) {
        const auto* check = positioned_check(slots, server);
        return check != nullptr && check->position == holder->position;
    };
    if (is_galera(holder->position) && std::ranges::none_of(service.status.servers, is_in_its_cluster)) return nullptr;
    return &*holder;
}

// Returns the check of the primary that the holder now copies. It is null unless exactly one can be that.
const CheckSlot* source_of(const Holder& holder, const Slots& slots, const Service& service) {
    const auto* own = positioned_check(slots, service.status.servers[service.index.at(holder.server)]);
    if (!is_replica(own)) return nullptr;

    const CheckSlot* source = nullptr;
    for (const auto& server : service.status.servers) {
        const auto* check = positioned_check(slots, server);
        if (!takes_writes(check) || !copies(*own->position, *check->position)) continue;
        if (is_wrong(lineage_of(*check->position, holder.position))) continue;

        if (source != nullptr) return nullptr;
        source = check;
    }
    return source;
}

// Returns the lineage of a primary by its position, and by what lvsd has seen of it before.
Lineage judge_primary(const model::Position& position, const Holder& holder, Server& server) {
    const auto lineage = lineage_of(position, holder.position);
    const auto process = process_of(position);

    // One key must not make an empty Redis a candidate.
    if (lineage == Lineage::foreign) server.foreign_process = process;
    if (lineage == Lineage::unknown && process && process == server.foreign_process) return Lineage::foreign;

    if (server.was_replica && lineage != Lineage::same_server && lineage < Lineage::forked) return Lineage::heir;
    if (server.has_left_holder && lineage == Lineage::behind && !lacks_only_housekeeping(position, holder.position))
        return Lineage::forked;

    // The predecessor has all inherited GTIDs, too, and lvsd may have missed the holder's first writes.
    if (lineage == Lineage::heir && !process && holder.has_only_inherited) return Lineage::unknown;
    return lineage;
}

// Returns whether the status of a server has changed.
bool update_lineages(const Slots& slots, Service& service) {
    const auto* holder = binding_holder(slots, service);
    const auto* source = holder != nullptr ? source_of(*holder, slots, service) : nullptr;

    bool has_changed = false;
    for (std::size_t i = 0; i < service.configured; ++i) {
        auto& status = service.status.servers[i];
        auto& server = service.servers[i];
        const auto* check = positioned_check(slots, status);
        const bool is_compared = holder != nullptr && status.address != holder->server;

        const bool strays = is_compared && is_replica(check) && !follows(*check->position, holder->position);
        if (is_compared && is_replica(check) && !strays) server.was_replica = true;
        if (is_replica(check) && !strays) forget_former_data(server);

        auto lineage = Lineage::unknown;
        if (is_compared && takes_writes(check))
            lineage = check == source ? Lineage::heir : judge_primary(*check->position, *holder, server);

        const bool is_believed = server.is_reinstated || status.evidence == PrimaryEvidence::named;
        if (is_believed && is_wrong(lineage)) lineage = Lineage::unknown;

        has_changed |= status.lineage != lineage || status.is_stray_replica != strays;
        status.lineage = lineage;
        status.is_stray_replica = strays;
    }
    return has_changed;
}

// ---- lag --------------------------------------------------------------------------------------------------

// Returns null unless exactly one running server says that it is the primary.
const CheckSlot* check_of_only_primary(const Slots& slots, const Service& service) {
    const CheckSlot* found = nullptr;
    for (const auto& server : service.status.servers) {
        const auto* check = positioned_check(slots, server);
        if (!takes_writes(check)) continue;
        if (found != nullptr && process_behind(*found) != process_behind(*check)) return nullptr;
        found = check;
    }
    return found;
}

// Returns whether a replica has become late, or has caught up.
bool update_lag(const Slots& slots, Service& service) {
    const auto* primary = check_of_only_primary(slots, service);

    bool has_changed = false;
    for (std::size_t i = 0; i < service.configured; ++i) {
        auto& server = service.servers[i];
        const auto* check = positioned_check(slots, service.status.servers[i]);
        const auto* max_lag = is_replica(check) ? param<Duration>(check->wanted.check->params, "max_lag") : nullptr;

        if (max_lag != nullptr && (!server.lag || server.lag->max_lag() != *max_lag)) server.lag.emplace(*max_lag);
        if (server.lag && primary != nullptr) server.lag->add(primary->position_received, *primary->position);

        const bool is_late = max_lag != nullptr && server.lag->is_exceeded(check->position_read, *check->position);
        has_changed |= server.is_late != is_late;
        server.is_late = is_late;
    }
    return has_changed;
}

}  // namespace

void take_position(Time now, CheckSlot& slot, const std::optional<model::Position>& position) {
    if (slot.position != position) slot.position_received = now;
    slot.position = position;

    const auto role = slot.finding.role;
    if (role == ReportedRole::unknown || role == slot.position_role) return;
    slot.position_role = role;
    slot.position_role_since = now;
}

std::uint64_t process_behind(const CheckSlot& slot) {
    const auto process = slot.position ? process_of(*slot.position) : std::nullopt;
    return process.value_or(std::to_underlying(slot.wanted.id));
}

bool apply_positions(Time now, const Slots& slots, Service& service) {
    auto& status = service.status;
    if (!service.has_positions || status.is_leaving || !status.config->runs_on(model::Planes::layer4)) return false;

    const auto loss = status.data_loss;
    if (loss && now - loss->since >= kDataLossShown) status.data_loss.reset();

    bool has_changed = update_lag(slots, service);
    if (selects_one(service)) {
        has_changed |= update_holder(now, slots, service);
        has_changed |= update_lineages(slots, service);
    }
    return has_changed || status.data_loss != loss;
}

void Engine::reinstate(Time now, const ServerId& server, Changes& out) {
    const auto [service, index] = impl_->find_server(server);
    if (service == nullptr || !is_wrong(service->status.servers[index].lineage)) return;

    service->servers[index].is_reinstated = true;
    impl_->reselect(now, *service, out);
}

}  // namespace lvs::engine
