// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/tools/run/run.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace lvs::run {
namespace {

// As in routing, the longest prefix wins. A server of direct routing has the VIP on `lo`, which reaches no other
// director.
std::optional<std::string> interface_towards(const IpAddress& vip, std::span<const LocalAddress> local) {
    std::optional<std::string> found;
    int longest = -1;
    for (const auto& [network, interface] : local) {
        if (interface == "lo" || !contains(network, vip) || network.length <= longest) continue;
        found = interface;
        longest = network.length;
    }
    return found;
}

// Both directors must find the same VRID, and two pairs on one network should find different ones.
unsigned vrid_for(const IpAddress& vip) {
    const unsigned last_byte = vip.bytes().back();
    return last_byte != 0 ? last_byte : 255;
}

// ":80" becomes "192.0.2.10:80".
std::string on_vip(const std::string& address, const IpAddress& vip) {
    if (!address.starts_with(':')) return address;

    const auto host = vip.is_v4() ? to_string(vip) : fmt::format("[{}]", to_string(vip));
    return host + address;
}

std::string router_table(const Prefix& vip, const std::string& interface, unsigned vrid) {
    return fmt::format(
        "[virtual_router.web]\n"
        "interface = {:?}\n"
        "vrid = {}\n"
        "addresses = [{:?}]\n",
        interface, vrid, to_string(vip));
}

std::string service_table(const std::string& address, const Request& request) {
    // Development servers, such as Python's, print a traceback for each reset.
    std::string check = R"(kind = "tcp", close = "fin")";
    if (request.http_check) check = fmt::format(R"(kind = "http", path = {:?})", *request.http_check);

    return fmt::format(
        "[virtual_service.web]\n"
        "address = {:?}\n"
        "servers = [{:?}]\n"
        "check = {{ {} }}\n",
        address, fmt::join(request.servers, ", "), check);
}

// It begins with an empty line, unless it is empty.
std::string metrics_table(const Request& request) {
    if (!request.has_page) return {};
    return fmt::format("\n[metrics]\nlisten = {:?}\npage = true\n", kPageAddress);
}

}  // namespace

Result<std::string> config_text(const Request& request, std::span<const LocalAddress> local) {
    if (!request.vip) return service_table(request.address, request) + metrics_table(request);

    const auto vip = parse_prefix(*request.vip);
    if (!vip)
        return fail(std::errc::invalid_argument,
                    fmt::format("--vip is {:?}, expected an address such as 192.0.2.10/24", *request.vip));

    const auto interface = request.interface ? request.interface : interface_towards(vip->address, local);
    if (!interface)
        return fail(std::errc::no_such_device,
                    fmt::format("no interface of this machine is on the network of {}; take a free address of a "
                                "network that `ip address` shows, or add --interface NAME",
                                to_string(vip->address)));

    const auto router = router_table(*vip, *interface, request.vrid.value_or(vrid_for(vip->address)));
    const auto service = service_table(on_vip(request.address, vip->address), request);
    return router + "\n" + service + metrics_table(request);
}

}  // namespace lvs::run
