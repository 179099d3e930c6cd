// SPDX-License-Identifier: GPL-2.0-or-later
//
// The kinds that greet a server and say goodbye, with answers of real servers, whole and byte by byte.
#include "probe_helper.hpp"

namespace lvs::checkers {
namespace {

using namespace std::string_literals;

struct Talk {
    std::string result;
    std::string sent;
};

// The server closes after the last answer.
Talk talk(std::string_view kind, const std::vector<std::string>& answers, const Params& params = {}) {
    Talk first;
    for (const std::size_t piece : {std::string_view::npos, std::size_t{1}}) {
        ProbeRun run(kind, params);
        run.connect();
        for (const auto& answer : answers)
            run.say(answer, piece);
        run.close();
        if (first.result.empty()) first = {run.result(), run.sent()};
        EXPECT_EQ(run.result(), first.result) << kind << " in pieces of " << piece;
    }
    return first;
}

TEST(Dialog, Ssh) {
    const auto good = talk("ssh", {"SSH-2.0-OpenSSH_9.2p1 Debian\r\n", "\0\0\x04\x3c\x08\x14"s});
    EXPECT_EQ(good.result, "ok: greeted");
    EXPECT_EQ(good.sent, "SSH-2.0-lvsd\r\n");
    EXPECT_EQ(talk("ssh", {"Welcome\r\n", "SSH-2.0-x\r\n", "\0\0"s}).result, "ok: greeted");
    EXPECT_EQ(talk("ssh", {"Not allowed at this time\r\n"}).result,
              "failed: expected 'SSH-2.0-', got 'Not allowed at this time' before the end");
    EXPECT_EQ(talk("ssh", {}).result, "failed: connection closed before any response");
}

const std::string kGreeting = "\x15\0\0\0\x0a"s + "10.11.6-MariaDB\0\1\2\3\4"s;

TEST(Dialog, Mysql) {
    const auto good = talk("mysql", {kGreeting, "\7\0\0\2\0\0\0\2\0\0\0"s});
    EXPECT_EQ(good.result, "ok: logged in");
    EXPECT_NE(good.sent.find("lvsd\0\0mysql_native_password\0\1\0\0\0\1"s), std::string::npos);
    EXPECT_EQ(static_cast<std::size_t>(good.sent[0]), good.sent.size() - 4 - 5);  // the length of the first packet
    const auto switched = talk("mysql", {kGreeting, "\x17\0\0\2\xfe"s + "caching_sha2_password\0"s, "\1\0\0\4\0"s});
    EXPECT_EQ(switched.result, "ok: logged in");
    EXPECT_NE(switched.sent.find("\1\0\0\3\0"s), std::string::npos);
    EXPECT_EQ(talk("mysql", {kGreeting, "\x16\0\0\2\xff\x15\x04#28000Access denied"s}).result,
              "failed: expected 'ok', got 'error 1045 Access denied'");
    EXPECT_EQ(talk("mysql", {"\x10\0\0\0\xff\x69\x04Host blocked "s}).result,
              "failed: expected 'greeting', got 'error 1129 Host blocked '");
    EXPECT_EQ(ProbeRun("mysql", {}).connect().say("SSH-2.0-OpenSSH\r\n").result(),
              "failed: expected 'greeting', got 'bytes SSH-2.0-OpenSSH'");
}

TEST(Dialog, Postgres) {
    const auto good = talk("postgres", {"R\0\0\0\x08\0\0\0\0"s, "S\0\0\0\x08"s + "a\0b\0"s, "Z\0\0\0\5I"s},
                           {{"user", "check"s}, {"database", "app"s}});
    EXPECT_EQ(good.result, "ok: logged in");
    EXPECT_EQ(good.sent, "\0\0\0\x37\0\3\0\0user\0check\0database\0app\0application_name\0lvsd\0\0X\0\0\0\4"s);
    EXPECT_EQ(talk("postgres", {"R\0\0\0\x17\0\0\0\x0aSCRAM-SHA-256\0\0"s}).result,
              "ok: answered, asks for a password");
    EXPECT_EQ(talk("postgres", {"E\0\0\0\x20"s + "SFATAL\0C57P03\0Mstarting up\0\0"s}).result,
              "failed: expected 'authentication 0', got 'error 57P03 starting up'");
}

TEST(Dialog, Ldap) {
    const auto good = talk("ldap", {"\x30\x0c\2\1\1\x61\7\x0a\1\0\4\0\4\0"s});
    EXPECT_EQ(good.result, "ok: answered a bind");
    EXPECT_TRUE(good.sent.ends_with("\x30\5\2\1\2\x42\0"s));
    // Lengths of four bytes, as Active Directory writes them.
    EXPECT_EQ(talk("ldap", {"\x30\x84\0\0\0\x10\2\1\1\x61\x84\0\0\0\7\x0a\1\0\4\0\4\0"s}).result,
              "ok: answered a bind");
    EXPECT_EQ(talk("ldap", {"\x30\x0e\2\1\1\x61\x09\x0a\1\x30\4\0\4\2no"s}).result,
              "ok: answered, refuses anonymous clients");
    EXPECT_EQ(talk("ldap", {"\x30\x10\2\1\1\x61\x0b\x0a\1\x34\4\0\4\4busy"s}).result,
              "failed: expected 'result 0', got 'result 52 busy'");
    EXPECT_TRUE(talk("ldap", {"\x30\x05\2\1\1\x61\x40"s}).result.starts_with("failed: expected"));
}

TEST(Dialog, Mqtt) {
    const auto good = talk("mqtt", {"\x20\2\0\0"s});
    EXPECT_EQ(good.result, "ok: accepted the connection");
    EXPECT_EQ(good.sent, "\x10\x0c\0\4MQTT\4\2\0\x0a\0\0\xe0\0"s);
    EXPECT_EQ(talk("mqtt", {"\x20\2\0\5"s}).result, "ok: answered, asks for a login");
    EXPECT_EQ(talk("mqtt", {"\x20\2\0\3"s}).result, "failed: expected 'connack 0', got 'connack 3'");
}

TEST(Dialog, KindsOfText) {
    struct Row {
        const char* kind;
        const char* answer;
        const char* result;
        const char* sent;
    };
    for (const auto& row : {
             Row{"redis", "+PONG\r\n", "ok: answered PING", "PING\r\nQUIT\r\n"},
             Row{"redis", "-NOAUTH Authentication required.\r\n", "ok: answered, asks for a password",
                 "PING\r\nQUIT\r\n"},
             Row{"redis", "-LOADING Redis is loading\r\n", "failed: expected '+PONG', got '-LOADING Redis is loading'",
                 "PING\r\n"},
             Row{"memcached", "VERSION 1.6.18\r\n", "ok: answered version", "version\r\nquit\r\n"},
             Row{"imap", "* OK [CAPABILITY IMAP4rev1] ready.\r\n", "ok: greeted", "a LOGOUT\r\n"},
             Row{"imap", "* BYE busy\r\n", "failed: expected '* OK', got '* BYE busy'", ""},
             Row{"pop3", "+OK ready.\r\n", "ok: greeted", "QUIT\r\n"},
             Row{"ftp", "220-Welcome\r\n to this\r\n220 server\r\n", "ok: greeted", "QUIT\r\n"},
             Row{"ftp", "220-Welcome\r\nto this\r\n220 server\r\n", "ok: greeted", "QUIT\r\n"},
             Row{"ftp", "421 busy\r\n", "failed: expected '220', got '421 busy'", ""},
         }) {
        const auto outcome = talk(row.kind, {row.answer});
        EXPECT_EQ(outcome.result, row.result) << row.kind;
        EXPECT_EQ(outcome.sent, row.sent) << row.kind;
    }
}

TEST(Dialog, AServerThatDoesNotHangUpIsHealthyAllTheSame) {
    EXPECT_EQ(ProbeRun("redis", {}).connect().say("+PONG\r\n").deadline().result(), "ok: answered PING");
    EXPECT_EQ(ProbeRun("redis", {}).connect().deadline().result(), "failed: no response in 500 ms");
    std::string endless;
    while (endless.size() < 70'000)
        endless += "and more\r\n";
    EXPECT_EQ(talk("ssh", {endless}).result, "failed: more than 64 KiB without the expected response");
}

TEST(Dialog, ConnectionsEndAsTheServerLikesIt) {
    EXPECT_TRUE((*make_plan("tcp", {}))->closes_by_reset());
    EXPECT_FALSE((*make_plan("tcp", {{"close", "fin"s}}))->closes_by_reset());
    for (const auto* const kind : {"ssh", "mysql", "postgres", "smtp", "imap"})
        EXPECT_FALSE((*make_plan(kind, {}))->closes_by_reset()) << kind;
    EXPECT_FALSE((*make_plan("imap", {{"tls", true}}))->closes_by_reset());
    EXPECT_FALSE(make_plan("mysql", {{"user", ""s}}));
}

}  // namespace
}  // namespace lvs::checkers
