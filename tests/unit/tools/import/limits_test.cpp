// SPDX-License-Identifier: GPL-2.0-or-later
//
// No import limits or rounds a number silently. Each N of a sample gets two values beyond a limit of lvsd. If the two
// results are equal and need no review, the import has lost the difference without a word.
#include "tests/unit/tools/import/world.hpp"

namespace lvs::import_from {
namespace {

using Lines = std::vector<std::string>;
using ValuePairs = std::vector<std::pair<std::string, std::string>>;

const ValuePairs kCounts{{"2000", "3000"}, {"60000", "61000"}, {"20000000", "30000000"}, {"2000000000", "2100000000"}};
const ValuePairs kHaproxyTimes{{"1us", "2us"}, {"1", "2"}, {"1100", "1200"}, {"2h", "3h"}, {"2d", "3d"}};
const ValuePairs kSeconds{{"0.001", "0.002"}, {"4000", "4200"}, {"100000", "200000"}};

// `frame` has an @ where the line belongs.
void expect_no_silent_limit(Format format, const std::string& frame, const Lines& lines, const ValuePairs& values) {
    for (const auto& line : lines) {
        const auto with = [&](const std::string& value) {
            const auto filled = std::string(line).replace(line.find('N'), 1, value);
            return test::import(std::string(frame).replace(frame.find('@'), 1, filled), format);
        };

        for (const auto& [first, second] : values) {
            const auto imported = with(first);
            const bool is_silent = imported.toml == with(second).toml && !imported.needs_review();
            EXPECT_FALSE(is_silent) << line << ": " << first << " and " << second << " give the same result";
        }
    }
}

const std::string kListen = "listen l\nbind :80\noption httpchk\n@\nserver s 10.0.0.1:80 check\n";

TEST(ImportLimits, OfHaproxy) {
    const Lines counts{"maxconn N",
                       "retries N",
                       "bind :81 maxconn N",
                       "default-server rise N",
                       "default-server fall N",
                       "default-server maxconn N",
                       "default-server weight N",
                       "tcp-request connection reject if { src_conn_cur gt N }"};
    const Lines times{"timeout connect N",
                      "timeout check N",
                      "timeout tunnel N",
                      "timeout client N",
                      "timeout server N",
                      "timeout queue N\ndefault-server maxconn 1",
                      "default-server inter N",
                      "default-server fastinter N",
                      "default-server downinter N",
                      "default-server slowstart N",
                      "default-server agent-check agent-port 1 agent-inter N",
                      "stick on src\nstick-table type ip size 1k expire N"};
    for (const auto* mode : {"defaults\nmode tcp\n", "defaults\nmode http\n"}) {
        expect_no_silent_limit(Format::haproxy, mode + kListen, counts, kCounts);
        expect_no_silent_limit(Format::haproxy, mode + kListen, times, kHaproxyTimes);
    }

    const auto http = "defaults\nmode http\n" + kListen;
    expect_no_silent_limit(Format::haproxy, http, {"timeout http-request N", "timeout http-keep-alive N"},
                           kHaproxyTimes);
    expect_no_silent_limit(Format::haproxy, "global\n@\ndefaults\nmode http\nlisten l\nbind :80\nserver s 10.0.0.1:80",
                           {"maxconn N", "tune.bufsize N", "tune.http.maxhdr N", "tune.comp.maxlevel N"}, kCounts);
}

TEST(ImportLimits, OfKeepalived) {
    const std::string service = "virtual_server 192.0.2.1 80 {\nprotocol TCP\nreal_server 10.0.0.1 80 {\n@\n}\n}\n";
    expect_no_silent_limit(Format::keepalived, service, {"weight N", "uthreshold N", "retry N\nTCP_CHECK {\n}"},
                           kCounts);
    expect_no_silent_limit(
        Format::keepalived, service,
        {"TCP_CHECK {\ndelay_loop N\ndelay_before_retry 0.01\n}", "TCP_CHECK {\nconnect_timeout N\n}",
         "TCP_CHECK {\ndelay_before_retry N\n}", "MISC_CHECK {\nmisc_path /a\ndelay_loop N\n}"},
        kSeconds);

    const auto tracked = test::instance("virtual_ipaddress {\n192.0.2.1\n}\ntrack_script {\ns\n}");
    expect_no_silent_limit(Format::keepalived, "vrrp_script s {\nscript \"pidof a\"\ninterval 60\n@\n}\n" + tracked,
                           {"rise N", "fall N"}, {{"100", "200"}, {"2000", "3000"}});
}

TEST(ImportLimits, OfLdirectord) {
    const std::string service = "virtual=192.0.2.1:80\n\tchecktype=connect\n\treal=10.0.0.1:80 gate\n\t@\n";
    expect_no_silent_limit(Format::ldirectord, service,
                           {"persistent=N", "checktimeout=N", "failurecount=N", "real=10.0.0.2:80 gate N"}, kCounts);
}

TEST(ImportLimits, ASixteenthBackupAndAByteThatIsNoTextGetALook) {
    std::string backups;
    for (int host = 1; host <= 16; ++host)
        backups += "server b 10.0.1." + std::to_string(host) + ":80 backup\n";

    for (const auto& lines : {backups, std::string("http-check expect string \\xff")}) {
        const auto imported = test::import(std::string(kListen).replace(kListen.find('@'), 1, lines), Format::haproxy);
        EXPECT_TRUE(imported.is_valid && imported.needs_review()) << imported.toml;
    }
}

TEST(ImportLimits, AValueThatChangesNothingGetsNoLook) {
    for (const auto* line : {"default-server downinter 2s", "default-server downinter 5s inter 5s", "timeout client 7d",
                             "timeout queue 1ms"}) {
        const auto imported = test::import(std::string(kListen).replace(kListen.find('@'), 1, line), Format::haproxy);
        EXPECT_EQ(test::complaints(imported), "");
    }
}

}  // namespace
}  // namespace lvs::import_from
