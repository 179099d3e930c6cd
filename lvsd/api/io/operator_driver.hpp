// SPDX-License-Identifier: GPL-2.0-or-later
//
// The driver that faces the operator: D-Bus, events with their log and notify programs, metrics, and the service
// manager.
//
// Owner: the main loop. Thread: the loop.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lvsd/api/dbus/io/dbus.hpp"
#include "lvsd/api/io/change_backlog.hpp"
#include "lvsd/api/io/notifier.hpp"
#include "lvsd/api/io/status_publisher.hpp"
#include "lvsd/api/io/view_publisher.hpp"
#include "lvsd/api/metrics/io/client.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/io/timer.hpp"
#include "lvsd/cluster/timeline/io/timeline_writer.hpp"
#include "lvsd/director/driver.hpp"
#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/director/io/watchdog.hpp"
#include "lvsd/status/alert_events.hpp"
#include "lvsd/status/problems.hpp"
#include "lvsd/status/snapshot/server_names.hpp"

namespace lvs::director {

class OperatorDriver final : public DriverOf<OperatorEffect> {
public:
    // A caller is about to read the status, with the `wanted` services. `is_screen`: it shows services, as `lvsctl top` and the page do.
    using Refresh = std::function<void(const status::Selection& wanted, bool is_screen)>;

    OperatorDriver(asio::io_context& loop, const Options& options, runner::Runner& runner, metrics::Stats& stats,
                   StatusPublisher& publisher, const LoopCallbacks& callbacks, Refresh refresh);

    // Serves D-Bus on the private socket. Returns an error if it cannot be bound, for example because another lvsd has
    // it. Call it before the other functions, because it creates the BusServer.
    [[nodiscard]] Result<void> listen(const std::string& socket_path);

    // Starts the watchdog, which also measures the delay of the loop.
    void start();

    // Serves D-Bus on the system bus, too. A missing bus is no error: lvsd tries again.
    void use_system_bus();

    // Kills the notify programs, and ends the watchdog, the metrics, D-Bus and the timeline.
    void close();

    // Gives a new configuration to the metrics, the notify programs and the timeline. A metrics address that cannot be
    // bound causes only an event and a problem.
    void reconcile(const Desired& desired) override;

    // A Reply must have the id of a request that has no answer yet.
    void perform(OperatorEffect effect, const Desired& desired) override;

    // Emits the changes that still wait, and closes nothing. close() does that.
    void stop(const Desired& desired) override;

    // Tells the service manager whether lvsd reloads or is ready. Call it after all other drivers have seen `desired`.
    void report_readiness(const Desired& desired);

    // Tells the service manager that lvsd ends, and cancels the snapshots that are scheduled.
    void report_stop();

    // Asks for a turn when the last notify program has ended.
    // It does nothing if none runs or waits.
    void await_notify_programs();

    // Gives the event to the stream, the log, the timeline, D-Bus and the notify programs. Every event passes through
    // here. `when` is its time on the monotonic clock.
    void emit(events::Event event, Time when);

    // Takes all present alerts, and emits the events that are due for those that have begun or ended.
    void emit_alerts(const std::vector<status::Alert>& alerts);

    // Takes this director's snapshot into the view of the cluster, and publishes that on D-Bus. It must not be null.
    void show(StatusPublisher::Snapshot snapshot);

    // Sends the line for `systemctl status` to the service manager, unless it has not changed.
    void set_status_line(std::string line);

    // Returns whether a command from D-Bus still waits for its Reply.
    [[nodiscard]] bool has_callers() const { return !callers_.empty(); }

    [[nodiscard]] bool is_notifier_idle() const { return notifier_.is_idle(); }

    // Appends the failures of notify programs, of storing the timeline, and of the metrics, if there are any.
    void add_problems(status::Problems& out) const;

private:
    void reply(const Reply& reply);
    void inherit_alerts(const std::vector<events::AlertName>& alerts);
    void on_command(const dbus::Command& command, const dbus::Caller& caller, dbus::Reply reply);
    void on_reader(const status::Selection& wanted, bool is_screen);
    [[nodiscard]] ViewPublisher::Callbacks view_callbacks();
    [[nodiscard]] metrics::Exposition scrape(metrics::Format format);
    [[nodiscard]] metrics::Client::Callbacks metrics_callbacks();

    asio::io_context& loop_;
    metrics::Stats& stats_;
    StatusPublisher& publisher_;
    LoopCallbacks callbacks_;
    Refresh refresh_;
    ServiceManager manager_;
    std::string status_line_;  // as last sent to the service manager
    bool is_ready_ = false;    // as the service manager knows it
    Applied applied_;
    Watchdog watchdog_;
    std::map<RequestId, dbus::Reply> callers_;
    std::uint64_t requests_ = 0;
    events::Stream stream_;
    events::AlertEvents alerts_;
    Timer alert_timer_{loop_};
    std::string host_name_;
    ServerNames server_names_;
    LastSeen named_servers_;
    TimelineWriter timeline_;
    ChangeBacklog backlog_;
    ViewPublisher view_;
    std::optional<dbus::BusServer> bus_;
    Notifier notifier_;
    metrics::Client metrics_;
};

}  // namespace lvs::director
