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

TEST(ImportScripts, AScriptThatCannotStartIsFound) {
    for (const auto* text :
         {"", "exit 0\n", "#/bin/sh\n", "\n#!/bin/sh\n", "#!/bin/sh\r\n", "#!/bin/none\n", "#!/usr/bin/env none\n"})
        EXPECT_THAT(faults_in_script(text), testing::StartsWith("/a/check:1: the script cannot start")) << text;
}

}  // namespace
}  // namespace lvs::import_from
