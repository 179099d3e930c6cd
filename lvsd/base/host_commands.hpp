// SPDX-License-Identifier: GPL-2.0-or-later
//
// The commands that alerts and errors recommend for lvsd's own service. A container has none of systemd's, so each has
// plain words in its place. The writer of a sentence picks the member; no finished text is ever searched.
#pragma once

#include <string_view>

namespace lvs {

struct HostCommands {
    std::string_view start;
    std::string_view stop;
    std::string_view restart;
    std::string_view restart_in_real_time;
    std::string_view status;
    std::string_view log;
    std::string_view last_warnings;
    std::string_view find_event;  // the name of an event follows, without a space
    std::string_view rename_host;
    std::string_view synchronise_clock;
};

inline constexpr HostCommands kWithSystemd{
    .start = "systemctl start lvsd",
    .stop = "systemctl stop lvsd",
    .restart = "systemctl restart lvsd",
    .restart_in_real_time = "systemctl restart lvsd  # its unit allows real time",
    .status = "systemctl status lvsd",
    .log = "journalctl -u lvsd -n 20",
    .last_warnings = "journalctl -u lvsd -p warning -n 20",
    .find_event = "journalctl -u lvsd LVSD_EVENT=",
    .rename_host = "hostnamectl hostname NAME",
    .synchronise_clock = "timedatectl set-ntp true"};

inline constexpr HostCommands kWithoutSystemd{
    .start = "start lvsd",
    .stop = "send SIGTERM to its process, or end its container",
    .restart = "restart lvsd",
    .restart_in_real_time = "start lvsd with the limits rtprio=50 and memlock=-1, or with CAP_SYS_NICE",
    .status = "check lvsd's process or container",
    .log = "read lvsd's log",
    .last_warnings = "read lvsd's log",
    .find_event = "search lvsd's log for ",
    .rename_host = "give lvsd another --name",
    .synchronise_clock = "synchronise the host's clock"};

}  // namespace lvs
