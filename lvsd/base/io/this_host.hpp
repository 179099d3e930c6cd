// SPDX-License-Identifier: GPL-2.0-or-later
#pragma once

#include <unistd.h>

#include "lvsd/base/host_commands.hpp"

namespace lvs {

// Returns the commands that suit this host. It finds systemd as sd_booted(3) does.
[[nodiscard]] inline const HostCommands& this_host() {
    static const bool has_systemd = ::access("/run/systemd/system", F_OK) == 0;
    return has_systemd ? kWithSystemd : kWithoutSystemd;
}

}  // namespace lvs
