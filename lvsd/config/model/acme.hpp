// SPDX-License-Identifier: GPL-2.0-or-later
//
// The hosts for which a service with `acme` gets certificates.
#pragma once

#include <set>

#include "lvsd/config/model/model.hpp"

namespace lvs::model {

inline constexpr std::uint16_t kChallengePort = 80;  // for http-01, RFC 8555 8.3

// Whether the host is validated by dns-01. A wildcard always is.
[[nodiscard]] inline bool uses_dns_challenge(const Acme& acme, std::string_view host) {
    return host.starts_with("*.") || acme.challenge == "dns-01";
}

// The text of `eab_key_file` without padding and line end; empty: there is none.
[[nodiscard]] inline std::string eab_key(const Acme& acme) {
    const auto& text = acme.eab_key_file.text;
    return text ? text->substr(0, text->find_last_not_of("= \t\r\n") + 1) : std::string();
}

// Whether lvsd can order a certificate for this `host` of a route.
// The host must be a name with a dot, and no IP address. The challenge dns-01 also needs a `dns_hook`.
[[nodiscard]] inline bool can_order(const Acme& acme, const std::string& host) {
    return host.contains('.') && !host.starts_with('[') && !IpAddress::parse(host) &&
           (!acme.dns_hook.empty() || !uses_dns_challenge(acme, host));
}

// Returns the hosts of the service that lvsd can order certificates for, in the order of the routes, each once.
// The result is empty for a service without `acme`.
[[nodiscard]] inline std::vector<std::string> acme_hosts(const Acme& acme, const VirtualService& service) {
    std::vector<std::string> out;
    std::set<std::string> seen;
    if (service.acme)
        for (const auto& route : service.routes)
            for (const auto& host : host_patterns(route.match))
                if (can_order(acme, host) && seen.insert(host).second) out.push_back(host);
    return out;
}

// Returns the addresses that the CA connects to: each virtual address of the service, with port 80. The list is empty
// for a service without `acme`, and with the challenge dns-01.
[[nodiscard]] inline std::vector<Endpoint> challenge_addresses(const Acme& acme, const VirtualService& service) {
    if (!service.acme || acme.challenge == "dns-01") return {};
    auto out = addresses_of(service);
    for (auto& each : out)
        each.port = kChallengePort;
    return out;
}

}  // namespace lvs::model
