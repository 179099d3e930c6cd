// SPDX-License-Identifier: GPL-2.0-or-later
//
// The import of haproxy.cfg: what it writes, and what it confesses. tests/netns/proxy/test_from_haproxy.py compares the
// results with HAProxy itself.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "checkers/checkers.hpp"
#include "lvsd/tools/import/import.hpp"

namespace lvs::import_from {
namespace {

const Options kHaproxyOptions{
    .host = "", .read_files = [](const std::string& path) {
        const std::map<std::string, std::string> files{{"/hosts.map", "# hosts\na.org one\nb.org two\n"},
                                                       {"/list", "/a.pem [alpn h2 ssl-min-ver TLSv1.3] a.org\n"},
                                                       {"/blocked", "10.0.0.0/8\n"}};
        return files.contains(path) ? std::vector<SourceFile>{{path, files.at(path)}} : std::vector<SourceFile>();
    }};

Imported from_haproxy(const std::string& rules, const std::string& mode = "http") {
    const auto text = "defaults\n mode " + mode + "\nfrontend f\n bind :80\n default_backend one\n" + rules +
                      "\nbackend one\n server a 10.0.0.1:80\nbackend two\n server b 10.0.0.2:80\n";
    EXPECT_EQ(recognise(text), Format::haproxy);
    return import_text(Format::haproxy, {"/haproxy.cfg", text}, checkers::kinds(), kHaproxyOptions);
}

std::string warnings_of(const Imported& imported) {
    std::string out;
    for (const auto& remark : imported.remarks)
        if (remark.matters) out += to_string(remark) + '\n';
    return out;
}

TEST(Haproxy, RulesBecomePlainKeys) {
    for (const auto& [rules, keys] : std::map<std::string, std::string>{
             {"use_backend two if { path_beg -i /a /b/ }", "path = \"/b/\", path_prefix = \"/a\", ignore_case = true"},
             {"acl h hdr(host) -i a.org\nacl h hdr(host) -i B.org\nuse_backend two if h",
              "host = [\"a.org\", \"b.org\"], exact_host = true"},
             {"use_backend %[req.hdr(host),lower,map(/hosts.map)]",
              "{ name = \"two\", host = \"b.org\", exact_host = true"},
             {"use_backend two if { path_end .php }\nhttp-request deny if { path_beg /a/ } { path_end .x }",
              "{ path = \"/a/\", path_suffix = \".x\", respond = 403 }"},
             {"use_backend two if { path_end .php }\nuse_backend one if { path_beg /a/ }\nhttp-request set-header A b "
              "if { path_beg /a/ }",
              "path = \"/a/\", path_suffix = \".php\""},
             {"http-request deny if { src -f /blocked }", "\ndeny = \"/blocked\"\n"},
             {"http-request deny unless { src 10.0.0.0/255.0.0.0 } || { src ::1 }",
              "\nallow = [\"10.0.0.0/8\", \"::1\"]"},
             {"tcp-request connection accept if { src 10.0.0.1 }\ntcp-request connection reject",
              "\nallow = \"10.0.0.1\"\n"},
             {"http-request set-header X-Real-IP \"%[src] 100%%\"", "set_headers = [\"X-Real-IP: ${client} 100%\"]"},
             {"global\ntune.http.maxhdr 20", "max_headers = 20"},
             {"rspidel ^Server:.*", "remove_response_headers = [\"Server\"]"},
             {"http-request set-uri %[url,regsub(^/a/,/,)]", "rewrite = \"/${1}\""},
             {"use_backend b if { path /b }\nbackend b\nserver s 10.0.0.3:80 send-proxy", "proxy_protocol = \"v1\""},
             {"listen l\nbind :81\noption httpchk\nserver s 10.0.0.3:80 check proto h2", "http = \"2\""},
             {"listen l\nbind :81\nserver s a.consul:80 resolvers r\nresolvers r\nnameserver n 127.0.0.1:8600",
              "name_servers = [\"127.0.0.1:8600\"]"},
             {"http-request set-path /app%[path]", "rewrite = \"/app${path}\""},
             {"stick-table type string size 1k store http_req_rate(1m)\nhttp-request track-sc1 hdr(Host)\nhttp-request "
              "deny deny_status 429 if { sc1_http_req_rate ge 11 }",
              "rate_limit = \"10/1m\"\nrate_limit_by = \"header Host\""}}) {
        const auto imported = from_haproxy(rules);
        EXPECT_THAT(imported.toml, testing::HasSubstr(keys)) << rules;
        EXPECT_EQ(warnings_of(imported), "") << rules;
    }
}

TEST(Haproxy, EveryLossHasARemarkWithItsLine) {
    for (const auto* rule :
         {"compression algo deflate", "option httpclose", "http-reuse never", "retry-on 503", "timeout client-fin 1s",
          "log 10.0.0.9 local0", "bind /run/socket", "http-request auth unless { http_auth(users) }",
          "http-request tarpit", "bind :81 mss 1400", "http-request cache-use c",
          "http-request deny unless { ssl_c_s_dn(cn) a }", "use_backend two if { urlp(v) 2 }",
          "log \"$TARGET\" local0"}) {
        const auto imported = from_haproxy(rule);
        EXPECT_THAT(warnings_of(imported), testing::StartsWith("/haproxy.cfg:6: ")) << rule;
        EXPECT_TRUE(imported.is_valid) << imported.toml;
    }
    EXPECT_THAT(from_haproxy("http-request auth unless { http_auth(users) }").toml,
                testing::HasSubstr("{ respond = 403 }"))
        << "it must not open the site";
    EXPECT_THAT(warnings_of(from_haproxy("http-request set-path /b\nuse_backend two if { path /b }")),
                testing::HasSubstr("an earlier rule changes the request"));
    EXPECT_THAT(warnings_of(from_haproxy("http-request deny if { urlp(v) 2 }")), testing::HasSubstr("decodes a query"));
    EXPECT_THAT(warnings_of(from_haproxy("mode tcp\nuse_backend two if { path /b }")),
                testing::HasSubstr("lvsd tests every request"));
    const auto limited = [](const std::string& tracked) {
        return warnings_of(
            from_haproxy("stick-table type ip size 1k store http_req_rate(10s)\nhttp-request track-sc0 src" + tracked +
                         "\nhttp-request deny deny_status 429 if { path_beg /a } { sc_http_req_rate(0) gt 3 }"));
    };
    EXPECT_THAT(limited(""), testing::HasSubstr("HAProxy counted others"));
    EXPECT_EQ(limited(" if { path_beg /a }"), "");
    EXPECT_THAT(warnings_of(from_haproxy("use_backend two if { src 10.0.0.1 }", "tcp")),
                testing::HasSubstr("only one backend is used"));
}

void expect_unsafe(const std::string& rules, const std::string& mode = "http") {
    const auto imported = from_haproxy(rules, mode);
    EXPECT_FALSE(imported.is_valid) << rules;
    EXPECT_THAT(warnings_of(imported), testing::ContainsRegex("cfg:[0-9]+: UNSAFE: .*remove `unsafe_import`")) << rules;
}

TEST(Haproxy, AnUnknownWordCountsAsAProtection) {
    for (const std::string before : {"",
                                     "option",
                                     "no option",
                                     "filter",
                                     "http-request",
                                     "http-response",
                                     "http-after-response",
                                     "tcp-request connection",
                                     "tcp-response content",
                                     "http-request deny",
                                     "http-request deny if",
                                     "use_backend",
                                     "bind :81",
                                     "global\n",
                                     "global\nssl-default-bind-options",
                                     "global\nssl-default-server-options",
                                     "defaults\n",
                                     "defaults\ndefault-server",
                                     "backend b\n",
                                     "backend b\nserver s 10.0.0.3:80",
                                     "backend b from"})
        expect_unsafe(before + " novel");
    for (const std::string rule : {"http-request deny", "http-request allow", "http-request del-header A",
                                   "use_backend two", "tcp-request content reject", "redirect scheme https"})
        expect_unsafe(rule + " if { novel }");
}

TEST(Haproxy, ALostProtectionMakesTheFileInvalid) {
    for (const auto* rules : {"use_backend two if { nbsrv(none) lt 1 }",
                              "http-request set-header A %[date]",
                              "http-response set-header A b if { status 200 }",
                              "bind :81 ssl crt /a.pem strict-sni",
                              "use_backend two if { hdr(host) -f /missing }",
                              "bind \":${PORT}\"",
                              "userlist u\n.if defined(X)",
                              "bind :81 ssl crt /a.pem crl-file /crl",
                              "bind :81 ssl crt-list /list",
                              "bind :81 accept-proxy\ntcp-request connection reject unless { src 10.0.0.1 }",
                              "frontend g\nbind 192.0.2.1:80",
                              "http-request del-header Upgrade",
                              "http-request set-path /a%[path]\nhttp-request set-path /b%[path]",
                              "use_backend %[hdr(x),map(/hosts.map)]",
                              "http-request del-header A\nhttp-request set-header B %[hdr(a)]",
                              "http-response set-header Access-Control-Allow-Origin %[req.hdr(origin)]",
                              "http-request replace-header A b c\nhttp-request deny if { hdr(a) c }",
                              "http-request deny if { src_get_gpc0 gt 0 }",
                              "use_backend b if { urlp(v) 2 }\nbackend b\nhttp-request deny",
                              "listen l\nbind :81\nserver a 10.0.0.1:80\nserver b 10.0.0.2:80 send-proxy",
                              "listen l\nbind :81\nserver a 10.0.0.1:80\nserver b 10.0.0.2:80 ssl",
                              "listen l\nbind :81\nserver a 10.0.0.1:80 ssl ssl-min-ver TLSv1.3"})
        expect_unsafe(rules);
    const std::string table = "stick-table type ip size 1k store http_req_rate(1m),conn_rate(1m),conn_cur\n";
    expect_unsafe(table +
                  "http-request track-sc0 hdr(x-forwarded-for)\nhttp-request deny if { sc0_http_req_rate gt 5 }");
    expect_unsafe(table + "http-request track-sc0 src if { path /a }\nhttp-request deny if { src_http_req_rate gt 5 }");
    for (const std::string counter : {"sc0_conn_rate", "sc0_conn_cur"})
        expect_unsafe(table + "tcp-request connection track-sc0 src\ntcp-request connection reject if { " + counter +
                          " gt 5 } || { " + counter + " gt 50 }",
                      "tcp");
}

TEST(Haproxy, EachFamilyHasTheOptionsOfItsBind) {
    EXPECT_THAT(from_haproxy("bind :::80 v6only ssl crt /a.pem").toml, testing::HasSubstr("/a.pem"));
}

TEST(Haproxy, ManyRulesStayFewRoutesOrSayThatTheyDoNot) {
    std::string hosts, headers;
    for (int i = 0; i < 300; ++i) {
        hosts += "use_backend two if { hdr(host) -i h" + std::to_string(i) + " } { path_beg /a }\n";
        if (i < 30)
            headers += "http-request set-header A" + std::to_string(i) + " b if { hdr(B" + std::to_string(i) +
                       ") -m found }\n";
    }
    EXPECT_EQ(warnings_of(from_haproxy(hosts)), "");
    EXPECT_THAT(warnings_of(from_haproxy(headers)), testing::HasSubstr("too many routes"));
}

TEST(Haproxy, WithKeepalivedTheTrackerOfItsProcessGoes) {
    const SourceFile keepalived{
        "k",
        "vrrp_script up {\n script \"/usr/bin/killall -0 haproxy\"\n weight 2\n}\nvrrp_instance web {\n interface "
        "eth0\n"
        " virtual_router_id 1\n priority 101\n virtual_ipaddress {\n 192.0.2.10/24\n }\n track_script {\n up\n }\n}\n"};
    const SourceFile haproxy{"h", "listen db\n bind 192.0.2.10:5432\n server a 10.0.0.1:5432\n"};
    const auto pair =
        import_texts({{Format::keepalived, keepalived}, {Format::haproxy, haproxy}}, checkers::kinds(), {});
    EXPECT_EQ(warnings_of(pair), "");
    EXPECT_THAT(pair.toml,
                testing::AllOf(testing::HasSubstr("priority = 103"), testing::HasSubstr("[virtual_service.db]"),
                               testing::Not(testing::HasSubstr("[tracker"))));
    EXPECT_THAT(import_text(Format::keepalived, keepalived, checkers::kinds(), {}).toml,
                testing::HasSubstr("process = \"haproxy\""));
}

TEST(Haproxy, EachBackendKeepsItsLimit) {
    const auto imported = from_haproxy(
        "use_backend admin if { path /a }\nuse_backend app if { path /b }\n"
        "frontend g\n bind :81\n default_backend app\n"
        "backend app\n server s 10.0.0.3:80 maxconn 2\nbackend admin\n server s 10.0.0.3:80 maxconn 10");
    EXPECT_FALSE(imported.toml.contains("servers = []")) << imported.toml;
    for (const auto* key : {"upper_threshold = 2", "upper_threshold = 10", "separate_limits = true"})
        EXPECT_THAT(imported.toml, testing::HasSubstr(key));
    EXPECT_EQ(warnings_of(imported), "");
}

TEST(Haproxy, ABackendKeepsItsQueueTimeout) {
    const auto imported = from_haproxy(
        "use_backend x if { path /x }\nuse_backend y if { path /y }\n"
        "backend x\n timeout queue 20s\n server s 10.0.0.3:80 maxconn 2\n"
        "backend y\n timeout queue 1s\n server s 10.0.0.4:80 maxconn 2");
    EXPECT_THAT(imported.toml, testing::HasSubstr("[server_group.y]\nqueue_timeout = \"1s\""));
    EXPECT_THAT(imported.toml, testing::HasSubstr("queue_timeout = \"20s\""));
    EXPECT_EQ(warnings_of(imported), "");
}

}  // namespace
}  // namespace lvs::import_from
