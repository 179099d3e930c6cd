// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd's end of lvsd-witness. It runs the process while the configuration has a witness, and replaces it when the settings
// or their files change. It looks up the names in the URLs every 30 s; a lookup that fails changes nothing.
//
// Owner: director::LinkIo. Thread: the loop.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>

#include "lvsd/base/io/supervisor.hpp"
#include "lvsd/base/runner/io/client.hpp"
#include "lvsd/config/model/host_addresses.hpp"
#include "lvsd/config/model/model.hpp"
#include "lvsd/failover/witness/exchange.hpp"

namespace lvs::witness {

// The error in the PEM files of these settings, as a sentence that names the key; empty: they are valid.
[[nodiscard]] std::string credential_fault(const model::Witness& settings);

class Client {
public:
    // lvsd-runner and lvsd-resolver are in the folder of `program`. The loop calls `on_answer`, never a function below.
    Client(asio::io_context& loop, std::string program, std::function<void(Answer)> on_answer);

    void configure(const model::Config& config);
    // One at a time: a request that still waits for its answer gets none.
    void send(Request request);
    // No answer follows. With `revoke` it has the last lease revoked, and blocks for at most 0.5 s.
    void stop(bool revoke);

private:
    void start_process();
    void kill_process();
    void on_ready();
    [[nodiscard]] Result<void> on_message(std::span<const std::uint8_t> bytes);
    void send_pending();
    void fail_after(Duration pause, std::string reason);
    void answer_after(Duration pause, Answer answer);
    void resolve_names();
    void resolve(const model::HostKey& key);
    [[nodiscard]] Addresses addresses_of(const std::string& name) const;

    asio::io_context& loop_;
    std::string program_;
    std::function<void(Answer)> on_answer_;
    std::optional<model::Witness> settings_;
    std::optional<Supervisor> process_;
    std::string loss_;  // why no process is ready

    std::optional<Request> pending_;
    std::optional<std::uint64_t> in_process_;  // the serial that the process works on; `pending_` may be a later one
    LeaseId last_lease_ = 0;
    asio::steady_timer timeout_;

    std::optional<runner::Runner> lookups_;
    std::map<model::HostKey, Addresses> hosts_;
    Time next_refresh_{};
    asio::steady_timer lookup_timer_;
};

}  // namespace lvs::witness
