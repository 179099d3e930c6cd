// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/services/proxied_services.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/balancing/engine/builder.hpp"

namespace lvs::director {
namespace {

using engine::server;

const Endpoint kOne = *parse_endpoint("10.0.0.1:80"), kTwo = *parse_endpoint("10.0.0.2:80"),
               kSorry = *parse_endpoint("10.0.0.9:80");
const proxy::Member kLastResort{.address = kSorry, .is_last_resort = true};

model::RouteEntry route(const std::string& host, std::vector<model::PoolServer> servers) {
    model::RouteEntry out;
    if (!host.empty()) out.route.match.hosts = {host};
    out.pool.servers = std::move(servers);
    return out;
}

struct Proxied : testing::Test {
    Proxied() {
        auto service_config = engine::service("site", engine::kVip, {server("10.0.0.1:80", 3), server("10.0.0.2:80")});
        engine::set_routes(service_config, {route("a.org", {kOne}), route("", {kOne, kTwo})});
        service_config.routes.push_back({.match = {.hosts = {"b.org"}}, .action = model::Redirect{"https"}});
        service_config.sorry_server = server("10.0.0.9:80", 1, {});
        engine_.configure(
            now_,
            engine::config_of({service_config, engine::service("plain", "192.0.2.10:81", {server("10.0.0.1:80")})}),
            changes_);
    }
    void say(const Endpoint& address, bool is_up) {
        for (const auto& check : engine_.checks())
            if (check.target == address) engine_.on_verdict(now_, check.id, is_up, "", changes_);
    }
    // With only the servers that are in use.
    proxy::Service service_config() {
        auto all = proxied_services(engine_, CertificateFiles());
        EXPECT_EQ(all.size(), 1U);
        for (auto& pool : all.front().pools)
            std::erase_if(pool.servers, [](const proxy::Member& each) { return !each.is_in_use(); });
        return all.front();
    }
    using Members = std::vector<proxy::Member>;
    Time now_{};
    engine::Changes changes_;
    engine::Engine engine_;
};

TEST_F(Proxied, ClientsWaitForAStartingServerWhileTheOthersAreOut) {
    say(kOne, false);
    EXPECT_TRUE(service_config().is_starting);
    say(kTwo, false);
    EXPECT_FALSE(service_config().is_starting);
}

TEST_F(Proxied, HaveTheWeightsOfTheEngine) {
    EXPECT_TRUE(service_config().is_starting);
    say(kOne, true);
    say(kTwo, true);
    const auto all = service_config();
    EXPECT_FALSE(all.is_starting);
    EXPECT_EQ(all.addresses, std::vector{*parse_endpoint(engine::kVip)});
    ASSERT_EQ(all.routes.size(), 3U);
    EXPECT_EQ(all.routes[0].match.hosts, std::vector<std::string>{"a.org"});
    EXPECT_EQ(all.pools[0].servers, (Members{{kOne, 3}}));
    EXPECT_EQ(all.pools[1].servers, (Members{{kOne, 3}, {kTwo, 1}}));
    EXPECT_EQ(all.routes[2].action, model::RouteAction(model::Redirect{"https"}));
    EXPECT_EQ(all.pools.size(), 2U);
}

TEST_F(Proxied, GiveARouteWithoutServersTheSorryServer) {
    say(kOne, false);
    say(kTwo, true);
    EXPECT_EQ(service_config().pools[0].servers, (Members{kLastResort}));
    EXPECT_EQ(service_config().pools[1].servers, (Members{{kTwo, 1}}));
}

// Route 0 has kOne and the backup kSpare. Route 1 has kTwo and the same backup.
struct ProxiedRoutes : Proxied {
    ProxiedRoutes() {
        site().servers = {server("10.0.0.1:80"), server("10.0.0.2:80"), server("10.0.0.3:80")};
        site().servers[2].tier = 1;
        engine::set_routes(site(), {route("a.org", {kOne, kSpare}), route("b.org", {kTwo, kSpare})});
        site().routes[0].action = model::ToPool{0, "to"};
        reload();
        for (const auto& each : {kOne, kTwo, kSpare})
            say(each, true);
    }
    model::VirtualService& site() { return config_.services[0]; }
    void reload() { engine_.configure(now_, config_, changes_); }
    Members members(std::size_t route) { return service_config().pools.at(route).servers; }
    engine::ServerState state(std::size_t server) { return engine_.service("site")->servers.at(server).state; }
    void take_out(const Endpoint& server, std::optional<Time> deadline = {}) {
        engine_.set_admin(now_, {"site", server}, engine::AdminOverride{"", {}, deadline}, changes_);
        engine_.advance(now_, changes_);
    }
    // `total`: the requests that the server has ever had. None is in progress.
    void wait(int seconds, std::uint64_t total = 0) {
        for (int i = 0; i < seconds; ++i) {
            engine_.advance(now_ += std::chrono::seconds(1), changes_);
            engine_.on_proxy(
                now_,
                [total](const std::string&, const Endpoint&) {
                    return engine::Engine::RequestCount{0, total};
                },
                changes_);
        }
    }
    const proxy::Member kDraining{.address = kOne, .weight = 0, .has_sessions = true};
    const Endpoint kSpare = *parse_endpoint("10.0.0.3:80");
    model::Config config_ = engine_.config();
};

TEST_F(ProxiedRoutes, only_the_route_that_needs_the_backup_uses_it) {
    EXPECT_EQ(state(2), engine::ServerState::standby);
    say(kOne, false);
    EXPECT_EQ(members(0), (Members{{kSpare, 1}}));
    EXPECT_EQ(members(1), (Members{{kTwo, 1}}));
    EXPECT_EQ(state(2), engine::ServerState::up);
    status::Service shown;
    show_routes(
        *engine_.service("site"), [](const std::string&, std::uint64_t) { return proxy::StatsTable::Total{}; }, shown);
    EXPECT_THAT(shown.routes.at(0).standby, testing::IsEmpty());
    EXPECT_THAT(shown.routes.at(1).standby, testing::ElementsAre(kSpare));
    say(kOne, true);
    EXPECT_EQ(members(0), (Members{{kOne, 1}}));
    EXPECT_EQ(state(2), engine::ServerState::standby);
}

TEST_F(ProxiedRoutes, each_route_needs_the_quorum_or_all_its_servers) {
    site().quorum = 2;
    site().pools[1].servers = {kTwo};
    reload();
    EXPECT_EQ(members(0), (Members{{kOne, 1}, {kSpare, 1}}));
    EXPECT_EQ(members(1), (Members{{kTwo, 1}}));
    say(kOne, false);
    EXPECT_EQ(members(0), (Members{kLastResort}));
    EXPECT_EQ(members(1), (Members{{kTwo, 1}}));
    EXPECT_EQ(state(3), engine::ServerState::sorry);
    EXPECT_TRUE(engine_.service("site")->has_quorum);
    EXPECT_EQ(engine_.service("site")->reason, "2 of 3 servers up, no quorum in 1 of 2 pools");
    take_out(kSorry, now_);
    EXPECT_EQ(members(0), (Members{{kSpare, 1}})) << "better than nothing";
}

TEST_F(ProxiedRoutes, a_route_keeps_its_hysteresis_across_a_reload) {
    site().quorum = 2;
    site().quorum_hysteresis = 1;
    reload();
    say(kOne, false);
    std::swap(site().routes[0], site().routes[1]);
    merge_pools(site());
    reload();
    EXPECT_EQ(members(1), (Members{{kSpare, 1}}));
    say(kSpare, false);
    say(kSpare, true);
    EXPECT_EQ(members(1), (Members{kLastResort}));
}

TEST_F(ProxiedRoutes, a_drain_has_sessions_until_its_deadline) {
    for (const auto& each : {kOne, kTwo})
        take_out(each, now_ + std::chrono::seconds(300));
    wait(299);
    EXPECT_EQ(members(0), (Members{kDraining, {kSpare, 1}}));
    EXPECT_EQ(state(0), engine::ServerState::draining);
    EXPECT_EQ(state(1), engine::ServerState::drained) << "its route has no cookie";
    wait(1);
    EXPECT_EQ(members(0), (Members{{kSpare, 1}}));
    EXPECT_EQ(state(0), engine::ServerState::drained);
}

TEST_F(ProxiedRoutes, a_drain_without_a_deadline_ends_when_its_sessions_are_silent) {
    take_out(kOne);
    wait(50);
    wait(55, 1);
    EXPECT_EQ(members(0), (Members{kDraining, {kSpare, 1}}));
    wait(10, 1);
    EXPECT_EQ(members(0), (Members{{kSpare, 1}}));
    EXPECT_EQ(state(0), engine::ServerState::drained);
}

TEST_F(ProxiedRoutes, sessions_end_when_the_server_fails_or_is_disabled) {
    say(kSpare, false);
    take_out(kOne);
    EXPECT_EQ(members(0), (Members{kDraining, kLastResort}));
    say(kOne, false);
    EXPECT_EQ(members(0), (Members{kLastResort}));
    say(kOne, true);
    take_out(kOne, now_);
    EXPECT_EQ(members(0), (Members{kLastResort}));
}

TEST_F(Proxied, AreNotInTheTableOfTheKernel) {
    say(kOne, true);
    EXPECT_EQ(engine::dests(engine_, engine::kVip), "absent");
    EXPECT_EQ(engine::dests(engine_, "192.0.2.10:81"), "10.0.0.1:80=1");
    // With routes, without, and with them again.
    auto config = engine_.config();
    auto routes = std::exchange(config.services[0].routes, {});
    auto pools = std::exchange(config.services[0].pools, {});
    config.services[0].plane = model::IpvsPlane{};
    engine_.configure(now_, config, changes_);
    EXPECT_EQ(engine::dests(engine_, engine::kVip), "10.0.0.1:80=3 10.0.0.2:80=0");
    config.services[0].plane = model::HttpPlane{};
    config.services[0].routes = routes;
    config.services[0].pools = pools;
    engine_.configure(now_, config, changes_);
    EXPECT_EQ(engine::dests(engine_, engine::kVip), "absent");
    // Removed servers and services leave nothing behind: the proxy ends their connections.
    config.services[0].routes.pop_back();
    config.services[0].routes.pop_back();
    config.services[0].pools.pop_back();
    config.services[0].servers.pop_back();
    engine_.configure(now_, config, changes_);
    EXPECT_EQ(engine_.services()[0].servers.size(), 2U) << "one, and the sorry server";
    config.services.erase(config.services.begin());
    engine_.configure(now_, config, changes_);
    EXPECT_EQ(engine_.services().size(), 1U);
}

TEST_F(Proxied, RequestsDoNotHoldUpADrainAfterTheRoutesHaveGone) {
    say(kOne, true);
    say(kTwo, true);
    engine_.set_admin(now_, {"site", kTwo}, engine::AdminOverride{"", {}, {}}, changes_);
    const auto requests = [](const std::string&, const Endpoint&) { return engine::Engine::RequestCount{5, 5}; };
    EXPECT_TRUE(engine_.on_proxy(now_, requests, changes_));
    auto config = engine_.config();
    engine::set_routes(config.services[0], {});
    engine_.configure(now_, config, changes_);
    const auto kernel = engine_.desired();
    engine_.on_kernel(now_, kernel, changes_);
    EXPECT_EQ(engine::dests(engine_, engine::kVip), "10.0.0.1:80=3");
}

TEST_F(Proxied, late_binding_puts_the_service_into_the_kernel_and_no_reload_takes_it_out) {
    const ipvs::AddressKey key{model::Protocol::tcp, *parse_endpoint(engine::kVip)};
    auto config = engine_.config();
    const auto reload = [&](model::LateBindingMode mode) {
        config.services[0].late_binding = mode;
        engine_.configure(now_, config, changes_);
    };
    say(kOne, true);
    say(kTwo, true);
    reload(model::LateBindingMode::on);
    EXPECT_FALSE(engine_.desired().contains(key) || service_config().binds_late) << "the kernel cannot";
    engine_.on_late_binding(now_, Family::ipv4, engine::LateBindingSupport::all, changes_);
    EXPECT_TRUE(service_config().binds_late && engine_.binds_late());
    EXPECT_EQ(engine_.desired().at(key).settings.flags, ipvs::kLate);
    EXPECT_EQ(engine_.desired().at(key).settings.scheduler, "none");

    config.services[0].servers.pop_back();
    config.services[0].pools[1].servers = {kOne};
    reload(model::LateBindingMode::off);
    EXPECT_FALSE(service_config().binds_late);
    EXPECT_EQ(engine_.desired().at(key).settings.flags, ipvs::kLate | ipvs::kLateClosed);
    EXPECT_EQ(engine_.desired().at(key).dests.at({kTwo}).settings.weight, 0) << "it drains";

    engine::Engine next;
    next.kernel_seen(engine_.desired());
    next.on_late_binding(now_, Family::ipv4, engine::LateBindingSupport::existing_only, changes_);
    next.configure(now_, config, changes_);
    EXPECT_TRUE(next.desired().contains(key)) << "after a restart";

    engine_.on_late_binding(now_, Family::ipv4, engine::LateBindingSupport::none, changes_);
    EXPECT_FALSE(engine_.desired().contains(key) || engine_.binds_late());
}

TEST_F(Proxied, TcpConnectionsEndWhenIpvsWouldLoseThem) {
    using namespace std::chrono_literals;
    auto config = engine_.config();
    auto& site = config.services[0];
    engine::set_routes(site, {});
    site.plane = model::TcpPlane{};
    site.scheduler = "sed";
    site.on_failure = model::OnFailure::remove;
    now_ += 1h;
    engine_ = {};
    engine_.configure(now_, config, changes_);
    const auto deadline = [this](const Endpoint& of) { return service_config().deadlines.at(proxy::stats_key(of)); };
    EXPECT_EQ(service_config().pools.at(0).scheduling.method, proxy::Scheduling::Method::wlc);
    EXPECT_EQ(deadline(kOne), Time::max()) << "a former process may have connections";
    say(kOne, false);
    EXPECT_EQ(deadline(kOne), Time{});
    EXPECT_EQ(deadline(kSorry), Time::max());
    say(kTwo, true);
    EXPECT_EQ(deadline(kSorry), Time{});
    EXPECT_EQ(service_config().pools[0].servers, (Members{{kTwo, 1}}));
    site.servers.pop_back();
    engine_.configure(now_, config, changes_);
    EXPECT_EQ(deadline(kTwo), now_ + site.drain_timeout);
    EXPECT_EQ(engine::dests(engine_, engine::kVip), "absent");
}

struct ProxiedLate : Proxied {
    ProxiedLate() {
        engine::set_routes(config_.services[0], {route("", {kOne, kTwo})});
        config_.services[0].routes[0].match.snis = {"a.org"};
        config_.services[0].plane = model::TlsPlane{};
        config_.services[0].late_binding = model::LateBindingMode::on;
        config_.services[0].forward = model::Forward::nat;
        engine_.on_late_binding(now_, Family::ipv4, engine::LateBindingSupport::all, changes_);
    }
    proxy::Service reloaded() {
        engine_.configure(now_, config_, changes_);
        return service_config();
    }
    model::Config config_ = engine_.config();
};

TEST_F(ProxiedLate, the_proxy_connects_from_the_address_of_the_client) {
    EXPECT_TRUE(reloaded().settings.transparent);
    config_.services[0].late_binding = model::LateBindingMode::off;
    EXPECT_FALSE(reloaded().settings.transparent);
}

TEST_F(ProxiedLate, it_is_used_only_if_the_file_asks_for_it) {
    config_.services[0].late_binding = model::VirtualService().late_binding;
    EXPECT_FALSE(reloaded().binds_late || engine_.binds_late());

    config_.services[0].late_binding = model::LateBindingMode::on;
    EXPECT_TRUE(reloaded().binds_late);
}

TEST_F(ProxiedLate, a_refused_client_takes_no_server_from_the_others) {
    config_.services[0].passive_check = true;
    static_cast<void>(reloaded());
    say(kOne, true);
    say(kTwo, true);
    const ipvs::AddressKey key{model::Protocol::tcp, *parse_endpoint(engine::kVip)};
    EXPECT_FALSE(engine_.on_failure(now_, {key, {kOne}, ipvs::Failure::refused, 1}, changes_).empty());
    EXPECT_EQ(service_config().pools[0].servers, (Members{{kOne, 3}, {kTwo, 1}}));
}

}  // namespace
}  // namespace lvs::director
