// SPDX-License-Identifier: GPL-2.0-or-later
//
// Two directors and the order in which they hear each other. The cluster simulator has the rest.
#include "lvsd/balancing/servers/choices.hpp"

#include <gtest/gtest.h>

#include <array>

#include "lvsd/balancing/servers/primaries.hpp"
#include "lvsd/balancing/table/closing.hpp"
#include "lvsd/failover/routers/router_groups.hpp"
#include "tests/unit/balancing/engine/builder.hpp"

namespace lvs::director {
namespace {

using namespace std::chrono_literals;

constexpr const char *kFirst = "10.0.0.1:80", *kSecond = "10.0.0.2:80", *kThird = "10.0.0.3:80";

class TwoDirectors : public testing::Test {
protected:
    struct Host {
        engine::Engine engine;
        Choices choices;
    };

    TwoDirectors() {
        for (auto& host : hosts)
            configure(host, {kFirst, kSecond});
        set_master(d1, true);
        pass(3s);
    }
    void configure(Host& host, const std::vector<std::string>& addresses) {
        auto config = engine::config_of({engine::service("db", engine::kVip, {})});
        config.routers.emplace_back().name = "r";
        config.services[0].select = model::Select::one;
        for (const auto& address : addresses)
            config.services[0].servers.push_back(engine::server(address));
        host.engine.configure(now, config, changes);
        host.choices.configure(config);
        for (std::size_t i = 0; i < addresses.size(); ++i)
            says(host, i, true);
    }
    void says(Host& host, std::size_t server, bool is_up) {
        host.engine.on_verdict(now, status(host).servers.at(server).checks.front(), is_up, "why", changes);
    }
    void set_master(Host& host, bool is_master) { host.engine.on_role(now, "r", Family::ipv4, is_master, changes); }
    void update(Host& host, const Host* other) {
        RemoteChoices remote{.is_on = true};
        if (other != nullptr)
            for (const auto& choice : other->choices.own())
                remote.choices.push_back({choice, other == &d1});
        host.choices.update(now, host.engine, remote, true, changes);
    }
    void pass(Duration time) {
        for (const auto end = now + time; now < end; now += 10ms) {
            update(d1, &d2);
            update(d2, &d1);
        }
    }
    void switch_over() {
        set_master(d1, false);
        set_master(d2, true);
        pass(100ms);
    }
    static const engine::ServiceStatus& status(const Host& host) { return *host.engine.service("db"); }
    static std::string choice(const Host& host) { return to_string(status(host).choice.value().server); }

    std::array<Host, 2> hosts;
    Host &d1 = hosts[0], &d2 = hosts[1];
    engine::Changes changes;
    Time now{1h};
};

TEST_F(TwoDirectors, AMasterThatWakesFromAPauseDoesNotBringItsOldChoiceBack) {
    set_master(d2, true);
    says(d2, 0, false);
    for (const auto end = now + 3s; now < end; now += 100ms)
        update(d2, nullptr);
    says(d2, 0, true);
    pass(100ms);
    EXPECT_EQ(choice(d2), kSecond);
    switch_over();
    EXPECT_EQ(choice(d1), kSecond);
}

TEST_F(TwoDirectors, TwoLastingMastersAgree) {
    set_master(d2, true);
    pass(3s);
    says(d1, 0, false);
    pass(100ms);
    EXPECT_EQ(choice(d2), kSecond);
}

// d2 has the clients. d1 wins ties, hears no adverts, and reaches only the other server.
class CutOffBackup : public TwoDirectors {
protected:
    CutOffBackup() {
        switch_over();
        pass(6s);
        set_master(d1, true);
        pass(4s);
        says(d1, 0, false);
        says(d2, 1, false);
        pass(10s);
    }
    void pass_without_master(Duration time) {
        for (const auto end = now + time; now < end; now += 100ms)
            update(d1, nullptr);
    }
};

TEST_F(CutOffBackup, LeavesTheChoiceToTheMaster) {
    EXPECT_EQ(choice(d1), kFirst);
    EXPECT_EQ(choice(d2), kFirst);
}

TEST_F(CutOffBackup, WaitsForAMasterThatRestarts) {
    pass_without_master(5s);
    d2.choices = {};
    d2.choices.configure(d2.engine.config());
    pass(10s);
    EXPECT_EQ(choice(d1), kFirst);
    EXPECT_EQ(choice(d2), kFirst);
}

TEST_F(CutOffBackup, ChoosesOnceTheMasterIsGone) {
    pass_without_master(kIntruderTime + 1s);
    EXPECT_EQ(choice(d1), kSecond);
}

// Both servers claim the role. d2 is the backup of a cluster without a key.
class TwoClaims : public TwoDirectors {
protected:
    TwoClaims() {
        claims(0);
        claims(1);
        primaries.after_configure(now, true);
        step(&d1);
    }
    void claims(std::size_t server) {
        const engine::Verdict verdict{
            true, "why", {}, false, engine::Role::primary, {.role = model::ReportedRole::primary}};
        d2.engine.on_verdict(now, status(d2).servers.at(server).checks.front(), verdict, changes);
    }
    void step(const Host* master) {
        update(d1, nullptr);
        primaries.lift(now, {});
        update(d2, master);
        primaries.depose(now, d2.choices.authorities());
    }
    [[nodiscard]] bool is_deposed(std::size_t server) const {
        return status(d2).servers.at(server).deposed_by.has_value();
    }

    cluster::Replica replica{2, "seed"};
    Primaries primaries{replica, d2.engine, changes, {}};
};

TEST_F(TwoClaims, AChoiceWithoutClientsDeposesNobody) {
    says(d2, 0, false);
    step(nullptr);
    EXPECT_EQ(choice(d2), kSecond);
    EXPECT_FALSE(is_deposed(0));
    set_master(d2, true);
    step(nullptr);
    EXPECT_TRUE(is_deposed(0));
}

TEST_F(TwoClaims, WithoutAKeyTheMastersChoiceCounts) {
    says(d1, 0, false);
    step(&d1);
    EXPECT_TRUE(is_deposed(0));
    says(d1, 0, true);
    says(d1, 1, false);
    step(&d1);
    EXPECT_FALSE(is_deposed(0));
    EXPECT_TRUE(is_deposed(1));
}

PoolHealth health_of_db(const engine::Engine& engine) {
    RouterGroup group;
    group.pools.emplace_back().service = "db";
    return pool_health_of(group, engine);
}

bool lacks_server(const engine::Engine& engine) {
    return is_unserved(health_of_db(engine).down, 0);
}

// With a large `rise` it would get no client for minutes, while the backup could serve.
TEST_F(TwoDirectors, AServerThatPassesAgainDelaysAHandoverButDoesNotPreventIt) {
    configure(d1, {kFirst});
    const auto check = status(d1).servers[0].checks.front();
    d1.engine.on_run(now, check, {now - 5s, false}, changes);
    says(d1, 0, false);
    EXPECT_EQ(health_of_db(d1.engine).lags.at(0).after_fall, 300ms);

    d1.engine.on_run(now, check, {now, true}, changes);
    EXPECT_TRUE(lacks_server(d1.engine));
    EXPECT_GE(health_of_db(d1.engine).lags.at(0).after_fall, 4s);
}

TEST_F(TwoClaims, ADeposedServerIsNoReasonToStayMaster) {
    says(d1, 0, false);
    step(&d1);
    EXPECT_FALSE(lacks_server(d2.engine));
    says(d2, 1, false);
    EXPECT_TRUE(lacks_server(d2.engine));
}

TEST_F(TwoDirectors, ADonorThatServesIsAReasonToBeMaster) {
    says(d1, 1, false);
    const engine::Verdict donor{false, "why", {}, false, engine::Role::unknown, {model::ServerCondition::donor}};
    d1.engine.on_verdict(now, status(d1).servers[0].checks.front(), donor, changes);
    EXPECT_FALSE(lacks_server(d1.engine));
}

TEST_F(TwoClaims, AServerThatLeavesTheConfigurationComesBackDeposed) {
    says(d1, 0, false);
    step(&d1);
    configure(d2, {kSecond});
    primaries.after_configure(now, true);
    configure(d2, {kFirst, kSecond});
    primaries.after_configure(now, true);
    EXPECT_TRUE(is_deposed(0));
}

TEST_F(TwoDirectors, AFormerMasterSpeaksOnlyForTheServerThatHadItsClients) {
    says(d1, 0, false);
    pass(100ms);
    configure(d1, {kThird});
    pass(3s);
    switch_over();
    configure(d1, {kFirst, kSecond});
    pass(100ms);
    EXPECT_EQ(choice(d2), kSecond);
}

TEST_F(TwoDirectors, ANewMasterLeavesAServerThatItsOverrideTakesOut) {
    d2.engine.set_admin(now, {"db", status(d2).servers[0].address}, engine::AdminOverride{"", {}, {}}, changes);
    pass(100ms);
    EXPECT_EQ(choice(d2), kFirst);
    switch_over();
    EXPECT_EQ(choice(d2), kSecond);
    EXPECT_EQ(choice(d1), kSecond);
}

TEST_F(TwoDirectors, ABackupThatSeesAFailureFirstDoesNotCallTheServiceDown) {
    says(d2, 0, false);
    EXPECT_EQ(status(d2).state, engine::ServiceState::degraded);
    says(d2, 1, false);
    EXPECT_EQ(status(d2).state, engine::ServiceState::down);
}

TEST_F(TwoDirectors, TheFormerChoiceGetsNoConnectionWhileItsServiceLeavesTheTable) {
    const auto& sent = d1.engine.desired();
    const auto& [key, service] = *sent.begin();
    const auto& [server, dest] = *service.dests.begin();
    ASSERT_NE(dest.settings.weight, 0);
    engine::Patch patch{{key, std::nullopt}};
    Closing().hold_back(now, patch, sent, d1.choices.keys(), 0);
    EXPECT_EQ(patch.at(key).value().dests.at(server).settings.weight, 0);
}

}  // namespace
}  // namespace lvs::director
