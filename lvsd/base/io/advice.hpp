// SPDX-License-Identifier: GPL-2.0-or-later
//
// Alerts and errors name commands of systemd. A container has none of them. Header-only, for lvsctl.
#pragma once

#include <unistd.h>

#include <string>
#include <string_view>
#include <utility>

namespace lvs {

// Commands, and the words that replace them. A longer one comes before its beginning.
inline constexpr std::pair<std::string_view, std::string_view> kWithoutSystemd[] = {
    {"journalctl -u lvsd LVSD_EVENT=", "search lvsd's log for "},
    {"journalctl -u lvsd -p warning -n 20", "read lvsd's log"},
    {"journalctl -u lvsd -p warning", "read lvsd's log"},
    {"journalctl -u lvsd -n 20", "read lvsd's log"},
    {"journalctl -u lvsd", "read lvsd's log"},
    {"systemctl restart lvsd  # its unit allows real time",
     "start lvsd with the limits rtprio=50 and memlock=-1, or with CAP_SYS_NICE"},
    {"systemctl restart lvsd", "restart lvsd"},
    {"systemctl reload lvsd", "lvsctl reload"},
    {"systemctl status lvsd", "check lvsd's process or container"},
    {"systemctl start lvsd", "start lvsd"},
    {"systemctl stop lvsd", "stop its process or container"},
    {"hostnamectl hostname NAME", "give lvsd another --name"},
    {"timedatectl set-ntp true", "synchronise the host's clock"},
};

// `advice` itself if systemd runs here, by the test of sd_booted(3). Otherwise it has words in place of systemd's commands.
[[nodiscard]] inline std::string for_this_host(std::string advice) {
    static const bool has_systemd = ::access("/run/systemd/system", F_OK) == 0;
    if (has_systemd) return advice;
    for (const auto& [command, instead] : kWithoutSystemd)
        if (const auto at = advice.find(command); at != std::string::npos)
            advice = advice.substr(0, at).append(instead).append(advice.substr(at + command.size()));
    return advice;
}

}  // namespace lvs
