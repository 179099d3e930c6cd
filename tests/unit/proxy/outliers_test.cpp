// SPDX-License-Identifier: GPL-2.0-or-later
//
// Servers that are far worse than their neighbours, and servers that fail only the checks of one route.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "checkers/checkers.hpp"
#include "lvsd/config/config.hpp"
#include "lvsd/proxy/services/proxied_services.hpp"

namespace lvs::director {
namespace {

using namespace std::chrono_literals;
using Ports = std::vector<int>;

struct RoutedSite : testing::Test {
    void configure(const std::string& text) {
        const auto loaded =
            config::parse("[virtual_service.site]\naddress = '192.0.2.1:80'\n" + text, "", checkers::kinds());
        ASSERT_TRUE(loaded.config) << to_string(loaded.diagnostics.at(0));
        engine.configure(now, *loaded.config, changes);
    }
    void configure_three(const std::string& more) {
        configure(more + "routes = [{ name = 'r', servers = ['10.0.0.1:1', '10.0.0.1:2', '10.0.0.1:3'] }]");
    }
    void say(const std::string& path, int port, bool is_up) {
        for (const auto& check : engine.checks())
            if (*param<std::string>(check.check->params, "path") == path && check.target.port == port)
                engine.on_verdict(now, check.id, is_up, "500", changes);
    }
    Ports serving(std::size_t route = 0) {
        Ports out;
        const auto services = proxied_services(engine, CertificateFiles(), outliers);
        for (const auto& member : services.at(0).pools.at(route).servers)
            if (member.is_in_use()) out.push_back(member.address.port);
        return out;
    }
    // Each server that is in use answers `rate` requests a second, with its status and time.
    void run(Duration time, const std::array<std::pair<int, Duration>, 3>& answers, int rate = 10) {
        const auto route = proxy::stats_key("r");
        for (const auto end = now + time; now < end;) {
            for (const int port : serving()) {
                const auto [status, took] = answers.at(static_cast<std::size_t>(port - 1));
                const Endpoint server{*IpAddress::parse("10.0.0.1"), static_cast<std::uint16_t>(port)};
                for (int i = 0; i < rate; ++i)
                    for (const auto part : {route, proxy::stats_key(proxy::pool_key("r"), proxy::stats_key(server))}) {
                        ++totals[part].responses.at(static_cast<std::size_t>(status / 100));
                        totals[part].duration.observe(took);
                    }
            }
            outliers.update(now += 1s, engine, total_of, events);
        }
    }
    status::Service shown() {
        status::Service out;
        out.name = "site";
        for (const auto& server : engine.service("site")->servers)
            out.servers.emplace_back().address = server.address;
        show_routes(*engine.service("site"), total_of, out, outliers);
        return out;
    }
    static constexpr std::pair<int, Duration> kGood{200, 2ms}, kFailing{500, 1ms}, kSlow{200, 1500ms};
    Time now = Time(1h);
    engine::Engine engine;
    engine::Changes changes;
    Outliers outliers;
    std::map<std::uint64_t, proxy::StatsTable::Total> totals;
    ProxyTotals total_of = [this](const std::string&, std::uint64_t part) { return totals[part]; };
    std::vector<events::Event> events;
};

TEST_F(RoutedSite, ARouteFailsWithMostOfItsRequestsAndDoesNotFlap) {
    configure_three("");
    for (const auto& [second, third, fails] : {std::tuple(kGood, kFailing, false), std::tuple(kFailing, kFailing, true),
                                               std::tuple(kGood, kFailing, true), std::tuple(kGood, kGood, false)}) {
        run(15s, {kGood, second, third});
        EXPECT_EQ(shown().routes.at(0).is_failing, fails);
    }
}

TEST_F(RoutedSite, AQuietRouteIsWellAsSoonAsItsServerIsBack) {
    configure("check = { kind = 'http', path = '/' }\nroutes = [{ name = 'r', servers = ['10.0.0.1:1'] }]");
    auto& route = totals[proxy::stats_key("r")];

    say("/", 1, false);
    for (int request = 0; request < 15; ++request) {
        ++route.responses[5];
        route.duration.observe(1ms);
        run(3s, {kGood, kGood, kGood}, 0);
    }
    EXPECT_TRUE(shown().routes.at(0).is_failing);

    say("/", 1, true);
    run(1s, {kGood, kGood, kGood}, 0);
    EXPECT_FALSE(shown().routes.at(0).is_failing);
}

TEST_F(RoutedSite, WaitingRequestsAreAFailureAndOpenStreamsAreNot) {
    configure("routes = [{ name = 'r', servers = ['10.0.0.1:1'] }]");
    totals[proxy::kWholeService].active = 1;
    auto& server = totals[proxy::stats_key(Endpoint{*IpAddress::parse("10.0.0.1"), 1})];
    const auto fails_after = [&](int seconds, std::uint64_t requests, int responses) {
        for (int i = 0; i < seconds; ++i) {
            server.active = server.flow.opened += requests;
            run(1s, {kGood, kGood, kGood}, responses);
        }
        return shown().routes.at(0).is_failing;
    };
    EXPECT_FALSE(fails_after(40, 1, 1));
    EXPECT_FALSE(fails_after(90, 0, 0));
    EXPECT_FALSE(fails_after(25, 1, 0));
    EXPECT_TRUE(fails_after(10, 1, 0));
    EXPECT_FALSE(fails_after(1, 1, 1));
}

// Three servers behind the TCP proxy. Each second, each of them may get a client, and a monitor that only connects. The
// last one may also have an old connection that talks all the time. The first ones hang from about the tenth second on.
TEST_F(RoutedSite, OnlyAServerThatHangsBesideOneThatAnswersIsSilent) {
    configure("forward = 'proxy'\nservers = ['10.0.0.1:1', '10.0.0.1:2', '10.0.0.1:3']");
    const auto& servers = engine.service("site")->servers;

    for (unsigned seed = 1; seed <= 300; ++seed) {
        SCOPED_TRACE(testing::Message() << "seed " << seed);
        std::mt19937 random(seed);
        const bool is_sink = random() % 3 == 0;
        const bool has_old_connection = random() % 2 == 0;
        const std::size_t hung = random() % 4;
        outliers = {};
        totals.clear();

        for (unsigned second = 0; second < 60; ++second) {
            for (std::size_t i = 0; i < servers.size(); ++i) {
                const bool works = i >= hung || second < 10 + i;
                const bool has_client = random() % 4 != 0;
                const bool answers = has_client && works && !is_sink;
                const bool talks = has_old_connection && works && i + 1 == servers.size();

                proxy::Counts counts{.flow = {.opened = 0U + has_client + (random() % 3 == 0),
                                              .in_bytes = has_client || talks ? 100U : 0U,
                                              .out_bytes = answers || talks ? 100U : 0U}};
                if (answers) counts.duration.observe(1ms);
                totals[proxy::stats_key(servers[i].address)].add(counts);
                totals[proxy::kWholeService].flow.add(counts.flow);
            }
            outliers.update(now += 1s, engine, total_of, events);
        }

        for (std::size_t i = 0; i < servers.size(); ++i)
            ASSERT_EQ(shown().servers[i].unanswered != 0, !is_sink && i < hung && hung < servers.size()) << i;
    }
}

TEST_F(RoutedSite, ShowsAFailingAndASlowServerAndForgetsThemWhenTheyRecover) {
    configure_three("");
    run(3s, {kGood, kFailing, kSlow});
    auto service = shown();
    EXPECT_EQ(service.servers[0].pools.at(0).outlier, "");
    EXPECT_EQ(service.servers[1].pools.at(0).outlier, "100 % of its requests fail, and 0 % of its neighbours'");
    EXPECT_THAT(service.servers[2].pools.at(0).outlier,
                testing::StartsWith("most of its responses take more than 1 s"));
    EXPECT_EQ(service.servers[1].responses.errors, 30U);
    EXPECT_EQ(service.servers[2].responses.recent_time, 1500ms);
    EXPECT_EQ(service.routes[0].responses.requests, 90U);
    EXPECT_EQ(serving(), (Ports{1, 2, 3})) << "only `passive_check` ejects";
    run(11s, {kGood, kGood, kGood});
    service = shown();
    EXPECT_EQ(service.servers[1].pools[0].outlier + service.servers[2].pools[0].outlier, "");
    EXPECT_EQ(events.size(), 4U);
}

TEST_F(RoutedSite, HasNoOutlierIfAllAreAlikeOrTheDifferenceIsSmall) {
    configure_three("passive_check = true\n");
    for (const auto& answers : {std::array{kFailing, kFailing, kFailing},
                                {kSlow, kSlow, kSlow},
                                {kGood, kGood, {200, 100ms}},
                                {kGood, kGood, {404, 2ms}}})
        for (const int rate : {10, 0})
            run(70s, answers, rate);
    EXPECT_TRUE(events.empty());
}

TEST_F(RoutedSite, EjectsForLongerEachTimeAndNeverTheLastServer) {
    configure_three("passive_check = true\ncheck = { kind = 'http', path = '/', start = 'up' }\n");
    for (const int port : {1, 2, 3})
        say("/", port, true);
    run(1s, {kGood, kFailing, kFailing});
    EXPECT_EQ(serving(), Ports{1});
    run(30s, {kGood, kGood, kFailing});
    EXPECT_EQ(serving(), (Ports{1, 2, 3}));
    run(60s, {kGood, kGood, kFailing});
    EXPECT_EQ(serving(), (Ports{1, 2}));
    say("/", 1, false);
    say("/", 2, false);
    EXPECT_EQ(serving(), Ports{3});
    EXPECT_FALSE(shown().servers[2].pools.at(0).is_ejected);
}

TEST_F(RoutedSite, TakesAServerOutOfOnlyTheRouteWhoseCheckFails) {
    const auto with = [](const std::string& path) {
        return "check = { kind = 'http', path = '/all' }\nroutes = [{ servers = ['10.0.0.1:1', '10.0.0.1:2'] }, "
               "{ path = '/b/', servers = ['10.0.0.1:1', '10.0.0.1:2'], check = { kind = 'http', path = '" +
               path + "' } }]";
    };
    configure(with("/b"));
    for (const int port : {1, 2}) {
        say("/all", port, port == 1);
        say("/b", port, port == 2);
    }
    EXPECT_EQ(serving(0), Ports{1});
    EXPECT_EQ(serving(1), Ports{2});
    EXPECT_EQ(engine.service("site")->state, engine::ServiceState::degraded);
    EXPECT_EQ(shown().servers[0].pools.at(0).down, "http: 500");
    configure(with("/c"));
    EXPECT_EQ(serving(1), Ports{2}) << "the route goes on as before until its new checks have results";
    say("/c", 2, false);
    EXPECT_EQ(engine.service("site")->servers[1].state, engine::ServerState::down);
    EXPECT_FALSE(engine.service("site")->pools[1].has_quorum);
}

}  // namespace
}  // namespace lvs::director
