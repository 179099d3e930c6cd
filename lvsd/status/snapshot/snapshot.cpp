// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/snapshot/snapshot.hpp"

#include <fmt/format.h>

#include <cerrno>
#include <cstdlib>
#include <map>

#include "lvsd/base/version.hpp"
#include "lvsd/status/snapshot/service_parts.hpp"
#include "lvsd/status/stalls.hpp"
#include "vrrp/describe.hpp"

namespace lvs::director {
namespace {

status::RouterState router_state(const vrrp::RouterStatus& status) {
    if (status.waiting != vrrp::Waiting::none) return status::RouterState::fault;
    switch (status.state) {
        case vrrp::State::initialize:
            return status::RouterState::initialize;
        case vrrp::State::backup:
            return status::RouterState::backup;
        case vrrp::State::master:
            return status::RouterState::master;
    }
    return status::RouterState::initialize;
}

status::RouterFault router_fault(vrrp::Waiting waiting) {
    switch (waiting) {
        case vrrp::Waiting::none:
            return status::RouterFault::none;
        case vrrp::Waiting::interface:
            return status::RouterFault::interface;
        case vrrp::Waiting::link:
            return status::RouterFault::link;
        case vrrp::Waiting::address:
            return status::RouterFault::address;
        case vrrp::Waiting::virtual_address:
            return status::RouterFault::virtual_address;
        case vrrp::Waiting::fault:
            return status::RouterFault::tracker;
    }
    return status::RouterFault::none;
}

status::NamedCounters discards(const std::array<std::uint64_t, vrrp::kDiscards>& discarded) {
    status::NamedCounters out;
    for (std::size_t i = 0; i < vrrp::kDiscards; ++i)
        if (discarded.at(i) != 0) out.emplace_back(vrrp::to_string(static_cast<vrrp::Discard>(i)), discarded.at(i));
    std::sort(out.begin(), out.end());
    return out;
}

// Empty if all interfaces of the router's addresses and routes work, and take the addresses.
std::string device_fault(const vrrp::RouterStatus& status) {
    if (status.refused != vrrp::Refused::none) return "lvsd cannot add a virtual address";
    if (status.missing_device.empty()) return {};
    return status.missing_device_exists ? fmt::format("interface {} is down or has no carrier", status.missing_device)
                                        : "there is no interface " + status.missing_device;
}

// The reason for a router's state: the thing it waits for (in a fault, with the trackers that are down), or else the
// cause of its last transition.
std::string reason(const vrrp::RouterStatus& status) {
    if (status.waiting == vrrp::Waiting::none) {
        const auto why = status.since == Time{} ? std::string_view() : vrrp::to_string(status.reason);
        if (device_fault(status).empty()) return std::string(why);
        return fmt::format("{}; {}", why, device_fault(status));
    }

    std::string text(vrrp::to_string(status.waiting));
    if (status.waiting != vrrp::Waiting::fault) return text;

    std::string_view separator = ": ";
    for (const auto& track : status.tracks) {
        if (track.weight != 0 || track.health == model::Health::up) continue;
        text.append(separator).append(track.tracker);
        separator = ", ";
    }
    if (!status.missing_device.empty()) text.append(separator).append(device_fault(status));
    return text;
}

// Why a router that became master for lack of adverts has discarded some. Empty: it has not, or is no such master.
std::vector<std::string> discards_of_lone_master(const vrrp::RouterStatus& status) {
    std::vector<std::string> out;
    if (status.waiting != vrrp::Waiting::none || status.reason != vrrp::Reason::master_down || status.other) return out;
    auto discarded = status.counters.discarded;
    for (const auto harmless : {vrrp::Discard::not_running, vrrp::Discard::carp})
        discarded.at(static_cast<std::size_t>(harmless)) = 0;
    for (const auto& [why, count] : discards(discarded))
        out.push_back(why);
    return out;
}

// The reason for a router's state, as a sentence.
std::string explanation(const model::VirtualRouter& router, const vrrp::RouterStatus& status,
                        const std::vector<status::RouterTracker>& trackers) {
    for (const auto& [name, health, weight, why] : trackers)
        if (status.waiting == vrrp::Waiting::fault && weight == 0 && health != "up")
            return fmt::format("tracker {} is {}{}{}", name, health, why.empty() ? "" : ": ", why);
    if (status.waiting == vrrp::Waiting::fault && !status.missing_device.empty()) return device_fault(status);
    if (status.waiting != vrrp::Waiting::none) return vrrp::describe_waiting(status.waiting, &router);

    auto why = status.since == Time{} ? "starting" : vrrp::explain(status.reason, status.other);
    for (const auto& reason : discards_of_lone_master(status))
        why += fmt::format("; adverts were discarded ({})", reason);
    if (status.held && status.reason != vrrp::Reason::held) why += "; an operator holds it";
    return device_fault(status).empty() ? why : why + "; " + device_fault(status);
}

using Faults = std::map<std::string, std::string>;

void add_details(status::RouterInstance& out, const vrrp::RouterStatus& status, const Faults& faults, Wall wall) {
    out.held = status.held;
    out.preempt_suspended = status.preempt_suspended;

    for (const auto& track : status.tracks) {
        const auto fault = faults.find(track.tracker);
        out.trackers.push_back({track.tracker, std::string(to_string(track.health)), track.weight,
                                fault == faults.end() ? "" : fault->second});
    }
    for (const auto& peer : status.peers)
        out.peers.push_back({peer.address, peer.priority, wall(peer.last_seen)});

    out.late_adverts = status.late_adverts;
    out.worst_lateness = status.latest_advert;
    out.stalls = status.counters.stalls;
    out.master_conflicts = status.counters.master_conflicts;
    out.ignored = discards(status.counters.discarded);
}

// A missing interface has an alert of its own.
status::Problems with_failures_of(const vrrp::Snapshot& known, status::Problems problems) {
    for (const auto& router : known.routers)
        for (const auto& failure : router.failures)
            if (failure.error != ENODEV)
                problems.push_back(
                    {status::Cause::router_refused, fmt::format("{}: {}", router.name, vrrp::describe(failure))});
    return problems;
}

status::VrrpStatus vrrp_status(const vrrp::Snapshot& known) {
    status::VrrpStatus shown;
    shown.realtime = known.realtime;
    shown.memory_locked = known.memory_locked;

    shown.wakeups = known.wakeups;
    for (std::size_t i = 0; i < known.lateness.classes.size(); ++i)
        if (i > 0 && vrrp::Lateness::kBounds.at(i - 1) >= std::chrono::milliseconds(5))
            shown.late_wakeups += known.lateness.classes.at(i);
    shown.worst_lateness = known.lateness.worst;

    shown.events_lost = known.events_lost;
    shown.ignored = discards(known.discarded);
    return shown;
}

status::RouterInstance instance(const model::VirtualRouter& router, const vrrp::RouterStatus& status,
                                const Faults& faults, Wall wall) {
    status::RouterInstance shown;
    shown.family = status.family;
    shown.state = router_state(status);
    shown.fault = router_fault(status.waiting);
    shown.ignores_all_adverts = !discards_of_lone_master(status).empty();
    shown.reason = reason(status);
    shown.since = wall(status.since);

    shown.priority = router.priority.value();
    shown.effective_priority = status.priority.value();
    shown.advert_interval = router.advert_interval;
    shown.master_interval = status.interval;
    shown.master = status.state == vrrp::State::master ? status.source : status.master;
    for (const auto* list : {&router.addresses, &router.excluded})
        for (const auto& address : *list)
            if (address.address.family() == status.family) shown.addresses.push_back(address);

    shown.transitions = status.counters.became_master;
    shown.adverts_sent = status.counters.adverts_sent;
    shown.adverts_received = status.counters.adverts_received;
    add_details(shown, status, faults, wall);
    shown.explanation = explanation(router, status, shown.trackers);
    return shown;
}

std::vector<status::Router> routers(const model::Config& config, const vrrp::Snapshot& vrrp, const Faults& faults,
                                    Wall wall) {
    std::map<std::string, std::vector<vrrp::RouterStatus>> known;
    for (const auto& status : vrrp.routers)
        known[status.name].push_back(status);

    std::map<std::string, std::string> groups;
    for (const auto& group : config.sync_groups)
        for (const auto& member : group.routers)
            groups[member] = group.name;

    std::vector<status::Router> all;
    for (const auto& router : config.routers) {
        auto& shown = all.emplace_back();
        shown.name = router.name;
        shown.interface = router.interface;
        shown.vrid = router.vrid.value();
        shown.sync_group = groups[router.name];
        for (const auto& status : known[router.name])
            shown.instances.push_back(instance(router, status, faults, wall));
    }
    return all;
}

std::vector<std::string> absent_overrides(const engine::Engine& engine) {
    std::vector<std::string> out;
    for (const auto& [id, value] : engine.overrides())
        if (!engine.has_server(id)) out.push_back(fmt::format("{}/{}", id.first, to_string(id.second)));
    return out;
}

}  // namespace

std::vector<status::Router> router_states(const model::Config& config, const vrrp::Snapshot& vrrp) {
    return routers(config, vrrp, {}, {});
}

std::optional<std::string> interface_fault(const vrrp::Snapshot& vrrp) {
    for (const auto& router : vrrp.routers)
        if (const auto fault = device_fault(router); !fault.empty())
            return fmt::format("virtual router {}: {}", router.name, fault);
    return std::nullopt;
}

std::int64_t steady_offset(std::int64_t before_ns, std::int64_t measured_ns) {
    constexpr std::int64_t kSet = 100'000'000;  // a smaller difference is clock drift
    return std::abs(measured_ns - before_ns) < kSet ? before_ns : measured_ns;
}

status::Snapshot build_snapshot(const Readings& readings, const engine::Engine& engine, ServiceParts& parts) {
    status::Snapshot snapshot;
    snapshot.taken = readings.taken;
    snapshot.server_traffic = readings.server_traffic;
    snapshot.daemon = readings.daemon;
    snapshot.daemon.version = kVersion;
    snapshot.cluster = readings.cluster;

    snapshot.daemon.ipvs.services = engine.desired().size() - engine.vias();
    snapshot.daemon.ipvs.via_entries = engine.vias();
    for (const auto& [key, service] : engine.desired())
        if (engine.via(key) == nullptr) snapshot.daemon.ipvs.servers += service.dests.size();

    const vrrp::Snapshot none;
    const auto& vrrp = readings.vrrp ? *readings.vrrp : none;
    if (readings.vrrp) snapshot.daemon.vrrp = vrrp_status(vrrp);
    snapshot.routers = routers(engine.config(), vrrp, readings.faults, {readings.wall_offset_ns});
    for (auto& router : snapshot.routers)
        if (readings.rankings != nullptr && readings.rankings->contains(router.name))
            router.ranking = readings.rankings->at(router.name);
    if (const auto fault = interface_fault(vrrp);
        fault && snapshot.daemon.self_check_fault == status::SelfCheckFault::none) {
        snapshot.daemon.self_check_fault = status::SelfCheckFault::interface;
        snapshot.daemon.self_check_error = *fault;
    }

    snapshot.daemon.absent_overrides = absent_overrides(engine);
    snapshot.certificates = readings.certificates;

    auto problems = with_failures_of(vrrp, readings.problems);
    snapshot.services = parts.update(readings, engine, problems);
    for (const auto& service : snapshot.services)
        if (service.stall && !service.stall->is_certain)
            snapshot.daemon.notes.push_back(note_of_uncertain_stall(service));

    status::sum_up(snapshot, problems, readings.host);
    return snapshot;
}

}  // namespace lvs::director
