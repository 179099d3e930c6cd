// SPDX-License-Identifier: GPL-2.0-or-later
//
// Messages between lvsd and its proxy, lines of the access log, and headers of the PROXY protocol.
#include "lvsd/proxy/wire.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace lvs::proxy {
namespace {

using namespace std::string_literals;

const wire::Put kPut{.service = 7,
                     .name = "site",
                     .mode = Mode::tls,
                     .settings = {AccessLog::json,
                                  "/log",
                                  ProxyProtocol::v2,
                                  {*parse_prefix("10.0.0.0/8")},
                                  true,
                                  true,
                                  2000,
                                  50,
                                  Duration(1),
                                  Duration(2),
                                  Duration(3),
                                  Duration(4),
                                  Duration(5),
                                  "page"},
                     .tls = wire::Tls{{model::TlsVersion::v1_3, "ECDHE"}, {{"one", {"a.org"}}, {"two"}}},
                     .routes = {{{.hosts = {"*.example.org"}, .paths = {"/a/"}}}, {{}, model::Redirect{"https"}}},
                     .pools = {{.group = "web", .servers = {{*parse_endpoint("10.0.0.1:80"), 3}}}}};

TEST(ProxyWire, ReadsWhatItWrites) {
    const wire::SetServers verdict{7, {{0, {{1, kPut.pools[0].servers[0]}}}}};
    for (const wire::Command& command : {wire::Command(verdict), wire::Command(kPut), wire::Command(wire::Drop{9})}) {
        const auto bytes = wire::Protocol::encode(command);
        EXPECT_EQ(*wire::Protocol::decode_command(bytes), command);
        for (std::size_t size = 0; size < bytes.size(); ++size)
            EXPECT_FALSE(wire::Protocol::decode_command(std::span(bytes).first(size))) << size;
    }
    const Counts counts{.flow = {.opened = 3, .closed = 4, .in_bytes = 5, .out_bytes = 6},
                        .responses = {7, 8},
                        .duration = {.buckets = {9}, .seconds = 0.5},
                        .failures = {.counts = {10, 11}}};
    const wire::Report alive = wire::Alive{.counted = {{.service = 1, .part = 2, .counts = counts}}};
    EXPECT_EQ(*wire::Protocol::decode_report(wire::Protocol::encode(alive)), alive);
}

TEST(AccessLine, IsForPeopleOrPrograms) {
    const Access access{.method = "GET",
                        .host = "a.org",
                        .target = "/x\"y",
                        .status = 200,
                        .bytes = 512,
                        .since = Time{},
                        .server = Endpoint{IpAddress::from_v4(0x0a000001), 80}};
    const auto later = Time{} + std::chrono::microseconds(3210);
    EXPECT_EQ(access_line(AccessLog::text, "site", "192.0.2.7", access, later),
              "site: 192.0.2.7 \"GET a.org/x\\\"y\" 200 512 bytes in 3.2 ms from 10.0.0.1:80\n");
    EXPECT_EQ(access_line(AccessLog::json, "site", "192.0.2.7", access, later),
              R"({"service":"site","client":"192.0.2.7","method":"GET","host":"a.org","target":"/x\"y","status":200,)"
              R"("bytes":512,"ms":3.210,"server":"10.0.0.1:80"})"
              "\n");
}

TEST(ProxyHeader, NamesTheClient) {
    const auto from = *parse_endpoint("192.0.2.7:40000"), to = *parse_endpoint("192.0.2.1:443");
    EXPECT_EQ(proxy_header(ProxyProtocol::off, from, to), "");
    EXPECT_EQ(proxy_header(ProxyProtocol::v1, from, to), "PROXY TCP4 192.0.2.7 192.0.2.1 40000 443\r\n");
    EXPECT_EQ(proxy_header(ProxyProtocol::v2, from, to),
              "\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c\xc0\0\x02\x07\xc0\0\x02\x01\x9c\x40\x01\xbb"s);
    const auto six = *parse_endpoint("[2001:db8::1]:1");
    EXPECT_EQ(proxy_header(ProxyProtocol::v1, six, six), "PROXY TCP6 2001:db8::1 2001:db8::1 1 1\r\n");
    EXPECT_EQ(proxy_header(ProxyProtocol::v2, six, six).substr(12, 4), "\x21\x21\0\x24"s);
    EXPECT_EQ(proxy_header(ProxyProtocol::v2, six, six).size(), 16U + 36U);
}

TEST(ProxyHeader, IsReadInBothVersions) {
    using enum ProxyHeader::State;
    for (const auto version : {ProxyProtocol::v1, ProxyProtocol::v2})
        for (const auto* text : {"192.0.2.7:40000", "[2001:db8::1]:1"}) {
            const Endpoint from = *parse_endpoint(text), to{from.address, 443};
            const auto header = proxy_header(version, from, to);
            EXPECT_EQ(read_proxy_header(header + "GET").size, header.size());
            EXPECT_EQ(read_proxy_header(header).ends, std::pair(from, to));
            for (std::size_t size = 0; size < header.size(); ++size)
                EXPECT_EQ(read_proxy_header(header.substr(0, size)).state, more);
        }
    for (const auto& own : {"PROXY UNKNOWN\r\n"s, "\r\n\r\n\0\r\nQUIT\n\x20\0\0\0"s})
        EXPECT_EQ(read_proxy_header(own).size, own.size());
    for (const auto& wrong :
         {"G"s, "PROXY TCP6 10.0.0.1 10.0.0.2 1 2\r\n"s, "PROXY TCP4 10.0.0.1 10.0.0.2 1 65536\r\n"s,
          "PROXY " + std::string(101, 'a'), "\r\n\r\n\0\r\nQUIT\n\x21\x11\0\0"s})
        EXPECT_EQ(read_proxy_header(wrong).state, refused) << wrong;
}

}  // namespace
}  // namespace lvs::proxy
