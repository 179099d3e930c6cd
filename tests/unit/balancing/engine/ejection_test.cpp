// SPDX-License-Identifier: GPL-2.0-or-later
//
// Servers that fail connections of clients: what is checked at once, who is avoided and for how long. At the end random
// histories, against a model that knows no sums; a failure prints its seed.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <random>

#include "tests/unit/balancing/engine/builder.hpp"

namespace lvs::engine {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::SizeIs;
using namespace std::chrono_literals;

constexpr auto kRefused = ipvs::Failure::refused;

class Cluster {
public:
    explicit Cluster(std::size_t servers, bool passive = true) {
        std::vector<model::RealServer> all;
        for (std::size_t i = 1; i <= servers; ++i)
            all.push_back(server("10.0.0." + std::to_string(i) + ":80"));
        of = service("web", kVip, all);
        of.passive_check = passive;
        configure();
        for (std::size_t i = 0; i < servers; ++i)
            verdict(i, true);
    }
    void configure() { engine.configure(now, config_of({of}), changes); }
    CheckId check(std::size_t i) { return engine.services().at(0).servers.at(i).checks.at(0); }
    void verdict(std::size_t i, bool up) {
        engine.on_verdict(now, check(i), up, up ? "connected" : "refused", changes);
    }
    std::vector<CheckId> fails(std::size_t i, ipvs::Failure failure = kRefused, std::uint32_t streak = 1) {
        const auto key = engine.services().at(0).key;
        return engine.on_failure(now, {key, {of.servers.at(i).address}, failure, streak}, changes);
    }
    void runs(std::size_t i, bool passed, Duration took = 1ms) {
        engine.on_run(now, check(i), {now - took, passed}, changes);
    }
    [[nodiscard]] std::string table() const { return dests(engine, kVip); }
    [[nodiscard]] ServerStatus status(std::size_t i) const { return engine.services().at(0).servers.at(i); }

    model::VirtualService of;
    Engine engine;
    Time now{Duration(1h)};
    Changes changes;
};

TEST(Ejections, AreOutUntilACheckHasPassed) {
    Cluster cluster(2);
    cluster.changes.clear();
    EXPECT_THAT(cluster.fails(0), ElementsAre(cluster.check(0)));
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=0 10.0.0.2:80=1");
    EXPECT_THAT(words(cluster.changes), ElementsAre("web 10.0.0.1:80 up>down", "web up>degraded"));
    EXPECT_EQ(cluster.status(0).reason, "refused a connection; waiting for its checks");
    EXPECT_EQ(cluster.engine.services().at(0).reason, "1 of 2 servers up");
    cluster.now += 5ms;
    cluster.runs(0, true, 10ms);  // it began before the connection was refused
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=0 10.0.0.2:80=1");
    cluster.runs(0, true);
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=1 10.0.0.2:80=1");
    EXPECT_EQ(cluster.status(0).state, ServerState::up);
}

TEST(Ejections, ByAWatchNeedARefusalAndAFailedRunAndSpareTheLastServer) {
    Cluster cluster(2, false);
    const auto run = [&cluster](CheckId id, bool passed, bool is_refused) {
        cluster.engine.on_run(cluster.now, id, {cluster.now, passed, is_refused}, cluster.changes);
        return cluster.table();
    };
    EXPECT_EQ(run(cluster.check(0), true, true), "10.0.0.1:80=1 10.0.0.2:80=1");
    EXPECT_EQ(run(cluster.check(0), false, false), "10.0.0.1:80=1 10.0.0.2:80=1");
    EXPECT_EQ(run(cluster.check(0), false, true), "10.0.0.1:80=0 10.0.0.2:80=1");
    EXPECT_EQ(run(cluster.check(1), false, true), "10.0.0.1:80=1 10.0.0.2:80=1");
    EXPECT_EQ(run(cluster.check(0), true, false), "10.0.0.1:80=1 10.0.0.2:80=0");
}

TEST(Ejections, FinishTheirSlowStart) {
    Cluster cluster(2);
    cluster.of.slow_start = 10s;
    cluster.of.servers.at(0).weight = Weight::of(100);
    cluster.configure();
    cluster.fails(0);
    cluster.now += 5ms;
    cluster.runs(0, false);
    cluster.runs(0, true);
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=10 10.0.0.2:80=1");
    while (const auto due = cluster.engine.deadline())
        cluster.engine.advance(cluster.now = *due, cluster.changes);
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=100 10.0.0.2:80=1");
}

TEST(Ejections, GoDownWithTheirChecks) {
    Cluster cluster(2);
    cluster.fails(0);
    cluster.now += 5ms;
    cluster.runs(0, false);
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=0 10.0.0.2:80=1");
    cluster.verdict(0, false);
    EXPECT_EQ(cluster.status(0).reason, "tcp: refused");
    cluster.verdict(0, true);
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=1 10.0.0.2:80=1");
}

TEST(Ejections, DrainWhenAReloadRemovesThemAndSoDoStandbyServers) {
    Cluster cluster(3);
    cluster.of.servers.at(2).tier = 1;
    cluster.configure();
    cluster.fails(1);
    cluster.of.servers.resize(1);
    cluster.configure();
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=1 10.0.0.2:80=0 10.0.0.3:80=0");
    cluster.engine.advance(cluster.now + cluster.of.drain_timeout, cluster.changes);
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=1");
}

// Any client can repeat its SYN without need.
TEST(Ejections, AreNotMadeByClients) {
    Cluster cluster(2);
    EXPECT_THAT(cluster.fails(0, ipvs::Failure::unanswered), SizeIs(1));
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=1 10.0.0.2:80=1");
    cluster.fails(0, ipvs::Failure::unreachable);
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=0 10.0.0.2:80=1");
}

TEST(Ejections, WithoutPassiveAServerIsOnlyCheckedAtOnce) {
    Cluster cluster(2, false);
    cluster.changes.clear();
    EXPECT_THAT(cluster.fails(0), SizeIs(1));
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=1 10.0.0.2:80=1");
    ASSERT_THAT(cluster.changes, SizeIs(1));
    EXPECT_EQ(std::get<ServerFailed>(cluster.changes[0]).reason, "refused a connection");
    cluster.now += 40ms;
    EXPECT_THAT(cluster.fails(0, kRefused, 12), IsEmpty());  // its check has just begun
    EXPECT_THAT(cluster.changes, SizeIs(1));
    cluster.now += 11s;
    EXPECT_THAT(cluster.fails(0, kRefused, 13), SizeIs(1));
    EXPECT_THAT(cluster.changes, SizeIs(2));
}

// Without its server, a persistent client or a UDP flow would go to another one for good.
TEST(Ejections, LoseClientsOnlyAfterACheckHasFailed) {
    using Change = void (*)(model::VirtualService&);
    const auto persistent = [](model::VirtualService& of) { of.persistence = 1min; };
    const auto hashed = [](model::VirtualService& of) { of.scheduler = "dh"; };
    const auto datagrams = [](model::VirtualService& of) {
        set_protocol(of, model::Protocol::udp);
        of.on_failure = model::OnFailure::remove;
    };
    for (const auto change : std::array<Change, 3>{persistent, hashed, datagrams}) {
        Cluster cluster(2);
        change(cluster.of);
        cluster.configure();
        cluster.verdict(0, true);
        cluster.verdict(1, true);
        const auto weight = [&cluster] { return cluster.status(0).effective_weight; };
        EXPECT_THAT(cluster.fails(0), ElementsAre(cluster.check(0)));
        EXPECT_EQ(weight(), 1);
        EXPECT_EQ(cluster.engine.services().at(0).reason, "2 of 2 servers up");
        cluster.now += 5ms;
        cluster.runs(0, false);
        EXPECT_EQ(weight(), 0);
        EXPECT_EQ(cluster.engine.services().at(0).reason, "1 of 2 servers up");
        cluster.runs(0, true);
        EXPECT_EQ(weight(), 1);
    }
}

TEST(Ejections, TheReasonCounts) {
    Cluster cluster(2);
    cluster.fails(0);
    cluster.now += 40ms;
    cluster.fails(0, kRefused, 12);
    EXPECT_EQ(cluster.status(0).reason, "refused 12 connections in 40ms; waiting for its checks");
}

TEST(Ejections, TheLastServerStays) {
    Cluster cluster(2);
    cluster.fails(0);
    cluster.fails(1);
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=1 10.0.0.2:80=1");
    cluster.now += 5ms;
    cluster.runs(1, true);
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=0 10.0.0.2:80=1");
    cluster.verdict(1, false);
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=1 10.0.0.2:80=0");
}

// A virtual router can follow the quorum, and no client may move that.
TEST(Ejections, CountForTheQuorum) {
    Cluster cluster(2);
    cluster.of.quorum = 2;
    cluster.configure();
    cluster.fails(0);
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=0 10.0.0.2:80=1");
    EXPECT_EQ(cluster.engine.service("web")->has_quorum, true);
}

TEST(Ejections, ComeBackWithTheirFullWeight) {
    Cluster cluster(2);
    cluster.of.slow_start = 10s;
    for (auto& each : cluster.of.servers)
        each.weight = Weight::of(10);
    cluster.configure();
    cluster.fails(0);
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=0 10.0.0.2:80=10");
    cluster.now += 5ms;
    cluster.runs(0, true);
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=10 10.0.0.2:80=10");
}

// A firewall in front of the server can refuse one client while it serves all others.
TEST(Ejections, AReportThatACheckDisprovedCountsLess) {
    Cluster cluster(2);
    cluster.fails(0);
    cluster.now += 5ms;
    cluster.runs(0, true);
    cluster.now += 2s;
    EXPECT_THAT(cluster.fails(0), SizeIs(1));
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=1 10.0.0.2:80=1");
    cluster.now += 30s;
    cluster.fails(0);
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=0 10.0.0.2:80=1");
    cluster.now += 5ms;
    cluster.runs(0, false);  // so this report was right
    cluster.now += 5ms;
    cluster.runs(0, true);
    cluster.fails(0);
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=0 10.0.0.2:80=1");
}

TEST(Ejections, UnknownServersAndThoseWithoutChecksAreLeftAlone) {
    Cluster cluster(2);
    cluster.of.servers[0].checks.clear();
    cluster.of.servers.push_back(server("10.0.0.3:80"));
    cluster.configure();
    EXPECT_THAT(cluster.fails(0), IsEmpty());
    EXPECT_THAT(cluster.fails(2), IsEmpty());             // has no verdict yet: its check is under way
    cluster.of.servers.push_back(server("10.0.0.4:80"));  // not configured
    EXPECT_THAT(cluster.fails(3), IsEmpty());
    EXPECT_EQ(cluster.table(), "10.0.0.1:80=1 10.0.0.2:80=1 10.0.0.3:80=0");
}

struct ModelServer {
    bool healthy = true, proved = false;
    std::optional<Time> ejected, disproved;
};

TEST(Ejections, RandomHistories) {
    for (unsigned seed = 1; seed <= 300; ++seed) {
        std::mt19937 random(seed);
        const auto pick = [&random](unsigned below) { return random() % below; };
        constexpr std::size_t kServers = 4;
        Cluster cluster(kServers);
        std::array<ModelServer, kServers> model;
        for (int step = 0; step < 80; ++step) {
            cluster.now += Duration(1 + random() % std::uint64_t{8'000'000'000});
            const auto now = cluster.now;
            const auto i = std::size_t{pick(kServers)};
            auto& s = model.at(i);
            if (pick(3) == 0) {
                s.healthy = pick(3) != 0;
                if (!s.healthy) s.ejected.reset();
                cluster.verdict(i, s.healthy);
            } else if (pick(2) == 0) {
                const bool believed = !s.disproved || now - *s.disproved >= 30s;
                if (s.healthy && believed && !s.ejected) {
                    s.ejected = now;
                    s.proved = false;
                }
                cluster.fails(i);
            } else {
                const bool passed = pick(2) == 0;
                const auto took = Duration(random() % std::uint64_t{9'000'000'000});
                if (s.ejected && now - took >= *s.ejected) {
                    s.proved = s.proved || !passed;
                    if (passed && !s.proved) s.disproved = now;
                    if (passed) s.ejected.reset();
                }
                cluster.runs(i, passed, took);
            }
            bool others = false;
            for (const auto& each : model)
                others = others || (each.healthy && !each.ejected);
            std::string want;
            for (std::size_t k = 0; k < kServers; ++k)
                want += (k == 0 ? "" : " ") + to_string(cluster.of.servers[k].address) + "=" +
                        (model.at(k).healthy && !(others && model.at(k).ejected) ? "1" : "0");
            ASSERT_EQ(cluster.table(), want) << "seed " << seed << ", step " << step;
        }
    }
}

}  // namespace
}  // namespace lvs::engine
