// SPDX-License-Identifier: GPL-2.0-or-later
//
// Logins and roles, with servers that lie. netns/checks/test_check_roles.py has the real ones.
#include <gmock/gmock.h>

#include "checkers/kinds/database.hpp"
#include "checkers/sql/gtid.hpp"
#include "checkers/wire.hpp"
#include "probe_helper.hpp"

namespace lvs::checkers {
namespace {

using namespace std::string_literals;

Params with_password(const std::string& password = "pencil\n") {
    return {{"role", "primary"s}, {"password_file", FileText{"/p", std::make_shared<const std::string>(password)}}};
}

TEST(Database, NoReasonHasThePassword) {
    EXPECT_EQ(ProbeRun("redis", with_password()).connect().say("-ERR unknown command, args: 'penc'\r\n").result(),
              "failed: expected '+OK', got '-ERR'");
    EXPECT_EQ(ProbeRun("redis", with_password()).connect().say("+OK\r\n-ERR pencil\r\n").result(),
              "failed: expected '+PONG', got a text with the password");
    for (const auto* text : {"", "\n", "two\nlines\n"})
        EXPECT_FALSE(make_plan("redis", with_password(text))) << text;
}

TEST(Database, OnlyTheAnswerOfARoleMakesAStandby) {
    const auto advice = [](const char* kind, const Params& params, const char* answer) {
        return ProbeRun(kind, params).connect().say(answer).close().verdict()->advice;
    };
    const Params primary{{"path", "/primary"s}};
    EXPECT_EQ(advice("http", primary, "HTTP/1.1 200 OK\r\n\r\n"), Advice::primary);
    EXPECT_EQ(advice("http", primary, "HTTP/1.1 503 No\r\n\r\n"), Advice::standby);
    EXPECT_EQ(advice("http", primary, "HTTP/1.1 500 No\r\n\r\n"), Advice::none);
    EXPECT_EQ(advice("http", {{"path", "/synced"s}}, "HTTP/1.1 503 No\r\n\r\n"), Advice::none);
    EXPECT_EQ(advice("http", {{"role", "replica"s}}, "HTTP/1.1 503 No\r\n\r\n"), Advice::standby);
    EXPECT_EQ(advice("tcp", {{"expect", "role:master"s}}, "+OK\r\nrole:slave\r\n"), Advice::standby);
    EXPECT_EQ(advice("tcp", {{"expect", "role:master"s}}, "-NOAUTH\r\n"), Advice::none);
    EXPECT_EQ(advice("redis", {{"role", "primary"s}}, "-NOAUTH\r\n"), Advice::none);
}

// p: the server is primary. r: it is a replica. x: it does not answer.
std::string advice_after(std::string_view runs) {
    HealthCounter health(2, 2, Health::unknown), standby(1, 2, Health::down);
    std::string out;
    for (const char run : runs) {
        auto verdict = run == 'p' ? Verdict::good("") : Verdict::bad("");
        verdict.advice = run == 'p' ? Advice::primary : run == 'r' ? Advice::standby : Advice::none;
        health.on_result(run == 'p');
        if (run != 'p') standby.on_result(run == 'r');
        out += to_string(settled_advice(verdict, health, standby)).front();
    }
    return out;
}

TEST(Database, AStandbyIsDownOnlyAfterFall) {
    EXPECT_EQ(advice_after("rxrxxr"), "ssssns");
    EXPECT_EQ(advice_after("rppxx"), "sspnn");
    EXPECT_EQ(advice_after("xpp"), "nnp");
}

// p: primary. r: replica. x: gone. t: timeout. f: full. q: primary, but unfit. n: not primary.
// Returns the health and the finding at the end.
std::pair<Health, Finding> assessed(std::string_view runs) {
    Assessment assessment(CheckSpec{}, Transport::tcp);
    auto denial = role_verdict(false, Role::primary);
    denial.finding.role = ReportedRole::not_primary;
    const std::map<char, Verdict> verdicts{
        {'p', role_verdict(true, Role::primary)},       {'n', denial},
        {'r', role_verdict(false, Role::primary)},      {'q', failed_despite(role_verdict(true, Role::primary), "")},
        {'x', Verdict::bad("", ServerCondition::gone)}, {'t', Verdict::bad("", ServerCondition::silent)},
        {'f', Verdict::bad("", ServerCondition::full)}};
    for (const char run : runs)
        assessment.on_verdict(verdicts.at(run));
    return {assessment.health().state(), assessment.last().finding};
}

TEST(Database, RolesCountAtOnceAndObstaclesNever) {
    using enum ServerCondition;
    using testing::Pair;
    EXPECT_THAT(assessed("pr"), Pair(Health::up, Finding{fine, ReportedRole::replica}));
    EXPECT_THAT(assessed("rp"), Pair(Health::down, Finding{fine, ReportedRole::primary}));
    EXPECT_THAT(assessed("pffffftftftf"), Pair(Health::up, Finding{full, ReportedRole::primary}));
    EXPECT_THAT(assessed("rq"), Pair(Health::down, Finding{unfit, ReportedRole::primary}));
    EXPECT_THAT(assessed("prff"), Pair(Health::down, Finding{full, ReportedRole::replica}));
    EXPECT_THAT(assessed("pxxxfff"), Pair(Health::down, Finding{full}));
    EXPECT_THAT(assessed("fff"), Pair(Health::down, Finding{full}));
    EXPECT_THAT(assessed("pttx"), Pair(Health::down, Finding{silent}));
    EXPECT_THAT(assessed("pttxxx"), Pair(Health::down, Finding{gone}));
}

TEST(Database, ADenialNeedsFallRunsAlsoAfterOtherFailures) {
    const auto down = [](ServerCondition condition) {
        return std::pair(Health::down, Finding{condition, ReportedRole::not_primary});
    };
    for (const auto* runs : {"pxxxn", "pttn", "pxxxnnxn", "pxxxnnpn"})
        EXPECT_EQ(assessed(runs), down(ServerCondition::unfit)) << runs;
    for (const auto* runs : {"n", "rn", "pnnn", "pxxxnnn"})
        EXPECT_EQ(assessed(runs), down(ServerCondition::fine)) << runs;
    EXPECT_EQ(assessed("pxxxr").second, (Finding{ServerCondition::fine, ReportedRole::replica}));
}

TEST(Database, TheBodyOfPatroniCounts) {
    const auto found = [](const std::string& path, const std::string& status, const std::string& members) {
        return ProbeRun("http", {{"path", path}})
            .connect()
            .say("HTTP/1.0 " + status + " X\r\n\r\n")
            .say("{" + members + R"(, "patroni": {}})")
            .close()
            .verdict()
            ->finding;
    };
    using enum ServerCondition;
    const auto replica = R"("state": "running", "role": "replica")"s;
    EXPECT_EQ(found("/primary", "200", R"("state": "stopped")").condition, unfit);
    EXPECT_EQ(found("/primary", "200", R"("state": "unknown")"),
              (Finding{fine, ReportedRole::primary, RoleSource::manager}));
    EXPECT_EQ(found("/primary", "503", R"("state": "running", "role": "master")").role, ReportedRole::not_primary);
    EXPECT_EQ(found("/primary", "503", replica).role, ReportedRole::replica);
    EXPECT_EQ(found("/replica?lag=1MB", "503", replica).condition, lagging);
    EXPECT_EQ(found("/replica?lag=1MB", "503", replica + R"(, "tags": {"noloadbalance": true})").condition, fine);
}

TEST(Database, AnAgentIsBelievedUnlessTheFileSaysOtherwise) {
    const auto source = [](const Params& params) {
        ProbeRun agent("http", params);
        return agent.connect().say("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n").deadline().verdict()->finding.source;
    };
    EXPECT_EQ(source({{"role", "primary"s}}), RoleSource::manager);
    EXPECT_EQ(source({{"role", "primary"s}, {"cluster_manager", false}}), RoleSource::server);
}

TEST(Database, RedisSaysWhyItCannotServe) {
    const auto condition = [](const std::string& answers) {
        const Params params{{"role", "replica"s}, {"max_lag", Duration(std::chrono::seconds(20))}};
        return ProbeRun("redis", params).connect().say(answers).close().verdict()->finding.condition;
    };
    const auto replica = [](const std::string& info, const std::string& link) {
        const auto answer = info.starts_with('-') ? info : "$" + std::to_string(info.size()) + "\r\n" + info;
        return "+PONG\r\n" + answer + "\r\n*5\r\n$5\r\nslave\r\n$3\r\n::1\r\n:6379\r\n$9\r\n" + link + "\r\n";
    };
    const auto empty = "run_id:a\r\nmaster_replid:b\r\n\r\n"s;
    const auto filled = empty + "db0:keys=7\r\n";
    EXPECT_EQ(condition("-ERR max number of clients reached\r\n"), ServerCondition::full);
    EXPECT_EQ(condition("-BUSY Redis is busy running a script\r\n"), ServerCondition::busy);
    EXPECT_EQ(condition("-LOADING\r\n"), ServerCondition::unfit);
    EXPECT_EQ(condition(replica(filled, "handshake")), ServerCondition::not_replicating);
    EXPECT_EQ(condition(replica(empty, "handshake")), ServerCondition::unfit) << "it has nothing to serve";
    EXPECT_EQ(condition(replica("master_last_io_seconds_ago:20\r\n", "connected")), ServerCondition::fine);
    EXPECT_EQ(condition(replica("master_last_io_seconds_ago:21\r\n", "connected")), ServerCondition::lagging);
    EXPECT_EQ(condition(replica("-NOPERM no rights", "connected")), ServerCondition::login_refused);
}

TEST(Database, GtidsBecomeRangesUnlessTheyAreMalformedOrTooMany) {
    const auto mysql =
        std::get<model::MysqlPosition>(sql::mysql_position("a-b:1-5:9,\nc-d:3:tag:1-2").value()).executed;
    const auto range = [](std::uint64_t first, std::uint64_t last) {
        return testing::FieldsAre(testing::_, first, last);
    };
    ASSERT_THAT(mysql, testing::ElementsAre(range(1, 5), range(9, 9), range(3, 3), range(1, 2)));
    EXPECT_EQ(mysql[0].source, mysql[1].source);
    EXPECT_NE(mysql[2].source, mysql[3].source) << "a tag has numbers of its own";

    std::string many = "a";
    for (std::size_t i = 0; i <= model::kMaxGtidRanges; ++i)
        many += ":" + std::to_string(2 * i + 1);
    for (const auto& text : {""s, "a"s, "a:5-1"s, "a:1-x"s, many})
        EXPECT_FALSE(sql::mysql_position(text)) << text;

    EXPECT_EQ(sql::mariadb_position("1-2-9", "1-2-9", ""),
              Position(model::MariadbPosition{.logged = {{0x1'0000'0002, 1, 9}}, .applied = {{0x1'0000'0002, 1, 9}}}));
    for (const auto* text : {"1-2", "1-2-x", "4294967296-1-1"})
        EXPECT_FALSE(sql::mariadb_position(text, "", "")) << text;
}

TEST(Database, MoreThanHalfOfAllSentinelsDecide) {
    const auto plan =
        *make_plan("redis", {{"role", "primary"s},
                             {"master_name", "m"s},
                             {"sentinels", std::vector{"10.0.0.1"s, "10.0.0.2"s, "10.0.0.3"s, "10.0.0.4"s}}});
    const auto server = [](char number) { return parse_endpoint("10.0.0."s + number + ":6379"); };
    const auto reason = [&](std::string_view named, bool is_master = true) {
        std::vector<Verdict> votes;
        for (const char number : named)
            votes.push_back({.reason = "away", .named_primary = server(number)});
        const auto verdict = plan->count_votes(*server('1'), role_verdict(is_master, Role::primary), votes);
        return verdict ? verdict->reason : "waits";
    };
    EXPECT_EQ(reason("11"), "waits");
    EXPECT_EQ(reason("111"), "is primary");
    EXPECT_EQ(reason("111", false), "is a replica");
    EXPECT_EQ(reason("1222"), "the Sentinels name 10.0.0.2:6379");
    EXPECT_EQ(reason("11--"), "no majority of the Sentinels names a primary: away");
}

TEST(Database, TheProxyHeaderOnlyAddsToTheIdentity) {
    CheckSpec plain, with_header;
    with_header.proxy_protocol = model::ProxyProtocol::v1;
    EXPECT_FALSE(same_check(plain, with_header));
    EXPECT_EQ(wire::encode_spec(with_header).size(), wire::encode_spec(plain).size() + 2);
}

}  // namespace
}  // namespace lvs::checkers
