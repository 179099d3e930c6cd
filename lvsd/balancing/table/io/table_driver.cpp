// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/table/io/table_driver.hpp"

#include <algorithm>

#include "ipvs/io/direct.hpp"
#include "lvsd/base/overloaded.hpp"

namespace lvs::director {

TableDriver::TableDriver(asio::io_context& loop, const Desired& desired, PeerChannel& channel, metrics::Stats& stats,
                         const LoopCallbacks& callbacks, std::function<void()> on_module)
    : desired_(desired),
      channel_(channel),
      callbacks_(callbacks),
      kernel_(
          loop, desired, stats,
          {callbacks.emit, callbacks.handle, callbacks.on_change, [this] { on_available(); }, std::move(on_module)}),
      sessions_(loop, callbacks.emit, callbacks.handle),
      conn_sync_(loop, kernel_.kernel(), desired, channel, {callbacks.emit, callbacks.on_change}) {}

void TableDriver::reconcile(const Desired& desired) {
    const bool has_reloaded = applied_.is_due(desired.config_generation);
    const bool has_new_settings = applied_.is_due(desired.kernel);
    if (has_reloaded) {
        sessions_.forget_failure();
        kernel_.on_reload();
    }

    // A request for the sync daemons would load IPVS, so they wait until it has answered.
    if ((has_reloaded || has_new_settings) && kernel_.reconciler().is_settled()) on_available();
    if (has_new_settings) kernel_.on_settings();

    if (desired.phase != phase_) conn_sync_.on_phase();
    phase_ = desired.phase;
}

void TableDriver::perform(TableEffect effect, const Desired& desired) {
    auto& reconciler = kernel_.reconciler();
    const bool has_source_nat = desired.kernel.value.source_nat.has_value();

    std::visit(Overloaded{[&](engine::Patch& patch) { reconciler.change_desired(std::move(patch)); },
                          [&](ReadTable) { kernel_.read_table(); },
                          [&](ReadServices& read) { reconciler.reconcile_services(std::move(read.keys)); },
                          [&](const SendConnections& request) { send(request); },
                          [&](FetchConnections) { conn_sync_.fetch_all(); },
                          [&](ListSessions& list) { sessions_.list(std::move(list.departures), has_source_nat); },
                          [&](ResetSessions) { sessions_.reset(); }},
               effect);
}

void TableDriver::stop(const Desired& desired) {
    if (!desired.ending.keeps_table) conn_sync_.stop_daemons();
    kernel_.stop();
}

void TableDriver::on_available() {
    conn_sync_.reconcile_daemons();
    const auto compares_connections = [](const heartbeat::Member& member) {
        return member.state == heartbeat::PeerState::present && member.last_report.conn_sync.is_on;
    };
    if (std::ranges::any_of(channel_.members(), compares_connections)) kernel_.reconciler().want_counters();
    if (conn_sync_.runs_a_daemon()) kernel_.tune_stock_sync();
    callbacks_.wake();  // the handoff names the daemons and the sysctls
}

void TableDriver::send(const SendConnections& request) {
    const auto done = [this, id = request.id](const std::string& error) {
        callbacks_.handle(ConnectionsSent{id, error});
    };
    if (request.verifies)
        conn_sync_.send_and_verify(done);
    else
        conn_sync_.send_all([done] { done({}); });
}

bool TableDriver::awaits_first_table() {
    if (desired_.phase != Phase::preparing || !desired_.kernel.value.is_used) return false;
    return !kernel_.reconciler().is_settled() && kernel_.status().last_error.empty();
}

void TableDriver::add_problems(status::Problems& out) const {
    using status::Cause;
    kernel_.add_problems(out);
    add_error(out, Cause::sync, conn_sync_.failure());
    add_error(out, Cause::sync_exposed, conn_sync_.exposure());
    add_error(out, Cause::module_load, ipvs::module_refusal());
    add_error(out, Cause::session_reset, sessions_.failure());
}

void TableDriver::add_readings(Readings& out) const {
    kernel_.add_readings(out);
    out.daemon.ipvs.sync = conn_sync_.interface();
}

}  // namespace lvs::director
