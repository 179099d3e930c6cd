// SPDX-License-Identifier: GPL-2.0-or-later
//
// Groups, defaults, ranges, and configurations of several files.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "lvsd/config/value.hpp"
#include "tests/unit/config/kinds.hpp"

namespace lvs::config {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

std::vector<std::string> errors(const Loaded& loaded) {
    std::vector<std::string> out;
    for (const auto& diagnostic : loaded.diagnostics)
        out.push_back(to_string(diagnostic));
    return out;
}

Config valid(std::string_view text) {
    const auto loaded = parse(text, "f", test::kKinds);
    for (const auto& error : errors(loaded))
        ADD_FAILURE() << error;
    return loaded.config.value_or(Config{});
}

class Files : public testing::Test {
protected:
    Files() : folder_(testing::TempDir() + "lvsd-expand-" + std::to_string(::getpid())) {
        std::filesystem::create_directories(folder_ + "/conf.d");
    }
    ~Files() override { std::filesystem::remove_all(folder_); }
    Files(const Files&) = delete;
    Files& operator=(const Files&) = delete;
    void write(const std::string& name, const std::string& text) const { std::ofstream(folder_ + "/" + name) << text; }
    [[nodiscard]] Loaded load_main() const { return load(folder_ + "/main.toml", test::kKinds); }
    std::string folder_;
};

TEST(Expand, ARemovedKeySaysWhatToWrite) {
    for (const auto* text :
         {"[server_template.big]\nweight = 9", "[server_defaults]\nweight = 9",
          "[virtual_service.s]\naddress = '192.0.2.1:80'\nservers = [{ address = '10.0.0.1', template = 'big' }]"})
        EXPECT_THAT(errors(parse(text, "f", test::kKinds)), ElementsAre(HasSubstr("or in [service_defaults]")));
}

TEST(Expand, GroupsAndDefaultsOfTheFile) {
    const auto config = valid(R"(
[service_defaults]
scheduler = "rr"
checks = ["tcp"]
upper_threshold = 5
[server_group.blue]
servers = ["10.0.0.2", { address = "10.0.0.3", upper_threshold = 1 }]
[virtual_service.s]
address = "192.0.2.1:80"
groups = ["blue"]
servers = ["10.0.0.1"]
[virtual_service.t]
address = "192.0.2.2:80"
scheduler = "sh"
check = { kind = "tcp", port = 81 }
groups = ["blue"]
)");
    ASSERT_EQ(config.services.size(), 2U);
    EXPECT_EQ(config.services[0].scheduler, "rr");
    EXPECT_EQ(config.services[1].scheduler, "sh");
    ASSERT_EQ(config.services[0].servers.size(), 3U);
    EXPECT_EQ(config.services[0].servers[0].upper_threshold, 5U);
    EXPECT_EQ(config.services[0].servers[2].upper_threshold, 1U);
    EXPECT_EQ(config.services[0].servers[0].checks.size(), 1U);
    EXPECT_EQ(config.services[1].servers.at(0).checks.at(0).port, 81);
}

TEST(Expand, WhatIsNotThereIsSaid) {
    EXPECT_THAT(errors(parse("[virtual_service.s]\naddress = \"192.0.2.1:80\"\ngroups = [\"x\"]\n", "f", test::kKinds)),
                ElementsAre("f:3:11: there is no [server_group.x]"));
    EXPECT_THAT(errors(parse("[server_group.t]\nwait = 1\nservers = []\n", "f", test::kKinds)),
                ElementsAre(HasSubstr("f:2:1: [server_group.t] has an unknown key `wait`")));
}

std::string site_with(const std::string& keys) {
    return R"(
acme.accept_terms = true
server_group.blue.servers = ["10.0.1.1:80"]
server_group.green.servers = ["10.0.2.1:80"]
server_group.tuned = { servers = ["10.0.3.1:80"], scheduler = "lc", check = "http", persistence = "1m" }
[virtual_service.s]
address = "192.0.2.1:8443"
)" + keys;
}

TEST(Expand, ServersAtLayer7AreTheDefaultRoute) {
    struct Spellings {
        std::string in_service, in_route;
    };
    const std::vector<Spellings> all_servers{
        {"servers = ['10.0.0.1:80', 'web:80']", "servers = ['10.0.0.1:80', 'web:80']"},
        {"servers = []", "servers = []"},
        {"groups = ['tuned']", "group = 'tuned'"},
        {"groups = ['blue', 'green']", "servers = ['10.0.1.1:80', '10.0.2.1:80']"},
        {"groups = ['blue']\nservers = ['10.0.0.1:80']", "group = 'blue', servers = ['10.0.0.1:80']"}};
    const std::vector<Spellings> all_services{
        {"routes = [{ path = '/a/', group = 'green' }]\n", "routes = [{ path = '/a/', group = 'green' }, { "},
        {"routes = [{ sni = 'a.org', group = 'green' }]\n",
         "routes = [{ sni = 'a.org', group = 'green' }, { sni = '*', "},
        {"certificates = ['/a.pem']\n", "certificates = ['/a.pem']\nroutes = [{ "},
        {"acme = true\nhost = 'a.org'\n", "acme = true\nroutes = [{ host = 'a.org', "}};

    for (const auto& service : all_services)
        for (const auto& servers : all_servers) {
            SCOPED_TRACE(service.in_service + servers.in_service);
            const auto config = valid(site_with(service.in_service + servers.in_service));
            EXPECT_EQ(config, valid(site_with(service.in_route + servers.in_route + " }]")));
            EXPECT_EQ(config, valid(print_effective(config, test::kKinds)));
        }
}

TEST(Expand, AFirstRouteDoesNotChangeTheCheckOfTheServers) {
    for (const std::string routes : {"", "routes = [{ path = '/a/', respond = 403 }]"}) {
        const auto config = valid(site_with("groups = ['tuned']\ncheck = 'tcp'\n" + routes));
        EXPECT_EQ(config.services.at(0).servers.at(0).checks.at(0).kind, "tcp") << routes;
    }
}

TEST(Expand, NoRouteIsMadeThatTheServiceDoesNotAskFor) {
    const auto count_routes = [](const std::string& keys) {
        return valid(site_with(keys)).services.at(0).routes.size();
    };

    EXPECT_EQ(count_routes("groups = ['blue']\ncertificates = ['/a.pem']\nforward = 'proxy'"), 0U);
    EXPECT_EQ(count_routes("routes = [{ host = 'a', group = 'blue' }]\n[service_defaults]\nservers = ['web']"), 1U);
}

TEST(Expand, MistakesInTheDefaultRouteAreToldOnce) {
    const std::pair<std::string, std::string> mistakes[] = {
        {"groups = ['blue']\nacme = true", "`acme` needs a `host`"},
        {"groups = ['blue']\nhost = 'a'\nroutes = [{ path = '/a/', respond = 403 }]", "`host` works only beside"},
        {"groups = ['blue']\n[service_defaults]\nhost = 'a'", "`host` works only beside"},
        {"groups = ['blue']\nroutes = [{ group = 'green' }]", "is for the same requests"},
        {"groups = ['blue']\nroutes = 1", "`routes` is 1"},
        {"groups = 'blue'\nhost = 'a'", "`groups` is \"blue\""},
        {"groups = ['red']\nhost = 'a'", "there is no [server_group.red]"},
        {"groups = ['blue', 'tuned']\nhost = 'a'", "must be the only one"}};

    for (const auto& [keys, error] : mistakes)
        EXPECT_THAT(errors(parse(site_with(keys), "f", test::kKinds)), ElementsAre(HasSubstr(error))) << keys;
}

TEST(Expand, AddressesAndPortsMayBeRanges) {
    const auto config = valid(R"(
[virtual_service.s]
addresses = ["192.0.2.254-192.0.3.1:80", "192.0.2.9:8000-8001"]
servers = ["10.0.0.1"]
)");
    const auto& service = config.services.at(0);
    std::string all;
    for (const auto& ports : service.ports)
        all += to_string(ports, service.default_protocol) + " ";
    EXPECT_EQ(all, "192.0.2.254:80 192.0.2.255:80 192.0.3.0:80 192.0.3.1:80 192.0.2.9:8000-8001 ");
    EXPECT_TRUE(service.servers.at(0).follows_port);
    EXPECT_EQ(parse(print_effective(config, test::kKinds), "f", test::kKinds).config, config);
}

TEST(Expand, APortAloneMeansAllAddresses) {
    const std::string service = "[virtual_service.s]\nforward = 'proxy'\nservers = ['localhost:8001']\n";
    const auto errors_with = [&](const std::string& address) {
        return errors(parse(service + "address = " + address, "f", test::kKinds));
    };

    EXPECT_EQ(valid(service + "address = ':8080'"), valid(service + "addresses = ['0.0.0.0:8080', '[::]:8080']"));
    EXPECT_EQ(valid(service + "addresses = [':80-82']"), valid(service + "addresses = ['*:80-82']"));
    for (const auto* bad : {"':'", "'::80'", "'::1:80'", "':http'", "':65536'", "'**:80'"})
        EXPECT_THAT(errors_with(bad), ElementsAre(HasSubstr("expected an address with port"))) << bad;
    for (const auto* close : {"'localhost:8080'", "'8080'", "8080"})
        EXPECT_THAT(errors_with(close), ElementsAre(HasSubstr("write \":8080\" for all addresses"))) << close;
}

TEST(Expand, RangesHaveABound) {
    EXPECT_TRUE(parse_virtual_ports("10.0.0.0-10.0.15.255:80", model::Protocol::tcp, 4096));
    EXPECT_FALSE(parse_virtual_ports("10.0.0.0-10.0.16.0:80", model::Protocol::tcp, 4096));
    EXPECT_FALSE(parse_virtual_ports("10.0.0.2-10.0.0.1:80", model::Protocol::tcp, 4096));
    EXPECT_FALSE(parse_virtual_ports("10.0.0.1:81-80", model::Protocol::tcp, 4096));
    EXPECT_FALSE(parse_virtual_ports("2001:db8::1-2001:db8::2:80", model::Protocol::tcp, 4096));
    EXPECT_FALSE(parse_virtual_ports("::-ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff:80", model::Protocol::tcp, 4096));
    EXPECT_EQ(parse_virtual_ports("[2001:db8::ffff-2001:db8::1:0]:80", model::Protocol::tcp, 4096)->size(), 2U);
}

TEST(Expand, AServiceThatFollowsARouterFindsTheOneWithItsAddress) {
    const auto config = valid(R"(
[virtual_router.front]
interface = "eth0"
vrid = 1
addresses = ["192.0.2.1/24"]
[virtual_service.s]
address = "192.0.2.1:80"
active = "master"
)");
    EXPECT_EQ(config.services.at(0).router, "front");
    EXPECT_THAT(
        errors(parse("[virtual_service.s]\naddress = \"192.0.2.1:80\"\nactive = \"master\"\n", "f", test::kKinds)),
        ElementsAre(HasSubstr("f:3:10: `active = \"master\"` needs `router`")));
    EXPECT_THAT(
        errors(parse("[virtual_service.s]\nfwmark = 1\nactive = \"master\"\nrouter = \"x\"\n", "f", test::kKinds)),
        ElementsAre(HasSubstr("f:4:10: there is no [virtual_router.x]")));
}

TEST_F(Files, IncludedFilesAreReadInOrderAndHaveDefaultsOfTheirOwn) {
    write("main.toml", "include = [\"conf.d/*.toml\"]\n[virtual_service.a]\naddress = \"192.0.2.1:80\"\n");
    write("conf.d/20.toml", "[virtual_service.c]\naddress = \"192.0.2.3:80\"\n");
    write("conf.d/10.toml",
          "[service_defaults]\nscheduler = \"rr\"\n[virtual_service.b]\naddress = \"192.0.2.2:80\"\n");
    const auto loaded = load_main();
    EXPECT_THAT(errors(loaded), ElementsAre());
    ASSERT_TRUE(loaded.config);
    ASSERT_EQ(loaded.config->services.size(), 3U);
    EXPECT_EQ(loaded.config->services[1].name, "b");
    EXPECT_EQ(loaded.config->services[1].scheduler, "rr");
    EXPECT_EQ(loaded.config->services[2].scheduler, "wlc");
}

TEST_F(Files, ErrorsNameTheRightFile) {
    write("main.toml", "include = [\"conf.d/*.toml\"]\n[virtual_service.a]\naddress = \"192.0.2.1:80\"\n");
    write("conf.d/1.toml", "[virtual_service.b]\naddress = \"192.0.2.1:80\"\nquorum = -1\n");
    write("conf.d/2.toml", "[virtual_service.a]\nfwmark = 3\n");
    write("conf.d/3.toml", "what\n");
    const auto main = folder_ + "/main.toml", d = folder_ + "/conf.d/";
    EXPECT_THAT(errors(load_main()),
                ElementsAre(d + "1.toml:2:11: tcp 192.0.2.1:80 already belongs to [virtual_service.a] (line 2 of " +
                                main + "); use it only once",
                            HasSubstr(d + "1.toml:3:10: "),
                            HasSubstr(d + "2.toml:1:18: `a` is already defined on line 2 of " + main + ";"),
                            HasSubstr(d + "3.toml:1:")));
}

TEST_F(Files, ASectionOfAnotherTypeIsAnErrorInAnyFile) {
    const std::string table = "[virtual_service.a]\nfwmark = 1\nservers = ['10.0.0.1']\n";
    const std::string array = "[[virtual_service]]\nfwmark = 2\nservers = ['10.0.0.1']\n";
    for (const auto& [first, second] : {std::pair(table, array), std::pair(array, table)}) {
        write("main.toml", "include = ['other.toml']\n" + first);
        write("other.toml", second);
        EXPECT_THAT(errors(load_main()), ElementsAre(HasSubstr(first == array ? "main.toml:2:" : "other.toml:1:")));
    }
}

TEST_F(Files, AnIncludeWithoutWildcardsMustBeThere) {
    write("main.toml", "include = [\"other.toml\"]\n");
    EXPECT_THAT(errors(load_main()), ElementsAre(HasSubstr("main.toml:1:11: ")));
}

const std::string kHttpAndSni = R"(
[virtual_service]
a = { address = "192.0.2.1:80", routes = [{ servers = ["10.0.0.1:80"] }] }
b = { address = "192.0.2.1:443", routes = [{ sni = "*", servers = ["10.0.0.1:443"] }] })";

TEST(ServiceDefaults, AreSkippedWhereTheyDoNotApply) {
    for (const std::string key :
         {"idle_timeout = '2m'", "tls_min_version = '1.3'", "forwarded = true", "max_header_size = 32000"}) {
        const auto text = "service_defaults." + key + kHttpAndSni;
        EXPECT_FALSE(valid(text).services.at(0) == valid(kHttpAndSni).services.at(0)) << key;
        EXPECT_TRUE(valid(text).services.at(1) == valid(kHttpAndSni).services.at(1)) << key;
        EXPECT_TRUE(parse(text, "f", test::kKinds).warnings.empty()) << key;
    }
}

TEST(ServiceDefaults, NameTheServiceThatCannotSkipThem) {
    for (const std::string key : {"require_client_certificate = true", "max_body = 9", "server_tls = true"})
        EXPECT_THAT(errors(parse("service_defaults." + key + kHttpAndSni, "f", test::kKinds)),
                    testing::Contains(HasSubstr("[virtual_service.b] inherits")));
    const auto* fallback =
        "service_defaults.scheduler = 'sed'\n[virtual_service.f]\naddress = '[2001:db8::1]:80'\n"
        "forward = 'fullnat'\nservers = ['10.0.0.1:80']";
    EXPECT_THAT(errors(parse(fallback, "f", test::kKinds)),
                ElementsAre(HasSubstr("[virtual_service.f] inherits `scheduler`")));
}

TEST(GroupCheck, IsReportedOnceWithOrWithoutAUser) {
    for (const std::string check : {"'htpp'", "{ kind = 'tcp', prot = 1 }"})
        for (const auto* user : {"", "virtual_service.s = { address = '192.0.2.1:80', groups = ['g'] }"}) {
            const auto text = "server_group.g = { servers = ['10.0.0.1:80'], check = " + check + " }\n" + user;
            EXPECT_THAT(errors(parse(text, "f", test::kKinds)), testing::SizeIs(1)) << text;
        }
}

TEST(GroupCheck, IsListedOnceForANewService) {
    const auto config = valid(
        "server_group.g = { servers = ['10.0.0.1:80'], check = 'tcp' }\n"
        "virtual_service.s = { address = '192.0.2.1:80', routes = [{ group = 'g' }] }");
    std::vector<std::string> parts;
    for (const auto& change : changed_keys(nullptr, config.services.at(0), test::kKinds, Audience::admins))
        parts.push_back(change.part);
    EXPECT_THAT(parts, ElementsAre("", "check of route *", "group g", "route *", "server 10.0.0.1:80"));
}

}  // namespace
}  // namespace lvs::config
