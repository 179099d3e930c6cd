// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/snapshot/service_status.hpp"

#include <fmt/format.h>

#include "lvsd/balancing/health/check_command.hpp"
#include "lvsd/failover/routers/router_groups.hpp"
#include "lvsd/status/snapshot/failing_services.hpp"

namespace lvs::director {
namespace {

using Entries = std::vector<const ipvs::Table::value_type*>;  // one for each address of the service

std::string describe(const engine::DataLoss& loss) {
    if (loss.lineage == model::Lineage::foreign) return "it has other data than the clients had before, or none";
    if (is_wrong(loss.lineage)) return "its data is older than the data that the clients had before";
    if (loss.gap.size == 0) return "it lacks the end of the former log; not all of that need have been acknowledged";
    return fmt::format("it lacks the last {} {} of the former log; not all of that need have been acknowledged",
                       loss.gap.size, loss.gap.unit);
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
    shown.kind = wanted.check->kind;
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

struct ModeOfPlane {
    status::ServiceMode operator()(const model::IpvsPlane& /*plane*/) const { return status::ServiceMode::ipvs; }
    status::ServiceMode operator()(const model::TcpPlane& /*plane*/) const { return status::ServiceMode::tcp; }
    status::ServiceMode operator()(const model::TlsPlane& /*plane*/) const { return status::ServiceMode::tls; }
    status::ServiceMode operator()(const model::HttpPlane& /*plane*/) const { return status::ServiceMode::http; }
};

Entries kernel_entries(const ipvs::Table* table, const engine::ServiceStatus& status) {
    Entries entries;
    if (table == nullptr) return entries;
    for (const auto& key : status.keys)
        if (const auto found = table->find(key); found != table->end()) entries.push_back(&*found);
    return entries;
}

// Returns the value that a part has for the service, or nothing. `by_service` may be null.
template <class T>
std::optional<T> value_in(const std::map<std::string, T>* by_service, const std::string& service) {
    if (by_service == nullptr || !by_service->contains(service)) return std::nullopt;
    return by_service->at(service);
}

class ServiceBuilder {
public:
    ServiceBuilder(const engine::ServiceStatus& status, const ServiceFacts& facts, const Readings& readings,
                   const engine::Engine& engine)
        : status_(status), facts_(facts), readings_(readings), engine_(engine) {}

    [[nodiscard]] status::Service build() const {
        status::Service service;
        add_settings(service);
        add_state(service);
        add_kernel_counters(service);
        add_facts(service);
        add_servers(service);

        if (readings_.proxy_totals && config_.runs_on(model::Planes::proxy)) {
            const Outliers none;
            show_routes(status_, readings_.proxy_totals, service,
                        readings_.outliers != nullptr ? *readings_.outliers : none);
        }

        if (facts_.failure) status::mark_as_failing(service, *facts_.failure);
        status::sum_up(service, readings_.taken);
        return service;
    }

private:
    void add_settings(status::Service& service) const {
        service.name = config_.name;
        service.addresses = addresses_of(config_);
        if (config_.fwmark) service.fwmark = config_.fwmark->value();
        if (!config_.ports.empty()) service.protocol = model::to_string(config_.ports.front().protocol);
        for (const auto& ports : config_.ports)
            service.ports.push_back(to_string(ports, config_.ports.front().protocol));

        service.family = config_.family;
        service.mode = std::visit(ModeOfPlane{}, config_.plane);
        service.scheduler = config_.scheduler;
        service.quorum = config_.quorum;
        service.is_persistent = config_.persistence.has_value();
        service.access = status::access_of(config_.proxy.rules);

        const bool is_late = status_.late == engine::Late::open;
        const bool is_proxied = config_.runs_on(model::Planes::proxy) && !is_late;
        service.forward = is_proxied ? "proxy" : model::to_string(forward_of(config_));
        if (config_.runs_on(model::Planes::layer4) || is_late)
            service.full_nat = value_in(readings_.full_nat, config_.name);
    }

    void add_state(status::Service& service) const {
        service.state = status_.state;
        service.reason = status_.reason;
        service.since = wall_(status_.since);
        service.is_leaving = status_.is_leaving;
        service.is_active = status_.is_active;
        if (facts_.has_clients) service.served_by = {readings_.cluster.name};

        service.servers_up = status_.servers_up;
        service.servers_total = static_cast<std::uint32_t>(config_.servers.size());
        service.has_quorum = status_.has_quorum;
    }

    void add_kernel_counters(status::Service& service) const {
        ipvs::Counters counters;
        std::uint64_t udp_flows = 0;  // IPVS counts every one as inactive
        for (const auto* entry : entries_) {
            const auto* key = std::get_if<ipvs::AddressKey>(&entry->first);
            const bool is_udp =
                key != nullptr ? key->protocol == model::Protocol::udp : config_.has(model::Protocol::udp);

            add(counters, entry->second.counters);
            for (const auto& [server, dest] : entry->second.dests) {
                if (is_udp) udp_flows += dest.inactive_connections;
                service.active_connections += dest.active_connections;
                service.inactive_connections += dest.inactive_connections;
                service.sessions += dest.persistent_connections;
            }
        }

        const bool is_on_all = config_.active == model::Active::always && !config_.shares_sources;
        if (is_on_all && config_.has(model::Protocol::udp) && model::has_lasting_flows(config_))
            service.udp_flows = config_.one_packet ? service.sessions : udp_flows;

        service.traffic = traffic(counters);
        if (readings_.fast_shares != nullptr) service.fast_path = readings_.fast_shares->of(status_.keys);
    }

    void add_facts(status::Service& service) const {
        service.stall = facts_.stall;
        service.unassigned_address = facts_.unassigned_address;
        service.maglev = facts_.maglev;
        service.late_binding = facts_.late_binding;
        service.announced = facts_.announced.value_or("");

        if (config_.passive_check && config_.runs_on(model::Planes::layer4) && facts_.has_stock_module)
            service.reason += "; `passive_check` needs lvsd's IPVS module";
        if (facts_.announced) service.reason += "; " + *facts_.announced;
    }

    void add_servers(status::Service& service) const {
        service.servers.reserve(status_.servers.size());
        for (const auto& server : status_.servers)
            add_server(service, server);

        for (auto& server : service.servers)
            if (status_.data_loss && status_.data_loss->server == server.address)
                server.data_loss = describe(*status_.data_loss);

        for (std::size_t i = 0; i < service.servers.size() && !status_.servers[i].is_leaving; ++i) {
            const auto& server = status_.servers[i].is_sorry ? *config_.sorry_server : config_.servers.at(i);
            service.servers[i].name = server.name.empty() ? server.host : server.name;
            service.servers[i].is_added = server.source == model::ServerSource::command;
            if (server.is_terminating) service.servers[i].reason += "; it is leaving its list";
        }
    }

    void add_server(status::Service& service, const engine::ServerStatus& status) const {
        auto& server = service.servers.emplace_back();
        server.address = status.address;
        server.is_sorry = status.is_sorry;
        server.state = status.state;
        server.reason = status.reason;
        server.since = wall_(status.since);
        const bool drains_in_proxy =
            service.mode != status::ServiceMode::ipvs && status.state == engine::ServerState::draining;
        if (facts_.has_former_proxy && drains_in_proxy)
            server.reason += "; a former lvsd-proxy still has connections, and they are not counted";

        server.weight = static_cast<std::uint32_t>(status.weight);
        server.effective_weight = static_cast<std::uint32_t>(status.effective_weight);
        server.forward = service.forward == "proxy" ? service.forward : std::string(model::to_string(status.forward));
        server.overrides = overrides(status.overrides, wall_, facts_.has_members);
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
        for (const auto* entry : entries_) {
            const auto& dests = entry->second.dests;
            const auto dest = dests.find(engine::dest_key(entry->first, status));
            if (dest == dests.end()) continue;

            server.active_connections += dest->second.active_connections;
            server.inactive_connections += dest->second.inactive_connections;
            server.sessions += dest->second.persistent_connections;
            server.upper_threshold = dest->second.settings.upper_threshold;
            server.lower_threshold = dest->second.settings.lower_threshold;
            add(counters, dest->second.counters);
            server.source_port_exhausted += dest->second.source_port_exhausted;

            if (readings_.failed_clients == nullptr) continue;
            const auto exhausted = readings_.failed_clients->last_source_port_exhausted(entry->first, dest->first);
            server.last_source_port_exhausted = std::max(server.last_source_port_exhausted, wall_(exhausted));
        }

        server.traffic = traffic(counters);
    }

    const engine::ServiceStatus& status_;
    const ServiceFacts& facts_;
    const Readings& readings_;
    const engine::Engine& engine_;
    const model::VirtualService& config_ = *status_.config;
    const Entries entries_ = kernel_entries(readings_.table, status_);
    const Wall wall_{facts_.wall_offset_ns};
};

}  // namespace

ServiceFacts facts_of(const engine::ServiceStatus& status, const Readings& readings, status::Problems& problems) {
    const auto& config = *status.config;
    ServiceFacts facts{.resolution = readings.resolutions,
                       .generation = status.generation,
                       .stall = value_in(readings.stalls, config.name),
                       .announced = value_in(&readings.announced, config.name),
                       .failure = find_failure(status, readings, problems),
                       .wall_offset_ns = readings.wall_offset_ns,
                       .has_former_proxy = readings.has_former_proxy,
                       .has_stock_module = readings.daemon.ipvs.module == "stock"};

    const bool is_announced = config.announce == model::Announce::never || readings.cluster.is_announcing;
    facts.has_clients = readings.served != nullptr && readings.served->contains(config.name) && is_announced;

    const auto is_member = [](const status::Peer& peer) { return peer.member.has_value(); };
    facts.has_members = std::ranges::any_of(readings.cluster.directors, is_member);

    if (readings.unassigned_address != nullptr) facts.unassigned_address = readings.unassigned_address->of(config);
    if (readings.failed_clients != nullptr) facts.exhaustions = readings.failed_clients->exhaustions();
    if (readings.maglev != nullptr) facts.maglev = readings.maglev->of(status.keys);
    if (readings.late_binding != nullptr) facts.late_binding = readings.late_binding->shown(status);
    if (readings.outliers != nullptr && config.runs_on(model::Planes::proxy))
        facts.outliers = readings.outliers->generation();
    return facts;
}

status::Service build_service(const engine::ServiceStatus& status, const ServiceFacts& facts, const Readings& readings,
                              const engine::Engine& engine) {
    return ServiceBuilder(status, facts, readings, engine).build();
}

}  // namespace lvs::director
