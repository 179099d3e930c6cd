// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/io/ipvs_io.hpp"

#include <algorithm>

#include "ipvs/io/direct.hpp"

namespace lvs::director {

IpvsIo::IpvsIo(asio::io_context& loop, const Desired& desired, PeerChannel& channel, metrics::Stats& stats,
               const LoopCallbacks& callbacks, std::function<void()> on_module)
    : desired_(desired),
      channel_(channel),
      callbacks_(callbacks),
      kernel_(
          loop, desired, stats,
          {callbacks.emit, callbacks.handle, callbacks.on_change, [this] { on_available(); }, std::move(on_module)}),
      sessions_(loop, callbacks.emit, callbacks.handle),
      conn_sync_(loop, kernel_.kernel(), desired, channel, {callbacks.emit, callbacks.on_change}) {}

void IpvsIo::configure_ipvs() {
    sessions_.forget_failure();
    kernel_.on_reload();
}

// A request for the daemons would load IPVS, so they wait until it has answered.
void IpvsIo::reconcile_sync_daemons() {
    if (kernel_.reconciler().is_settled()) on_available();
}

void IpvsIo::on_available() {
    conn_sync_.reconcile_daemons();
    const auto compares_connections = [](const heartbeat::Member& member) {
        return member.state == heartbeat::PeerState::present && member.last_report.conn_sync.is_on;
    };
    if (std::ranges::any_of(channel_.members(), compares_connections)) kernel_.reconciler().want_counters();
    if (conn_sync_.runs_a_daemon()) kernel_.set_sync_refresh_period();
    callbacks_.wake();  // the handoff names the daemons and the sysctls
}

void IpvsIo::carry_out(ListSessions& list) {
    sessions_.list(std::move(list.departures), desired_.kernel.value.source_nat.has_value());
}

void IpvsIo::carry_out(const SendConnections& send) {
    const auto done = [this, id = send.id](const std::string& error) { callbacks_.handle(ConnectionsSent{id, error}); };
    if (send.verifies)
        conn_sync_.send_and_verify(done);
    else
        conn_sync_.send_all([done] { done({}); });
}

bool IpvsIo::awaits_first_table() {
    if (desired_.phase != Phase::preparing || !desired_.kernel.value.is_used) return false;
    return !kernel_.reconciler().is_settled() && kernel_.status().last_error.empty();
}

void IpvsIo::add_problems(status::Problems& out) const {
    using status::Cause;
    kernel_.add_problems(out);
    add_error(out, Cause::sync, conn_sync_.failure());
    add_error(out, Cause::sync_exposed, conn_sync_.exposure());
    add_error(out, Cause::module_load, ipvs::module_refusal());
    add_error(out, Cause::session_reset, sessions_.failure());
}

void IpvsIo::add_readings(Readings& out) const {
    kernel_.add_readings(out);
    out.daemon.ipvs.sync = conn_sync_.interface();
}

}  // namespace lvs::director
