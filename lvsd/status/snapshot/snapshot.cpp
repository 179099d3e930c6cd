// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/snapshot/snapshot.hpp"

#include <fmt/format.h>

#include <cerrno>
#include <cstdlib>
#include <map>

#include "lvsd/balancing/health/check_command.hpp"
#include "lvsd/status/snapshot/failing_services.hpp"
#include "lvsd/status/stalls.hpp"
#include "vrrp/describe.hpp"

namespace lvs::director {
namespace {

// Converts monotonic times to wall-clock times with a fixed offset.
struct Wall {
    std::int64_t offset = 0;  // nanoseconds
    status::WallTime operator()(Time time) const {
        return time == Time{} ? status::WallTime{} : status::WallTime(time.time_since_epoch() + Duration(offset));
    }
};

std::string describe(const engine::DataLoss& loss) {
    if (loss.lineage == model::Lineage::foreign) return "it has other data than the clients had before, or none";
    if (is_wrong(loss.lineage)) return "its data is older than the data that the clients had before";
    if (loss.gap.size == 0) return "it lacks the end of the former log; not all of that need have been acknowledged";
    return fmt::format("it lacks the last {} {} of the former log; not all of that need have been acknowledged",
                       loss.gap.size, loss.gap.unit);
}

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

void add(ipvs::Counters& sum, const ipvs::Counters& more) {
    sum.connections += more.connections;
    sum.in_packets += more.in_packets;
    sum.out_packets += more.out_packets;
    sum.in_bytes += more.in_bytes;
    sum.out_bytes += more.out_bytes;
    sum.connection_rate += more.connection_rate;
    sum.in_packet_rate += more.in_packet_rate;
    sum.out_packet_rate += more.out_packet_rate;
    sum.in_byte_rate += more.in_byte_rate;
    sum.out_byte_rate += more.out_byte_rate;
}

status::Traffic traffic(const ipvs::Counters& c) {
    return {c.connections,     c.in_packets,     c.out_packets,     c.in_bytes,     c.out_bytes,
            c.connection_rate, c.in_packet_rate, c.out_packet_rate, c.in_byte_rate, c.out_byte_rate};
}

status::CheckState check_state(model::Health value) {
    switch (value) {
        case model::Health::unknown:
            return status::CheckState::starting;
        case model::Health::up:
            return status::CheckState::up;
        case model::Health::down:
            return status::CheckState::down;
    }
    return status::CheckState::starting;
}

status::Check check(const engine::CheckWanted& wanted, const checkers::CheckInfo* info, Wall wall) {
    status::Check shown;
    shown.kind = wanted.check.kind;
    shown.target = to_string(wanted.target);
    if (wanted.via_mark)
        shown.target += fmt::format(" to {}, mark {}", to_string(wanted.via_mark->server), wanted.via_mark->mark);
    if (info == nullptr) return shown;

    shown.state = check_state(info->last.state);
    shown.since = wall(info->last.at);
    const bool has_run = info->status.at != Time{};
    shown.reason = has_run ? info->status.reason : info->last.reason;
    shown.latency = has_run ? info->status.latency : info->last.latency;
    shown.lag = info->status.lag;
    shown.last_run = wall(has_run ? info->status.at : info->last.at);

    shown.runs = info->status.runs;
    shown.failures = info->status.failures;
    shown.certificate_days = info->status.certificate_days;
    shown.certificate_expires_soon = info->status.certificate_expires_soon;
    if (info->last.weight_percent) shown.weight_percent = *info->last.weight_percent;
    shown.output = info->output;
    for (const auto& change : info->history)
        shown.history.push_back({wall(change.at), check_state(change.state), change.latency, change.reason});
    return shown;
}

std::vector<status::Override> overrides(const engine::Overrides& given, Wall wall, bool has_members) {
    std::vector<status::Override> out;
    if (const auto& admin = given.admin)
        out.push_back({status::OverrideKind::draining, 0, admin->reason, wall(admin->expires.value_or(Time{})),
                       wall(admin->deadline.value_or(Time{})), has_members && admin->order == 0});
    if (const auto& weight = given.weight)
        out.push_back({status::OverrideKind::weight,
                       static_cast<std::uint32_t>(weight->weight.value()),
                       weight->reason,
                       wall(weight->expires.value_or(Time{})),
                       {},
                       has_members && weight->order == 0});
    return out;
}

std::vector<std::string> absent_overrides(const engine::Engine& engine) {
    std::vector<std::string> out;
    for (const auto& [id, value] : engine.overrides())
        if (!engine.has_server(id)) out.push_back(fmt::format("{}/{}", id.first, to_string(id.second)));
    return out;
}

struct ModeOfPlane {
    status::ServiceMode operator()(const model::IpvsPlane& /*plane*/) const { return status::ServiceMode::ipvs; }
    status::ServiceMode operator()(const model::TcpPlane& /*plane*/) const { return status::ServiceMode::tcp; }
    status::ServiceMode operator()(const model::TlsPlane& /*plane*/) const { return status::ServiceMode::tls; }
    status::ServiceMode operator()(const model::HttpPlane& /*plane*/) const { return status::ServiceMode::http; }
};

class ServiceBuilder {
public:
    ServiceBuilder(const engine::Engine& engine, const Readings& readings)
        : engine_(engine), readings_(readings), kernel_(readings.table), wall_{readings.wall_offset_ns} {}

    status::Service operator()(const engine::ServiceStatus& status) const {
        const auto& config = *status.config;
        status::Service service;
        service.name = config.name;
        if (std::holds_alternative<Endpoint>(config.match)) {
            service.addresses = addresses_of(config);
            service.protocol = model::to_string(config.protocol);
        } else {
            service.fwmark = std::get<Fwmark>(config.match).value();
        }
        service.family = config.family;
        service.mode = std::visit(ModeOfPlane{}, config.plane);
        service.scheduler = config.scheduler;
        service.forward = config.runs_on(model::Planes::proxy) && status.late != engine::Late::open
                              ? "proxy"
                              : model::to_string(forward_of(config));

        service.state = status.state;
        service.reason = status.reason;
        service.is_leaving = status.is_leaving;
        service.is_active = status.is_active;
        service.since = wall_(status.since);

        if (readings_.stalls != nullptr && readings_.stalls->contains(config.name))
            service.stall = readings_.stalls->at(config.name);

        service.servers_up = status.servers_up;
        service.quorum = config.quorum;
        service.has_quorum = status.has_quorum;
        service.servers_total = static_cast<std::uint32_t>(config.servers.size());

        const auto entries = kernel_entries(status);
        ipvs::Counters counters;
        for (const auto* entry : entries)
            add(counters, entry->second.counters);
        service.traffic = traffic(counters);

        const auto may_alert = [](const engine::ServerStatus& each) {
            return each.role == engine::Role::primary || !each.obstacle.empty();
        };
        const bool has_alert = status.data_loss || std::ranges::any_of(status.servers, may_alert);
        if (readings_.extent == Extent::summary && entries.empty() && !has_alert) return service;

        service.servers.reserve(status.servers.size());
        for (const auto& server : status.servers)
            add_server(service, server, entries);
        for (auto& server : service.servers)
            if (status.data_loss && status.data_loss->server == server.address)
                server.data_loss = describe(*status.data_loss);
        for (std::size_t i = 0; i < service.servers.size() && !status.servers[i].is_leaving; ++i) {
            const auto& server = status.servers[i].is_sorry ? *config.sorry_server : config.servers.at(i);
            service.servers[i].name = server.name.empty() ? server.host : server.name;
        }
        return service;
    }

private:
    using Entries = std::vector<const ipvs::Table::value_type*>;  // one for each address of the service

    Entries kernel_entries(const engine::ServiceStatus& status) const {
        Entries out;
        if (kernel_ == nullptr) return out;
        for (const auto& key : status.keys)
            if (const auto found = kernel_->find(key); found != kernel_->end()) out.push_back(&*found);
        return out;
    }

    void add_server(status::Service& service, const engine::ServerStatus& status, const Entries& entries) const {
        auto& server = service.servers.emplace_back();
        server.address = status.address;
        server.is_sorry = status.is_sorry;
        server.state = status.state;
        server.reason = status.reason;
        server.since = wall_(status.since);
        const bool drains_in_proxy =
            service.mode != status::ServiceMode::ipvs && status.state == engine::ServerState::draining;
        if (readings_.has_former_proxy && drains_in_proxy)
            server.reason += "; a former lvsd-proxy still has connections, and they are not counted";

        server.weight = static_cast<std::uint32_t>(status.weight);
        server.effective_weight = static_cast<std::uint32_t>(status.effective_weight);
        server.forward = service.forward == "proxy" ? service.forward : std::string(model::to_string(status.forward));
        server.overrides = overrides(status.overrides, wall_, has_members_);
        server.is_added = readings_.added != nullptr && !readings_.added->empty() && !status.is_sorry &&
                          readings_.added->contains({service.name, status.address});
        server.is_deposed = status.deposed_by && !status.is_leaving;
        if (!status.is_leaving) server.obstacle = status.obstacle;
        server.is_primary = status.role == engine::Role::primary && !status.is_leaving;
        server.process = status.process;
        const auto& stall = service.stall;
        if (stall && stall->is_certain && stall->server == status.address) server.unanswered = stall->clients;
        server.has_wrong_data = is_wrong(status.lineage);

        for (const auto id : status.checks) {
            const auto* info = readings_.check_info ? readings_.check_info(id) : nullptr;
            auto& shown = server.checks.emplace_back(check(*engine_.check(id), info, wall_));
            const bool is_down =
                shown.state == status::CheckState::down && info->last.advice != checkers::Advice::standby;
            if (is_down || id == status.hindered_check)
                shown.command = check_command(*engine_.check(id), {service.name, status.address}, server.checks.size(),
                                              readings_.daemon.config.path);
        }

        ipvs::Counters counters;
        for (const auto* entry : entries) {
            const auto& dests = entry->second.dests;
            const auto dest = dests.find(engine::dest_key(entry->first, status));
            if (dest == dests.end()) continue;

            server.active_connections += dest->second.active_connections;
            server.inactive_connections += dest->second.inactive_connections;
            server.upper_threshold = dest->second.settings.upper_threshold;
            server.lower_threshold = dest->second.settings.lower_threshold;
            add(counters, dest->second.counters);
            server.source_port_exhausted += dest->second.source_port_exhausted;

            if (readings_.failed_clients == nullptr) continue;
            const auto exhausted = readings_.failed_clients->last_source_port_exhausted(entry->first, dest->first);
            server.last_source_port_exhausted = std::max(server.last_source_port_exhausted, wall_(exhausted));
        }

        server.traffic = traffic(counters);
        service.active_connections += server.active_connections;
        service.inactive_connections += server.inactive_connections;
    }

    const engine::Engine& engine_;
    const Readings& readings_;
    const ipvs::Table* kernel_;
    Wall wall_;
    bool has_members_ = !readings_.cluster.members().empty();
};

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

status::Snapshot build_snapshot(const Readings& readings, const engine::Engine& engine, const LateBinding& late,
                                const std::map<std::string, std::string>& announced) {
    status::Snapshot snapshot;
    snapshot.taken = readings.taken;
    snapshot.server_traffic = readings.server_traffic;
    snapshot.daemon = readings.daemon;
    snapshot.daemon.version = LVSD_VERSION;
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

    const Outliers no_outliers;
    const ServiceBuilder build(engine, readings);
    snapshot.services.reserve(engine.config().services.size());
    for (const auto* status : engine.service_list()) {
        auto& service = snapshot.services.emplace_back(build(*status));
        const auto& config = *status->config;
        service.is_persistent = config.persistence.has_value();
        service.access = status::access_of(config.proxy.rules);
        if (readings.extent == Extent::full && readings.proxy_totals && config.runs_on(model::Planes::proxy))
            show_routes(*status, readings.proxy_totals, service,
                        readings.outliers != nullptr ? *readings.outliers : no_outliers);

        if (readings.unassigned_address != nullptr)
            service.unassigned_address = readings.unassigned_address->of(config);
        if (readings.fast_shares != nullptr) service.fast_path = readings.fast_shares->of(status->keys);
        if (readings.maglev != nullptr) service.maglev = readings.maglev->of(status->keys);
        if (readings.full_nat != nullptr && readings.full_nat->contains(config.name) &&
            (config.runs_on(model::Planes::layer4) || status->late == engine::Late::open))
            service.full_nat = readings.full_nat->at(config.name);
        service.late_binding = late.shown(*status);

        if (config.passive_check && config.runs_on(model::Planes::layer4) && snapshot.daemon.ipvs.module == "stock")
            service.reason += "; `passive_check` needs lvsd's IPVS module";
        if (const auto found = announced.find(config.name); found != announced.end()) {
            service.announced = found->second;
            service.reason += "; " + found->second;
        }
    }

    snapshot.daemon.absent_overrides = absent_overrides(engine);
    snapshot.certificates = readings.certificates;

    auto problems = with_failures_of(vrrp, readings.problems);
    for (const auto& service : snapshot.services)
        if (service.stall && !service.stall->is_certain)
            snapshot.daemon.notes.push_back(note_of_uncertain_stall(service));
    mark_failing_services(readings, engine, snapshot, problems);
    status::sum_up(snapshot, problems, readings.host);
    if (readings.extent == Extent::summary) std::erase_if(snapshot.daemon.alerts, std::not_fn(status::is_local));
    return snapshot;
}

}  // namespace lvs::director
