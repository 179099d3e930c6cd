// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/preflight/io/ipsec.hpp"

#include <netinet/in.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include <linux/xfrm.h>

#include "lvsd/runtime/netlink.hpp"

namespace lvs::preflight {
namespace {

// The policies of single sockets do not count.
bool has_ipsec_policies() {
    netlink::Socket socket;
    if (!socket.open({.protocol = NETLINK_XFRM})) return false;

    constexpr std::uint32_t kFlags = 0;
    xfrmu_spdinfo counts{};
    socket.request(netlink::bytes_of(netlink::make_message(XFRM_MSG_GETSPDINFO, 0, kFlags)),
                   [&counts](nlmsghdr& answer) {
                       nla_memcpy(&counts, nlmsg_find_attr(&answer, sizeof kFlags, XFRMA_SPD_INFO), sizeof counts);
                   });
    return counts.incnt != 0 || counts.outcnt != 0;
}

}  // namespace

std::optional<std::string> ipsec_warning(const model::Config& config, const HostFacts& facts) {
    if (facts.has_our_module || !config.uses(model::Planes::ipvs) || !has_ipsec_policies()) return std::nullopt;
    return "this machine has IPsec policies, and only with lvsd's module can you rely on them for services in IPVS; "
           "use that module or `forward = \"proxy\"`; see hosts.md";
}

}  // namespace lvs::preflight
