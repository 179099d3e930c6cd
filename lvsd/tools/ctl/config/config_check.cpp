// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl config check, import and run-check: lvsd or lvsd-import does the work (lvsd_program.hpp).
#include <fmt/core.h>

#include <array>
#include <boost/json.hpp>
#include <filesystem>
#include <sstream>
#include <vector>

#include "lvsd/tools/ctl/command.hpp"
#include "lvsd/tools/ctl/lvsd_program.hpp"
#include "lvsd/tools/ctl/outcome.hpp"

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

int import_as_json(const std::string& program, std::vector<std::string> arguments) {
    const auto done = run_tool(program, std::move(arguments));
    if (done.out.empty() || done.status < 0) return report_failure_of(done);

    boost::json::array remarks;
    std::istringstream lines(status::to_utf8(done.err));
    for (std::string line; std::getline(lines, line);)
        remarks.emplace_back(line);
    report_json(boost::json::serialize(boost::json::object{{"toml", status::to_utf8(done.out)}, {"remarks", remarks}}));
    return done.status;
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
        return context.json ? check_as_json(std::move(arguments)) : become(find_program("lvsd"), std::move(arguments));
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
        if (!host_.empty()) arguments.push_back("--host=" + host_);
        arguments.emplace_back("--");
        arguments.insert(arguments.end(), files_.begin(), files_.end());

        const auto program = find_program("lvsd-import");
        return context.json ? import_as_json(program, std::move(arguments)) : become(program, std::move(arguments));
    }

private:
    std::vector<std::string> files_;
    std::string host_;
};

class RunCheck : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("SERVER", server_,
                       "its name or ADDRESS:PORT; put SERVICE/ before it if several services have it")
            ->required();
        app.add_option("--nth", nth_, "which of its checks; default: the first")
            ->check(CLI::Range(1, 16).description(""));
        app.add_option("--mark", mark_, "the firewall mark of a check with `via`, as lvsctl status SERVER shows it");
        app.add_option("--config", config_,
                       "the file with the check; default: that of the running lvsd, or else the usual one")
            ->type_name("PATH");
        app.footer(
            "This changes nothing, and needs the same rights as lvsd.\n"
            "Exit status: 0 passed, 1 failed, 2 there is no such check, or wrong usage.");
    }

    int run(const Context& context) override {
        // With an empty name, lvsd would start as a daemon.
        if (server_.empty()) return report_failure("SERVER is empty; lvsctl servers lists them", kUsage);

        const auto lvsd = run_lvsd(arguments_for_lvsd(context));
        if (lvsd.status == kUsage) return report_failure(lvsd.err, kUsage);
        if (lvsd.out.empty()) return report_failure_of(lvsd);

        const auto result = printable(status::to_utf8(lvsd.out.substr(0, lvsd.out.rfind('\n'))));
        if (lvsd.status != 0) return report_failure(result);
        if (context.json) return report_json(boost::json::serialize(boost::json::object{{"result", result}}));
        return print(result + '\n');
    }

private:
    [[nodiscard]] std::vector<std::string> arguments_for_lvsd(const Context& context) const {
        std::vector<std::string> arguments{"--run-check=" + server_, fmt::format("--nth={}", nth_),
                                           fmt::format("--mark={}", mark_)};

        auto config = config_;
        if (const auto running = fetch_overview(context.source, {})) {
            std::error_code ignored;
            const auto folder =
                std::filesystem::read_symlink(fmt::format("/proc/{}/cwd", running->daemon.pid), ignored);
            if (config.empty()) config = folder / running->daemon.config.path;
            arguments.insert(arguments.end(), {"--name", running->cluster.name});
        }
        if (!config.empty()) arguments.push_back("--config=" + config);
        return arguments;
    }

    std::string server_;
    std::string config_;
    std::uint32_t nth_ = 1;
    std::uint32_t mark_ = 0;
};

constexpr std::array kConfig{
    CommandRow{"run-check", "run the health check of a server once, and print the result",
               "lvsctl run-check web/10.0.0.11:80", make_command<RunCheck>},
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
