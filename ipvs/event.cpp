// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/event.hpp"

#include <fmt/core.h>

namespace lvs::ipvs {

std::string describe(const SysctlChange& kept) {
    const auto name = fmt::format("net.ipv4.vs.{}", kept.name);
    if (!kept.error) return fmt::format("{} is now {}; it was {}", name, kept.is, kept.was);
    if (kept.was.empty())
        return fmt::format("{} cannot be read: {}; check that /proc/sys is mounted and that this IPVS has the setting",
                           name, kept.error.message());
    return fmt::format(
        "{} cannot be set to {}: {}; it is still {}. Let lvsd write to /proc/sys/net, or set it with sysctl, or accept "
        "its value with `{} = {}` in [{}]",
        name, kept.is, kept.error.message(), kept.was, kept.name, kept.is == "0" ? "true" : "false",
        kept.name == kSloppy ? "announce" : "global");
}

}  // namespace lvs::ipvs
