// SPDX-License-Identifier: GPL-2.0-or-later
//
// The checks for mail, media and VoIP against scripted responses. netns/checks/test_check_media.py has the real servers.
#include <gmock/gmock.h>

#include <cerrno>

#include "checkers/tls/digests.hpp"
#include "lvsd/base/text.hpp"
#include "tests/unit/checkers/probe_helper.hpp"

namespace lvs::checkers {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;
using testing::StartsWith;

std::string bytes_of(std::string_view digits) {
    return from_hex(digits).value();
}

Params radius_keys(std::string secret) {
    return {{"secret_file", FileText{"/secret", std::make_shared<const std::string>(std::move(secret))}}};
}

// A SIP response repeats the header fields of its request.
std::string sip_response(const ProbeRun& run, std::string_view status) {
    return "SIP/2.0 " + std::string(status) + run.sent().substr(run.sent().find("\r\n"));
}

std::string sip_result(std::string_view status) {
    ProbeRun run("sip", {});
    run.connect();
    return run.say(sip_response(run, status)).result();
}

TEST(MediaChecks, NoTwoRunsSendTheSameRequest) {
    for (const auto* kind : {"sip", "stun", "radius", "quic"}) {
        const auto plan = make_plan(kind, radius_keys("x")).value();
        const auto one = plan->start(kTarget, 1);
        const auto other = plan->start(kTarget, 2);
        EXPECT_NE(one->on_connected().output, other->on_connected().output) << kind;
    }
}

TEST(MediaChecks, AClosedPortIsNamed) {
    for (const auto* kind : {"sip", "stun", "radius", "quic"})
        EXPECT_EQ(ProbeRun(kind, radius_keys("x")).connect().error(ECONNREFUSED).result(),
                  "failed: port closed (ICMP port unreachable)");
}

TEST(SipCheck, TakesAnyFinalResponseBelow500) {
    EXPECT_EQ(sip_result("200 OK"), "ok: answered OPTIONS");
    EXPECT_EQ(sip_result("401 Unauthorized"), "ok: answered, refuses OPTIONS");
    EXPECT_EQ(sip_result("100 Trying"), "undecided");
    EXPECT_EQ(sip_result("503 Service Unavailable"),
              "failed: expected 'SIP/2.0 2', got 'SIP/2.0 503 Service Unavailable'");
}

TEST(SipCheck, IgnoresTheResponseToAnotherRun) {
    ProbeRun run("sip", {});
    run.connect().say("SIP/2.0 200 OK\r\nCall-ID: other\r\n\r\n");
    EXPECT_EQ(run.result(), "undecided");
}

TEST(SipCheck, ReadsAStreamInPieces) {
    ProbeRun run("sip", {{"protocol", std::string("tcp")}, {"from", std::string("sip:d1@example.org")}});
    EXPECT_THAT(run.connect().sent(), StartsWith("OPTIONS sip:192.0.2.10:80 SIP/2.0\r\nVia: SIP/2.0/TCP "));
    EXPECT_THAT(run.sent(), HasSubstr("From: <sip:d1@example.org>;tag="));
    EXPECT_EQ(run.say(sip_response(run, "100 Trying") + sip_response(run, "200 OK"), 1).result(),
              "ok: answered OPTIONS");
}

TEST(SipCheck, IgnoresKeepAlivesAndRequestsOfTheServer) {
    ProbeRun run("sip", {});
    EXPECT_EQ(run.connect().say("\r\n\r\n").say("OPTIONS sip:d1 SIP/2.0\r\n\r\n").result(), "undecided");
    EXPECT_EQ(run.say("\r\n" + sip_response(run, "200 OK")).result(), "ok: answered OPTIONS");
}

TEST(SipCheck, RefusesKeysThatMakeNoRequest) {
    EXPECT_TRUE(make_plan("sip", {{"uri", std::string("sip:ping@[2001:db8::1]")}}));
    EXPECT_FALSE(make_plan("sip", {{"uri", std::string("ping@example.org")}}));
    EXPECT_FALSE(make_plan("sip", {{"from", std::string("sip:a b")}}));
    EXPECT_FALSE(make_plan("sip", {{"tls", true}}));
}

TEST(RtspCheck, JudgesTheStatus) {
    EXPECT_EQ(ProbeRun("rtsp", {}).connect().say("RTSP/1.0 200 OK\r\nCSeq: 1\r\n\r\n", 1).result(),
              "ok: answered OPTIONS");
    EXPECT_EQ(ProbeRun("rtsp", {}).connect().say("RTSP/1.0 503 Busy\r\n\r\n").result(),
              "failed: expected 'RTSP/1.0 200', got 'RTSP/1.0 503 Busy'");
}

TEST(StunCheck, JudgesTheResponseToItsTransaction) {
    const auto result = [](std::string_view type_and_length, const std::string& attributes, const Params& keys = {}) {
        ProbeRun run("stun", keys);
        const auto response = bytes_of(type_and_length) + run.connect().sent().substr(4) + attributes;
        return run.say(response, keys.empty() ? response.size() : 1).result();
    };
    const auto software = bytes_of("8022000178000000");

    EXPECT_EQ(result("01010000", ""), "ok: answered a Binding request");
    EXPECT_EQ(result("01010008", software, {{"protocol", std::string("tcp")}}), "ok: answered a Binding request");
    EXPECT_EQ(result("01110010", software + bytes_of("0009000400000401")), "ok: answered, asks for a login");
    EXPECT_EQ(result("0111000c", bytes_of("0009000800000500") + "Oops"),
              "failed: expected 'success', got 'error 500 Oops'");
    EXPECT_EQ(result("01110004", bytes_of("0009ffff")), "failed: expected 'success', got 'error'");
    EXPECT_EQ(ProbeRun("stun", {}).connect().say(bytes_of("010100002112a442") + "other id 123").result(), "undecided");
}

TEST(RadiusCheck, SignsItsRequestAndVerifiesTheResponse) {
    const auto result = [](char code, const std::string& secret) {
        ProbeRun run("radius", radius_keys("shared\n"));
        const auto request = run.connect().sent();
        EXPECT_EQ(request.substr(22), digests::hmac_md5("shared", request.substr(0, 22) + std::string(16, '\0')));

        const std::string head{code, request[1], 0, 20};
        return run.say(head + digests::md5(head + request.substr(4, 16) + secret)).result();
    };

    EXPECT_EQ(result(2, "shared"), "ok: answered Status-Server");
    EXPECT_EQ(result(5, "shared"), "ok: answered Status-Server");
    EXPECT_EQ(result(3, "shared"), "failed: expected 'Access-Accept', got 'Access-Reject'");
    EXPECT_EQ(result(2, "other"), "failed: expected 'Access-Accept', got 'a response with another secret'");
    EXPECT_FALSE(make_plan("radius", radius_keys("\n")));
}

TEST(QuicCheck, PadsItsPacketAndWantsAVersionNegotiation) {
    ProbeRun run("quic", {});
    EXPECT_EQ(run.connect().sent().size(), 1200U);
    const auto ids = run.sent().substr(5, 18);
    EXPECT_EQ(run.say(bytes_of("8f00000000") + ids + bytes_of("00000001")).result(), "ok: offered its versions");

    ProbeRun echo("quic", {});
    const auto request = echo.connect().sent();
    EXPECT_EQ(echo.say(request).result(), "failed: expected 'Version Negotiation', got 'another datagram'");
}

TEST(UdpCheck, SendsAndExpectsBytes) {
    const Params keys{{"send_hex", std::string("00fF")}, {"expect_hex", std::string("01XX0a")}};
    EXPECT_EQ(ProbeRun("udp", keys).connect().sent(), bytes_of("00ff"));
    EXPECT_EQ(ProbeRun("udp", keys).connect().say(bytes_of("01770aff")).result(), "ok: got the expected response");
    EXPECT_EQ(ProbeRun("udp", keys).connect().say(bytes_of("0177")).deadline().result(),
              "failed: expected the bytes of `expect_hex`, got 0177");
    EXPECT_FALSE(make_plan("udp", {{"send_hex", std::string("0")}}));
    EXPECT_FALSE(make_plan("udp", {{"send_hex", std::string("00")}, {"send", std::string("x")}}));
}

TEST(SmtpCheck, WaitsLongerOnlyForAGreetingThatHasBegun) {
    for (const auto& keys : {Params{}, Params{{"starttls", true}, {"verify", false}}}) {
        ProbeRun run("smtp", keys);
        EXPECT_EQ(run.connect().probe().extra_time(), 0s);
        EXPECT_EQ(run.say("220-mx.example.org ESMTP\r\n").probe().extra_time(), 10s);
        EXPECT_EQ(run.say("220-more\r\n").probe().extra_time(), 10s);
        EXPECT_EQ(run.sent(), "");
    }
    EXPECT_EQ(ProbeRun("smtp", {}).connect().say("220 mx\r\n250-mx\r\n").probe().extra_time(), 0s);
}

TEST(ImapCheck, DoesNotTakeDovecotsExcuseForAGreeting) {
    ProbeRun run("imap", {});
    EXPECT_EQ(run.connect().say("* OK Waiting for authentication process to respond..\r\n").result(), "undecided");
    EXPECT_EQ(run.say("* OK [CAPABILITY IMAP4rev1] Dovecot ready.\r\n").result(), "ok: greeted");
}

}  // namespace
}  // namespace lvs::checkers
