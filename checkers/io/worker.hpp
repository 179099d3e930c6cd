// SPDX-License-Identifier: GPL-2.0-or-later
//
// The worker's side of the link with the daemon. It receives checks, reports changes at once, and sends the last
// results and a heartbeat every second. It never blocks: if the daemon does not read, the worker keeps each check's
// last change and delays the results. When the link closes, the worker ends its connections in order, and exits.
#pragma once

#include <map>

#include "checkers/io/driver.hpp"
#include "lvsd/base/io/daemon_link.hpp"
#include "lvsd/base/io/sandbox.hpp"

namespace lvs::checkers {

inline constexpr std::uint32_t kWorkerFiles = 262'144;

class Checker {
public:
    // With `make_source` the worker runs the SQL checks, and without it all others.
    explicit Checker(MakeRunSource make_source = {});

    // Opens the driver and says hello. Call it before the sandbox closes. Fails with the errno of a system call, or
    // with not_connected if the daemon does not listen.
    [[nodiscard]] Result<void> open();

    // Runs until the daemon closes the link, which is not an error. Fails if the daemon sends a check that
    // Driver::put() refuses.
    [[nodiscard]] Result<void> run();

private:
    void on_link(std::uint32_t events);
    void receive();
    void handle(wire::ToWorker& message, std::vector<Fd>& sockets);
    void deliver_sockets(const wire::Sockets& message, std::vector<Fd>& sockets);
    void ask(CheckId id);
    [[nodiscard]] bool send_asks(Time now);
    void send_heartbeat(Time now);
    void trim_memory(Time now);
    void send_pending();
    [[nodiscard]] bool send_changes();
    [[nodiscard]] bool send_urgent();
    [[nodiscard]] bool send_statuses();
    [[nodiscard]] bool send(const wire::FromWorker& report);
    void give_up(Error why);

    DaemonLink<wire::Protocol> link_;
    Driver driver_;
    std::map<CheckId, Transition> changes_;  // not yet sent
    std::vector<CheckId> asks_;              // not yet sent
    std::vector<CheckId> urgent_;            // checks whose results are sent at once
    Time asks_due_{};                        // when asks_ is sent
    std::uint32_t next_status_ = 0;          // slot
    std::uint32_t statuses_due_ = 0;         // slots still to look at in this round
    Time next_heartbeat_{};
    Time next_trim_{};
    bool link_full_ = false;
    bool stopped_ = false;
    std::optional<Error> error_;
};

}  // namespace lvs::checkers
