// SPDX-License-Identifier: GPL-2.0-or-later
//
// `watch = true`: an idle connection that ends when the server's process dies. This decides when to connect; the driver
// has the socket.
//
// The end of that connection proves nothing, because servers close idle ones. So the driver connects again. If the
// server refuses that, the check runs at once. Only if this run fails, too, does the engine eject the server.
#pragma once

#include "checkers/checkers.hpp"

namespace lvs::checkers {

inline constexpr KeySpec kWatchKey{
    .key = "watch",
    .type = ValueType::boolean,
    .fallback = "false",
    .doc =
        "Each director keeps an idle connection to the server, and so notices at once when its process dies. If the "
        "server then refuses a connection and fails this check, IPVS gives it no new connections until the check "
        "passes. Use it with `forward = \"dr\"` or `\"tun\"`, where lvsd cannot retry a refused connection. An idle "
        "connection blocks a server that serves one client at a time.",
    .example = "true"};

// Fails if `watch` stands beside a key that needs a privileged socket.
[[nodiscard]] Result<void> validate_watch(const Params& params);

// Returns the plan of the idle connection. Its probe sends nothing. The verdict is `failed` for a refusal, and
// `unchecked` for any other end.
[[nodiscard]] PlanPtr idle_plan();

class Watch {
public:
    enum class Action : std::uint8_t { none, connect, run_check };

    // Between two runs. A dying process can still accept a connection, and some servers close each one at once.
    static constexpr int kReconnects = 3;

    // A firewall may forget the connection, and a rebooted server does not end it.
    static constexpr Duration kRenewal = std::chrono::minutes(2);

    // Call it after each run. Returns `connect`, which replaces the present connection, if the server is up and the run
    // has failed, or the connection is missing or older than kRenewal. Otherwise it returns `none`, and also after an
    // unchecked run and while is_refused().
    [[nodiscard]] Action on_run(Time now, Outcome outcome, Health health);

    // Call it when the connection has ended or could not be made. A refusal gives `run_check`, at most twice a second.
    // Any other end gives `connect`, at most kReconnects times between two runs. Beyond these limits it returns `none`.
    [[nodiscard]] Action on_end(Time now, bool was_refused);

    // The server has refused the last connection, and no run has passed since.
    [[nodiscard]] bool is_refused() const { return is_refused_; }

private:
    std::optional<Time> opened_;  // absent: there is no connection
    int reconnects_ = 0;
    bool is_refused_ = false;
    std::optional<Time> hurried_;  // the last `run_check`
};

}  // namespace lvs::checkers
