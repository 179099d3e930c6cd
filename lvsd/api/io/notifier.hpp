// SPDX-License-Identifier: GPL-2.0-or-later
//
// Runs the configured programs for events: those of [notify], and of `notify` in routers and services.
//
//   event --Notifier--> commands, in order per object --runner::Runner--> programs, in a process of its own
//
// The Runner takes care of the order, the timeout, the user and the number of programs. A program that hangs delays
// only later programs of the same object. If a program fails, this is an event, too. Such an event starts no program,
// so a program that always fails causes no endless loop.
//
// Owner: the daemon. Thread: the loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "lvsd/api/metrics/metrics.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/base/runner/io/client.hpp"
#include "lvsd/config/model/model.hpp"
#include "lvsd/status/events.hpp"

namespace lvs::director {

// Returns "NAME,nobody". As runner::Command::user, this runs a command as `name`, or as nobody if there is no such
// user.
[[nodiscard]] std::string or_nobody(const std::string& name);

// Selects the configured commands for an event, and builds their environment. Pure.
class NotifyPlan {
public:
    NotifyPlan() = default;
    NotifyPlan(const model::Config& config, std::string user);  // `user` becomes runner::Command::user

    // Returns the commands to run for the event. The object's own command comes first, then the one of [notify].
    // The list is empty if `events` in [notify] does not name the event.
    [[nodiscard]] std::vector<runner::Command> commands_for(const events::Event& event) const;

    // Returns whether the configuration has no notify program at all.
    [[nodiscard]] bool empty() const { return everything_.empty() && routers_.empty() && services_.empty(); }

private:
    using Argv = std::vector<std::string>;
    [[nodiscard]] const Argv* own_command(const events::Event& event) const;

    std::set<std::string, std::less<>> events_;
    Argv everything_;
    std::map<std::string, Argv, std::less<>> routers_, services_;
    std::string user_;
    Duration timeout_{};
    bool is_sandboxed_ = true;
};

// The environment that describes an event, as "NAME=value". lvsd.toml(5) lists the names.
[[nodiscard]] std::vector<std::string> notify_environment(const events::Event& event);

// Returns the key of the event's object. Programs with the same key run one after the other.
[[nodiscard]] std::string notify_key(const events::Event& event);

class Notifier {
public:
    using Emit = std::function<void(events::Event)>;
    Notifier(asio::io_context& loop, runner::Runner& runner, metrics::Stats::Notify& stats, Emit emit);

    void configure(const model::Config& config);  // queued commands keep their old settings

    // Queues the programs that are configured for the event, if any. A program that fails causes an event later.
    void on_event(const events::Event& event);

    // Returns whether no notify program runs or waits.
    [[nodiscard]] bool is_idle() const { return under_way_ == 0; }

    // Describes a program whose last run for a kind of event failed or was left out. Empty: there is none.
    // configure() forgets these failures.
    [[nodiscard]] std::string failure() const { return failures_.empty() ? "" : failures_.begin()->second; }

    // Calls `done` once, from the loop, when no program runs or waits. It polls every 20 ms. A second call replaces the
    // first one's `done`.
    void when_idle(std::function<void()> done);

    void stop();  // kills running programs and drops queued ones

private:
    void run(const events::Event& event, runner::Command command);
    void on_end(std::uint64_t sequence, const std::string& program, const runner::CommandEnd& end);
    void on_lost();

    runner::Runner& runner_;
    metrics::Stats::Notify& stats_;
    Emit emit_;
    NotifyPlan plan_;
    std::map<std::pair<std::vector<std::string>, std::string_view>, std::string> failures_;  // by command and event
    std::size_t under_way_ = 0;  // given to the runner, not ended
    std::uint64_t lost_since_report_ = 0;
    Timer idle_timer_;
};

}  // namespace lvs::director
