// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd's end of lvsd-witness. It runs the process while the configuration has a witness, and replaces it when the
// settings or their files change. Thread: that of its loop.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "lvsd/base/io/worker.hpp"
#include "lvsd/failover/witness/exchange.hpp"
#include "lvsd/failover/witness/io/wire.hpp"

namespace lvs::witness {

class Client {
public:
    // The loop calls `on_answer`, never a function below.
    Client(asio::io_context& loop, std::string program, std::function<void(Answer)> on_answer);

    // Starts or replaces the process if the settings have changed; absent: kills it. A request that the killed process
    // was working on gets an Answer with an error.
    void configure(const std::optional<model::Witness>& settings);

    // Sets the addresses of the host names in the URLs. A member of etcd whose name has none is not asked.
    void set_hosts(const HostAddresses& hosts);

    // Sends the request when the process is ready. `on_answer` follows within kTimeout, and any failure is in its
    // Answer. One at a time: an earlier request that still waits for its answer gets none.
    void send(Request request);

    // Ends the process; no answer follows. If it `leaves`, it first has our key deleted, and blocks for at most
    // 0.5 s.
    void stop(bool leaves);

private:
    void start_process();
    void kill_process();
    void on_ready();
    void on_lost(const std::string& reason);
    [[nodiscard]] Result<void> on_report(const wire::Report& report);
    void send_hosts();
    void send_pending();
    void fail_after(Duration pause, std::string reason);
    void answer_after(Duration pause, Answer answer);

    asio::io_context& loop_;
    std::string program_;
    std::function<void(Answer)> on_answer_;
    std::optional<model::Witness> settings_;
    HostAddresses hosts_;
    std::optional<Worker<wire::Protocol>> process_;
    std::string loss_;  // why no process is ready

    std::optional<Request> pending_;
    std::optional<std::uint64_t> in_process_;  // the serial that the process works on; `pending_` may be a later one
    std::optional<KeyId> own_;                 // as in the last request
    Timer answer_timer_{loop_};
};

}  // namespace lvs::witness
