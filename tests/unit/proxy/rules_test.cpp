// SPDX-License-Identifier: GPL-2.0-or-later
//
// The rules of routes: paths, answers, headers, clients and their limits, and schedulers.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <random>
#include <set>
#include <thread>

#include "lvsd/base/path.hpp"
#include "tests/unit/proxy/rig.hpp"

namespace lvs::proxy {
namespace {

using namespace std::chrono_literals;

model::Networks networks(const std::string& text) {
    model::Networks out{{text}, {}};
    out.add(model::parse_networks(text).value());
    return out;
}

Member member(std::uint16_t number) {
    return {.address = {IpAddress::from_v4(0x0a000000U + number), 80}, .slots = {number}};
}

struct Site : Rig {
    explicit Site(std::vector<TestRoute> routes, model::ProxySettings settings = {})
        : Rig(config_of(std::move(routes), std::move(settings))) {}
    static ServiceConfig config_of(std::vector<TestRoute> routes, model::ProxySettings settings) {
        for (auto& route : routes)
            if (route.servers.empty()) route.servers = {member(1)};
        return config_with(Mode::http, routes, std::move(settings));
    }
    // Returns the status. `seen` is the head that a server got, and `got` the response.
    int get(const std::string& target, const std::string& fields = "", const char* from = "192.0.2.7",
            bool responds = true) {
        auto& client = connect(*IpAddress::parse(from));
        send(client, fmt::format("GET {} HTTP/1.1\r\nHost: A.org:81\r\n{}\r\n", target, fields));
        seen.clear();
        for (auto* each : servers)
            if (!each->received.empty()) {
                seen = each->take();
                server = static_cast<ServerConnection*>(each->connection)->address;
                if (responds) send(*each, "HTTP/1.1 200 OK\r\nServer: s\r\nContent-Length: 0\r\n\r\n");
            }
        got = client.take();
        if (responds && client.connection != nullptr) close(client);
        return got.empty() ? 0 : std::stoi(got.substr(9));
    }
    std::string target_for(const std::string& target) {
        return get(target) == 200 ? seen.substr(4, seen.find(" HTTP") - 4) : got.substr(9, 3);
    }
    std::string seen, got;
    Endpoint server;
};

TEST(Paths, reach_the_server_as_written_unless_their_readings_take_different_routes) {
    Site site({{}, {.match = {.paths = {"/admin/"}}}});
    for (const auto* path : {"/b/a//b", "/b/./a", "//key", "/fit/https://a.net/a", "/f/a%2F..%2Fb", "/100%",
                             "/100%%20off", "/a%2Eb", "/admin/a//b?%00"})
        EXPECT_EQ(site.target_for(path), path);
    for (const auto& [written, sent] : std::map<std::string, std::string>{{"//admin/", "/admin/"},
                                                                          {"/admin/../a", "/a"},
                                                                          {"/%61dmin/%2e%2e/a", "/a"},
                                                                          {"//a/admin/", "/a/admin/"},
                                                                          {"/a//../admin/", "/admin/"},
                                                                          {"/a%2F..%2Fadmin/", "400"},
                                                                          {"/%%36%31dmin/", "400"},
                                                                          {"/%u0061dmin/", "400"},
                                                                          {"/a%00", "400"}})
        EXPECT_EQ(site.target_for(written), sent) << written;
}

TEST(Paths, are_normalised_by_a_rewrite_that_changes_nothing) {
    const TestRoute route{.path = {.rewrite = "${path}"}};
    Site site({route});
    for (const auto& [written, normal] :
         std::map<std::string, std::string>{{"//a//b/", "/a/b/"},
                                            {"/%61%7e/%2D", "/a~/-"},
                                            {"/x/../a/./b/..", "/a/"},
                                            {"/../%2e%2E/a", "/a"},
                                            {"/a%2Fb/%2f%20", "/a%2Fb/%2f%20"},
                                            {"/a/.git/..b?x=//../%zz", "/a/.git/..b?x=//../%zz"},
                                            {"/a;v=1/b", "/a;v=1/b"},
                                            {"/%zz", "/%zz"},
                                            {"/a%", "/a%"},
                                            {"/%00", "400"},
                                            {"/a%2F..%2Fb", "400"},
                                            {"/a/..;/b", "400"},
                                            {"/a\\..\\b", "400"},
                                            {"/\\b", "400"}})
        EXPECT_EQ(site.target_for(written), normal) << written;
    model::ProxySettings settings;
    settings.merges_slashes = false;
    EXPECT_EQ(Site({route}, settings).target_for("//a//b/./"), "/a//b/");
}

TEST(Paths, keep_their_spelling_in_a_rewrite_or_a_redirect_unless_it_could_mean_more) {
    Site site({{.match = {.paths = {"/s/"}}, .path = {.strips_prefix = true}},
               {.match = {.paths = {"/r/"}, .regex = "^/r/(.*)"}, .path = {.rewrite = "/fit/https://${1}"}},
               {.match = {.paths = {"/go/"}}, .action = model::Redirect{"${path}"}, .path = {.strips_prefix = true}}});
    for (const auto& [written, sent] :
         std::map<std::string, std::string>{{"/s/9/https://a.net/?//", "/9/https://a.net/?//"},
                                            {"/r/a.net/%7Eb", "/fit/https://a.net/%7Eb"},
                                            {"/s/a//b/../c", "/a/c"},
                                            {"/s/a//b/%2e%2e/c", "/a/c"},
                                            {"/s//a.net/b", "/a.net/b"},
                                            {"/%73/a//b", "/a/b"}})
        EXPECT_EQ(site.target_for(written), sent) << written;
    for (const auto& [written, location] : {std::pair("/go/a//b", "/a//b"), {"/go//a.net/", "/a.net/"}}) {
        site.get(written);
        EXPECT_THAT(site.got, testing::HasSubstr(fmt::format("Location: {}\r\n", location)));
    }
}

// A server gets the rewrite of the normal path, or a spelling that it cannot read as a guarded path or as one outside.
TEST(Paths, get_round_no_rule_by_their_spelling_in_a_rewrite) {
    const std::array<std::string_view, 12> parts{"/", "/", "/", ".", "a", "x", "%2e", "%2F", "%", ";", "\\", "%78"};
    const auto routes_with = [](const std::string& directory) {
        return std::vector<TestRoute>{{.match = {.paths = {"/in/"}}, .path = {.rewrite = directory}},
                                      {.match = {.paths = {"/in/x/"}}, .action = model::Respond{.status = 403}}};
    };
    std::mt19937 random(1);
    int spelled = 0;
    for (const std::string directory : {"/", "/out/"}) {
        Site site(routes_with(directory));
        for (int i = 0; i < 5000; ++i) {
            std::string path = "/in/";
            for (auto left = random() % 8; left != 0; --left)
                path += parts[random() % parts.size()];
            const auto sent = site.target_for(path);
            if (!sent.starts_with('/') || normalise_path(sent) == sent) continue;

            ++spelled;
            ASSERT_EQ(normalise_path(sent), directory + normalise_path(path)->substr(4)) << path;
            for (const auto& reading : all_readings(sent))
                ASSERT_TRUE(reading.starts_with(directory) && !reading.starts_with(directory + "x/")) << path;
        }
    }
    EXPECT_GT(spelled, 500);
}

TEST(Paths, stay_as_they_are_when_normalised_again) {
    const std::array<std::string_view, 12> parts{"/", "/", ".", "a", "%2e", "%2F", "%25", "%", "2", ";", "\\", "%61"};
    std::mt19937 random(1);
    for (int i = 0; i < 50'000; ++i) {
        std::string path = "/";
        for (auto left = random() % 8; left != 0; --left)
            path += parts[random() % parts.size()];
        const auto normal = normalise_path(path, i % 2 == 0);
        if (is_plain_path(path)) {
            ASSERT_TRUE(normal == path && other_readings(path).empty()) << path;
        }
        if (normal) {
            ASSERT_TRUE(normalise_path(*normal, i % 2 == 0) == normal && !has_dot_segment(*normal)) << path;
        }
    }
}

TEST(Paths, meet_the_rules_of_every_route_that_a_server_could_take_them_for) {
    Site site({{},
               {.match = {.paths = {"/admin/"}}, .rules = {.allow = networks("10.0.0.0/8")}},
               {.match = {.paths = {"/off/"}}, .action = model::Respond{.status = 404}}});
    for (const auto* path : {"/admin/", "//admin/", "/%61dmin/", "/x/../admin/", "/admin%2Fx", "/admin;a/x"}) {
        EXPECT_EQ(site.get(path), 403) << path;
        EXPECT_EQ(site.get(path, "", "10.1.1.1"), 200) << path;
    }
    EXPECT_EQ(site.get("/off%2Fx"), 400);
    EXPECT_EQ(site.get("/other%2Fx"), 200);
}

TEST(Actions, strip_and_rewrite_the_path_and_keep_the_query) {
    Site site({{.match = {.paths = {"/s/"}, .prefixes = {"/p"}}, .path = {.strips_prefix = true}},
               {.match = {.paths = {"/old/"}}, .path = {.rewrite = "/new/"}},
               {.match = {.paths = {"/u/"}, .regex = "^/u/([0-9]+)(/.*)?$"}, .path = {.rewrite = "/user${2}?id=${1}"}},
               {.path = {.rewrite = "/${host}${path}"}}});
    for (const auto& [written, rewritten] : std::map<std::string, std::string>{{"/s/a?q", "/a?q"},
                                                                               {"/s/", "/"},
                                                                               {"/p", "/"},
                                                                               {"/p/a", "/a"},
                                                                               {"/pa", "/a"},
                                                                               {"/p../a", "400"},
                                                                               {"/old/a/", "/new/a/"},
                                                                               {"/u/7", "/user?id=7"},
                                                                               {"/u/7/x?a=b", "/user/x?id=7&a=b"},
                                                                               {"/z", "/a.org/z"}})
        EXPECT_EQ(site.target_for(written), rewritten) << written;
}

TEST(Headers, of_the_route_are_on_own_errors_unless_they_describe_the_content) {
    model::ProxySettings settings;
    settings.rules.response.set = {"A: ${header:Origin}", "Cache-Control: max-age=99", "Content-Type: image/png"};
    settings.maintenance_page = "soon";
    Site site({{.match = {.paths = {"/a"}},
                .action = model::ToPool{.sticky_cookie = "s"},
                .rules = {.rate_limit = {"1/1m"}},
                .settings = {.retries = 0}}},
              settings);
    site.refuses = true;
    for (const auto& [path, status] : {std::pair("/a", 503), {"/a", 429}, {"/b", 404}}) {
        EXPECT_EQ(site.get(path, "Origin: o\r\n"), status);
        EXPECT_THAT(site.got, testing::HasSubstr("\r\nA: o\r\n"));
        EXPECT_THAT(site.got, testing::Not(testing::ContainsRegex("max-age|png|Cookie")));
    }
}

TEST(Headers, take_values_from_others_and_are_replaced) {
    TestRoute route;
    route.rules.request = {.set = {"A: ${header:B}", "C: ${header_last:b}", "D: ${header:None}", "Host: ${header:H}"},
                           .remove = {"B"},
                           .replace = {"E ~ ^a(.) => ${1}${1}", "Host ~ ^(.*):81 => ${1}"}};
    route.rules.response = {.set = {"F: ${response_header:Server} ${header:B}"}, .replace = {"server ~ s => t"}};
    Site site({route});
    EXPECT_EQ(site.get("/", "B: 1\r\nB: 2, 3\r\nD: forged\r\nE: ab\r\nE: c\r\nH: no host\r\n"), 200);
    for (const auto* lines : {"\nA: 1, 2, 3\r\nC: 3\r", "\nE: bb\r\nE: c\r", "\nHost: A.org\r"})
        EXPECT_THAT(site.seen, testing::HasSubstr(lines));
    EXPECT_THAT(site.seen, testing::Not(testing::ContainsRegex("forged|B:")));
    EXPECT_THAT(site.got, testing::HasSubstr("Server: t\r\nF: s 1, 2, 3\r"));
}

TEST(Retries, come_each_second_and_end_with_their_number_or_their_client) {
    Site site({{.settings = {.retries = 2}}});
    const auto wait = [&site](Duration time) {
        site.pass(time);
        site.balancer.serve_queue();
        site.run();
    };
    const std::string post = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nab";
    site.refuses = true;
    auto &client = site.connect(), &gone = site.connect();
    site.send(client, post);
    site.send(gone, post);
    site.reset(gone);
    wait(999ms);
    EXPECT_EQ(site.servers.size(), 2U);
    wait(1ms);
    wait(1s);
    EXPECT_EQ(site.servers.size(), 4U);
    EXPECT_THAT(client.take(), testing::StartsWith("HTTP/1.1 503"));
    site.send(client, post);
    site.refuses = false;
    wait(1s);
    EXPECT_THAT(site.servers.back()->take(), testing::EndsWith("\r\n\r\nab"));
    site.close(*site.servers.back());
    EXPECT_THAT(client.take(), testing::StartsWith("HTTP/1.1 502")) << "the server may have read it";
    EXPECT_FALSE(site.balancer.has_queue());
}

TEST(Passwords, are_checked_in_turns_and_once_and_delay_nobody_else) {
    TestRoute guarded{.match = {.paths = {"/in/"}}};
    guarded.rules.basic_auth.users = {"a:$6$" + std::string(30, 'x')};
    Site site({{}, guarded});
    const std::string right = "Authorization: Basic YTpi\r\n", wrong = "Authorization: Basic YTpj\r\n",
                      unknown = "Authorization: Basic eDpi\r\n";
    const auto ask = [&site](const std::string& field, std::uint32_t from) {
        auto& client = site.connect(IpAddress::from_v4(from));
        site.send(client, "GET /in/ HTTP/1.1\r\nHost: a\r\n" + field + "\r\n");
        return &client;
    };
    const auto hash_two = [&site] {
        for (int i = 0; i < 2; ++i)
            site.balancer.on_password(site.balancer.next_password()->password == "b");
        site.run();
    };
    const std::array guesses{ask(wrong, 1), ask(wrong, 1), ask(wrong, 1), ask(wrong, 1)};
    ask(right, 2);
    ask(right, 2);
    site.reset(*guesses[2]);
    EXPECT_TRUE(site.servers.empty());
    hash_two();
    EXPECT_EQ(site.servers.size(), 2U);
    EXPECT_EQ(site.get("/"), 200);
    EXPECT_EQ(site.get("/in/", right), 200);
    EXPECT_EQ(site.get("/in/", right + wrong), 401);
    EXPECT_EQ(site.get("/in%2Fx"), 401);
    auto* stranger = ask(unknown, 3);
    hash_two();
    for (auto* each : {guesses[0], guesses[1], stranger})
        EXPECT_THAT(each->take(), testing::StartsWith("HTTP/1.1 401"));
    site.pass(5s);
    EXPECT_THAT(guesses[3]->take(), testing::StartsWith("HTTP/1.1 429"));
    EXPECT_FALSE(site.balancer.has_queue());
}

TEST(Compression, ends_at_its_limit_of_memory_and_gives_the_memory_back) {
    Site site({{.settings = {.compression = {.is_on = true}}}});
    auto& used = site.service->config->compressor_memory;
    for (const auto before : {std::size_t{0}, Compressor::kMaxMemory}) {
        used = before;
        auto& client = site.connect();
        site.send(client, "GET / HTTP/1.1\r\nHost: a\r\nAccept-Encoding: gzip\r\n\r\n");
        site.send(*site.servers.back(), "HTTP/1.1 200 OK\r\nContent-Type: text/css\r\nContent-Length: 999\r\n\r\nab");
        EXPECT_EQ(client.take().contains("gzip"), before == 0);
        site.close(*site.servers.back());
        EXPECT_FALSE(client.take().ends_with("0\r\n\r\n")) << "the client must see that the body is cut";
        EXPECT_EQ(used, before);
    }
}

TEST(Compression, asks_again_for_the_whole_only_if_a_range_could_continue_a_compressed_download) {
    const std::string range = "Content-Range: bytes 8-9/10\r\n";
    for (const auto& [fields, asks_again] : {std::pair(range + "Content-Type: video/mp4\r\n", false),
                                             {range + "Content-Type: text/css\r\n", true},
                                             {range, true},
                                             {"Content-Type: multipart/byteranges\r\n", true}}) {
        Site site({{.settings = {.compression = {.is_on = true}}}});
        auto& client = site.connect();
        site.send(client,
                  "GET / HTTP/1.1\r\nHost: a\r\nAccept-Encoding: gzip\r\nRange: bytes=8-\r\nIf-Range: a date\r\n\r\n");
        ASSERT_THAT(site.servers.back()->take(), testing::HasSubstr("Range: bytes=8-"));
        site.send(*site.servers.back(), "HTTP/1.1 103 Early Hints\r\n\r\n");
        site.send(*site.servers.back(), "HTTP/1.1 206 Part\r\n" + fields + "Content-Length: 2\r\n\r\nab");

        const auto again = site.servers.back()->take();
        EXPECT_EQ(client.take().contains("206"), !asks_again) << fields;
        EXPECT_EQ(again.contains("Accept-Encoding") && !again.contains("Range"), asks_again) << fields;
    }
}

TEST(Actions, answer_without_a_server) {
    model::ProxySettings settings;
    settings.rules.response.set = {"A: service"};
    settings.rules.pages = {model::parse_error_page(404, "", "<p>gone").value(),
                            model::parse_error_page(403, "", "no").value()};
    Site site({{.match = {.paths = {"/r/"}},
                .action = model::Redirect{"https://b.org${path}${query}", 307},
                .path = {.strips_prefix = true}},
               {.match = {.paths = {"/ok"}},
                .action = model::Respond{.status = 200, .body = "{}"},
                .rules = {.response = {{"Content-Type: application/json"}}}},
               {.match = {.paths = {"/empty"}}, .action = model::Respond{.status = 204}},
               {.match = {.paths = {"/own"}},
                .action = model::Respond{.status = 403},
                .rules = {.pages = {model::parse_error_page(403, "/f",
                                                            "HTTP/1.0 410 Gone\r\nConnection: close\r\nB: 1\r\n\r\nx")
                                        .value()}}}},
              settings);
    EXPECT_EQ(site.get("/r/a?b"), 307);
    EXPECT_THAT(site.got, testing::HasSubstr("Location: https://b.org/a?b\r\nA: service\r\n"));
    site.get("/ok");
    EXPECT_EQ(site.got,
              "HTTP/1.1 200 OK\r\nA: service\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}");
    site.get("/empty");
    EXPECT_EQ(site.got, "HTTP/1.1 204 No Content\r\nA: service\r\n\r\n");
    site.get("/own");
    EXPECT_EQ(site.got, "HTTP/1.1 410 Gone\r\nB: 1\r\nA: service\r\nContent-Length: 1\r\n\r\nx");
    EXPECT_EQ(site.get("/none"), 404);
    EXPECT_THAT(site.got, testing::AllOf(testing::HasSubstr("text/html"), testing::EndsWith("<p>gone")));
    EXPECT_TRUE(site.servers.empty());
}

TEST(Headers, have_variables_and_the_route_has_the_last_word) {
    model::ProxySettings settings;
    settings.rules.request.set = {"X-Real-IP: ${client}", "A: service", "B: service", "Who: ${client_subject}"};
    auto server = member(1);
    server.name = "web-1";
    Site site(
        {{.servers = {server},
          .rules = {.request = {{"A: ${scheme} ${host} ${authority} ${port} $${x}", "Id: ${request_id}"}, {}, {"B"}},
                    .response = {{"Id: ${request_id}", "By: ${server}"}}}}},
        settings);
    site.get("/", "X_Real_IP: 1\r\nWho: me\r\n");
    const auto id = site.seen.substr(site.seen.find("Id: "), 38);
    EXPECT_THAT(site.seen,
                testing::EndsWith("X-Real-IP: 192.0.2.7\r\nA: http a.org A.org:81 80 ${x}\r\n" + id + "\r\n"));
    EXPECT_THAT(site.seen, testing::Not(testing::AnyOf(testing::HasSubstr("X_"), testing::HasSubstr("Who"))));
    EXPECT_THAT(site.got, testing::HasSubstr(id + "By: web-1\r\n"));
    site.get("/");
    EXPECT_THAT(site.seen, testing::Not(testing::HasSubstr(id)));
}

TEST(Clients, are_named_only_by_trusted_proxies) {
    model::ProxySettings settings;
    settings.trusted_proxies = networks("172.16.0.0/12");
    settings.rules.deny = networks("203.0.113.0/24");
    settings.rules.request.set = {"Who: ${client} ${scheme}"};
    Site site({{}}, settings);
    const std::string fields =
        "X-Forwarded-For: 203.0.113.1, [::ffff:198.51.100.2]:5\r\nX-Forwarded-For: 172.16.0.9\r\nX-Forwarded-Proto: "
        "https\r\n"
        "X-Forwarded-Host: b\r\nX_Forwarded_Port: 1\r\nForwarded: for=c\r\n";
    EXPECT_EQ(site.get("/", fields), 200);
    EXPECT_THAT(site.seen,
                testing::EndsWith(
                    "81\r\nX-Forwarded-For: 192.0.2.7\r\nX-Forwarded-Proto: http\r\nWho: 192.0.2.7 http\r\n\r\n"));
    EXPECT_EQ(site.get("/", fields, "172.16.0.1"), 200);
    EXPECT_THAT(site.seen, testing::EndsWith("X-Forwarded-Host: b\r\nForwarded: for=c\r\nX-Forwarded-For: 203.0.113.1, "
                                             "[::ffff:198.51.100.2]:5, 172.16.0.9, 172.16.0.1\r\n"
                                             "X-Forwarded-Proto: https\r\nWho: 198.51.100.2 https\r\n\r\n"));
    EXPECT_EQ(site.get("/", "X-Forwarded-For: 1.1.1.1, 203.0.113.1\r\n", "172.16.0.1"), 403);
    EXPECT_EQ(site.get("/", "X-Forwarded-For: 1.1.1.1\r\n", "203.0.113.1"), 403);
}

TEST(RateLimit, counts_a_network_of_ipv6_or_a_header_and_says_when_to_retry) {
    Site site({{.rules = {.rate_limit = {.rate = "2/10s", .except = networks("10.0.0.0/8")}}},
               {.match = {.paths = {"/key"}}, .rules = {.rate_limit = {"1/10s", "header Key"}}}});
    EXPECT_EQ(
        site.get("/", "", "2001:db8::1") + site.get("/", "", "2001:db8::2") + site.get("/", "", "2001:db8:0:1::1"),
        600);
    EXPECT_EQ(site.get("/", "", "2001:db8::3"), 429);
    const auto wait = std::chrono::seconds(std::stoi(site.got.substr(site.got.find("Retry-After: ") + 13)));
    site.pass(wait - 2s);
    EXPECT_EQ(site.get("/", "", "2001:db8::3"), 429);
    site.pass(2s);
    EXPECT_EQ(site.get("/", "", "2001:db8::3"), 200);
    for (int i = 0; i < 5; ++i)
        EXPECT_EQ(site.get("/", "", "10.0.0.9"), 200);
    EXPECT_EQ(site.get("/key", "Key: a\r\n") + site.get("/key", "Key: b\r\n") + site.get("/key"), 600);
    EXPECT_EQ(site.get("/key", "Key: a\r\n", "192.0.2.99"), 429);
    EXPECT_EQ(site.get("/key"), 429) << "without the header the address counts";
}

TEST(RateLimit, lets_a_steady_client_through_at_about_its_rate) {
    for (const std::uint32_t requests : {1U, 7U, 100U}) {
        const auto memory = map_memory();
        unsigned passed = 0;
        for (auto now = Time(1h); now < Time(1h + 100s); now += 1ms)
            if (!take_request(*memory, now, 1, {requests, 1s})) ++passed;
        EXPECT_LE(passed, 101 * requests);
        EXPECT_GE(passed, 85 * requests);
    }
}

TEST(RateLimit, holds_a_heavy_client_among_a_million_others) {
    const auto memory = map_memory();
    const model::Rate rate{100, 60s};
    unsigned heavy = 0, refused = 0;
    for (std::uint32_t i = 0; i < 1'000'000; ++i) {
        const auto now = Time(1h) + i * 10us;
        if (take_request(*memory, now, client_key(IpAddress::from_v4(0x0b000000 + i), 0), rate)) ++refused;
        // It begins when the table is full.
        if (i > 500'000 && i % 1000 == 0 && !take_request(*memory, now, client_key(IpAddress::from_v4(1), 0), rate))
            ++heavy;
    }
    EXPECT_EQ(heavy, 100U);
    EXPECT_EQ(refused, 0U);
}

TEST(RateLimit, has_one_count_for_all_workers) {
    const auto memory = map_memory();
    std::atomic<unsigned> passed = 0;
    const auto work = [&] {
        for (int i = 0; i < 100'000; ++i)
            if (!take_request(*memory, Time(1h), 1, {50'000, 1s})) ++passed;
    };
    ASSERT_FALSE(take_request(*memory, Time(1h), 1, {50'000, 1s}));
    { const std::jthread one(work), other(work); }
    EXPECT_EQ(passed, 49'999U);
}

TEST(ConnectionLimit, counts_over_all_workers_and_forgets_closed_connections) {
    model::ProxySettings settings;
    settings.max_client_connections = 2;
    Site site({{}}, settings);
    site.memory->used_rows = 2;
    auto elsewhere = std::make_unique<CountedConnection>();
    ASSERT_TRUE(
        elsewhere->take(*site.memory, 1, client_key(*IpAddress::parse("192.0.2.7"), site.service->config->key), 2));
    EXPECT_NE(site.connect().connection, nullptr);
    EXPECT_EQ(site.connect().ending, Connection::Ending::reset);
    EXPECT_EQ(site.get("/", "", "192.0.2.8"), 200);
    elsewhere.reset();
    EXPECT_EQ(site.get("/") + site.get("/"), 400);
}

TEST(Schedulers, hash_a_part_of_the_request_or_take_the_least_busy_server) {
    const std::vector all{member(1), member(2), member(3)};
    Site site({{.servers = all, .settings = {.hash_by = "cookie s"}, .scheduling = {Scheduling::Method::hash}},
               {.match = {.paths = {"/lc"}}, .servers = all, .scheduling = {Scheduling::Method::wlc}}});
    site.memory->used_rows = 1;
    std::set<Endpoint> used;
    for (int i = 0; i < 30; ++i) {
        const auto cookie = fmt::format("Cookie: a={}; s={}\r\n", i, i);
        site.get("/", cookie);
        const auto first = *used.insert(site.server).first;
        site.get("/other", cookie, "192.0.2.99");
        EXPECT_EQ(site.server, first);
    }
    EXPECT_EQ(used.size(), 3U);
    site.get("/lc", "", "192.0.2.7", false);
    const auto busy = site.server;
    for (int i = 0; i < 6; ++i) {
        site.get("/lc");
        EXPECT_NE(site.server, busy);
    }
}

TEST(Counts, tell_the_responses_and_failures_of_each_server_in_a_pool) {
    Site site({{.settings = {.retries = 0}, .name = "r"}});
    site.get("/", "", "192.0.2.7", false);
    site.pass(2s);
    site.send(*site.servers.back(), "HTTP/1.1 500 Oops\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
    site.refuses = true;
    EXPECT_EQ(site.get("/"), 503);
    const auto& counts = site.service->counts[stats_key(pool_key("r"), stats_key(member(1).address))];
    EXPECT_EQ(counts.responses, (std::array<std::uint64_t, 6>{1, 0, 0, 0, 0, 1}));
    EXPECT_EQ(counts.duration.seconds, 2);
}

}  // namespace
}  // namespace lvs::proxy
