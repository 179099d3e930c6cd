// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl config check and lvsctl import: lvsd does the work (lvsd_program.hpp).
#include <array>
#include <vector>

#include "lvsd/ctl/command.hpp"
#include "lvsd/ctl/config/config_new.hpp"
#include "lvsd/ctl/lvsd_program.hpp"

namespace lvs::ctl {
namespace {

class ConfigCheck : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("FILE", file_, "the configuration to check")->capture_default_str();
        app.add_flag("--strict", strict_, "exit with 1 also if there are warnings");
        app.footer("Exit status: 0 valid, 1 invalid, 2 wrong usage. This works without a running lvsd.");
    }
    int run(const Context& context) override {
        std::vector<std::string> arguments{"--check", "--config", file_};
        if (context.json) arguments.emplace_back("--json");
        if (strict_) arguments.emplace_back("--strict");
        return become_lvsd(std::move(arguments));
    }

private:
    std::string file_ = "/etc/lvsd/lvsd.toml";
    bool strict_ = false;
};

class Import : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("FILE", files_,
                       "a keepalived.conf, a haproxy.cfg, both, an ldirectord.cf or the output of ipvsadm -S")
            ->required();
        app.add_option("--host", host_, "keep the lines for this host (@HOST); default: this machine's name")
            ->type_name("HOST");
        app.footer(
            "Prints an lvsd.toml with comments. Comments that begin with LOOK say where the result differs from the "
            "original; standard error has them, too.\n"
            "Exit status: 0 same meaning, 1 the file cannot be imported, 2 there is something to look at, or wrong "
            "usage.");
    }
    int run(const Context& /*context*/) override {
        std::vector<std::string> arguments;
        for (const auto& file : files_)
            arguments.insert(arguments.end(), {"--import", file});
        if (!host_.empty()) arguments.insert(arguments.end(), {"--import-host", host_});
        return become_lvsd(std::move(arguments));
    }

private:
    std::vector<std::string> files_;
    std::string host_;
};

constexpr std::array kConfig{
    CommandRow{"config check", "check a configuration file and print every error in it", make_command<ConfigCheck>},
    CommandRow{"config new", "ask five questions and write a configuration file", make_command<ConfigNew>},
    CommandRow{"import", "print the configuration of keepalived, HAProxy, ldirectord or ipvsadm as lvsd.toml",
               make_command<Import>},
};

}  // namespace

std::span<const CommandRow> config_commands() {
    return kConfig;
}

}  // namespace lvs::ctl
