// SPDX-License-Identifier: GPL-2.0-or-later
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>

#include "lvsd/status/alerts.hpp"
#include "lvsd/tools/ctl/ctl.hpp"
#include "tests/unit/status/sample.hpp"

namespace lvs::ctl {
namespace {

std::string summed_up(status::Snapshot snapshot, const View& view) {
    status::sum_up_all(snapshot);
    return render_status(snapshot, view);
}

TEST(CtlStatus, ReadsAtAGlance) {
    auto snapshot = status::sample();
    snapshot.services.pop_back();
    status::sum_up_all(snapshot,
                       {status::Problem{status::Cause::other_config,
                                        "lb-b has another configuration (12 minutes newer): weight of www differs"}});
    for (const auto* alert :
         {"last reload refused: 3:1: unknown key \"prioritty\"", "add server 10.0.0.1:80: No such file or directory",
          "\nlb-b has another configuration (12 minutes newer): weight of www differs\n"})
        EXPECT_TRUE(render_status(snapshot, {}).contains(alert)) << alert;
    snapshot.daemon.alerts.resize(1);
    const auto expected =
        "director1 is master; lvsd 0.1.0, up 1m40s\n"
        "lvsd on lb-b was stopped 1m ago\n"
        "IPVS: stock 1.2.1, 1 services, 2 servers, connections shared on eth1; checks: running\n"
        "lvsd-ipvs-dkms would add: a fast path, retries, failover of all connections\n"
        "configuration 2 from /etc/lvsd/lvsd.toml\n"
        "\n"
        "ALERTS\n"
        "the kernel does not take the IPVS table: add server 10.0.0.1:80: No such file or directory\n"
        "  -> journalctl -u lvsd LVSD_EVENT=ipvs-failed\n"
        "\n"
        "OBJECT  NAME              OVERRIDE                REASON\n"
        "router  web IPv4          held\n"
        "router  web IPv6          held\n"
        "server  http/10.0.0.1:80  weight 10, 58m20s left  half its memory is gone\n"
        "server  http/10.0.0.2:80  weight 10, 58m20s left  half its memory is gone\n"
        "server  http/10.0.0.9:80  weight 10, 58m20s left  half its memory is gone\n"
        "\n"
        "ROUTER  FAMILY  STATE   SINCE   PRIORITY  INTERFACE  VRID  MASTER     ADDRESSES        REASON\n"
        "web     IPv4    master  1m37s  140 (150)  eth0         51  192.0.2.1  192.0.2.10/24    took over: "
        "192.0.2.3 was silent for 330 ms\n"
        "web     IPv6    master  1m37s  140 (150)  eth0         51  fe80::1    2001:db8::10/64  took over: "
        "192.0.2.3 was silent for 330 ms\n";
    const auto text = render_status(snapshot, {false, status::at(100)});
    EXPECT_EQ(text.substr(0, text.find("\nSERVICE")), expected);
    EXPECT_NE(text.find("http      tcp 192.0.2.10:80  degraded"), std::string::npos) << text;
    EXPECT_NE(text.find("0 (10)"), std::string::npos) << "a weight that is not in force shows both\n" << text;
    EXPECT_NE(text.find("connection refused"), std::string::npos);
    EXPECT_NE(text.find("  sorry   10.0.0.9:80        standby"), std::string::npos) << text;
}

TEST(CtlStatus, ColumnsAreAligned) {
    const auto text = render_status(status::sample(), {false, status::at(100)});
    const auto services = text.substr(text.find("SERVICE"));
    const auto column = services.find("STATE");
    std::size_t lines = 0;
    for (std::size_t begin = 0; begin < services.size(); begin = services.find('\n', begin) + 1, ++lines)
        EXPECT_EQ(services[begin + column - 1], ' ') << services;
    EXPECT_EQ(lines, 9U);
}

TEST(CtlStatus, ACertificateAboutToExpireIsMentioned) {
    auto snapshot = status::sample();
    change_each_server(snapshot, [](status::Server& server) {
        for (auto& check : server.checks)
            check.certificate_days.reset();
    });
    auto& checks = snapshot.services.edit(0).servers[0].checks;
    const auto text = [&snapshot] { return render_status(snapshot, {false, status::at(100)}); };
    checks[0].certificate_days = 30;
    EXPECT_EQ(text().find("certificate"), std::string::npos);
    checks.push_back(checks[0]);
    checks[1].certificate_days = 29;
    EXPECT_NE(text().find("; certificate expires in 29 d"), std::string::npos) << text();
    checks[0].certificate_days = -3;
    EXPECT_NE(text().find("; certificate expired 3 d ago"), std::string::npos) << text();
}

TEST(CtlStatus, RefusedConnectionsAreShownForAnHour) {
    auto snapshot = status::sample();
    snapshot.daemon.ipvs.limit = {5, 5, 12, 3, 0, status::at(40)};
    const auto wanted = "5 of 5 connections are in use, 12 were refused (1m ago)";
    snapshot.taken = status::at(100);
    EXPECT_TRUE(summed_up(snapshot, {false, snapshot.taken}).contains(wanted));
    snapshot.taken = status::at(3700);
    EXPECT_FALSE(summed_up(snapshot, {false, snapshot.taken}).contains("were refused"));
}

TEST(CtlStatus, ColoursOnlyWhenAsked) {
    const auto plain = render_status(status::sample(), {false, status::at(100)});
    auto colored = render_status(status::sample(), {true, status::at(100)});
    EXPECT_EQ(plain.find('\x1b'), std::string::npos);
    EXPECT_NE(colored.find("\x1b[32mup\x1b[0m"), std::string::npos);
    for (auto at = colored.find('\x1b'); at != std::string::npos; at = colored.find('\x1b'))
        colored.erase(at, colored.find('m', at) - at + 1);
    EXPECT_EQ(colored, plain) << "colour changes nothing else";
}

TEST(CtlStatus, NothingSteersTheTerminal) {
    auto snapshot = status::sample();
    const std::string hostile =
        "\x1b]0;owned\x07\r\n\x7f\xc2\x9b"
        "31m \xff";
    snapshot.services.edit(0).servers[0].reason = hostile;
    snapshot.services.edit(0).name = hostile;
    snapshot.daemon.hostname = hostile;
    snapshot.daemon.config.last_error = hostile;
    const auto text = summed_up(snapshot, {false, status::at(100)});
    for (const char c : text)
        ASSERT_TRUE(c == '\n' || static_cast<unsigned char>(c) >= 0x20) << text;
    EXPECT_EQ(text.find("\xc2\x9b"), std::string::npos);
    EXPECT_EQ(text.find('\x7f'), std::string::npos);
    EXPECT_EQ(std::ranges::count(text, '\n'), std::ranges::count(summed_up(status::sample(), {}), '\n'));
}

TEST(CtlStatus, OneServiceThatIsRefusedDoesNotMakeIpvsAbsent) {
    status::Snapshot snapshot;
    auto& ipvs = snapshot.daemon.ipvs;
    ipvs.module = "stock";
    ipvs.version = "1.2.1";
    ipvs.services = 4;
    ipvs.refused = 1;
    const auto text = render_status(snapshot, {});
    EXPECT_NE(text.find("IPVS: stock 1.2.1, 4 services, 0 servers, 1 refused by the kernel (lvsd tries again);"),
              std::string::npos)
        << text;
}

TEST(CtlStatus, EmptyStateIsShort) {
    EXPECT_EQ(render_status(status::Snapshot{}, {}),
              " has no virtual router; lvsd , up 0s\nIPVS: not used, there are no services; checks: off\n"
              "configuration 0 from\n\nNo alerts.\n");
}

TEST(CtlStatus, TenThousandServersInTime) {
    const auto snapshot = status::large_sample(2000, 5);
    const auto begin = std::chrono::steady_clock::now();
    const auto text = render_status(snapshot, {true, status::at(100)});
    const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() - begin);
    EXPECT_EQ(std::ranges::count(text, '\n'), 5 + 2 + 4 + 4 + 10000 + 2 + 12000);
    std::printf("table of 10,000 servers: %ld ms\n", static_cast<long>(ms.count()));
}

TEST(CtlStatus, SpansInTwoUnits) {
    using namespace std::chrono_literals;
    EXPECT_EQ(short_span(0s), "0s");
    EXPECT_EQ(short_span(-5s), "0s");  // clocks of two machines
    EXPECT_EQ(short_span(999ms), "0s");
    EXPECT_EQ(short_span(59s), "59s");
    EXPECT_EQ(short_span(60s), "1m");
    EXPECT_EQ(short_span(3661s), "1h1m");
    EXPECT_EQ(short_span(24h * 3 + 4h + 59min), "3d4h");
}

TEST(CtlTable, LineEndsOfALongTextStay) {
    EXPECT_EQ(printable_lines("a\x1b[31m\nb\n\nc"), "a?[31m\nb\n\nc");
    EXPECT_EQ(printable_lines("\n"), "\n");
    EXPECT_EQ(printable_lines(""), "");
    EXPECT_EQ(printable("a\nb"), "a?b") << "in a table a line end would break the row";
}

TEST(CtlTable, WidthCountsCharacters) {
    Table table({{"A"}, {"B", true}, {"C"}});
    table.add({{"\xC3\xBC\xC3\xBC"}, {"1"}, {"x"}});
    table.add({{"abc"}, {"100"}, {""}});
    EXPECT_EQ(table.render(false), "A      B  C\n\xC3\xBC\xC3\xBC     1  x\nabc  100\n");
}

}  // namespace
}  // namespace lvs::ctl
