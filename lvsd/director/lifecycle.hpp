// SPDX-License-Identifier: GPL-2.0-or-later
//
// The phases of the director (desired.hpp), and the conditions that end each one. Only enter() writes the phase.
// Pure. Owner: the director.
#pragma once

#include <optional>

#include "lvsd/director/running_config.hpp"

namespace lvs::director {

// The longest wait of the virtual routers for the checks and the table, and again for the master's connections.
inline constexpr Duration kRouterHold = std::chrono::seconds(10);

class Lifecycle final : public Part {
public:
    struct Progress {              // as the other parts report it
        bool has_table = false;    // the kernel has the engine's table, or cannot take it
        bool may_preempt = false;  // it agrees with the other directors, and has closed the sessions of former servers
        bool is_stored = false;    // nothing waits for the state directory
    };

    Lifecycle(const Start& start, RunningConfig& config, HostMonitor& host, HandoffWriter& handoff, Output& out,
              DesiredPhase& own)
        : config_(config),
          host_(host),
          handoff_(handoff),
          out_(out),
          own_(own),
          has_former_warden_(start.has_warden),
          resumes_(start.resumes) {}

    // Asks for the facts that the first configuration needs. Call it in each step of the phase `reading`.
    void read_kernel(Time now, const model::Config& config);

    // Gives the engine the table that read_kernel() has asked for. It ignores any other table.
    void on_table(const ipvs::Table& table);

    // Records the request; next_phase_to_stop() acts on it. Only the first signal counts.
    void request_stop(Time now, Signal signal);

    // Returns the phase to which a requested stop leads now; absent if the phase stays.
    // `must_drain`: lvsd-proxy may have clients on a virtual address.
    [[nodiscard]] std::optional<Phase> next_phase_to_stop(Time now, const Observed& observed,
                                                          heartbeat::Membership membership, bool must_drain) const;

    // Returns the next phase if the present one has done its work or used up its time; otherwise nothing.
    [[nodiscard]] std::optional<Phase> next_phase(Time now, const Observed& observed, Progress progress) const;

    // Sets the phase, and starts its time limit. For `stopping` it also decides the Ending. It asserts that `phase` is
    // later than the present one.
    void enter(Time now, Phase phase, const Observed& observed);

    // Updates lacks_connections(). Call it in each step while the director runs.
    void derive(const Observed& observed);

    // Returns true if the director serves, although the master's connections have not arrived yet. Its routers run, so
    // that they can replace a master that fails, and the ranking keeps them from preempting.
    [[nodiscard]] bool lacks_connections() const { return lacks_connections_.value; }

    [[nodiscard]] bool is_stop_requested() const { return stop_.has_value(); }

    // Returns true if the director has ever entered the phase `serving`.
    [[nodiscard]] bool has_served() const { return has_served_; }

    [[nodiscard]] Deadline deadline_in_any_phase() const override;

    // Until the director has served, it hides the virtual routers, and reports if lvsd resumes the roles of a warden.
    void describe(Readings& readings) const override;

    [[nodiscard]] std::uint64_t generation() const override {
        return static_cast<std::uint64_t>(desired_.phase) + lacks_connections_.generation;
    }

private:
    enum class Reading : std::uint8_t { begin, host, lists, table, done };
    struct Stop {
        Signal signal = Signal::stop;
        Time warden_deadline{};  // a restart waits until then for a warden that is starting
    };
    [[nodiscard]] bool is_prepared(const Observed& observed, Progress progress) const;
    [[nodiscard]] bool awaits_connections(const Observed& observed) const;
    [[nodiscard]] bool can_detach(const Observed& observed) const;
    void begin_stop(Time now, const Observed& observed);

    RunningConfig& config_;
    HostMonitor& host_;
    HandoffWriter& handoff_;
    Output& out_;
    DesiredPhase& own_;
    engine::Engine& engine_ = config_.engine();
    const Desired& desired_ = out_.desired();

    const bool has_former_warden_;  // the former lvsd's warden waits for this one
    const bool resumes_;            // that warden has roles to resume
    Reading reading_ = Reading::begin;
    Time phase_ends_ = Time::max();
    std::optional<Stop> stop_;
    bool has_served_ = false;
    Versioned<bool> lacks_connections_;
};

}  // namespace lvs::director
