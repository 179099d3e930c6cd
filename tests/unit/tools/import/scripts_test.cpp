// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/base/script.hpp"

#include "tests/unit/tools/import/world.hpp"

namespace lvs::import_from {
namespace {

std::string faults_in_script(const std::string& text, const std::vector<std::string>& argv = {"/a/check"}) {
    const test::Files files{{"/a/check", text},
                            {"//bin/sh", "\177ELF"},
                            {"/a/functions", "\nkillall keepalived\n. /a/check\n"},
                            {"/a/log", "stop keepalived\n"}};
    const auto read = [&files](const std::string& path) {
        return files.contains(path) ? std::optional(files.at(path)) : std::nullopt;
    };
    std::string out;
    for (const auto& fault : script_faults(argv, read))
        out += fault.text + "\n";
    return out;
}

TEST(ImportScripts, ACommandThatStopsKeepalivedIsFound) {
    for (const std::string line :
         {"systemctl stop keepalived.service", "pidof x || service keepalived stop", "/etc/init.d/keepalived stop",
          "if x; then /usr/bin/pkill -9 keepalived; fi", "kill `cat /run/keepalived.pid`", "kill $PPID",
          "ps ax | grep [k]eepalived | cut -c1-5 | xargs kill", "S=keepalived; systemctl stop \"${S}\"",
          "echo 'no #1' && sudo systemctl disable --now keepalived", "run(['systemctl', 'stop', 'keepalived'])",
          "systemctl restart nginx || systemctl stop keepalived"})
        EXPECT_THAT(faults_in_script("#!/bin/sh\n" + line),
                    testing::StartsWith("/a/check:2: this line stops keepalived"))
            << line;
    EXPECT_THAT(faults_in_script("", {"/bin/sh", "-c", "x || killall keepalived"}),
                testing::StartsWith("the command stops"));
    EXPECT_THAT(faults_in_script("#!/bin/sh\n. $HERE/functions"), testing::StartsWith("/a/functions:2:"));
    EXPECT_THAT(faults_in_script("pkill -HUP keepalived", {"/bin/sh", "/a/check"}), testing::HasSubstr("signals"));
}

TEST(ImportScripts, AMentionIsNoFault) {
    for (const std::string line :
         {"# systemctl stop keepalived", "echo 'stop keepalived; stop keepalived'", "logger -t keepalived stop",
          "date >> /a/log", "systemctl stop nginx >> /var/log/keepalived.log", "D=/etc/keepalived; $D/x stop",
          "systemctl stop keepalived lvsd", "systemctl stop nginx | logger -t keepalived",
          "STOP) echo keepalived will stop;;"})
        EXPECT_EQ(faults_in_script("#!/bin/sh\n" + line), "") << line;
}

// Imports a pair of files. keepalived.conf has the script /a/alive with this text, and `use` in its instance.
Imported import_with_haproxy(const std::string& text, const std::string& use) {
    const Options options{.host = "", .read_script = [&text](const std::string& path) -> std::optional<std::string> {
                              return path == "/a/alive" ? "#!/bin/sh\n" + text : "\177ELF";
                          }};
    const SourceFile keepalived{"k", "vrrp_script s {\nscript /a/alive\n}\n" + test::instance(use)};
    const SourceFile haproxy{"h", "listen l\nbind :80\nserver a 10.0.0.1:80\n"};
    return import_texts({{Format::keepalived, keepalived}, {Format::haproxy, haproxy}}, checkers::kinds(), options);
}

TEST(ImportScripts, AScriptThatNeedsHaproxyGetsALook) {
    const std::string tracks = "track_script {\ns\n}", notifies = "notify_master /a/alive";
    for (const auto* text :
         {"pidof haproxy", "[ $(ps -C haproxy --no-header | wc -l) -gt 0 ]", "ps ax | grep [h]aproxy",
          "systemctl is-active haproxy.service", "kill -0 `cat /var/run/haproxy.pid`",
          "echo show info | socat - /run/haproxy/admin.sock"}) {
        const auto tracked = import_with_haproxy(text, tracks);
        EXPECT_THAT(test::complaints(tracked), testing::HasSubstr("`s` watched HAProxy, and is left out")) << text;
        EXPECT_THAT(tracked.toml, testing::Not(testing::HasSubstr("[tracker"))) << text;
        EXPECT_THAT(test::complaints(import_with_haproxy(text, notifies)),
                    testing::HasSubstr("/a/alive:2: this line needs HAProxy"));
    }

    for (const auto* text : {"# pidof haproxy", "logger -t haproxy up", "date >> /var/log/haproxy", "cd /etc/haproxy"})
        for (const auto& use : {tracks, notifies})
            EXPECT_EQ(test::complaints(import_with_haproxy(text, use)), "") << text;
}

TEST(ImportScripts, ATrackerOfKeepalivedItselfGetsALook) {
    const auto text = "vrrp_track_process p {\nprocess keepalived\n}\n" + test::instance("track_process {\np\n}");
    EXPECT_THAT(test::complaints(test::import(text)), testing::HasSubstr("keepalived no longer runs"));
}

TEST(ImportScripts, AScriptThatCannotStartIsFound) {
    for (const auto* text :
         {"", "exit 0\n", "#/bin/sh\n", "\n#!/bin/sh\n", "#!/bin/sh\r\n", "#!/bin/none\n", "#!/usr/bin/env none\n"})
        EXPECT_THAT(faults_in_script(text), testing::StartsWith("/a/check:1: the script cannot start")) << text;
}

}  // namespace
}  // namespace lvs::import_from
