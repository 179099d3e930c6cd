// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/dbus/io/properties.hpp"

#include "lvsd/dbus/io/append.hpp"

namespace lvs::dbus {
namespace {

constexpr std::uint64_t kConst = SD_BUS_VTABLE_PROPERTY_CONST;
constexpr std::uint64_t kSignal = SD_BUS_VTABLE_PROPERTY_EMITS_CHANGE;
constexpr std::uint64_t kQuiet = 0;  // changes are not announced

template <auto Read>
int get(sd_bus* /*bus*/, const char* /*path*/, const char* /*interface*/, const char* /*property*/,
        sd_bus_message* reply, void* userdata, sd_bus_error* /*error*/) {
    const auto& value = Read(*static_cast<const View*>(userdata));
    return Wire<std::remove_cvref_t<decltype(value)>>::append(reply, value);
}

template <auto Read>
bool differs(const View& before, const View& after) {
    return Read(before) != Read(after);
}

// Read: a function from a View to a reference into the state.
template <auto Read>
constexpr Property row(const char* name, std::uint64_t flags) {
    using Value = std::remove_cvref_t<decltype(Read(std::declval<const View&>()))>;
    return {name, Wire<Value>::signature, flags, get<Read>, differs<Read>};
}

// The objects a table row reads from; `of<part>` names a member of such an object.
namespace part {

constexpr auto daemon = [](const View& v) -> auto& {
    return v.snapshot->daemon;
};
constexpr auto config = [](const View& v) -> auto& {
    return v.snapshot->daemon.config;
};
constexpr auto worker = [](const View& v) -> auto& {
    return v.snapshot->daemon.worker;
};
constexpr auto ipvs = [](const View& v) -> auto& {
    return v.snapshot->daemon.ipvs;
};
constexpr auto cluster = [](const View& v) -> auto& {
    return v.snapshot->cluster;
};
constexpr auto router = [](const View& v) -> auto& {
    return *v.router;
};
constexpr auto instance = [](const View& v) -> auto& {
    return *v.instance;
};
constexpr auto service = [](const View& v) -> auto& {
    return *v.service;
};
constexpr auto server = [](const View& v) -> auto& {
    return *v.server;
};
constexpr auto service_traffic = [](const View& v) -> auto& {
    return v.service->traffic;
};
constexpr auto server_traffic = [](const View& v) -> auto& {
    return v.server->traffic;
};
constexpr auto check = [](const View& v) -> auto& {
    return *v.check;
};

}  // namespace part

template <auto Part, auto Member>
constexpr Property of(const char* name, std::uint64_t flags) {
    return row < [](const View& v) -> auto& {
        return Part(v).*Member;
    }
    > (name, flags);
}

template <auto Member>
constexpr Property traffic_of_server(const char* name, std::uint64_t flags) {
    auto out = of<part::server_traffic, Member>(name, flags);
    out.is_server_traffic = true;
    return out;
}

using state::Check;
using state::Cluster;
using state::ConfigStatus;
using state::Daemon;
using state::IpvsStatus;
using state::Router;
using state::RouterInstance;
using state::Server;
using state::Service;
using state::Traffic;
using state::WorkerStatus;

constexpr Property kManager[] = {
    of<part::daemon, &Daemon::version>("Version", kConst),
    of<part::daemon, &Daemon::hostname>("Hostname", kConst),
    of<part::daemon, &Daemon::pid>("ProcessId", kConst),
    of<part::daemon, &Daemon::started>("Started", kConst),
    of<part::daemon, &Daemon::unable>("Unable", kSignal),
    of<part::daemon, &Daemon::alerts>("Concerns", kSignal),
    of<part::config, &ConfigStatus::path>("ConfigPath", kSignal),
    of<part::config, &ConfigStatus::generation>("ConfigGeneration", kSignal),
    of<part::config, &ConfigStatus::loaded>("ConfigLoaded", kSignal),
    of<part::config, &ConfigStatus::last_attempt>("ReloadAttempted", kSignal),
    of<part::config, &ConfigStatus::last_ok>("ReloadOk", kSignal),
    of<part::config, &ConfigStatus::last_error>("ReloadError", kSignal),
    of<part::config, &ConfigStatus::changed>("ConfigChanged", kSignal),
    of<part::config, &ConfigStatus::changed_error>("ConfigChangedError", kSignal),
    of<part::worker, &WorkerStatus::state>("WorkerState", kSignal),
    of<part::worker, &WorkerStatus::since>("WorkerSince", kSignal),
    of<part::worker, &WorkerStatus::restarts>("WorkerRestarts", kSignal),
    of<part::ipvs, &IpvsStatus::available>("IpvsAvailable", kSignal),
    of<part::ipvs, &IpvsStatus::module>("IpvsModule", kSignal),
    of<part::ipvs, &IpvsStatus::version>("IpvsVersion", kSignal),
    of<part::ipvs, &IpvsStatus::last_error>("IpvsError", kSignal),
    of<part::ipvs, &IpvsStatus::last_applied>("IpvsApplied", kQuiet),
    of<part::ipvs, &IpvsStatus::services>("IpvsServices", kSignal),
    of<part::ipvs, &IpvsStatus::servers>("IpvsServers", kSignal),
    of<part::ipvs, &IpvsStatus::via_entries>("IpvsCheckWays", kSignal),
    of<part::ipvs, &IpvsStatus::refused>("IpvsRefused", kSignal),
    of<part::ipvs, &IpvsStatus::repairs>("IpvsRepairs", kSignal),
    of<part::ipvs, &IpvsStatus::sync>("IpvsSync", kSignal),
    of<part::cluster, &Cluster::peers>("Peers", kQuiet),
    of<part::cluster, &Cluster::warnings>("ClusterWarnings", kSignal),
    of<part::cluster, &Cluster::authenticated>("ChannelAuthenticated", kSignal),
};

constexpr Property kRouter[] = {
    of<part::router, &Router::name>("Name", kConst),
    of<part::instance, &RouterInstance::family>("Family", kConst),
    of<part::router, &Router::interface>("Interface", kSignal),
    of<part::router, &Router::vrid>("Vrid", kSignal),
    of<part::instance, &RouterInstance::state>("State", kSignal),
    of<part::instance, &RouterInstance::reason>("Reason", kSignal),
    of<part::instance, &RouterInstance::explanation>("Explanation", kSignal),
    of<part::instance, &RouterInstance::since>("Since", kSignal),
    of<part::instance, &RouterInstance::priority>("Priority", kSignal),
    of<part::instance, &RouterInstance::effective_priority>("EffectivePriority", kSignal),
    of<part::instance, &RouterInstance::advert_interval>("AdvertInterval", kSignal),
    of<part::instance, &RouterInstance::master_interval>("MasterInterval", kSignal),
    of<part::instance, &RouterInstance::master>("Master", kSignal),
    of<part::instance, &RouterInstance::addresses>("Addresses", kSignal),
    of<part::instance, &RouterInstance::transitions>("Transitions", kSignal),
    of<part::instance, &RouterInstance::adverts_sent>("AdvertsSent", kQuiet),
    of<part::instance, &RouterInstance::adverts_received>("AdvertsReceived", kQuiet),
    of<part::instance, &RouterInstance::ignored>("Ignored", kQuiet),
    of<part::instance, &RouterInstance::held>("Held", kSignal),
    of<part::instance, &RouterInstance::yields>("Yields", kSignal),
    of<part::instance, &RouterInstance::trackers>("Trackers", kSignal),
    of<part::instance, &RouterInstance::peers>("Peers", kQuiet),
    of<part::instance, &RouterInstance::late_adverts>("LateAdverts", kQuiet),
    of<part::instance, &RouterInstance::worst_lateness>("WorstLateness", kQuiet),
    of<part::instance, &RouterInstance::stalls>("Stalls", kSignal),
    of<part::instance, &RouterInstance::contests>("Contests", kQuiet),
};

constexpr Property kService[] = {
    of<part::service, &Service::name>("Name", kConst),
    of<part::service, &Service::address>("Address", kSignal),
    of<part::service, &Service::fwmark>("Fwmark", kSignal),
    of<part::service, &Service::family>("Family", kSignal),
    of<part::service, &Service::protocol>("Protocol", kSignal),
    of<part::service, &Service::scheduler>("Scheduler", kSignal),
    of<part::service, &Service::forward>("Forward", kSignal),
    of<part::service, &Service::state>("State", kSignal),
    of<part::service, &Service::reason>("Reason", kSignal),
    of<part::service, &Service::since>("Since", kSignal),
    of<part::service, &Service::servers_up>("ServersUp", kSignal),
    of<part::service, &Service::servers_total>("ServersTotal", kSignal),
    of<part::service_traffic, &Traffic::connection_rate>("ConnectionRate", kSignal),
    of<part::service_traffic, &Traffic::in_byte_rate>("InByteRate", kSignal),
    of<part::service_traffic, &Traffic::out_byte_rate>("OutByteRate", kSignal),
    of<part::service_traffic, &Traffic::in_packet_rate>("InPacketRate", kSignal),
    of<part::service_traffic, &Traffic::out_packet_rate>("OutPacketRate", kSignal),
    of<part::service, &Service::active_connections>("ActiveConnections", kQuiet),
    of<part::service, &Service::inactive_connections>("InactiveConnections", kQuiet),
    of<part::service_traffic, &Traffic::connections>("Connections", kQuiet),
    of<part::service_traffic, &Traffic::in_packets>("InPackets", kQuiet),
    of<part::service_traffic, &Traffic::out_packets>("OutPackets", kQuiet),
    of<part::service_traffic, &Traffic::in_bytes>("InBytes", kQuiet),
    of<part::service_traffic, &Traffic::out_bytes>("OutBytes", kQuiet),
};

constexpr Property kServer[] = {
    of<part::service, &Service::name>("Service", kConst),
    of<part::server, &Server::address>("Address", kSignal),
    of<part::server, &Server::is_sorry>("Sorry", kConst),
    of<part::server, &Server::forward>("Forward", kSignal),
    of<part::server, &Server::state>("State", kSignal),
    of<part::server, &Server::reason>("Reason", kSignal),
    of<part::server, &Server::since>("Since", kSignal),
    of<part::server, &Server::weight>("Weight", kSignal),
    of<part::server, &Server::effective_weight>("EffectiveWeight", kSignal),
    of<part::server, &Server::active_connections>("ActiveConnections", kQuiet),
    of<part::server, &Server::inactive_connections>("InactiveConnections", kQuiet),
    traffic_of_server<&Traffic::connection_rate>("ConnectionRate", kSignal),
    traffic_of_server<&Traffic::in_packet_rate>("InPacketRate", kSignal),
    traffic_of_server<&Traffic::out_packet_rate>("OutPacketRate", kSignal),
    traffic_of_server<&Traffic::in_byte_rate>("InByteRate", kSignal),
    traffic_of_server<&Traffic::out_byte_rate>("OutByteRate", kSignal),
    traffic_of_server<&Traffic::connections>("Connections", kQuiet),
    traffic_of_server<&Traffic::in_packets>("InPackets", kQuiet),
    traffic_of_server<&Traffic::out_packets>("OutPackets", kQuiet),
    traffic_of_server<&Traffic::in_bytes>("InBytes", kQuiet),
    traffic_of_server<&Traffic::out_bytes>("OutBytes", kQuiet),
    of<part::server, &Server::overrides>("Overrides", kSignal),
    of<part::server, &Server::checks>("Checks", kQuiet),
};

constexpr Property kCheck[] = {
    of<part::service, &Service::name>("Service", kConst),
    of<part::server, &Server::address>("Server", kConst),
    of<part::check, &Check::kind>("Kind", kSignal),
    of<part::check, &Check::target>("Target", kSignal),
    of<part::check, &Check::state>("State", kSignal),
    of<part::check, &Check::reason>("Reason", kSignal),
    of<part::check, &Check::since>("Since", kSignal),
    of<part::check, &Check::latency>("Latency", kQuiet),
    of<part::check, &Check::lag>("Lag", kQuiet),
    of<part::check, &Check::last_run>("LastRun", kQuiet),
    of<part::check, &Check::runs>("Runs", kQuiet),
    of<part::check, &Check::failures>("Failures", kQuiet),
    of<part::check, &Check::certificate_days>("CertificateDays", kSignal),
    of<part::check, &Check::history>("History", kQuiet),
};

sd_bus_vtable vtable_start() {
    sd_bus_vtable row{};
    row.type = _SD_BUS_VTABLE_START;
    row.x.start.element_size = sizeof(sd_bus_vtable);
    row.x.start.features = _SD_BUS_VTABLE_PARAM_NAMES;
    row.x.start.vtable_format_reference = &sd_bus_object_vtable_format;
    return row;
}

sd_bus_vtable vtable_property(const Property& property) {
    sd_bus_vtable row{};
    row.type = _SD_BUS_VTABLE_PROPERTY;
    row.flags = property.flags & 0xff'ffff'ffff'ffffULL;
    row.x.property.member = property.name;
    row.x.property.signature = property.signature;
    row.x.property.get = property.get;
    return row;
}

}  // namespace

const char* interface_name(Kind kind) {
    switch (kind) {
        case Kind::manager:
            return "org.linuxvirtualserver.Lvsd1.Manager";
        case Kind::router:
            return "org.linuxvirtualserver.Lvsd1.VirtualRouter";
        case Kind::service:
            return "org.linuxvirtualserver.Lvsd1.VirtualService";
        case Kind::server:
            return "org.linuxvirtualserver.Lvsd1.RealServer";
        case Kind::check:
            return "org.linuxvirtualserver.Lvsd1.Check";
    }
    return nullptr;
}

std::span<const Property> properties(Kind kind) {
    switch (kind) {
        case Kind::manager:
            return kManager;
        case Kind::router:
            return kRouter;
        case Kind::service:
            return kService;
        case Kind::server:
            return kServer;
        case Kind::check:
            return kCheck;
    }
    return {};
}

std::uint64_t changed_properties(const View& before, const View& after) {
    std::uint64_t changed = 0;
    std::uint64_t bit = 1;
    for (const auto& property : properties(after.kind)) {
        const bool is_there = !property.is_server_traffic || after.snapshot->server_traffic;
        if (is_there && property.flags == kSignal && property.differs(before, after)) changed |= bit;
        bit <<= 1U;
    }
    return changed;
}

std::vector<sd_bus_vtable> make_vtable(Kind kind, std::span<const sd_bus_vtable> methods, bool server_traffic) {
    std::vector<sd_bus_vtable> vtable{vtable_start()};
    vtable.insert(vtable.end(), methods.begin(), methods.end());
    for (const auto& property : properties(kind))
        if (server_traffic || !property.is_server_traffic) vtable.push_back(vtable_property(property));
    sd_bus_vtable end{};
    end.type = _SD_BUS_VTABLE_END;
    vtable.push_back(end);
    return vtable;
}

}  // namespace lvs::dbus
