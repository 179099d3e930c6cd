// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/clients/client_counter.hpp"

#include <algorithm>
#include <utility>

namespace lvs::director {

std::optional<std::uint64_t> ClientCounter::service_of(const ipvs::proc::ClientRow& row) const {
    using enum model::Protocol;
    const auto address = ipvs::proc::service_of(row);
    if (!address) return std::nullopt;

    auto protocol = sctp;
    if (row.protocol == "TCP") protocol = tcp;
    if (row.protocol == "UDP") protocol = udp;

    for (const auto& [range, service] : wanted_.ranges)
        if (range.contains(protocol, *address)) return service;

    auto found = wanted_.services.find({protocol, *address});
    if (found == wanted_.services.end()) found = wanted_.services.find({protocol, {address->address, 0}});
    return found == wanted_.services.end() ? wanted_.marked : found->second;
}

void ClientCounter::add(std::string_view line) {
    const auto row = ipvs::proc::parse_client(line);
    if (!row) return;
    ++entries_;

    const auto service = service_of(*row);
    if (!service) return;
    auto& entry = count_client(buckets_, wanted_.seed, proxy::ClientKey::of(*service, row->client), {.connections = 1});
    if (row->is_established) ++entry.open;
}

ClientsCounted ClientCounter::sum_with(std::vector<proxy::ClientCount> of_proxy) const {
    auto all = std::move(of_proxy);
    for (const auto& bucket : buckets_)
        for (const auto& entry : bucket)
            if (entry.rank != 0) all.push_back({entry.key, entry.current, entry.open});
    std::ranges::sort(all, {}, &proxy::ClientCount::key);

    ClientsCounted counted{.ipvs_entries = entries_};
    for (const auto& each : all) {
        if (counted.clients.empty() || counted.clients.back().key != each.key) counted.clients.push_back({each.key});
        counted.clients.back().load.add(each.load);
        counted.clients.back().open += each.open;
    }
    return counted;
}

}  // namespace lvs::director
