// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/host/io/capabilities.hpp"

#include <fmt/core.h>
#include <unistd.h>

#include <array>
#include <string_view>

#include "lvsd/base/io/capabilities.hpp"
#include "lvsd/base/log.hpp"
#include "lvsd/base/messages.hpp"

namespace lvs::director {
namespace {

struct Capability {
    enum class For : std::uint8_t { routers, services };
    unsigned number;
    std::string_view name;
    For user;
    std::string_view purpose;
};

constexpr std::string_view kOtherUsers = "to run health checks, the proxy and scripts as other users";
constexpr std::array kCapabilities{
    Capability{CAP_NET_ADMIN, "NET_ADMIN", Capability::For::routers, "for addresses and IPVS"},
    Capability{CAP_NET_RAW, "NET_RAW", Capability::For::routers, "for VRRP, ARP and ICMP"},
    Capability{CAP_NET_BIND_SERVICE, "NET_BIND_SERVICE", Capability::For::services, "to listen on ports below 1024"},
    Capability{CAP_SETUID, "SETUID", Capability::For::services, kOtherUsers},
    Capability{CAP_SETGID, "SETGID", Capability::For::services, kOtherUsers},
    Capability{CAP_KILL, "KILL", Capability::For::services, "to end a worker or a script that hangs"},
};

}  // namespace

bool check_capabilities(const model::Config& config) {
    const auto effective = effective_capabilities();
    if (!effective) return true;

    bool can_run = true;
    for (const auto& each : kCapabilities) {
        if (effective->test(each.number)) continue;

        // A normal user is expected to lack them all. If a service needs one, it gets an alert.
        const bool is_fatal = each.user == Capability::For::routers && !config.routers.empty();
        if (!is_fatal && ::geteuid() != 0) continue;

        if (is_fatal) can_run = false;
        log(is_fatal ? Level::error : Level::warning, ev::start,
            fmt::format("lvsd lacks the capability CAP_{0}, which it needs {1}; run it as root, and give a container "
                        "--cap-add {0}",
                        each.name, each.purpose));
    }
    return can_run;
}

}  // namespace lvs::director
