// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/director/reload/new_ports.hpp"

#include "lvsd/config/model/tcp_proxy.hpp"

namespace lvs::director {
namespace {

// lvsd can open "*:80" beside its own "192.0.2.10:80", but not if another program has "127.0.0.1:80".
bool is_used_only_by_us(const Endpoint& address, const std::set<Endpoint>& own, const std::set<Endpoint>& listeners) {
    bool is_used = false;
    for (const auto& listener : listeners) {
        if (!model::overlap(address, listener)) continue;
        if (!own.contains(listener)) return false;
        is_used = true;
    }
    return is_used;
}

}  // namespace

std::vector<std::string> unusable_ports(const model::Config& next, const std::set<Endpoint>& own,
                                        const PortProbe& probe) {
    std::vector<std::string> sentences;
    for (const auto& service : next.services) {
        if (!service.runs_on(model::Planes::proxy)) continue;

        for (const auto& address : addresses_of(service)) {
            if (own.contains(address) || !probe.errors.contains(address)) continue;

            // Other errors prove nothing. For example, a wildcard also works on a host without IPv6.
            const auto error = probe.errors.at(address);
            if (error == std::errc::address_in_use && !is_used_only_by_us(address, own, probe.listeners))
                sentences.push_back("another program listens on " + to_string(address));
            if (error == std::errc::permission_denied)
                sentences.push_back("only root may listen on " + to_string(address));
        }
    }
    return sentences;
}

}  // namespace lvs::director
