// SPDX-License-Identifier: GPL-2.0-or-later
//
// Services with routes: what can be configured, and what each error says.
#include <fmt/core.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "lvsd/config/value.hpp"
#include "tests/unit/config/kinds.hpp"

namespace lvs::config {
namespace {

using test::errors_of;
using testing::ElementsAre;
using testing::HasSubstr;

constexpr std::string_view kGroup =
    "[server_group.web]\nservers = ['10.0.0.3:80', { address = '10.0.0.4:80', weight = 7 }]\n";

std::string with(std::string_view routes, std::string_view more = "") {
    return fmt::format("{}[virtual_service.site]\naddress = '192.0.2.1:80'\nroutes = [{}]\n{}\n", kGroup, routes, more);
}

Endpoint at(std::string_view text) {
    return *parse_endpoint(text);
}

TEST(Routes, LateBindingNeedsNoMoreThanTheFirstBytes) {
    EXPECT_EQ(errors_of(with("{ group = 'web' }", "late_binding = 'on'\nfast_path = 'always'")), "");
    EXPECT_THAT(errors_of(with("{ group = 'web' }", "late_binding = 'on'\nproxy_protocol = 'v2'")),
                HasSubstr("does not work with `proxy_protocol`"));
    EXPECT_THAT(errors_of(with("{ servers = ['[2001:db8::1]:80'] }", "late_binding = 'on'")),
                HasSubstr("another IP version"));
    EXPECT_THAT(
        errors_of("[virtual_service.mail]\naddress = '192.0.2.1:25'\nservers = ['10.0.0.1']\nlate_binding = 'on'\n"),
        HasSubstr("clients that speak first"));
}

TEST(Routes, ConnectTimeoutOfKeepalivedIsTranslated) {
    EXPECT_THAT(errors_of("[virtual_service.s]\naddress = '192.0.2.1:25'\nconnect_timeout = '3s'\n"),
                HasSubstr("`timeout` of the check"));
}

TEST(Groups, AreOnePoolAndSurvivePrintingWhateverTheirUsersInherit) {
    const std::string group =
        "[server_group.app]\nservers = ['10.0.0.1:80']\nscheduler = 'lc'\ncheck = 'tcp'\n"
        "persistence = '1m'\nqueue_timeout = '2s'\n[virtual_service.other]\naddress = '192.0.2.1:81'\n";
    for (const auto* other :
         {"routes = [{ group = 'app' }]", "routes = [{ group = 'app' }]\nupper_threshold = 3",
          "routes = [{ group = 'app' }, { path = '/a', group = 'app', checks = [], scheduler = 'rr' }]",
          "forward = 'proxy'\ngroups = ['app']", "groups = ['app']"}) {
        const auto text =
            with("{ group = 'app' }, { path = '/a', group = 'web' }, { path = '/b', group = 'app' }", group + other);
        ASSERT_EQ(errors_of(text), "");
        const auto config = *parse(text, "", test::kKinds).config;
        const auto& site = config.services.at(0);
        ASSERT_EQ(site.pools.size(), 2U);
        EXPECT_EQ(site.routes[2].action, site.routes[0].action);
        EXPECT_EQ(site.pools[0].name + ' ' + site.pools[0].scheduler, "app lc");
        EXPECT_EQ(config.services.at(1).servers.at(0).checks.size(), 1U);
        for (const auto& printed : {print_effective(config, test::kKinds), print_brief(config, test::kKinds, {})})
            EXPECT_EQ(parse(printed, "", test::kKinds).config, config) << printed << errors_of(printed);
    }
    const auto errors_with = [&group](const char* other) {
        return errors_of(with("{ group = 'app' }", group + other));
    };
    EXPECT_THAT(errors_with("groups = ['app', 'web']"), HasSubstr("must be the only one"));
    EXPECT_THAT(errors_with("groups = ['app']\npersistence = '2m'"), HasSubstr("has another `persistence`"));
    EXPECT_THAT(errors_with("routes = [{ group = 'app', servers = ['10.0.0.2:80'] }]"),
                HasSubstr("but other servers here"));
}

TEST(Groups, WarnThatIpvsSharesNoLimit) {
    const auto warnings = [](int limit, std::string_view first, std::string_view second) {
        const auto text = fmt::format(
            "server_group.g.servers = [{{ address = '10.0.0.1:80', upper_threshold = {} }}]\n[virtual_service]\n"
            "a = {{ address = '192.0.2.1:80', {} }}\nb = {{ address = '192.0.2.2:80', {} }}\n",
            limit, first, second);
        EXPECT_EQ(errors_of(text), "");
        return parse(text, "f", test::kKinds).warnings;
    };
    const std::string ipvs = "groups = ['g']", http = "routes = [{ group = 'g' }]";
    EXPECT_THAT(warnings(4, ipvs, ipvs).at(1).message, HasSubstr("IPVS counts `upper_threshold` for each service"));
    EXPECT_EQ(warnings(4, ipvs, http).size(), 1U);
    EXPECT_TRUE(warnings(4, http, http).empty());
    EXPECT_TRUE(warnings(0, ipvs, ipvs).empty());
    EXPECT_TRUE(warnings(4, ipvs, "servers = ['10.0.0.2']").empty());
}

TEST(Routes, AreReadAndPrinted) {
    const auto text = with(
        "{ host = 'WWW.Example.org.', path = '/api/', servers = ['10.0.0.1', { address = '10.0.0.2:8080', weight = 3 "
        "}] },"
        "{ host = '*.example.org', group = 'web', servers = ['10.0.0.1'] }, { host = 'old.org', redirect = 'https' }",
        "check = 'tcp'\naccess_log = 'json'\ncertificates = ['/etc/a.pem', '/etc/b/*.pem']");
    const auto loaded = parse(text, "f", test::kKinds);
    ASSERT_TRUE(loaded.config) << errors_of(text);
    const auto& service = loaded.config->services.front();
    EXPECT_TRUE(service.runs_on(model::Planes::proxy));
    ASSERT_EQ(service.routes.size(), 3U);
    EXPECT_THAT(service.routes[0].match.hosts, ElementsAre("www.example.org"));
    EXPECT_THAT(service.pools[0].servers, ElementsAre(at("10.0.0.1:80"), at("10.0.0.2:8080")));
    EXPECT_THAT(service.pools[1].servers, ElementsAre(at("10.0.0.1:80"), at("10.0.0.3:80"), at("10.0.0.4:80")));
    EXPECT_EQ(std::get<Redirect>(service.routes[2].action).url, "https");
    ASSERT_EQ(service.servers.size(), 4U) << "each server once";
    EXPECT_EQ(service.servers[3].weight, Weight::of(7));
    EXPECT_EQ(service.servers[0].checks.size(), 1U);
    for (const auto& printed :
         {print_effective(*loaded.config, test::kKinds), print_brief(*loaded.config, test::kKinds, {})}) {
        const auto again = parse(printed, "printed", test::kKinds);
        ASSERT_TRUE(again.config) << printed << errors_of(printed);
        EXPECT_EQ(*again.config, *loaded.config) << printed;
        EXPECT_TRUE(again.warnings.empty()) << printed;
    }
}

// The first line of the service is line 3, its routes are on line 5.
TEST(Routes, HaveClearErrors) {
    const auto refused = [](std::string_view routes, std::string_view why, std::string_view more = "") {
        const auto told = errors_of(with(routes, more));
        EXPECT_THAT(told, HasSubstr(why)) << routes;
        EXPECT_EQ(std::ranges::count(told, '\n'), 1) << told;
    };
    const std::string one = "{ servers = ['10.0.0.1:80'] }";
    refused("{ host = 'a b', servers = ['10.0.0.1:80'] }",
            "5:20: `host` is \"a b\", expected a host such as \"www.example.org\"");
    refused("{ host = 'a.org:80', servers = ['10.0.0.1:80'] }", "without a port");
    refused("{ path = 'api', servers = ['10.0.0.1:80'] }",
            "5:20: `path` is \"api\", expected a path that begins with \"/\"");
    refused("{ host = 'a.org' }",
            "5:11: this route needs one of `servers`, `group`, `redirect`, `respond` and `webroot`");
    refused("{ host = 'a.org', group = 'nobody' }", "there is no [server_group.nobody]");
    refused("{ redirect = 'https', servers = ['10.0.0.1:80'] }",
            "only one of servers, `redirect`, `respond` and `webroot`");
    refused(one + ", " + one, "the route on line 5 is for the same requests");
    refused("{ servers = ['10.0.0.1:80', '10.0.0.1:80'] }", "server 10.0.0.1:80 is twice in this route");
    refused(one + ", { host = 'a', servers = [{ address = '10.0.0.1:80', name = 'b' }] }",
            "server 10.0.0.1:80 has other settings on line 5; write it the same in every route");
    refused("{ sni = 'a.org', host = 'a.org', servers = ['10.0.0.1:80'] }",
            "`host` and routes with `sni` cannot be used together");
    refused("{ sni = 'a.org', servers = ['10.0.0.1:80'] }, " + one,
            "some routes of this service have `sni` and others have not");
    refused(one, "is for the same requests", "servers = ['10.0.0.9:80']");
    refused(one, "`routes` works with `protocol = \"tcp\"` only", "protocol = 'udp'");
    refused(one, "`certificates` contains \"a.pem\", expected an absolute path", "certificates = ['a.pem']");
    refused(one, "`access_log_file` needs `access_log`", "access_log_file = '/a'");
    refused("{ servers = ['[2001:db8::1]:80'] }", "`transparent` needs servers of the service's IP version",
            "transparent = true");
    refused("{ webroot = '/a' }", "`webroot` needs a `path` that ends with a slash");
    refused("{ path = '/', webroot = '/a', group = 'web' }",
            "only one of servers, `redirect`, `respond` and `webroot`");
    refused("{ sni = 'a.org', group = 'web', sticky_cookie = 'a' }",
            "`sticky_cookie` and routes with `sni` cannot be used together");
    refused("{ respond = 200, timeout = '1s' }", "this route passes no HTTP to servers");
    refused("{ group = 'web', set_headers = ['X-A'] }", "`set_headers` contains \"X-A\", expected \"Name: value\"");
    refused("{ group = 'web', add_headers = [\"X-A: 1\\n\"] }", "expected one line");
    refused("{ group = 'web', remove_headers = ['Host'] }", "writes this header itself");
    refused("{ group = 'web', set_response_headers = ['Content-Length: 1'] }", "writes this header itself");
    refused("{ sni = 'a.org', servers = ['10.0.0.1:80'] }",
            "`certificates` and routes with `sni` cannot be used together", "certificates = ['/a.pem']");
    EXPECT_THAT(errors_of("[virtual_service.s]\naddress = '192.0.2.1:80'\naccess_log = 'text'\n"),
                HasSubstr("3:14: `access_log` needs `routes`"));
    EXPECT_THAT(errors_of("[virtual_service.s]\nfwmark = 7\nroutes = [{ servers = ['10.0.0.1:80'] }]\n"),
                HasSubstr("`routes` needs `address` instead of `fwmark`"));
}

TEST(Routes, RefuseWrongValuesOfTheirRules) {
    for (const auto& [keys, why] : std::map<std::string, std::string>{
             {"path_regex = '(a'", "is not a valid regular expression"},
             {"header = 'A B'", "`header` has \"A B\", expected"},
             {"method = 'get'", "expected a method in capitals"},
             {"allow = ['10.0.0.0/8', 'office']", "5:51: `allow` contains \"office\", expected an address"},
             {"rate_limit = '100'", "such as \"100/10s\""},
             {"rate_limit_by = 'path'", "`rate_limit_by` needs `rate_limit`"},
             {"set_headers = ['A: ${ip}']", "expected one of the variables ${client}"},
             {"path_regex = '/(a)', rewrite = '/$1'", "write ${1} for a group"},
             {"path_regex = '/(a)', rewrite = '/${2}'", "with that many groups"},
             {"strip_prefix = true", "`strip_prefix` needs `path` or `path_prefix`"},
             {"server_name = 'a'", "`server_name` needs `server_tls = true`"},
             {"hash_by = 'path'", "`hash_by` needs `scheduler = \"mh\"`"},
             {"require_client_certificate = true", "needs `client_ca` in the service"},
             {"error_pages = ['/503.html']", "expected a status from 400 to 599 and its page"}}) {
        const auto told = errors_of(with("{ group = 'web', " + keys + " }"));
        EXPECT_THAT(told, HasSubstr(why));
        EXPECT_EQ(std::ranges::count(told, '\n'), 1) << told;
    }
    EXPECT_THAT(errors_of(with("{ group = 'web', deny = '10.0.0.1' }", "late_binding = 'on'")),
                HasSubstr("does not work with `allow` or `deny` in a route"));
    EXPECT_THAT(errors_of(with("{ servers = [{ srv = '_a._tcp.b', weight = 2 }] }")),
                HasSubstr("`srv` and `weight` cannot be used together"));
}

TEST(Routes, WarnIfTheyCanNeverMatch) {
    const auto warnings = [](const std::string& routes) {
        std::string out;
        const auto loaded = parse(with(routes, "check = 'tcp'"), "f", test::kKinds);
        EXPECT_TRUE(loaded.config) << errors_of(with(routes));
        for (const auto& each : loaded.warnings)
            out += each.message + '\n';
        return out;
    };
    const auto both = [&](const std::string& first, const std::string& second) {
        return warnings("{ respond = 200, " + first + " }, { respond = 200, " + second + " }");
    };
    EXPECT_THAT(both("path = '/v2/*'", "path = '/b'"),
                HasSubstr("* is no wildcard here; write `path_prefix = \"/v2/\"`"));
    EXPECT_THAT(both("path = '/a//%62/'", "path = '/b'"), HasSubstr("paths are normalised; write \"/a/b/\""));
    EXPECT_THAT(both("path = '/a?b'", "path = '/b'"), HasSubstr("can never match"));
    EXPECT_THAT(both("path = '/a/', priority = 1", "host = 'x.a.org', path = '/a/b'"),
                HasSubstr("the route on line 5 gets all its requests"));
    EXPECT_THAT(both("method = ['GET', 'PUT']", "method = 'GET'"), HasSubstr("gets all its requests"));
    EXPECT_THAT(both("host = ['a', 'b']", "host = 'b'"), HasSubstr("gets all its requests"));
    EXPECT_EQ(both("method = 'GET'", "method = ['GET', 'PUT']"), "");
    const std::string detour =
        "{ path = '/admin/', allow = '10.0.0.1', group = 'web' }, { path = '/api/', group = 'web', ";
    EXPECT_THAT(warnings(detour + "strip_prefix = true }"), HasSubstr("takes /api/admin/ to /admin/ of its servers"));
    EXPECT_EQ(warnings(detour + "strip_prefix = true }, { path = '/api/admin/', respond = 404 }"), "");
    EXPECT_EQ(warnings(detour + "rewrite = '/v2/' }"), "");
    const std::string site = "{ host = 'a.org', group = 'web' }, { path = '/admin/', ";
    EXPECT_THAT(warnings(site + "respond = 403 }"), HasSubstr("does not guard /admin/ of a.org"));
    EXPECT_THAT(warnings(site + "allow = '10.0.0.1', group = 'web' }"), HasSubstr("add `priority = 1`"));
    EXPECT_EQ(warnings(site + "respond = 403, priority = 1 }"), "");
    EXPECT_EQ(warnings(site + "respond = 403 }, { host = 'a.org', path = '/admin/', group = 'web' }"), "");
    EXPECT_EQ(warnings(site + "allow = '10.0.0.1', servers = ['10.9.9.9:80'] }"), "");
    EXPECT_EQ(both("path_prefix = '/.'", "path = '/.git/'"), "");
    EXPECT_EQ(both("path = '/a/'", "path = '/a/', client = '10.0.0.0/8'"), "");
}

TEST(Routes, InheritFromTheirServiceAndArePrintedAsTheyWereRead) {
    const ReadFile read = [](const std::string& path) -> Result<std::string> {
        return path == "/office" ? "# ours\n10.1.2.3/8\r\n2001:db8::1\n" : "text";
    };
    const auto text = with(
        "{ host = ['a.org', '*.b.org'], path_prefix = '/a', client = '/office', timeout = '1m', scheduler = 'wrr', "
        "server_tls = false, group = 'web', check = 'http' },"
        "{ name = 'rest', servers = ['10.0.0.3:80', { address = 'web:80', resolve = 'follow', checks = [] }, { srv = "
        "'_a._tcp.b' }], error_pages = ['503: /a.json'] },"
        "{ path = '/b', checks = [], group = 'web' }",
        "timeout = '5s'\nscheduler = 'mh'\nserver_tls = true\nserver_ca = '/ca'\ncheck = 'tcp'\nallow = ['/office', "
        "'10.9.0.0/16']");
    const auto loaded = parse(text, "f", test::kKinds, read);
    ASSERT_TRUE(loaded.config) << to_string(loaded.diagnostics.at(0));
    const auto& service = loaded.config->services.at(0);
    EXPECT_THAT(service.proxy.rules.allow.sorted,
                ElementsAre(*parse_prefix("10.0.0.0/8"), *parse_prefix("2001:db8::1")));
    EXPECT_EQ(service.routes[0].settings.timeout, std::chrono::minutes(1));
    EXPECT_EQ(service.routes[1].settings, service.route_settings);
    EXPECT_EQ(service.pools[1].scheduler, "mh");
    EXPECT_EQ(service.servers.at(0).checks.size(), 2U) << "it has those of all its routes";
    EXPECT_EQ(service.pools[1].servers.at(0).checks.value().at(0).kind, "tcp");
    for (const auto& printed :
         {print_effective(*loaded.config, test::kKinds), print_brief(*loaded.config, test::kKinds, {})})
        EXPECT_EQ(parse(printed, "printed", test::kKinds, read).config, loaded.config) << printed;
}

TEST(Routes, NameTheKeysWhoseFilesHaveChanged) {
    const auto service_with = [](std::string content) {
        const ReadFile read = [&content](const std::string& /*path*/) -> Result<std::string> { return content; };
        return parse(with("{ group = 'web', deny = '/blocked' }"), "f", test::kKinds, read)
            .config.value()
            .services.at(0);
    };
    const auto before = service_with("10.0.0.1");
    EXPECT_EQ(to_string(changed_keys(&before, service_with("10.0.0.2"), test::kKinds, Audience::admins).at(0)),
              "route *: deny: the former file -> the changed file");
    EXPECT_TRUE(changed_keys(&before, service_with("10.0.0.1 # a comment"), test::kKinds, Audience::admins).empty());
}

TEST(TcpProxy, IsReadAndPrinted) {
    const std::string text =
        "[virtual_service]\n"
        "a = { address = '*:5432', forward = 'proxy', servers = ['10.0.0.1', '[2001:db8::1]:5433'], proxy_protocol = "
        "'v2' }\n"
        "b = { addresses = ['*:80-81', '192.0.2.1:5432'], forward = 'proxy', servers = ['10.0.0.1'], stream_timeout = "
        "'1h' }\n"
        "c = { address = '*:443', routes = [{ sni = '*', servers = ['10.0.0.1'] }, { sni = 'a.org', servers = [] }] "
        "}\n";
    const auto loaded = parse(text, "f", test::kKinds);
    ASSERT_TRUE(loaded.config) << errors_of(text);
    EXPECT_TRUE(loaded.warnings.empty());
    EXPECT_FALSE(loaded.config->uses(model::Planes::ipvs));
    const auto& services = loaded.config->services;
    EXPECT_THAT(addresses_of(services[0]), ElementsAre(at("0.0.0.0:5432"), at("[::]:5432")));
    EXPECT_EQ(services[0].proxy.stream_timeout, Duration{}) << "an idle session stays";
    EXPECT_EQ(addresses_of(services[1]).size(), 5U);
    EXPECT_TRUE(services[1].servers[0].follows_port);
    auto config = *loaded.config;
    config.services.pop_back();
    for (const auto& printed : {print_effective(config, test::kKinds), print_brief(config, test::kKinds, {})}) {
        EXPECT_THAT(printed, HasSubstr("address = \"*:5432\""));
        EXPECT_EQ(parse(printed, "printed", test::kKinds).config, config) << printed << errors_of(printed);
    }
}

TEST(TcpProxy, HasClearErrors) {
    const auto refused = [](std::string_view keys, std::string_view why) {
        const auto told = errors_of(fmt::format("[virtual_service]\ns = {{ {} }}\n", keys));
        EXPECT_THAT(told, HasSubstr(why)) << keys;
        EXPECT_EQ(std::ranges::count(told, '\n'), 1) << told;
    };
    const std::string proxy = "address = '*:80', forward = 'proxy', ",
                      ipvs = "address = '192.0.2.1:80', forward = 'nat', ";
    refused(proxy + "protocol = 'udp'", "works with `protocol = \"tcp\"` only");
    refused(proxy + "scheduler = 'sed'", "expected one of \"rr\", \"wrr\", \"lc\", \"wlc\", \"sh\", \"mh\"");
    refused(proxy + "servers = [{ address = '10.0.0.1', forward = 'dr' }]", "a server cannot have `forward = \"dr\"`");
    refused(proxy + "servers = ['127.0.0.1']", "server 127.0.0.1:80 is this service itself");
    refused(proxy + "servers = ['10.0.0.1:0']", "a server cannot have port 0");
    refused(proxy + "check = { kind = 'tcp', via = 'service' }", "remove `via`");
    refused(proxy + "idle_timeout = '1h'", "`stream_timeout` limits");
    refused(proxy + "transparent = true", "`transparent` needs addresses of one IP version");
    refused("fwmark = 7, forward = 'proxy'", "needs `address` instead of `fwmark`");
    refused("address = '192.0.2.1:0', persistence = '1m', forward = 'proxy'", "cannot listen on every port");
    refused("address = '*:80', forward = 'nat'", "set `forward = \"proxy\"`");
    refused(ipvs + "servers = [{ address = '10.0.0.1', forward = 'proxy' }]", "works only for a whole service");
    refused(ipvs + "proxy_protocol = 'v1'",
            "needs `routes` or `forward = \"proxy\"` (`forward = \"fullnat\"` has it, too)");
    refused(
        "address = '*:80', late_binding = 'on', routes = [{ group = 'web' }] }\n[server_group]\nweb = { servers = []",
        "does not work with \"*\" as its address");
}

TEST(Routes, WarnOfSettingsOfIpvs) {
    const auto loaded = parse(with("{ servers = ['10.0.0.1:80'] }", "tunnel = 'gre'"), "f", test::kKinds);
    ASSERT_TRUE(loaded.config);
    ASSERT_EQ(loaded.warnings.size(), 1U);
    EXPECT_THAT(to_string(loaded.warnings.front()),
                HasSubstr("6:10: `tunnel` has no effect on a service with `routes`"));
}

}  // namespace
}  // namespace lvs::config
