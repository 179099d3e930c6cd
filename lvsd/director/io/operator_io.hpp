// SPDX-License-Identifier: GPL-2.0-or-later
//
// The drivers that face the operator: D-Bus, events with their log and notify programs, metrics, and the service manager.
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
#include "lvsd/api/metrics/io/client.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/director/io/callbacks.hpp"
#include "lvsd/director/io/change_backlog.hpp"
#include "lvsd/director/io/drivers/notifier.hpp"
#include "lvsd/director/io/drivers/timeline_writer.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/director/io/status_publisher.hpp"
#include "lvsd/director/io/watchdog.hpp"
#include "lvsd/director/loop/drivers.hpp"
#include "lvsd/director/status/server_names.hpp"
#include "lvsd/status/alert_events.hpp"
#include "lvsd/status/problems.hpp"
#include "lvsd/status/trends.hpp"

namespace lvs::director {

class OperatorIo final : public OperatorDrivers {
public:
    // A caller is about to read the status. `is_screen`: as in dbus::BusServer::on_call().
    using Refresh = std::function<void(bool is_screen)>;
    OperatorIo(asio::io_context& loop, const Options& options, runner::Runner& runner, metrics::Stats& stats,
               StatusPublisher& publisher, const LoopCallbacks& callbacks, Refresh refresh);
    [[nodiscard]] Result<void> listen(const std::string& socket_path);  // fails if another lvsd does
    void start();
    void use_system_bus();
    void close();

    void configure_outputs(const model::Config& config) override;
    void on_reloading() override { manager_.reloading(); }
    void on_ready() override;
    void on_stopping() override;
    void carry_out(Emit& one) override { emit(std::move(one.event), one.when); }
    void carry_out(const EmitChanges& many) override { backlog_.add(monotonic_now(), many.changes); }
    void carry_out(const LogWarning& line) override;
    void carry_out(const Reply& reply) override;
    void carry_out(timeline::Letter& letter) override { timeline_.receive(std::move(letter)); }
    void flush_events() override { backlog_.emit_all(); }
    void await_notify_programs() override;

    void emit(events::Event event, Time when);                   // every event passes through here
    void emit_alerts(const std::vector<status::Alert>& alerts);  // if one has begun or ended
    void find_alerts_later();                                    // the last snapshot was a summary, which lacks some
    void name_servers(const model::Config& config) { server_names_.configure(config); }  // in events
    void show(StatusPublisher::Snapshot snapshot);
    [[nodiscard]] bool is_watched() const { return bus_->is_watched(); }
    void set_status_line(std::string line);
    [[nodiscard]] bool has_callers() const { return !callers_.empty(); }
    [[nodiscard]] bool is_notifier_idle() const { return notifier_.is_idle(); }
    void add_problems(status::Problems& out) const;

private:
    void find_alerts_at(Time time);
    void inherit_alerts(const std::vector<events::AlertName>& alerts);
    void on_command(const dbus::Command& command, const dbus::Caller& caller, dbus::Reply reply);
    [[nodiscard]] metrics::Exposition scrape(metrics::Format format);
    [[nodiscard]] metrics::Client::Callbacks metrics_callbacks();

    asio::io_context& loop_;
    metrics::Stats& stats_;
    StatusPublisher& publisher_;
    LoopCallbacks callbacks_;
    Refresh refresh_;
    ServiceManager manager_;
    std::string status_line_;  // as last sent to the service manager
    Watchdog watchdog_;
    std::map<RequestId, dbus::Reply> callers_;
    std::uint64_t requests_ = 0;
    events::Stream stream_;
    events::AlertEvents alerts_;
    asio::steady_timer alert_timer_{loop_};
    std::optional<Time> alerts_due_;
    std::string host_name_;
    ServerNames server_names_;
    TimelineWriter timeline_;
    ChangeBacklog backlog_;
    status::Trends trends_;
    std::optional<dbus::BusServer> bus_;
    Notifier notifier_;
    metrics::Client metrics_;
};

}  // namespace lvs::director
