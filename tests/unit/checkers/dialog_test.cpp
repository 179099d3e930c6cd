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
        run.close().goodbye();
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
                 "PING\r\nQUIT\r\n"},
             Row{"memcached", "VERSION 1.6.18\r\n", "ok: answered version", "version\r\nquit\r\n"},
             Row{"imap", "* OK [CAPABILITY IMAP4rev1] ready.\r\n", "ok: greeted", "a LOGOUT\r\n"},
             Row{"imap", "* BYE busy\r\n", "failed: expected '* OK', got '* BYE busy'", "a LOGOUT\r\n"},
             Row{"pop3", "+OK ready.\r\n", "ok: greeted", "QUIT\r\n"},
             Row{"ftp", "220-Welcome\r\n to this\r\n220 server\r\n", "ok: greeted", "QUIT\r\n"},
             Row{"ftp", "220-Welcome\r\nto this\r\n220 server\r\n", "ok: greeted", "QUIT\r\n"},
             Row{"ftp", "421 busy\r\n", "failed: expected '220', got '421 busy'", "QUIT\r\n"},
         }) {
        const auto outcome = talk(row.kind, {row.answer});
        EXPECT_EQ(outcome.result, row.result) << row.kind;
        EXPECT_EQ(outcome.sent, row.sent) << row.kind;
    }
}

TEST(Dialog, AServerThatDoesNotHangUpIsHealthyAllTheSame) {
    EXPECT_EQ(ProbeRun("redis", {}).connect().say("+PONG\r\n").result(), "ok: answered PING");
    EXPECT_EQ(ProbeRun("redis", {}).connect().deadline().result(), "failed: no response in 500 ms");
    std::string endless;
    while (endless.size() < 70'000)
        endless += "and more\r\n";
    EXPECT_EQ(talk("ssh", {endless}).result, "failed: more than 64 KiB without the expected response");
}

TEST(Dialog, ConnectionsEndAsTheServerLikesIt) {
    EXPECT_TRUE((*make_plan("tcp", {}))->closes_by_reset(false));
    EXPECT_FALSE((*make_plan("tcp", {{"close", "fin"s}}))->closes_by_reset(false));
    EXPECT_TRUE((*make_plan("tcp", {{"close", "reset"s}, {"expect", "ready"s}}))->closes_by_reset(false));
    EXPECT_FALSE(make_plan("mysql", {{"user", ""s}}));
}

}  // namespace
}  // namespace lvs::checkers
