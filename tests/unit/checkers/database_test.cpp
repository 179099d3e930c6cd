// SPDX-License-Identifier: GPL-2.0-or-later
//
// Logins and roles, with servers that lie. netns/checks/test_check_roles.py has the real ones.
#include <gmock/gmock.h>
#include <openssl/rsa.h>

#include "checkers/tls/digests.hpp"
#include "checkers/wire.hpp"
#include "lvsd/base/pem.hpp"
#include "probe_helper.hpp"

namespace lvs::checkers {
namespace {

using namespace std::string_literals;

Params with_password(const std::string& password = "pencil\n") {
    return {{"role", "primary"s}, {"password_file", FileText{"/p", std::make_shared<const std::string>(password)}}};
}

std::string authentication(char code, const std::string& data = "") {
    return "R\0\0"s + static_cast<char>((data.size() + 8) >> 8U) + static_cast<char>(data.size() + 8) + "\0\0\0"s +
           code + data;
}

// The result after this challenge, in which "@" is the client's nonce, and these further messages.
std::string after_challenge(std::string challenge, const std::string& more = "") {
    ProbeRun run("postgres", with_password());
    run.connect().say(authentication(10, "SCRAM-SHA-256\0\0"s));
    if (const auto at = challenge.find('@'); at != std::string::npos)
        challenge.replace(at, 1, run.sent().substr(run.sent().rfind("r=") + 2));
    return run.say(authentication(11, challenge)).say(more).result();
}

TEST(Database, AHostileScramServerGetsNothing) {
    EXPECT_EQ(after_challenge("r=@x,s=c2FsdA==,i=4096"), "undecided");
    EXPECT_EQ(after_challenge("r=@x,s=c2FsdA==,i=4000000000"),
              "failed: the password has 4000000000 SCRAM iterations, expected at most 65536");
    EXPECT_EQ(after_challenge("r=other,s=c2FsdA==,i=1"), "failed: the SCRAM challenge is not valid");
    EXPECT_EQ(after_challenge("r=@x,s=c2FsdA==,i=1", authentication(12, "v=AAAA")),
              "failed: the server cannot prove that it knows the password");
    EXPECT_EQ(after_challenge("r=@x,s=c2FsdA==,i=1", authentication(0)),
              "failed: expected 'authentication 12', got 'authentication 0'");
    EXPECT_THAT(after_challenge("r=@x,s=c2FsdA==,i=1", authentication(11, "again")), testing::StartsWith("failed"));
    ProbeRun clear("postgres", with_password());
    EXPECT_THAT(clear.connect().say(authentication(3)).result(),
                testing::StartsWith("failed: asks for authentication 3"));
    EXPECT_FALSE(clear.sent().contains("pencil"));
}

TEST(Database, NoReasonHasThePassword) {
    EXPECT_EQ(ProbeRun("redis", with_password()).connect().say("-ERR unknown command, args: 'penc'\r\n").result(),
              "failed: expected '+OK', got '-ERR'");
    EXPECT_EQ(ProbeRun("redis", with_password()).connect().say("+OK\r\n-ERR pencil\r\n").result(),
              "failed: expected '+PONG', got a text with the password");
    for (const auto* text : {"", "\n", "two\nlines\n"})
        EXPECT_FALSE(make_plan("redis", with_password(text))) << text;
}

std::string packet_of(char sequence, const std::string& payload) {
    return std::string{static_cast<char>(payload.size()), static_cast<char>(payload.size() >> 8U), 0, sequence} +
           payload;
}

TEST(Database, CachingSha2SendsThePasswordOnlyEncrypted) {
    const auto scramble = "abcdefghijklmnopqrst"s;
    const TlsKey key(EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", std::size_t{1024}));
    const std::unique_ptr<BIO, Freer<BIO_free_all>> text(BIO_new(BIO_s_mem()));
    PEM_write_bio_PUBKEY(text.get(), key.get());
    std::string public_key(BIO_ctrl_pending(text.get()), '\0');
    BIO_read(text.get(), public_key.data(), static_cast<int>(public_key.size()));

    const auto greeting = packet_of(0, "\n8.0\0"s + "1234" + scramble.substr(0, 8) + std::string(19, '\0') +
                                           scramble.substr(8) + "\0caching_sha2_password\0"s);
    auto params = with_password();
    ProbeRun unasked("mysql", params);
    EXPECT_FALSE(unasked.connect().say(greeting).say(packet_of(2, "\1\4")).sent().ends_with(packet_of(3, "\2")));
    params["get_server_public_key"] = true;
    ProbeRun run("mysql", params);
    run.connect().say(greeting);
    EXPECT_TRUE(run.say(packet_of(2, "\1\4")).sent().ends_with(packet_of(3, "\2")));
    const auto before = run.sent().size();
    const auto secret = run.say(packet_of(4, "\1" + public_key)).sent().substr(before + 4);
    const std::unique_ptr<EVP_PKEY_CTX, Freer<EVP_PKEY_CTX_free>> context(EVP_PKEY_CTX_new(key.get(), nullptr));
    EVP_PKEY_decrypt_init(context.get());
    EVP_PKEY_CTX_set_rsa_padding(context.get(), RSA_PKCS1_OAEP_PADDING);
    std::string plain(128, '\0');
    auto size = plain.size();
    ASSERT_EQ(EVP_PKEY_decrypt(context.get(), reinterpret_cast<unsigned char*>(plain.data()), &size,
                               reinterpret_cast<const unsigned char*>(secret.data()), secret.size()),
              1);
    EXPECT_EQ(digests::masked(plain.substr(0, size), scramble), "pencil\0"s);
    EXPECT_EQ(run.say(packet_of(6, "\1\4")).result(), "failed: expected 'ok', got 'packet 1'");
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

TEST(Database, TheProxyHeaderOnlyAddsToTheIdentity) {
    CheckSpec plain, with_header;
    with_header.proxy_protocol = model::ProxyProtocol::v1;
    EXPECT_FALSE(same_check(plain, with_header));
    EXPECT_EQ(wire::encode_spec(with_header).size(), wire::encode_spec(plain).size() + 2);
}

}  // namespace
}  // namespace lvs::checkers
