// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/failover/announce/announcer.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "lvsd/base/messages.hpp"
#include "lvsd/status/events.hpp"

namespace lvs::announce {
namespace {

bool is_announced(const engine::ServiceStatus& status) {
    return status.config->announce != model::Announce::never && !status.is_leaving;
}

std::vector<IpAddress> announced_addresses(const model::VirtualService& service) {
    std::vector<IpAddress> out;
    for (const auto& ports : service.ports)
        out.push_back(ports.first.address);
    if (service.shares_sources) out.insert(out.end(), service.source_addresses.begin(), service.source_addresses.end());
    return out;
}

// Returns whether the service has as many servers as its `announce` asks for.
bool meets_announce_rule(const engine::ServiceStatus& status) {
    const auto rule = status.config->announce;
    if (rule == model::Announce::all) return status.state == engine::ServiceState::up;
    if (rule == model::Announce::quorum) return status.has_quorum;
    return status.servers_up != 0 || status.config->servers.empty();  // the latter: it only redirects
}

Preference preference_of(const engine::ServiceStatus& status) {
    using engine::ServiceState;
    if (!status.is_active || status.state == ServiceState::down) return Preference::withdrawn;

    const bool is_full = status.state != ServiceState::sorry && meets_announce_rule(status);
    return is_full ? Preference::full : Preference::low_preference;
}

bool has_results(const engine::ServiceStatus& status) {
    return std::ranges::none_of(status.servers, [](const engine::ServerStatus& server) {
        return server.state == engine::ServerState::starting && !server.is_leaving;
    });
}

events::Event announced_event(const Announced& change) {
    const auto address = to_string(change.address);
    const auto level = change.to == Preference::full ? Level::notice : Level::warning;
    const auto* verb = change.to == Preference::low_preference ? "has" : "is";
    const auto text = fmt::format("{} {} {}", address, verb, word_of(change.to));

    auto event = events::daemon_event(ev::announcement, level, text, {{"address", address}});
    event.from = std::string(word_of(change.from));
    event.to = std::string(word_of(change.to));
    return event;
}

}  // namespace

std::vector<Offer> offers_of(const std::vector<const engine::ServiceStatus*>& services) {
    std::vector<Offer> out;
    for (const auto* status : services)
        if (is_announced(*status))
            out.push_back({.service = status->config->name,
                           .addresses = announced_addresses(*status->config),
                           .has_results = has_results(*status),
                           .preference = preference_of(*status)});
    return out;
}

std::string summary_of(const std::map<IpAddress, Preference>& levels) {
    std::string list;
    std::size_t all = 0, reserves = 0;
    for (const auto& [address, level] : levels) {
        if (level == Preference::withdrawn) continue;
        ++all;
        reserves += level == Preference::full ? 0 : 1;
        if (list.size() <= heartbeat::kMaxAnnounced)
            list += fmt::format("{}{}{}", list.empty() ? "" : ", ", to_string(address),
                                level == Preference::full ? "" : " (low preference)");
    }

    if (list.size() <= heartbeat::kMaxAnnounced) return list.empty() ? "nothing" : list;
    return fmt::format("{} addresses{}", all, reserves == 0 ? "" : fmt::format(" ({} low preference)", reserves));
}

bool adopts_connections(const model::Config& config) {
    const auto adopts = [](const model::VirtualService& service) {
        const auto bypasses = [](const model::RealServer& server) { return !is_nat(server.forward); };
        return service.announce != model::Announce::never && service.scheduler == "mh" &&
               service.runs_on(model::Planes::ipvs) && service.has(model::Protocol::tcp) &&
               std::ranges::any_of(service.servers, bypasses);
    };
    return config.announcing.sloppy_tcp && std::ranges::any_of(config.services, adopts);
}

void Announcer::update(Time now, const engine::Engine& engine, bool is_able, std::vector<events::Event>& out) {
    const auto& wanted = engine.config().announcing;
    if (table_ != wanted.table) announcements_ = {};
    table_ = wanted.table;
    if (!table_) return;

    for (const auto& change :
         announcements_.update(now, wanted.hold_down, offers_of(engine.service_list()),
                               is_able ? Preference::full : Preference::low_preference, withdrawal_.cap()))
        out.push_back(announced_event(change));
}

std::optional<Time> Announcer::deadline() const {
    const auto due = std::min(announcements_.deadline().value_or(Time::max()), count_due().value_or(Time::max()));
    return due == Time::max() ? std::nullopt : std::optional(due);
}

bool has_announced(const std::map<IpAddress, Preference>& levels) {
    return std::ranges::any_of(levels, [](const auto& each) { return each.second != Preference::withdrawn; });
}

void Announcer::leave(Time now, Duration timeout) {
    if (announces_anything())
        withdrawal_.leave(now, timeout);
    else
        withdrawal_.leave_at_once();
}

void Announcer::on_traffic(Time now, std::uint64_t bytes, std::vector<events::Event>& out) {
    withdrawal_.on_traffic(now, bytes);
    if (withdrawal_.membership() == heartbeat::Membership::left)
        out.push_back(
            events::daemon_event(ev::announcement, Level::notice, "this director leaves: " + withdrawal_.reason()));
}

void Announcer::describe(const model::Config& config, status::Cluster& out) const {
    if (!config.announcing.table) return;
    out.membership = table_ ? withdrawal_.membership() : heartbeat::Membership::starting;
    out.membership_reason = withdrawal_.reason();
    out.announces = summary();
    out.is_announcing = announces_anything();
}

std::map<std::string, std::string> Announcer::shown(const engine::Engine& engine, const std::string& failure) const {
    std::map<std::string, std::string> words;
    if (!table_) return words;

    for (const auto& offer : offers_of(engine.service_list())) {
        auto worst = Preference::full;
        for (const auto& address : offer.addresses) {
            const auto found = announcements_.levels().find(address);
            worst = std::min(worst, found == announcements_.levels().end() ? Preference::withdrawn : found->second);
        }

        const std::string word(worst == Preference::low_preference ? "announced, low preference" : word_of(worst));
        words.emplace(offer.service, failure.empty() ? word : "not announced: " + failure);
    }
    return words;
}

}  // namespace lvs::announce
