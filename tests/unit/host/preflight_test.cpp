// SPDX-License-Identifier: GPL-2.0-or-later
//
// The warnings of `lvsd --check` about programs and about the machine.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "lvsd/host/firewall/io/nftables.hpp"
#include "lvsd/host/preflight/io/programs.hpp"
#include "lvsd/host/preflight/obstacles.hpp"
#include "lvsd/host/preflight/preflight.hpp"
#include "tests/unit/balancing/engine/builder.hpp"
#include "tests/unit/rights.hpp"

namespace lvs::director {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

std::vector<std::string> texts(const std::vector<config::Diagnostic>& warnings) {
    std::vector<std::string> out;
    for (const auto& warning : warnings)
        out.push_back(warning.message);
    return out;
}

TEST(SignalledProcess, IsThatOfTheCommandsThatFilesOfKeepalivedHave) {
    EXPECT_EQ(preflight::signalled_process("killall -0 haproxy"), "haproxy");
    EXPECT_EQ(preflight::signalled_process("/usr/bin/killall -0 nginx"), "nginx");
    EXPECT_EQ(preflight::signalled_process("/bin/sh -c \"killall -q -0 haproxy\""), "haproxy");
    EXPECT_EQ(preflight::signalled_process("pkill -0 -x mysqld || exit 1"), "mysqld");
    EXPECT_EQ(preflight::signalled_process("/bin/kill -0 `cat /run/haproxy.pid`"), "")
        << "nobody knows whose number that is";
    EXPECT_EQ(preflight::signalled_process("/usr/bin/killall -s 0 nginx"), "nginx");
    EXPECT_EQ(preflight::signalled_process("/usr/bin/pidof haproxy"), std::nullopt);
    EXPECT_EQ(preflight::signalled_process("/usr/bin/killall haproxy"), std::nullopt);
    EXPECT_EQ(preflight::signalled_process(""), std::nullopt);
}

class Programs : public testing::Test {
protected:
    Programs() {
        std::filesystem::create_directories(folder_ / "closed");
        write("good", "#!/bin/sh\nexit 0\n", 0755);
        write("data", "exit 0\n", 0644);
        write("closed/good", "#!/bin/sh\nexit 0\n", 0755);
        write("looks", "#!/bin/sh\n# as many do\nkillall -0 haproxy\n", 0755);
        std::filesystem::permissions(folder_ / "closed", std::filesystem::perms::owner_all);
    }
    ~Programs() override { std::filesystem::remove_all(folder_); }

    void write(const std::string& name, const std::string& text, unsigned mode) {
        std::ofstream(folder_ / name) << text;
        std::filesystem::permissions(folder_ / name, static_cast<std::filesystem::perms>(mode));
    }
    std::vector<std::string> warnings_for(const std::string& script, const std::string& user = "nobody") {
        model::Config config;
        config.global.checker_user = user;
        auto& tracker = config.trackers.emplace_back();
        tracker.name = "ready";
        tracker.kind = model::TrackerKind::script;
        tracker.script = {script};
        return texts(preflight::program_warnings(config, "f"));
    }

    std::filesystem::path folder_ = "/tmp/lvsd-doubts." + std::to_string(::getpid());
};

TEST_F(Programs, ThatCanRunCauseNoWarning) {
    EXPECT_THAT(warnings_for(folder_ / "good"), IsEmpty());
    EXPECT_THAT(warnings_for("/bin/true"), IsEmpty());
}

TEST_F(Programs, ThatCannotRunAreNamedWithTheReason) {
    LVS_NEEDS(rights::is_root());
    EXPECT_THAT(warnings_for(folder_ / "missing"), ElementsAre(HasSubstr("missing does not exist")));
    EXPECT_THAT(warnings_for(folder_ / "data"), ElementsAre(HasSubstr("user nobody may not run")));
    EXPECT_THAT(warnings_for(folder_ / "closed/good"), ElementsAre(HasSubstr("because of the permissions of")));
    EXPECT_THAT(warnings_for(folder_ / "closed/good", "root"), IsEmpty());
    EXPECT_THAT(warnings_for(folder_ / "good", "no-such-user"), IsEmpty()) << "it runs as nobody";
}

TEST_F(Programs, ThatSignalOthersAlwaysFail) {
    EXPECT_THAT(warnings_for(folder_ / "looks"), ElementsAre(HasSubstr("use `process = \"haproxy\"` instead")));
    EXPECT_THAT(warnings_for(folder_ / "looks", "root"), IsEmpty());
}

// ---- the host ------------------------------------------------------------------------------------------------

constexpr const char* kDrops = R"(table inet filter {
	chain input {
		type filter hook input priority filter; policy accept;
	}
	chain forward {
		type filter hook forward priority filter; policy drop;
		ct state invalid counter packets 0 bytes 0 drop
	}
})";

bool can_load_rules() {
    if (!rights::has_program("nft") || !rights::enter_network_namespace()) return false;
    return std::system(rights::with_sbin("ip link set lo up").c_str()) == 0;  // later tests run there, too
}

firewall::Ruleset loaded(const std::string& rules) {
    EXPECT_EQ(std::system(rights::with_sbin("nft 'flush ruleset; " + rules + "'").c_str()), 0) << rules;
    return firewall::read_nftables().value();
}

model::Config with(model::Forward forward, const char* address = "192.0.2.10:80") {
    auto web = engine::service("web", address, {engine::server("10.0.0.1:80", 1, {})});
    web.servers.front().forward = forward;
    return engine::config_of({web});
}

std::string obstacle_of(const model::Config& config, const std::string& rules, bool conntrack = false) {
    const preflight::Network network{.conntrack = conntrack,
                                     .route = [](const preflight::RouteQuery&) { return preflight::FoundRoute{}; }};
    return find_obstacles(preflight::ways_of(config), loaded(rules), network)["web"].text;
}

TEST(HostFacts, AFirewallThatDropsWhatItDoesNotKnow) {
    LVS_NEEDS(can_load_rules());
    const auto nat = with(model::Forward::nat);
    EXPECT_THAT(obstacle_of(nat, kDrops), HasSubstr("ct state invalid"));
    EXPECT_THAT(obstacle_of(nat, kDrops, true), HasSubstr("inet filter forward")) << "by its policy";
    EXPECT_EQ(obstacle_of(with(model::Forward::dr), kDrops), "");
    std::string input(kDrops);
    input.replace(input.find("hook forward"), 12, "hook output");
    EXPECT_THAT(obstacle_of(nat, input), HasSubstr("the requests that IPVS sends"));
    const std::string map =
        "table inet filter {\n\tchain forward {\n\t\ttype filter hook forward priority 0; policy accept;\n"
        "\t\tct state vmap { established : accept, invalid : drop }\n}\n}";
    EXPECT_NE(obstacle_of(nat, map), "");
    EXPECT_EQ(obstacle_of(nat, map, true), "");
}

TEST(HostFacts, DirectRoutingWithConntrackHasInvalidSegments) {
    LVS_NEEDS(can_load_rules());
    const auto found = [](model::Forward forward, bool conntrack, const std::string& first_rule = "") {
        auto ways = preflight::ways_of(with(forward));
        ways.front().entrances.front().interface = "eth0";
        const preflight::Network network{.conntrack = conntrack,
                                         .route = [](const preflight::RouteQuery&) { return preflight::FoundRoute{}; }};
        const auto rules = loaded("table inet t { chain c { type filter hook input priority 0; " + first_rule +
                                  "ct state invalid drop; }; }");
        return find_obstacles(ways, rules, network)["web"];
    };
    for (const auto forward : {model::Forward::dr, model::Forward::tun}) {
        EXPECT_THAT(found(forward, true).text, HasSubstr("chain inet t c"));
        EXPECT_FALSE(found(forward, true).is_total) << "the responses may pass this director";
        EXPECT_EQ(found(forward, true, "tcp dport 80 accept; ").text, "");
        EXPECT_EQ(found(forward, false).text, "");
    }
    EXPECT_EQ(found(model::Forward::nat, true).text, "");
}

TEST(HostFacts, FewBucketsAreAHintUntilTheyAreCrowded) {
    const auto nat = with(model::Forward::nat);
    preflight::HostFacts facts;
    facts.buckets = 4096;
    EXPECT_THAT(preflight::hints(nat, facts), ElementsAre(HasSubstr("conn_tab_bits=20")));
    EXPECT_THAT(preflight::host_warnings(nat, facts, "f"), IsEmpty());
    facts.connections = 9000;
    EXPECT_THAT(texts(preflight::host_warnings(nat, facts, "f")),
                ElementsAre(HasSubstr("9000 connections in 4096 buckets")));
    facts.buckets = 1U << 20U;
    EXPECT_THAT(preflight::hints(nat, facts), IsEmpty());
}

TEST(HostFacts, AFlowtable) {
    firewall::Ruleset flows;
    flows.has_flow_offload = true;
    const auto nat = with(model::Forward::nat);
    EXPECT_THAT(texts(preflight::host_warnings(nat, {flows, true}, "f")), ElementsAre(HasSubstr("flowtable")));
    EXPECT_THAT(preflight::host_warnings(nat, {flows, false}, "f"), IsEmpty());
}

TEST(HostFacts, PersistentFtp) {
    auto ftp = with(model::Forward::dr, "192.0.2.10:21");
    EXPECT_THAT(preflight::host_warnings(ftp, preflight::HostFacts{}, "f"), IsEmpty());
    ftp.services.front().persistence = std::chrono::minutes(5);
    EXPECT_THAT(texts(preflight::host_warnings(ftp, preflight::HostFacts{}, "f")),
                ElementsAre(HasSubstr("port from 1024 on")));
}

// ---- the machine --------------------------------------------------------------------------------------------

class Machine : public testing::Test {
protected:
    Machine() {
        config_ = with(model::Forward::nat);
        auto& router = config_.routers.emplace_back();
        router.name = "web";
        router.interface = "eth0";
        router.addresses = {*parse_prefix("192.0.2.10/24")};
        around_.interfaces = {{"lo", false}, {"eth0", false}, {"eth1", false}};
    }
    std::vector<config::Diagnostic> warnings_for() { return preflight::host_warnings(config_, around_, "f"); }

    model::Config config_;
    preflight::HostFacts around_;
};

TEST_F(Machine, ThatFitsCausesNoWarning) {
    EXPECT_THAT(texts(warnings_for()), IsEmpty());
}

TEST_F(Machine, WithoutTheInterface) {
    config_.routers.front().interface = "eht0";
    config_.routers.front().addresses.push_back(*parse_prefix("192.0.2.11/24"));
    EXPECT_THAT(texts(warnings_for()),
                ElementsAre("[virtual_router.web]: this machine has no interface eht0 now, did you mean "
                            "\"eth0\"?"));
    config_.routers.front().interface = "wan";
    EXPECT_THAT(texts(warnings_for()), ElementsAre(HasSubstr("cannot be master")));
}

TEST_F(Machine, AServiceOnAnAddressThatNobodyHas) {
    for (const auto* name : {"b", "c"}) {
        auto other = config_.services.front();
        other.name = name;
        set_addresses(other, {*parse_endpoint(name[0] == 'b' ? "192.0.2.11:80" : "192.0.2.11:81")});
        config_.services.push_back(other);
    }
    EXPECT_THAT(texts(warnings_for()),
                ElementsAre(HasSubstr("no interface has 192.0.2.11, so no client reaches this service and "
                                      "1 other;")));
    around_.local.insert(*IpAddress::parse("192.0.2.11"));
    EXPECT_THAT(texts(warnings_for()), IsEmpty());
}

TEST_F(Machine, ThatDoesNotForward) {
    around_.forwards6 = false;
    EXPECT_THAT(texts(warnings_for()), IsEmpty());
    around_.forwards4 = false;
    const auto all = warnings_for();
    ASSERT_EQ(all.size(), 1U);
    EXPECT_THAT(all.front().message, HasSubstr("net.ipv4.ip_forward is 0, but this service uses NAT"));
    EXPECT_EQ(all.front().command, "sysctl -w net.ipv4.ip_forward=1");
    config_.services.front().servers.front().forward = model::Forward::dr;
    EXPECT_THAT(texts(warnings_for()), IsEmpty());
}

TEST_F(Machine, WithAStrictFilterAwayFromTheDefaultRoute) {
    around_.interfaces["eth0"] = true;
    around_.default_routes = {"eth1"};
    EXPECT_THAT(texts(warnings_for()), IsEmpty()) << "nothing was dropped";
    around_.filtered = 12;
    EXPECT_THAT(texts(warnings_for()), ElementsAre(HasSubstr("12 packets were dropped")));
    around_.default_routes.insert("eth0");
    EXPECT_THAT(texts(warnings_for()), IsEmpty());
}

TEST_F(Machine, WithLateBindingBehindARuleAgainstInvalidPackets) {
    LVS_NEEDS(can_load_rules());
    around_.ruleset = loaded(
        "table inet filter {\n\tchain input {\n\t\ttype filter hook input priority filter; policy accept;\n"
        "\t\tct state invalid drop\n\t}\n}\n");
    config_.services.front().plane = model::HttpPlane{};
    EXPECT_THAT(texts(warnings_for()), IsEmpty());
    config_.services.front().late_binding = model::LateBindingMode::on;
    EXPECT_THAT(texts(warnings_for()), ElementsAre(HasSubstr("With late binding")));
}

TEST_F(Machine, ThatIsOneOfSeveralAndHasAServerOfTheOtherFamily) {
    config_.routers.clear();
    config_.announcing.table = 112;
    config_.sync.interface = "eth0";
    config_.services.front().servers.front().address = *parse_endpoint("[2001:db8::1]:80");
    EXPECT_THAT(texts(warnings_for()), testing::Contains(HasSubstr("another IP family")));
}

TEST_F(Machine, WithAFirewallThatKeepsEverythingOut) {
    LVS_NEEDS(can_load_rules());
    around_.ruleset = loaded(
        "table inet filter {\n\tchain input {\n\t\ttype filter hook input priority filter; policy drop;\n"
        "\t\tct state established,related accept\n\t\tiif \"lo\" accept\n\t}\n}\n");
    const auto all = warnings_for();
    EXPECT_THAT(texts(all), ElementsAre(HasSubstr("drops adverts of other directors on eth0 (IP protocol 112"),
                                        HasSubstr("drops messages of other directors on eth0 (UDP port 8849"),
                                        HasSubstr("that other directors send on eth0 (UDP port 8848"),
                                        HasSubstr("drops connections of clients to this service")));
    EXPECT_EQ(all.front().command, "nft insert rule inet filter input meta l4proto 112 accept");
    EXPECT_EQ(all.back().command, "nft insert rule inet filter input tcp dport 80 accept");
    config_.services.front().plane = model::HttpPlane{};
    EXPECT_THAT(texts(warnings_for()), testing::Not(testing::Contains(HasSubstr("UDP port 8848"))));
    config_.services.front().late_binding = model::LateBindingMode::on;
    EXPECT_THAT(texts(warnings_for()), testing::Contains(HasSubstr("UDP port 8848"))) << "bound connections are told";
}

}  // namespace
}  // namespace lvs::director
