// SPDX-License-Identifier: GPL-2.0-or-later
//
// Virtual servers of keepalived.conf.
#include "tests/unit/tools/import/world.hpp"

namespace lvs::import_from {
namespace {

using namespace std::chrono_literals;
using test::complaints;
using test::config_of;
using test::import;
using testing::HasSubstr;

std::string server(const std::string& settings) {
    return "virtual_server 192.0.2.10 80 {\nprotocol TCP\n" + settings + "\n}\n";
}
std::string checked(const std::string& check) {
    return server("real_server 10.0.0.1 80 {\n" + check + "\n}");
}
model::VirtualService service(const std::string& text) {
    return config_of(import(text)).services.at(0);
}
model::Check check(const std::string& text) {
    return service(checked(text)).servers.at(0).checks.at(0);
}

TEST(ImportService, Defaults) {
    const auto one = service("virtual_server 192.0.2.10 53 {\nreal_server 10.0.0.1 53 {\n}\n}\n");
    EXPECT_TRUE(one.has_only(model::Protocol::udp));
    EXPECT_EQ(one.scheduler, "wlc");
    EXPECT_EQ(one.forward, model::Forward::nat);
    EXPECT_EQ(one.on_failure, model::OnFailure::remove);
    EXPECT_TRUE(one.servers.at(0).checks.empty());
    EXPECT_THAT(import("virtual_server 192.0.2.10 53 {\nreal_server 10.0.0.1 53 {\n}\n}\n").toml,
                HasSubstr("keepalived takes UDP"));
}

TEST(ImportService, AMarkForIpv6HasAPrefixOfIpv6) {
    const auto marked = [](const std::string& more) {
        return service("virtual_server fwmark 1 {\npersistence_timeout 60\n" + more +
                       "real_server 2001:db8::1 {\n}\n}\n");
    };
    EXPECT_EQ(marked("").persistence_prefix, 128);
    EXPECT_EQ(marked("persistence_granularity 64\n").persistence_prefix, 64);
}

TEST(ImportService, ACheckKeepsThePortOfTheService) {
    const auto one = service(server("lb_kind DR\nreal_server 10.0.0.1 8080 {\nTCP_CHECK {\nconnect_port 80\n}\n}"));
    EXPECT_EQ(one.servers.at(0).checks.at(0).port.value_or(one.servers.at(0).address.port), 80);
}

TEST(ImportService, Settings) {
    const auto one = service(server(
        "lb_algo sh\nsh-port\nlb_kind DR\npersistence_timeout 60\npersistence_granularity 255.255.255.0\nquorum 0\n"
        "inhibit_on_failure\nsorry_server 10.0.0.9 80\nreal_server 10.0.0.1 8080 {\nweight 3\nuthreshold 9\nTCP_CHECK "
        "{\n}\n}"));
    EXPECT_EQ(one.scheduler, "sh");
    EXPECT_EQ(one.scheduler_flags, std::vector<std::string>{"sh-port"});
    EXPECT_EQ(one.persistence, 60s);
    EXPECT_EQ(one.persistence_prefix, 24);
    EXPECT_EQ(one.quorum, 1U);  // keepalived rejects 0
    EXPECT_EQ(one.on_failure, model::OnFailure::weight0);
    EXPECT_EQ(to_string(one.sorry_server->address), "10.0.0.9:80");
    const auto& real = one.servers.at(0);
    EXPECT_EQ(real.address.port, 80);  // direct routing keeps the port
    EXPECT_EQ(real.checks.at(0).port, 8080);
    EXPECT_EQ(real.weight.value(), 3);
    EXPECT_EQ(real.upper_threshold, 9U);
}

TEST(ImportService, GroupsAndMarks) {
    const auto config =
        config_of(import("virtual_server_group G {\n192.0.2.1-3 80\n192.0.2.8/31 443\nfwmark 7\n}\n"
                         "virtual_server group G {\nprotocol TCP\nreal_server 10.0.0.1 {\n}\n}\n"
                         "virtual_server fwmark 9 {\nlb_kind DR\nreal_server 10.0.0.1 {\n}\n}\n"));
    ASSERT_EQ(config.services.size(), 3U);
    EXPECT_EQ(config.services[0].ports.size(), 5U);
    EXPECT_TRUE(config.services[0].servers.at(0).follows_port);
    EXPECT_FALSE(config.services[0].check_ports);
    EXPECT_EQ(config.services[1].fwmark->value(), 7U);
    EXPECT_EQ(config.services[2].fwmark->value(), 9U);
}

TEST(ImportService, ValuesThatKeepalivedRejectsOrLowers) {
    const std::string real = "\nreal_server 10.0.0.1 80 {\nweight 5\n}";
    const auto off = import(server("persistence_timeout 0" + real));
    EXPECT_FALSE(config_of(off).services.at(0).persistence.has_value());
    EXPECT_THAT(off.toml, HasSubstr("keepalived ignores `persistence_timeout 0`"));
    EXPECT_EQ(complaints(off), "");
    EXPECT_EQ(service(server("quorum 3\nhysteresis 4" + real)).quorum_hysteresis, 2U);
    EXPECT_THAT(complaints(import(server("delay_loop 6s" + real))), HasSubstr("`delay_loop 6s` as 6 microseconds"));
    EXPECT_THAT(complaints(import(server("weight 70000" + real))), HasSubstr("the limit of lvsd is 65535"));
    EXPECT_THAT(complaints(import(server("persistence_granularity 24" + real))), HasSubstr("`24` of"));
}

TEST(ImportService, NotifyPrograms) {
    const auto config =
        config_of(import(server("quorum_up \"/bin/q up\"\nreal_server 10.0.0.1 80 {\nnotify_down \"/bin/page 1\"\n}")));
    EXPECT_EQ(config.services.at(0).notify.at(2),
              "case $LVSD_EVENT.$LVSD_TRANSITION in service-quorum.UP) /bin/q up;; esac; "
              "case $LVSD_EVENT.$LVSD_SERVER.$LVSD_TRANSITION in server-state.10.0.0.1:80.DOWN) /bin/page 1;; esac");
    EXPECT_EQ(config.notify.events, (std::vector<std::string>{"server-state", "service-quorum"}));
}

// ---- checks

TEST(ImportCheck, Times) {
    const auto tcp = check("TCP_CHECK {\n}");
    EXPECT_EQ(tcp.kind, "tcp");
    EXPECT_EQ(tcp.interval, 60s);
    EXPECT_EQ(tcp.timeout, 5s);
    EXPECT_EQ(tcp.fall, 2U);  // retry 1
    EXPECT_EQ(tcp.rise, 1U);
    EXPECT_EQ(tcp.fast_interval, 1s);
    const auto inner =
        service(server("delay_loop 9\nretry 5\nalpha\nreal_server 10.0.0.1 80 {\nconnect_timeout 20\n"
                       "TCP_CHECK {\nretry 3\ndelay_before_retry 2\n}\n}"));
    const auto& one = inner.servers.at(0).checks.at(0);
    EXPECT_EQ(one.interval, 9s);
    EXPECT_EQ(one.timeout, 20s);
    EXPECT_EQ(one.fall, 4U);
    EXPECT_EQ(one.fast_interval, 2s);
    EXPECT_EQ(one.start, model::Health::down);
}

TEST(ImportCheck, Http) {
    const auto one =
        service(checked("virtualhost a.example\nSSL_GET {\nurl {\npath /x\nstatus_code 200 300-302\n}\n"
                        "url {\npath /y\nregex \"o\\\\.k\"\nregex_options caseless\nvirtualhost b\n}\n}"));
    const auto& checks = one.servers.at(0).checks;
    ASSERT_EQ(checks.size(), 2U);
    EXPECT_EQ(checks[0].kind, "https");
    EXPECT_EQ(*param<std::string>(checks[0].params, "host"), "a.example");
    EXPECT_FALSE(*param<bool>(checks[0].params, "verify"));
    EXPECT_EQ(param<std::vector<StatusRange>>(checks[0].params, "status")->size(), 2U);
    EXPECT_EQ(*param<std::string>(checks[1].params, "body_regex"), "(?i)o\\.k");
    EXPECT_EQ(*param<std::string>(checks[1].params, "host"), "b");
    EXPECT_THAT(complaints(import(checked("HTTP_GET {\nurl {\npath /\ndigest 640205b7b0fc66c1ea91c463fac6334d\n}\n}"))),
                HasSubstr("keepalived.conf:7: digest: no counterpart"));
}

TEST(ImportCheck, EachHostOfSmtpHasItsOwn) {
    const auto imported =
        import(checked("SMTP_CHECK {\nhost {\nbindto 10.0.0.9\n}\nhost {\nconnect_ip 10.0.0.2\n}\n}"));
    const auto checks = config_of(imported).services.at(0).servers.at(0).checks;
    ASSERT_EQ(checks.size(), 2U);
    EXPECT_TRUE(checks[0].source && !checks[0].address);
    EXPECT_TRUE(!checks[1].source && checks[1].address);
    for (const auto line : lines_of(imported.toml))
        EXPECT_LT(line.size(), 160U);
}

TEST(ImportCheck, OtherKinds) {
    EXPECT_EQ(*param<std::string>(check("MISC_CHECK {\nmisc_path /bin/x\n}").params, "user"), "root");
    EXPECT_EQ(*param<std::string>(check("DNS_CHECK {\n}").params, "protocol"), "udp");
    EXPECT_EQ(*param<std::string>(check("SMTP_CHECK {\nhelo_name d\n}").params, "helo"), "d");
    EXPECT_EQ(*param<std::string>(check("DNS_CHECK {\nname example.org\ntype a\n}").params, "type"), "A");
    EXPECT_EQ(*param<std::string>(check("DNS_CHECK {\n}").params, "type"), "SOA");
    EXPECT_EQ(check("DNS_CHECK {\n}").fall, 4U);
    EXPECT_EQ(check("PING_CHECK {\n}").kind, "icmp");
    EXPECT_EQ(*param<std::string>(check("UDP_CHECK {\npayload 70 69 6e 67\n}").params, "send"), "ping");
    const auto script = check("MISC_CHECK {\nmisc_path \"/bin/x 'a b'\"\nmisc_timeout 7\nuser u\n}");
    EXPECT_EQ(*param<std::vector<std::string>>(script.params, "command"), (std::vector<std::string>{"/bin/x", "a b"}));
    EXPECT_EQ(script.timeout, 7s);
    EXPECT_EQ(script.fall, 1U);
    EXPECT_THAT(complaints(import(checked("BFD_CHECK {\nname x\n}"))), HasSubstr("BFD_CHECK has no counterpart"));
}

TEST(ImportService, SniNameIsTheServerNameOfTheCheck) {
    const auto imported = test::import(
        "virtual_server 192.0.2.1 443 {\nprotocol TCP\nreal_server 10.0.0.1 443 {\nSSL_GET {\nenable_sni\n"
        "sni_name a.example.org\nvirtualhost b.example.org\nurl {\npath /\n}\n}\n}\n}\n");
    EXPECT_THAT(imported.toml, testing::HasSubstr("server_name = \"a.example.org\""));
    EXPECT_THAT(imported.toml, testing::HasSubstr("host = \"b.example.org\""));
    EXPECT_FALSE(imported.needs_review());
}

}  // namespace
}  // namespace lvs::import_from
