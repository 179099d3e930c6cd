// SPDX-License-Identifier: GPL-2.0-or-later
//
// Full NAT: its keys, the choice of the source address and of the means, and the clients that fail.
#include <fmt/core.h>
#include <gmock/gmock.h>

#include "tests/unit/director/rig.hpp"

namespace lvs::director {
namespace {

class FullNatTest : public testing::Test {
protected:
    using Module = FullNatFacts::Module;

    static IpAddress ip(std::string_view text) { return IpAddress::parse(text).value(); }

    static std::string file(std::string_view addresses, std::string_view keys = "",
                            std::string_view server = "10.0.0.11:80") {
        const auto router =
            fmt::format("[virtual_router.r]\ninterface = 'eth0'\nvrid = 1\naddresses = [{}]\n", addresses);
        return fmt::format(
            "{}[virtual_service.web]\naddress = '192.0.2.10:80'\nforward = 'fullnat'\nservers = ['{}']\n{}\n",
            addresses.empty() ? "" : router, server, keys);
    }

    static std::string errors(const std::string& text) {
        std::string out;
        for (const auto& each : parsed(text).diagnostics)
            out += to_string(each) + "\n";
        return out;
    }

    // Returns the text for the status of the service.
    std::string resolve(const std::string& text) {
        EXPECT_EQ(errors(text), "");
        config_ = parsed(text).config.value();
        result_ = resolve_full_nat(config_, facts_, paths_, {});
        return result_.shown["web"].summary;
    }

    const std::string kVip = "'192.0.2.10/24'";
    const std::string kInKernel = "proxy_protocol = 'v1'\nproxy_protocol_in_kernel = true";
    FullNatFacts facts_{Module::ours};
    Paths paths_{{ip("10.0.0.11"), {"eth1", {}, ip("10.0.0.2"), 24}},
                 {ip("192.0.2.11"), {"eth0", {}, ip("192.0.2.2"), 24}},
                 {ip("198.51.100.11"), {"eth1", ip("10.0.0.254"), ip("10.0.0.2"), 24}}};
    model::Config config_;
    FullNat result_;
};

TEST_F(FullNatTest, TheSourceMovesWithTheService) {
    EXPECT_EQ(resolve(file(kVip + ", '10.0.0.1/24 dev eth1'")), "from 10.0.0.1");
    EXPECT_EQ(config_.services[0].servers[0].sources, std::vector{ip("10.0.0.1")});
    EXPECT_EQ(resolve(file(kVip + ", '10.0.0.1/32 dev eth1'")), "from 10.0.0.1");
    EXPECT_EQ(resolve(file(kVip + ", '10.0.0.1/24 dev eth1'", "", "198.51.100.11")), "from 10.0.0.1");
    EXPECT_EQ(resolve(file("'192.0.2.9/24', " + kVip, "", "192.0.2.11")), "from 192.0.2.10");
    EXPECT_EQ(resolve(file(kVip, "", "198.51.100.11")), "from 192.0.2.10");
    EXPECT_EQ(resolve(file(kVip + ", '192.0.2.9/24'", "source_addresses = ['192.0.2.9', '192.0.2.10']")),
              "from 192.0.2.9, 192.0.2.10");
    EXPECT_THAT(result_.notes, testing::IsEmpty());
    EXPECT_THAT(result_.source_nat.sources, testing::IsEmpty());
}

TEST_F(FullNatTest, ActiveDirectorsShareOnlyASourceThatNoneOfThemOwns) {
    const auto shares = [this](std::string_view addresses, std::string_view source, bool is_synchronised) {
        resolve(file(addresses, fmt::format("announce = 'any'\nsource_addresses = ['{}']\n[announce]\ntable = 112\n"
                                            "[sync]\ninterface = 'eth1'\nconnections = {}",
                                            source, is_synchronised)));
        return config_.services[0].shares_sources;
    };
    EXPECT_TRUE(shares("", "203.0.113.1", true));
    EXPECT_TRUE(result_.shown["web"].survives_failover);
    EXPECT_FALSE(shares("", "203.0.113.1", false));
    EXPECT_FALSE(result_.shown["web"].survives_failover);
    EXPECT_FALSE(shares("", "10.0.0.2", true));
    EXPECT_FALSE(shares(kVip, "192.0.2.10", true));
    facts_.module = Module::stock;
    EXPECT_FALSE(shares("", "203.0.113.1", true));
}

TEST_F(FullNatTest, AFixedSourceIsSaidInACluster) {
    const std::string other = "[virtual_router.in]\ninterface = 'eth1'\nvrid = 2\naddresses = ['10.0.0.1/24']\n";
    EXPECT_THAT(resolve(file(kVip, other)), testing::StartsWith("from 10.0.0.2; the source address is fixed"));
    EXPECT_THAT(result_.notes, testing::ElementsAre(testing::HasSubstr("will not survive a failover")));
    EXPECT_EQ(resolve(file(kVip, other + "[sync_group.both]\nrouters = ['r', 'in']")), "from 10.0.0.1");
    EXPECT_THAT(resolve(file(kVip + ", '203.0.113.1/32 dev eth1'")), testing::StartsWith("from 10.0.0.2"))
        << "a foreign network";
    EXPECT_EQ(resolve(file("", "", "198.51.100.11")), "from 10.0.0.2") << "one director has no failover";
}

TEST_F(FullNatTest, TheKernelsModuleGetsRulesOrLeavesItToTheProxy) {
    facts_.module = Module::stock;
    EXPECT_THAT(resolve(file(kVip, "", "192.0.2.11")), testing::HasSubstr("nftables"));
    EXPECT_THAT(config_.services[0].servers[0].sources, testing::IsEmpty());
    EXPECT_THAT(ipvs::nft_table(result_.source_nat),
                testing::HasSubstr("192.0.2.10 . 80 . 192.0.2.11 : goto source_0"));
    EXPECT_THAT(
        ipvs::nft_table(result_.source_nat),
        testing::AllOf(testing::HasSubstr("services_1 { type ipv4_addr . inet_service; elements = { 192.0.2.10 . 80 }"),
                       testing::HasSubstr("@services_1 masquerade")));
    EXPECT_THAT(resolve(file(kVip, kInKernel)), testing::StartsWith("lvsd-proxy serves it"));
    EXPECT_TRUE(config_.services[0].runs_on(model::Planes::proxy));
    facts_.module = Module::ours;
    (void)resolve(file(kVip, kInKernel));
    EXPECT_FALSE(config_.services[0].runs_on(model::Planes::proxy));
    EXPECT_THAT(resolve(file(kVip, "", "[2001:db8::1]:80")), testing::HasSubstr("another IP version"));
}

TEST_F(FullNatTest, TheProxyWritesTheHeaderUnlessTheFileAsksForTheKernel) {
    using testing::HasSubstr;
    for (const auto module : {Module::unknown, Module::stock, Module::ours}) {
        facts_.module = module;
        EXPECT_THAT(resolve(file(kVip, "proxy_protocol = 'v2'\nidle_timeout = '7s'")),
                    HasSubstr("lvsd-proxy serves it"));
        EXPECT_TRUE(config_.services[0].runs_on(model::Planes::proxy));
        EXPECT_EQ(config_.services[0].proxy.stream_timeout, std::chrono::seconds(7));
    }
    EXPECT_THAT(resolve(file(kVip, kInKernel)), HasSubstr("must not use SYN cookies"));
    EXPECT_THAT(errors(file(kVip, "proxy_protocol_in_kernel = true")), HasSubstr("`proxy_protocol_in_kernel` needs"));
    EXPECT_THAT(to_string(parsed(file(kVip, "proxy_protocol = 'v2'\nsource_addresses = ['10.0.0.2']")).warnings.at(0)),
                HasSubstr("`source_addresses` has no effect"));
}

TEST_F(FullNatTest, AFallbackIsValidatedAsTheProxy) {
    using testing::HasSubstr;
    EXPECT_THAT(errors(file(kVip, "scheduler = 'sed'", "[2001:db8::1]:80")),
                HasSubstr("because a server has another IP"));
    EXPECT_THAT(errors(file(kVip, "scheduler = 'sed'\nproxy_protocol = 'v2'")), HasSubstr("expected one of \"rr\""));
    EXPECT_THAT(parsed(file(kVip, kInKernel + "\ncheck = { kind = 'tcp', via = 'service' }")).warnings.at(0).message,
                HasSubstr("without lvsd's IPVS module; remove `via`"));
    auto service = parsed(file(kVip)).config.value().services.at(0);
    const auto added = config::AddedServerRules(service).validate(*parse_endpoint("[2001:db8::1]:80"));
    ASSERT_FALSE(added);
    EXPECT_THAT(added.error().context, HasSubstr("from IPVS to lvsd-proxy"));
}

TEST_F(FullNatTest, DirectorsWithTheKernelsModuleShareNoSourceUnasked) {
    facts_.module = Module::stock;
    const auto both = kVip + ", '10.0.0.1/24 dev eth1'";
    const auto warns = testing::HasSubstr("a client can get data of another");
    EXPECT_THAT(resolve(file(both)), testing::AllOf(testing::StartsWith("from 10.0.0.2;"), testing::Not(warns)));
    EXPECT_THAT(resolve(file(both, "source_addresses = ['10.0.0.1']")), warns);
}

TEST_F(FullNatTest, OnlyAModuleThatKnowsTheIdleTimeoutGetsIt) {
    const auto seconds = [this](int port, std::string_view keys) {
        const auto text =
            fmt::format("[virtual_service.web]\naddress = '192.0.2.10:{}'\nforward = 'dr'\nservers = ['10.0.0.11']\n{}",
                        port, keys);
        (void)resolve(text);
        Rig rig(text);
        rig.host.full_nat = facts_;
        rig.paths = paths_;
        rig.wait(std::chrono::seconds(2));
        EXPECT_THAT(rig.plan(text).text, testing::HasSubstr(R"("changes":false)"));
        return rig.desired().table->begin()->second.dests.begin()->second.settings.idle_seconds;
    };
    for (const auto module : {Module::stock, Module::ours}) {
        facts_.module = module;
        EXPECT_EQ(seconds(53, "protocol = 'udp'"), 0U);
        EXPECT_THAT(result_.notes, testing::IsEmpty());
        EXPECT_EQ(seconds(80, "idle_timeout = '1m'"), 0U);
        EXPECT_THAT(result_.notes,
                    testing::ElementsAre(testing::StartsWith("`idle_timeout` of web: it has no effect")));
    }
    facts_.has_idle_timeout = true;
    EXPECT_EQ(seconds(53, "protocol = 'udp'"), 15U);
    EXPECT_EQ(seconds(123, "protocol = 'udp'"), 15U);
    EXPECT_EQ(seconds(443, "protocol = 'udp'"), 0U);
    EXPECT_EQ(seconds(53, ""), 0U);
    EXPECT_EQ(seconds(53, "protocol = 'udp'\nidle_timeout = '1m'"), 60U);
    EXPECT_THAT(result_.notes, testing::IsEmpty());
    EXPECT_THAT(errors(file(kVip, "idle_timeout = '1500ms'")), testing::HasSubstr("whole seconds"));
}

TEST_F(FullNatTest, LateBindingUsesItUnlessTheFileNamesNat) {
    const auto site = [](std::string_view addresses, std::string_view keys) {
        return fmt::format(
            "virtual_router.r = {{ interface = 'eth0', vrid = 1, addresses = [{}] }}\n[virtual_service.web]\n"
            "address = '192.0.2.10:443'\nroutes = [{{ sni = 'a.example', servers = ['10.0.0.11'] }}]\n{}\n",
            addresses, keys);
    };
    const auto gateway = kVip + ", '10.0.0.1/24 dev eth1'";
    EXPECT_EQ(resolve(site(kVip, "")), "");
    EXPECT_THAT(resolve(site(kVip, "late_binding = 'on'")), testing::StartsWith("from 10.0.0.2"));
    EXPECT_EQ(resolve(site(gateway, "late_binding = 'on'")), "from 10.0.0.1");
    EXPECT_EQ(resolve(site(gateway, "late_binding = 'on'\nforward = 'nat'")), "");
}

TEST_F(FullNatTest, BadKeysAreRefused) {
    using testing::HasSubstr;
    EXPECT_THAT(errors(file(kVip, "source_addresses = ['10.0.0.1/24']")), HasSubstr("lvsd.toml:9:21: "));
    EXPECT_THAT(errors(file(kVip, "source_addresses = ['2001:db8::1']")), HasSubstr("expected a unicast IPv4 address"));
    EXPECT_THAT(errors(file(kVip, "source_addresses = ['10.0.0.2', '10.0.0.2']")), HasSubstr("twice"));
    EXPECT_THAT(errors(file(kVip,
                            "source_addresses = ['10.0.0.1']\n[virtual_router.in]\ninterface = 'eth1'\nvrid = 2\n"
                            "addresses = ['10.0.0.1/24']")),
                HasSubstr("can be on another director"));
    EXPECT_THAT(errors(file(kVip, "protocol = 'udp'\nproxy_protocol = 'v1'")), HasSubstr("needs TCP"));
    EXPECT_THAT(errors(file(kVip, "protocol = 'udp'", "[2001:db8::1]:80")), HasSubstr("another IP version"));
    EXPECT_THAT(errors(file(kVip, "protocol = 'udp'\nsorry_server = { address = '2001:db8::1', forward = 'tun' }")),
                HasSubstr("another IP version"));
    EXPECT_THAT(errors(file(kVip, "protocol = 'sctp'")), HasSubstr("TCP and UDP only"));
    EXPECT_THAT(errors("[virtual_service.a]\naddress = '192.0.2.1:80'\nforward = 'nat'\nservers = "
                       "['10.0.0.1']\nsource_addresses = ['10.0.0.2']"),
                HasSubstr("needs `forward = \"fullnat\"`"));
}

TEST_F(FullNatTest, TheTableFollowsTheFacts) {
    Rig rig(file(kVip, kInKernel));
    const auto settings = [&rig] { return rig.desired().table->begin()->second.dests.begin()->second.settings; };
    rig.host.full_nat = facts_;
    rig.paths = paths_;
    rig.wait(std::chrono::seconds(2));
    EXPECT_EQ(settings().sources, std::vector{ip("10.0.0.2")});
    EXPECT_EQ(settings().proxy_protocol, model::ProxyProtocol::v1);
    EXPECT_EQ(settings().forward, model::Forward::nat);
    rig.paths.at(ip("10.0.0.11")).source = ip("10.0.0.7");
    rig.wait(std::chrono::seconds(2));
    EXPECT_EQ(settings().sources, std::vector{ip("10.0.0.7")});
    EXPECT_THAT(rig.plan(file(kVip, kInKernel)).text, testing::HasSubstr(R"("changes":false)"));
}

TEST_F(FullNatTest, ALargeSiteHasItsPathsReadInTurn) {
    std::string servers;
    Rig rig("");
    rig.host.full_nat = facts_;
    for (int number = 1; number <= 200; ++number) {
        servers += fmt::format("'10.0.1.{}:80',", number);
        rig.paths[ip(fmt::format("10.0.1.{}", number).c_str())] = {"eth1", {}, ip("10.0.0.2"), 16};
    }
    rig.apply("[virtual_service.s]\naddress = '192.0.2.10:80'\nforward = 'fullnat'\nservers = [" + servers + "]");

    for (auto& [server, path] : rig.paths)
        path.source = ip("10.0.0.7");
    rig.paths_asked = 0;
    rig.wait(std::chrono::seconds(8));

    EXPECT_LE(rig.paths_asked, 8U * 32);
    ASSERT_EQ(rig.desired().table->begin()->second.dests.size(), 200U);
    for (const auto& [key, dest] : rig.desired().table->begin()->second.dests)
        EXPECT_EQ(dest.settings.sources, std::vector{ip("10.0.0.7")});
}

TEST_F(FullNatTest, ThePlanSeesASourceAddressGo) {
    const std::string keys = "source_addresses = ['10.0.0.1']";
    Rig rig(file(kVip + ", '10.0.0.1/24 dev eth1'", keys));
    rig.host.full_nat = facts_;
    rig.paths = paths_;
    rig.director.handle(rig.now, RoleRead{"r", Family::ipv4, true});
    rig.wait(std::chrono::seconds(2));
    const auto plan = rig.plan(file(kVip, keys)).text;
    EXPECT_THAT(plan, testing::HasSubstr(R"("guarded":true)"));
    EXPECT_THAT(plan, testing::HasSubstr("the connections to web are cut"));
}

class WithoutForward : public FullNatTest {
protected:
    WithoutForward() { facts_.abilities = {.may_use_ipvs = true, .has_nftables = true, .forwards4 = true}; }

    static std::string web(std::string_view keys = "", std::string_view address = "192.0.2.10:80",
                           std::string_view server = "10.0.0.11:81") {
        return fmt::format("[virtual_service.web]\naddress = '{}'\nservers = ['{}']\n{}\n", address, server, keys);
    }

    bool is_in_ipvs(const std::string& text) {
        resolve(text);
        return config_.services[0].runs_on(model::Planes::ipvs);
    }
};

TEST_F(WithoutForward, TcpIsInIpvsExactlyWhereFullNatWorks) {
    for (const auto loaded : {Module::unknown, Module::stock, Module::ours})
        for (unsigned bits = 0; bits < 8; ++bits) {
            SCOPED_TRACE(fmt::format("module {}, abilities {}", static_cast<int>(loaded), bits));
            const model::HostAbilities host{
                .may_use_ipvs = (bits & 1U) != 0, .has_nftables = (bits & 2U) != 0, .forwards4 = (bits & 4U) != 0};
            facts_.module = loaded;
            facts_.abilities = host;
            const bool by_ours = loaded == Module::ours && host.may_use_ipvs;
            const bool by_stock = loaded == Module::stock && host.may_use_ipvs && host.has_nftables && host.forwards4;

            EXPECT_EQ(is_in_ipvs(web()), by_ours || by_stock);
            EXPECT_EQ(is_in_ipvs(web("sorry_server = '127.0.0.1:81'")), by_ours);
            EXPECT_EQ(is_in_ipvs(web("deny = ['10.9.0.0/16']")), (by_ours || by_stock) && host.has_nftables);
            for (const auto& text :
                 {web("", "*:80"), web("", "127.0.0.1:80"), web("proxy_protocol = 'v2'"), web("", "[2001:db8::1]:80")})
                EXPECT_FALSE(is_in_ipvs(text)) << text;
            for (const auto& text :
                 {web("forward = 'fullnat'"), web("protocol = 'udp'"), web("persistence = '1m'", "192.0.2.10:0"),
                  web("sorry_server = { address = '10.0.0.9', forward = 'dr' }")})
                EXPECT_TRUE(is_in_ipvs(text)) << text;
        }
}

TEST_F(WithoutForward, TheStatusHasTheReasonAndTheIgnoredKeys) {
    facts_.module = Module::unknown;
    EXPECT_EQ(resolve(web("idle_timeout = '1h'")),
              "lvsd-proxy serves it, because the kernel has no IPVS module loaded");
    EXPECT_THAT(result_.notes, testing::IsEmpty());

    EXPECT_THAT(resolve(web("scheduler = 'sed'\nfast_path = 'never'\ncheck = { kind = 'tcp', via = 'service' }")),
                testing::EndsWith("; it ignores `fast_path`, `via`, `scheduler`"));
    EXPECT_THAT(result_.notes, testing::SizeIs(1));
}

TEST_F(WithoutForward, AFileThatCannotServeIsRefused) {
    EXPECT_THAT(errors(web("protocol = 'sctp'")), testing::HasSubstr("set `forward` to"));
    EXPECT_THAT(errors(web("helper = 'ftp'")), testing::HasSubstr("`forward = \"nat\"`"));
    EXPECT_THAT(errors(web("max_connections = 5")), testing::HasSubstr("`forward = \"proxy\"`"));
    EXPECT_THAT(errors(web("", "192.0.2.10:80", "192.0.2.10:80")), testing::HasSubstr("is this service itself"));
}

TEST_F(WithoutForward, OnlyTheFileMovesARunningServiceOutOfTheProxy) {
    Rig rig(web());
    rig.host.full_nat = facts_;
    rig.paths = paths_;
    rig.wait(std::chrono::seconds(2));
    rig.apply(web("scheduler = 'rr'"));
    EXPECT_FALSE(rig.desired().kernel.value.is_used);

    const auto handoff = print_handoff(*rig.desired().handoff, {});
    EXPECT_THAT(recover({.file = handoff, .spare = {}, .warden = handoff}, {}).handoff.proxied, testing::SizeIs(1));
    EXPECT_THAT(recover({.file = handoff, .spare = {}, .warden = {}}, {}).handoff.proxied, testing::IsEmpty());

    for (const auto* keys : {"forward = 'fullnat'", ""}) {
        rig.apply(web(keys));
        EXPECT_TRUE(rig.desired().kernel.value.is_used) << keys;
    }
}

class FailedClientsTest : public testing::Test {
protected:
    // The alerts after the kernel has counted this for the two servers.
    std::vector<std::string> alerts_after(const ipvs::Counters& first, const ipvs::Counters& second,
                                          std::uint64_t source_port_exhausted = 0) {
        auto table = *rig_.desired().table;
        auto& dests = table.begin()->second.dests;
        dests.begin()->second.counters = first;
        dests.begin()->second.source_port_exhausted = source_port_exhausted;
        dests.rbegin()->second.counters = second;
        rig_.director.handle(rig_.now, KernelRead{&table, std::nullopt});
        std::vector<std::string> out;
        for (const auto& alert :
             rig_.director.status({.taken = status::WallTime(rig_.now.time_since_epoch()), .table = &table})
                 .daemon.alerts)
            out.push_back(std::string(to_string(alert.kind)) + ": " + alert.command);
        return out;
    }
    Rig rig_{
        "[virtual_service.web]\naddress = '192.0.2.10:80'\nforward = 'nat'\nservers = ['10.0.0.11', '10.0.0.12']\n"};
};

TEST(FailedClients, IpsecStopsAServerWhileItDropsMostPackets) {
    const ipvs::AddressKey key{ipvs::Protocol::udp, {}};
    ipvs::Table table;
    FailedClients failed;
    Time now{};
    struct Packets {
        std::uint64_t sent = 0, dropped = 0;
    };
    const auto is_stopped_after = [&](Packets packets) {
        auto& dest = table[key].dests[{}];
        dest.counters.in_packets += packets.sent;
        dest.ipsec_drops += packets.dropped;
        failed.on_read(now, table, std::nullopt);
        return failed.stopped_by_ipsec(key).has_value();
    };

    EXPECT_FALSE(is_stopped_after({.sent = 9, .dropped = 9})) << "before this lvsd";
    EXPECT_FALSE(is_stopped_after({.sent = 2, .dropped = 2}));
    EXPECT_TRUE(is_stopped_after({.sent = 1, .dropped = 1}));
    EXPECT_TRUE(is_stopped_after({}));
    EXPECT_FALSE(is_stopped_after({.sent = 100, .dropped = 10})) << "the keys have come";

    EXPECT_TRUE(is_stopped_after({.sent = 5, .dropped = 5}));
    now += std::chrono::seconds(61);
    EXPECT_FALSE(is_stopped_after({})) << "the clients have gone to another director";
}

TEST(FailedClients, MissingKeysOfTheHostCountOnlyOnTheProtectedPathOfABusyServer) {
    struct EachSecond {
        std::uint64_t requests = 5, responses = 0, undecrypted = 0, unsent = 0;
        std::string dropping_interface = "vpn";
        bool is_protected = true;
    };
    const auto is_stopped = [](const EachSecond& each) {
        const ipvs::AddressKey key{ipvs::Protocol::udp, {}};
        std::map<IpAddress, Path> paths;
        paths[IpAddress()].interface = "vpn";
        if (each.is_protected) paths[IpAddress()].protected_sources.emplace();

        FailedClients failed;
        ipvs::Table table;
        HostIpsec host{.drops = {.inbound = 1000, .outbound = {{"vpn", 1000}}}, .paths = &paths};
        for (int second = 0; second < 4; ++second) {
            auto& counters = table[key].dests[{}].counters;
            counters.in_packets += each.requests;
            counters.out_packets += each.responses;
            host.drops.inbound += each.undecrypted;
            host.drops.outbound[each.dropping_interface] += each.unsent;
            failed.on_read({}, table, std::nullopt, host);
        }
        return failed.stopped_by_ipsec(key).has_value();
    };

    EXPECT_TRUE(is_stopped({.undecrypted = 5}));
    EXPECT_TRUE(is_stopped({.responses = 5, .unsent = 5})) << "these responses are ICMP errors";

    EXPECT_FALSE(is_stopped({})) << "the drops are old";
    EXPECT_FALSE(is_stopped({.undecrypted = 1, .unsent = 1})) << "most packets have passed";
    EXPECT_FALSE(is_stopped({.responses = 1, .undecrypted = 5})) << "it answers";
    EXPECT_FALSE(is_stopped({.requests = 0, .undecrypted = 5, .unsent = 5})) << "it is idle";
    EXPECT_FALSE(is_stopped({.unsent = 5, .dropping_interface = "other"}));
    EXPECT_FALSE(is_stopped({.undecrypted = 5, .unsent = 5, .is_protected = false}));
}

TEST_F(FailedClientsTest, ALackOfPortsIsAnAlertForAnHour) {
    EXPECT_THAT(alerts_after({9, 9, 9}, {}, 5), testing::IsEmpty()) << "before this lvsd";
    EXPECT_THAT(alerts_after({9, 9, 9}, {}, 6), testing::ElementsAre(testing::StartsWith("source-port-exhausted: ")));
    rig_.wait(std::chrono::minutes(61));
    EXPECT_THAT(alerts_after({9, 9, 9}, {}, 6), testing::IsEmpty());
}

}  // namespace
}  // namespace lvs::director
