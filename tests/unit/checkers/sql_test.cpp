// SPDX-License-Identifier: GPL-2.0-or-later
//
// The decisions of the checks postgres and mysql. netns/checks/test_check_logins.py has the libraries and real servers.
#include "checkers/sql/sql.hpp"

#include <gtest/gtest.h>

#include <map>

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
        if (refusal) return std::unexpected(*refusal);
        return std::make_unique<FakeConnection>(tables);
    }

    PlanPtr plan;
    Tables tables;
    std::optional<Failure> refusal;
    int logins = 0;
    Session session{static_cast<const SqlPlan&>(*plan), 1s, [this] { return log_in(); }};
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

TEST(Sql, LoginsThatTheServerCountsBecomeRare) {
    FakeServer server("mysql");
    server.refusal = Failure{Failure::Kind::broken_off, "certificate"};
    for (auto time = 0s; time < 1h; ++time)
        ASSERT_EQ(server.at(time).condition, ServerCondition::unfit);
    EXPECT_EQ(server.logins, 12);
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
