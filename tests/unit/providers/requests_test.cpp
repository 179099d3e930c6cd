// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/requests.hpp"

#include "tests/unit/providers/servers.hpp"

namespace lvs::providers {
namespace {

const model::ListId kWeb{.name = "web", .provider = "p"};
const model::ListId kMail{.name = "mail", .provider = "p"};
const Listing kOneServer{model::ListedServers{server("10.0.0.1:80")}};

class RequestsTest : public testing::Test {
protected:
    // Returns a text such as "providers, watch web 1, forget mail".
    std::string commands() {
        std::vector<std::string> texts;
        for (const auto& command : requests.take_commands()) {
            if (const auto* watch = std::get_if<wire::Watch>(&command))
                texts.push_back(fmt::format("watch {} {}", watch->id.name, watch->round));
            else if (const auto* forget = std::get_if<wire::Forget>(&command))
                texts.push_back("forget " + forget->id.name);
            else
                texts.emplace_back("providers");
        }
        return fmt::format("{}", fmt::join(texts, ", "));
    }

    // Sends the listing as the worker does. Returns false if lvsd would replace the worker.
    bool report(const wire::Watch& watch, const Listing& listing) {
        return std::ranges::all_of(wire::pieces_of(watch, listing), [this](const wire::Piece& piece) {
            const auto bytes = wire::Protocol::encode(wire::Report(piece));
            EXPECT_LE(bytes.size(), framing::kMaxReport);
            const auto decoded = wire::Protocol::decode_report(bytes);
            return decoded && requests.on_piece(std::get<wire::Piece>(*decoded));
        });
    }

    std::string answer() {
        const auto taken = requests.take_answer();
        return taken ? taken->id.name + ": " + text_of({taken->servers, taken->problem}) : "none";
    }

    Requests requests;
    Time now{};
};

TEST_F(RequestsTest, OnlyChangesReachTheWorker) {
    model::Provider provider;
    requests.configure(now, {provider}, {{.id = kWeb}, {.id = kMail}});
    EXPECT_EQ(commands(), "providers, watch web 0, watch mail 0");

    provider.networks.written = {"10.0.0.0/8"};
    requests.configure(now, {provider}, {{.id = kMail}, {.id = kWeb}});
    EXPECT_EQ(commands(), "");

    provider.path = "/other";
    requests.configure(now, {provider}, {{.id = kWeb, .round = 1}});
    EXPECT_EQ(commands(), "forget mail, providers, watch web 1");
}

TEST_F(RequestsTest, DropsAnswersThatNobodyWaitsFor) {
    requests.configure(now, {}, {{.id = kWeb}});
    EXPECT_TRUE(report({kWeb, 0}, kOneServer));
    requests.configure(now, {}, {{.id = kWeb, .round = 1}});
    EXPECT_TRUE(report({kWeb, 0}, kOneServer));
    EXPECT_TRUE(report({kMail, 1}, kOneServer));
    EXPECT_EQ(answer(), "none");

    EXPECT_TRUE(report({kWeb, 1}, kOneServer));
    EXPECT_EQ(answer(), "web: 10.0.0.1:80");
}

TEST_F(RequestsTest, AListThatDoesNotFollowEndsWithItsFirstServers) {
    requests.configure(now, {}, {{.id = kWeb, .follows = false}});
    EXPECT_TRUE(report({kWeb}, no_servers("not yet")));
    EXPECT_EQ(commands(), "watch web 0");
    EXPECT_TRUE(report({kWeb}, kOneServer));
    EXPECT_EQ(commands(), "forget web");

    EXPECT_TRUE(report({kWeb}, no_servers("gone")));
    requests.fail_all("the worker is lost");
    requests.on_new_worker();
    EXPECT_EQ(commands(), "providers");
    EXPECT_EQ(answer(), "web: 10.0.0.1:80");

    requests.configure(now, {}, {{.id = kWeb, .follows = true}});
    EXPECT_EQ(commands(), "watch web 0");
}

TEST_F(RequestsTest, EachRoundIsAnsweredInTime) {
    requests.configure(now, {}, {{.id = kWeb}});
    requests.configure(now + 1s, {}, {{.id = kWeb}, {.id = kMail}});
    EXPECT_LT(requests.deadline().value(), now + 10s);

    requests.advance(requests.deadline().value());
    EXPECT_EQ(answer(), "web: no answer; the source gave no answer in time");
    EXPECT_EQ(answer(), "none");

    EXPECT_TRUE(report({kMail}, kOneServer));
    requests.advance(requests.deadline().value());
    EXPECT_EQ(answer(), "mail: 10.0.0.1:80");
    EXPECT_FALSE(requests.deadline());

    requests.configure(now + 20s, {}, {{.id = kWeb, .round = 1}});
    requests.configure(now + 20s, {}, {});
    EXPECT_FALSE(requests.deadline());
}

TEST_F(RequestsTest, TheLargestListArrivesInPieces) {
    const model::ListId id{.name = "web", .family = Family::ipv6, .provider = "p"};
    requests.configure(now, {}, {{.id = id}});

    model::ListedServers servers(model::kMaxListedServers, server("[2001:db8::1]:1"));
    for (std::size_t i = 0; i < servers.size(); ++i) {
        servers[i].address.port = static_cast<std::uint16_t>(i + 1);
        servers[i].weight = 1;
        if (i < wire::kServersPerPiece) servers[i].host = std::string(253, 'a');
    }
    EXPECT_TRUE(report({id}, {servers}));
    EXPECT_TRUE(requests.take_answer().value().servers == servers);

    servers.push_back(server("[2001:db8::2]:1"));
    EXPECT_FALSE(report({id}, {servers}));
}

TEST_F(RequestsTest, RefusesListsThatAreNotTidy) {
    requests.configure(now, {}, {{.id = kWeb}});
    const std::vector<model::ListedServers> untidy{{server("10.0.0.2:80"), server("10.0.0.1:80")},
                                                   {server("10.0.0.1:80"), server("10.0.0.1:80")},
                                                   {server("[2001:db8::1]:80")},
                                                   {server("224.0.0.1:80")},
                                                   {server("10.0.0.1:0")},
                                                   {{.address = server("10.0.0.1:80").address, .host = "a\r\nb"}}};
    for (const auto& servers : untidy)
        EXPECT_FALSE(report({kWeb}, {servers})) << text_of({servers});

    EXPECT_FALSE(report({{.name = "a.host.name"}}, kOneServer));
    EXPECT_FALSE(report({kWeb}, no_answer("")));
    EXPECT_EQ(answer(), "none");
}

TEST_F(RequestsTest, RefusesPiecesOfTwoAnswersAndUnprintableProblems) {
    EXPECT_TRUE(requests.on_piece({.answer = {.id = kWeb, .servers = kOneServer.servers}, .is_last = false}));
    EXPECT_FALSE(report({kMail}, {model::ListedServers{}}));

    const wire::Report escape = wire::Piece{.answer = {.id = kWeb, .problem = "\x1b[2J"}};
    EXPECT_FALSE(wire::Protocol::decode_report(wire::Protocol::encode(escape)));
}

}  // namespace
}  // namespace lvs::providers
