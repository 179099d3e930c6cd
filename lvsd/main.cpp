// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd: reads the command line and the configuration, then hands over to App (director/io/run.hpp).
#include <fmt/core.h>
#include <malloc.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <array>
#include <cstdio>
#include <filesystem>
#include <set>

#include <boost/json/serialize.hpp>
#include "checkers/checkers.hpp"
#include "lvsd/api/dbus/io/dbus.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/io/usage.hpp"
#include "lvsd/base/log.hpp"
#include "lvsd/base/version.hpp"
#include "lvsd/config/config.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/failover/announce/io/exabgp.hpp"
#include "lvsd/failover/warden/io/process.hpp"
#include "lvsd/status/alert_reference.hpp"
#include "lvsd/status/status.hpp"
#include "lvsd/tools/run/io/command.hpp"

namespace {

constexpr int kUsage = 2;  // the exit status for a wrong command line, the same as lvsctl's

struct Arguments {
    lvs::director::Options options;
    bool check = false;
    lvs::director::CheckToRun run_check;
    bool strict = false;
    bool lenient = false;
    bool print_effective = false;
    bool print_schema = false;
    bool print_manual = false;
    bool print_alerts = false;
    bool clean_up = false;
    bool supervise = false;
    std::uint32_t exabgp = 0;
    std::string print_interface;
    bool json = false;
    std::string log_level = "info";
    lvs::run::Request run_request;
    bool print_run_config = false;
};

// Finds a helper such as lvsd-checker: beside lvsd in a build tree, in libexec once installed.
std::string find_program(const std::string& name) {
    std::error_code error;
    const auto self = std::filesystem::read_symlink("/proc/self/exe", error);
    const auto sibling = self.parent_path() / name;
    if (!error && std::filesystem::exists(sibling, error)) return sibling;
    return LVSD_LIBEXECDIR "/" + name;
}

std::string node_name() {
    std::array<char, 256> name{};
    (void)::gethostname(name.data(), name.size() - 1);
    return name.data();
}

lvs::Level parse_level(const std::string& name) {
    if (name == "error") return lvs::Level::error;
    if (name == "warning") return lvs::Level::warning;
    if (name == "notice") return lvs::Level::notice;
    return name == "debug" ? lvs::Level::debug : lvs::Level::info;
}

void declare(CLI::App& cli, Arguments& arguments) {
    auto& options = arguments.options;
    cli.add_option("-c,--config", options.config_path, "configuration file")->capture_default_str();
    cli.add_option("--name", options.name, "the name of this director, for [director.NAME]; default: the host name")
        ->type_name("NAME");
    auto* check = cli.add_flag("--check", arguments.check, "check the configuration and exit: 0 valid, 1 invalid");
    cli.add_flag("--json", arguments.json, "with --check: print the result as JSON")->needs(check);
    cli.add_flag("--lenient", arguments.lenient, "with --check: only warn if this machine keeps clients from a service")
        ->needs(check);
    cli.add_flag("--strict", arguments.strict, "with --check: exit with 1 also if there are warnings")->needs(check);

    // These options are hidden, because only `lvsctl run-check` passes them.
    cli.add_option("--run-check", arguments.run_check.server)->group("");
    cli.add_option("--nth", arguments.run_check.nth)->check(CLI::Range(1, 16))->group("");
    cli.add_option("--mark", arguments.run_check.mark)->group("");

    cli.add_flag("--print-effective", arguments.print_effective, "print the configuration with every default and exit");
    cli.add_flag("--print-schema", arguments.print_schema, "print the JSON schema of the configuration and exit");
    cli.add_flag("--print-manual", arguments.print_manual, "print the manual page lvsd.toml(5) and exit");
    cli.add_flag("--print-alerts", arguments.print_alerts, "print the kinds of alerts as JSON and exit");
    cli.add_option("--print-dbus-interface", arguments.print_interface,
                   "print the introspection XML of this D-Bus interface of lvsd and exit")
        ->type_name("NAME");
    cli.add_flag("--clean-up", arguments.clean_up,
                 "remove the virtual addresses that a killed lvsd left behind and exit");
    cli.add_flag("--supervise", arguments.supervise,
                 "run below a parent that restarts lvsd after a crash; the default as process 1");
    cli.add_option("--exabgp", arguments.exabgp, "as a process of ExaBGP: tell it the addresses in this routing table")
        ->type_name("TABLE")
        ->check(CLI::Range(1U, UINT32_MAX).description(""));

    cli.add_option("--socket", options.socket_path, "create the private socket for lvsctl here")->capture_default_str();
    cli.add_option("--state-dir", options.state_dir, "directory for the state that survives a restart")
        ->capture_default_str();
    cli.add_option("--log-dir", options.log_dir, "directory for the access logs; without it they go to standard error")
        ->envname("LOGS_DIRECTORY");
    cli.add_option("--checker", options.checker_path, "program that runs the health checks")->capture_default_str();
    cli.add_option("--log-level", arguments.log_level, "log messages of this level and above")
        ->check(CLI::IsMember({"error", "warning", "notice", "info", "debug"}))
        ->capture_default_str();

    cli.set_version_flag("--version", fmt::format("lvsd {}", lvs::kVersion));
    cli.footer(
        "Examples:\n"
        "  lvsd run :8080 localhost:8001 localhost:8002\n"
        "  lvsd -c lvsd.toml");
}

CLI::App& declare_run(CLI::App& cli, Arguments& arguments) {
    auto& request = arguments.run_request;
    auto& command = *cli.add_subcommand("run", "balance one TCP service without a file, until Ctrl-C");
    command.add_option("ADDRESS", request.address, "where clients connect: :PORT or ADDRESS:PORT")->required();
    command.add_option("SERVER", request.servers, "the servers, each as HOST:PORT")->required();
    command
        .add_option("--http-check", request.http_check,
                    "check the servers with a GET of this path; default: only connect")
        ->type_name("PATH");

    auto* vip = command.add_option("--vip", request.vip, "share this address with other directors by VRRP; needs root")
                    ->type_name("ADDRESS/LENGTH");
    command.add_option("--interface", request.interface, "default: the one on the network of the VIP")
        ->type_name("NAME")
        ->needs(vip);
    command.add_option("--vrid", request.vrid, "1 to 255, unused on that network; default: the last byte of the VIP")
        ->needs(vip);
    command.add_flag("--force", request.force, "take the VIP even if another host has it")->needs(vip);
    command.add_flag("--page", request.has_page,
                     "serve a read-only page for a browser on this machine, and the metrics");
    command.add_flag("--print", arguments.print_run_config, "print the lvsd.toml and exit");

    // These options of the daemon may also follow the command. The others make no sense with it.
    const std::set<std::string> shared{"--help", "--name", "--socket", "--log-level"};
    command.fallthrough();
    for (auto* option : cli.get_options())
        if (!shared.contains(option->get_name())) command.excludes(option);

    command.footer(
        "Examples:\n"
        "  lvsd run :8080 localhost:8001 localhost:8002\n"
        "  lvsd run --vip 192.0.2.10/24 :80 10.0.0.11:80 10.0.0.12:80");
    return command;
}

void print_diagnostics(const lvs::config::Loaded& loaded) {
    for (const auto& diagnostic : loaded.diagnostics)
        fmt::print(stderr, "{}\n", lvs::config::to_string(diagnostic));
    for (const auto& warning : loaded.warnings)
        fmt::print(stderr, "warning: {}\n", lvs::config::to_string(warning));
}

boost::json::array as_json(const std::vector<lvs::config::Diagnostic>& list) {
    using lvs::status::to_utf8;
    boost::json::array out;
    for (const auto& each : list) {
        boost::json::object one{{"file", to_utf8(each.file)},
                                {"line", each.line},
                                {"column", each.column},
                                {"message", to_utf8(each.message)}};
        if (!each.command.empty()) one["command"] = to_utf8(each.command);
        if (each.host_fault != lvs::model::HostFault::none) one["host_fault"] = to_string(each.host_fault);
        if (!each.blocked_service.empty()) one["blocked_service"] = each.blocked_service;
        out.push_back(std::move(one));
    }
    return out;
}

// Prints the result of --check --json.
void print_check(const std::string& path, const lvs::config::Loaded& loaded) {
    boost::json::object out{{"file", lvs::status::to_utf8(path)},
                            {"valid", loaded.config.has_value()},
                            {"routers", loaded.config ? loaded.config->routers.size() : 0},
                            {"services", loaded.config ? loaded.config->services.size() : 0},
                            {"diagnostics", as_json(loaded.diagnostics)}};
    if (!loaded.warnings.empty()) out["warnings"] = as_json(loaded.warnings);
    fmt::print("{}\n", boost::json::serialize(out));
}

// Adds the faults of this machine to `loaded`, and returns the hints.
std::vector<std::string> check_machine(const Arguments& arguments, lvs::config::Loaded& loaded) {
    const auto report = lvs::director::run_preflight(loaded, arguments.options);
    loaded.warnings.insert(loaded.warnings.end(), report.warnings.begin(), report.warnings.end());
    auto& list = arguments.lenient ? loaded.warnings : loaded.diagnostics;
    list.insert(list.end(), report.obstacles.begin(), report.obstacles.end());
    if (!loaded.diagnostics.empty()) loaded.config.reset();
    return report.hints;
}

int check_status(const Arguments& arguments, const lvs::config::Loaded& loaded) {
    return loaded.config && (!arguments.strict || loaded.warnings.empty()) ? 0 : 1;
}

int run_daemon(const Arguments& arguments, lvs::config::Loaded loaded) {
    if (lvs::journal_is_attached()) lvs::use_journal_log();
    lvs::set_log_level(parse_level(arguments.log_level));
    return lvs::director::run(arguments.options, std::move(loaded));
}

int print_interface(const std::string& name) {
    const auto xml = lvs::dbus::introspection(name);
    if (xml.empty())
        fmt::print(stderr, "lvsd: unknown D-Bus interface {}; lvsd/api/dbus/api.md lists the interfaces\n", name);
    fmt::print("{}", xml);
    return xml.empty() ? 1 : 0;
}

int run_with_config(const Arguments& arguments) {
    auto loaded = lvs::director::load_at_start(arguments.options);
    if (!arguments.run_check.server.empty()) {
        if (loaded.config) return lvs::director::run_check(arguments.options, *loaded.config, arguments.run_check);
        print_diagnostics(loaded);
        return kUsage;
    }

    const auto hints = loaded.config && arguments.check ? check_machine(arguments, loaded) : std::vector<std::string>();
    if (arguments.check && arguments.json) {
        print_check(arguments.options.config_path, loaded);
        return check_status(arguments, loaded);
    }

    print_diagnostics(loaded);
    if (!loaded.config && !arguments.check && !arguments.print_effective)
        lvs::director::report_failed_start(arguments.options);
    if (!loaded.config) return 1;

    if (arguments.print_effective) {
        fmt::print("{}", lvs::config::print_effective(*loaded.config, lvs::checkers::kinds()));
        return 0;
    }
    if (arguments.check) {
        fmt::print("{}: valid; virtual routers: {}, virtual services: {}\n", arguments.options.config_path,
                   loaded.config->routers.size(), loaded.config->services.size());
        for (const auto& hint : hints)
            fmt::print("hint: {}\n", hint);
        return check_status(arguments, loaded);
    }
    return run_daemon(arguments, std::move(loaded));
}

int run(const Arguments& arguments) {
    if (arguments.print_schema) {
        fmt::print("{}\n", lvs::config::json_schema(lvs::checkers::kinds()));
        return 0;
    }
    if (arguments.print_manual) {
        fmt::print("{}", lvs::config::manual(lvs::checkers::kinds()));
        return 0;
    }
    if (arguments.print_alerts) {
        fmt::print("{}\n", lvs::status::alert_reference());
        return 0;
    }
    if (!arguments.print_interface.empty()) return print_interface(arguments.print_interface);
    if (arguments.clean_up) return lvs::director::clean_up(arguments.options);
    if (arguments.exabgp != 0) return lvs::announce::run_exabgp(arguments.exabgp);

    const bool is_daemon = !arguments.check && !arguments.print_effective && arguments.run_check.server.empty();
    if (is_daemon && (arguments.supervise || ::getpid() == 1))
        return lvs::director::supervise(arguments.options, [&arguments] { return run_with_config(arguments); });
    return run_with_config(arguments);
}

int run_without_file(Arguments arguments) {
    if (arguments.print_run_config) return lvs::run::print_config(arguments.run_request);

    lvs::use_terminal_log();
    return lvs::run::serve(arguments.run_request, arguments.options, [&arguments](const auto& options) {
        arguments.options = options;
        return run_with_config(arguments);
    });
}

// With these limits malloc keeps a little free memory, so the kernel does not fault it in again and again. They are low,
// because HeapTrimmer cannot return the top of another thread's heap.
// Transparent huge pages would cost 2 MB for each thread; the children inherit their ban.
void tune_memory() {
    constexpr int kMiB = 1024 * 1024;
    ::mallopt(M_MMAP_THRESHOLD, 32 * kMiB);
    ::mallopt(M_TRIM_THRESHOLD, 2 * kMiB);
    ::mallopt(M_TOP_PAD, kMiB);
    ::prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
}

}  // namespace

int main(int argc, char** argv) {
    tune_memory();
    lvs::use_stderr_log();
    if (argc > 1 && std::string_view(argv[1]) == "--parent") return lvs::warden::run_warden({argv + 1, argv + argc});

    Arguments arguments;
    arguments.options.checker_path = find_program("lvsd-checker");
    arguments.options.runner_path = find_program("lvsd-runner");
    arguments.options.provider_path = find_program("lvsd-provider");
    arguments.options.link_path = find_program("lvsd-link");
    arguments.options.proxy_path = find_program("lvsd-proxy");
    arguments.options.acme_path = find_program("lvsd-acme");
    arguments.options.witness_path = find_program("lvsd-witness");
    arguments.options.metrics_path = find_program("lvsd-metrics");
    arguments.options.sampler_path = find_program("lvsd-sampler");

    CLI::App cli("lvsd: keeps virtual IP addresses available and balances their traffic over healthy real servers",
                 "lvsd");
    declare(cli, arguments);
    const auto& run_command = declare_run(cli, arguments);
    if (const auto status = lvs::parse_command_line(cli, argc, argv)) return *status;

    if (arguments.options.name.empty()) arguments.options.name = node_name();
    if (::isatty(STDERR_FILENO) != 0) lvs::use_terminal_log();

    // The name on the system bus belongs to the service of the system.
    arguments.options.uses_system_bus = ::geteuid() == 0 && !run_command.parsed();
    if (!run_command.parsed()) return run(arguments);

    if (cli.count("--log-level") == 0) arguments.log_level = "notice";
    return run_without_file(arguments);
}
