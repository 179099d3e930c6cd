// SPDX-License-Identifier: GPL-2.0-or-later
//
// Changes of the configuration. Most keys come from the key rows, so a new key is covered without a change here.
#include <algorithm>

#include "checkers/checkers.hpp"
#include "lvsd/config/model/keys.hpp"
#include "tests/sim/cluster/world.hpp"

namespace lvs::sim {
namespace {

constexpr std::array kNames{"a", "b", "c", "d"};

Endpoint virtual_address(std::int64_t number) {
    return {IpAddress::from_v4(0xc000020aU + static_cast<std::uint32_t>(number / 3)),
            static_cast<std::uint16_t>(80 + number % 3)};
}

model::RealServer new_server(std::int64_t number, bool has_name) {
    model::RealServer out;
    out.address = {has_name ? IpAddress::from_v4(0) : server_address(number), 80};
    out.host = has_name ? host_name(number) : "";
    if (has_name && is_private_name(out.host)) out.name_servers = {kOwnNameServer};
    out.weight = Weight::of(10);
    out.checks = {{.kind = "tcp"}};
    return out;
}

model::RealServer new_server(Random& random) {
    const auto number = random.between(1, kServers);
    return new_server(number, random.chance(25));
}

model::VirtualService new_service(Random& random) {
    model::VirtualService out;
    out.name = pick(random, kNames);
    set_addresses(out, {virtual_address(random.between(0, 5))});
    out.servers = {new_server(random)};
    out.forward = model::Forward::nat;
    out.drain_timeout = 20s;
    if (random.chance(30)) out.slow_start = random.chance(50) ? 5s : 20s;
    if (random.chance(25)) out.forward = out.servers.front().forward = model::Forward::fullnat;
    out.passive_check = random.chance(40);
    if (random.chance(25)) out.on_failure = model::OnFailure::remove;
    if (random.chance(15)) out.forward = model::Forward::proxy;
    if (out.forward != model::Forward::proxy && random.chance(20)) out.proxy.idle_timeout = 1h;
    if (out.forward == model::Forward::fullnat && random.chance(30)) {
        out.proxy.proxy_protocol = model::ProxyProtocol::v2;
        out.proxy_protocol_in_kernel = random.chance(50);
    }
    if (out.forward == model::Forward::fullnat && !out.passive_check) out.forward.reset();
    return out;
}

void add_router(model::Config& config, const char* name, std::int64_t vrid) {
    auto& router = config.routers.emplace_back();
    router.name = name;
    router.notify = {"/bin/true"};
    router.interface = "eth0";
    router.vrid = *Vrid::make(vrid);
    for (const auto number : vrid == 51 ? std::vector{0, 3} : std::vector{6})
        router.addresses.emplace_back(Prefix{virtual_address(number).address, 24});
}

// Gives a random key of the rows a random value. Keys of texts, addresses and lists have edits of their own.
std::string change_key(void* object, const model::Members& members, Random& random) {
    // With these the table depends on the history: on the last quorum, and on the order in which marks were taken.
    constexpr std::array<std::string_view, 2> kLeftOut{"quorum_hysteresis", "via"};
    for (;;) {
        const auto& key = pick(random, members.keys());
        const auto set = members.access(key).set;
        const auto within = [&key](std::int64_t value) {
            return key.max > key.min ? std::clamp(value, key.min, key.max) : value;
        };
        constexpr std::array<std::int64_t, 6> kNumbers{0, 1, 2, 20, 81, 443};
        constexpr std::array<Duration, 4> kTimes{0s, 1s, 5s, 20s};
        if (set == nullptr || std::ranges::count(kLeftOut, key.key) != 0) continue;
        if (key.type == ValueType::boolean)
            set(object, random.chance(50));
        else if (key.type == ValueType::integer)
            set(object, within(pick(random, kNumbers)));
        else if (key.type == ValueType::duration)
            set(object, Duration(within(pick(random, kTimes).count())));
        else if (key.type == ValueType::choice)
            set(object, std::string(pick(random, key.choices)));
        else
            continue;
        return "set " + std::string(key.key);
    }
}

void add_api_route(model::VirtualService& service) {
    add_route(service, {{.match = {.paths = {"/api/"}}}, {.servers = {service.pools.front().servers.back()}}});
}

void add_routes(model::VirtualService& service, Random& random) {
    model::RouteEntry entry;
    for (const auto& server : service.servers)
        entry.pool.servers.emplace_back(server.address, server.host);
    if (random.chance(50)) entry.route.action = model::ToPool{.sticky_cookie = "to"};
    if (service.servers.size() % 2 == 0) entry.pool.group.name = "shared";
    add_route(service, entry);
    if (service.servers.size() > 1 && random.chance(50)) {  // a route with only a backup server
        service.servers.back().tier = 1;
        add_api_route(service);
    } else if (service.servers.size() > 1) {
        add_special_routes(service);
    }
}

std::string edit_routes(model::VirtualService& service, Random& random) {
    auto& routes = service.routes;
    if (!service.servers.empty() && random.chance(30)) {
        pick(random, service.servers).tier ^= 1U;
        return "tier of a server of a route";
    }
    if (random.chance(30)) {
        auto& route = pick(random, routes);
        service.pools[std::get<model::ToPool>(route.action).pool].scheduler = random.chance(50) ? "wlc" : "mh";
        route.rules.rate_limit.rate = random.chance(50) ? "5/s" : "";
        service.passive_check = random.chance(50);
        return "rules of a route";
    }
    if (routes.size() == 2) {
        std::swap(service.pools.front().servers, service.pools.back().servers);
        return "swap the servers of the routes";
    }
    if (service.pools.front().servers.empty()) return "nothing";
    add_api_route(service);
    return "add a route";
}

std::string edit_servers(model::VirtualService& service, Random& random) {
    auto& servers = service.servers;
    if (!service.routes.empty()) return edit_routes(service, random);
    const auto choice = servers.empty() ? 0 : random.between(0, 5);
    const auto position = servers.begin() + (servers.empty() ? 0 : random.between(0, std::ssize(servers) - 1));
    if (choice == 0) servers.push_back(new_server(random));
    if (choice == 1) servers.erase(position);
    if (choice == 2) servers = {new_server(random)};
    if (choice == 3) {  // the same server, by its name or by its address
        std::int64_t number = 1;
        while (number < kServers && position->host != host_name(number) &&
               position->address.address != server_address(number))
            ++number;
        *position = new_server(number, position->host.empty());
    }
    if (choice == 4)
        service.sorry_server = service.sorry_server ? std::nullopt : std::optional(new_server(kServers, false));
    if (choice == 5) {
        service.sorry_server = *position;
        servers.erase(position);
    }
    return std::array{"add a server",    "remove a server", "replace all servers",
                      "name or address", "sorry server",    "a server becomes the sorry server"}
        .at(static_cast<std::size_t>(choice));
}

void rename(model::Config& config, model::VirtualService& service, const std::string name) {
    const auto former = service.name;
    for (auto& other : config.services)
        if (other.name == name) other.name = former;
    for (auto& tracker : config.trackers)
        tracker.target = tracker.target == former ? name : tracker.target == name ? former : tracker.target;
    service.name = name;
}

// Ranges overlap those that services had before. A server that comes later has its own port, and so splits the range.
std::string edit_range(model::VirtualService& service, Random& random) {
    const auto first = static_cast<std::uint16_t>(random.between(1000, 1006));
    const model::VirtualPorts range{.first = {service.first_address()->address, first},
                                    .protocol = service.default_protocol,
                                    .last_port = static_cast<std::uint16_t>(first + random.between(1, 4))};
    service.ports.resize(1);
    service.ports.push_back(range);

    for (auto& server : service.servers)
        server.follows_port = true;
    return "range";
}

std::string edit_service(model::Config& config, model::VirtualService& service, Random& random) {
    if (service.routes.empty() && random.chance(service.has_range() ? 50 : 20)) return edit_range(service, random);

    const auto choice = random.between(0, 5);
    if (choice == 0) rename(config, service, pick(random, kNames));
    if (choice == 1) service.ports.front().first = virtual_address(random.between(0, 5));
    if (choice == 2 && service.ports.size() == 1)
        service.ports.push_back({virtual_address(random.between(0, 5)), service.default_protocol});
    else if (choice == 2)
        service.ports.resize(1);
    if (choice == 3 && !service.routes.empty()) {
        service.routes.clear();
        service.pools.clear();
        service.passive_check = false;
    } else if (choice == 3 && random.chance(30)) {
        service.forward = service.forward == model::Forward::proxy ? model::Forward::nat : model::Forward::proxy;
    } else if (choice == 3) {
        add_routes(service, random);
    }
    if (choice == 4) {
        auto& heir = pick(random, config.services);
        heir.ports.push_back({*service.first_address(), heir.default_protocol});
    }
    if (choice >= 4) config.services.erase(config.services.begin() + (&service - config.services.data()));
    return std::array{"name",   "address", "more addresses", "routes or proxy", "another service takes the address",
                      "removal"}
        .at(static_cast<std::size_t>(choice));
}

std::string edit_routers(model::Config& config, Random& random) {
    auto& routers = config.routers;
    const auto choice = random.between(0, 4);
    if (choice == 4) {
        routers.front().virtual_mac = !routers.front().virtual_mac;
        return "virtual MAC";
    }
    if (choice == 0) routers.size() == 1 ? add_router(config, "q", 52) : routers.pop_back();
    if (choice == 1) std::swap(routers.front().name, routers.back().name);
    if (choice == 2) routers.front().name = routers.front().name == "r" ? "p" : "r";
    if (choice == 3) return change_key(&pick(random, routers), model::router_members(), random) + " of a router";
    return choice == 0 ? "second router" : "rename a router";
}

// The rows cover these keys, too, but too rarely.
std::string edit_often(model::Config& config, model::VirtualService& service, std::int64_t choice) {
    if (choice == 0) service.slow_start = service.slow_start == 0s ? 5s : 0s;
    if (choice == 1)
        for (auto& server : service.servers)
            server.weight = server.weight.value() == 0 ? Weight::of(10) : Weight::of(0);
    if (choice == 2) config.global.restart_lease = config.global.restart_lease == 10s ? 20s : 10s;
    if (choice == 3) config.routers.front().vrid = *Vrid::make(config.routers.front().vrid.value() == 51 ? 53 : 51);
    return std::array{"slow start", "all weights", "restart lease", "vrid"}.at(static_cast<std::size_t>(choice));
}

}  // namespace

IpAddress server_address(std::int64_t number) {
    return IpAddress::from_v4(0x0a000000U + static_cast<std::uint32_t>(number));
}

config::Loaded parsed(const model::Config& edited) {
    auto config = edited;
    for (auto& service : config.services) {  // `forward = "proxy"` and the default hold for a whole service
        const auto follow = [&service](model::RealServer& server) {
            if (!service.forward || service.forward == model::Forward::proxy || server.forward == model::Forward::proxy)
                server.forward = forward_of(service);
        };
        std::ranges::for_each(service.servers, follow);
        if (service.sorry_server) follow(*service.sorry_server);
        service.plane = resolve_plane(service);
        if (service.runs_on(model::Planes::ipvs)) service.proxy.stream_timeout = model::ProxySettings{}.stream_timeout;
        if (fallback_of(service.plane) != model::Fallback::none)
            service.proxy.stream_timeout = {};  // it has idle_timeout
    }
    return config::parse(config::print_brief(config, checkers::kinds()), "lvsd.toml", checkers::kinds());
}

model::Config first_config(Random& random) {
    model::Config config;
    for (const auto* name : {"a", "b"}) {
        auto& service = config.services.emplace_back(new_service(random));
        service.name = name;
        set_addresses(service, {virtual_address(std::ssize(config.services))});
        service.servers = {new_server(1, false), new_server(std::ssize(config.services) + 1, random.chance(30))};
        for (auto& server : service.servers)
            server.forward = forward_of(service);
    }
    add_router(config, "r", 51);
    if (auto with_routes = config; random.chance(30)) {
        add_routes(with_routes.services.front(), random);
        if (parsed(with_routes).config) config = with_routes;
    }
    if (random.chance(30)) {
        config.trackers.push_back(
            {.name = "t", .kind = model::TrackerKind::service, .target = "a", .address = {}, .script = {}, .user = {}});
        config.routers.front().track.push_back({"t", 0});
    }
    if (random.chance(25)) {
        config.announcing.table = 100;
        config.services.front().announce = model::Announce::quorum;
        if (random.chance(20)) config.global.restart_lease = 0s;  // then a restart must withdraw its routes first
    }
    return config;
}

std::string edit(model::Config& config, Random& random, std::int64_t focus) {
    if (config.services.empty() || random.chance(8))
        return "add service " + config.services.emplace_back(new_service(random)).name;
    auto& service = pick(random, config.services);
    const auto name = service.name;
    const auto choice = random.chance(30) ? focus : random.between(0, 99);
    if (choice < 12) return edit_often(config, service, choice / 3) + " in " + name;
    if (choice < 35) return edit_servers(service, random) + " in " + name;
    if (choice < 55) return edit_service(config, service, random) + " of " + name;
    if (choice < 65) return edit_routers(config, random);
    if (choice < 70) return change_key(&config.global, model::global_members(), random);
    if (choice < 72) return change_key(&config.sync, model::sync_members(), random);
    if (choice < 74) return change_key(&config.announcing, model::announce_members(), random);
    if (choice < 88 || service.servers.empty())
        return change_key(&service, model::service_members(), random) + " in " + name;
    auto& server = pick(random, service.servers);
    if (choice < 94 || server.checks.empty())
        return change_key(&server, model::server_members(), random) + " of a server in " + name;
    return change_key(&server.checks.edit(0), model::check_members(), random) + " of a check in " + name;
}

}  // namespace lvs::sim
