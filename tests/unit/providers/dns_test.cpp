// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/dns.hpp"

#include "tests/unit/providers/servers.hpp"

namespace lvs::providers::dns {
namespace {

using State = Response::Status;

Response addresses(std::initializer_list<const char*> texts, std::uint32_t ttl = 10) {
    Response response{.status = State::exists, .ttl = ttl};
    for (const auto* text : texts)
        response.records.push_back({.address = {IpAddress::parse(text).value()}});
    return response;
}

Response services(std::initializer_list<const char*> targets) {
    Response response{.status = State::exists, .ttl = 20};
    for (const auto* target : targets)
        response.records.push_back({.address = {{}, 80}, .priority = 1, .weight = 0, .host = target});
    return response;
}

// Runs a lookup to its end. A question that `zone` lacks fails.
Step resolve(Name& name, Responses zone, std::string_view hosts = "") {
    Responses responses;
    while (true) {
        auto step = name.advance(parse_hosts(hosts), responses);
        if (step.questions.empty()) return step;
        for (const auto& question : step.questions)
            responses[question] = zone[question];
    }
}

const Question kByUdp{.name = "web"};
const Question kByTcp{.name = "web", .by_tcp = true};

TEST(Dns, TakesOnlyTheLinesOfHostsThatHaveTheName) {
    const auto* hosts = "# 10.0.0.1 web\n10.0.0.2 other # web\n10.0.0.3 web1 pool\n \t10.0.0.4\tWeb pool\r\nx web\n\n";
    Name web({.name = "WEB."});
    Name pool({.name = "pool"});
    EXPECT_EQ(text_of(resolve(web, {}, hosts).listing), "10.0.0.4:0");
    EXPECT_EQ(text_of(resolve(pool, {}, hosts).listing), "10.0.0.3:0, 10.0.0.4:0");
}

TEST(Dns, OnlyANameServerCanSayThatThereIsNoServer) {
    Name name({.name = "web"});
    const Responses no_name{{kByUdp, {.status = State::no_name}}};
    EXPECT_EQ(text_of(resolve(name, no_name).listing), "empty; the name does not exist");
    EXPECT_EQ(text_of(resolve(name, no_name, "::1 web").listing), "empty; it has no IPv4 address");
    EXPECT_EQ(text_of(resolve(name, {{kByUdp, addresses({})}}).listing), "empty; it has no IPv4 address");
    EXPECT_EQ(text_of(resolve(name, {}).listing), "no answer; no name server gave a response");
    EXPECT_EQ(text_of(resolve(name, {}, "::1 web").listing), "no answer; no name server gave a response");
}

TEST(Dns, ThePauseIsTheTtlWithinLimits) {
    Name name({.name = "web"});
    EXPECT_EQ(resolve(name, {{kByUdp, addresses({"10.0.0.1"}, 0)}}).pause, 2s);
    EXPECT_EQ(resolve(name, {{kByUdp, addresses({"10.0.0.1"}, 17)}}).pause, 17s);
    EXPECT_EQ(resolve(name, {{kByUdp, addresses({"10.0.0.1"}, 600)}}).pause, 30s);
    EXPECT_EQ(resolve(name, {{kByUdp, {.status = State::no_name}}}).pause, 5s);
    EXPECT_EQ(resolve(name, {}).pause, 5s);
}

TEST(Dns, AShortResponseByUdpDoesNotReplaceOneByTcp) {
    Name name({.name = "web"});
    const Responses only_udp{{kByUdp, addresses({"10.0.0.1", "10.0.0.2"})}};
    auto both = only_udp;
    both[kByTcp] = addresses({"10.0.0.3", "10.0.0.2", "10.0.0.1"});

    EXPECT_EQ(text_of(resolve(name, only_udp).listing), "10.0.0.1:0, 10.0.0.2:0");
    EXPECT_EQ(text_of(resolve(name, both).listing), "10.0.0.1:0, 10.0.0.2:0, 10.0.0.3:0");
    EXPECT_FALSE(resolve(name, {}).listing.servers);
    EXPECT_EQ(text_of(resolve(name, only_udp).listing), "no answer; the name server no longer answers by TCP");

    name.accept_udp();
    EXPECT_EQ(text_of(resolve(name, only_udp).listing), "10.0.0.1:0, 10.0.0.2:0");
}

TEST(Dns, ATargetThatFailsIsNamedWhileTheRestFollows) {
    Name name({.name = "web", .is_srv = true});
    Responses zone{{{.name = "web", .type = RecordType::srv}, services({"a", "b", ""})}};
    EXPECT_EQ(text_of(resolve(name, zone).listing), "empty; no name server gave a response for the target b");

    zone[{.name = "a."}] = addresses({"10.0.0.1"});
    zone[{.name = "b."}] = addresses({"10.0.0.2"}, 3);
    EXPECT_EQ(resolve(name, zone).pause, 3s);

    zone.erase({.name = "a."});
    zone[{.name = "b."}] = addresses({"10.0.0.3"});
    const auto listing = resolve(name, zone).listing;
    EXPECT_EQ(text_of(listing),
              "10.0.0.3:80 priority=1 weight=0 host=b; no name server gave a response for the target a");
    EXPECT_EQ(listing.unresolved_hosts, std::vector<std::string>{"a"});

    zone[{.name = "a."}] = {.status = State::no_name};
    EXPECT_EQ(text_of(resolve(name, zone).listing), "10.0.0.3:80 priority=1 weight=0 host=b");
}

TEST(Dns, TheAdditionalSectionSavesTheLookupOfATarget) {
    Name name({.name = "web", .is_srv = true});
    auto response = services({"a"});
    response.additional = parse_hosts("10.0.0.1 a\n::1 a\n10.0.0.2 other");

    const auto step = name.advance({}, {{{.name = "web", .type = RecordType::srv}, response}});
    EXPECT_EQ(text_of(step.listing), "10.0.0.1:80 priority=1 weight=0 host=a");
}

}  // namespace
}  // namespace lvs::providers::dns
