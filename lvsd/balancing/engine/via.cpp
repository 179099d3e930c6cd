// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/balancing/engine/via.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "lvsd/balancing/engine/convert.hpp"

namespace lvs::engine {
namespace {

// Only NAT can bring packets to another port than they were sent to.
Endpoint target_of(const Endpoint& service, const model::RealServer& server, const model::Check& check) {
    const bool keeps_port = !is_nat(server.forward);
    if (check.port && (keeps_port || service.port == 0)) return {service.address, *check.port};
    return {service.address, service.port != 0 ? service.port : server.address.port};
}

// IPVS remembers the connection of a UDP check for minutes and would send a later check from the same port to the same
// server, whatever its mark. If IPVS does not have to translate the answer, one-packet scheduling avoids that.
std::uint32_t flags_of(const model::VirtualPorts& ports, const model::RealServer& server) {
    const bool forgets = ports.protocol == model::Protocol::udp && !is_nat(server.forward);
    return forgets ? ipvs::kOnePacket : 0;
}

}  // namespace

std::optional<ViaEntry> via_of(std::uint32_t base, const model::VirtualService& service,
                               const model::RealServer& server, const model::Check& check) {
    if (check.via != model::Via::service || service.ports.empty()) return std::nullopt;
    const auto* of_family = service.first_ports(server.address.address.family());
    const auto& ports = of_family != nullptr ? *of_family : service.ports.front();

    ViaEntry via;
    via.target = target_of(ports.first, server, check);
    via.key.base = base;
    via.key.service = ipvs::key_of(ports);
    via.key.server = {server.address.address, via.target.port};
    if (is_nat(server.forward)) via.key.server.port = check.port.value_or(server.address.port);
    via.forward = server.forward;
    via.label = fmt::format("the check of {} through {}", to_string(server.address), service.name);

    via.entry.settings.scheduler = "rr";
    via.entry.settings.flags = flags_of(ports, server);
    via.entry.settings.netmask = ports.first.address.is_v4() ? 0xffffffff : 128;

    auto settings = dest_settings(service, server, 1);
    if (!settings.sources.empty() && check.source) settings.sources = {*check.source};  // a backup has it, too
    settings.upper_threshold = 0;
    settings.lower_threshold = 0;
    via.entry.dests[{via.key.server}].settings = settings;
    return via;
}

bool has_via(const model::VirtualService& service) {
    const auto any = [](const model::RealServer& server) {
        return std::ranges::any_of(server.checks,
                                   [](const model::Check& check) { return check.via == model::Via::service; });
    };
    return std::ranges::any_of(service.servers, any) || (service.sorry_server && any(*service.sorry_server));
}

bool is_entry_of(const ViaEntry& via, const ipvs::Service& entry) {
    return entry.settings == via.entry.settings &&
           std::ranges::equal(entry.dests, via.entry.dests, [](const auto& left, const auto& right) {
               return left.first == right.first && left.second.settings == right.second.settings;
           });
}

// ---- marks ------------------------------------------------------------------------------------------------

const ViaEntries::Known& ViaEntries::find_or_add(const ViaEntry& via, const ipvs::Table& taken) {
    const auto [at, is_new] = known_.try_emplace(via.key);
    auto& known = at->second;
    known.label = via.label;
    if (!is_new) return known;

    ++generation_;
    if (base_ != via.key.base) {
        base_ = via.key.base;
        lowest_ = base_;
    }

    known.mark.family = std::get<ipvs::AddressKey>(via.key.service).address.address.family();
    auto mark = lowest_;
    const auto is_taken = [&](std::uint32_t value) {
        return by_mark_.contains(value) || taken.contains(ipvs::FwmarkKey{known.mark.family, value});
    };
    while (is_taken(mark))
        ++mark;

    known.mark.mark = mark;
    by_mark_.emplace(mark, via.key);
    if (mark == lowest_) ++lowest_;
    return known;
}

std::optional<ipvs::FwmarkKey> ViaEntries::leave(const ViaKey& key) {
    const auto found = known_.find(key);
    if (found == known_.end() || --found->second.users != 0) return std::nullopt;
    const auto mark = found->second.mark;
    by_mark_.erase(mark.mark);
    if (mark.mark >= base_) lowest_ = std::min(lowest_, mark.mark);
    known_.erase(found);
    ++generation_;
    return mark;
}

const std::string* ViaEntries::label(const ipvs::ServiceKey& key) const {
    const auto* mark = std::get_if<ipvs::FwmarkKey>(&key);
    const auto found = mark == nullptr ? by_mark_.end() : by_mark_.find(mark->mark);
    if (found == by_mark_.end()) return nullptr;
    const auto& known = known_.at(found->second);
    return known.mark == *mark ? &known.label : nullptr;
}

}  // namespace lvs::engine
