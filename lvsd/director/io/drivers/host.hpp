// SPDX-License-Identifier: GPL-2.0-or-later
//
// Reads the facts of this machine that the kernel does not report by itself, and finds the processes of a former lvsd.
#pragma once

#include <sys/types.h>
#include <functional>
#include <vector>

#include "ipvs/io/sysctls.hpp"
#include "lvsd/director/handoff.hpp"
#include "lvsd/director/input.hpp"

namespace lvs::director {

// Never loads the module, but keeps net.ipv4.tcp_early_demux at 0 if a service may use late binding. `has_entries`: the
// engine uses late binding now. Returns true if the proxy's workers need new sockets.
bool read_host(HostFacts& facts, const model::Config& config, bool has_entries, ipvs::Sysctls& sysctls);

// The lvsd-proxy processes of this lvsd, and those of former ones that still finish their connections.
class ProxyProcesses {
public:
    void restore(std::vector<Process> former) { former_ = std::move(former); }
    [[nodiscard]] const std::vector<Process>& update(const std::vector<pid_t>& own);  // returns all
    [[nodiscard]] std::vector<std::uint32_t> former() const;                          // their pids
    void kill_former(const std::function<bool(std::uint32_t pid)>& should_kill);

private:
    std::vector<Process> former_, all_;
    std::vector<pid_t> own_;
};

}  // namespace lvs::director
