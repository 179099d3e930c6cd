// SPDX-License-Identifier: GPL-2.0-or-later
//
// `lvsctl report`. Nothing is filtered by its words: each source is public as a whole, or its type says who may read
// it. A source that fails leaves its error in its file, because a report is needed most when lvsd does not run.
#include <fmt/format.h>
#include <unistd.h>

#include <boost/json.hpp>
#include <chrono>
#include <filesystem>
#include <format>

#include "checkers/checkers.hpp"
#include "lvsd/base/io/program.hpp"
#include "lvsd/base/io/runtime.hpp"
#include "lvsd/base/messages.hpp"
#include "lvsd/base/text.hpp"
#include "lvsd/base/version.hpp"
#include "lvsd/director/io/run.hpp"
#include "lvsd/tools/backup/io/backup.hpp"

namespace lvs::backup {
namespace {

// The output of a line of sh(1), whatever its exit status is.
std::string output_of(const std::string& line, const Request& request) {
    constexpr const char* kScript =
        R"(export LVSCTL="$1" SOCKET="$2" STATE="$3"; timeout -k 1 15 sh -c "$0" 2>&1 | head -c 64M)";
    const auto lvsctl = fmt::format("/proc/{}/exe", ::getppid());
    const auto text = run_program({"/bin/sh", "-c", kScript, line, lvsctl, request.socket, request.state_dir}, "",
                                  std::chrono::seconds(20));
    return text ? *text : to_string(text.error()) + '\n';
}

std::string transcript_of(std::initializer_list<const char*> lines, const Request& request) {
    std::string out;
    for (const auto* line : lines)
        out += fmt::format("$ {}\n{}\n", line, output_of(line, request));
    return out;
}

std::string public_settings(const model::Config& config) {
    std::string text;
    const auto add = [&text](const std::string& title, const std::vector<config::KeyChange>& keys) {
        text += title + '\n';
        for (const auto& key : keys)
            text += fmt::format("  {}\n", config::to_string(key));
    };

    add("settings that differ from the defaults", config::changed_keys(model::Config(), config, Audience::everybody));
    for (const auto& router : config.routers)
        add("router " + router.name, config::changed_keys(nullptr, router, checkers::kinds(), Audience::everybody));
    for (const auto& service : config.services)
        add("service " + service.name, config::changed_keys(nullptr, service, checkers::kinds(), Audience::everybody));
    return text;
}

std::string public_lines(std::string_view kind, const std::vector<config::Diagnostic>& diagnostics) {
    std::string out;
    for (const auto& each : diagnostics)
        out += fmt::format(
            "{}: {}{}\n", kind, text_for(Audience::everybody, each),
            each.host_fault == model::HostFault::none ? "" : fmt::format(" ({})", to_string(each.host_fault)));
    return out;
}

std::string check_of_file(const Request& request) {
    const auto loaded = config::load(request.config, checkers::kinds(), request.director);
    const auto remarks = public_lines("error", loaded.diagnostics) + public_lines("warning", loaded.warnings);
    if (!loaded.config) return remarks;

    director::Options options;
    options.config_path = request.config;
    options.state_dir = request.state_dir;
    options.socket_path = request.socket;
    const auto found = director::run_preflight(loaded, options);
    return remarks + public_lines("obstacle", found.obstacles) + public_lines("warning", found.warnings) +
           request.config + " is valid\n";
}

// Events are public, except for Event::log_message. Other lines of lvsd can quote the configuration or a request.
std::string public_journal(const std::string& json_lines) {
    std::string text;
    for (const auto line : lines_of(json_lines)) {
        boost::system::error_code error;
        const auto entry = boost::json::parse(line, error);
        if (error || !entry.is_object()) continue;

        const auto field = [&entry](std::string_view name) {
            const auto* value = entry.get_object().if_contains(name);
            return value != nullptr && value->is_string() ? std::string(value->get_string()) : std::string();
        };
        const bool is_event = !field("LVSD_SEQUENCE").empty() && field("LVSD_EVENT") != ev::reload_refused.name;
        const bool is_of_systemd = field("_PID") == "1" || !field("COREDUMP_UNIT").empty();
        const auto seconds = parse_number(field("__REALTIME_TIMESTAMP")).value_or(0) / 1'000'000;
        const std::chrono::sys_seconds time{std::chrono::seconds(seconds)};
        text += std::format("{:%FT%T}Z {} {}: {}\n", time, field("_COMM"), field("LVSD_EVENT"),
                            is_event || is_of_systemd ? field("MESSAGE") : std::string(kHidden));
    }
    return text.empty() ? "The journal has no entry of lvsd.service that this user may read.\n" : text;
}

std::map<std::string, std::string> report_files(const Request& request) {
    const auto lvsctl = [&request](const std::string& words) {
        return output_of(R"("$LVSCTL" --socket "$SOCKET" )" + words, request);
    };

    const auto loaded = load_in_force(request);
    return {
        {"status.txt", lvsctl("status --all")},
        {"status.json", lvsctl("status --json 2>/dev/null")},
        {"events.txt", lvsctl("events --local --last 8192")},
        {"timeline.txt", lvsctl(R"(events --all --last 5000 --state-dir "$STATE")")},
        {"config.txt", loaded.config ? public_settings(*loaded.config) : public_lines("error", loaded.diagnostics)},
        {"check.txt", check_of_file(request)},
        {"journal.txt", public_journal(output_of("journalctl -q -a -u lvsd.service -p info -n 5000 -o json", request))},
        {"system.txt",
         fmt::format("lvsd {}\n\n", kVersion) +
             transcript_of({"date -u", "uname -a", "cat /etc/os-release /proc/uptime /proc/loadavg /proc/meminfo",
                            "nproc", "df -h /var/lib /var/log", "grep ip_vs /proc/modules",
                            "dmesg | grep -iE 'ip_?vs|lvs[d_]' | tail -n 500"},
                           request)},
        {"network.txt",
         transcript_of({"ip -s -d address", "ip rule", "ip -6 rule", "ip route show table all | head -n 5000",
                        "cat /proc/net/ip_vs /proc/net/ip_vs_stats", "grep -r . /proc/sys/net/ipv4/vs",
                        "grep -r . /proc/sys/net/ipv4/conf/all", "nft list chains"},
                       request)}};
}

}  // namespace

Result<Summary> report(const Request& request) {
    if (std::filesystem::exists(std::filesystem::symlink_status(request.archive)))
        return refusal(request.archive + " exists; name another file");

    Summary summary{request.director, wall_clock_ns() / 1000};
    Entries entries;
    for (auto& [name, text] : report_files(request)) {
        entries["lvsd-report/" + name] = {std::move(text), 0644};
        summary.files.push_back(name);
    }
    if (::geteuid() != 0)
        summary.notes.emplace_back("Only root can read everything. Run this with sudo for a whole report.");

    const auto bytes = pack(entries);
    if (!bytes) return std::unexpected(bytes.error());
    if (const auto saved = save_archive(request.archive, *bytes); !saved) return std::unexpected(saved.error());
    return summary;
}

}  // namespace lvs::backup
