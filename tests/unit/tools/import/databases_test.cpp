// SPDX-License-Identifier: GPL-2.0-or-later
//
// The import of the usual backends for Patroni, Redis and Galera. tests/netns/checks/test_database_import.py runs
// such results before real servers.
#include <fmt/core.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "checkers/checkers.hpp"
#include "lvsd/tools/import/import.hpp"

namespace lvs::import_from {
namespace {

const std::string kOne = "\nselect = \"one\"", kPrimary = "role = \"primary\"", kReplica = "role = \"replica\"";
const std::string kAsksRole = "option tcp-check\ntcp-check send info\\ replication\\r\\n\n";
const std::string kWantsMaster = kAsksRole + "tcp-check expect string role:master\n";

// `lines` follow two servers with this port and these options. Each password file has "right".
std::string database(const std::string& server, const std::string& lines, const std::string& of_second = "") {
    const Options options{.host = "", .read_files = [](const std::string& path) {
                              return std::vector<SourceFile>{{path, "right\n"}};
                          }};
    const auto text =
        fmt::format("listen db\nbind :5000\nserver a 10.0.0.1:{0} check\nserver b 10.0.0.2:{0} check {1}\n{2}", server,
                    of_second, lines);
    return import_text(Format::haproxy, {"/haproxy.cfg", text}, checkers::kinds(), options).toml;
}

void expect_keys(const std::string& toml, const std::vector<std::string>& present,
                 const std::vector<std::string>& absent = {"LOOK"}) {
    for (const auto& text : present)
        EXPECT_THAT(toml, testing::HasSubstr(text));
    for (const auto& text : absent)
        EXPECT_THAT(toml, testing::Not(testing::HasSubstr(text)));
}

const std::string kOffersOne = "every server that claims to be the primary gets clients";

TEST(HaproxyDatabases, PatroniGetsItsRolesAndTheSameRequest) {
    for (const std::string check : {"", "\nhttp-check expect status 200", " OPTIONS /master", " HEAD /leader",
                                    "\nhttp-check send meth OPTIONS uri /read-write", " /standby-leader"})
        expect_keys(database("6432 port 8008 slowstart 5s", "option httpchk" + check), {kPrimary, kOffersOne, "method"},
                    {"LOOK", kOne});
    expect_keys(database("5432", "option httpchk\nhttp-check connect port 8008"), {kPrimary}, {"LOOK", "/primary"});
    for (const std::string path : {"/replica?lag=1MB", "/sync", "/async"})
        expect_keys(database("5432 port 8008", "option httpchk " + path), {kReplica, path}, {"LOOK", kOne});
    expect_keys(database("5432 port 8008", "option httpchk /read-only"), {}, {"LOOK", kOne, "role"});
}

TEST(HaproxyDatabases, AnUnknownAgentGetsNoRole) {
    for (const auto& toml : {database("5432 port 23267", "option httpchk"), database("8008", "option httpchk"),
                             database("5432 port 8008", "option httpchk /primary\nhttp-check expect status 503")})
        expect_keys(toml, {}, {"LOOK", kOne, kPrimary, kOffersOne});
}

TEST(HaproxyDatabases, RedisKeepsItsLogin) {
    const auto with = [](const std::string& login) {
        return database("6379", "tcp-check send " + login + "\\r\\n\ntcp-check expect string +OK\n" + kWantsMaster);
    };
    const std::string key = "password_file = \"/etc/lvsd/db.password\"";
    expect_keys(with("AUTH\\ right\\r\\nPING"), {kPrimary, key}, {"LOOK", "right", kOne});
    expect_keys(with("AUTH\\ right"), {key, "LOOK: the check `redis` also sends PING"}, {"right"});
    for (const auto* login : {"AUTH\\ hidden", "\"auth hidden\"", "\"auth hidden${X}\"", "AUTH\\ hidden\\r\\nPING"})
        expect_keys(with(login), {key, "LOOK: write the password"}, {"hidden"});
    expect_keys(with("AUTH\\ watcher\\ right"), {key, "user = \"watcher\"", "LOOK: make sure"}, {"right"});
    expect_keys(with("AUTH\\ right\\r\\nSET\\ a\\ b"), {key, "LOOK: this step"}, {"right"});
}

TEST(HaproxyDatabases, EachConditionOfRedisIsACheckOrALook) {
    const auto expecting = [](const std::string& text) {
        return database("6379", kWantsMaster + "tcp-check expect " + text);
    };
    const std::string asks = R"(send = "info replication\u000D\u000A", expect = )";

    for (const auto* text : {"string loading:0", "rstring loading:0 comment two"})
        expect_keys(expecting(text), {asks + "\"role:master\"", asks + "\"loading:0\""}, {"LOOK", "PING", kOne});
    for (const auto* text : {"rstring connected_slaves:[1-9]", "! string connected_slaves:0"})
        expect_keys(expecting(text), {asks + "\"role:master\"", "LOOK: this step"}, {});
    expect_keys(database("6379", kWantsMaster + "tcp-check send QUIT\\r\\n\ntcp-check expect string +OK"),
                {"check = {"}, {"LOOK", "QUIT"});
}

TEST(HaproxyDatabases, ASecondConditionOfAnyCheckIsNotLostSilently) {
    expect_keys(database("80", "option httpchk\nhttp-check expect string a\nhttp-check expect string b"), {"LOOK"}, {});
    expect_keys(database("80", "option tcp-check\ntcp-check connect port 81\ntcp-check connect port 82"),
                {"port = 81", "port = 82"}, {"LOOK"});
    expect_keys(database("6379", "tcp-check connect\n" + kWantsMaster + "tcp-check connect port 26379"),
                {"role:master", "port = 26379"});
    expect_keys(database("80", "option tcp-check\ntcp-check send a"), {"LOOK: unlike HAProxy, lvsd waits"}, {});
}

TEST(HaproxyDatabases, TheVotesOfSentinelsBecomeOneCheck) {
    const auto voting = [](const std::string& votes, const std::string& command) {
        std::string rules, backends;
        for (const auto* name : {"a", "b"}) {
            rules += fmt::format("use-server {0} if {{ srv_is_up({0}) }} {{ nbsrv(names_{0}) {1} }}\n", name, votes);
            backends += fmt::format("backend names_{}\noption tcp-check\ntcp-check send \"AUTH right\\r\\n{}\\r\\n\"\n",
                                    name, command);
            for (const int host : {1, 2, 3})
                backends += fmt::format("server s{0} 10.0.0.{0}:26379 check\n", host);
        }
        return database("6379", "option redis-check\n" + rules + backends);
    };
    for (const auto& toml :
         {voting("ge 2", "SENTINEL master main"), voting("gt 1", "sentinel get-master-addr-by-name main")})
        expect_keys(toml, {kPrimary, "master_name = \"main\"", "sentinel_password_file",
                           R"(sentinels = ["10.0.0.1:26379", "10.0.0.2:26379", "10.0.0.3:26379"])"});
    expect_keys(voting("ge 3", "SENTINEL master main"), {"LOOK: in lvsd, 2 of the 3"}, {"UNSAFE"});
    for (const auto& toml : {voting("ge 2", "PING"), voting("ge 2 } { src 10.0.0.9", "SENTINEL master main")})
        expect_keys(toml, {"UNSAFE"}, {"master_name"});
}

TEST(HaproxyDatabases, ACheckLogsInOnlyIfHaproxyDid) {
    expect_keys(database("3306", "option mysql-check"), {"kind = \"tcp\"", "only reads the greeting"});
    expect_keys(database("3306", "option mysql-check user haproxy"), {"kind = \"mysql\"", "user = \"haproxy\""});
    expect_keys(database("5432", "option pgsql-check user primaryuser"), {"kind = \"tcp\"", "primaryuser"});
    expect_keys(database("5432 ssl verify none", "option pgsql-check user a"), {"tls = true"});
}

TEST(HaproxyDatabases, OnlyAFileThatDemandsOneServerGetsSelect) {
    const std::string sticks = "option httpchk\nstick-table type ip size 1\nstick on dst\n";
    const std::string closes = " on-marked-down shutdown-sessions";
    for (const std::string server : {"3306 port 9200", "3306 port 9200 backup"})
        expect_keys(database(server + closes, sticks + "frontend more\nbind :5001\ndefault_backend db", "backup"),
                    {kOne}, {"LOOK", "tier", "failback"});
    expect_keys(database("3306 backup" + closes, sticks, "no-backup"), {kOne, "tier = 1"});
    expect_keys(database("3306", sticks), {kOne, "LOOK: one server gets all clients"}, {});
    expect_keys(database("3306 on-marked-up shutdown-backup-sessions" + closes, "", "backup"),
                {kOne, "failback = true"});

    for (const auto& toml : {database("3306", "balance first"), database("25", "", "backup"),
                             database("3306", "option mysql-check user haproxy", "backup")})
        expect_keys(toml, {"tier = 1"}, {"LOOK", kOne});
    expect_keys(database("3306 port 9200", "option httpchk\nbalance leastconn"), {}, {"LOOK", kOne});
    for (const auto& toml :
         {database("80", sticks + "mode http"), database("3306 maxconn 9", "balance first"),
          database("5432 port 8008", sticks), database("80 on-marked-up shutdown-backup-sessions", "")})
        expect_keys(toml, {"LOOK"}, {kOne, "UNSAFE"});
}

}  // namespace
}  // namespace lvs::import_from
