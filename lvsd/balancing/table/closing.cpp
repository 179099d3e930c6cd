// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/table/closing.hpp"

#include <utility>

namespace lvs::director {
namespace {

constexpr Duration kKernelPatience = std::chrono::milliseconds(200);

bool can_have_sessions(const ipvs::ServiceKey& key, std::uint32_t check_mark) {
    if (const auto* address = std::get_if<ipvs::AddressKey>(&key)) return address->protocol == ipvs::Protocol::tcp;
    return std::get<ipvs::FwmarkKey>(key).mark - check_mark >= model::kCheckMarks;
}

}  // namespace

bool Closing::stays(Time now, const ipvs::ServiceKey& key, const ipvs::DestKey& server, ipvs::Departure how) {
    const std::pair departure{key, server.address};
    if (listed_.contains(departure)) return false;
    if (listing_.contains(departure)) return true;
    if (waiting_.empty()) list_by_ = now + kKernelPatience;
    waiting_.emplace(departure, how);
    return true;
}

void Closing::hold_back(Time now, engine::Patch& patch, const ipvs::Table& sent,
                        const std::set<ipvs::ServiceKey>& exclusive, std::uint32_t check_mark) {
    for (auto& [key, next] : patch) {
        const auto before = sent.find(key);
        if (before == sent.end() || !can_have_sessions(key, check_mark)) continue;

        const auto& had = before->second.dests;
        const bool has_range = before->second.settings.last_port != 0;
        std::map<ipvs::DestKey, ipvs::Dest> staying;
        for (const auto& [server, dest] : had)
            if ((!next || !next->dests.contains(server)) && stays(now, key, server, {dest.settings.forward, has_range}))
                staying.emplace(server, dest);
        if (staying.empty()) continue;

        // A service that leaves serves until then, and dh would refuse the clients of a server without weight.
        if (exclusive.contains(key) || (next && next->settings.scheduler != "dh"))
            for (auto& [server, dest] : staying)
                dest.settings.weight = 0;

        if (!next) {
            next = before->second;
            next->dests = std::move(staying);  // a listed server must go now, or it would be listed again and again
            continue;
        }
        if (exclusive.contains(key))
            std::erase_if(next->dests, [&had](const auto& entry) { return !had.contains(entry.first); });
        next->dests.merge(staying);
    }

    if (!listed_.empty()) reset_by_ = now + kKernelPatience;
    listed_.clear();
}

std::set<ipvs::ServiceKey> Closing::released() const {
    std::set<ipvs::ServiceKey> out;
    for (const auto& [departure, how] : listed_)
        out.insert(departure.first);
    return out;
}

std::optional<ipvs::Departures> Closing::take_listing(Time now, bool is_settled) {
    if (!can_list() || (!is_settled && now < list_by_)) return std::nullopt;
    listing_ = std::exchange(waiting_, {});
    return listing_;
}

bool Closing::take_reset(Time now, bool is_settled) {
    if (!reset_by_ || (!is_settled && now < *reset_by_)) return false;
    reset_by_.reset();
    return true;
}

std::optional<Time> Closing::deadline() const {
    return can_list() ? std::min(list_by_, reset_by_.value_or(list_by_)) : reset_by_;
}

}  // namespace lvs::director
