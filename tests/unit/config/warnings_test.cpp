// SPDX-License-Identifier: GPL-2.0-or-later
//
// Files that are valid and cannot work, words of other programs, and that one mistake makes one message.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <regex>

#include "checkers/checkers.hpp"
#include "lvsd/config/value.hpp"
#include "tests/unit/config/kinds.hpp"

namespace lvs::config {
namespace {

using test::errors_of;
using testing::HasSubstr;

std::string warnings_of(std::string_view text) {
    const auto loaded = parse(text, "f", checkers::kinds());
    std::string out;
    for (const auto& each : loaded.diagnostics)
        ADD_FAILURE() << to_string(each);
    for (const auto& warning : loaded.warnings)
        out += to_string(warning).substr(2) + "\n";
    return out;
}

std::string of_service(std::string_view keys) {
    return warnings_of("[virtual_service.s]\naddress = '192.0.2.1:53'\n" + std::string(keys) + "\n");
}

std::string of_address(std::string_view address) {
    return warnings_of("[virtual_router.r]\ninterface = 'eth0'\nvrid = 1\naddresses = ['" + std::string(address) +
                       "']\n");
}

TEST(Warnings, AServiceWithoutServers) {
    const auto text =
        "1:1: [virtual_service.s] has no servers, so its clients get no response; add `servers`, or "
        "`networks` for those of `lvsctl server`\n";
    EXPECT_EQ(of_service(""), text);
    EXPECT_EQ(of_service("servers = []"), text);
    EXPECT_EQ(of_service("sorry_server = '10.0.0.1'"), "");
    EXPECT_EQ(of_service("servers = ['10.0.0.1']"), "");
    EXPECT_EQ(of_service("routes = [{ servers = ['10.0.0.1'] }]"), "");
}

TEST(Warnings, PlainHttpToPort443) {
    const std::string site = "[virtual_service.s]\naddress = '192.0.2.1:443'\ncertificates = ['/a.pem']\n";
    for (const auto* keys : {"servers = ['web']", "routes = [{ servers = ['10.0.0.1:80', '10.0.0.2:443'] }]"})
        EXPECT_THAT(warnings_of(site + keys), HasSubstr("get plain HTTP on port 443")) << keys;
    for (const auto* keys : {"servers = ['web:80']", "servers = ['web']\nserver_tls = true",
                             "routes = [{ servers = ['web'], server_tls = false }]"})
        EXPECT_EQ(warnings_of(site + keys), "") << keys;
    EXPECT_EQ(of_service("routes = [{ sni = '*', servers = ['web:443'] }]"), "");
}

TEST(Warnings, AddressesThatNoHostHas) {
    EXPECT_THAT(of_address("192.0.2.0/24"), HasSubstr("4:14: 192.0.2.0/24 is the first address of this network"));
    EXPECT_THAT(of_address("192.0.2.255/24"), HasSubstr("192.0.2.255/24 is the broadcast address of this network"));
    for (const auto* good : {"192.0.2.1/24", "192.0.3.0/23", "192.0.2.0/31", "192.0.2.0/32", "2001:db8::/64"})
        EXPECT_EQ(of_address(good), "") << good;
}

TEST(Warnings, AWeightWithoutPreemption) {
    const auto with = [](const std::string& keys) {
        return warnings_of("[virtual_router.r]\ninterface = 'eth0'\nvrid = 1\naddresses = ['192.0.2.1/24']\n" + keys +
                           "\n[tracker.t]\ninterface = 'eth1'\n");
    };
    for (const std::string weight : {"-60", "20"})
        EXPECT_THAT(with("track = ['t weight " + weight + "']\npreempt = false"),
                    HasSubstr("5:10: the `weight` of tracker \"t\" only changes the priority"));
    EXPECT_EQ(with("track = ['t']\npreempt = false"), "");
    EXPECT_EQ(with("track = ['t weight -60']"), "");
}

TEST(Warnings, OnePacketWithNat) {
    const std::string_view udp = "protocol = 'udp'\none_packet = true\nservers = ['10.0.0.1']\n";
    EXPECT_THAT(of_service(std::string(udp) + "forward = 'nat'"),
                HasSubstr("4:14: with `one_packet` and NAT, IPVS forgets the client"));
    EXPECT_EQ(of_service(std::string(udp) + "forward = 'dr'"), "");
    EXPECT_EQ(of_service(std::string(udp) + "forward = 'fullnat'"), "");
    EXPECT_EQ(of_service(std::string(udp) + "forward = 'nat'\npersistence = '5m'\npersistence_engine = 'sip'"), "");
}

TEST(Warnings, AskingUdpForATcpService) {
    const std::string servers = "servers = ['10.0.0.1']\n";
    const auto* text = "asks by UDP, but clients of this service use TCP";
    EXPECT_THAT(of_service(servers + "check = { kind = 'udp', send = 'x' }"), HasSubstr(text));
    EXPECT_THAT(of_service(servers + "check = { kind = 'dns', name = 'example.org', protocol = 'udp' }"),
                HasSubstr(text));
    EXPECT_EQ(of_service(servers + "check = { kind = 'dns', name = 'example.org' }"), "") << "follows the service";
    EXPECT_EQ(of_service(servers + "checks = ['tcp', { kind = 'udp', send = 'x' }]"), "");
    EXPECT_EQ(of_service(servers + "check = { kind = 'udp', send = 'x', port = 9 }"), "") << "a port of its own";
    EXPECT_EQ(of_service(servers + "protocol = 'udp'\ncheck = { kind = 'udp', send = 'x' }"), "");
    EXPECT_EQ(of_service(servers + "protocol = 'udp'\ncheck = 'tcp'"), "");
}

// ---- one mistake, one message -----------------------------------------------------------------------------------

std::string with_services(std::string_view defaults) {
    std::string out(defaults);
    for (const auto* name : {"a", "b", "c"})
        out += std::string("\n[virtual_service.") + name + "]\nfwmark = " + std::to_string(name[0]) +
               "\nservers = ['10.0.0.1']\n";
    return out;
}

TEST(Mistakes, InDefaultsAreToldOnce) {
    EXPECT_THAT(
        errors_of(with_services("[service_defaults]\nschedular = 'rr'")),
        testing::StartsWith("2:1: [service_defaults] has an unknown key `schedular`, did you mean `scheduler`?\n"));
    for (const auto* defaults :
         {"[service_defaults]\nschedular = 'rr'", "[service_defaults]\nscheduler = 'rrr'",
          "[service_defaults]\nabc = 1", "[service_defaults]\ncheck = { kind = 'http', port = 80, pth = '/' }",
          "[service_defaults]\ncheck = 'htpp'", "[service_defaults]\nupper_threshold = -1"}) {
        const auto errors = errors_of(with_services(defaults));
        EXPECT_EQ(std::ranges::count(errors, '\n'), 1) << errors;
    }
}

TEST(Mistakes, OfOneListAreToldEach) {
    EXPECT_EQ(std::ranges::count(errors_of("[sync_group.g]\nrouters = ['a', 'b']\n"), '\n'), 2);
}

// ---- words of other programs ------------------------------------------------------------------------------------

TEST(OtherWords, AreAnsweredWithOurs) {
    EXPECT_EQ(
        errors_of("[virtual_service.s]\nfwmark = 1\nlb_algo = 'rr'\n"),
        "3:1: [virtual_service.s] has an unknown key `lb_algo`; `lb_algo` of other programs is `scheduler` here\n");
    EXPECT_THAT(errors_of("[virtual_router.r]\nvirtual_router_id = 1\n"), HasSubstr("is `vrid` here"));
    EXPECT_EQ(
        errors_of("[vrrp_instance.r]\n"),
        "1:2: unknown section or key \"vrrp_instance\"; `vrrp_instance` of other programs is [virtual_router.NAME] "
        "here\n");
    for (const auto& [theirs, ours] : std::initializer_list<std::pair<const char*, const char*>>{{"masq", "nat"},
                                                                                                 {"NAT", "nat"},
                                                                                                 {"DR", "dr"},
                                                                                                 {"gate", "dr"},
                                                                                                 {"TUN", "tun"},
                                                                                                 {"SNAT", "fullnat"},
                                                                                                 {"snat", "fullnat"}})
        EXPECT_THAT(errors_of(std::string("[virtual_service.s]\nfwmark = 1\nforward = '") + theirs + "'\n"),
                    HasSubstr(std::string("did you mean \"") + ours + "\"?"));
    const std::string service = "[virtual_service.s]\nfwmark = 1\n";
    EXPECT_THAT(errors_of(service + "scheduler = 'leastconn'"), HasSubstr("mean \"wlc\""));
    EXPECT_THAT(parse(service + "check.kind = 'pgsql'", "f", checkers::kinds()).diagnostics.at(0).message,
                HasSubstr("mean \"postgres\""));
}

TEST(OtherWords, OfHaproxyAreKnownInEachSpelling) {
    for (const auto& [theirs, ours] : std::initializer_list<std::pair<const char*, const char*>>{
             {"maxconn", "`upper_threshold` of a server, or `max_connections` of a service"},
             {"balance", "`scheduler`"},
             {"send-proxy", "`proxy_protocol` of a service"},
             {"'timeout server'", "`timeout` for HTTP, and `stream_timeout` for TCP"},
             {"timeout_connect", "`connect_timeout`"},
             {"'option httpchk'", "`check = { kind = \"http\" }`"}})
        EXPECT_THAT(errors_of(std::string("[virtual_service.s]\nfwmark = 1\n") + theirs + " = 1\n"),
                    testing::EndsWith(std::string("of other programs is ") + ours + " here\n"));
    EXPECT_THAT(errors_of("[virtual_service.s]\nfwmark = 1\nservers = [{ address = '10.0.0.1', backup = true }]\n"),
                HasSubstr("is `tier = 1` of a server here"));
    EXPECT_THAT(errors_of("[frontend.web]\n"), HasSubstr("is [virtual_service.NAME] here"));
}

// A hint that ends with "of a route" or the like names a key of that section.
bool has_key(std::string_view hint, const std::string& name, const std::string& choice) {
    const std::string_view wanted = hint.ends_with(" of a route") && !hint.contains(", or ") ? "http_route"
                                    : hint.ends_with(" of a server")                         ? "server"
                                    : hint.ends_with(" of a service")                        ? "virtual_service.NAME"
                                    : hint.ends_with(" of the check")                        ? "check"
                                                                                             : "";
    if (name == "check") return std::ranges::count(checkers::kinds(), choice, &KindSpec::kind) == 1;
    for (const auto& kind : checkers::kinds())
        if (wanted == "check" && std::ranges::count(kind.keys, name, &KeySpec::key) != 0) return true;
    for (const auto& section : sections())
        for (const auto& key : section.keys)
            if (key.key == name && (wanted.empty() || section.name == wanted) &&
                (choice.empty() || std::ranges::count(key.choices, choice) == 1))
                return true;
    return false;
}

TEST(OtherWords, LeadOnlyToKeysThatExist) {
    const std::regex part(R"re(\[([^\]]+)\]|`(\w+)[^`"]*(?:"([^"]+)")?[^`]*`)re");
    for (const auto& [theirs, ours] : foreign_words()) {
        const std::string hint(ours);
        EXPECT_THAT(translate(theirs), HasSubstr(hint)) << theirs;
        std::sregex_iterator each(hint.begin(), hint.end(), part);
        EXPECT_TRUE(each != std::sregex_iterator()) << hint;
        for (; each != std::sregex_iterator(); ++each)
            if ((*each)[1].matched)
                EXPECT_EQ(std::ranges::count(sections(), each->str(1), &Section::name), 1) << hint;
            else
                EXPECT_TRUE(has_key(hint, each->str(2), each->str(3))) << each->str() << " in " << hint;
    }
}

}  // namespace
}  // namespace lvs::config
