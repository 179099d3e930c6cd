// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/late_binding.hpp"

#include <gtest/gtest.h>
#include <linux/genetlink.h>

#include <cstring>

#include "ipvs/kmod/uapi/lvsd_ipvs.h"
#include "tests/unit/proxy/rig.hpp"

namespace lvs::proxy {
namespace {

TEST(LateDefault, TakesOtherNamesAndNone) {
    using namespace std::string_literals;
    const auto named = *parse_endpoint("10.0.0.1:443"), rest = *parse_endpoint("10.0.0.2:443");
    auto config = config_with(
        Mode::tls, {{.match = {.hosts = {"a.org"}}, .servers = {{named}}}, {.match = {}, .servers = {{rest}}}});
    const auto body = "\x03\x03"s + std::string(32, 'r') + "\x00\x00\x02\x13\x01\x01\x00"s;
    const auto with_name =
        "\x16\x03\x01\x00\x3d\x01\x00\x00\x39"s + body + "\x00\x0e\x00\x00\x00\x0a\x00\x08\x00\x00\x05"s;
    const auto without = "\x16\x03\x01\x00\x2f\x01\x00\x00\x2b"s + body + "\x00\x00"s;
    for (const auto& [hello, server] :
         {std::pair(with_name + "a.org", named), {with_name + "b.org", rest}, {without, rest}}) {
        BindRequest bind_request;
        bind_request.bytes = hello;
        EXPECT_EQ(LateBinder().decide(*map_memory(), Time{}, config, bind_request).value().server, server);
    }
}

struct LateChoice : testing::Test {
    static ServiceConfig config_of(const Endpoint& one, const Endpoint& two) {
        TestRoute sticky{.match = {.paths = {"/shop/"}}, .servers = {{one}}};
        sticky.action = model::ToPool{.sticky_cookie = "server"};
        return config_with(Mode::http, {{.match = {.paths = {"/"}}, .servers = {{one}, {two}}}, sticky});
    }
    // "more", "mine" or the server.
    std::string verdict(std::string_view bytes, std::vector<Endpoint> failed = {}) {
        BindRequest bind_request;
        bind_request.serial = ++serial_;
        bind_request.failed = std::move(failed);
        bind_request.bytes = bytes;
        const auto out = binder_.decide(*map_memory(), now_, config_, bind_request);
        return !out ? "more" : out->server ? to_string(*out->server) : "mine";
    }
    bool is_used(const Endpoint& server) {
        return verdict(kGet) == to_string(server) || verdict(kGet) == to_string(server);
    }

    static constexpr std::string_view kGet = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
    Endpoint one_ = *parse_endpoint("10.0.0.1:80"), two_ = *parse_endpoint("10.0.0.2:80");
    ServiceConfig config_ = config_of(one_, two_);
    LateBinder binder_;
    std::uint32_t serial_ = 0;
    Time now_{std::chrono::hours(1)};
};

TEST_F(LateChoice, waits_for_the_whole_head_and_keeps_all_that_needs_more_than_a_choice) {
    EXPECT_EQ(verdict(kGet.substr(0, kGet.size() - 1)), "more");
    EXPECT_EQ(verdict(kGet), "10.0.0.1:80");
    EXPECT_EQ(verdict("GET /shop/ HTTP/1.1\r\nHost: a\r\n\r\n"), "mine");
    EXPECT_EQ(verdict("GET / HTTP/1.1\r\n\r\n"), "mine") << "no host";
    EXPECT_EQ(verdict("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), "mine");
}

TEST_F(LateChoice, a_second_question_about_a_connection_chooses_nothing) {
    for (const auto* server : {"10.0.0.1:80", "10.0.0.2:80"}) {
        EXPECT_EQ(verdict(kGet), server);
        --serial_;
        EXPECT_EQ(verdict(kGet), server);
    }
}

TEST_F(LateChoice, takes_another_server_after_a_refusal) {
    EXPECT_EQ(verdict(kGet, {one_}), "10.0.0.2:80");
    EXPECT_EQ(verdict(kGet, {one_, two_}), "mine");
    EXPECT_TRUE(is_used(one_));
}

TEST(LateMessages, a_verdict_names_the_connection_of_its_question) {
    struct {
        nlmsghdr head;
        genlmsghdr generic;
        nlattr first;
        lvsd_ipvs_question body;
        nlattr second;
        char data[4];
    } in{};
    in.head.nlmsg_type = 33;
    in.generic.cmd = LVSD_IPVS_CMD_LATE_QUESTION;
    in.body.serial = 7;
    in.body.af = 2;
    in.body.n_failed = 1;
    std::memcpy(&in.body.client, "\xc0\0\2\1\0\0\0\0\0\0\0\0\0\0\0\0\4\0", 18);
    in.body.failed[0].reason = LVSD_IPVS_REASON_UNANSWERED;
    in.second = {.nla_len = 7, .nla_type = LVSD_IPVS_ATTR_DATA};
    std::memcpy(in.data, "GET", 4);
    const std::string_view message(reinterpret_cast<const char*>(&in), sizeof in);
    const auto bind_request = read_bind_request(message);
    ASSERT_TRUE(bind_request);
    EXPECT_EQ(to_string(bind_request->client), "192.0.2.1:1024");
    EXPECT_EQ(bind_request->bytes, "GET");
    EXPECT_EQ(bind_request->failed.size(), 1U);
    EXPECT_FALSE(read_bind_request(message.substr(0, message.size() - 2)));

    const auto answer = verdict_message(*bind_request, std::nullopt);
    lvsd_ipvs_verdict out{};
    std::memcpy(&out, answer.data() + answer.size() - sizeof out, sizeof out);
    EXPECT_EQ(out.serial, 7U);
    EXPECT_EQ(std::memcmp(&out.client, &in.body.client, sizeof out.client), 0);
    EXPECT_EQ(out.server.port, 0);
}

}  // namespace
}  // namespace lvs::proxy
