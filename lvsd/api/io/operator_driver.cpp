// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/api/io/operator_driver.hpp"

#include <memory>

#include "lvsd/base/log.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/base/overloaded.hpp"
#include "lvsd/director/io/wall_time.hpp"
#include "lvsd/host/preflight/io/host_facts.hpp"

namespace lvs::director {

OperatorDriver::OperatorDriver(asio::io_context& loop, const Options& options, runner::Runner& runner,
                               metrics::Stats& stats, StatusPublisher& publisher, const LoopCallbacks& callbacks,
                               Refresh refresh)
    : loop_(loop),
      stats_(stats),
      publisher_(publisher),
      callbacks_(callbacks),
      refresh_(std::move(refresh)),
      watchdog_(loop, manager_, stats.loop_delay),
      host_name_(options.name),
      timeline_(loop, options.state_dir, callbacks, [this](const auto& alerts) { inherit_alerts(alerts); }),
      backlog_(loop, [this](events::Event event, Time when) { emit(std::move(event), when); }),
      view_(loop, view_callbacks()),
      notifier_(loop, runner, stats.notify, callbacks.emit),
      metrics_(loop, options.metrics_path, metrics_callbacks()) {}

Result<void> OperatorDriver::listen(const std::string& socket_path) {
    bus_.emplace(loop_);
    bus_->show_trends(view_.view());
    bus_->on_call(std::bind_front(&OperatorDriver::on_reader, this));
    bus_->show_events(stream_);
    bus_->on_timeline([this](const events::Query& query, dbus::Reply reply) {
        const auto& shown = publisher_.shown();
        timeline_.read(query, shown ? shown->cluster : status::Cluster(), std::move(reply));
    });
    bus_->on_command([this](const dbus::Command& command, const dbus::Caller& caller, dbus::Reply reply) {
        on_command(command, caller, std::move(reply));
    });
    return bus_->listen(socket_path);
}

void OperatorDriver::start() {
    watchdog_.start();
}

void OperatorDriver::use_system_bus() {
    bus_->use_system_bus();
}

void OperatorDriver::close() {
    notifier_.stop();
    watchdog_.stop();
    metrics_.stop();
    bus_->stop();
    timeline_.close();
}

// A metrics address that cannot be bound does not fail the reload, because no client traffic depends on it.
void OperatorDriver::reconcile(const Desired& desired) {
    const auto& config = *desired.config;
    if (applied_.is_due(desired.resolutions)) server_names_.configure(config);
    for (const auto position : desired.servers.take_changed(named_servers_))
        server_names_.configure(config.services[position]);
    if (!applied_.is_due(desired.config_generation)) return;

    metrics_.configure(config.metrics);
    notifier_.configure(config);
    timeline_.set_director(config.cluster.name.empty() ? host_name_ : config.cluster.name);
}

void OperatorDriver::perform(OperatorEffect effect, const Desired&) {
    std::visit(Overloaded{[this](Emit& one) { emit(std::move(one.event), one.when); },
                          [this](const EmitChanges& many) { backlog_.add(monotonic_now(), many.changes); },
                          [](const LogWarning& line) { log(Level::warning, ev::reload, to_string(line.warning)); },
                          [this](const Reply& each) { reply(each); },
                          [this](ReportArrived& arrived) { view_.on_report(std::move(arrived)); },
                          [this](timeline::PeerMessage& message) { timeline_.receive(std::move(message)); }},
               effect);
}

void OperatorDriver::stop(const Desired&) {
    backlog_.emit_all();
}

void OperatorDriver::add_problems(status::Problems& out) const {
    add_error(out, status::Cause::notify, notifier_.failure());
    add_error(out, status::Cause::events_not_stored, timeline_.failure());
    metrics_.add_problems(out);
}

// ---- callers ----------------------------------------------------------------------------------------------

void OperatorDriver::on_command(const dbus::Command& command, const dbus::Caller& caller, dbus::Reply reply) {
    const RequestId id{++requests_};
    callers_.emplace(id, std::move(reply));
    const bool needs_addresses = std::holds_alternative<dbus::ClusterInit>(command);
    callbacks_.handle(
        Request{id, command, needs_addresses ? preflight::read_addresses() : cluster::InterfaceAddresses(), caller});
}

void OperatorDriver::reply(const Reply& reply) {
    callers_.extract(reply.id).mapped()(reply.answer);
}

void OperatorDriver::on_reader(const status::Selection& wanted, bool is_screen) {
    view_.on_reader(wanted);
    refresh_(wanted, is_screen);
}

ViewPublisher::Callbacks OperatorDriver::view_callbacks() {
    return {.show = [this](StatusPublisher::Snapshot view) { bus_->update(std::move(view)); },
            .send = callbacks_.handle,
            .refresh = [this](const status::Selection& wanted) { refresh_(wanted, wanted.count != 0); }};
}

// Prometheus scrapes each director and adds up their figures itself. So only the outages are those of the cluster.
metrics::Exposition OperatorDriver::scrape(metrics::Format format) {
    refresh_(status::kAllServices, false);
    ++stats_.scrapes;
    stats_.cluster_alerts = view_.shown()->daemon.alerts;

    const auto& own = publisher_.shown();
    return metrics::Exposition(own ? own : std::make_shared<const status::Snapshot>(), stats_, format);
}

metrics::Client::Callbacks OperatorDriver::metrics_callbacks() {
    const auto read_page = [this](const metrics::PageQuery& query) {
        on_reader(metrics::selection_of(query), true);
        return metrics::page_json(query, *view_.shown(), view_.view());
    };
    const auto on_failure = [this](const std::string& reason) {
        callbacks_.emit(events::daemon_event(ev::metrics_failed, Level::error, reason));
    };

    return {.scrape = std::bind_front(&OperatorDriver::scrape, this),
            .read_page = read_page,
            .on_failure = on_failure,
            .on_recovery = callbacks_.on_change};
}

void OperatorDriver::show(StatusPublisher::Snapshot snapshot) {
    view_.on_snapshot(std::move(snapshot));
}

// ---- events -----------------------------------------------------------------------------------------------

void OperatorDriver::emit(events::Event event, Time when) {
    event.time = status::WallTime(Duration(wall_clock_ns_of(when)));
    server_names_.add_to(event);
    const auto& told = stream_.append(std::move(event));
    ++stats_.events[told.name()];
    log(told.level, *told.id, told.log_message.empty() ? told.message : told.log_message, events::log_fields(told));
    timeline_.add(told);
    bus_->on_event();
    notifier_.on_event(told);
    callbacks_.on_change();
}

void OperatorDriver::emit_alerts(const std::vector<status::Alert>& alerts) {
    const auto now = monotonic_now();
    for (auto& event : alerts_.update(now, alerts))
        emit(std::move(event), now);

    alert_timer_.cancel();
    if (const auto due = alerts_.deadline()) alert_timer_.start(*due - now, [this] { publisher_.show(std::nullopt); });
}

void OperatorDriver::inherit_alerts(const std::vector<events::AlertName>& alerts) {
    for (const auto& alert : alerts)
        alerts_.inherit(alert);
    if (!alerts.empty()) callbacks_.on_change();
}

void OperatorDriver::await_notify_programs() {
    if (!notifier_.is_idle()) notifier_.when_idle(callbacks_.on_change);
}

// ---- the service manager ----------------------------------------------------------------------------------

void OperatorDriver::report_readiness(const Desired& desired) {
    const bool has_new_signal = applied_.is_due(desired.reload_signals);
    if (has_new_signal && desired.is_serving()) {
        manager_.reloading();
        is_ready_ = false;
    }

    if (desired.is_ready() && !is_ready_) {
        manager_.ready("Running");
        status_line_.clear();
        callbacks_.on_change();
    }
    is_ready_ = desired.is_ready();
}

void OperatorDriver::report_stop() {
    manager_.stopping();
    publisher_.stop();
    view_.stop();
    alert_timer_.cancel();
}

void OperatorDriver::set_status_line(std::string line) {
    if (line == status_line_) return;
    status_line_ = std::move(line);
    manager_.status(status_line_);
}

}  // namespace lvs::director
