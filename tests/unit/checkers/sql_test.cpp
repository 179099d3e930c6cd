// SPDX-License-Identifier: GPL-2.0-or-later
//
// The decisions of the checks postgres and mysql. netns/checks/test_check_logins.py has the libraries and real servers.
#include "checkers/sql/sql.hpp"

#include <gtest/gtest.h>

#include <map>
#include <random>

namespace lvs::checkers::sql {
namespace {

using namespace std::chrono_literals;
using Tables = std::map<std::string, std::vector<std::vector<std::string>>>;  // by a part of the query

struct FakeConnection final : Connection {
    explicit FakeConnection(const Tables& of) : tables(of) {}
    Answer<Rows> query(const std::string& text) override {
        if (tables.contains("error"))
            return std::unexpected(Failure{Failure::Kind::error, "", tables.at("error")[0][0]});
        for (const auto& [part, values] : tables)
            if (text.contains(part)) return Rows{.values = values};
        return std::unexpected(Failure{});
    }
    Answer<Rows> query_within(const std::string& text, Duration /*limit*/) override { return query(text); }
    [[nodiscard]] int socket() const override { return -1; }
    const Tables& tables;
};

struct FakeServer {
    explicit FakeServer(const char* kind, const Params& params = {{"role", std::string("primary")}})
        : plan(*make_plan(kind, params)) {}
    Finding at(Duration time) { return session.run(Time(time)).finding; }
    Answer<ConnectionPtr> log_in() {
        ++logins;
        if (refusal) return refuse();
        connect_errors = 0;
        return std::make_unique<FakeConnection>(tables);
    }
    Answer<Fingerprint> try_login() {
        if (!certificate) return refuse();
        return *certificate;
    }
    std::unexpected<Failure> refuse() {
        if (refusal.value().kind == Failure::Kind::broken_off) ++connect_errors;
        return std::unexpected(*refusal);
    }

    PlanPtr plan;
    Tables tables;
    std::optional<Failure> refusal;
    std::optional<Fingerprint> certificate = "";  // absent: a trial gets the refusal, too
    int logins = 0;
    int connect_errors = 0;  // as the server counts them
    Session session{static_cast<const SqlPlan&>(*plan), 1s, [this] { return log_in(); },
                    [this] { return try_login(); }};
};

TEST(Sql, AFullServerStillSaysItsRoleOnTheOldConnection) {
    FakeServer server("postgres");
    server.tables["recovery"] = {{"f"}};
    EXPECT_EQ(server.at(0s).role, ReportedRole::primary);
    server.refusal = Failure{Failure::Kind::error, "", "53300"};
    EXPECT_EQ(server.at(9s).condition, ServerCondition::fine);
    EXPECT_EQ(server.at(10s), (Finding{ServerCondition::full, ReportedRole::primary}));
    server.tables["recovery"] = {{"t"}};
    EXPECT_EQ(server.at(11s).role, ReportedRole::replica);
    EXPECT_EQ(server.logins, 2);
    server.refusal->code = "57P03";  // it shuts down, and waits for the old connection
    EXPECT_EQ(server.at(20s), Finding{ServerCondition::unfit});
}

TEST(Sql, AnOldConnectionDoesNotHideABlock) {
    FakeServer server("mysql");
    server.tables["error"] = {{"1820"}};
    EXPECT_EQ(server.at(0s).condition, ServerCondition::login_refused);
    server.refusal = Failure{Failure::Kind::error, "", "1129"};
    EXPECT_EQ(server.at(10s).condition, ServerCondition::blocked);
}

TEST(Sql, NoLastingFaultGetsTheDirectorBlocked) {
    enum class Fault : std::uint8_t { wrong_certificate, ever_new_certificate, no_handshake };
    for (const auto fault : {Fault::wrong_certificate, Fault::ever_new_certificate, Fault::no_handshake}) {
        FakeServer server("mysql");
        server.refusal = Failure{Failure::Kind::broken_off, "TLS"};
        if (fault == Fault::no_handshake) server.certificate.reset();

        for (auto time = 0s; time < std::chrono::days(7); time += time < 1h ? 1s : 1min) {
            if (fault == Fault::ever_new_certificate) server.certificate = std::to_string(time.count());
            ASSERT_EQ(server.at(time).condition, ServerCondition::unfit);
        }
        EXPECT_LT(server.connect_errors, 50) << "two checks stay below the default of max_connect_errors";
    }
}

// A history has several repairs. Before each of them the server goes through random faults, of a second to two hours.
TEST(Sql, NoPauseOutlastsTheRepair) {
    const Failure broken_off{Failure::Kind::broken_off, "TLS"}, stopped{Failure::Kind::unreachable, "refused"};
    const Fingerprint good = "good";
    const std::vector<std::pair<Failure, std::optional<Fingerprint>>> faults{
        {broken_off, "expired"},
        {broken_off, ""},
        {broken_off, "for another name"},
        {Failure{Failure::Kind::error, "", "1045"}, good},
        {Failure{Failure::Kind::error, "", "1040"}, std::nullopt},
        {stopped, std::nullopt}};

    for (unsigned seed = 0; seed < 50; ++seed) {
        std::mt19937 random(seed);
        FakeServer server("mysql", {{"keep_connection", false}});
        server.tables["SELECT 1"] = {};
        auto now = 0s;

        for (int repair = 0; repair < 5; ++repair) {
            for (auto left = 1 + random() % 6; left != 0; --left) {
                std::tie(server.refusal, server.certificate) = faults[random() % faults.size()];
                for (auto runs = 1U << (random() % 14); runs != 0; --runs)
                    server.at(++now);
            }
            ASSERT_LT(server.connect_errors, 100) << "seed " << seed;

            server.refusal.reset();
            server.certificate = good;
            ASSERT_EQ(server.at(++now).condition, ServerCondition::fine) << "seed " << seed;
        }
    }
}

TEST(Sql, ARestartEndsThePause) {
    FakeServer server("mysql", {});
    server.tables["SELECT 1"] = {};
    server.refusal = Failure{Failure::Kind::broken_off, "the server does not know the client's authority"};
    for (auto time = 0s; time < 70s; ++time)
        server.at(time);

    server.refusal = Failure{Failure::Kind::unreachable, "refused"};
    server.certificate.reset();
    server.at(70s);

    server.refusal.reset();
    server.certificate = "";
    EXPECT_EQ(server.at(71s).condition, ServerCondition::fine);
}

TEST(Sql, AMemberOfAGroupIsOnlineInAMajority) {
    FakeServer server("mysql");
    server.tables["VARIABLES"] = {{"read_only", "OFF"}, {"group_replication_group_name", "a"}};
    auto& members = server.tables["group_members"];
    members = {{"1", "ONLINE", "PRIMARY"}, {"0", "UNREACHABLE", "SECONDARY"}, {"0", "ONLINE", "SECONDARY"}};
    EXPECT_EQ(server.at(0s), (Finding{ServerCondition::fine, ReportedRole::primary, RoleSource::manager}));
    const Finding outside{ServerCondition::outside_group, ReportedRole::not_primary};
    members.pop_back();
    EXPECT_EQ(server.at(1s), outside);
    members = {{"1", "OFFLINE", ""}};
    EXPECT_EQ(server.at(2s), outside);
    members.clear();
    EXPECT_EQ(server.at(3s), outside);
}

TEST(Sql, AMemberThatLeavesItsGroupDoesNotWaitForFall) {
    const auto after_one_run = [](bool is_member, const std::optional<Failure>& refusal) {
        FakeServer server("mysql", {{"group_replication", is_member}});
        server.tables["VARIABLES"] = {{"read_only", "OFF"}};
        server.tables["group_members"] = {{"1", "OFFLINE", ""}};
        server.refusal = refusal;
        Assessment assessment(CheckSpec{}, Transport::tcp);
        assessment.on_verdict(Verdict::good(""));
        assessment.on_verdict(server.session.run(Time(0s)));
        return assessment.health().state();
    };
    const Failure refused{Failure::Kind::unreachable, "refused"};
    EXPECT_EQ(after_one_run(true, std::nullopt), Health::down);
    EXPECT_EQ(after_one_run(true, refused), Health::down);
    EXPECT_EQ(after_one_run(false, refused), Health::up);
}

}  // namespace
}  // namespace lvs::checkers::sql
