// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl config check and lvsctl import: lvsd does the work (lvsd_program.hpp).
#include <fmt/core.h>

#include <array>
#include <boost/json.hpp>
#include <sstream>
#include <vector>

#include "lvsd/ctl/command.hpp"
#include "lvsd/ctl/lvsd_program.hpp"
#include "lvsd/ctl/outcome.hpp"

namespace lvs::ctl {
namespace {

int report_failure_of(const LvsdOutput& lvsd) {
    return report_failure(lvsd.err.empty() ? "lvsd gave no answer" : lvsd.err);
}

int check_as_json(std::vector<std::string> arguments) {
    arguments.emplace_back("--json");
    const auto lvsd = run_lvsd(std::move(arguments));
    if (lvsd.out.empty() || lvsd.status < 0) return report_failure_of(lvsd);
    report_json(lvsd.out);
    if (lvsd.status == 0) return kDone;
    const auto report = boost::json::parse(lvsd.out);
    const auto& first = report.at(report.at("valid").as_bool() ? "warnings" : "diagnostics").at(0);
    const auto line = first.at("line") == 0 ? "" : ':' + boost::json::serialize(first.at("line"));
    return report_failure(
        fmt::format("{}{}: {}", first.at("file").as_string().c_str(), line, first.at("message").as_string().c_str()));
}

int import_as_json(std::vector<std::string> arguments) {
    const auto lvsd = run_lvsd(std::move(arguments));
    if (lvsd.out.empty() || lvsd.status < 0) return report_failure_of(lvsd);
    boost::json::array remarks;
    std::istringstream lines(state::to_utf8(lvsd.err));
    for (std::string line; std::getline(lines, line);)
        remarks.emplace_back(line);
    report_json(boost::json::serialize(boost::json::object{{"toml", state::to_utf8(lvsd.out)}, {"remarks", remarks}}));
    return lvsd.status;
}

class ConfigCheck : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("FILE", file_, "the configuration to check")->capture_default_str();
        app.add_flag("--strict", strict_, "exit with 1 also if there are warnings");
        app.footer("Exit status: 0 valid, 1 invalid, 2 wrong usage. This works without a running lvsd.");
    }
    int run(const Context& context) override {
        std::vector<std::string> arguments{"--check", "--config", file_};
        if (strict_) arguments.emplace_back("--strict");
        return context.json ? check_as_json(std::move(arguments)) : become_lvsd(std::move(arguments));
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
    int run(const Context& context) override {
        std::vector<std::string> arguments;
        for (const auto& file : files_)
            arguments.insert(arguments.end(), {"--import", file});
        if (!host_.empty()) arguments.insert(arguments.end(), {"--import-host", host_});
        return context.json ? import_as_json(std::move(arguments)) : become_lvsd(std::move(arguments));
    }

private:
    std::vector<std::string> files_;
    std::string host_;
};

constexpr std::array kConfig{
    CommandRow{"config", "check a configuration file", "lvsctl config check new.toml", nullptr},
    CommandRow{"config check", "check a configuration file and print every error in it",
               "lvsctl config check --strict new.toml", make_command<ConfigCheck>},
    CommandRow{"import", "print the configuration of keepalived, HAProxy, ldirectord or ipvsadm as lvsd.toml",
               "lvsctl import /etc/keepalived/keepalived.conf > lvsd.toml", make_command<Import>},
};

}  // namespace

std::span<const CommandRow> config_commands() {
    return kConfig;
}

}  // namespace lvs::ctl
