// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/services/io/proxy_processes.hpp"

#include <fmt/format.h>
#include <csignal>
#include <sstream>
#include "lvsd/base/io/runtime.hpp"

namespace lvs::director {

namespace {

// Field 22 of proc_pid_stat(5), or 0 if no lvsd-proxy runs with this pid.
std::uint64_t start_time(std::uint32_t pid) {
    constexpr std::string_view kName = "(lvsd-proxy) ";
    const auto stat = read_file(fmt::format("/proc/{}/stat", pid)).value_or("");
    const auto name = stat.find(kName);
    if (name == std::string::npos || stat[name + kName.size()] == 'Z') return 0;

    std::istringstream fields(stat.substr(name + kName.size()));
    std::string skipped;
    for (int field = 3; field < 22; ++field)
        fields >> skipped;
    std::uint64_t started = 0;
    fields >> started;
    return started;
}

bool has_ended(const Process& process) {
    return process.started == 0 || start_time(process.pid) != process.started;
}

}  // namespace

const std::vector<Process>& ProxyProcesses::update(const std::vector<pid_t>& own) {
    if (std::erase_if(former_, has_ended) == 0 && own == own_ && all_.size() == former_.size() + own.size())
        return all_;
    own_ = own;
    all_ = former_;
    for (const auto pid : own)
        all_.push_back({static_cast<std::uint32_t>(pid), start_time(static_cast<std::uint32_t>(pid))});
    return all_;
}

std::vector<std::uint32_t> ProxyProcesses::former() const {
    std::vector<std::uint32_t> out;
    for (const auto& process : former_)
        out.push_back(process.pid);
    return out;
}

void ProxyProcesses::kill_former(const std::function<bool(std::uint32_t)>& should_kill) {
    std::erase_if(former_, [&should_kill](const Process& process) {
        if (!should_kill(process.pid)) return false;
        if (!has_ended(process)) ::kill(static_cast<pid_t>(process.pid), SIGKILL);
        return true;
    });
}

}  // namespace lvs::director
