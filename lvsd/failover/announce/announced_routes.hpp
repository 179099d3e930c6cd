// SPDX-License-Identifier: GPL-2.0-or-later
//
// The routes that an active director announces (lvsd/failover/announce), with `lvsctl leave` and `lvsctl join`.
// Pure. Owner: the director.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "lvsd/director/lifecycle.hpp"
#include "lvsd/failover/announce/announcer.hpp"
#include "lvsd/failover/trackers/self_check.hpp"

namespace lvs::director {

class AnnouncedRoutes final : public Part {
public:
    AnnouncedRoutes(Time now, const RunningConfig& config, const SelfCheck& self_check, const Lifecycle& lifecycle,
                    HandoffWriter& handoff, Output& out, DesiredRoutes& own);

    // Begins to leave, for at most 5 s, when lvsd is leaving. Withdraws all routes when it stops without a detach.
    void on_phase(Time now, Phase phase) override;

    // Begins a graceful withdrawal, and replies when the handoff has it. Refuses without a routing table, during a
    // stop, and, unless forced, if this director announces and no other one does.
    void run(Time now, const Call& call, const dbus::Leave& command);

    // Ends a leave, and replies when the handoff has it. Refuses during a stop, and without a routing table unless this
    // director has left.
    void run(Time now, const Call& call, const dbus::Join& command);

    // Updates Desired::exports, and emits an event for each change. Does nothing unless the director serves.
    void derive(Time now, const Observed& observed);

    [[nodiscard]] const announce::Announcer& announcer() const { return announcer_.value; }

    // Returns when derive() is due for a hold-down or a count of the traffic. Absent unless the director serves.
    [[nodiscard]] Deadline deadline() const override {
        return desired_.is_serving() ? announcer().deadline() : std::nullopt;
    }

    // Writes the membership and the announced addresses to `readings.cluster`, if a routing table is configured.
    void describe(Readings& readings) const override { announcer().describe(engine_.config(), readings.cluster); }

    [[nodiscard]] std::uint64_t generation() const override { return membership_.generation + own_.exports.generation; }

private:
    void change_membership(Time now, RequestId id, bool leaves);
    [[nodiscard]] std::uint64_t sources() const;

    const RunningConfig& config_;
    const SelfCheck& self_check_;
    const Lifecycle& lifecycle_;
    HandoffWriter& handoff_;
    Output& out_;
    DesiredRoutes& own_;
    const engine::Engine& engine_ = config_.engine();
    const Desired& desired_ = out_.desired();

    Versioned<announce::Announcer> announcer_;
    Versioned<bool> can_balance_;
    Versioned<std::pair<heartbeat::Membership, std::string>> membership_;  // with its reason
    LastSeen derived_;
};

}  // namespace lvs::director
