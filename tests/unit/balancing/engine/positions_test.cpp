// SPDX-License-Identifier: GPL-2.0-or-later
//
// Which primary gets the clients, by the positions that real servers have shown in each situation. Each test starts with
// the server A as the holder.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lvsd/config/model/lag_meter.hpp"
#include "tests/unit/balancing/engine/builder.hpp"

namespace lvs::engine::positions_test {
namespace {

using namespace std::chrono_literals;
using model::Lineage;
using model::Position;
using Is = model::ServerCondition;
using Says = model::ReportedRole;
using Postgres = model::PostgresPosition;
using Redis = model::RedisPosition;
using Mysql = model::MysqlPosition;
using Mariadb = model::MariadbPosition;
using Galera = model::GaleraPosition;

enum Name : unsigned { A, B, C, nobody };

class Positions : public testing::Test {
protected:
    Positions() {
        of.select = model::Select::one;
        of.on_failure = model::OnFailure::remove;
    }

    void start(const Position& position, const Params& params = {{"role", std::string("primary")}}) {
        for (auto& each : of.servers)
            each.checks.edit(0).params = params;
        engine.configure(now, config_of({of}), changes);
        stops(B);
        stops(C);
        is_primary(A, position);
    }

    void is_primary(Name name, const Position& position) { answers(name, Says::primary, position); }
    void is_replica(Name name, const Position& position) { answers(name, Says::replica, position); }
    void stops(Name name) { report(name, {.up = false, .reason = "refused", .finding = {Is::gone}}); }

    // The holder stops, and this server says that it is the primary. Returns the server that gets the clients.
    Name after_failover_to(Name name, const Position& position) {
        stops(serving());
        is_primary(name, position);
        return serving();
    }

    [[nodiscard]] Name serving() const {
        for (const auto name : {A, B, C})
            if (status().servers[name].effective_weight != 0) return name;
        return nobody;
    }

    // A deposed server gets its rights back only as an heir, or with the folder that it has handed over.
    [[nodiscard]] Lineage lineage_beside_holder(Name name, const Position& position) {
        is_primary(name, position);
        return status().servers[name].lineage;
    }

    [[nodiscard]] const ServiceStatus& status() const { return *engine.service("db"); }

    model::VirtualService of =
        service("db", kVip, {server("10.0.0.1:80"), server("10.0.0.2:80"), server("10.0.0.3:80")});
    Engine engine;
    Changes changes;
    Time now{1h};

private:
    void answers(Name name, Says says, const Position& position) {
        const auto* role = param<std::string>(of.servers[name].checks.front().params, "role");
        if (role == nullptr) {
            report(name, {.up = true, .reason = "is synced", .position = position});
            return;
        }

        const bool passes = (*role == "primary") == (says == Says::primary);
        const auto passing_role = says == Says::primary ? Role::primary : Role::unknown;
        report(name, {.up = passes,
                      .reason = "asked",
                      .role = passes ? passing_role : Role::other,
                      .finding = {Is::fine, says},
                      .position = position});
    }

    void report(Name name, const Verdict& verdict) {
        const auto id = status().servers[name].checks.front();
        now += 1ms;
        engine.on_verdict(now, id, verdict, changes);
        engine.on_run(now, id, {.began = now, .passed = verdict.up, .position = verdict.position}, changes);
    }
};

// ---- PostgreSQL -------------------------------------------------------------------------------------------

const Postgres kFirst{.system_identifier = 7, .start_time = 1, .timeline = 1, .lsn = 5001};
const Postgres kStandby{.system_identifier = 7, .start_time = 2, .lsn = 5001, .replicates = true};
const Postgres kPromoted{.system_identifier = 7, .start_time = 2, .timeline = 2, .lsn = 6001, .switch_point = 5001};
const Postgres kEmpty{.system_identifier = 8, .start_time = 3, .timeline = 1, .lsn = 9001};

TEST_F(Positions, AnEmptyServerNeverTakesOverAndTheHolderReturns) {
    start(kFirst);
    EXPECT_EQ(after_failover_to(B, kEmpty), nobody);
    EXPECT_THAT(status().servers[B].reason, testing::HasSubstr("has other data than 10.0.0.1:80"));

    is_primary(A, Postgres{.system_identifier = 7, .start_time = 4, .timeline = 1, .lsn = 5101});
    EXPECT_EQ(serving(), A);
    EXPECT_FALSE(status().data_loss);
}

TEST_F(Positions, TwoPortsOfOneServerAreOnePrimary) {
    start(kFirst);
    EXPECT_EQ(lineage_beside_holder(B, kFirst), Lineage::same_server);
    EXPECT_EQ(count_databases(status(), [](const auto& each) { return each.role == Role::primary; }), 1U);
}

TEST_F(Positions, AStandbyThatWasCutOffServesAndItsGapIsReported) {
    start(kFirst);
    is_replica(B, kStandby);
    auto promoted = kPromoted;
    promoted.switch_point = 2001;
    EXPECT_EQ(after_failover_to(B, promoted), B);
    ASSERT_TRUE(status().data_loss);
    EXPECT_EQ(status().data_loss->gap, (model::Gap{3000, "bytes"}));

    now += kDataLossShown;
    is_primary(B, promoted);
    EXPECT_FALSE(status().data_loss);
}

TEST_F(Positions, AnUpgradeInPlaceServesWithAnAlert) {
    start(kFirst);
    EXPECT_EQ(after_failover_to(A, kEmpty), A);
    EXPECT_EQ(status().data_loss.value().lineage, Lineage::foreign);
}

TEST_F(Positions, AnUpgradeOntoAnotherHostNeedsTheOperator) {
    start(kFirst);
    EXPECT_EQ(after_failover_to(B, kEmpty), nobody);
    engine.reinstate(now, {"db", of.servers[B].address}, changes);
    EXPECT_EQ(serving(), B);
    EXPECT_FALSE(status().data_loss);
}

TEST_F(Positions, AFormerPrimaryStaysOutHoweverFarItRuns) {
    start(kFirst);
    ASSERT_EQ(after_failover_to(B, kPromoted), B);
    EXPECT_EQ(after_failover_to(A, Postgres{.system_identifier = 7, .start_time = 4, .timeline = 1, .lsn = 99001}),
              nobody);
}

TEST_F(Positions, AStandbyThatOnlyLostItsSignalFileCannotBeToldFromItsPredecessor) {
    start(kFirst);
    is_replica(B, kStandby);
    ASSERT_EQ(after_failover_to(B, Postgres{.system_identifier = 7, .start_time = 3, .timeline = 1, .lsn = 5101}), B);
    EXPECT_FALSE(status().holder->distinct_predecessor);
    EXPECT_NE(lineage_beside_holder(A, Postgres{.system_identifier = 7, .start_time = 4, .timeline = 1, .lsn = 99001}),
              Lineage::heir);
}

TEST_F(Positions, ADiskMoves) {
    start(kFirst);
    EXPECT_EQ(after_failover_to(B, Postgres{.system_identifier = 7, .start_time = 3, .timeline = 1, .lsn = 5101}), B);
    EXPECT_TRUE(status().holder->distinct_predecessor);
}

TEST_F(Positions, TheSecondOfTwoPromotedStandbysIsATwin) {
    start(kFirst);
    is_replica(B, kStandby);
    is_replica(C, kStandby);
    ASSERT_EQ(after_failover_to(B, kPromoted), B);

    auto twin = kPromoted;
    twin.start_time = 3;
    twin.lsn = 99001;
    EXPECT_EQ(after_failover_to(C, twin), nobody);
}

TEST_F(Positions, AStandbyThatWasPromotedTwiceIsNoHeir) {
    start(kFirst);
    const Postgres twice{.system_identifier = 7, .start_time = 2, .timeline = 3, .lsn = 99001, .switch_point = 90001};
    EXPECT_EQ(lineage_beside_holder(B, twice), Lineage::unknown);
    EXPECT_EQ(serving(), A);
}

TEST_F(Positions, ABackupThatStartsAsAPrimaryIsNoHeirAndIsStaleUnlessItRunsAhead) {
    start(kFirst);
    Postgres backup{.system_identifier = 7, .start_time = 2, .timeline = 1, .lsn = 4001};
    EXPECT_EQ(lineage_beside_holder(B, backup), Lineage::stale);
    backup.lsn = 99001;
    EXPECT_EQ(lineage_beside_holder(B, backup), Lineage::same_folder);
    EXPECT_EQ(serving(), A);
}

TEST_F(Positions, AStandbyThatNeverConnectsIsAStray) {
    start(kFirst);
    is_replica(B, Postgres{.system_identifier = 7, .start_time = 2, .lsn = 99001});
    EXPECT_TRUE(status().servers[B].is_stray_replica);
}

// ---- Redis ------------------------------------------------------------------------------------------------

const Redis kMaster{.run_id = 1, .replid = 10, .offset = 500, .has_keys = true};

TEST_F(Positions, RedisMayRestartFromItsFilesOrTakeANewIdWhileItServes) {
    start(kMaster);
    is_primary(A, Redis{.run_id = 1, .replid = 11, .has_keys = true});
    EXPECT_EQ(after_failover_to(A, Redis{.run_id = 2, .replid = 12, .has_keys = true}), A);
    EXPECT_FALSE(status().data_loss);
}

TEST_F(Positions, RedisServesAfterTwoUnwatchedFailovers) {
    start(kMaster);
    EXPECT_EQ(after_failover_to(C, Redis{.run_id = 3, .replid = 12, .replid2 = 11, .has_keys = true}), C);
}

TEST_F(Positions, ARedisThatTheHolderCopiesIsAnHeirWhateverItsIds) {
    start(kMaster);
    engine.set_deposed(now, "db", {{of.servers[B].address, of.servers[A].address}}, changes);
    EXPECT_EQ(lineage_beside_holder(B, Redis{.run_id = 2, .replid = 12, .replid2 = 11, .has_keys = true}),
              Lineage::unknown);
    is_replica(A, Redis{.run_id = 1, .replid = 12, .has_keys = true});
    EXPECT_EQ(status().servers[B].lineage, Lineage::heir);
}

TEST_F(Positions, AReplicaThatWasPromotedBesideTheWorkingHolderIsStaleAfterAFewSeconds) {
    start(kMaster);
    is_replica(B, Redis{.run_id = 2, .replid = 10, .offset = 500, .has_keys = true});
    is_primary(B, Redis{.run_id = 2, .replid = 11, .replid2 = 10, .second_offset = 501, .has_keys = true});

    auto master = kMaster;
    ++master.offset;
    is_primary(A, master);
    EXPECT_EQ(status().servers[B].lineage, Lineage::behind);
    now += 6s;
    is_primary(A, master);
    EXPECT_EQ(status().servers[B].lineage, Lineage::behind) << "an idle server adds that much";
    master.offset += 1000;
    is_primary(A, master);
    stops(A);
    EXPECT_EQ(serving(), nobody);
}

TEST_F(Positions, AnEmptyRedisStaysForeignWhenItGetsAKey) {
    start(kMaster);
    is_primary(B, Redis{.run_id = 2, .replid = 11});
    EXPECT_EQ(after_failover_to(B, Redis{.run_id = 2, .replid = 11, .has_keys = true}), nobody);
}

TEST_F(Positions, RedisServesFromAnOldSnapshotWithAnAlert) {
    start(kMaster);
    const Redis restored{.run_id = 2, .replid = 11, .replid2 = 10, .second_offset = 301, .has_keys = true};
    EXPECT_EQ(after_failover_to(A, restored), A);
    EXPECT_EQ(status().data_loss.value().gap, (model::Gap{200, "bytes"}));
}

TEST_F(Positions, APromotedRedisIsAnHeirAndAnEmptyOneIsForeign) {
    start(kMaster);
    EXPECT_EQ(lineage_beside_holder(B, Redis{.run_id = 2, .replid = 11, .replid2 = 10, .second_offset = 501}),
              Lineage::heir);
    stops(B);
    EXPECT_EQ(after_failover_to(C, Redis{.run_id = 3, .replid = 12}), nobody);
}

// ---- MariaDB and MySQL ------------------------------------------------------------------------------------

Mariadb logged(const model::GtidSet& gtids) {
    return {.logged = gtids, .applied = gtids};
}

TEST_F(Positions, MariadbServesWithoutACommitThatWasNeverAcknowledged) {
    start(logged({{1, 1, 6}}));
    EXPECT_EQ(after_failover_to(B, logged({{1, 1, 5}})), B);
    EXPECT_EQ(status().data_loss.value().lineage, Lineage::behind);
}

TEST_F(Positions, MariadbIsAnHeirOnlyByDomainAndServerId) {
    start(logged({{1, 1, 5}}));
    EXPECT_EQ(lineage_beside_holder(B, logged({{2, 1, 9}})), Lineage::behind);
    EXPECT_EQ(lineage_beside_holder(B, logged({})), Lineage::foreign);
    EXPECT_EQ(lineage_beside_holder(B, logged({{1, 1, 5}})), Lineage::heir)
        << "so looks a stranger with the same server_id";
    EXPECT_EQ(serving(), A);
}

TEST_F(Positions, AFormerMariadbIsAnHeirOnlyWithWritesOfItsSuccessor) {
    start(logged({{1, 1, 5}}));
    ASSERT_EQ(after_failover_to(B, logged({{1, 1, 5}})), B);
    EXPECT_EQ(lineage_beside_holder(A, logged({{1, 1, 5}})), Lineage::unknown);

    const Mariadb later{.logged = {{2, 1, 6}}, .applied = {{1, 1, 5}, {2, 1, 6}}};
    is_primary(B, later);
    EXPECT_EQ(lineage_beside_holder(A, later), Lineage::heir);
}

TEST_F(Positions, AMariadbThatHasDivergedIsAStrayAsAReplica) {
    start(Mariadb{.logged = {{2, 1, 8}}, .applied = {{1, 1, 5}, {2, 1, 8}}});
    is_replica(B, logged({{1, 1, 15}}));
    EXPECT_TRUE(status().servers[B].is_stray_replica);
    is_replica(B, logged({{1, 1, 4}}));
    EXPECT_FALSE(status().servers[B].is_stray_replica);
}

TEST_F(Positions, AHolderWithoutABinaryLogProvesNothingAboutTheFormerPrimary) {
    start(logged({{1, 1, 5}}));
    ASSERT_EQ(after_failover_to(B, Mariadb{.logged = {}, .applied = {{1, 1, 5}}}), B);
    EXPECT_EQ(lineage_beside_holder(A, logged({{1, 1, 5}})), Lineage::unknown);
}

TEST_F(Positions, MysqlIsAnHeirDespiteErrantGtidsAndForeignWithoutACommonUuid) {
    start(Mysql{{{1, 1, 8}}});
    EXPECT_EQ(lineage_beside_holder(B, Mysql{{{1, 1, 8}, {2, 1, 1}}}), Lineage::heir);
    EXPECT_EQ(lineage_beside_holder(B, Mysql{{{1, 1, 6}}}), Lineage::behind);
    EXPECT_EQ(lineage_beside_holder(B, Mysql{{{1, 1, 9}}}), Lineage::heir) << "so looks an old copy with its auto.cnf";
    EXPECT_EQ(serving(), A) << "a higher number takes no clients from a live primary";
    stops(B);
    EXPECT_EQ(after_failover_to(C, Mysql{{{3, 1, 99}}}), nobody);
}

// ---- Galera -----------------------------------------------------------------------------------------------

TEST_F(Positions, GaleraRefusesASecondClusterOnlyWhileTheFirstOneHasAPrimaryComponent) {
    of.failback = true;
    start(Galera{1}, {{"galera", true}});
    EXPECT_EQ(lineage_beside_holder(B, Galera{1}), Lineage::unknown) << "so looks the bootstrap of an old copy";
    EXPECT_EQ(lineage_beside_holder(B, Galera{2}), Lineage::foreign);

    stops(A);
    EXPECT_EQ(serving(), B);
    EXPECT_EQ(status().data_loss.value().lineage, Lineage::foreign);
}

TEST_F(Positions, GaleraStaysInItsClusterWhenTheHolderStops) {
    start(Galera{1}, {{"galera", true}});
    is_primary(B, Galera{2});
    is_primary(C, Galera{1});
    stops(A);
    EXPECT_EQ(serving(), C);
    EXPECT_FALSE(status().data_loss);
}

// ---- lag --------------------------------------------------------------------------------------------------

TEST_F(Positions, AReplicaIsLateOnlyWhileItLacksAnOldPositionOfThePrimary) {
    of.select = model::Select::all;
    start(kFirst, {{"role", std::string("replica")}, {"max_lag", Duration(10s)}});
    auto primary = kFirst;
    auto standby = kStandby;
    const auto pass = [&](int seconds) {
        for (int i = 0; i < seconds; ++i) {
            now += 1s;
            is_primary(A, primary);
            is_replica(B, standby);
        }
    };

    pass(60);
    primary.lsn += 100;
    pass(10);
    EXPECT_EQ(serving(), B) << "an idle primary causes no lag";
    pass(2);
    EXPECT_EQ(serving(), nobody);
    EXPECT_THAT(status().servers[B].reason, testing::StartsWith("is over 10 s behind the primary"));

    standby.lsn = primary.lsn;
    pass(1);
    EXPECT_EQ(serving(), B);
}

TEST_F(Positions, ThePositionOfAFirstVerdictIsAsOldAsThatVerdict) {
    of.select = model::Select::all;
    for (auto& each : of.servers)
        each.checks.edit(0).params = {{"role", std::string("replica")}, {"max_lag", Duration(10s)}};
    engine.configure(now, config_of({of}), changes);
    is_replica(B, kStandby);

    auto ahead = kFirst;
    ahead.lsn += 100;
    const Verdict first{
        .up = false, .reason = "", .role = Role::other, .finding = {Is::fine, Says::primary}, .position = ahead};
    engine.on_verdict(now, status().servers[A].checks.front(), first, changes);
    is_primary(A, ahead);
    EXPECT_EQ(serving(), B);
}

TEST(LagMeter, StaysExceededIfTheReplicaIsAskedBeforeThePrimary) {
    const Time start{1h};
    model::LagMeter meter(3s);
    for (unsigned second = 0; second < 100; ++second) {
        const auto now = start + second * 1s;
        meter.add(now, Redis{.run_id = 1, .replid = 10, .offset = 1 + second});
        EXPECT_EQ(meter.is_exceeded(now - 2s, Redis{.run_id = 2, .replid = 10}), second > 5) << second;
    }
}

TEST(LagMeter, CountsNeitherACutRecordNorTheTimeWithoutAPrimary) {
    const Time start{1h};
    const auto at = [](std::uint64_t lsn) { return Postgres{.system_identifier = 7, .timeline = 1, .lsn = lsn}; };

    model::LagMeter open_transaction(10s);
    open_transaction.add(start, at(100 * 8192));
    open_transaction.add(start + 60s, at(100 * 8192));
    EXPECT_FALSE(open_transaction.is_exceeded(start + 60s, at(100 * 8192 - 40)));
    EXPECT_TRUE(open_transaction.is_exceeded(start + 60s, at(50 * 8192)));

    model::LagMeter stopped_primary(10s);
    stopped_primary.add(start, at(5001));
    stopped_primary.add(start + 5s, at(5001));
    EXPECT_FALSE(stopped_primary.is_exceeded(start + 1h, at(1)));
}

}  // namespace
}  // namespace lvs::engine::positions_test
