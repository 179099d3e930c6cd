// SPDX-License-Identifier: GPL-2.0-or-later
//
// Keeps the list of lvsd-proxy processes for the handoff, so that the next lvsd can find and kill them.
#pragma once

#include <sys/types.h>
#include <functional>
#include "lvsd/director/handoff/handoff.hpp"

namespace lvs::director {

// The lvsd-proxy processes of this lvsd, and those of former ones that still finish their connections.
class ProxyProcesses {
public:
    // Replaces the list of former processes by that of the handoff.
    void restore(std::vector<Process> former) { former_ = std::move(former); }

    // Forgets the former processes that have ended. Returns the other ones, and then those of `own`.
    [[nodiscard]] const std::vector<Process>& update(const std::vector<pid_t>& own);

    // Returns the pids of the processes of former lvsd. It includes those that have ended since the last update().
    [[nodiscard]] std::vector<std::uint32_t> former() const;

    // Sends SIGKILL to the former processes that `should_kill` selects, and forgets them.
    void kill_former(const std::function<bool(std::uint32_t pid)>& should_kill);

private:
    std::vector<Process> former_, all_;
    std::vector<pid_t> own_;
};

}  // namespace lvs::director
