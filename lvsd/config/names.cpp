// SPDX-License-Identifier: GPL-2.0-or-later
//
// Parses the host names of servers, and the addresses that have only a port.
#include <fmt/core.h>

#include "lvsd/config/value.hpp"

namespace lvs::config {

std::optional<HostName> parse_host_name(std::string_view text) {
    constexpr std::size_t kLongest = 253;  // RFC 1035 3.1
    const auto colon = text.find(':');
    HostName host{std::string(text.substr(0, colon)), std::nullopt};
    if (colon != std::string_view::npos) {
        const auto port = parse_number(text.substr(colon + 1));
        if (!port || *port == 0 || *port > 65535) return std::nullopt;
        host.port = static_cast<std::uint16_t>(*port);
    }

    if (host.name.empty() || host.name.size() > kLongest || !consists_of(host.name, "A-Za-z0-9._-"))
        return std::nullopt;
    if (host.name.starts_with('-') || host.name.starts_with('.') || host.name.find("..") != std::string::npos)
        return std::nullopt;

    // No top-level domain begins with a digit, so "10.0.0.300" and "10.0.0.1x" are mistyped addresses. A name without
    // a domain may begin with one, as the names of containers do.
    const auto last = host.name.substr(host.name.find_last_of('.') + 1);  // npos + 1 is 0
    if (consists_of(last, "0-9")) return std::nullopt;
    if (host.name.contains('.') && consists_of(last.substr(0, 1), "0-9")) return std::nullopt;

    // In "10.0.0.l" and "10.0.0.x", only the last part is mistyped.
    const auto before_last = host.name.substr(0, host.name.size() - last.size());
    if (IpAddress::parse(before_last + "0")) return std::nullopt;
    return host;
}

std::optional<std::string> as_ipv4_wildcard(std::string_view text) {
    if (text.starts_with('*')) text.remove_prefix(1);
    if (!text.starts_with(':')) return std::nullopt;
    return fmt::format("0.0.0.0{}", text);
}

std::string written_address(const RealServer& server) {
    if (server.host.empty()) return server.follows_port ? to_string(server.address.address) : to_string(server.address);
    return server.follows_port || server.source != model::ServerSource::file || server.address.port == 0
               ? server.host
               : fmt::format("{}:{}", server.host, server.address.port);
}

}  // namespace lvs::config
