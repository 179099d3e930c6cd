// SPDX-License-Identifier: GPL-2.0-or-later
//
// Collects the output of the director's parts: the effects of one step, in their order. Pure.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "lvsd/director/part.hpp"
#include "lvsd/status/snapshot/transitions.hpp"

namespace lvs::director {

// Names the user who has caused the event, unless it has one or `user` is empty.
[[nodiscard]] events::Event by_user(events::Event event, const std::string& user);

class Output {
public:
    Output(const engine::Engine& engine, const Desired& desired) : engine_(engine), desired_(desired) {}

    [[nodiscard]] const Desired& desired() const { return desired_; }

    // Returns the list to which the engine adds its changes. They become an effect before the next one that is added.
    [[nodiscard]] engine::Changes& changes() { return changes_; }

    // Returns the effects of this step, to add more. It first appends the effects of the engine's changes so far.
    [[nodiscard]] Effects& effects();

    [[nodiscard]] Transitions& transitions() { return transitions_; }
    void add(Effect effect) { effects().push_back(std::move(effect)); }
    void emit(Time now, events::Event event) { add(Emit{std::move(event), now}); }
    void emit(Time now, std::vector<events::Event> events);

    // Adds a Reply that answers the request with this error.
    void refuse(RequestId id, dbus::ErrorName error, std::string text);

    // These two set the step's changes for IPVS and for lvsd-proxy. A second call in one step replaces the first.
    void set_patch(engine::Patch patch) { outbox_.patch = std::move(patch); }
    void set_pools(proxy::PoolChanges pools) { outbox_.pools = std::move(pools); }
    [[nodiscard]] bool has_patch() const { return outbox_.patch.has_value(); }

    // Ends a step: returns its output, and begins an empty one. Outbox::has_changed is set if the step has an Emit, or
    // if `status_generation` is new.
    [[nodiscard]] Outbox take(Time now, std::uint64_t status_generation);

    struct LastStep {
        Time time{};
        bool had_patch = false, had_effects = false;
    };

    // Describes the step that the last take() has ended.
    [[nodiscard]] const LastStep& last_step() const { return last_step_; }

private:
    void emit_changes();

    const engine::Engine& engine_;
    const Desired& desired_;
    Outbox outbox_;
    engine::Changes changes_;
    Transitions transitions_;
    LastStep last_step_;
    LastSeen status_;
};

}  // namespace lvs::director
