// SPDX-License-Identifier: GPL-2.0-or-later
//
// Sets of ports: their errors, and the entries that each IPVS module gets for them.
#include <fmt/core.h>
#include <gmock/gmock.h>

#include "lvsd/balancing/engine/convert.hpp"
#include "lvsd/balancing/table/port_sets.hpp"
#include "tests/unit/director/rig.hpp"

namespace lvs::director {
namespace {

class PortSetTest : public testing::Test {
protected:
    static constexpr std::string_view kVoice = "'192.0.2.10:5060', '192.0.2.10:5060/udp', '192.0.2.10:10000-20000/udp'";
    static constexpr std::string_view kPersistent = "persistence = '5m'";

    static std::string file(std::string_view name, std::string_view addresses, std::string_view keys = "",
                            std::string_view server = "10.0.0.11") {
        return fmt::format("[virtual_service.{}]\naddresses = [{}]\nforward = 'nat'\nservers = ['{}']\n{}\n", name,
                           addresses, server, keys);
    }

    static std::string errors(const std::string& text) {
        std::string all;
        for (const auto& each : parsed(text).diagnostics)
            all += to_string(each) + "\n";
        return all;
    }

    // Returns a line for each entry of IPVS.
    std::vector<std::string> entries(const std::string& text) {
        EXPECT_EQ(errors(text), "");
        config_ = parsed(text).config.value();
        notes_ = resolve_full_nat(config_, facts_, {}, {}).notes;

        std::vector<std::string> lines;
        for (const auto& service : config_.services)
            for (const auto& match : engine::service_matches(service, engine::service_keys(service))) {
                const auto settings = engine::service_settings(service, match);
                auto& line = lines.emplace_back(
                    std::holds_alternative<ipvs::FwmarkKey>(match.key) ? "mark" : ipvs::to_string(match.key));
                if (settings.last_port != 0) line += fmt::format("-{}", settings.last_port);
                if (settings.sessions) line += ", sessions of " + ipvs::to_string(*settings.sessions);
                if ((settings.flags & ipvs::kServerFirst) != 0) line += ", server first";
            }
        return lines;
    }

    void use_stock_module() { facts_ = {.module = FullNatFacts::Module::stock, .abilities = {.has_nftables = true}}; }

    FullNatFacts facts_{.module = FullNatFacts::Module::ours, .has_port_sets = true};
    model::Config config_;
    std::vector<std::string> notes_;
};

TEST_F(PortSetTest, OurModuleTakesRangesAndSharesSessions) {
    EXPECT_THAT(entries(file("voice", kVoice, kPersistent)),
                testing::ElementsAre("TCP 192.0.2.10:5060, server first",
                                     "UDP 192.0.2.10:5060, sessions of TCP 192.0.2.10:5060, server first",
                                     "UDP 192.0.2.10:10000-20000, sessions of TCP 192.0.2.10:5060, server first"));
    EXPECT_THAT(port_marks_of(config_).sets, testing::IsEmpty());
}

TEST_F(PortSetTest, AServerKeepsItsAddressTowardsItsUpstreamServers) {
    const auto* sip = "'192.0.2.10:5060/udp'";
    EXPECT_THAT(entries(file("sip", sip)), testing::ElementsAre("UDP 192.0.2.10:5060, server first"));
    EXPECT_THAT(entries(file("sip", sip, "allow = ['0.0.0.0/0']")),
                testing::ElementsAre("UDP 192.0.2.10:5060, server first"));

    EXPECT_THAT(entries(file("sip", sip, "allow = ['10.0.0.0/8']")), testing::ElementsAre("UDP 192.0.2.10:5060"));
    EXPECT_THAT(entries(file("ntp", "'192.0.2.10:123/udp'")), testing::ElementsAre("UDP 192.0.2.10:123"));
    EXPECT_THAT(entries(file("ftp", "'192.0.2.10:30000-60000'")), testing::ElementsAre("TCP 192.0.2.10:30000-60000"));
}

TEST_F(PortSetTest, TheUsersOfAGroupShareSessions) {
    const auto text = "[server_group.web]\nservers = []\npersistence = '5m'\n" +
                      file("h2", "'192.0.2.10:443'", "groups = ['web']") +
                      file("h3", "'192.0.2.10:443/udp'", "groups = ['web']");
    EXPECT_THAT(entries(text),
                testing::ElementsAre("TCP 192.0.2.10:443, server first",
                                     "UDP 192.0.2.10:443, sessions of TCP 192.0.2.10:443, server first"));

    use_stock_module();
    EXPECT_THAT(entries(text), testing::ElementsAre("TCP 192.0.2.10:443", "UDP 192.0.2.10:443"));
    EXPECT_THAT(notes_, testing::ElementsAre(testing::HasSubstr("of h3: the users of its group share no sessions")));
}

TEST_F(PortSetTest, TheKernelsModuleMarksRangesAndWithPersistenceAllPorts) {
    use_stock_module();
    EXPECT_THAT(entries(file("voice", kVoice, kPersistent)),
                testing::ElementsAre("TCP 192.0.2.10:5060", "UDP 192.0.2.10:5060", "UDP 192.0.2.10:10000", "mark"));
    const auto with_sessions = port_marks_of(config_).sets;
    EXPECT_THAT(with_sessions, testing::ElementsAre(testing::Pair(testing::_, testing::SizeIs(3))));

    entries(file("other", "'192.0.2.11:80'") + file("renamed", kVoice));
    EXPECT_THAT(port_marks_of(config_).sets,
                testing::ElementsAre(testing::Pair(with_sessions.begin()->first, testing::SizeIs(1))));
}

TEST_F(PortSetTest, WithoutNftEachPortOfARangeHasAnEntry) {
    facts_ = {.module = FullNatFacts::Module::stock};
    EXPECT_THAT(entries(file("web", "'192.0.2.10:80-81'")),
                testing::ElementsAre("TCP 192.0.2.10:80", "TCP 192.0.2.10:81"));
}

TEST_F(PortSetTest, WithoutNftALargeRangeIsFailing) {
    Rig rig(file("voice", kVoice));
    const auto state_with = [&rig](const FullNatFacts& facts) {
        rig.host.full_nat = facts;
        rig.wait(std::chrono::seconds(5));
        return rig.director.status({}).services.at(0).state;
    };

    EXPECT_EQ(state_with(facts_), status::ServiceState::up);
    EXPECT_EQ(state_with({.module = FullNatFacts::Module::stock}), status::ServiceState::failing);
}

TEST_F(PortSetTest, TheFilterOfARemovedServiceDoesNotHoldForTheRangeThatHasItsPort) {
    Rig rig(file("private", "'192.0.2.10:8080'", "allow = ['10.0.0.0/8']"));
    rig.host.full_nat = {
        .module = FullNatFacts::Module::ours, .has_port_sets = true, .abilities = {.has_nftables = true}};
    rig.wait(std::chrono::seconds(5));
    ASSERT_THAT(rig.desired().kernel.value.client_filters, testing::SizeIs(1));

    (void)rig.apply(file("public", "'192.0.2.10:8000-9000'"));
    EXPECT_THAT(rig.desired().kernel.value.client_filters, testing::IsEmpty());
}

TEST_F(PortSetTest, ASupersededEntryHasNoFilter) {
    const auto* keys = "deny = ['203.0.113.1']";
    Rig rig(file("media", "'192.0.2.10:7000-7010'", keys));
    rig.host.full_nat = {
        .module = FullNatFacts::Module::ours, .has_port_sets = true, .abilities = {.has_nftables = true}};
    rig.wait(std::chrono::seconds(5));

    (void)rig.apply(file("media", "'192.0.2.10:7005-7010'", keys) + file("other", "'192.0.2.10:6990-7004'"));
    EXPECT_THAT(rig.desired().kernel.value.client_filters.at(0).matches, testing::SizeIs(1));
}

TEST_F(PortSetTest, FtpGetsNoMarkThatItsTransfersLack) {
    use_stock_module();
    EXPECT_THAT(entries(file("ftp", "'192.0.2.10:21', '192.0.2.10:990'", kPersistent)),
                testing::Not(testing::Contains("mark")));
    EXPECT_THAT(entries(file("ftp", "'192.0.2.10:21', '192.0.2.10:3000-3100'", kPersistent)),
                testing::Contains("mark"));
}

TEST_F(PortSetTest, TheServersOfAMarkStayIfTheSetGetsAnotherPort) {
    use_stock_module();
    entries(file("web", "'192.0.2.10:80', '192.0.2.11:80'", kPersistent));
    EXPECT_TRUE(config_.services.front().servers.front().follows_port);
}

TEST_F(PortSetTest, AServerThatOnlyOneUserOfAGroupHasGetsAWarning) {
    const auto text = "[server_group.web]\nservers = ['10.0.0.1']\npersistence = '5m'\n" +
                      file("h2", "'192.0.2.10:443'", "groups = ['web']") +
                      file("h3", "'192.0.2.10:443/udp'", "groups = ['web']", "10.0.0.12");
    EXPECT_THAT(to_string(parsed(text).warnings.at(0)),
                testing::HasSubstr("sessions use only servers that [virtual_service.h2] has, too"));
}

TEST_F(PortSetTest, NoTwoSetsGetOneMark) {
    use_stock_module();
    std::string text;
    for (int port = 1000; port < 3000; port += 10)
        text += file(fmt::format("s{}", port), fmt::format("'192.0.2.10:{}-{}'", port, port + 9));
    entries(text);

    const auto marks = port_marks_of(config_).sets;
    EXPECT_EQ(marks.size(), config_.services.size());
    for (const auto& [key, ports] : marks)
        EXPECT_EQ(key.mark & 0xc000U, 0U);
}

TEST_F(PortSetTest, EachFamilyHasItsOwnSessionsAndNeedsItsOwnServers) {
    const auto* addresses = "'192.0.2.10:443', '192.0.2.10:443/udp', '[2001:db8::10]:443', '[2001:db8::10]:443/udp'";
    const auto* both = "10.0.0.11', 'fd00::11";
    EXPECT_THAT(entries(file("web", addresses, kPersistent, both)),
                testing::ElementsAre("TCP 192.0.2.10:443, server first",
                                     "UDP 192.0.2.10:443, sessions of TCP 192.0.2.10:443, server first",
                                     "TCP [2001:db8::10]:443, server first",
                                     "UDP [2001:db8::10]:443, sessions of TCP [2001:db8::10]:443, server first"));

    EXPECT_THAT(errors(file("web", addresses)), testing::HasSubstr("has an IPv6 address, but no server is IPv6"));
    EXPECT_THAT(errors(file("web", addresses, "sorry_server = '10.0.0.9'", both)),
                testing::HasSubstr("`sorry_server` needs `addresses` of one IP version"));

    const auto translated =
        parsed("[virtual_service.web]\naddresses = ['192.0.2.10:80', '[2001:db8::10]:80']\nservers = ['10.0.0.11']");
    EXPECT_TRUE(translated.config.value().services.front().runs_on(model::Planes::proxy));
}

TEST_F(PortSetTest, AServerWithItsOwnPortSplitsARange) {
    EXPECT_THAT(entries(file("web", "'192.0.2.10:80-81'", "", "10.0.0.11:80")),
                testing::ElementsAre("TCP 192.0.2.10:80", "TCP 192.0.2.10:81"));
    EXPECT_THAT(errors(file("voice", kVoice, "", "10.0.0.11:80")),
                testing::HasSubstr("`addresses` has 10003 ports, but this service can have only 4096, because a server "
                                   "has a port of its own"));
}

TEST_F(PortSetTest, OverlappingSetsAreAnErrorThatNamesBoth) {
    const auto beside_voice = [](std::string_view ports) {
        return errors(file("voice", kVoice) + file("turn", fmt::format("'192.0.2.10:{}'", ports)));
    };

    EXPECT_THAT(
        beside_voice("20000-30000/udp"),
        testing::HasSubstr("udp 192.0.2.10:20000-30000 of [virtual_service.turn] overlaps udp 192.0.2.10:10000-20000 "
                           "of [virtual_service.voice] (line 1)"));
    for (const auto* overlapping : {"15000/udp", "9000-10000/udp", "1-65535/udp", "5000-6000"})
        EXPECT_THAT(beside_voice(overlapping), testing::HasSubstr("overlaps")) << overlapping;
    for (const auto* apart : {"20001-30000/udp", "5061-9999/udp", "10000-20000"})
        EXPECT_EQ(beside_voice(apart), "") << apart;
    for (const auto* invalid : {"80/icmp", "0-80", "80/"})
        EXPECT_THAT(beside_voice(invalid), testing::HasSubstr("expected an address with port")) << invalid;
}

}  // namespace
}  // namespace lvs::director
