// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/status/cluster_view.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>

#include "lvsd/status/alerts.hpp"
#include "lvsd/status/outages.hpp"

namespace lvs::status {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;

const Endpoint kServer = *parse_endpoint("10.0.0.1:80");

// Directors d1, d2 and so on, each with the service "web" and its one server. d1 has the clients.
class Directors {
public:
    explicit Directors(std::size_t count) : own_(count), views_(count) {
        for (std::size_t self = 0; self < count; ++self) {
            own_[self].cluster.name = name_of(self);
            own_[self].services.push_back({}).name = "web";
            web(self).mode = ServiceMode::http;
            web(self).state = ServiceState::up;
            web(self).servers.emplace_back().address = kServer;

            for (std::size_t other = 0; other < count; ++other)
                if (other != self) add_peer(own_[self].cluster, other);
        }
        web(0).served_by = {"d1"};
    }

    [[nodiscard]] Snapshot& own(std::size_t director) { return own_.at(director); }
    [[nodiscard]] Service& web(std::size_t director) { return own(director).services.edit(0); }

    void raise(std::size_t director, AlertKind kind, const std::string& service = {}) {
        const bool is_urgent = std::ranges::find(kAlertKinds, kind, &AlertKindRow::value)->impact != Impact::warning;
        own(director).daemon.alerts.push_back({.summary = std::string(word(kind)),
                                               .detail = service.empty() ? "" : "seen by " + name_of(director),
                                               .command = "",
                                               .kind = kind,
                                               .is_urgent = is_urgent,
                                               .service = service});
    }

    void kill(std::size_t director) {
        dead_.insert(director);
        for (auto& snapshot : own_)
            for (auto& peer : snapshot.cluster.directors)
                if (peer.id == director) peer.state = PeerState::gone;
    }

    // Each living director takes a snapshot, and reports to the others.
    void exchange(Duration after = 1s) {
        now_ += after;
        for (std::size_t from = 0; from < own_.size(); ++from) {
            if (dead_.contains(from)) continue;

            own_[from].taken = now_;
            own_[from].daemon.totals = totals_of(own_[from].services);
            views_[from].record(own_[from]);
            for (std::size_t to = 0; to < own_.size(); ++to)
                if (to != from) views_[to].receive(from, views_[from].report(own_[from], {}));
        }
    }

    [[nodiscard]] Snapshot view(std::size_t director) { return views_.at(director).merge(own(director)); }

    [[nodiscard]] Trend trend(std::size_t director) {
        (void)view(director);
        return views_.at(director).trend("web");
    }

    // Such as "listen d1", or "also no-standby d2". An alert of all directors has no name.
    [[nodiscard]] std::vector<std::string> alerts(std::size_t director) {
        std::vector<std::string> lines;
        for (const auto& alert : view(director).daemon.alerts) {
            auto& line = lines.emplace_back((alert.is_secondary ? "also " : "") + alert.summary);
            for (const auto& name : alert.directors)
                line += ' ' + name;
        }
        return lines;
    }

private:
    static std::string name_of(std::size_t director) { return 'd' + std::to_string(director + 1); }

    static void add_peer(Cluster& cluster, std::size_t director) {
        auto& peer = cluster.directors.emplace_back();
        peer.id = director;
        peer.name = name_of(director);
        peer.member = Member{.name = peer.name, .address = {}, .is_connected = true, .reason = ""};
    }

    WallTime now_{1'000'000s};
    std::vector<Snapshot> own_;
    std::vector<ClusterView> views_;
    std::set<std::size_t> dead_;
};

TEST(ClusterView, TheBackupShowsTheOutageAndTheTrafficOfTheMaster) {
    Directors pair(2);
    pair.web(0).state = ServiceState::failing;
    pair.web(0).responses = {.requests = 10, .errors = 10};
    pair.web(0).servers[0].active_connections = 3;
    pair.raise(0, AlertKind::route_failing, "web");
    pair.exchange();

    const auto view = pair.view(1);
    EXPECT_THAT(pair.alerts(1), ElementsAre("route-failing d1"));
    EXPECT_TRUE(view.daemon.alerts[0].affects_clients);
    EXPECT_EQ(view.services[0].state, ServiceState::failing);
    EXPECT_THAT(view.services[0].served_by, ElementsAre("d1"));
    EXPECT_EQ(view.services[0].responses.errors, 10U);
    EXPECT_EQ(view.services[0].servers[0].active_connections, 3U);
    EXPECT_TRUE(view.own_alerts().empty());
}

TEST(ClusterView, AFaultOfTheBackupHidesNoOutageAndMakesNone) {
    Directors pair(2);
    pair.web(1).state = ServiceState::down;
    pair.raise(1, AlertKind::router_fault);
    pair.exchange();
    EXPECT_EQ(pair.view(1).services[0].state, ServiceState::up);
    EXPECT_FALSE(pair.view(1).daemon.alerts[0].affects_clients);

    pair.raise(0, AlertKind::route_failing, "web");
    pair.raise(0, AlertKind::service_down, "mail");
    pair.exchange();
    EXPECT_THAT(pair.alerts(1), ElementsAre("route-failing d1", "service-down d1", "router-fault d2"));
}

TEST(ClusterView, ServicesThatLoseTheirServersTogetherAreOneOutage) {
    Directors pair(2);
    for (const auto& [service, since] : {std::pair("web", 100s), std::pair("mail", 10s), std::pair("api", 104s)}) {
        pair.raise(0, AlertKind::service_down, service);
        pair.own(0).daemon.alerts.back().summary = service;
        pair.own(0).daemon.alerts.back().since = WallTime(since);
    }
    pair.raise(0, AlertKind::server_down, "api");
    pair.exchange();

    EXPECT_THAT(pair.alerts(1), ElementsAre("web d1", "also api d1", "also server-down d1", "mail d1"));
}

enum class Loss : std::uint8_t { all_servers, servers_of_a_route, one_port };

// Adds a service whose clients have failed since that time.
void add_broken_service(Snapshot& own, Loss loss, WallTime since) {
    const auto name = "service" + std::to_string(own.services.size());
    auto& service = own.services.push_back({});
    service.name = name;
    service.is_active = true;
    service.state = loss == Loss::all_servers ? ServiceState::down : ServiceState::up;
    service.since = loss == Loss::servers_of_a_route ? WallTime(1s) : since;

    if (loss == Loss::one_port) mark_as_failing(service, "port 143 is down on all servers");
    if (loss == Loss::servers_of_a_route) {
        service.servers.resize(2);
        service.servers[0].state = ServerState::up;
        service.servers[0].effective_weight = 1;
        service.servers[1].address = kServer;
        service.servers[1].state = ServerState::down;
        service.servers[1].since = since;
        service.routes.emplace_back().servers = {kServer};
    }
    sum_up(service, since);
}

TEST(ClusterView, EachEventIsOneOutageHoweverManyServicesItBreaks) {
    const auto begins_outage = [](const Alert& alert) { return alert.affects_clients && !alert.is_secondary; };
    for (const auto loss : {Loss::all_servers, Loss::servers_of_a_route, Loss::one_port})
        for (std::size_t services = 1; services <= kMaxAlertsPerKind + 2; ++services) {
            SCOPED_TRACE(testing::Message() << services << " services, loss " << int{std::to_underlying(loss)});
            Directors pair(2);
            const auto count_outages = [&] {
                sum_up(pair.own(0));
                pair.exchange();
                return std::ranges::count_if(pair.view(1).daemon.alerts, begins_outage);
            };

            for (std::size_t each = 0; each < services; ++each)
                add_broken_service(pair.own(0), loss, WallTime(100s + each * 1s));
            EXPECT_EQ(count_outages(), 1);

            add_broken_service(pair.own(0), loss, WallTime(1h));
            EXPECT_EQ(count_outages(), 2);
        }
}

TEST(ClusterView, AServiceWithoutServersDoesNotHideThatNobodyWouldTakeOver) {
    Directors pair(2);
    pair.raise(0, AlertKind::service_down, "web");
    pair.raise(0, AlertKind::no_standby);
    pair.kill(1);
    EXPECT_THAT(pair.alerts(0), ElementsAre("service-down", "no-standby"));
}

TEST(ClusterView, ClientsFailOnceTheLastDirectorThatAnnouncesIsGone) {
    Directors pair(2);
    pair.web(0).served_by.clear();
    pair.own(0).cluster.channel = true;
    pair.own(0).cluster.membership = Membership::left;
    pair.own(0).cluster.directors[0].is_announcing = true;
    sum_up(pair.own(0));
    EXPECT_FALSE(pair.view(0).daemon.alerts.at(0).affects_clients);

    pair.kill(1);
    sum_up(pair.own(0));
    EXPECT_TRUE(pair.view(0).daemon.alerts.at(0).affects_clients);
    EXPECT_EQ(pair.view(0).services[0].state, ServiceState::failing);
}

TEST(ClusterView, AServiceFailsWhileNoDirectorCanBeMaster) {
    Directors pair(2);
    pair.web(0).served_by.clear();
    pair.exchange();
    EXPECT_EQ(pair.view(1).services[0].state, ServiceState::up) << "an election takes a moment";

    pair.raise(0, AlertKind::router_fault);
    pair.raise(1, AlertKind::router_fault);
    pair.exchange();
    EXPECT_EQ(pair.view(1).services[0].state, ServiceState::failing);
}

TEST(ClusterView, TheConsequencesStandBelowTheirCause) {
    Directors pair(2);
    for (std::size_t director = 0; director < 2; ++director) {
        for (const auto kind : {AlertKind::clock, AlertKind::no_standby, AlertKind::self_check, AlertKind::listen})
            pair.raise(director, kind);
        pair.raise(director, AlertKind::server_down, "mail");
        pair.raise(director, AlertKind::service_down, "mail");
    }
    pair.exchange();
    EXPECT_THAT(pair.alerts(0), ElementsAre("listen", "also self-check", "also no-standby", "service-down",
                                            "also server-down", "clock"));
}

TEST(ClusterView, SynchronisedConnectionsCountOnce) {
    Directors pair(2);
    for (std::size_t director = 0; director < 2; ++director) {
        pair.web(director).mode = ServiceMode::ipvs;
        pair.web(director).active_connections = 10 - director;
    }
    pair.exchange();
    EXPECT_EQ(pair.view(1).daemon.totals.active_connections, 19U);

    pair.own(1).daemon.ipvs.sync = "eth1";
    pair.web(1).reason = "it is built anew";
    EXPECT_EQ(pair.view(1).daemon.totals.active_connections, 10U);
}

TEST(ClusterView, TheLastWordsOfADeadDirectorAreOldAndDoNotCount) {
    Directors pair(2);
    pair.web(0).active_connections = 5;
    pair.raise(0, AlertKind::route_failing, "web");
    pair.exchange();
    pair.kill(0);

    const auto view = pair.view(1);
    EXPECT_TRUE(view.daemon.alerts.empty());
    EXPECT_EQ(view.daemon.totals.active_connections, 0U);
    EXPECT_TRUE(view.cluster.reports.at(0).is_old);
    EXPECT_EQ(view.cluster.reports.at(0).alerts.size(), 1U);

    pair.own(1).cluster.directors.clear();
    EXPECT_EQ(pair.view(1).cluster.reports.size(), 1U) << "it was removed from the cluster";
}

TEST(ClusterView, AMasterWithoutAReportStillTellsOfItsOutage) {
    Directors pair(2);
    auto& master = pair.own(1).cluster.directors[0];
    master.masters = 1;
    master.alert = "route-failing";
    master.alert_kind = AlertKind::route_failing;
    pair.raise(1, AlertKind::replication);

    EXPECT_THAT(pair.alerts(1), ElementsAre("route-failing d1", "replication"));
    EXPECT_TRUE(pair.view(1).daemon.alerts[0].affects_clients);
}

TEST(ClusterView, AMasterWithoutAReportSharesAnOutageThatBothSee) {
    Directors pair(2);
    auto& master = pair.own(1).cluster.directors[0];
    master.masters = 1;
    master.alert = "service-down";
    master.alert_kind = AlertKind::service_down;
    pair.raise(1, AlertKind::service_down, "web");

    EXPECT_THAT(pair.alerts(1), ElementsAre("service-down"));
    EXPECT_TRUE(pair.view(1).daemon.alerts[0].affects_clients);
}

TEST(ClusterView, TheMasterOfOtherServicesHarmsNoClientOfThisOne) {
    Directors pair(2);
    pair.own(1).routers.emplace_back().instances.emplace_back().state = RouterState::master;
    pair.raise(1, AlertKind::service_down, "web");
    pair.exchange();
    EXPECT_FALSE(pair.view(0).daemon.alerts.at(0).affects_clients);
}

TEST(ClusterView, AGraphGoesOnThroughAFailover) {
    Directors pair(2);
    for (std::size_t step = 0; step < 10; ++step) {
        if (step == 5) pair.kill(0);
        if (step > 0) pair.web(step < 5 ? 0 : 1).responses.requests += 100;
        pair.exchange(5s);
    }

    const auto trend = pair.trend(1);
    ASSERT_EQ(trend.size(), 9U);
    for (const auto& point : trend)
        EXPECT_EQ(point.requests, 100U);
}

TEST(ClusterView, AReportOfALaterVersionOrAnotherClockIsMadeFit) {
    const WallTime now(1000s);
    MemberReport report{.taken = now + 1h + 3ms};
    report.alerts.push_back(
        {.summary = "new", .detail = "", .command = "", .kind = AlertKind{200}, .since = now + 59min});

    adapt(report, now);
    EXPECT_EQ(report.alerts[0].kind, AlertKind::peer);
    EXPECT_EQ(report.alerts[0].since, now - 1min);
}

TEST(ClusterView, ALargeSiteReportsTheServersThatAReaderWants) {
    Directors pair(2);
    pair.web(0).active_connections = 1;
    pair.web(0).servers[0].active_connections = 1;
    pair.web(0).servers.resize(kReportedRows + 1);

    EXPECT_TRUE(report_of(pair.own(0), {}).services.at("web").servers.empty());
    EXPECT_EQ(report_of(pair.own(0), {kAllServices}).services.at("web").servers.size(), 1U);
}

TEST(Outages, TheAlertsBeyondTheListConcernSeveralServicesUnlessTheDirectorFails) {
    const auto service_of_rest = [](AlertKind kind) {
        Alert rest;
        rest.kind = kind;
        rest.more = 1;
        return service_of({&rest, 1});
    };

    EXPECT_EQ(service_of_rest(AlertKind::service_down), "*");
    EXPECT_EQ(service_of_rest(AlertKind::no_answers), "*");
    EXPECT_EQ(service_of_rest(AlertKind::no_master), "");
}

void add_random_facts(Directors& directors, std::size_t director, std::mt19937& random) {
    auto& web = directors.web(director);
    web.served_by.clear();
    if (director == 0 || random() % 3 == 0) web.served_by = {directors.own(director).cluster.name};
    web.state = model::kServiceStates.at(random() % model::kServiceStates.size()).value;
    web.traffic.connection_rate = random() % 100;
    web.responses.requests = random() % 100;
    web.servers[0].active_connections = random() % 100;
    web.active_connections = web.servers[0].active_connections;

    for (const auto& row : kAlertKinds)
        if (random() % 8 == 0) directors.raise(director, row.value, random() % 2 == 0 ? "web" : "");
}

TEST(ClusterView, AllDirectorsShowTheSameAndLoseNoAlert) {
    for (unsigned seed = 1; seed <= 300 && !HasFailure(); ++seed) {
        SCOPED_TRACE(testing::Message() << "seed " << seed);
        std::mt19937 random(seed);
        const std::size_t count = 2 + random() % 3;
        Directors directors(count);
        for (std::size_t director = 0; director < count; ++director)
            add_random_facts(directors, director, random);
        directors.exchange();

        const auto first = directors.view(0);
        for (std::size_t director = 0; director < count; ++director) {
            const auto view = directors.view(director);
            EXPECT_TRUE(view.daemon.alerts == first.daemon.alerts);
            EXPECT_TRUE(view.daemon.totals == first.daemon.totals);
            EXPECT_EQ(to_json(view.services[0]), to_json(first.services[0]));
            EXPECT_EQ(view.own_alerts().size(), directors.own(director).daemon.alerts.size());
        }

        // Whoever is paged only for the first alert of each outage still learns that clients fail.
        const auto pages_now = [](const Alert& alert) { return alert.affects_clients && !alert.is_secondary; };
        EXPECT_EQ(std::ranges::any_of(first.daemon.alerts, pages_now),
                  std::ranges::any_of(first.daemon.alerts, &Alert::affects_clients));
    }
}

TEST(Trends, APercentileLiesInTheBucketOfThatRequest) {
    Histogram durations;
    for (int request = 0; request < 100; ++request)
        durations.observe(request < 95 ? 20ms : 2s);

    TrendPoint point;
    point.durations.assign_range(durations.buckets);
    EXPECT_THAT(point.percentile(0.5), testing::AllOf(testing::Gt(10ms), testing::Le(25ms)));
    EXPECT_THAT(point.percentile(0.99), testing::AllOf(testing::Gt(1s), testing::Le(2500ms)));
}

TEST(Trends, OfDirectorsWithOtherStepsAddUpWithoutLoss) {
    const WallTime start(1000s);
    Trend sum{{.from = start, .to = start + 5s}, {.from = start + 5s, .to = start + 15s}};
    add_trend(sum, {{.from = start + 1s, .to = start + 8s, .requests = 10, .active_connections = 4}});

    EXPECT_EQ(sum[0].requests, 6U);
    EXPECT_EQ(sum[1].requests, 4U);
    EXPECT_EQ(sum[0].active_connections, 4U);
}

}  // namespace
}  // namespace lvs::status
