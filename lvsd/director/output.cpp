// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/output.hpp"

#include <algorithm>

#include "lvsd/api/commands/replies.hpp"

namespace lvs::director {

events::Event by_user(events::Event event, const std::string& user) {
    const auto is_user = [](const auto& detail) { return detail.first == "user"; };
    if (!user.empty() && std::ranges::none_of(event.details, is_user)) event.details.emplace_back("user", user);
    return event;
}

// A server that was down may have missed the gratuitous ARP of a failover, and would send its responses to the backup.
void Output::emit_changes() {
    if (changes_.empty()) return;
    transitions_.mark(changes_);

    std::set<IpAddress> returned;
    for (const auto& change : changes_)
        if (const auto* server = std::get_if<engine::ServerChanged>(&change);
            server && server->from == engine::ServerState::down)
            returned.insert(server->server.address);
    outbox_.effects.emplace_back(EmitChanges{std::exchange(changes_, {})});

    if (returned.empty()) return;
    const auto has_returned = [&returned](const Prefix& network) {
        return std::ranges::any_of(returned, [&network](const IpAddress& each) { return contains(network, each); });
    };
    for (const auto& router : engine_.config().routers)
        if (std::ranges::any_of(router.addresses, has_returned) || std::ranges::any_of(router.excluded, has_returned))
            outbox_.effects.emplace_back(SendGarp{router.name});
}

Effects& Output::effects() {
    emit_changes();
    return outbox_.effects;
}

void Output::emit(Time now, std::vector<events::Event> events) {
    for (auto& event : events)
        emit(now, std::move(event));
}

void Output::refuse(RequestId id, dbus::ErrorName error, std::string text) {
    add(Reply{id, director::refuse(error, std::move(text))});
}

Outbox Output::take(Time now, std::uint64_t status_generation) {
    emit_changes();
    const auto is_event = [](const Effect& effect) { return std::holds_alternative<Emit>(effect); };
    const bool is_new = status_.catch_up(status_generation);
    outbox_.has_changed = is_new || std::ranges::any_of(outbox_.effects, is_event);
    last_step_ = {.time = now, .had_patch = has_patch(), .had_effects = !outbox_.effects.empty()};
    return std::exchange(outbox_, {});
}

}  // namespace lvs::director
