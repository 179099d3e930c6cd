// SPDX-License-Identifier: GPL-2.0-or-later
//
// ldirectord.cf, the output of ipvsadm -S, and how the formats are told apart.
#include <filesystem>
#include <fstream>

#include "lvsd/tools/import/text.hpp"
#include "tests/unit/tools/import/world.hpp"

namespace lvs::import_from {
namespace {

using namespace std::chrono_literals;
using test::complaints;
using test::config_of;
using test::import;
using testing::HasSubstr;

TEST(ImportFormats, AreRecognised) {
    EXPECT_EQ(recognise("# x\n\nchecktimeout=3\n"), Format::ldirectord);
    EXPECT_EQ(recognise("virtual = 192.0.2.1:80\n"), Format::ldirectord);
    EXPECT_EQ(recognise("-A -t 192.0.2.1:80 -s rr\n"), Format::ipvsadm);
    EXPECT_EQ(recognise("! x\nglobal_defs {\n"), Format::keepalived);
    EXPECT_EQ(recognise("$A=3\n"), Format::keepalived);
    EXPECT_EQ(recognise(""), Format::keepalived);
}

TEST(ImportLdirectord, ChecksAndServers) {
    const auto config =
        config_of(import("checktimeout=3\nquiescent=no\nvirtual=192.0.2.10:443\n\treal=10.0.0.1:443 gate "
                         "5\n\treal=10.0.0.2->10.0.0.3:443 gate\n"
                         "\trequest=\"x.html\"\n\treceive=\"ok\"\n\tnegotiatetimeout=9\n\tfailurecount=2\nvirtual=192."
                         "0.2.11:21\n\treal=10.0.0.4:21 masq\n",
                         Format::ldirectord));
    ASSERT_EQ(config.services.size(), 2U);
    const auto& web = config.services[0];
    EXPECT_EQ(web.on_failure, model::OnFailure::remove);
    EXPECT_EQ(web.forward, model::Forward::dr);
    ASSERT_EQ(web.servers.size(), 3U);
    EXPECT_EQ(web.servers[0].weight.value(), 5);
    const auto& check = web.servers[2].checks.at(0);
    EXPECT_EQ(check.kind, "https");
    EXPECT_EQ(check.timeout, 9s);
    EXPECT_EQ(check.interval, 10s);
    EXPECT_EQ(check.fall, 2U);
    EXPECT_EQ(*param<std::string>(check.params, "path"), "/x.html");
    EXPECT_EQ(config.services[1].servers.at(0).checks.at(0).kind, "tcp");
}

TEST(ImportLdirectord, KeysForIpv6) {
    const auto imported = import(
        "virtual6=7\n\treal6=[2001:db8::1]:80 gate\n\tfallback6=[2001:db8::9]:80 gate\n"
        "\tchecktype=ping\n\tpersistent=60\n",
        Format::ldirectord);
    const auto service = config_of(imported).services.at(0);
    EXPECT_EQ(service.family, Family::ipv6);
    EXPECT_EQ(service.persistence_prefix, 128);
    EXPECT_EQ(to_string(service.servers.at(0).address.address), "2001:db8::1");
    EXPECT_TRUE(service.sorry_server.has_value());
}

TEST(ImportLdirectord, WhatItLeavesOut) {
    EXPECT_THAT(complaints(import("virtual=www:80\n\treal=10.0.0.1:80 gate\n", Format::ldirectord)),
                HasSubstr("`virtual www:80` is left out"));
    EXPECT_THAT(complaints(import("virtual=192.0.2.1:80\n\treal=web1:80 gate\n\tfallback=x\n", Format::ldirectord)),
                HasSubstr("`real web1:80 gate` is left out"));
    EXPECT_THAT(complaints(import("what=3\n", Format::ldirectord)), HasSubstr("`what 3` is left out"));
}

TEST(ImportLdirectord, DefaultsOfTheProgram) {
    const auto config = config_of(import(
        "negotiatetimeout=20\ncleanstop=no\nvirtual=192.0.2.1:25\n\treal=10.0.0.1:26 gate # comment\n\tchecktimeout=4\n"
        "\tcheckinterval=1\nvirtual=192.0.2.1:8000\n\treal=10.0.0.1 masq\n\tfallback=10.0.0.9\n",
        Format::ldirectord));
    EXPECT_EQ(config.global.on_stop, model::OnStop::keep);
    const auto& smtp = config.services.at(0);
    EXPECT_EQ(smtp.scheduler, "wrr");
    EXPECT_EQ(smtp.on_failure, model::OnFailure::remove);
    const auto& check = smtp.servers.at(0).checks.at(0);
    EXPECT_EQ(check.port, 26);
    EXPECT_EQ(check.timeout, 4s);
    EXPECT_EQ(check.interval, 10s);  // a service has an interval of its own only with fork=yes
    EXPECT_TRUE(config.services.at(1).servers.at(0).checks.empty());
    EXPECT_EQ(config.services.at(1).sorry_server->forward, model::Forward::dr);
}

// Every setting of ldirectord(8) changes the result, with a wrong value as well.
TEST(ImportLdirectord, NoSettingVanishes) {
    const std::string service = "virtual=192.0.2.1:25\n\treal=10.0.0.1:25 gate\n";
    const auto plain = import(service, Format::ldirectord).toml;
    for (const auto& key : split_command("autoreload callback checkcommand checkcount checkinterval checkport "
                                         "checktimeout checktype cleanstop comment "
                                         "database emailalert emailalertfreq emailalertfrom emailalertstatus execute "
                                         "failurecount fallback fallback6 "
                                         "fallbackcommand fork httpmethod load logfile login maintenancedir "
                                         "monitorfile negotiatetimeout netmask ops "
                                         "passwd persistent protocol quiescent readdquiescent real receive request "
                                         "schedflags scheduler secret service "
                                         "servicename smtp supervised virtualhost"))
        for (const auto* value : {"=7\n", "=wrong\n"}) {
            EXPECT_NE(import(service + key + value, Format::ldirectord).toml, plain) << key << value;
            EXPECT_NE(import(service + "\t" + key + value, Format::ldirectord).toml, plain)
                << "indented " << key << value;
        }
    EXPECT_THAT(complaints(import(service + "\treal=10.0.0.2 gates 5 more\n", Format::ldirectord)),
                HasSubstr("`gates more` of"));
}

TEST(ImportIpvsadm, AWrongOptionTakesItsLine) {
    for (const std::string line :
         {"-A -t 192.0.2.2:80 -p 0", "-A -t 192.0.2.2:80 -p 5 -M 255.0.255.0", "-A -t 192.0.2.2:80 -w 3",
          "-a -t 192.0.2.1:80 -r 10.0.0.1 -w many", "-a -t 192.0.2.1:80 -r 10.0.0.1 -w 70000",
          "-a -t 192.0.2.1:80 -r 10.0.0.1 -x -1", "-a -t 192.0.2.1:80 -r 10.0.0.1 -i --tun-type sit"})
        EXPECT_THAT(complaints(import("-A -t 192.0.2.1:80\n" + line, Format::ipvsadm)),
                    HasSubstr("`" + line + "` is left out"));
}

TEST(ImportIpvsadm, WhatItLeavesOut) {
    EXPECT_THAT(complaints(import("-A -t www:80\n-a -t www:80 -r 10.0.0.1:80\n-D -t x\n", Format::ipvsadm)),
                HasSubstr("keepalived.conf:1: `-A -t www:80` is left out"));
    EXPECT_THAT(complaints(import("-A -t 192.0.2.1:80 -s rr\n", Format::ipvsadm)), HasSubstr("no checks"));
}

TEST(ImportText, ReadsTheWholeFile) {
    const auto folder = std::filesystem::temp_directory_path() / ("lvsd-import-" + std::to_string(::getpid()));
    std::filesystem::create_directories(folder / "d");
    std::ofstream(folder / "main") << "include d/*.conf\n";
    std::ofstream(folder / "d/1.conf") << test::instance("");
    const auto imported = import_files({folder / "main"}, checkers::kinds(), "x");
    ASSERT_TRUE(imported.has_value());
    EXPECT_EQ(config_of(*imported).routers.size(), 1U);
    EXPECT_FALSE(import_files({folder / "none"}, checkers::kinds(), "x").has_value());
    EXPECT_FALSE(import_files({folder}, checkers::kinds(), "x").has_value());
    std::filesystem::remove_all(folder);
}

TEST(ImportText, WordsForAShell) {
    EXPECT_EQ(split_command("a 'b c' \"d \\\" e\"f g\\ h ''"), (Words{"a", "b c", "d \" ef", "g h", ""}));
    for (const Words& words : {Words{"a'b", "$x", ""}, Words{"/bin/x", "a b", "\"", "\\"}})
        EXPECT_EQ(split_command(shell_command(words)), words);
    EXPECT_EQ(parse_seconds("2.05"), 2050ms);
    EXPECT_EQ(parse_seconds("x"), std::nullopt);
    EXPECT_EQ(parse_mask("255.255.240.0"), 20);
    EXPECT_EQ(parse_mask("255.0.255.0"), std::nullopt);
    EXPECT_EQ(as_utf8("a\xff\xc3\xbc\xc3"), "a?\xc3\xbc?");
}

}  // namespace
}  // namespace lvs::import_from
