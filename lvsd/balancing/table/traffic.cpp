// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/table/traffic.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "lvsd/base/counter.hpp"

namespace lvs::director {
namespace {

std::string fast_path_blocker(const ipvs::FastPath& path, const firewall::Judgement& judgement) {
    if (path.is_off) return "`fast_path` of the service or net.ipv4.vs.fast_path turns it off";
    if (!path.blocker.empty() && !judgement.blocker.empty()) return judgement.blocker;

    const std::string_view blocker = path.blocker;
    const auto function = blocker.substr(0, blocker.find(' '));
    const auto place = blocker.substr(function.size());
    if (function.starts_with("nft_do_chain") || function.starts_with("nf_route_table"))
        return fmt::format("nftables has a chain{}", place);
    if (function.contains("table")) return fmt::format("iptables-legacy has a table{}", place);
    if (function.contains("conntrack") || function.starts_with("nf_nat"))
        return fmt::format("the firewall tracks connections{}", place);
    return blocker.empty() ? "" : fmt::format("netfilter has the hook {}", blocker);
}

const char* fast_path_cause(ipvs::FastPath::Cause cause) {
    using Cause = ipvs::FastPath::Cause;
    switch (cause) {
        case Cause::none:
            break;
        case Cause::firewall:
            return "the firewall sees the first packets of a connection, and one a second";
        case Cause::rules:
            return "first packets take the whole stack, because the host has used policy routing";
        case Cause::ipsec:
            return "first packets and protected ones take the whole stack, because of IPsec";
        case Cause::rp_filter:
            return "first packets take the whole stack, because rp_filter must check their interface";
        case Cause::client_route:
            return "first packets take the whole stack, because clients or servers have several routes or none";
        case Cause::changed:
            return "packets that are marked or translated take the whole stack";
        case Cause::indirect:
            return "packets of a VRF or of a route with `encap` take the whole stack";
        case Cause::service:
            return "one-packet scheduling and the helpers for FTP and SIP need the whole stack";
        case Cause::resting:
            return "it pauses on an interface where few packets can take it";
        case Cause::no_room:
            return "the module has no room for more next hops";
    }
    return "";
}

}  // namespace

void RecentRates::fill(status::WallTime counted, status::WallTime now, status::Service& service) {
    const bool counts_requests = service.mode == status::ServiceMode::http;
    const auto total = counts_requests ? service.responses.requests : service.traffic.connections;
    const auto read = service.mode == status::ServiceMode::ipvs ? counted : now;
    if (total == 0) {
        *this = {};
        return;
    }

    if (rates_.empty()) {
        rates_.resize(status::kRecentRates);
        read_ = read;
        total_ = total;
    }

    read_ = std::min(read_, read);  // the clock may have been set back
    if (const std::int64_t steps = (read - read_) / status::kRateStep; steps > 0) {
        const auto milliseconds = static_cast<std::uint64_t>((read - read_) / std::chrono::milliseconds(1));
        const auto rate = 1000 * growth(total_, total) / milliseconds;
        const auto fresh = std::min<std::int64_t>(steps, status::kRecentRates);
        std::fill(std::shift_left(rates_.begin(), rates_.end(), fresh), rates_.end(), rate);
        read_ = read;
        total_ = total;
    }

    if (!counts_requests) rates_.back() = service.traffic.connection_rate;
    if (std::ranges::max(rates_) != 0) service.recent_rates = rates_;
}

void FastShares::on_read(const ipvs::FastPaths& paths, const ipvs::Table& table) {
    std::erase_if(entries_, [&paths](const auto& entry) { return !paths.contains(entry.first); });
    for (const auto& [key, path] : paths) {
        const auto service = table.find(key);
        if (service == table.end()) continue;

        const auto packets = service->second.counters.in_packets + service->second.counters.out_packets;
        auto& entry = entries_[key];
        const std::uint32_t fast = path.packets - entry.path.packets;
        // The count of the fast path falls when a server is removed, and it has only 32 bits.
        if (packets > entry.packets && packets - entry.packets <= INT32_MAX && fast <= INT32_MAX) {
            entry.latest = packets - entry.packets;
            entry.latest_fast = std::min<std::uint64_t>(fast, entry.latest);
        }
        entry.packets = packets;
        entry.path = path;
    }
}

void FastShares::on_judged(firewall::Judgements judgements, const ipvs::FastPaths& paths) {
    judgements_ = std::move(judgements);
    for (auto& [key, entry] : entries_)
        if (const auto found = paths.find(key); found != paths.end()) entry.path.blocker = found->second.blocker;
}

std::optional<status::FastPath> FastShares::of(const std::vector<ipvs::ServiceKey>& keys) const {
    std::optional<status::FastPath> shown;
    std::uint64_t all = 0, fast = 0;
    for (const auto& key : keys) {
        const auto found = entries_.find(key);
        if (found == entries_.end()) continue;

        const auto judged = judgements_.find(key);
        const auto judgement = judged == judgements_.end() ? firewall::Judgement() : judged->second;
        if (!shown) shown.emplace();
        if (shown->blocker.empty()) shown->blocker = fast_path_blocker(found->second.path, judgement);
        if (shown->cause.empty()) shown->cause = fast_path_cause(found->second.path.cause);
        shown->skips_counters = shown->blocker.empty() && (shown->skips_counters || judgement.skips_counters);
        all += found->second.latest;
        fast += found->second.latest_fast;
    }

    if (all != 0) shown->percent = static_cast<std::uint32_t>(100 * fast / all);
    return shown;
}

void MaglevChecksums::on_read(const ipvs::FastPaths& paths) {
    checksums_.clear();
    for (const auto& [key, path] : paths)
        if (path.checksum != 0) checksums_.emplace(key, path.checksum);
}

std::optional<std::uint32_t> MaglevChecksums::of(const std::vector<ipvs::ServiceKey>& keys) const {
    std::optional<std::uint32_t> out;
    for (const auto& key : keys)
        if (const auto found = checksums_.find(key); found != checksums_.end()) out = out.value_or(0) + found->second;
    return out;
}

}  // namespace lvs::director
