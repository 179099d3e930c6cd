// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/announce/io/announcer.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "lvsd/announce/io/export_routes.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/runtime/runtime.hpp"
#include "lvsd/state/events.hpp"

namespace lvs::announce {
namespace {

bool is_announced(const engine::ServiceStatus& status) {
    return status.config->announce != model::Announce::never && !status.is_leaving;
}

std::vector<IpAddress> announced_addresses(const model::VirtualService& service) {
    std::vector<IpAddress> out{std::get<Endpoint>(service.match).address};
    for (const auto& more : service.more)
        out.push_back(more.address);
    return out;
}

Preference preference_of(const engine::ServiceStatus& status) {
    using engine::ServiceState;
    if (!status.is_active || status.state == ServiceState::down) return Preference::withdrawn;
    const auto rule = status.config->announce;
    const bool can_serve = status.servers_up != 0 || status.config->servers.empty();  // the latter: it only redirects
    const bool is_full =
        status.state != ServiceState::sorry && (rule == model::Announce::all      ? status.state == ServiceState::up
                                                : rule == model::Announce::quorum ? status.has_quorum
                                                                                  : can_serve);
    return is_full ? Preference::full : Preference::low_preference;
}

bool has_results(const engine::ServiceStatus& status) {
    return std::ranges::none_of(status.servers, [](const engine::ServerStatus& server) {
        return server.state == engine::ServerState::starting && !server.is_leaving;
    });
}

events::Event announced_event(const Announced& change) {
    const auto address = to_string(change.address);
    const bool is_full = change.to == Preference::full;
    auto out =
        events::daemon_event(ev::announcement, is_full ? Level::notice : Level::warning,
                             is_full                              ? fmt::format("{} is announced", address)
                             : change.to == Preference::withdrawn ? fmt::format("{} is withdrawn", address)
                                                                  : fmt::format("{} has low preference", address),
                             {{"address", address}});
    out.from = std::string(word_of(change.from));
    out.to = std::string(word_of(change.to));
    return out;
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
        if (list.size() <= peers::kMaxAnnounced)
            list += fmt::format("{}{}{}", list.empty() ? "" : ", ", to_string(address),
                                level == Preference::full ? "" : " (low preference)");
    }
    if (list.size() <= peers::kMaxAnnounced) return list.empty() ? std::string(kNothingAnnounced) : list;
    return fmt::format("{} addresses{}", all, reserves == 0 ? "" : fmt::format(" ({} low preference)", reserves));
}

bool adopts_connections(const model::Config& config) {
    const auto adopts = [](const model::VirtualService& service) {
        const auto bypasses = [](const model::RealServer& server) { return server.forward != model::Forward::nat; };
        return service.announce != model::Announce::never && service.scheduler == "mh" && !service.is_proxied() &&
               service.protocol == model::Protocol::tcp && std::ranges::any_of(service.servers, bypasses);
    };
    return config.announcing.sloppy_tcp && std::ranges::any_of(config.services, adopts);
}

Announcer::Announcer(asio::io_context& loop, Callbacks callbacks) : callbacks_(std::move(callbacks)), timer_(loop) {}

void Announcer::reconcile(const engine::Engine& engine, bool is_able) {
    const auto& config = engine.config();
    const auto& wanted = config.announcing;
    if (table_ && table_ != wanted.table) leave_table();
    if (!wanted.table) return;
    const auto changes =
        announcements_.update(monotonic_now(), wanted.hold_down, offers_of(engine.service_list()),
                              is_able ? Preference::full : Preference::low_preference, withdrawal_.cap());
    apply(*wanted.table);
    for (const auto& change : changes)
        callbacks_.emit(announced_event(change));
    arm(config.global.reconcile_interval);
}

void Announcer::apply(std::uint32_t table) {
    std::set<ExportRoute> routes;
    for (const auto& [address, level] : announcements_.levels())
        if (level != Preference::withdrawn)
            routes.insert({address, level == Preference::full ? kFullMetric : kLowPreferenceMetric});
    table_ = table;
    const auto kept = reconcile_export_routes(table, routes);
    auto trouble = kept ? "" : to_string(kept.error());
    if (trouble == trouble_) return;
    trouble_ = std::move(trouble);
    callbacks_.emit(
        trouble_.empty()
            ? events::daemon_event(ev::announce_failed, Level::notice, "the routes to announce are right again")
            : events::daemon_event(ev::announce_failed, Level::error, trouble_ + ", trying again"));
}

void Announcer::leave_table() {
    timer_.cancel();
    announcements_ = {};
    apply(*table_);
    table_.reset();
}

// The timer also runs without a deadline, to repair routes that other programs have changed.
void Announcer::arm(Duration interval) {
    const auto now = monotonic_now();
    const auto due = std::min({announcements_.deadline().value_or(Time::max()),
                               withdrawal_.deadline().value_or(Time::max()), now + interval});
    timer_.expires_after(std::max(Duration{}, due - now));
    timer_.async_wait([this](error_code error) {
        if (!error) callbacks_.on_due();
    });
}

void Announcer::leave(Duration timeout) {
    if (summary() == kNothingAnnounced) return withdrawal_.leave_at_once();
    withdrawal_.leave(monotonic_now(), timeout);
}

void Announcer::count_traffic(const engine::Engine& engine, const proxy::ProxyManager& proxy,
                              ipvs::Reconciler& reconciler) {
    if (withdrawal_.deadline().value_or(Time::max()) > monotonic_now()) return;
    std::uint64_t bytes = 0;
    std::set<ipvs::ServiceKey> keys;
    for (const auto* service : engine.service_list()) {
        const auto& config = *service->config;
        if (config.announce == model::Announce::never) continue;
        if (config.is_proxied()) bytes += proxy.total(config.name, proxy::kWholeService).flow.in_bytes;
        if (service->uses_ipvs()) keys.insert(service->keys.begin(), service->keys.end());
    }
    for (const auto& key : keys)
        if (const auto found = reconciler.table().find(key); found != reconciler.table().end())
            bytes += found->second.counters.in_bytes;
    if (!keys.empty()) reconciler.reconcile_services(std::move(keys));
    withdrawal_.on_traffic(monotonic_now(), bytes);
    if (withdrawal_.membership() == peers::Membership::left)
        callbacks_.emit(
            events::daemon_event(ev::announcement, Level::notice, "this director leaves: " + withdrawal_.reason()));
}

void Announcer::describe(const model::Config& config, state::Cluster& out) const {
    if (!config.announcing.table) return;
    out.membership = to_string(table_ ? withdrawal_.membership() : peers::Membership::starting);
    out.membership_reason = withdrawal_.reason();
    out.announces = summary();
}

void Announcer::stop(std::uint32_t table) {
    if (!table_ && table != 0) table_ = table;
    if (table_) leave_table();
}

void Announcer::detach() {
    timer_.cancel();
    table_.reset();
}

std::map<std::string, std::string> Announcer::shown(const engine::Engine& engine) const {
    std::map<std::string, std::string> out;
    if (!table_) return out;
    for (const auto& offer : offers_of(engine.service_list())) {
        auto worst = Preference::full;
        for (const auto& address : offer.addresses) {
            const auto found = announcements_.levels().find(address);
            worst = std::min(worst, found == announcements_.levels().end() ? Preference::withdrawn : found->second);
        }
        out.emplace(offer.service, !trouble_.empty()                     ? "not announced: " + trouble_
                                   : worst == Preference::low_preference ? "announced, others first"
                                                                         : std::string(word_of(worst)));
    }
    return out;
}

}  // namespace lvs::announce
