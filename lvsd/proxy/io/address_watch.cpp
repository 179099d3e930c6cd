// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/address_watch.hpp"

#include <cerrno>

#include "lvsd/proxy/io/worker_sources.hpp"

namespace lvs::proxy {
namespace {

// Absent: unknown. bind() alone succeeds with ip_nonlocal_bind, so this asks for a route, which sends no packet. IPv4
// has no route from a foreign address. IPv6 chooses the destination as the source if the host has it
// (RFC 6724, rule 1).
std::optional<bool> is_assigned(const IpAddress& address) {
    const Fd probe(::socket(address.is_v4() ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    if (!probe) return std::nullopt;
    const auto from = socket_address({address, 0}), to = socket_address({address, 9});
    const bool is_bound = address.is_v6() || ::bind(probe.get(), from.get(), from.size) == 0;
    if (is_bound && ::connect(probe.get(), to.get(), to.size) == 0) return local_end_of(probe.get()).address == address;
    if (errno == EADDRNOTAVAIL || errno == ENETUNREACH || errno == EHOSTUNREACH) return false;
    return std::nullopt;
}

}  // namespace

void AddressWatch::on_client(const IpAddress& local) {
    const auto [entry, is_new] = addresses_.try_emplace(local);
    if (is_new) entry->second.was_assigned = is_assigned(local).value_or(false);
}

std::vector<IpAddress> AddressWatch::find_lost(Time now, const std::set<IpAddress>& used) {
    std::erase_if(addresses_, [&used](const auto& entry) { return !used.contains(entry.first); });

    std::vector<IpAddress> lost;
    for (auto& [address, watched] : addresses_) {
        const auto assigned = is_assigned(address);
        if (!assigned.has_value()) continue;
        if (*assigned) {
            watched = {.was_assigned = true};
        } else if (watched.was_assigned) {
            if (!watched.missing_since) watched.missing_since = now;
            if (now - *watched.missing_since >= kPatience) lost.push_back(address);
        }
    }
    return lost;
}

}  // namespace lvs::proxy
