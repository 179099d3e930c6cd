// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsctl doctor: gathers the facts for doctor.hpp. It asks lvsd twice, and lets the program lvsd check the file and
// this machine meanwhile.
#include <fmt/core.h>
#include <unistd.h>

#include <array>
#include <boost/json.hpp>
#include <thread>

#include "lvsd/base/io/this_host.hpp"
#include "lvsd/tools/ctl/command.hpp"
#include "lvsd/tools/ctl/doctor/doctor.hpp"
#include "lvsd/tools/ctl/lvsd_program.hpp"
#include "lvsd/tools/ctl/outcome.hpp"

namespace lvs::ctl {
namespace {

namespace json = boost::json;

constexpr auto kBetweenLooks = std::chrono::milliseconds(1200);  // adverts come at least once a second by default
constexpr std::uint64_t kEvents = 500;
constexpr int kFindings = 2;  // the exit status

std::vector<CheckedFile::Remark> remarks_of(const json::value& report, const char* member) {
    std::vector<CheckedFile::Remark> remarks;
    const auto* list = report.as_object().if_contains(member);
    if (list == nullptr) return remarks;

    for (const auto& each : list->as_array()) {
        const auto line = each.at("line").to_number<std::uint32_t>();
        auto place = json::value_to<std::string>(each.at("file"));
        if (line != 0) place += fmt::format(":{}", line);
        const auto* command = each.as_object().if_contains("command");
        remarks.push_back({json::value_to<std::string>(each.at("message")), std::move(place),
                           command == nullptr ? "" : json::value_to<std::string>(*command)});
        if (const auto* fault = each.as_object().if_contains("host_fault"))
            remarks.back().host_fault = status::from_word<status::HostFault>(json::value_to<std::string>(*fault))
                                            .value_or(status::HostFault::none);
        if (const auto* service = each.as_object().if_contains("blocked_service"))
            remarks.back().blocked_service = json::value_to<std::string>(*service);
    }
    return remarks;
}

class DoctorCommand : public Command {
public:
    void declare(CLI::App& app) override {
        app.add_option("--config", path_, "the configuration to check; default: that of the running lvsd")
            ->type_name("FILE");
        app.footer(
            "Exit status: 0 no finding, 2 findings, 1 the check could not be done. Run this as root on each director.");
    }

    int run(const Context& context) override {
        Facts facts;
        facts.earlier = read_snapshot(context, facts.unreachable);
        const auto began = std::chrono::steady_clock::now();

        if (path_.empty()) path_ = facts.earlier ? facts.earlier->daemon.config.path : "/etc/lvsd/lvsd.toml";
        facts.file.path = path_;
        if (!check_file(facts.file, facts.earlier)) return kFailed;

        if (facts.earlier) {
            std::this_thread::sleep_until(began + kBetweenLooks);
            facts.now = read_snapshot(context, facts.unreachable);
            if (auto events = past_events(context.source, kEvents)) facts.events = std::move(*events);
        }
        facts.host = this_host();

        const auto findings = diagnose(facts);
        if (::geteuid() != 0) fmt::print(stderr, "lvsctl: only root can read the firewall, so it was not checked\n");
        auto text = findings_text(findings, facts, view_of_terminal());
        if (facts.now) text += notes_text(*facts.now, view_of_terminal());
        if (facts.now) text += untested_text(*facts.now, view_of_terminal());
        const int printed = context.json ? report_json(findings_json(findings)) : print_paged(text, context.use_pager);
        if (printed != 0) return kFailed;
        return findings.empty() ? kDone : kFindings;
    }

private:
    static std::optional<status::Snapshot> read_snapshot(const Context& context, std::string& why) {
        const auto text = fetch_description(context.source);
        auto snapshot = text ? status::parse_json(*text) : std::unexpected(text.error());
        if (snapshot) return std::move(*snapshot);
        why = to_string(snapshot.error());
        return std::nullopt;
    }

    // The state directory has the certificates of the other directors.
    static bool check_file(CheckedFile& file, const std::optional<status::Snapshot>& running) {
        std::vector<std::string> words{"--check", "--lenient", "--json", "--config", file.path};
        if (running) words.insert(words.end(), {"--name", running->cluster.name});
        if (running && !running->daemon.state_dir.empty())
            words.insert(words.end(), {"--state-dir", running->daemon.state_dir});
        const auto output = run_lvsd(std::move(words));

        boost::system::error_code error;
        const auto report = json::parse(output.out, error);
        if (error || !report.is_object()) {
            report_failure("lvsd --check gave no answer" + (output.err.empty() ? "" : ": " + output.err));
            return false;
        }

        file.errors = remarks_of(report, "diagnostics");
        file.warnings = remarks_of(report, "warnings");
        return true;
    }

    std::string path_;
};

constexpr std::array kDoctor{
    CommandRow{"doctor", "find what is wrong with the cluster and this machine, and the command that fixes it",
               "lvsctl doctor", make_command<DoctorCommand>},
};

}  // namespace

std::span<const CommandRow> doctor_commands() {
    return kDoctor;
}

}  // namespace lvs::ctl
